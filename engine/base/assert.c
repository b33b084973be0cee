/* assert.c: what a failed ASSERT does in the program. */
#include "engine/base/assert.h"

#include <stdio.h>
#include <stdlib.h>

[[noreturn]] void assert_fail(const char *expression, const char *file, int line)
{
    /* stderr is unbuffered, so the message is written before the core dump begins. */
    fprintf(stderr, "thole: assertion failed: %s (%s:%d)\n", expression, file, line);
    abort();
}

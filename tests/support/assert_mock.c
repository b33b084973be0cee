/* assert_mock.c: turns a failed ASSERT into an event that a unit test can expect.
 *
 * It is linked instead of engine/base/assert.c. That file is in a static library, which gives way
 * to it, so the tested objects are the shipped ones. cmocka's mock_assert() returns to
 * expect_assert_failure(), or fails the test if the test did not expect a failure.
 */
#include "engine/base/assert.h"
#include "tests/support/cmocka.h"

#include <stdlib.h>

[[noreturn]] void assert_fail(const char *expression, const char *file, int line)
{
    mock_assert(0, expression, file, line);
    abort(); /* mock_assert(0) does not return. */
}

/* case_filter.c: lets a cmocka program run only the case that THOLE_CASE names.
 *
 * `tests/run.sh -k WORD` sets the variable. cmocka reads one of its own only from version 1.1.6 on.
 */
#include "tests/support/cmocka.h"

#include <stdlib.h>

[[gnu::constructor]] static void filter_cases(void)
{
    const char *name = getenv("THOLE_CASE");
    if (name != nullptr) {
        cmocka_set_test_filter(name);
    }
}

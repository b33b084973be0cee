/* test_os_host.c: lists of CPUs as the kernel writes them, and facts of this machine. */
#include "engine/os/host.h"

#include "tests/support/cmocka.h"

#include <stdio.h>
#include <string.h>

static void cpu_list_contains_exactly_its_members(void **state)
{
    (void)state;
    assert_true(host_list_has("0-3,8", 0));
    assert_true(host_list_has("0-3,8", 3));
    assert_false(host_list_has("0-3,8", 4));
    assert_true(host_list_has("0-3,8", 8));
    assert_false(host_list_has("0-3,8", 9));
    assert_false(host_list_has("", 0));
    assert_int_equal(host_list_count("0-3,8"), 5);
    assert_int_equal(host_list_count("5"), 1);
    assert_int_equal(host_list_count(""), 0);
}

static void invalid_cpu_list_ends_at_the_first_error(void **state)
{
    (void)state;
    assert_int_equal(host_list_count("(null)"), 0);
    assert_int_equal(host_list_count("1,x"), 1);
    assert_int_equal(host_list_count("3-1"), 0);
    assert_int_equal(host_list_count("0-99999999999"), HOST_CPUS_MAX + 1);
}

static void host_read_finds_a_usable_cpu_of_this_machine(void **state)
{
    (void)state;
    struct host host;
    host_read(&host);
    assert_true(host.cpu_count > 0);
    assert_true(host_list_count(host.allowed) > 0);
    assert_true(host.kernel[0] != '\0');
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cpu_list_contains_exactly_its_members),
        cmocka_unit_test(invalid_cpu_list_ends_at_the_first_error),
        cmocka_unit_test(host_read_finds_a_usable_cpu_of_this_machine),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

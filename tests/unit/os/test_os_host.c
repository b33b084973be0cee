/* test_os_host.c: lists of CPUs as the kernel writes them, and facts of this machine. */
#include "engine/os/host.h"

#include "tests/support/cmocka.h"
#include "tests/support/root_folder.h"

#include <string.h>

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

#define ARM_CPU_BEFORE_PART                                                                        \
    "processor\t: 0\nBogoMIPS\t: 2100.00\nFeatures\t: fp asimd aes crc32\n"                        \
    "CPU implementer\t: 0x41\nCPU architecture: 8\nCPU variant\t: 0x1\nCPU part\t: "

static struct host model(void)
{
    struct host host = {0};
    host_read_model(&host, root_folder);
    return host;
}

static void cpu_is_named_on_x86_and_on_arm(void **state)
{
    (void)state;
    root_folder_put("/proc/cpuinfo", "model name\t: AMD EPYC\nflags\t: constant_tsc hypervisor\n");
    assert_string_equal(model().cpu, "AMD EPYC");
    assert_true(!model().is_arm && model().is_guest && model().has_constant_tsc);
    root_folder_put("/proc/cpuinfo", ARM_CPU_BEFORE_PART "0xd40\n");
    assert_string_equal(model().cpu, "Arm Neoverse V1");
    assert_true(model().is_arm && !model().is_guest);
    root_folder_put("/proc/cpuinfo", ARM_CPU_BEFORE_PART "0xfff\n");
    assert_non_null(strstr(model().cpu, "0xfff"));
}

static void firmware_shows_a_guest_on_arm(void **state)
{
    (void)state;
    static const struct {
        const char *vendor;
        const char *product;
        bool is_guest;
    } machines[] = {
        {"QEMU\n", "QEMU Virtual Machine\n", true},
        {"Microsoft Corporation\n", "Virtual Machine\n", true},
        {"Google\n", "Google Compute Engine\n", true},
        {"Amazon EC2\n", "c7g.large\n", true},
        {"Amazon EC2\n", "c8g.metal-24xl\n", false},
        {"GIGABYTE\n", "R272-P30\n", false},
    };
    root_folder_put("/proc/cpuinfo", ARM_CPU_BEFORE_PART "0xd0c\n");
    for (size_t i = 0; i < sizeof machines / sizeof machines[0]; i++) {
        root_folder_put("/sys/class/dmi/id/sys_vendor", machines[i].vendor);
        root_folder_put("/sys/class/dmi/id/product_name", machines[i].product);
        assert_int_equal(model().is_guest, machines[i].is_guest);
    }
    root_folder_put("/sys/firmware/devicetree/base/compatible", "raspberrypi,5-model-b");
    assert_false(model().is_guest);
    root_folder_put("/sys/firmware/devicetree/base/compatible", "linux,dummy-virt");
    assert_true(model().is_guest);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cpu_list_contains_exactly_its_members),
        cmocka_unit_test(invalid_cpu_list_ends_at_the_first_error),
        cmocka_unit_test(host_read_finds_a_usable_cpu_of_this_machine),
        cmocka_unit_test_setup_teardown(cpu_is_named_on_x86_and_on_arm, root_folder_make,
                                        root_folder_remove),
        cmocka_unit_test_setup_teardown(firmware_shows_a_guest_on_arm, root_folder_make,
                                        root_folder_remove),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

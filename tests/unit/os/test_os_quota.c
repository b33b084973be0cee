/* test_os_quota.c: the strictest CPU quota of a process, from files like those of the kernel. */
#include "engine/os/quota.h"
#include "tests/support/cmocka.h"
#include "tests/support/root_folder.h"

#define V1_MOUNT "32 31 0:29 / /sys/fs/cgroup/cpu rw,relatime - cgroup cgroup rw,cpu,cpuacct\n"
#define V2_MOUNT "25 20 0:22 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"

static struct quota quota;

static void assert_quota(uint32_t millicpus, const char *file, bool is_inherited)
{
    quota_read(&quota, root_folder);
    assert_int_equal(quota_millicpus(&quota), millicpus);
    assert_string_equal(quota.file, file);
    assert_int_equal(quota.is_inherited, is_inherited);
}

static void process_without_control_groups_has_no_quota(void **state)
{
    (void)state;
    quota_read(&quota, root_folder);
    assert_int_equal(quota.time_us, 0);
    assert_int_equal(quota_millicpus(&quota), UINT32_MAX);
    root_folder_put("/proc/self/mountinfo", "22 1 254:0 / / rw - ext4 /dev/vda rw\n");
    root_folder_put("/proc/self/cgroup", "0::/\n");
    quota_read(&quota, root_folder);
    assert_int_equal(quota.time_us, 0);
}

static void quota_of_version_1_is_read_from_two_files(void **state)
{
    (void)state;
    root_folder_put("/proc/self/mountinfo",
                    "31 22 0:28 / /sys/fs/cgroup rw - tmpfs tmpfs rw\n" V1_MOUNT);
    root_folder_put("/proc/self/cgroup", "5:cpuset:/other\n1:cpu,cpuacct:/job\n0::/\n");
    root_folder_put("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n");
    root_folder_put("/sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n");
    root_folder_put("/sys/fs/cgroup/cpu/job/cpu.cfs_quota_us", "-1\n");
    root_folder_put("/sys/fs/cgroup/cpu/job/cpu.cfs_period_us", "100000\n");
    quota_read(&quota, root_folder);
    assert_int_equal(quota.time_us, 0);
    root_folder_put("/sys/fs/cgroup/cpu/job/cpu.cfs_quota_us", "170000\n");
    assert_quota(1700, "/sys/fs/cgroup/cpu/job/cpu.cfs_quota_us", false);
    assert_int_equal(quota.time_us, 170000);
    assert_int_equal(quota.period_us, 100000);
}

static void quota_of_version_2_is_read_from_one_file(void **state)
{
    (void)state;
    root_folder_put("/proc/self/mountinfo", V2_MOUNT);
    root_folder_put("/proc/self/cgroup", "0::/a/b\n");
    root_folder_put("/sys/fs/cgroup/a/b/cpu.max", "max 100000\n");
    quota_read(&quota, root_folder);
    assert_int_equal(quota.time_us, 0);
    root_folder_put("/sys/fs/cgroup/a/b/cpu.max", "25000 50000\n");
    assert_quota(500, "/sys/fs/cgroup/a/b/cpu.max", false);
    assert_false(quota.is_read_only);
}

static void strictest_quota_of_all_parent_groups_counts(void **state)
{
    (void)state;
    root_folder_put("/proc/self/mountinfo", V2_MOUNT);
    root_folder_put("/proc/self/cgroup", "0::/a/b/c\n");
    root_folder_put("/sys/fs/cgroup/a/cpu.max", "150000 100000\n");
    root_folder_put("/sys/fs/cgroup/a/b/c/cpu.max", "max 100000\n");
    assert_quota(1500, "/sys/fs/cgroup/a/cpu.max", true);
    root_folder_put("/sys/fs/cgroup/a/b/c/cpu.max", "300000 100000\n");
    assert_quota(1500, "/sys/fs/cgroup/a/cpu.max", true);
    root_folder_put("/sys/fs/cgroup/a/b/c/cpu.max", "120000 100000\n");
    assert_quota(1200, "/sys/fs/cgroup/a/b/c/cpu.max", false);
}

static void container_finds_its_group_at_the_mount_point(void **state)
{
    (void)state;
    static const char *const groups[] = {"0::/docker/f00\n", "0::/\n", "0::/../../other\n"};
    root_folder_put("/proc/self/mountinfo",
                    "25 20 0:22 /docker/f00 /sys/fs/cgroup ro - cgroup2 cgroup rw,nsdelegate\n");
    root_folder_put("/sys/fs/cgroup/cpu.max", "50000 100000\n");
    for (uint32_t i = 0; i < sizeof(groups) / sizeof(groups[0]); i++) {
        root_folder_put("/proc/self/cgroup", groups[i]);
        assert_quota(500, "/sys/fs/cgroup/cpu.max", false);
        assert_true(quota.is_read_only);
    }
    root_folder_put("/sys/fs/cgroup/worker/cpu.max", "20000 100000\n");
    root_folder_put("/proc/self/cgroup", "0::/docker/f00/worker\n");
    assert_quota(200, "/sys/fs/cgroup/worker/cpu.max", false);
}

static void malformed_files_set_no_quota(void **state)
{
    (void)state;
    static const char *const wrong[] = {"", "\n", "100000\n", "100000 0\n", "-5 100000\n", "x y\n"};
    root_folder_put("/proc/self/mountinfo", "1 2 - cgroup2\n- - - - -\n" V2_MOUNT);
    root_folder_put("/proc/self/cgroup", "nonsense\n0:\n0::/a\n");
    for (uint32_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        root_folder_put("/sys/fs/cgroup/a/cpu.max", wrong[i]);
        quota_read(&quota, root_folder);
        assert_int_equal(quota.time_us, 0);
    }
}

static void memory_limit_is_the_lowest_of_all_groups_with_the_swap_that_they_allow(void **state)
{
    (void)state;
    root_folder_put("/proc/self/mountinfo",
                    V2_MOUNT "32 31 0:29 / /v1 rw - cgroup cgroup rw,memory\n");
    root_folder_put("/proc/self/cgroup", "4:memory:/\n0::/a/b\n");
    root_folder_put("/proc/meminfo", "SwapTotal: 1 kB\n");
    root_folder_put("/v1/memory.limit_in_bytes", "9223372036854771712\n");
    root_folder_put("/sys/fs/cgroup/a/b/memory.max", "max\n");
    assert_int_equal(quota_memory_bytes(root_folder), UINT64_MAX);
    root_folder_put("/sys/fs/cgroup/a/memory.max", "8000\n");
    assert_int_equal(quota_memory_bytes(root_folder), 9024);
    root_folder_put("/v1/memory.memsw.limit_in_bytes", "8500\n");
    assert_int_equal(quota_memory_bytes(root_folder), 8500);
    root_folder_put("/sys/fs/cgroup/a/b/memory.swap.max", "0\n");
    assert_int_equal(quota_memory_bytes(root_folder), 8000);
    root_folder_put("/v1/memory.limit_in_bytes", "4000\n");
    assert_int_equal(quota_memory_bytes(root_folder), 4000);
}

static void room_is_the_least_that_a_limit_leaves_beside_anonymous_memory(void **state)
{
    (void)state;
    root_folder_put("/proc/self/mountinfo",
                    V2_MOUNT "32 31 0:29 / /v1 rw - cgroup cgroup rw,memory\n");
    root_folder_put("/proc/self/cgroup", "4:memory:/\n0::/a/b\n");
    root_folder_put("/v1/memory.limit_in_bytes", "9223372036854771712\n");
    assert_int_equal(quota_memory_room_bytes(root_folder), UINT64_MAX);
    root_folder_put("/sys/fs/cgroup/a/b/memory.max", "5000\n");
    root_folder_put("/sys/fs/cgroup/a/b/memory.stat", "anon 1000\nfile 3000\nanon_thp 7\n");
    assert_int_equal(quota_memory_room_bytes(root_folder), 4000);
    root_folder_put("/sys/fs/cgroup/a/memory.max", "8000\n");
    root_folder_put("/sys/fs/cgroup/a/memory.stat", "anon 6000\n");
    assert_int_equal(quota_memory_room_bytes(root_folder), 2000);
    root_folder_put("/v1/memory.limit_in_bytes", "4000\n");
    root_folder_put("/v1/memory.stat", "rss 1\ntotal_rss 4001\ntotal_rss_huge 0\n");
    assert_int_equal(quota_memory_room_bytes(root_folder), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(process_without_control_groups_has_no_quota,
                                        root_folder_make, root_folder_remove),
        cmocka_unit_test_setup_teardown(quota_of_version_1_is_read_from_two_files, root_folder_make,
                                        root_folder_remove),
        cmocka_unit_test_setup_teardown(quota_of_version_2_is_read_from_one_file, root_folder_make,
                                        root_folder_remove),
        cmocka_unit_test_setup_teardown(strictest_quota_of_all_parent_groups_counts,
                                        root_folder_make, root_folder_remove),
        cmocka_unit_test_setup_teardown(container_finds_its_group_at_the_mount_point,
                                        root_folder_make, root_folder_remove),
        cmocka_unit_test_setup_teardown(malformed_files_set_no_quota, root_folder_make,
                                        root_folder_remove),
        cmocka_unit_test_setup_teardown(
            memory_limit_is_the_lowest_of_all_groups_with_the_swap_that_they_allow,
            root_folder_make, root_folder_remove),
        cmocka_unit_test_setup_teardown(
            room_is_the_least_that_a_limit_leaves_beside_anonymous_memory, root_folder_make,
            root_folder_remove),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

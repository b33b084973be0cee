/* test_nic_hosts.c: what a port assumes about machines that the tests do not have: Hyper-V, other
 * sizes of huge pages, many CPUs. A mount namespace and wrapped functions imitate them. */
#define _GNU_SOURCE
#include "engine/os/file.h"
#include "engine/os/host.h"
#include "engine/os/huge_pages.h"
#include "net/dpdk/nic_dpdk.h"
#include "net/dpdk/nic_dpdk_eal.h"
#include "tests/support/cmocka.h"

#include <errno.h>
#include <fcntl.h>
#include <rte_devargs.h>
#include <rte_hypervisor.h>
#include <sched.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr int SKIPPED = 77;

enum rte_hypervisor hyper_v(void) __asm__("__wrap_rte_hypervisor_get");

enum rte_hypervisor hyper_v(void)
{
    return RTE_HYPERVISOR_HYPERV;
}

static void create(const char *folder, const char *name, const char *text)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s", folder);
    assert_int_equal(folder_create_all(path), 0);
    (void)snprintf(path, sizeof path, "%s/%s", folder, name);
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    (void)fputs(text, file);
    assert_int_equal(file_close_written(file), 0);
}

static int sys_cover(void **state)
{
    (void)state;
    return mount("sys", "/sys", "tmpfs", 0, nullptr);
}

static int sys_uncover(void **state)
{
    (void)state;
    return umount("/sys");
}

static void pages_of_any_size_count_but_must_be_mapped(void **state)
{
    (void)state;
    static const char large[] = "/sys/kernel/mm/hugepages/hugepages-524288kB";
    struct fault fault;
    create(large, "free_hugepages", "1\n");
    assert_int_equal(huge_pages_check(40u << 20, -1, &fault), -ENOMEM);
    assert_non_null(strstr(fault.remedy, "cgroup"));
    assert_int_equal(huge_pages_check(40u << 20, 1, &fault), -ENOMEM);
    assert_non_null(strstr(fault.remedy, "node1/hugepages/hugepages-2048kB/nr_hugepages"));
    create(large, "resv_hugepages", "1\n");
    create("/sys/kernel/mm/hugepages/hugepages-2048kB", "nr_hugepages", "100\n");
    assert_int_equal(huge_pages_check(40u << 20, -1, &fault), -ENOMEM);
    assert_string_equal(
        fault.remedy, "echo 128 | sudo tee /sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages");
}

static bool is_turn_free(void)
{
    int fd = open("/proc/meminfo", O_RDONLY);
    bool is_free = flock(fd, LOCK_EX | LOCK_NB) == 0;
    (void)close(fd);
    return is_free;
}

/* The count is a pipe, so the child stays in its check until the test answers. */
static void start_counts_the_pages_in_its_turn(void **state)
{
    (void)state;
    static const char count[] = "/sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages";
    create("/sys/kernel/mm/hugepages/hugepages-2048kB", "resv_hugepages", "0\n");
    assert_int_equal(mkfifo(count, 0600), 0);
    pid_t child = fork();
    if (child == 0) {
        const struct eal_needs needs = {.huge_pages = true, .pci = "0000:00:00.0"};
        _exit(eal_start(&needs, &(struct eal_arguments){}, &(struct fault){}) != -ENOMEM);
    }
    int answer = open(count, O_WRONLY);
    bool was_free = is_turn_free();
    (void)close(answer);
    int status = -1;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_false(was_free);
}

static void interleaved_cpus_of_a_large_machine_are_all_read(void **state)
{
    (void)state;
    char written[FILE_LINE_BYTES] = "1";
    char found[HOST_LIST_BYTES];
    for (uint32_t cpu = 3; cpu < HOST_CPUS_MAX; cpu += 2) {
        (void)snprintf(written + strlen(written), sizeof ",1023", ",%u", cpu % HOST_CPUS_MAX);
    }
    create("/sys/devices/system/node/node1", "cpulist", written);
    host_numa_cpus(1, found);
    assert_int_equal(host_list_count(found), HOST_CPUS_MAX / 2);
}

static void netvsc_leaves_the_interfaces_of_hyper_v_alone(void **state)
{
    (void)state;
    struct fault fault;
    assert_int_equal(eal_start(&(struct eal_needs){0}, &(struct eal_arguments){0}, &fault), 0);
    const struct rte_devargs *device = rte_devargs_next("vdev", nullptr);
    assert_non_null(device);
    assert_memory_equal(device->name, "net_vdev_netvsc", strlen("net_vdev_netvsc"));
    assert_string_equal(device->args, "ignore=1");
    nic_dpdk_stop();
}

int main(void)
{
    if (unshare(CLONE_NEWNS | CLONE_NEWNET) != 0 ||
        mount("", "/", "", MS_REC | MS_PRIVATE, nullptr) != 0) {
        (void)fputs("skipped: a mount namespace needs root\n", stderr);
        return SKIPPED;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(pages_of_any_size_count_but_must_be_mapped, sys_cover,
                                        sys_uncover),
        cmocka_unit_test_setup_teardown(interleaved_cpus_of_a_large_machine_are_all_read, sys_cover,
                                        sys_uncover),
        cmocka_unit_test_setup_teardown(start_counts_the_pages_in_its_turn, sys_cover, sys_uncover),
        cmocka_unit_test(netvsc_leaves_the_interfaces_of_hyper_v_alone),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

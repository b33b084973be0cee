/* huge_pages.c: see huge_pages.h. */
#define _GNU_SOURCE /* MAP_HUGETLB, mincore() */
#include "engine/os/huge_pages.h"

#include "engine/base/clock.h"
#include "engine/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <unistd.h>

#define MACHINE "/sys/kernel/mm/hugepages"
#define COUNT   "%s/hugepages-%" PRIu64 "kB/%s_hugepages"
constexpr uint32_t USUAL_KIB = 2048; /* x86 has this size, and so has ARM with any base page. */
constexpr uint32_t SPARE_PAGES = 8;
constexpr uint32_t FOLDER_BYTES = 64;

constexpr uint64_t TURN_WAIT_NS = 10 * NS_PER_SEC;
constexpr uint64_t TURN_PAUSE_NS = 5 * NS_PER_MS;

/* Any user can lock these files. Containers mostly share the first, and sandboxes the second. */
void huge_pages_begin_turn(struct huge_pages_turn *turn)
{
    static const char *const paths[] = {"/proc/self/ns/user", "/proc/meminfo"};
    uint64_t end_ns = clock_now_ns() + TURN_WAIT_NS;
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        turn->fds[i] = open(paths[i], O_RDONLY | O_CLOEXEC);
        while (flock(turn->fds[i], LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK &&
               clock_now_ns() < end_ns) {
            clock_sleep_ns(TURN_PAUSE_NS);
        }
    }
}

void huge_pages_end_turn(struct huge_pages_turn *turn)
{
    for (size_t i = 0; i < sizeof turn->fds / sizeof *turn->fds; i++) {
        if (turn->fds[i] >= 0) {
            (void)flock(turn->fds[i], LOCK_UN); /* A child of fork() may share the lock. */
            (void)close(turn->fds[i]);
        }
    }
}

static uint64_t pages_for(uint64_t bytes, uint64_t page_kib)
{
    return (bytes + (page_kib << 10) - 1) / (page_kib << 10);
}

/* A touch above a cgroup's limit would raise SIGBUS. MAP_POPULATE just ends there. */
static bool can_map(uint64_t count, uint64_t page_kib)
{
    size_t page_bytes = page_kib << 10;
    int size_flag = (int)((unsigned)__builtin_ctzll(page_bytes) << MAP_HUGE_SHIFT);
    uint8_t *pages =
        mmap(nullptr, count * page_bytes, PROT_READ | PROT_WRITE,
             MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE | MAP_HUGETLB | size_flag, -1, 0);
    if (pages == MAP_FAILED) {
        return false;
    }
    unsigned char last = 0;
    (void)mincore(pages + (count - 1) * page_bytes, 1, &last);
    (void)munmap(pages, count * page_bytes);
    return (last & 1u) != 0;
}

/* Only the whole machine counts the free pages that other processes have reserved. */
static bool are_free(const char *near, uint64_t count, uint64_t page_kib)
{
    uint64_t reserved = file_read_number(0, COUNT, MACHINE, page_kib, "resv");
    return file_read_number(0, COUNT, MACHINE, page_kib, "free") >= reserved + count &&
           file_read_number(0, COUNT, near, page_kib, "free") >= count;
}

int huge_pages_check_in_turn(uint64_t bytes, int numa_node, struct fault *fault)
{
    char near[FOLDER_BYTES] = MACHINE;
    if (numa_node >= 0) {
        (void)snprintf(near, sizeof near, "/sys/devices/system/node/node%d/hugepages", numa_node);
    }
    bool any_free = false;
    bool any_mapped = false;
    struct folder sizes;
    folder_open(&sizes, MACHINE);
    while (!any_mapped && folder_next(&sizes)) {
        uint64_t page_kib = strtoull(sizes.name + strcspn(sizes.name, "123456789"), nullptr, 10);
        if (page_kib > 0 && are_free(near, pages_for(bytes, page_kib), page_kib)) {
            any_free = true;
            any_mapped = can_map(pages_for(bytes, page_kib), page_kib);
        }
    }
    folder_close(&sizes);
    if (any_mapped) {
        return 0;
    }
    const uint64_t usual_kib = USUAL_KIB;
    if (any_free) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the port needs %" PRIu64 " MiB of huge pages. The machine has them, but this "
                  "process gets too few. Raise the hugetlb limit of its container or cgroup, which "
                  "is named by",
                  (bytes >> 20) + 1);
        fault_remedy(fault, "cat /proc/self/cgroup");
    } else {
        uint64_t present = file_read_number(0, COUNT, near, usual_kib, "nr");
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the port needs %" PRIu64 " MiB of free huge pages%s, and there are too few. Set "
                  "more aside with",
                  (bytes >> 20) + 1, numa_node >= 0 ? " on its NUMA node" : "");
        fault_remedy(fault, "echo %" PRIu64 " | sudo tee " COUNT,
                     present + pages_for(bytes, usual_kib) + SPARE_PAGES, near, usual_kib, "nr");
    }
    return -ENOMEM;
}

int huge_pages_check(uint64_t bytes, int numa_node, struct fault *fault)
{
    struct huge_pages_turn turn;
    huge_pages_begin_turn(&turn);
    int result = huge_pages_check_in_turn(bytes, numa_node, fault);
    huge_pages_end_turn(&turn);
    return result;
}

/* quota.h: the limits of CPU time and memory that control groups (cgroups) set for this process.
 *
 * A quota limits the CPU time of a group in each period, on all CPUs together. When it is used up,
 * all threads of the group stop until the period ends. A thread that polls all the time is then
 * paused for tens of milliseconds. Containers and services with a CPU limit have a quota, and a
 * parent group may have one too. Versions 1 and 2 of cgroups are supported. Not for the data path,
 * because it reads files.
 */
#ifndef ENGINE_OS_QUOTA_H
#define ENGINE_OS_QUOTA_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <stdint.h>

constexpr uint32_t QUOTA_PATH_BYTES = 512;
constexpr uint32_t QUOTA_GROUPS_MAX = 64; /* From the group of the process up to the root. */

struct quota {
    uint64_t time_us;            /* CPU time in each period; 0: there is no quota. */
    uint64_t period_us;          /* Not 0 if there is a quota. */
    bool is_inherited;           /* A parent group has the quota. */
    bool is_read_only;           /* It can only be changed outside of this container. */
    char file[QUOTA_PATH_BYTES]; /* That sets it: .../cpu.max or .../cpu.cfs_quota_us. */
};

/* Find the strictest quota of the group of this process and of its visible parents. A file that
 * cannot be read sets no quota. Every path begins with `root`: "" for this machine, a folder in
 * tests. */
void quota_read(struct quota *quota, const char *root);

/* The quota in thousandths of a CPU, rounded down; UINT32_MAX if there is none. */
uint32_t quota_millicpus(const struct quota *quota);

/* The memory that these groups allow, with the swap that they may use; UINT64_MAX: no limit. */
uint64_t quota_memory_bytes(const char *root);

/* The least that a limit of these groups leaves beside their anonymous memory, which the kernel
 * cannot reclaim without swap; UINT64_MAX: no limit. */
uint64_t quota_memory_room_bytes(const char *root);

/* Check that this process can touch this much further memory. Above the limit no allocation fails:
 * the kernel kills the process. Returns 0 or -errno. */
MUST_USE int quota_memory_check(uint64_t more_bytes, struct fault *fault);

#endif

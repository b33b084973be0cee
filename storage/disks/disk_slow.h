/* disk_slow.h: a disk that delays writes on request, in front of another disk. For tests and labs.
 *
 * A chosen write waits, and with it everything that is submitted after it, as on a disk that
 * stalls. If all writes are chosen, the disk is slow; with a small share it stalls now and then.
 * Requests stay in order and their buffers are not copied.
 *
 * The settings may change at any time, also by another process that maps the same file. Without a
 * delay a request costs one more call. The disk starts without a delay, and disk_is_slowed() lets
 * reports show it.
 */
#ifndef STORAGE_DISKS_DISK_SLOW_H
#define STORAGE_DISKS_DISK_SLOW_H

#include "engine/base/fault.h"
#include "engine/base/mem.h"
#include "storage/disk.h"

#include <stdatomic.h>
#include <stdint.h>

constexpr uint64_t DISK_SLOW_MAGIC = 0x776f6c73656c6f68;
constexpr uint32_t DISK_SLOW_ALL = 1'000'000; /* A share of 1, in millionths. */

/* Only one thread writes them. It raises `generation` after each change. */
struct disk_slow_settings {
    uint64_t magic;
    _Atomic uint64_t delay_ns; /* 0: off. At most DISK_SLOW_NS_MAX counts. */
    _Atomic uint64_t share;    /* Of the writes that are delayed, in millionths. */
    _Atomic uint64_t seed;     /* Of the choice, which restarts with each generation. */
    _Atomic uint64_t generation;
};

struct disk_slow_config {
    struct disk *below;                        /* Closed with this disk. */
    const struct disk_slow_settings *settings; /* Borrowed until then. */
    uint64_t (*now_ns)(void);                  /* nullptr: the monotonic clock. */
};

uint64_t disk_slow_memory_bytes(void);

/* Open a disk in front of `below`. Returns 0, or -errno with `fault` set; then `below` stays
 * open. */
MUST_USE int disk_slow_open(struct disk **disk,
                            struct mem *mem,
                            const struct disk_slow_config *config,
                            struct fault *fault);

/* The writes that were chosen so far. */
uint64_t disk_slow_chosen(const struct disk *disk);

/* Change the settings. */
void disk_slow_set(struct disk_slow_settings *settings,
                   uint64_t delay_ns,
                   uint64_t share,
                   uint64_t seed);

/* Map the settings in a file, which is created with a delay of 0 if it does not exist. They stay
 * mapped until the process ends. Returns 0, or -errno with `fault` set. */
MUST_USE int
disk_slow_map(const char *path, struct disk_slow_settings **settings, struct fault *fault);

#endif

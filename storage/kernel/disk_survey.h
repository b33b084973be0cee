/* disk_survey.h: what is below a data folder or device: filesystem, disk, write cache, scheduler,
 * queues and interrupts, and the extents of the log's file. For `thole doctor` and for the results
 * of benchmarks.
 *
 * It writes only one page, to a scratch file without a name. Refusals come from the functions that
 * a start uses (storage/kernel/disk_file.h), so they are the same.
 */
#ifndef STORAGE_KERNEL_DISK_SURVEY_H
#define STORAGE_KERNEL_DISK_SURVEY_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "storage/kernel/durability.h"

#include <limits.h>
#include <stdint.h>

constexpr uint32_t DISK_SURVEY_NAME_BYTES = 64;
constexpr uint32_t DISK_SURVEY_EXTENTS = 64;       /* For each query ... */
constexpr uint32_t DISK_SURVEY_QUERIES_MAX = 4096; /* ... and this many queries at most. */

/* The disk below a path: the whole device, below partitions and stacks. */
struct disk_device {
    char filesystem[DISK_SURVEY_NAME_BYTES]; /* "": the device has none. */
    char name[DISK_SURVEY_NAME_BYTES];       /* In /sys/block; "": the kernel shows none. */
    struct durability durability;            /* What makes a write durable there. */
    /* "write back" or "write through", as the kernel sees it; "": unknown. */
    char write_cache[DISK_SURVEY_NAME_BYTES];
    char scheduler[DISK_SURVEY_NAME_BYTES]; /* That is in use. */
    int fua;                                /* Whether it accepts FUA writes; -1: unknown. */
    uint32_t logical_bytes;                 /* Block sizes; 0: unknown. */
    uint32_t physical_bytes;
    uint32_t queue_count; /* 0: unknown, as for a multipath NVMe namespace. */
    int interrupt_cpu;    /* The CPU that handled most of its interrupts; -1: unknown. */
    bool is_stacked;      /* Below a loop device, LVM or RAID. `name` is the first disk there. */
};

enum disk_layout {
    DISK_LAYOUT_UNKNOWN, /* There is no file, or its extents cannot be read. */
    DISK_LAYOUT_WRITTEN, /* All blocks are allocated and written. */
    DISK_LAYOUT_HOLES,   /* Some are not: a first write there costs a journal commit. */
    DISK_LAYOUT_SHARED,  /* Other files share some of them: a write there copies. */
};

struct disk_survey {
    char place[PATH_MAX]; /* The data itself, or the nearest existing folder. */
    bool is_device;
    bool exists;
    struct disk_device device;
    struct fault filesystem; /* Why the filesystem cannot hold a log; code 0: it can. */
    struct fault direct;     /* Why direct I/O fails; code 0: it works. */
    bool direct_unknown;     /* Not tried: this process may not write there. */
    struct fault space;      /* Why the space is too small for a new log; code 0: it is enough. */
    uint64_t free_bytes;     /* All bytes of a device; 0: unknown. */
    const char *content;     /* What a device holds; nullptr: unknown. */
    bool content_foreign;    /* It holds something other than a log. */
    bool log_found;
    bool log_locked; /* A process has it open. */
    uint64_t log_bytes;
    enum disk_layout layout;
    uint64_t layout_bytes; /* Of the holes or shared blocks. */
};

constexpr uint32_t DISK_SURVEY_TEXT_BYTES = 384;

/* What to add to the name of a stacked device; "" for others. */
const char *disk_stack_text(const struct disk_device *device);

/* How a write becomes durable there. */
const char *disk_cache_text(const struct disk_device *device);

/* The disk in one line: filesystem, name, block sizes and cache. */
const char *disk_device_text(const struct disk_device *device, char text[DISK_SURVEY_TEXT_BYTES]);

/* Read the disk below an existing path. */
void disk_device_read(struct disk_device *device, const char *path);

/* Check that writes to `data`, which need not exist, become durable. Returns as
 * durability_check(). */
MUST_USE int disk_durability_check(const char *data, bool is_protected, struct fault *fault);

/* Examine `data`, a folder or block device that need not exist. `log` is the path of the log in it.
 * A new log needs `wanted_bytes`. */
void disk_survey(struct disk_survey *survey,
                 const char *data,
                 const char *log,
                 uint64_t wanted_bytes);

#endif

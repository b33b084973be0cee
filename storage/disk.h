/* disk.h: the interface to every disk: reads and writes whole pages of one file or block device.
 *
 * A completed write is durable; there is no flush. Requests in flight may complete in any order, so
 * the caller keeps writes disjoint. A failed or short write is reported once and not repeated,
 * because a second success would not prove that the data is durable (docs/internals/storage.md,
 * section 5). Only what the kernel did not execute (-EAGAIN, -EINTR) is submitted again, at most
 * DISK_REPEATS_MAX times. All calls come from one thread, unless a function says otherwise.
 */
#ifndef STORAGE_DISK_H
#define STORAGE_DISK_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "engine/base/limits.h"

#include <errno.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

enum disk_op { DISK_READ, DISK_WRITE };

/* A request. The disk owns `buffer` from submit to completion. */
struct disk_io {
    enum disk_op op;
    uint32_t bytes;  /* A multiple of PAGE_BYTES, above 0. */
    uint64_t offset; /* In the file; a multiple of PAGE_BYTES. */
    void *buffer;    /* Page aligned. */
    uint64_t cookie; /* Returned in disk_done. */
};

struct disk_done {
    uint64_t cookie;
    int32_t result; /* 0 or -errno; -EIO for a short transfer. */
};

struct disk;

struct disk_ops {
    uint32_t (*submit)(struct disk *disk, const struct disk_io *ios, uint32_t count);
    uint32_t (*poll)(struct disk *disk, struct disk_done *done, uint32_t done_max);
    int (*wait_fd)(const struct disk *disk);
    void (*close)(struct disk *disk);
    void (*prefetch)(struct disk *disk); /* nullptr, unless the CPU copies the bytes. */
};

/* First member of every implementation. */
struct disk {
    const struct disk_ops *ops;
    uint64_t bytes;     /* Of the file, a multiple of PAGE_BYTES. */
    uint32_t in_flight; /* Maintained by the inline functions below. */
    bool durable;       /* False for disks in memory, and for a borrowed file. */
    bool registered;    /* Buffers are registered with the kernel. */
    bool posix;         /* It does without io_uring (storage/disks/disk_posix.h). */
    /* disk_transfer() waited DISK_DEAD_NS in vain. The disk gets no more requests. */
    bool hangs;
    bool is_patient;         /* Its owner waits for a request however long that takes, ... */
    _Atomic bool is_overdue; /* ... and has now waited for more than DISK_DEAD_NS. */
    _Atomic bool cancelled;  /* By disk_cancel(). */
    _Atomic uint64_t transfer_bytes;  /* Read and written by disk_transfer() so far. */
    uint64_t written_bytes;           /* Of all writes that were submitted. */
    uint64_t submit_ns;               /* Time spent in submits that can block. */
    _Atomic uint64_t submit_since_ns; /* When the current submit began; 0: there is none. */
    /* The injected delay of a slow disk; nullptr: another kind of disk. */
    const _Atomic uint64_t *delay_ns;
};

/* Submit up to DISK_QUEUE_MAX - in_flight requests. Returns how many were accepted, in order. */
static inline uint32_t disk_submit(struct disk *disk, const struct disk_io *ios, uint32_t count)
{
    ASSERT(disk->in_flight + count <= DISK_QUEUE_MAX);
    for (uint32_t i = 0; i < count; i++) {
        ASSERT(ios[i].bytes > 0);
        ASSERT(ios[i].bytes % PAGE_BYTES == 0);
        ASSERT(ios[i].offset % PAGE_BYTES == 0);
        ASSERT((uintptr_t)ios[i].buffer % PAGE_BYTES == 0);
        ASSERT(ios[i].offset <= disk->bytes);
        ASSERT(ios[i].bytes <= disk->bytes - ios[i].offset);
    }
    uint32_t accepted = disk->ops->submit(disk, ios, count);
    ASSERT(accepted <= count);
    disk->in_flight += accepted;
    for (uint32_t i = 0; i < accepted; i++) {
        disk->written_bytes += ios[i].op == DISK_WRITE ? ios[i].bytes : 0;
    }
    return accepted;
}

/* Collect up to `done_max` completions. Never blocks. */
static inline uint32_t disk_poll(struct disk *disk, struct disk_done *done, uint32_t done_max)
{
    if (disk->in_flight == 0) {
        return 0;
    }
    uint32_t count = disk->ops->poll(disk, done, done_max);
    ASSERT(count <= done_max);
    ASSERT(count <= disk->in_flight);
    disk->in_flight -= count;
    return count;
}

/* Begin to load the place of the next write into the CPU's cache, if the disk is in memory. */
static inline void disk_prefetch(struct disk *disk)
{
    if (disk->ops->prefetch != nullptr) {
        disk->ops->prefetch(disk);
    }
}

/* A descriptor that becomes readable when a request completes, or -1. */
static inline int disk_wait_fd(const struct disk *disk)
{
    return disk->ops->wait_fd(disk);
}

/* Whether writes are delayed on purpose (storage/disks/disk_slow.h). */
static inline bool disk_is_slowed(const struct disk *disk)
{
    return disk->delay_ns != nullptr &&
           atomic_load_explicit(disk->delay_ns, memory_order_relaxed) > 0;
}

/* Close a disk on which no request is in flight. */
static inline void disk_close(struct disk *disk)
{
    ASSERT(disk->in_flight == 0);
    disk->ops->close(disk);
}

/* Close the disk unless a request hangs. Then the kernel may still use its buffer and the disk's
 * memory, and both must stay until the process ends. Returns whether the disk was closed. */
static inline bool disk_close_unless_busy(struct disk *disk)
{
    bool idle = disk->in_flight == 0;
    if (idle) {
        disk_close(disk);
    }
    return idle;
}

/* Submit one request and wait for it; for start-up, repair and tools. Nothing else may be in
 * flight.
 *
 * Returns 0 or -errno. After DISK_DEAD_NS a disk that is not patient `hangs`, and this and every
 * later call returns -ETIMEDOUT. After disk_cancel() it is -ECANCELED.
 */
MUST_USE int disk_transfer(struct disk *disk, const struct disk_io *io);

/* Its two halves, for a caller that works meanwhile. The second waits for the next request that
 * completes, which must have this cookie. */
MUST_USE int disk_begin(struct disk *disk, const struct disk_io *io);
MUST_USE int disk_await(struct disk *disk, uint64_t cookie);

/* disk_transfer() for a read or a write. A read beyond the end of the disk returns -EIO. */
MUST_USE int disk_read(struct disk *disk, uint64_t offset, uint32_t bytes, void *buffer);
MUST_USE int disk_write(struct disk *disk, uint64_t offset, uint32_t bytes, void *buffer);

/* Set `fault` for a transfer that failed with `result`. Its text begins with `what`. */
void disk_fault(const struct disk *disk, const char *what, int result, struct fault *fault);

/* For callers that treat unreadable pages as bad. Returns 0, or a negative errno with `fault` set:
 * the disk hangs or was cancelled, so the last reads prove nothing. */
MUST_USE int disk_check(const struct disk *disk, struct fault *fault);

/* From any thread: end the current disk_transfer() and all later ones with -ECANCELED. This
 * interrupts the reading of a large log. Other requests are not affected. */
static inline void disk_cancel(struct disk *disk)
{
    atomic_store_explicit(&disk->cancelled, true, memory_order_relaxed);
}

/* Whether disk_transfer() always fails from now on. */
static inline bool disk_is_unavailable(const struct disk *disk)
{
    return disk->hangs || atomic_load_explicit(&disk->cancelled, memory_order_relaxed);
}

/* What another thread knows of a disk whose submits can block. Begins as zeros. */
struct disk_watch {
    uint64_t since_ns; /* When the submit began that was seen last. */
    uint64_t checked_ns;
    uint64_t waited_ns;
};

/* Whether one submit has blocked for DISK_DEAD_NS. Another thread calls this at least once a
 * second, because the blocked one may never return. */
MUST_USE bool disk_is_stuck(const struct disk *disk, struct disk_watch *watch, uint64_t now_ns);

/* Whether the kernel did not execute the request, so that it may be submitted again. */
static inline bool disk_may_repeat(int32_t result, uint32_t repeats)
{
    return (result == -EAGAIN || result == -EINTR) && repeats < DISK_REPEATS_MAX;
}

#endif

/* disk_posix.h: one file or block device without io_uring: pwritev2 and preadv2 on a thread.
 *
 * For kernels and containers without io_uring, and for tools. The file is opened, locked and filled
 * as for the io_uring disk. Writes carry RWF_DSYNC, so they are durable when they return. Requests
 * are executed one after the other, so a stalled one delays all behind it. A node uses this disk
 * only on request, and the demo where io_uring is denied. disk->posix lets reports say so.
 *
 * Any thread may open it; one thread at a time calls it. It must not know logs, segments or Raft.
 */
#ifndef STORAGE_DISKS_DISK_POSIX_H
#define STORAGE_DISKS_DISK_POSIX_H

#include "engine/base/fault.h"
#include "engine/base/mem.h"
#include "storage/disk.h"
#include "storage/kernel/disk_file.h"

struct disk_posix_config {
    const char *path;
    enum disk_access access;
};

/* What disk_posix_open() allocates from `mem`: queues and the thread's stack too. */
uint64_t disk_posix_memory_bytes(void);

/* Open `config->path`. `*disk` lives in `mem` until disk_close().
 *
 * Returns 0, or -errno with `fault` set, as disk_file_open() does; -EAGAIN if no thread can be
 * started.
 */
MUST_USE int disk_posix_open(struct disk **disk,
                             struct mem *mem,
                             const struct disk_posix_config *config,
                             struct fault *fault);

/* The same for a file that the caller has opened, and closes later. Writes may extend it, and are
 * not durable. The disk is patient. */
MUST_USE int disk_posix_borrow(struct disk **disk, struct mem *mem, int fd, struct fault *fault);

#endif

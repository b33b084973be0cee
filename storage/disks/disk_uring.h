/* disk_uring.h: one file or block device through io_uring, the disk of a node.
 *
 * The file has O_DIRECT and O_DSYNC, so a completed write is durable, and a lock, so that two
 * processes never write one log.
 *
 * Any thread may open it. The first one that submits must make all later calls, which the kernel
 * enforces (IORING_SETUP_SINGLE_ISSUER). So recovery runs on the thread of the poll loop. It must
 * not know logs, segments or Raft.
 */
#ifndef STORAGE_DISKS_DISK_URING_H
#define STORAGE_DISKS_DISK_URING_H

#include "engine/base/fault.h"
#include "engine/base/mem.h"
#include "storage/disk.h"
#include "storage/kernel/disk_file.h"

struct disk_uring_config {
    const char *path;
    enum disk_access access;
    /* The memory of the requests' buffers, registered with the kernel if RLIMIT_MEMLOCK allows it;
     * then disk->registered is true. Other buffers work too, but slower. nullptr: none. */
    void *region;
    uint64_t region_bytes;
};

/* What disk_uring_open() allocates from `mem`. */
uint64_t disk_uring_memory_bytes(void);

/* Open `config->path`. `*disk` lives in `mem` until disk_close().
 *
 * Returns 0, or -errno with `fault` set: -ENOENT; -EBUSY or -ETIMEDOUT for a lock
 * (disk_lock_acquire()); -EOPNOTSUPP for a filesystem that copies on write, is in memory or has no
 * direct I/O; -ENOSYS or -EPERM without io_uring.
 */
MUST_USE int disk_uring_open(struct disk **disk,
                             struct mem *mem,
                             const struct disk_uring_config *config,
                             struct fault *fault);

/* Check whether io_uring works here. `modern`: with all features that this disk uses (Linux 6.1).
 * Returns 0, or -errno with `fault` set. */
MUST_USE int disk_uring_probe(bool *modern, struct fault *fault);

/* Whether the kernel lacks or forbids io_uring; `reason` then says so. A lack of memory or of
 * descriptors is no denial. */
bool disk_uring_is_denied(struct fault *reason);

#endif

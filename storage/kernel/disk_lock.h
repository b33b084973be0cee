/* disk_lock.h: only one process at a time uses a log.
 *
 * The kernel keeps the lock of a killed process, and a device's exclusive use, until its writes in
 * flight have ended. So these writes cannot reach a log that another process has opened. The
 * restart of a killed node therefore waits, as long as its disk needs.
 */
#ifndef STORAGE_KERNEL_DISK_LOCK_H
#define STORAGE_KERNEL_DISK_LOCK_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "storage/kernel/disk_file.h"

#include <errno.h>

/* Lock the open file at `path` for `access`. Blocks: a lock of a running process is refused after
 * DISK_LOCK_TRIES, any other after DISK_LOCK_TRIES_EXITED.
 *
 * Returns 0, or -errno with `fault` set: -EBUSY; -ETIMEDOUT if the process has ended and its writes
 * have not.
 */
MUST_USE int
disk_lock_acquire(int fd, const char *path, enum disk_access access, struct fault *fault);

/* open(2) that waits the same time for a device in exclusive use, if `flags` have O_EXCL. A mounted
 * device has no lock and is refused like one of a running process. Returns a file descriptor, or
 * -errno. `fault` is set if disk_lock_has_fault() is true for it. */
MUST_USE int disk_lock_open(const char *path, int flags, struct fault *fault);

/* The running process that has opened the log at `path` for writing. False: none is visible.
 * Processes of other PID namespaces and of other machines are not. */
struct disk_lock_owner {
    long pid;
    bool stopped;   /* By a signal or a debugger. */
    uint64_t age_s; /* Since the process started; UINT64_MAX: unknown. */
};
MUST_USE bool disk_lock_owner_find(const char *path, struct disk_lock_owner *owner);

static inline bool disk_lock_has_fault(int result)
{
    return result == -EBUSY || result == -ETIMEDOUT;
}

#endif

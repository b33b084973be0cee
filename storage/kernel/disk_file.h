/* disk_file.h: the file or block device below a disk: checks, opens, locks and creates it.
 *
 * Used at start and format only. An open file has O_DIRECT, O_DSYNC, the requested lock, and a
 * filesystem that overwrites in place.
 */
#ifndef STORAGE_KERNEL_DISK_FILE_H
#define STORAGE_KERNEL_DISK_FILE_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <stdint.h>

/* What the caller wants to do. */
enum disk_access {
    DISK_ACCESS_WRITE,       /* Read and write; exclusive lock. */
    DISK_ACCESS_READ,        /* Read a log that no node uses; shared lock. */
    DISK_ACCESS_READ_SHARED, /* Read while a node writes; no lock. */
};

/* Suffixes of the names of logs that a restore, a format or a resize has not finished. */
#define DISK_FILE_UNFINISHED  ".restoring"
#define DISK_FILE_UNFORMATTED ".formatting"
#define DISK_FILE_RESIZING    ".resizing"

struct disk_file {
    int fd;
    uint64_t bytes; /* Whole pages. */
};

/* Open and lock. Returns 0, or -errno with `fault` set; see disk_uring_open(). */
MUST_USE int disk_file_open(const char *path,
                            enum disk_access access,
                            struct disk_file *file,
                            struct fault *fault);

/* Called if `path` does not exist. Returns 0, or -ENOENT with `fault` set if an interrupted restore
 * or format left an unfinished log there. */
MUST_USE int disk_file_refuse_unfinished(const char *path, struct fault *fault);

/* Remove the file of a log, if it exists and no other process has it open. Returns 0, or -errno
 * with `fault` set. */
MUST_USE int disk_file_remove(const char *path, struct fault *fault);

/* Unlock and close. */
void disk_file_close(struct disk_file *file);

/* Create a file of `bytes` zeros, a multiple of PAGE_BYTES, durably and with its folder entry. Of a
 * block device the first `bytes` are zeroed instead. The zeros are written, because a first write
 * into a hole costs a journal commit (measured: 1.5 to 40 times the time of an overwrite).
 *
 * Returns 0, or -errno with `fault` set, and then leaves no file: -EEXIST, -ENOSPC, or -EOPNOTSUPP
 * as disk_uring_open() does.
 */
MUST_USE int disk_file_create(const char *path, uint64_t bytes, struct fault *fault);

/* The same, but the blocks of a file are only allocated, and the kernel zeroes a block device. */
MUST_USE int disk_file_allocate(const char *path, uint64_t bytes, struct fault *fault);

/* Check that disk_file_create() can succeed once the file at `path` is removed. Changes nothing.
 * Returns 0, or -errno with `fault` set. */
MUST_USE int disk_file_check_replacement(const char *path, uint64_t bytes, struct fault *fault);

/* Set `fault`: the device is too small for a log of `bytes`. */
void disk_file_small_fault(const char *path,
                           uint64_t bytes,
                           uint64_t has_bytes,
                           struct fault *fault);

/* Check that the filesystem of an existing folder can hold a log and has `bytes` free. Returns 0,
 * or -errno with `fault` set, such as -EOPNOTSUPP or -ENOSPC. */
MUST_USE int disk_file_folder_check(const char *folder, uint64_t bytes, struct fault *fault);

/* Try direct I/O where a log is or would be. In a folder it writes one page of a scratch file
 * that has no name any more; of a block device it reads a page. Returns 0, or -errno with
 * `fault` set. */
MUST_USE int disk_file_probe(const char *path, struct fault *fault);

/* Set `fault`: `path` is on a read-only mount. */
void disk_file_fault_read_only(const char *path, struct fault *fault);

#endif

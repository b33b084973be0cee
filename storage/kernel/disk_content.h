/* disk_content.h: find out what a block device holds, so that a wrong name destroys nothing.
 *
 * Reads the first and the last MiB. A device counts as empty only if both are zero, because no list
 * of signatures is complete. The signatures only provide names.
 */
#ifndef STORAGE_KERNEL_DISK_CONTENT_H
#define STORAGE_KERNEL_DISK_CONTENT_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "storage/kernel/disk_file.h"

constexpr uint32_t DISK_CONTENT_BYTES = 1u << 20; /* Read at each end. */

enum disk_content {
    DISK_CONTENT_NONE,
    DISK_CONTENT_LOG,        /* Of this program. */
    DISK_CONTENT_UNFINISHED, /* A log whose restore was interrupted. */
    DISK_CONTENT_OTHER,
};

/* Identify the content of an open device. `name` is set to a constant such as "a log" or "an xfs
 * filesystem". Returns 0, or -errno with `fault` set. */
MUST_USE int disk_content_identify(const struct disk_file *file,
                                   const char *path,
                                   enum disk_content *content,
                                   const char **name,
                                   struct fault *fault);

/* Whether `path` is a regular file with a superblock of a log. It takes no lock. */
bool disk_content_is_log_file(const char *path);

/* Returns 0 if the device is empty, -EEXIST with `fault` set if it is not, or another -errno with
 * `fault` set: it is mounted, in use by another process, or cannot be read. */
MUST_USE int disk_content_check_empty(const char *path, struct fault *fault);

#endif

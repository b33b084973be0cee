/* filesystem.h: which filesystem a path is on, and whether it can hold a log. */
#ifndef STORAGE_KERNEL_FILESYSTEM_H
#define STORAGE_KERNEL_FILESYSTEM_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <limits.h>
#include <stdint.h>

constexpr uint32_t FILESYSTEM_KIND_BYTES = 64;

struct filesystem_mount {
    char kind[FILESYSTEM_KIND_BYTES]; /* "ext4", "overlay", ... */
    /* The folder that an overlay writes to; "": another filesystem. */
    char upper[PATH_MAX];
    /* The mount option that prevents durable writes, such as "nobarrier"; "": none. */
    char no_flush[FILESYSTEM_KIND_BYTES];
    bool has_lazytime;    /* A write changes the times of its file only in memory. */
    char point[PATH_MAX]; /* Where it is mounted. */
};

/* Find the mount of an open file or folder. False: the kernel does not show it. */
MUST_USE bool filesystem_mount(int fd, struct filesystem_mount *mount);

/* Find the mount with this number in the mount table below `root`; "": of this machine. */
MUST_USE bool
filesystem_mount_find(const char *root, uint64_t number, struct filesystem_mount *mount);

/* Check that the filesystem of an open file or folder can hold a durable log. For an overlay the
 * filesystem that it writes to counts, if that is visible. Returns 0; -EOPNOTSUPP with `fault` set
 * if it copies on write or is in memory; or another -errno. */
MUST_USE int filesystem_check(int fd, const char *path, struct fault *fault);

/* Set `fault`: the filesystem of `path` has no direct I/O. */
void filesystem_no_direct_fault(const char *path, struct fault *fault);

#endif

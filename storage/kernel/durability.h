/* durability.h: what makes a completed write durable: nothing more, FUA, a flush, or nothing at
 * all.
 *
 * A write in a volatile cache becomes durable when the cache is flushed, or if the write itself
 * requests it (FUA). For O_DSYNC the kernel does one of these, unless an administrator has disabled
 * it: with a mount option such as `nobarrier`, or with `write through` in queue/write_cache of the
 * disk or of a device above it. That file is only the kernel's view of the cache and does not
 * change the disk (kernel documentation, ABI/stable/sysfs-block). So the disk's own report counts,
 * and the kernel's view only without one.
 */
#ifndef STORAGE_KERNEL_DURABILITY_H
#define STORAGE_KERNEL_DURABILITY_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "storage/kernel/filesystem.h"

#include <stdint.h>

constexpr uint32_t DURABILITY_NAME_BYTES = 64;
constexpr uint32_t DURABILITY_LAYERS_MAX = 64; /* Of all devices below one filesystem. */

enum durability_means {
    DURABILITY_UNKNOWN, /* The kernel shows no disk, or not whether its cache is volatile. */
    DURABILITY_WRITE,   /* No cache is volatile: a completed write is durable. */
    DURABILITY_FUA,     /* A cache is volatile, and durable writes bypass it. */
    DURABILITY_FLUSH,   /* A cache is volatile, and flushed after each durable write. */
    DURABILITY_NOTHING, /* A cache is volatile, and never flushed. */
};

struct durability {
    enum durability_means means;
    char disk[DURABILITY_NAME_BYTES]; /* The disk that decides; "": no cache is volatile. */
    /* NOTHING: the mount option that prevents flushes; "": none. */
    char option[FILESYSTEM_KIND_BYTES];
    char stopped_at[DURABILITY_NAME_BYTES]; /* NOTHING: the device that passes no flushes on. */
    bool ignores_fua; /* NOTHING: the kernel relies on FUA, and the disk ignores it. */
    /* A virtio disk offers no flushes. By the standard it then has no volatile cache, but
     * Firecracker offers none by default, although its writes stay in the host's memory. */
    bool has_unflushed_virtio;
};

/* Examine the device `major`:`minor` and the filesystem mounted from it, or nullptr. `root` is put
 * before every path: "" for this machine, a folder in tests. */
void durability_find(struct durability *found,
                     const char *root,
                     uint32_t major,
                     uint32_t minor,
                     const struct filesystem_mount *mount);

/* "write", "fua", "flush" or "nothing"; nullptr: unknown. */
const char *durability_name(enum durability_means means);

/* Returns 0, or -EOPNOTSUPP with `fault` set if nothing makes a write durable. `is_protected`: the
 * operator says that the cache survives a power cut. */
MUST_USE int durability_check(const struct durability *found,
                              const char *path,
                              bool is_protected,
                              struct fault *fault);

#endif

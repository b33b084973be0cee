/* durability.c: reads what makes a write durable from /sys/devices and /proc/fs/ext4. */
#define _DEFAULT_SOURCE /* realpath() */
#include "storage/kernel/durability.h"

#include "engine/base/text/name.h"
#include "engine/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/nvme_ioctl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

constexpr uint32_t SYS_BYTES = PATH_MAX + 320u;

/* Feature bits of a virtio disk: characters in its file `features`. */
constexpr uint32_t VIRTIO_BLK_F_FLUSH = 9;
constexpr uint32_t VIRTIO_BLK_F_CONFIG_WCE = 11;

constexpr uint32_t NVME_GET_FEATURES = 0x0a;
constexpr uint32_t NVME_WRITE_CACHE = 0x06; /* Bit 0 of this feature: the volatile cache is on. */

enum cache { CACHE_UNKNOWN, CACHE_VOLATILE, CACHE_NOT_VOLATILE };

/* A device between the filesystem and the disks, or a disk. */
struct layer {
    const char *root;
    char path[PATH_MAX]; /* In /sys/devices. */
    char stopped_at[DURABILITY_NAME_BYTES];
    bool has_fua; /* So have all devices above it. md offers FUA, and flushes members without it. */
};

static const char *base_name(const char *path)
{
    return strrchr(path, '/') + 1;
}

static void read_file(const char *folder, const char *file, char text[DURABILITY_NAME_BYTES])
{
    file_read_line(text, DURABILITY_NAME_BYTES, "%s/%s", folder, file);
}

/* Parse "write back", or "write back, no read (daft)" of a SCSI disk. */
static enum cache cache_parse(const char *text)
{
    if (text[0] == '\0') {
        return CACHE_UNKNOWN;
    }
    return strncmp(text, "write back", 10) == 0 ? CACHE_VOLATILE : CACHE_NOT_VOLATILE;
}

/* ---- What the disk itself reports ---- */

/* The driver reports the device each time that `cache_type` is read. `features` are those of its
 * start. */
static enum cache virtio_cache(const char *disk)
{
    char text[DURABILITY_NAME_BYTES];
    char features[2 * DURABILITY_NAME_BYTES];
    read_file(disk, "cache_type", text);
    if (text[0] != '\0') {
        return cache_parse(text);
    }
    file_read_line(features, sizeof features, "%s/device/features", disk);
    if (strlen(features) <= VIRTIO_BLK_F_CONFIG_WCE || features[VIRTIO_BLK_F_CONFIG_WCE] == '1') {
        return CACHE_UNKNOWN;
    }
    return features[VIRTIO_BLK_F_FLUSH] == '1' ? CACHE_VOLATILE : CACHE_NOT_VOLATILE;
}

static bool is_virtio_without_flushes(const char *disk)
{
    char features[2 * DURABILITY_NAME_BYTES];
    file_read_line(features, sizeof features, "%s/device/features", disk);
    return strlen(features) > VIRTIO_BLK_F_FLUSH && features[VIRTIO_BLK_F_FLUSH] == '0';
}

/* The disk's report when the kernel found it. If "temporary write through" was written to this
 * file, it looks like a report, too. */
static enum cache scsi_cache(const char *disk)
{
    char text[DURABILITY_NAME_BYTES] = "";
    struct folder folder;
    folder_open(&folder, "%s/device/scsi_disk", disk);
    while (text[0] == '\0' && folder_next(&folder)) {
        file_read_line(text, sizeof text, "%s/device/scsi_disk/%s/cache_type", disk, folder.name);
    }
    folder_close(&folder);
    return cache_parse(text);
}

/* The driver offers FUA only if the controller has a volatile write cache (VWC), and this file
 * cannot be written. */
static enum cache nvme_cache(const char *disk)
{
    char text[DURABILITY_NAME_BYTES];
    read_file(disk, "queue/fua", text);
    return strncmp(base_name(disk), "nvme", 4) == 0 && text[0] == '1' ? CACHE_VOLATILE
                                                                      : CACHE_UNKNOWN;
}

/* Whether an NVMe disk says that its volatile cache is off. Only root may ask. */
static bool nvme_cache_is_off(const struct layer *disk)
{
    char path[SYS_BYTES];
    struct nvme_admin_cmd command = {.opcode = NVME_GET_FEATURES, .cdw10 = NVME_WRITE_CACHE};
    (void)snprintf(path, sizeof path, "%s/dev/%s", disk->root, base_name(disk->path));
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool is_off =
        fd >= 0 && ioctl(fd, NVME_IOCTL_ADMIN_CMD, &command) == 0 && (command.result & 1u) == 0;
    if (fd >= 0) {
        (void)close(fd);
    }
    return is_off;
}

/* QEMU's emulated controller always offers a cache and FUA, but completes such a write in its cache
 * like any other. */
static bool is_nvme_of_qemu(const struct layer *disk)
{
    char model[DURABILITY_NAME_BYTES];
    read_file(disk->path, "device/model", model);
    return strcmp(model, "QEMU NVMe Ctrl") == 0;
}

static enum cache reported_cache(const char *disk)
{
    static enum cache (*const reports[])(const char *) = {virtio_cache, scsi_cache, nvme_cache};
    enum cache cache = CACHE_UNKNOWN;
    for (uint32_t i = 0; i < sizeof reports / sizeof reports[0] && cache == CACHE_UNKNOWN; i++) {
        cache = reports[i](disk);
    }
    return cache;
}

/* ---- From the filesystem down ---- */

/* Add the device at this path in /sys, or the disk of which it is a partition. */
static bool layer_add(struct layer *layer, const char *path, const struct layer *above)
{
    char partition[SYS_BYTES];
    char fua[DURABILITY_NAME_BYTES];
    if (realpath(path, layer->path) == nullptr) {
        return false;
    }
    (void)snprintf(partition, sizeof partition, "%s/partition", layer->path);
    if (access(partition, F_OK) == 0) {
        *strrchr(layer->path, '/') = '\0';
    }
    (void)snprintf(layer->stopped_at, sizeof layer->stopped_at, "%.63s", above->stopped_at);
    read_file(layer->path, "queue/fua", fua);
    layer->has_fua = above->has_fua && fua[0] == '1';
    return true;
}

/* Add the devices below a stacked one. Returns the new number of layers. */
static uint32_t layers_add_below(struct layer *layers, uint32_t count, const struct layer *layer)
{
    struct folder slaves;
    folder_open(&slaves, "%s/slaves", layer->path);
    while (count < DURABILITY_LAYERS_MAX && folder_next(&slaves)) {
        char slave[SYS_BYTES];
        (void)snprintf(slave, sizeof slave, "%s/slaves/%s", layer->path, slaves.name);
        count += layer_add(&layers[count], slave, layer);
    }
    folder_close(&slaves);
    return count;
}

/* What makes a write durable on one disk, if the filesystem requests flushes. */
static enum durability_means disk_means(const struct layer *layer, enum cache kernels_view)
{
    enum cache cache = reported_cache(layer->path);
    cache = cache == CACHE_UNKNOWN ? kernels_view : cache;
    switch (cache) {
    case CACHE_UNKNOWN:
        return DURABILITY_UNKNOWN;
    case CACHE_NOT_VOLATILE:
        return DURABILITY_WRITE;
    case CACHE_VOLATILE:
        break;
    }
    if (is_nvme_of_qemu(layer)) {
        return nvme_cache_is_off(layer) ? DURABILITY_WRITE : DURABILITY_NOTHING;
    }
    if (layer->stopped_at[0] != '\0') {
        return DURABILITY_NOTHING;
    }
    return layer->has_fua ? DURABILITY_FUA : DURABILITY_FLUSH;
}

/* The worst of several disks counts. */
static void
disk_count(struct durability *found, const struct layer *disk, enum durability_means means)
{
    static const uint32_t ranks[] = {
        [DURABILITY_WRITE] = 0,   [DURABILITY_FUA] = 1,     [DURABILITY_FLUSH] = 2,
        [DURABILITY_UNKNOWN] = 3, [DURABILITY_NOTHING] = 4,
    };
    if (ranks[means] > ranks[found->means]) {
        found->means = means;
        (void)snprintf(found->disk, sizeof found->disk, "%.63s", base_name(disk->path));
        (void)snprintf(found->stopped_at, sizeof found->stopped_at, "%s",
                       means == DURABILITY_NOTHING ? disk->stopped_at : "");
        found->ignores_fua = means == DURABILITY_NOTHING && is_nvme_of_qemu(disk);
    }
}

static void disks_examine(struct durability *found, const char *root, const char *path)
{
    struct layer layers[DURABILITY_LAYERS_MAX];
    char text[DURABILITY_NAME_BYTES];
    uint32_t count = layer_add(&layers[0], path, &(struct layer){.has_fua = true});
    if (count == 0) {
        return;
    }
    found->means = DURABILITY_WRITE;
    for (uint32_t i = 0; i < count; i++) {
        struct layer *layer = &layers[i];
        layer->root = root;
        read_file(layer->path, "queue/write_cache", text);
        enum cache kernels_view = cache_parse(text);
        if (kernels_view == CACHE_NOT_VOLATILE && layer->stopped_at[0] == '\0') {
            (void)snprintf(layer->stopped_at, sizeof layer->stopped_at, "%.63s",
                           base_name(layer->path));
        }
        uint32_t with_below = layers_add_below(layers, count, layer);
        if (with_below == count) {
            disk_count(found, layer, disk_means(layer, kernels_view));
            found->has_unflushed_virtio |= is_virtio_without_flushes(layer->path);
        }
        count = with_below;
    }
}

/* The mount table lacks options from ext4's superblock (tune2fs -o nobarrier). This file has one
 * line for each option in force. */
static bool ext4_has_nobarrier(const char *root, const char *device)
{
    char real[PATH_MAX];
    if (realpath(device, real) == nullptr) {
        return false;
    }
    struct file_lines lines;
    bool found = false;
    file_lines_open(&lines, "%s/proc/fs/ext4/%s/options", root, base_name(real));
    while (!found && file_lines_next(&lines)) {
        found = strcmp(lines.line, "nobarrier") == 0;
    }
    file_lines_close(&lines);
    return found;
}

void durability_find(struct durability *found,
                     const char *root,
                     uint32_t major,
                     uint32_t minor,
                     const struct filesystem_mount *mount)
{
    char device[SYS_BYTES];
    *found = (struct durability){0};
    (void)snprintf(device, sizeof device, "%s/sys/dev/block/%u:%u", root, major, minor);
    disks_examine(found, root, device);
    if (mount == nullptr || found->means < DURABILITY_FUA || found->means == DURABILITY_NOTHING) {
        return;
    }
    const char *option = mount->no_flush;
    if (option[0] == '\0' && strcmp(mount->kind, "ext4") == 0 && ext4_has_nobarrier(root, device)) {
        option = "nobarrier";
    }
    if (option[0] != '\0') {
        found->means = DURABILITY_NOTHING;
        (void)snprintf(found->option, sizeof found->option, "%s", option);
    }
}

/* ---- Names and refusals ---- */

const char *durability_name(enum durability_means means)
{
    static const char *const names[] = {nullptr, "write", "fua", "flush", "nothing"};
    ASSERT((uint32_t)means < sizeof names / sizeof names[0]);
    return names[means];
}

int durability_check(const struct durability *found,
                     const char *path,
                     bool is_protected,
                     struct fault *fault)
{
    if (found->means != DURABILITY_NOTHING || is_protected) {
        return 0;
    }
    if (found->ignores_fua) {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "a write to %.160s may not become durable: %s is QEMU's NVMe, whose volatile "
            "write cache ignores FUA. Use virtio-blk, or start the guest with `write-cache=off` "
            "for that device. Only root can see that it is off; for other users then say "
            "`write_cache = protected` in [storage]",
            path, found->disk);
        return -EOPNOTSUPP;
    }
    bool is_overlay = strcmp(found->option, "volatile") == 0;
    char cause[2 * DURABILITY_NAME_BYTES + 64];
    if (found->option[0] != '\0') {
        (void)snprintf(cause, sizeof cause, "its filesystem is mounted with `%s`", found->option);
    } else {
        (void)snprintf(cause, sizeof cause, "queue/write_cache of %s says `write through`",
                       found->stopped_at);
    }
    fault_set(
        fault, FAULT_ENVIRONMENT,
        "a write to %.160s does not become durable: the write cache of %s is volatile, and is "
        "never flushed, because %s. If a battery or capacitors keep that cache, say "
        "`write_cache = protected` in [storage]; otherwise %s",
        path, found->disk, cause,
        is_overlay ? "mount the overlay without that option" : "have it flushed with");
    if (found->option[0] == '\0') {
        fault_remedy(fault, "echo write back | sudo tee /sys/block/%s/queue/write_cache",
                     name_quoted(found->stopped_at).text);
    } else if (!is_overlay) {
        fault_remedy(fault, "sudo mount -o remount,barrier \"$(findmnt -n -o TARGET -T %s)\"",
                     name_path(path).text);
    }
    return -EOPNOTSUPP;
}

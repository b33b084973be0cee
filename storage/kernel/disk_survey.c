/* disk_survey.c: reads /sys/block and the extents of the log's file. */
#define _GNU_SOURCE /* O_DIRECT */
#include "storage/kernel/disk_survey.h"

#include "engine/os/file.h"
#include "engine/os/host.h"
#include "storage/kernel/disk_content.h"
#include "storage/kernel/disk_file.h"
#include "storage/kernel/filesystem.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

constexpr uint32_t LAYERS_MAX = 8;
constexpr uint32_t SYS_BYTES = PATH_MAX + 64u;

/* ---- The device ---- */

static bool mount_find(const char *path, struct filesystem_mount *mount)
{
    int fd = open(path, O_PATH | O_CLOEXEC);
    bool found = fd >= 0 && filesystem_mount(fd, mount);
    if (fd >= 0) {
        (void)close(fd);
    }
    return found;
}

/* Find the filesystem of a path and its device. For an overlay these are those of the folder that
 * it writes to, if that is visible. */
static void filesystem_find(struct disk_device *found,
                            const char *path,
                            struct filesystem_mount *mount,
                            dev_t *device)
{
    struct filesystem_mount below = {0};
    struct stat status;
    if (!mount_find(path, mount)) {
        return;
    }
    (void)snprintf(found->filesystem, sizeof(found->filesystem), "%s", mount->kind);
    if (mount->upper[0] != '\0' && stat(mount->upper, &status) == 0 &&
        mount_find(mount->upper, &below)) {
        *device = status.st_dev;
        if (mount->no_flush[0] == '\0') {
            *mount = below;
        }
    }
}

/* Find the first device below a stacked one. False: there is none. */
static bool lower_device_find(const char *path, char name[DISK_SURVEY_NAME_BYTES])
{
    struct folder slaves;
    folder_open(&slaves, "%s/slaves", path);
    bool found = folder_next(&slaves);
    if (found) {
        (void)snprintf(name, DISK_SURVEY_NAME_BYTES, "%.63s", slaves.name);
    }
    folder_close(&slaves);
    return found;
}

/* Find the disk below partitions, LVM and RAID. */
static void disk_find(struct disk_device *found, dev_t device)
{
    char path[SYS_BYTES];
    char real[PATH_MAX];
    char slave[DISK_SURVEY_NAME_BYTES];
    (void)snprintf(path, sizeof(path), "/sys/dev/block/%u:%u", major(device), minor(device));
    for (uint32_t i = 0; i < LAYERS_MAX && realpath(path, real) != nullptr; i++) {
        (void)snprintf(path, sizeof(path), "%s/partition", real);
        if (access(path, F_OK) == 0) {
            *strrchr(real, '/') = '\0';
        }
        (void)snprintf(found->name, sizeof(found->name), "%.63s", strrchr(real, '/') + 1);
        if (!lower_device_find(real, slave)) {
            return;
        }
        found->is_stacked = true;
        (void)snprintf(path, sizeof(path), "/sys/class/block/%s", slave);
    }
}

static void queue_read(const char *name, const char *what, char text[DISK_SURVEY_NAME_BYTES])
{
    file_read_line(text, DISK_SURVEY_NAME_BYTES, "/sys/block/%s/queue/%s", name, what);
}

static uint32_t queue_number(const char *name, const char *what)
{
    return (uint32_t)file_read_number(0, "/sys/block/%s/queue/%s", name, what);
}

/* In "none [mq-deadline] kyber" the word in brackets is in use. A single word has none. */
static void scheduler_read(struct disk_device *found)
{
    char text[DISK_SURVEY_NAME_BYTES];
    queue_read(found->name, "scheduler", text);
    const char *open = strchr(text, '[');
    const char *word = open == nullptr ? text : open + 1;
    (void)snprintf(found->scheduler, sizeof(found->scheduler), "%.*s", (int)strcspn(word, "] "),
                   word);
}

/* The interrupts are named after the driver's device: virtio1-req.0, nvme0q1. */
static int interrupt_cpu_find(const char *name)
{
    char queue[DISK_SURVEY_NAME_BYTES + 8u];
    char path[SYS_BYTES];
    char real[PATH_MAX];
    (void)snprintf(path, sizeof(path), "/sys/block/%s/device", name);
    if (strncmp(name, "nvme", 4) == 0) {
        (void)snprintf(queue, sizeof(queue), "%.*sq", (int)(4 + strspn(name + 4, "0123456789")),
                       name);
    } else if (realpath(path, real) != nullptr) {
        (void)snprintf(queue, sizeof(queue), "%.63s-req", strrchr(real, '/') + 1);
    } else {
        return -1;
    }
    return host_interrupt_cpu(queue);
}

void disk_device_read(struct disk_device *device, const char *path)
{
    char text[DISK_SURVEY_NAME_BYTES];
    struct stat status;
    *device = (struct disk_device){.fua = -1, .interrupt_cpu = -1};
    if (stat(path, &status) != 0) {
        return;
    }
    struct filesystem_mount mount = {0};
    bool is_device = S_ISBLK(status.st_mode);
    dev_t number = is_device ? status.st_rdev : status.st_dev;
    if (!is_device) {
        filesystem_find(device, path, &mount, &number);
    }
    durability_find(&device->durability, "", major(number), minor(number), &mount);
    disk_find(device, number);
    if (device->name[0] == '\0') {
        return;
    }
    const char *name = device->name;
    device->is_stacked = device->is_stacked || strncmp(name, "loop", 4) == 0;
    queue_read(name, "write_cache", device->write_cache);
    queue_read(name, "fua", text);
    device->fua = text[0] == '\0' ? -1 : text[0] != '0';
    scheduler_read(device);
    device->logical_bytes = queue_number(name, "logical_block_size");
    device->physical_bytes = queue_number(name, "physical_block_size");
    device->queue_count = folder_count("", "/sys/block/%s/mq", name);
    device->interrupt_cpu = interrupt_cpu_find(name);
    ASSERT(device->interrupt_cpu >= -1);
}

/* What a loop device's file lies on is not examined. */
const char *disk_stack_text(const struct disk_device *device)
{
    bool is_loop = strncmp(device->name, "loop", 4) == 0;
    return is_loop              ? " (below other devices, whose caches are not visible)"
           : device->is_stacked ? " (below other devices)"
                                : "";
}

const char *disk_cache_text(const struct disk_device *device)
{
    switch (device->durability.means) {
    case DURABILITY_UNKNOWN:
        return "unknown";
    case DURABILITY_WRITE:
        return device->durability.has_unflushed_virtio
                   ? "unknown to a guest: virtio offers no flushes, so a write is durable only if "
                     "the host makes it so"
                   : "write through: a write that is done is durable";
    case DURABILITY_FUA:
        return "volatile, with FUA: a durable write is one request";
    case DURABILITY_FLUSH:
        return "volatile, without FUA: a flush follows each durable write";
    case DURABILITY_NOTHING:
        return "volatile, and never flushed: a write is durable if that cache is protected";
    }
    ASSERT(false);
}

const char *disk_device_text(const struct disk_device *device, char text[DISK_SURVEY_TEXT_BYTES])
{
    const char *on = device->filesystem[0] == '\0' ? "no filesystem" : device->filesystem;
    if (device->name[0] == '\0') {
        (void)snprintf(text, DISK_SURVEY_TEXT_BYTES, "%s, on no device that the kernel shows", on);
        return text;
    }
    (void)snprintf(text, DISK_SURVEY_TEXT_BYTES,
                   "%s on %s%s, blocks of %u bytes, %u physically, write cache %s", on,
                   device->name, disk_stack_text(device), device->logical_bytes,
                   device->physical_bytes, disk_cache_text(device));
    return text;
}

/* ---- The log's file ---- */

struct extents {
    uint64_t next; /* Everything below is counted. */
    uint64_t written_bytes;
    uint64_t shared_bytes;
    bool done;
};

/* Count the extents of one reply. */
static void extents_count(struct extents *extents, const struct fiemap *map)
{
    extents->done = map->fm_mapped_extents == 0;
    for (uint32_t i = 0; i < map->fm_mapped_extents; i++) {
        const struct fiemap_extent *extent = &map->fm_extents[i];
        uint32_t unready = FIEMAP_EXTENT_UNWRITTEN | FIEMAP_EXTENT_DELALLOC | FIEMAP_EXTENT_UNKNOWN;
        extents->next = extent->fe_logical + extent->fe_length;
        extents->written_bytes += (extent->fe_flags & unready) == 0 ? extent->fe_length : 0;
        bool shared = (extent->fe_flags & FIEMAP_EXTENT_SHARED) != 0;
        extents->shared_bytes += shared ? extent->fe_length : 0;
        extents->done = (extent->fe_flags & FIEMAP_EXTENT_LAST) != 0;
    }
}

static void extents_survey(struct disk_survey *survey, int fd)
{
    static union {
        struct fiemap map;
        uint8_t bytes[sizeof(struct fiemap) + DISK_SURVEY_EXTENTS * sizeof(struct fiemap_extent)];
    } query;
    struct extents extents = {0};
    for (uint32_t i = 0; i < DISK_SURVEY_QUERIES_MAX && !extents.done; i++) {
        memset(&query, 0, sizeof(query));
        query.map.fm_start = extents.next;
        query.map.fm_length = UINT64_MAX - extents.next;
        query.map.fm_extent_count = DISK_SURVEY_EXTENTS;
        if (ioctl(fd, FS_IOC_FIEMAP, &query.map) != 0) {
            return;
        }
        extents_count(&extents, &query.map);
    }
    if (!extents.done) {
        return; /* Too many extents. */
    }
    survey->layout = DISK_LAYOUT_WRITTEN;
    if (extents.shared_bytes > 0) {
        survey->layout = DISK_LAYOUT_SHARED;
        survey->layout_bytes = extents.shared_bytes;
    } else if (extents.written_bytes < survey->log_bytes) {
        survey->layout = DISK_LAYOUT_HOLES;
        survey->layout_bytes = survey->log_bytes - extents.written_bytes;
    }
}

static bool is_locked(int fd)
{
    return flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

static void log_survey(struct disk_survey *survey, const char *log)
{
    struct stat status;
    if (stat(log, &status) != 0 || !S_ISREG(status.st_mode)) {
        return;
    }
    survey->log_found = true;
    survey->log_bytes = (uint64_t)status.st_size;
    int fd = open(log, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return;
    }
    survey->log_locked = is_locked(fd);
    extents_survey(survey, fd);
    (void)close(fd);
}

/* A device that a node uses is not tried: the open would fail as if it were mounted. */
static void device_survey(struct disk_survey *survey, uint64_t wanted_bytes)
{
    int fd = open(survey->place, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        survey->log_locked = is_locked(fd);
        (void)close(fd);
    }
    if (survey->log_locked) {
        survey->direct_unknown = true;
        return;
    }
    int result = disk_file_probe(survey->place, &survey->direct);
    survey->direct_unknown = result == -EACCES || result == -EPERM;
    struct disk_file file;
    struct fault ignored = {0}; /* `survey->direct` has the reason already. */
    if (result == 0 && disk_file_open(survey->place, DISK_ACCESS_READ, &file, &ignored) == 0) {
        enum disk_content content = DISK_CONTENT_NONE;
        survey->free_bytes = file.bytes;
        if (disk_content_identify(&file, survey->place, &content, &survey->content, &ignored) ==
            0) {
            survey->log_found = content == DISK_CONTENT_LOG || content == DISK_CONTENT_UNFINISHED;
            survey->content_foreign = content == DISK_CONTENT_OTHER;
        }
        disk_file_close(&file);
    }
    if (survey->free_bytes > 0 && survey->free_bytes < wanted_bytes) {
        disk_file_small_fault(survey->place, wanted_bytes, survey->free_bytes, &survey->space);
    }
}

/* ---- The survey ---- */

/* Find `data`, or the nearest existing folder above it. */
static void place_find(const char *data, char place[PATH_MAX])
{
    struct stat status;
    (void)snprintf(place, PATH_MAX, "%s", data);
    for (uint32_t i = 0; i < PATH_MAX && stat(place, &status) != 0; i++) {
        char *slash = strrchr(place, '/');
        if (slash == nullptr) {
            (void)snprintf(place, PATH_MAX, ".");
            return;
        }
        slash[slash == place ? 1 : 0] = '\0';
        if (place[1] == '\0' && place[0] == '/') {
            return;
        }
    }
}

int disk_durability_check(const char *data, bool is_protected, struct fault *fault)
{
    char place[PATH_MAX];
    struct disk_device device;
    place_find(data, place);
    disk_device_read(&device, place);
    return durability_check(&device.durability, data, is_protected, fault);
}

static void folder_survey(struct disk_survey *survey, uint64_t wanted_bytes)
{
    struct statvfs status;
    if (statvfs(survey->place, &status) == 0) {
        survey->free_bytes = (uint64_t)status.f_bavail * status.f_frsize;
    }
    int result = disk_file_folder_check(survey->place, 0, &survey->filesystem);
    if (result == 0 && !survey->log_found) {
        result = disk_file_folder_check(survey->place, wanted_bytes, &survey->space);
        ASSERT(result == 0 || survey->space.code != 0);
    }
    result = disk_file_probe(survey->place, &survey->direct);
    survey->direct_unknown = result == -EACCES || result == -EPERM;
}

void disk_survey(struct disk_survey *survey,
                 const char *data,
                 const char *log,
                 uint64_t wanted_bytes)
{
    struct stat status;
    *survey = (struct disk_survey){0};
    survey->exists = stat(data, &status) == 0;
    survey->is_device = survey->exists && S_ISBLK(status.st_mode);
    place_find(data, survey->place);
    /* The log's own disk if the log exists: it may be a link to another disk. */
    disk_device_read(&survey->device, access(log, F_OK) == 0 ? log : survey->place);
    if (survey->is_device) {
        device_survey(survey, wanted_bytes);
        return;
    }
    log_survey(survey, log);
    folder_survey(survey, wanted_bytes);
}

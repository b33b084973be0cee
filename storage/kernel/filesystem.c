/* filesystem.c: reads the mount table and statfs(2). */
#define _GNU_SOURCE /* statx */
#include "storage/kernel/filesystem.h"

#include "engine/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

constexpr uint32_t OVERLAY_TYPE = 0x794c7630;
#define UPPER_OPTION "upperdir="

/* Filesystems that cannot hold a log, by the f_type of statfs(2). */
static const struct {
    uint32_t type;
    const char *name;
    const char *why;
} unfit[] = {
    {0x9123683eu, "btrfs", "it copies on write: an overwrite may find no space"},
    {0x2fc12fc1u, "zfs", "it copies on write: an overwrite may find no space"},
    {0xca451a4eu, "bcachefs", "it copies on write: an overwrite may find no space"},
    {0x00003434u, "nilfs2", "it copies on write: an overwrite may find no space"},
    {0xf2f52010u, "f2fs", "it copies on write: an overwrite may find no space"},
    {0x24051905u, "ubifs", "it copies on write: an overwrite may find no space"},
    {0x000072b6u, "jffs2", "it copies on write: an overwrite may find no space"},
    {0x01021994u, "tmpfs", "it is memory: nothing on it survives a power cut"},
    {0x858458f6u, "ramfs", "it is memory: nothing on it survives a power cut"},
};

#define ADVICE "give a block device, or put it on ext4 or xfs; those there are:"
#define REPAIR "findmnt --types ext4,xfs"

static bool has_option(const char *options, const char *name)
{
    while (*options != '\0') {
        size_t bytes = strcspn(options, ",\n");
        if (strlen(name) == bytes && strncmp(options, name, bytes) == 0) {
            return true;
        }
        options += bytes;
        options += *options != '\0';
    }
    return false;
}

/* Find a mount option that disables flushes. Of the filesystems that can hold a log, ext4, gfs2,
 * ocfs2 and hfsplus have one, and reiserfs had; xfs has none since Linux 4.19. An overlay with
 * `volatile` ignores O_DSYNC. */
static void no_flush_read(const char *options, struct filesystem_mount *mount)
{
    static const char *const names[] = {"nobarrier", "barrier=0", "barrier=none", "volatile"};
    for (uint32_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (has_option(options, names[i])) {
            (void)snprintf(mount->no_flush, sizeof(mount->no_flush), "%s", names[i]);
        }
    }
}

/* The mount point is the fifth field. The kernel writes white space and `\` in it as \ooo. */
static void point_read(const char *line, struct filesystem_mount *mount)
{
    for (uint32_t i = 0; i < 4; i++) {
        line += strcspn(line, " ");
        line += *line == ' ';
    }
    for (size_t at = 0; *line != ' ' && *line != '\0' && at + 1 < sizeof(mount->point); at++) {
        bool is_escaped = *line == '\\' && strspn(line + 1, "01234567") >= 3;
        int byte = is_escaped ? (line[1] - '0') * 64 + (line[2] - '0') * 8 + line[3] - '0' : *line;
        mount->point[at] = (char)byte;
        line += is_escaped ? 4 : 1;
    }
}

/* Parse a line of the mount table: number, five fields, optional fields, " - ", type, source, and
 * the filesystem's options. */
static bool mount_read(const char *line, uint64_t number, struct filesystem_mount *mount)
{
    const char *kind = strstr(line, " - ");
    if (kind == nullptr || strtoull(line, nullptr, 10) != number) {
        return false;
    }
    kind += 3;
    int kind_bytes = (int)strcspn(kind, " ");
    (void)snprintf(mount->kind, sizeof(mount->kind), "%.*s", kind_bytes, kind);
    const char *upper = strstr(kind, UPPER_OPTION);
    if (upper != nullptr && strcmp(mount->kind, "overlay") == 0) {
        upper += sizeof(UPPER_OPTION) - 1;
        (void)snprintf(mount->upper, sizeof(mount->upper), "%.*s", (int)strcspn(upper, ",\n"),
                       upper);
    }
    const char *source = kind + kind_bytes;
    source += *source == ' ';
    const char *options = strchr(source, ' ');
    if (options != nullptr) {
        no_flush_read(options + 1, mount);
        mount->has_lazytime = has_option(options + 1, "lazytime");
    }
    point_read(line, mount);
    return true;
}

bool filesystem_mount_find(const char *root, uint64_t number, struct filesystem_mount *mount)
{
    struct file_lines lines;
    bool found = false;
    *mount = (struct filesystem_mount){0};
    file_lines_open(&lines, "%s/proc/self/mountinfo", root);
    while (!found && file_lines_next(&lines)) {
        found = mount_read(lines.line, number, mount);
    }
    file_lines_close(&lines);
    return found;
}

bool filesystem_mount(int fd, struct filesystem_mount *mount)
{
    struct statx status;
    *mount = (struct filesystem_mount){0};
    return statx(fd, "", AT_EMPTY_PATH, STATX_MNT_ID, &status) == 0 &&
           (status.stx_mask & STATX_MNT_ID) != 0 &&
           filesystem_mount_find("", status.stx_mnt_id, mount);
}

/* Replace `status` by that of the folder which the overlay writes to, if that is visible. */
static void overlay_statfs(int fd, struct statfs *status)
{
    struct filesystem_mount mount = {0};
    struct statfs below;
    if (filesystem_mount(fd, &mount) && mount.upper[0] != '\0' &&
        statfs(mount.upper, &below) == 0) {
        *status = below;
    }
}

int filesystem_check(int fd, const char *path, struct fault *fault)
{
    struct statfs status;
    if (fstatfs(fd, &status) != 0) {
        int error = errno;
        fault_set(fault, FAULT_ENVIRONMENT, "cannot determine the filesystem of %s: %s", path,
                  strerror(error));
        return -error;
    }
    bool overlay = (uint32_t)status.f_type == OVERLAY_TYPE;
    if (overlay) {
        overlay_statfs(fd, &status);
    }
    for (uint32_t i = 0; i < sizeof(unfit) / sizeof(unfit[0]); i++) {
        if ((uint32_t)status.f_type == unfit[i].type) {
            fault_set(fault, FAULT_ENVIRONMENT,
                      "%s is on %s%s, which cannot hold a durable log (%s); " ADVICE, path,
                      overlay ? "an overlay over " : "", unfit[i].name, unfit[i].why);
            fault_remedy(fault, REPAIR);
            return -EOPNOTSUPP;
        }
    }
    return 0;
}

/* Find the type of the filesystem of `path`, which need not exist, or of its folder; "":
 * unknown. */
static void type_find(const char *path, char kind[FILESYSTEM_KIND_BYTES])
{
    struct filesystem_mount mount = {0};
    char folder[PATH_MAX];
    int fd = open(path, O_PATH | O_CLOEXEC);
    if (fd < 0) {
        const char *slash = strrchr(path, '/');
        (void)snprintf(folder, sizeof(folder), "%.*s",
                       slash == nullptr ? 1 : (int)(slash - path + 1),
                       slash == nullptr ? "." : path);
        fd = open(folder, O_PATH | O_CLOEXEC);
    }
    kind[0] = '\0';
    if (fd >= 0) {
        bool known = filesystem_mount(fd, &mount);
        (void)snprintf(kind, FILESYSTEM_KIND_BYTES, "%s", known ? mount.kind : "");
        (void)close(fd);
    }
}

void filesystem_no_direct_fault(const char *path, struct fault *fault)
{
    char kind[FILESYSTEM_KIND_BYTES];
    type_find(path, kind);
    fault_set(
        fault, FAULT_ENVIRONMENT,
        "the filesystem of %s%s%s has no direct I/O (O_DIRECT is refused, or accepted without "
        "effect); " ADVICE,
        path, kind[0] == '\0' ? "" : ", ", kind);
    fault_remedy(fault, REPAIR);
}

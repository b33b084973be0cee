/* disk_replace.c: see disk_replace.h. */
#define _GNU_SOURCE /* realpath, ALLPERMS */
#include "storage/kernel/disk_replace.h"

#include "engine/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <linux/limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

/* Report errno. */
static int fail(const char *action, const char *path, struct fault *fault)
{
    int error = errno;
    fault_set(fault, FAULT_ENVIRONMENT, "cannot %s %.300s: %s", action, path, strerror(error));
    return -error;
}

static int name_sync(const char *path, struct fault *fault)
{
    return file_sync_entry(path) == 0 ? 0 : fail("sync the folder of", path, fault);
}

int disk_replace_init(struct disk_replacement *replacement, const char *path, struct fault *fault)
{
    if (realpath(path, replacement->path) == nullptr || stat(path, &replacement->old) != 0) {
        return fail("find the file behind", path, fault);
    }
    (void)snprintf(replacement->new_path, sizeof replacement->new_path, "%s" DISK_FILE_RESIZING,
                   replacement->path);
    int result = disk_file_remove(replacement->new_path, fault);
    return result != 0 ? result : name_sync(replacement->path, fault);
}

int disk_replace_check(const struct disk_replacement *replacement,
                       uint64_t bytes,
                       struct fault *fault)
{
    if (replacement->old.st_nlink > 1) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%.300s has another hard link, which would keep an outdated copy of the log: "
                  "remove that link, or make it a symbolic one",
                  replacement->path);
        return -EMLINK;
    }
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof copy, "%s", replacement->path);
    const char *folder = dirname(copy);
    int result = disk_file_folder_check(folder, bytes, fault);
    return result != 0 ? result : disk_file_probe(folder, fault);
}

/* These hold the access control list and the label of SELinux. False: errno is set. */
static bool attributes_copy(const char *path, int fd)
{
    static char names[XATTR_LIST_MAX];
    static char value[XATTR_SIZE_MAX];
    ssize_t names_bytes = listxattr(path, names, sizeof names);
    if (names_bytes < 0) {
        return errno == ENOTSUP;
    }
    for (const char *name = names; name < names + names_bytes; name += strlen(name) + 1) {
        ssize_t bytes = getxattr(path, name, value, sizeof value);
        if (bytes < 0 || fsetxattr(fd, name, value, (size_t)bytes, 0) != 0) {
            return false;
        }
    }
    return true;
}

int disk_replace_begin(const struct disk_replacement *replacement,
                       uint64_t bytes,
                       struct fault *fault)
{
    const struct stat *old = &replacement->old;
    int result = disk_file_allocate(replacement->new_path, bytes, fault);
    if (result != 0) {
        return result;
    }
    int fd = open(replacement->new_path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) {
        return fail("open", replacement->new_path, fault);
    }
    if (fchown(fd, old->st_uid, old->st_gid) != 0 || !attributes_copy(replacement->path, fd) ||
        file_copy_access_list(fd, replacement->path) != 0 ||
        fchmod(fd, old->st_mode & ALLPERMS) != 0 || fsync(fd) != 0) {
        result = fail("give a new file the owner and permissions of", replacement->path, fault);
    }
    (void)close(fd);
    return result;
}

int disk_replace_commit(const struct disk_replacement *replacement, struct fault *fault)
{
    if (rename(replacement->new_path, replacement->path) != 0) {
        return fail("replace", replacement->path, fault);
    }
    return name_sync(replacement->path, fault);
}

void disk_replace_abort(const struct disk_replacement *replacement)
{
    (void)unlink(replacement->new_path);
}

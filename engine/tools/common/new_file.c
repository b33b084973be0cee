/* new_file.c: see new_file.h. */
#define _GNU_SOURCE /* mkostemp(), renameat2() */
#include "engine/tools/common/new_file.h"

#include "engine/base/text/name.h"
#include "engine/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static sigset_t earlier_mask;

void new_file_hold_signals(void)
{
    sigset_t all;
    (void)signal(SIGXFSZ, SIG_IGN);
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, &earlier_mask);
}

void new_file_release_signals(void)
{
    (void)sigprocmask(SIG_SETMASK, &earlier_mask, nullptr);
}

int new_file_write_all(int fd, const char *text, uint32_t bytes)
{
    while (bytes > 0) {
        ssize_t written = write(fd, text, bytes);
        if (written < 0 && errno != EINTR) {
            return -errno;
        }
        if (written > 0) {
            text += written;
            bytes -= (uint32_t)written;
        }
    }
    return 0;
}

/* A folder like /tmp is for all users. The owner may have replaced the file by a link meanwhile. */
void new_file_give_to_owner(const char *path, mode_t type)
{
    char copy[PATH_MAX + NAME_MAX];
    char name[PATH_MAX + NAME_MAX];
    struct stat above;
    struct stat made;
    (void)snprintf(copy, sizeof copy, "%s", path);
    (void)snprintf(name, sizeof name, "%s", path);
    int folder = geteuid() == 0 ? open(dirname(copy), O_PATH | O_CLOEXEC) : -1;
    if (folder < 0) {
        return;
    }
    int fd = openat(folder, basename(name), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0 && fstat(folder, &above) == 0 && above.st_uid != 0 &&
        (above.st_mode & S_IWOTH) == 0 && fstat(fd, &made) == 0 &&
        (made.st_mode & S_IFMT) == type && (type == S_IFDIR || made.st_nlink == 1) &&
        (fchown(fd, above.st_uid, above.st_gid) != 0 || fsync(fd) != 0)) {
        fprintf(stderr, "warning: cannot give %s to the owner of its folder: %s\n",
                name_shown(path).text, strerror(errno));
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    (void)close(folder);
}

static int fill(int fd, const struct new_file *file)
{
    int result = new_file_write_all(fd, file->text, file->bytes);
    if (result == 0 && ((file->has_group && fchown(fd, (uid_t)-1, file->group) != 0) ||
                        fchmod(fd, file->mode) != 0 || fsync(fd) != 0)) {
        result = -errno;
    }
    return result;
}

/* NFS refuses RENAME_NOREPLACE, and some other file systems have no hard links. */
static int rename_to_new(const char *from, const char *to)
{
    if (renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0) {
        return 0;
    }
    if (errno != EINVAL || link(from, to) != 0) {
        return -errno;
    }
    (void)unlink(from);
    return 0;
}

int new_file_create(const struct new_file *file)
{
    struct stat status;
    if (lstat(file->path, &status) == 0) {
        return -EEXIST; /* Also in a folder that this user cannot write. */
    }
    char part[PATH_MAX];
    if ((size_t)snprintf(part, sizeof part, "%s.XXXXXX", file->path) >= sizeof part) {
        return -ENAMETOOLONG;
    }
    int fd = mkostemp(part, O_CLOEXEC);
    if (fd < 0) {
        return -errno;
    }
    int result = fill(fd, file);
    (void)close(fd);
    if (result == 0 && !file->has_group) {
        new_file_give_to_owner(part, S_IFREG);
    }
    if (result == 0) {
        result = rename_to_new(part, file->path);
    }
    if (result != 0) {
        (void)unlink(part);
        return result;
    }
    result = file_sync_entry(file->path);
    if (result != 0) {
        (void)unlink(file->path);
    }
    return result;
}

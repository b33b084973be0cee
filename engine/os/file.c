/* file.c: see file.h. */
#define _XOPEN_SOURCE 700 /* nftw */
#include "engine/os/file.h"

#include "engine/base/min_max.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <linux/limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

constexpr uint32_t NUMBER_BYTES = 32;
constexpr int OPEN_FOLDERS_MAX = 16;

/* Fill `path` from the caller's variable arguments. A path that is too long becomes "", which names
 * no file. Only a macro can call va_start() for its caller. */
#define FORMAT_PATH(path, format)                                                                  \
    do {                                                                                           \
        va_list arguments;                                                                         \
        va_start(arguments, format);                                                               \
        if ((size_t)vsnprintf(path, sizeof(path), format, arguments) >= sizeof(path)) {            \
            (path)[0] = '\0';                                                                      \
        }                                                                                          \
        va_end(arguments);                                                                         \
    } while (false)

/* Close `fd` unless it is -1. Returns 0 if `is_done`, else the -errno from before. */
static int finish(int fd, bool is_done)
{
    int error = errno;
    if (fd >= 0) {
        (void)close(fd);
    }
    errno = error;
    return is_done ? 0 : -error;
}

/* ---- Reading. ---- */

size_t file_read(char *text, size_t bytes, const char *format, ...)
{
    char path[PATH_MAX];
    FORMAT_PATH(path, format);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t got = fd >= 0 ? read(fd, text, bytes - 1) : 0;
    (void)finish(fd, true);
    size_t count = got > 0 ? (size_t)got : 0;
    text[count] = '\0';
    return count;
}

size_t file_read_end(char *text, size_t bytes, const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    off_t from = fd >= 0 ? lseek(fd, 0, SEEK_END) - (off_t)(bytes - 1) : 0;
    ssize_t got = fd >= 0 ? pread(fd, text, bytes - 1, max_i64(from, 0)) : 0;
    (void)finish(fd, true);
    size_t count = got > 0 ? (size_t)got : 0;
    while (count > 0 && (unsigned char)text[count - 1] <= ' ') {
        count--;
    }
    const char *line_end = from > 0 ? memchr(text, '\n', count) : nullptr;
    if (line_end != nullptr) {
        count -= (size_t)(line_end + 1 - text);
        memmove(text, line_end + 1, count);
    }
    text[count] = '\0';
    return count;
}

bool file_read_line(char *line, size_t bytes, const char *format, ...)
{
    char path[PATH_MAX];
    FORMAT_PATH(path, format);
    bool found = file_read(line, bytes, "%s", path) > 0;
    size_t end = strcspn(line, "\n");
    while (end > 0 && line[end - 1] == ' ') {
        end--;
    }
    line[end] = '\0';
    return found;
}

bool file_read_value(const char *name, char *value, size_t bytes, const char *format, ...)
{
    char path[PATH_MAX];
    FORMAT_PATH(path, format);
    struct file_lines lines;
    const char *colon = nullptr;
    file_lines_open(&lines, "%s", path);
    while (colon == nullptr && file_lines_next(&lines)) {
        colon = strncmp(lines.line, name, strlen(name)) == 0 ? strchr(lines.line, ':') : nullptr;
    }
    file_lines_close(&lines);
    const char *text = colon != nullptr ? colon + 1 + strspn(colon + 1, " \t") : "";
    (void)snprintf(value, bytes, "%.*s", (int)bytes - 1, text);
    return colon != nullptr;
}

uint64_t file_read_number(uint64_t missing, const char *format, ...)
{
    char path[PATH_MAX];
    char text[NUMBER_BYTES];
    FORMAT_PATH(path, format);
    return file_read(text, sizeof text, "%s", path) > 0 ? strtoull(text, nullptr, 10) : missing;
}

bool file_read_link(char *target, size_t bytes, const char *format, ...)
{
    char path[PATH_MAX];
    FORMAT_PATH(path, format);
    ssize_t got = readlink(path, target, bytes - 1);
    target[got > 0 ? got : 0] = '\0';
    return got > 0;
}

void file_lines_open(struct file_lines *lines, const char *format, ...)
{
    char path[PATH_MAX];
    FORMAT_PATH(path, format);
    lines->file = fopen(path, "re");
    lines->count = 0;
}

bool file_lines_next(struct file_lines *lines)
{
    if (lines->file == nullptr || lines->count == FILE_LINES_MAX ||
        fgets(lines->line, sizeof lines->line, lines->file) == nullptr) {
        return false;
    }
    lines->count++;
    lines->line[strcspn(lines->line, "\n")] = '\0';
    return true;
}

void file_lines_close(struct file_lines *lines)
{
    if (lines->file != nullptr) {
        (void)fclose(lines->file);
    }
    lines->file = nullptr;
}

bool file_search(const char *folders, const char *name, int mode, char path[PATH_MAX])
{
    while (folders != nullptr && *folders != '\0') {
        size_t bytes = strcspn(folders, ":");
        if (bytes > 0 &&
            snprintf(path, PATH_MAX, "%.*s/%s", (int)bytes, folders, name) < PATH_MAX &&
            access(path, mode) == 0) {
            return true;
        }
        folders += bytes + (folders[bytes] == ':');
    }
    return false;
}

/* ---- Writing. ---- */

int file_write_setting(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    ssize_t bytes = fd >= 0 ? write(fd, text, strlen(text)) : -1;
    errno = bytes < 0 ? errno : EIO;
    return finish(fd, bytes == (ssize_t)strlen(text));
}

int file_close_written(FILE *file)
{
    int error = file == nullptr || ferror(file) != 0 ? (errno != 0 ? errno : EIO) : 0;
    if (file != nullptr && fclose(file) != 0) {
        return -errno;
    }
    errno = error != 0 ? error : errno;
    return -error;
}

/* The folder that contains `path`. A path that is too long stays, and the kernel refuses it. */
static const char *folder_of(const char *path, char room[PATH_MAX])
{
    return (size_t)snprintf(room, PATH_MAX, "%s", path) < PATH_MAX ? dirname(room) : path;
}

int file_sync_entry(const char *path)
{
    char room[PATH_MAX];
    int fd = open(folder_of(path, room), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return finish(fd, fd >= 0 && fsync(fd) == 0);
}

/* ---- The rights of files with records. ---- */

/* In a mode that is open to all, the group's right comes from a umask, not from the operator. */
static bool is_given_to_group(mode_t mode)
{
    return (mode & (S_IRGRP | S_IRWXO)) == S_IRGRP;
}

/* In a folder such as /tmp, any user may have created the file in order to receive the records. */
static bool may_be_planted(const char *path, const struct stat *file)
{
    char room[PATH_MAX];
    struct stat folder;
    return file->st_uid != geteuid() &&
           (stat(folder_of(path, room), &folder) != 0 || (folder.st_mode & S_IWOTH) != 0);
}

static mode_t read_umask(void)
{
    mode_t mask = umask(S_IRWXG | S_IRWXO);
    (void)umask(mask);
    return mask;
}

int file_make_private(int fd)
{
    struct stat file;
    if (fstat(fd, &file) != 0) {
        return -errno;
    }
    return (file.st_mode & S_IRWXO) == 0 || fchmod(fd, file.st_mode & S_IRWXU) == 0 ? 0 : -errno;
}

int file_inherit_rights(int fd, const char *old_path, bool *loses_readers)
{
    struct stat old;
    struct stat made;
    *loses_readers = false;
    if (stat(old_path, &old) != 0) {
        return errno == ENOENT ? 0 : -errno;
    }
    if (fstat(fd, &made) != 0) {
        return -errno;
    }
    if (made.st_mode == old.st_mode && (made.st_mode & ~(S_IFMT | FILE_MODE_GROUP)) != 0) {
        return 0; /* The filesystem, such as FAT, gives all files one mode and one owner. */
    }
    bool is_trusted = !may_be_planted(old_path, &old);
    mode_t mode = made.st_mode & old.st_mode & S_IRWXU;
    if (is_trusted && is_given_to_group(old.st_mode) && (read_umask() & S_IRGRP) == 0) {
        *loses_readers = made.st_gid != old.st_gid && fchown(fd, (uid_t)-1, old.st_gid) != 0;
        mode |= *loses_readers ? 0 : S_IRGRP;
    }
    /* With an access control list, the group's bits only limit the entries of that list. */
    if (((mode & S_IRGRP) != 0 && file_copy_access_list(fd, old_path) != 0) ||
        fchmod(fd, mode) != 0) {
        return -errno;
    }
    /* Only root may give a file away. Any other user owns the new one, as with every editor. */
    bool has_owner =
        !is_trusted || made.st_uid == old.st_uid || fchown(fd, old.st_uid, (gid_t)-1) == 0;
    return has_owner || errno == EPERM || errno == EINVAL ? 0 : -errno;
}

int file_copy_access_list(int fd, const char *from_path)
{
    static const char name[] = "system.posix_acl_access";
    char list[XATTR_SIZE_MAX];
    ssize_t bytes = getxattr(from_path, name, list, sizeof list);
    if (bytes >= 0) {
        return fsetxattr(fd, name, list, (size_t)bytes, 0) == 0 ? 0 : -errno;
    }
    if (errno == ENODATA && fremovexattr(fd, name) == 0) { /* Its folder may have given it one. */
        return 0;
    }
    return errno == ENODATA || errno == ENOTSUP ? 0 : -errno;
}

/* ---- Folders. ---- */

int folder_create_all(char *path)
{
    for (char *end = path; *end != '\0';) {
        end += 1 + strcspn(end + 1, "/");
        char next = *end;
        *end = '\0';
        if (mkdir(path, 0777) != 0 && errno != EEXIST) {
            return -errno;
        }
        *end = next;
    }
    return 0;
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *place)
{
    (void)status;
    (void)type;
    (void)place;
    return remove(path);
}

int folder_remove_all(const char *path)
{
    return nftw(path, remove_entry, OPEN_FOLDERS_MAX, FTW_DEPTH | FTW_PHYS) == 0 ? 0 : -errno;
}

int folder_open(struct folder *folder, const char *format, ...)
{
    char path[PATH_MAX];
    FORMAT_PATH(path, format);
    *folder = (struct folder){.entries = opendir(path)};
    return folder->entries != nullptr ? 0 : -errno;
}

bool folder_next(struct folder *folder)
{
    while (folder->entries != nullptr && folder->count++ < FOLDER_ENTRIES_MAX) {
        const struct dirent *entry = readdir(folder->entries);
        if (entry == nullptr) {
            break;
        }
        folder->name = entry->d_name;
        if (strcmp(folder->name, ".") != 0 && strcmp(folder->name, "..") != 0) {
            return true;
        }
    }
    return false;
}

void folder_close(struct folder *folder)
{
    if (folder->entries != nullptr) {
        (void)closedir(folder->entries);
    }
    folder->entries = nullptr;
}

uint32_t folder_count(const char *prefix, const char *format, ...)
{
    char path[PATH_MAX];
    FORMAT_PATH(path, format);
    struct folder folder;
    uint32_t count = 0;
    folder_open(&folder, "%s", path);
    while (folder_next(&folder)) {
        count += strncmp(folder.name, prefix, strlen(prefix)) == 0;
    }
    folder_close(&folder);
    return count;
}

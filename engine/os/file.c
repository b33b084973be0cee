/* file.c: see file.h. */
#define _XOPEN_SOURCE 700 /* nftw */
#include "engine/os/file.h"

#include "engine/base/min_max.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NUMBER_BYTES     32u
#define OPEN_FOLDERS_MAX 16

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
    const char *line_end = from > 0 ? memchr(text, '\n', count) : NULL;
    if (line_end != NULL) {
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
    const char *colon = NULL;
    file_lines_open(&lines, "%s", path);
    while (colon == NULL && file_lines_next(&lines)) {
        colon = strncmp(lines.line, name, strlen(name)) == 0 ? strchr(lines.line, ':') : NULL;
    }
    file_lines_close(&lines);
    const char *text = colon != NULL ? colon + 1 + strspn(colon + 1, " \t") : "";
    (void)snprintf(value, bytes, "%.*s", (int)bytes - 1, text);
    return colon != NULL;
}

uint64_t file_read_number(uint64_t missing, const char *format, ...)
{
    char path[PATH_MAX];
    char text[NUMBER_BYTES];
    FORMAT_PATH(path, format);
    return file_read(text, sizeof text, "%s", path) > 0 ? strtoull(text, NULL, 10) : missing;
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
    if (lines->file == NULL || lines->count == FILE_LINES_MAX ||
        fgets(lines->line, sizeof lines->line, lines->file) == NULL) {
        return false;
    }
    lines->count++;
    lines->line[strcspn(lines->line, "\n")] = '\0';
    return true;
}

void file_lines_close(struct file_lines *lines)
{
    if (lines->file != NULL) {
        (void)fclose(lines->file);
    }
    lines->file = NULL;
}

bool file_search(const char *folders, const char *name, int mode, char path[PATH_MAX])
{
    while (folders != NULL && *folders != '\0') {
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
    int error = file == NULL || ferror(file) != 0 ? (errno != 0 ? errno : EIO) : 0;
    if (file != NULL && fclose(file) != 0) {
        return -errno;
    }
    errno = error != 0 ? error : errno;
    return -error;
}

int file_sync_entry(const char *path)
{
    char folder[PATH_MAX];
    errno = ENAMETOOLONG;
    bool fits = (size_t)snprintf(folder, sizeof folder, "%s", path) < sizeof folder;
    int fd = fits ? open(dirname(folder), O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    return finish(fd, fd >= 0 && fsync(fd) == 0);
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
    return folder->entries != NULL ? 0 : -errno;
}

bool folder_next(struct folder *folder)
{
    while (folder->entries != NULL && folder->count++ < FOLDER_ENTRIES_MAX) {
        const struct dirent *entry = readdir(folder->entries);
        if (entry == NULL) {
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
    if (folder->entries != NULL) {
        (void)closedir(folder->entries);
    }
    folder->entries = NULL;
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

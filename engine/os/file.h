/* file.h: small files, such as those of /proc and /sys; files read line by line; the rights of
 * files with records; and folders.
 *
 * A function that ends with `format, ...` builds the path as printf() does. A file or folder that
 * cannot be opened reads as an empty one. Not for the data path.
 */
#ifndef ENGINE_OS_FILE_H
#define ENGINE_OS_FILE_H

#include "engine/base/assert.h"

#include <dirent.h>
#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

constexpr uint32_t FILE_LINE_BYTES = 8192; /* A longer line is returned in parts. */
constexpr uint32_t FILE_LINES_MAX = 1u << 24;
constexpr uint32_t FOLDER_ENTRIES_MAX = 1u << 24;

/* ---- Reading. Each text ends with a NUL, is truncated to `bytes`, and is "" on failure. ---- */

/* Read the start of a file. Returns the number of bytes. */
[[gnu::format(printf, 3, 4)]] size_t file_read(char *text, size_t bytes, const char *format, ...);

/* Read the end of a file, without trailing white space. A first line whose start is missing is left
 * out, unless it is the only one. Returns the number of bytes. */
size_t file_read_end(char *text, size_t bytes, const char *path);

/* Read the first line, without newline and trailing spaces. Returns false if there is none. */
[[gnu::format(printf, 3, 4)]] bool
file_read_line(char *line, size_t bytes, const char *format, ...);

/* Read the value of the first line `NAME: VALUE` that begins with `name`. Returns false if there is
 * none. */
[[gnu::format(printf, 4, 5)]] bool
file_read_value(const char *name, char *value, size_t bytes, const char *format, ...);

/* Return the number with which a file begins, or `missing` if there is no such file. */
[[gnu::format(printf, 2, 3)]] uint64_t file_read_number(uint64_t missing, const char *format, ...);

/* Read the target of a symbolic link. Returns false if there is no such link. */
[[gnu::format(printf, 3, 4)]] bool
file_read_link(char *target, size_t bytes, const char *format, ...);

struct file_lines {
    FILE *file;
    uint32_t count;
    char line[FILE_LINE_BYTES]; /* The current one, without its newline. */
};

[[gnu::format(printf, 2, 3)]] void
file_lines_open(struct file_lines *lines, const char *format, ...);
MUST_USE bool file_lines_next(struct file_lines *lines); /* False: there is no further line. */
void file_lines_close(struct file_lines *lines);

/* Search a program in `folders`, a list like $PATH. `mode` is that of access(2). */
MUST_USE bool file_search(const char *folders, const char *name, int mode, char path[PATH_MAX]);

/* ---- Writing. These return 0, or -errno with errno set too. ---- */

/* Write `text` with one call into an existing file, as the kernel's settings require. */
MUST_USE int file_write_setting(const char *path, const char *text);

/* Close a stream, and report whether all writes to it succeeded. nullptr is a failed fopen(). */
MUST_USE int file_close_written(FILE *file);

/* Make the entry of `path` in its folder durable, after it was created or renamed. */
MUST_USE int file_sync_entry(const char *path);

/* ---- The rights of files with records. Other users get none, and a group may read only a file
 * that is closed to other users. These return 0, or -errno with errno set too. ---- */

constexpr mode_t FILE_MODE_PRIVATE = 0600;
constexpr mode_t FILE_MODE_GROUP = 0640;

/* Close a regular file that existed before to other users. */
MUST_USE int file_make_private(int fd);

/* Give a new private file the owner and the readers of the file at `old_path`, which it will
 * replace. It gets no right that the old one lacks, or that the umask forbids. Without an old file
 * it stays as it is. `*loses_readers`: this user may not give it to the old one's group. */
MUST_USE int file_inherit_rights(int fd, const char *old_path, bool *loses_readers);

/* Give a file the access control list of another one, or none if that has none. */
MUST_USE int file_copy_access_list(int fd, const char *from_path);

/* ---- Folders. ---- */

/* Create a folder and its parents, unless they exist. On failure `path` is cut to the folder that
 * could not be created. Returns 0 or -errno. */
MUST_USE int folder_create_all(char *path);

/* Remove a folder with all that it contains, and follow no link. Returns 0 or -errno. */
MUST_USE int folder_remove_all(const char *path);

struct folder {
    DIR *entries;
    uint32_t count;
    const char *name; /* Of the current entry; never "." or "..". */
};

/* Returns 0 or -errno. */
[[gnu::format(printf, 2, 3)]] int folder_open(struct folder *folder, const char *format, ...);
MUST_USE bool folder_next(struct folder *folder); /* False: there is no further entry. */
void folder_close(struct folder *folder);

/* Count the entries whose names begin with `prefix`. */
[[gnu::format(printf, 2, 3)]] uint32_t folder_count(const char *prefix, const char *format, ...);

#endif

/* new_file.h: creates a small file that is either complete or absent, and chooses the owner of what
 * a command creates. Must not know what a file holds.
 */
#ifndef ENGINE_TOOLS_COMMON_NEW_FILE_H
#define ENGINE_TOOLS_COMMON_NEW_FILE_H

#include "engine/base/assert.h"

#include <stdint.h>
#include <sys/types.h>

struct new_file {
    const char *path;
    const char *text;
    uint32_t bytes;
    mode_t mode; /* The umask does not apply. */
    bool has_group;
    gid_t group;
};

/* Create the file durably. It replaces nothing, not even a dangling link. Of several processes that
 * create it at once, one succeeds. Returns 0, -EEXIST or another -errno; then no file is left. */
MUST_USE int new_file_create(const struct new_file *file);

/* Between these two calls no signal ends the process, so that it can complete or undo its files.
 * From the first one on, a limit on the size of files only makes a write fail. */
void new_file_hold_signals(void);
void new_file_release_signals(void);

/* Write all of `text` without stdio, whose buffer would keep a secret. Returns 0 or -errno. */
MUST_USE int new_file_write_all(int fd, const char *text, uint32_t bytes);

/* Root gives a new file or folder to the owner of the folder above it, so that the node's user can
 * open what `sudo` has made. `type` is S_IFREG or S_IFDIR. A failure is a warning on stderr. */
void new_file_give_to_owner(const char *path, mode_t type);

#endif

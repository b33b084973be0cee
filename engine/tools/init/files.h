/* files.h: the files of a new cluster, which are written all or not at all.
 *
 * Must not know what the configuration says, or why a file may be replaced.
 */
#ifndef ENGINE_TOOLS_INIT_FILES_H
#define ENGINE_TOOLS_INIT_FILES_H

#include "engine/tools/common/key_store.h"

constexpr uint32_t FILES_MAX = KEY_LINES_MAX + 1;

struct files_key {
    const char *path; /* The file that has this key alone, or for the nodes' key all keys. */
    const char *name;
    enum nic_role role;
};

struct files {
    uint32_t key_count;
    struct files_key keys[KEY_LINES_MAX]; /* The first one is that of the nodes. */
    const char *config_path;              /* nullptr: only keys are written. */
    const char *config_text;
    uint32_t config_bytes;
    bool has_group; /* This group reads the nodes' file, and all users read the configuration. */
    gid_t group;
};

struct files_list {
    uint32_t count;
    const char *paths[FILES_MAX];
};

/* All files, with the configuration first; and those whose names exist, also as dangling links. */
struct files_list files_all(const struct files *files);
struct files_list files_existing(const struct files *files);

struct files_list files_list_without(const struct files_list *list,
                                     const struct files_list *others);

/* Write "A, B and C" into `text`, and return it. */
const char *files_list_text(const struct files_list *list, char *text, size_t text_bytes);

/* Draw the keys, and create all files. They take the place of those of `replaced`, which are in
 * one folder, and of no others. Returns 0, or -errno with the fault set and all files as they were.
 */
MUST_USE int
files_write(const struct files *files, const struct files_list *replaced, struct fault *fault);

#endif

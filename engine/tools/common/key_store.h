/* key_store.h: draws keys, and writes them into a new or an existing key file.
 *
 * Invariant: a secret is only in memory that no core dump contains, and a failure leaves every file
 * as it was. Must not know commands or the configuration.
 */
#ifndef ENGINE_TOOLS_COMMON_KEY_STORE_H
#define ENGINE_TOOLS_COMMON_KEY_STORE_H

#include "engine/base/fault.h"
#include "engine/base/mem.h"
#include "engine/keys/key_file.h"

#include <sys/types.h>

#define KEY_NAME_NODES "nodes" /* Of the key that a new cluster gets for its nodes. */

constexpr uint32_t KEY_LINES_MAX = 4;

/* The lines of new keys. It begins as {0}. */
struct key_lines {
    struct mem mem;
    struct seal_key *key; /* The latest one. */
    char *text;           /* Without a NUL. */
    uint32_t bytes;
    uint32_t count;
    uint32_t last_at; /* Where the line of the latest key begins. */
};

/* Draw a key, and add its line. `name` passes key_text_is_name(). Returns 0, or -errno with the
 * fault set. */
MUST_USE int
key_lines_draw(struct key_lines *lines, const char *name, enum nic_role role, struct fault *fault);

void key_lines_close(struct key_lines *lines);

/* ---- A new file. It is complete or absent, and durable. ---- */

struct key_target {
    const char *path;
    bool has_only_last; /* It gets the line of the latest key, instead of all lines. */
    bool has_group;     /* It gets the mode 0640 and this group, instead of the mode 0600. */
    gid_t group;
};

/* Returns 0, or -errno with the fault set: -EEXIST if anything has that name, also if another
 * process has just created it. */
MUST_USE int
key_store_create(struct key_target target, const struct key_lines *lines, struct fault *fault);

/* The same for the file of a new cluster, with one new key for its nodes. */
MUST_USE int key_store_create_for_nodes(const char *path, struct fault *fault);

/* ---- An existing file. It keeps its owner and its mode, and a link to it stays a link. ---- */

struct key_store {
    const char *path;
    int fd;               /* It holds a lock, for which other writers wait. */
    struct key_file file; /* As it was when the store was opened. */
};

/* Lock, read and check a file. Returns 0, or -errno with the fault set and nothing open. */
MUST_USE int
key_store_open(struct key_store *store, const char *path, bool may_create, struct fault *fault);

/* Append the lines durably, if the file has room. Call it at most once. Returns 0, or -errno with
 * the fault set. */
MUST_USE int
key_store_append(struct key_store *store, const struct key_lines *lines, struct fault *fault);

void key_store_close(struct key_store *store);

#endif

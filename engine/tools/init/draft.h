/* draft.h: the text of a new cluster's configuration.
 *
 * Invariant: the parser of the configuration has accepted the text, so no rule about its values
 * stands here. The text has only settings that version 0.9.0 knows. Must not write files.
 */
#ifndef ENGINE_TOOLS_INIT_DRAFT_H
#define ENGINE_TOOLS_INIT_DRAFT_H

#include "engine/config/config.h"
#include "engine/tools/common/option.h"

struct draft_request {
    const char *path;              /* Of the future file. */
    struct option_words addresses; /* None: one node on loopback. */
    const char *data;    /* The folder above the nodes' folders; nullptr: that of `path`. */
    uint64_t size_bytes; /* 0: the default, like the next two. */
    uint64_t retention_bytes;
    uint32_t group_count;
    bool is_in_memory; /* The nodes have no log on disk. */
};

struct draft {
    char text[CONFIG_FILE_BYTES_MAX];
    uint32_t bytes;
    struct config config; /* What the text says, with its host names resolved. */
};

/* Draw a cluster id, and write and check the text. Returns 0, or -errno with the fault set. */
MUST_USE int
draft_write(struct draft *draft, const struct draft_request *request, struct fault *fault);

#endif

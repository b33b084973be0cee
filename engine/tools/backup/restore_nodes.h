/* restore_nodes.h: the steps of a restore that `thole restore` and `thole recover` share.
 *
 * Invariant: no log is written before the backup and the places of all chosen nodes are checked.
 */
#ifndef ENGINE_TOOLS_BACKUP_RESTORE_NODES_H
#define ENGINE_TOOLS_BACKUP_RESTORE_NODES_H

#include "engine/tools/backup/restore_log.h"

#include <argp.h>
#include <jansson.h>

struct restore_arguments {
    const char *path; /* Of the new cluster's configuration. */
    const char *backup_path;
    uint32_t node; /* 0: all. */
    struct restore_id id;
    bool has_id;
    bool json;
};

enum { RESTORE_KEY_NODE = 512, RESTORE_KEY_ID };

/* The `default` case of a command's parser: handles the two keys above, 'c' and 'j'. */
error_t restore_parse_option(int key,
                             char *value,
                             struct argp_state *state,
                             struct restore_arguments *arguments);

/* Load the new cluster's configuration, and check that the chosen nodes have logs. Returns 0, or
 * the code of the fault that it set. */
MUST_USE int restore_load_config(struct config *config,
                                 const struct restore_arguments *arguments,
                                 struct fault *fault);

/* Create the logs of the chosen nodes, and report each on stderr. Returns a summary, which the
 * caller owns; or NULL with the fault set. */
MUST_USE json_t *restore_nodes(struct restore *restore,
                               const struct config *config,
                               const struct restore_arguments *arguments,
                               struct fault *fault);

#endif

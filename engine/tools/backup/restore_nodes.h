/* restore_nodes.h: the steps of a restore that `thole restore` and `thole recover` share.
 *
 * Invariants: no log is written before the backup and the folders or devices of all chosen nodes
 * are checked. Every command refuses a log until it is complete: in a folder the file has a
 * temporary name until then; on a device, as in that file, a mark replaces the last superblock.
 */
#ifndef ENGINE_TOOLS_BACKUP_RESTORE_NODES_H
#define ENGINE_TOOLS_BACKUP_RESTORE_NODES_H

#include "engine/tools/backup/restore_log.h"
#include "engine/tools/common/option.h"

#include <jansson.h>

/* The rows of --config, --group, --node and --json, and the reader of a struct restore_id. */
extern const struct option_row restore_flags[];
option_reader restore_read_id;

/* Load the new cluster's configuration, and check that the chosen nodes have logs. Returns 0 or
 * -errno. */
MUST_USE int restore_load_config(struct config *config,
                                 const struct restore_arguments *arguments,
                                 struct fault *fault);

/* Check that the logs of the chosen nodes can be created with restore->id. Writes nothing. Returns
 * 0 or -errno. */
MUST_USE int restore_check_nodes(const struct restore *restore,
                                 const struct restore_arguments *arguments,
                                 struct fault *fault);

/* Write the id that the user passes on into `text`, RESTORE_ID_BYTES, and return it. */
const char *restore_printed_id(const struct restore *restore,
                               const struct restore_arguments *arguments,
                               char *text);

/* Create the logs of the chosen nodes, and report each on stderr. Returns a summary, which the
 * caller owns; or nullptr with the fault set. */
MUST_USE json_t *restore_nodes(struct restore *restore,
                               const struct config *config,
                               const struct restore_arguments *arguments,
                               struct fault *fault);

#endif

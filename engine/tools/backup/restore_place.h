/* restore_place.h: creates a restored log in a node's folder or on its block device.
 *
 * Invariant: every command refuses a log until it is complete. In a folder the file has a temporary
 * name until then; on a device, as in that file, a mark takes the place of the last superblock.
 */
#ifndef ENGINE_TOOLS_BACKUP_RESTORE_PLACE_H
#define ENGINE_TOOLS_BACKUP_RESTORE_PLACE_H

#include "engine/tools/backup/restore_log.h"

#include <stdbool.h>

/* Check that a node's log can be created. `already` tells whether this very restore has created it
 * before. Writes nothing. Returns 0, or the code of the fault that it set. */
MUST_USE int restore_place_check(const struct restore *restore,
                                 const struct config_node *node,
                                 bool *already,
                                 struct fault *fault);

/* Create the log durably, after restore_place_check(). Returns 0; or the code of the fault that it
 * set, with no new file left. */
MUST_USE int
restore_node(struct restore *restore, const struct config_node *node, struct fault *fault);

#endif

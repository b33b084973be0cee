/* start.h: the parts of `thole start`. cmd_start.c makes the configuration of each group of the
 * flags and the file, start_log.c looks at logs, and start_serve.c runs the node. */
#ifndef ENGINE_TOOLS_START_START_H
#define ENGINE_TOOLS_START_START_H

#include "engine/node/node.h"

#include <limits.h>

/* Get the path of a node's log. Returns the code of the fault, which is set if there is no log. */
MUST_USE int start_find_log(const char *config_path,
                            const struct config_node *self,
                            char path[PATH_MAX],
                            struct fault *fault);

/* With several groups in the file or on disk, refuse logs in the wrong place before any group
 * writes to its own: those of other groups, and that of another node or cluster. Both return the
 * code of the fault. */
MUST_USE int
start_check_groups(const struct config *file, const struct config_node *self, struct fault *fault);
MUST_USE int start_check_owner(const struct node_config *config, struct fault *fault);

/* Set the fault of a node whose data holds no log. Returns its code. */
int start_fault_no_log(const char *config_path,
                       const struct config_node *self,
                       struct fault *fault);

/* The flag that asks for `accept`, and a report of what it has discarded from a started node. */
const char *start_discard_flag(enum wal_accept accept);
void start_print_discarded(const struct node *node);

/* At the first start of a cluster, the node waits for voters that do not answer. If the log of such
 * a voter is on this machine and was never opened, report that to the node, which then begins
 * without the voter. */
void start_report_unopened_logs(struct node *node);

/* Run the groups until a signal or the failure of one ends them all. Sets the callbacks of
 * `configs`. Returns the code of the fault. */
MUST_USE int start_serve(const char *config_path,
                         struct node_config *configs,
                         uint32_t count,
                         struct fault *fault);

#endif

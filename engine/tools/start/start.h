/* start.h: the parts of `thole start`. cmd_start.c makes a node's configuration of the flags and
 * the file, start_log.c looks at logs, and start_serve.c runs the node. */
#ifndef ENGINE_TOOLS_START_START_H
#define ENGINE_TOOLS_START_START_H

#include "engine/node/node.h"

#include <limits.h>

/* Get the path of a node's log. Returns the code of the fault, which is set if there is no log. */
MUST_USE int start_find_log(const char *config_path,
                            const struct config_node *self,
                            char path[PATH_MAX],
                            struct fault *fault);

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

/* Run the node until a signal or a failure ends it. Sets the callbacks of `config`. Returns 0, or
 * -errno with the fault set; -ENODATA: the file or device holds no log. */
MUST_USE int start_serve(struct node_config *config, struct fault *fault);

#endif

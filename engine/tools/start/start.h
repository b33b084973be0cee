/* start.h: the parts of `thole start`. cmd_start.c makes the configuration of each group of the
 * flags and the file, start_address.c waits for the node's name, start_log.c looks at logs, and
 * start_serve.c runs the node. */
#ifndef ENGINE_TOOLS_START_START_H
#define ENGINE_TOOLS_START_START_H

#include "engine/node/node.h"

#include <limits.h>

/* Look up the hosts of `file`, which `config` points to. Repeat that for up to `wait_ns` while the
 * node's own name is missing or stale. If it stays so, the start fails later. Returns 0 or -errno.
 */
MUST_USE int start_find_addresses(struct config *file,
                                  const struct node_config *config,
                                  uint64_t wait_ns,
                                  struct fault *fault);

/* Set the path of a group's log and check whose log it is, as `find_log` of struct node_config. It
 * reads no log of another group, except that group 0 looks for groups which the file lacks. */
MUST_USE int start_find_log(const struct node_config *config, struct fault *fault);

/* Set the fault of a node whose data holds no log. Returns -errno. */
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

/* Run the groups until a signal ends them, their port fails, or all have stopped. Returns 0 or
 * -errno. */
MUST_USE int start_serve(struct node_config *configs, uint32_t count, struct fault *fault);

#endif

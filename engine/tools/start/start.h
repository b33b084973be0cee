/* start.h: the parts of `thole start`. cmd_start.c makes the configuration of each group of the
 * flags and the file, start_address.c waits for the node's name, start_format.c creates missing
 * logs, start_log.c looks at logs, start_join.c makes the node a member, and start_serve.c runs it.
 */
#ifndef ENGINE_TOOLS_START_START_H
#define ENGINE_TOOLS_START_START_H

#include "engine/node/node.h"

#include <limits.h>

/* Look up the hosts of `file`, which `config` points to. Repeat that for up to `wait_ns` while the
 * node's own name is missing or stale, or two names have one address. If it stays so, this call or
 * a later step fails. Returns 0 or -errno. */
MUST_USE int start_find_addresses(struct config *file,
                                  const struct node_config *config,
                                  uint64_t wait_ns,
                                  struct fault *fault);

/* --format: create the logs of those of `groups`, a set, whose folders or devices are empty. These
 * logs only join. Returns 0 or -errno. */
MUST_USE int
start_format_missing(const struct node_config *config, uint64_t groups, struct fault *fault);

/* cmd_format.c: create a node's log in one group, and say so. Returns 0 or -errno. */
struct format_flags {
    bool force;
    bool quick;
    bool joins_only; /* See struct format_config. */
};
MUST_USE int format_node_log(const struct config *group,
                             const struct config_node *node,
                             struct format_flags flags,
                             struct fault *fault);

/* --join: start the process that makes the node a voter. Call this before the node takes its
 * memory, which a fork would copy. Returns 0 or -errno. */
MUST_USE int start_join_begin(const struct node_config *config, struct fault *fault);

/* Report if that process has ended without success. Never blocks. */
void start_join_watch(void);

/* Set the path of a group's log, and check its owner and its size, as `find_log` of struct
 * node_config. It reads no log of another group, except that group 0 looks for groups which the
 * file lacks. */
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

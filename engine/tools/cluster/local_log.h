/* local_log.h: the log of a node on this machine, and the process that has it open. Only reads,
 * and takes no lock.
 */
#ifndef ENGINE_TOOLS_CLUSTER_LOCAL_LOG_H
#define ENGINE_TOOLS_CLUSTER_LOCAL_LOG_H

#include "engine/base/assert.h"
#include "engine/config/config.h"
#include "engine/tools/health/answer.h"
#include "storage/layout/superblock.h"

/* Whether the node has a log of this cluster on this machine that no node has opened since its
 * format. If so, `superblock` is set. */
MUST_USE bool local_log_is_unused(const struct config *config,
                                  const struct config_node *node,
                                  struct superblock *superblock);

/* Whether the node has a log of this cluster on this machine that only joins, and has never had an
 * entry. */
bool local_log_waits_to_join(const struct config *config, uint8_t id);

/* Whether the node has a log on this machine that has committed, and whose members have the family
 * of the node's address. */
bool local_log_has_family(const struct config *config, const struct config_node *node);

/* For every node that did not answer, find the process that has its log open. The log of another
 * node or cluster at the same path does not count: the node runs on another machine then. */
void local_log_find_processes(const struct config *config, struct node_answer answers[NODES_MAX]);

#endif

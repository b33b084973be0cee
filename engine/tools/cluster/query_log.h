/* query_log.h: a command chooses its log by the rule of log_identity.h, as a client does. */
#ifndef ENGINE_TOOLS_CLUSTER_QUERY_LOG_H
#define ENGINE_TOOLS_CLUSTER_QUERY_LOG_H

#include "engine/tools/cluster/query.h"

/* Call this after a query of the status, which has waited `waited_ns` for the nodes that did not
 * answer. It gets the claims of the others, waits for further nodes if the rule demands that, and
 * marks the strays in `answers`. lists[i] is what config->nodes[i] has reported, without the
 * addresses if these do not count. */
void query_log_choose(struct query *query,
                      uint64_t waited_ns,
                      struct query_answer answers[NODES_MAX],
                      struct query_members lists[NODES_MAX]);

#endif

/* group_metrics.h: asks the nodes of one Raft group for their figures, and names these as metrics.
 *
 * It sends only requests that a reader's key allows, and none that a node's version does not know.
 * What a node has not reported is left out, and never reported as 0. docs/operating/metrics.md
 * lists the metrics.
 */
#ifndef ENGINE_TOOLS_METRICS_GROUP_METRICS_H
#define ENGINE_TOOLS_METRICS_GROUP_METRICS_H

#include "engine/tools/cluster/cluster_query.h"
#include "engine/tools/metrics/exposition.h"

/* Add the metrics of the group, and those of its members or of the node `only`, unless that is 0.
 * Sets the fault if none of these nodes answers, or if there is no such node. */
void group_metrics_collect(struct cluster_query *cluster,
                           uint8_t only,
                           const struct series *group,
                           struct fault *fault);

#endif

/* group_metrics.h: names the figures of one Raft group as metrics.
 *
 * What a node has not reported is left out, and never reported as 0. docs/reference/metrics.md
 * lists the metrics.
 */
#ifndef ENGINE_TOOLS_METRICS_GROUP_METRICS_H
#define ENGINE_TOOLS_METRICS_GROUP_METRICS_H

#include "engine/tools/cluster/cluster.h"
#include "engine/tools/metrics/exposition.h"

constexpr uint32_t GROUP_HISTOGRAMS = 3;

/* What is asked beyond a view, in the order of its answers. Large. */
struct group_figures {
    raft_set shown; /* The nodes that get metrics of their own. */
    struct whole_report reports[NODES_MAX];
    struct stats_histogram histograms[NODES_MAX][GROUP_HISTOGRAMS];
};

/* Begin the asks for the reports of all members, or of the node `only` unless that is 0. */
void group_metrics_ask_reports(struct cluster_view *cluster,
                               uint8_t only,
                               struct group_figures *figures);

/* After these have ended, the same for each of the histograms. */
void group_metrics_ask_histogram(struct cluster_view *cluster,
                                 uint32_t which,
                                 struct group_figures *figures);

void group_metrics_add(const struct cluster_view *cluster,
                       const struct group_figures *figures,
                       const struct series *group);

#endif

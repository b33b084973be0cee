/* stats_metrics.h: the items of a node's STATS as metrics. Pure: it asks no node itself.
 *
 * Counters and drops are named after their items, so those of a newer node appear too.
 */
#ifndef ENGINE_TOOLS_METRICS_STATS_METRICS_H
#define ENGINE_TOOLS_METRICS_STATS_METRICS_H

#include "engine/tools/cluster/query.h"
#include "engine/tools/metrics/exposition.h"

/* Add the facts, counters and drops of query_stats(). */
void stats_metrics_add(const struct series *node, const struct query_stats *stats);

/* Add the items of query_histogram(), with two buckets for each power of two. */
void stats_metrics_add_histogram(const struct series *node,
                                 struct metric metric,
                                 const struct query_stats *items);

#endif

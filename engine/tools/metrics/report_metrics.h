/* report_metrics.h: the report of a node as metrics. Pure: it asks no node itself.
 *
 * Counters and drops are named after their items, so those of a newer node appear too.
 */
#ifndef ENGINE_TOOLS_METRICS_REPORT_METRICS_H
#define ENGINE_TOOLS_METRICS_REPORT_METRICS_H

#include "engine/base/latency.h"
#include "engine/tools/metrics/exposition.h"
#include "engine/wire/report.h"

/* Add a complete report of the scope REPORT_ALL, and the list that was received with it. */
void report_metrics_add(const struct series *node,
                        const struct report *report,
                        const struct report_list *list);

/* Add a histogram, with two buckets for each power of two. */
void report_metrics_add_histogram(const struct series *node,
                                  struct metric metric,
                                  const struct latency *latency);

#endif

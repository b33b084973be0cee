/* node_stats.h: what a node reports in STATS about its program and its machine, and what its work
 * has cost there.
 *
 * The facts are read once. A clock or a count of the kernel is read only for a reply that has it,
 * so a commit pays nothing for them. docs/reference/counters.md explains each item.
 */
#ifndef ENGINE_NODE_NODE_STATS_H
#define ENGINE_NODE_NODE_STATS_H

#include "engine/base/report/lifeline_state.h"
#include "engine/node/poll_loop.h"
#include "engine/replica/replica.h"

constexpr uint32_t NODE_STATS_PATH_BYTES = 96;

/* All pointers are borrowed. What they point to is read on the loop's thread, from its first poll
 * on. */
struct node_stats_config {
    const char *version;
    const char *commit;
    const struct disk_device *device; /* nullptr: the log is in memory. */
    enum idle_mode idle;
    const struct poll_loop *loop;
    const struct disk *disk;
    struct replica *const *replica;
    const _Atomic uint32_t *begun_count;
    const _Atomic uint64_t *stopped_groups;
    const _Atomic enum lifeline_state *lifeline;
};

struct node_stats {
    struct node_stats_config config;
    struct report report;
    char device_path[NODE_STATS_PATH_BYTES]; /* Of the statistics of the log's device. */
};

/* Read the facts. Returns the items, which point to `stats`. */
struct replica_host node_stats_init(struct node_stats *stats,
                                    const struct node_stats_config *config);

#endif

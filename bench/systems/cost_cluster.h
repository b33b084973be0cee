/* cost_cluster.h: what a load costs the running nodes of a cluster, by their own counters.
 *
 * The nodes report counters and histograms in STATS, wherever they run. The cost is their growth
 * from before the load to after it, so it includes the work for other clients. What a node does not
 * report both times, in one incarnation, is unknown, and the result says so.
 */
#ifndef BENCH_SYSTEMS_COST_CLUSTER_H
#define BENCH_SYSTEMS_COST_CLUSTER_H

#include "bench/load/port_set.h"
#include "bench/result/result.h"
#include "engine/config/config.h"
#include "engine/tools/cluster/cluster.h"
#include "engine/wire/stats_latency.h"

/* The stages, and then the writes to the disk. */
constexpr uint32_t COST_HISTOGRAMS = STAGE_COUNT + 1u;

/* What the nodes have reported at one time, in the order of the configuration. */
struct cost_sample_of_nodes {
    struct report stats[NODES_MAX];
    uint64_t asked_ns; /* On the client's wall clock, as the next. */
    uint64_t answered_ns;
    uint64_t client_rx_bytes;
    uint64_t query_bytes; /* Of the requests for `stats`. */
    raft_set has_stages;
    struct latency stages[VOTERS_MAX][COST_HISTOGRAMS];
};

/* It begins as zeros. Too large for the stack. */
struct cost_cluster {
    const struct config *cluster; /* The caller's, as the next. */
    const struct port_set *client;
    struct cluster_view view;
    raft_set running; /* The nodes that answered at the start. Only they are asked. */
    struct cost_sample_of_nodes first; /* At cost_cluster_open(). */
    struct cost_sample_of_nodes before;
    struct cost_sample_of_nodes after;
    struct report latest[NODES_MAX];
    struct whole_report leader;
    uint64_t path_ns[VOTERS_MAX]; /* The leader's round trip to each node, after the load; or 0. */
    struct stats_histogram buckets[NODES_MAX];
    struct histogram stages[COST_HISTOGRAMS];
};

/* Returns 0, or -errno with `fault` set. */
MUST_USE int cost_cluster_open(struct cost_cluster *cost,
                               const struct config *cluster,
                               const struct port_set *client,
                               struct fault *fault);

/* The next three query the nodes: call them beside the load. */

/* Return the pages of this node's mean log write since cost_cluster_open(), or 0 if unknown. */
uint32_t cost_cluster_write_pages(struct cost_cluster *cost, uint8_t node);

/* Begin and end the measured load, once. */
void cost_cluster_resume(struct cost_cluster *cost);
void cost_cluster_stop(struct cost_cluster *cost);

/* Fill in the nodes, the stages, the writes, all costs but the client's, and what they lack. The
 * result has its leader and its elections. The stages live as long as `cost`. */
void cost_cluster_result(struct cost_cluster *cost, struct result *result);

void cost_cluster_close(struct cost_cluster *cost);

/* Ask these nodes. The reports of other nodes, and of silent ones, are not complete. */
void cost_cluster_read_reports(struct cluster_view *view,
                               raft_set nodes,
                               struct report reports[NODES_MAX]);

#endif

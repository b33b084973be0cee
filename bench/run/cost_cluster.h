/* cost_cluster.h: what a load costs the running nodes of a cluster.
 *
 * Nodes report the bytes that they receive, wherever they run. CPU time, disk and flushes are known
 * only for nodes on this machine, whose processes are found here and measured as bench/run/cost.h
 * says. A node that does not answer at the start is left out.
 */
#ifndef BENCH_RUN_COST_CLUSTER_H
#define BENCH_RUN_COST_CLUSTER_H

#include "bench/run/cost.h"
#include "engine/config/config.h"
#include "engine/tools/cluster/query.h"
#include "net/nic.h"

struct cost_cluster {
    const struct config *cluster; /* The caller's, as the next. */
    const struct nic *client;
    struct query query;
    struct query_stats answers[NODES_MAX];
    bool query_is_open;
    raft_set running;
    uint32_t server_count;
    uint8_t ids[VOTERS_MAX];
    pid_t pids[VOTERS_MAX]; /* 0: not on this machine. */
    const char *folder;     /* On the device that has the logs of all; NULL: there is none. */
    struct cost_count resumed_bytes;
    struct cost_count wire_bytes;
};

/* Find the nodes' processes. `namespaces` is not NULL for nodes in other network namespaces of this
 * machine. Returns 0, or an enum fault_code with `fault` set. */
MUST_USE int cost_cluster_open(struct cost_cluster *cost,
                               const struct config *cluster,
                               const struct nic *client,
                               const char *const namespaces[VOTERS_MAX],
                               struct fault *fault);

/* Begin and end a span of `wire_bytes`. Both query the nodes: call them beside the load. */
void cost_cluster_resume(struct cost_cluster *cost);
void cost_cluster_stop(struct cost_cluster *cost);

/* Return the place of this node in `pids`, or COST_NO_LEADER. */
uint32_t cost_cluster_place(const struct cost_cluster *cost, uint8_t node);

void cost_cluster_close(struct cost_cluster *cost);

#endif

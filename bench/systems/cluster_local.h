/* cluster_local.h: a whole cluster in this process, for `demo` and `bench run --local`.
 *
 * All replicas run on one poll loop. Each has a port (bench/ports/ports.h) and a log, in a file or
 * in memory. The nodes of the commit floor use the same thread, ports and filesystem. At any time
 * either the replicas run, or the floor, or neither.
 */
#ifndef BENCH_SYSTEMS_CLUSTER_LOCAL_H
#define BENCH_SYSTEMS_CLUSTER_LOCAL_H

#include "bench/floor/floor.h"
#include "bench/options/options.h"
#include "bench/ports/ports.h"
#include "engine/base/fault.h"
#include "engine/base/mem.h"
#include "engine/node/poll_loop.h"
#include "engine/replica/replica.h"
#include "engine/tools/common/slow_disk.h"

#include <limits.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/types.h>

constexpr uint32_t CLUSTER_REPLICAS_SET = 0; /* Of the poll loop. */

/* What other threads may read while a replica runs. */
struct cluster_progress {
    _Atomic uint64_t durable_index;
    _Atomic uint64_t commit_index;
    _Atomic uint64_t end_offset; /* Of committed records. It is stored after the indexes. */
    _Atomic int failed;          /* As in struct replica_status. */
    _Atomic uint32_t leads;      /* It is a leader that accepts proposals. */
};

struct cluster_node {
    const struct cluster_local *cluster;
    uint32_t number; /* From 0. */
    struct mem mem;
    struct disk *disk;
    struct disk_slow_settings slow;
    struct nic *nic; /* With its keys. */
    struct replica *replica;
    uint64_t polled_ns;
    struct cluster_progress progress;
    uint64_t published_ns; /* When that was written. */
    pid_t thread;          /* Of the poll loop. */
    char path[PATH_MAX];   /* Of the log. */
    char floor_path[PATH_MAX];
};

struct cluster_local {
    /* The caller sets these, and zeroes the rest. */
    const struct options *options; /* Of this group. */
    char folder[PATH_MAX];         /* Of the logs. It exists, unless they are in memory. */
    const struct ports_spec *net;
    struct poll_loop_config placement;
    struct slow_disk slow_disk; /* The disks take turns, so only one is slow at a time. */

    uint32_t node_count;
    uint64_t cluster;
    struct ports ports; /* The last one is the client's. */
    struct cluster_node nodes[VOTERS_MAX];
    struct floor floor;
    struct poll_loop loop;
    uint32_t floor_set;
    bool started;
};

/* Format the logs, and open and recover the replicas, which are stopped afterwards. Returns 0, or
 * -errno with `fault` set. The caller calls cluster_local_close() in both cases. With --verbose it
 * prints the allocated memory. */
MUST_USE int cluster_local_open(struct cluster_local *cluster, struct fault *fault);

static inline void cluster_local_run_replicas(struct cluster_local *cluster)
{
    poll_loop_select(&cluster->loop, CLUSTER_REPLICAS_SET);
}

static inline void cluster_local_pause(struct cluster_local *cluster)
{
    poll_loop_select(&cluster->loop, POLL_LOOP_NONE);
}

/* Return the id of a leader that accepts proposals, or 0. At any time. */
uint8_t cluster_local_leader(struct cluster_local *cluster);

/* Bytes allocated at start, with those of the ports. */
uint64_t cluster_local_memory_bytes(const struct cluster_local *cluster);

/* Stop and close everything. The logs stay. */
void cluster_local_close(struct cluster_local *cluster);

#endif

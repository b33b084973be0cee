/* cluster_local.h: a whole cluster in this process, for `demo` and `bench run --local`.
 *
 * All replicas run on one poll loop. Each has a port (bench/ports/ports.h) and a log, in a file or
 * in memory. The nodes of the commit floor use the same thread, ports and filesystem. At any time
 * either the replicas run, or the floor, or neither.
 */
#ifndef BENCH_SYSTEMS_CLUSTER_LOCAL_H
#define BENCH_SYSTEMS_CLUSTER_LOCAL_H

#include "bench/floor/floor.h"
#include "bench/ports/ports.h"
#include "engine/base/fault.h"
#include "engine/base/mem.h"
#include "engine/node/poll_loop.h"
#include "engine/replica/replica.h"
#include "storage/disks/disk_slow.h"
#include "storage/layout/segment.h"

#include <limits.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define CLUSTER_GROUP 0u

/* Writes that are delayed on request. The disks take turns, so only one is slow at a time. */
struct cluster_slow_disk {
    uint64_t delay_ns; /* 0: no disk is slow. */
    uint64_t share;    /* Of its writes, in millionths. */
    uint64_t seed;
};

struct cluster_local_config {
    uint32_t node_count;
    bool durable;       /* False: the logs are in memory. */
    bool floors;        /* Prepare the floor. */
    const char *folder; /* Of the logs. It exists. */
    uint64_t log_bytes; /* Of one log. */
    uint64_t retention_bytes;
    uint64_t log_memory_bytes;
    const struct ports_spec *net;
    uint32_t group_count; /* Such clusters in this process; 0: one. */
    uint32_t frames_max;  /* Of the load, under way at once; at most CLUSTER_FRAMES_MAX. */
    enum idle_mode idle;
    int cpu;             /* Of the replicas; -1: not pinned. */
    bool shares_cpu;     /* The client is on the same CPU. */
    int common_cpu;      /* idle_share_cpu(); -1: none. */
    bool exclusive_core; /* poll_loop_cpu_is_own() */
    struct cluster_slow_disk slow_disk;
    uint64_t seed;
    uint32_t eal_argc;
    char *const *eal_argv;
};

/* What other threads may read while a replica runs. */
struct cluster_progress {
    _Atomic uint64_t durable_index;
    _Atomic uint64_t commit_index;
    _Atomic uint64_t end_offset; /* Of committed records. It is stored after the indexes. */
    _Atomic int failed;          /* As in struct replica_status. */
    _Atomic uint32_t leads;      /* It is a leader that accepts proposals. */
};

struct cluster_node {
    const struct cluster_local_config *config;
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
    uint64_t store;
    struct geometry geometry;
    char folder[PATH_MAX];
    char path[PATH_MAX]; /* Of the log. */
    char floor_path[PATH_MAX];
    bool created; /* The log file is ours to remove. */
};

struct cluster_local {
    struct cluster_local_config config;
    uint64_t cluster;
    struct ports ports;                            /* The last one is the client's. */
    struct replica_node addresses[VOTERS_MAX + 1]; /* In the same order. */
    struct cluster_node nodes[VOTERS_MAX];
    struct floor floor;
    struct poll_loop loop;
    uint32_t replicas_set;
    uint32_t floor_set;
    bool started;
};

/* Format the logs, and open and recover the replicas, which are stopped afterwards. Returns 0, or
 * -errno with `fault` set. The caller calls cluster_local_close() in both cases. Prints the
 * allocated memory to `memory_out`, unless that is NULL. */
MUST_USE int cluster_local_open(struct cluster_local *cluster,
                                const struct cluster_local_config *config,
                                FILE *memory_out,
                                struct fault *fault);

static inline void cluster_local_run_replicas(struct cluster_local *cluster)
{
    poll_loop_select(&cluster->loop, cluster->replicas_set);
}

static inline void cluster_local_pause(struct cluster_local *cluster)
{
    poll_loop_select(&cluster->loop, POLL_LOOP_NONE);
}

/* Return the number (from 0) of a leader that accepts proposals, or -1. At any time. */
int cluster_local_leader(struct cluster_local *cluster);

/* Bytes allocated at start, with those of the ports. */
uint64_t cluster_local_memory_bytes(const struct cluster_local *cluster);

/* Whether every disk has its buffers registered with the kernel. */
bool cluster_local_is_registered(const struct cluster_local *cluster);

/* Stop and close everything. `remove` removes the logs and their folders too. */
void cluster_local_close(struct cluster_local *cluster, bool remove);

#endif

/* run_cluster.h: one benchmark run against the running nodes of a cluster.
 *
 * This process is the client, and sends over a kernel socket. It can neither stop the nodes nor
 * read their memory: it queries their status, measures the floor in processes of its own
 * (bench/floor/floor_nodes.h), and verifies the records as bench/verify/verify_logs.h says.
 */
#ifndef BENCH_RUN_RUN_CLUSTER_H
#define BENCH_RUN_RUN_CLUSTER_H

#include "bench/load/load.h"
#include "bench/result/result.h"
#include "engine/base/fault.h"
#include "engine/config/config.h"
#include "engine/node/idle.h"
#include "net/spec.h"

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

struct run_cluster_config {
    const struct config *cluster; /* The caller's. */
    struct load_config load;
    uint32_t record_bytes;
    uint64_t warmup_ns;
    bool verbose;        /* Print the allocated memory to stderr. */
    enum idle_mode idle; /* Of the client and of the floor's processes. */
    int client_cpu;      /* -1: not pinned. */
    int common_cpu;      /* idle_share_cpu(); -1: none. */
    uint32_t tail_readers;
    bool catch_up_reader;
    bool floors;
    /* Of the floor's processes, in the order of the configuration. */
    int floor_cpus[VOTERS_MAX];               /* -1: not pinned. */
    const char *floor_namespaces[VOTERS_MAX]; /* Paths; NULL: this process's. */
    const struct nic_spec *floor_net;         /* NULL: kernel sockets at the nodes' addresses. */
    uint32_t floor_ipv4; /* Of the first such port. The others have the addresses after it. */
};

struct run_cluster;

/* As in bench/run/run.h. */
struct run_cluster *run_cluster_open(void);
MUST_USE int run_cluster_execute(struct run_cluster *run,
                                 const struct run_cluster_config *config,
                                 const volatile sig_atomic_t *interrupted,
                                 struct result *result,
                                 struct fault *fault);
void run_cluster_close(struct run_cluster *run);

#endif

/* node_processes.h: a new cluster whose nodes are child processes, over udp on 127.0.0.1.
 *
 * The nodes are what a user starts: `thole format` and `thole start` with a configuration file. The
 * run's folder has that file, and for node N the log in nN and the messages in nN.txt. Unless
 * THOLE_KEYS is set, it also has a new key while the nodes run. This module must not know the load.
 */
#ifndef BENCH_PROCESSES_NODE_PROCESSES_H
#define BENCH_PROCESSES_NODE_PROCESSES_H

#include "bench/processes/run_folder.h"
#include "engine/config/config.h"
#include "engine/node/idle.h"
#include "engine/os/child.h"
#include "engine/tools/cluster/cluster.h"

#include <signal.h>

struct node_processes_config {
    const char *folder; /* The value of --dir; nullptr: a temporary folder. */
    uint32_t node_count;
    uint32_t group_count; /* 0: one. */
    bool durable;
    uint64_t log_bytes;
    uint64_t retention_bytes;
    uint64_t election_min_ns; /* 0: the defaults of all three times. */
    uint64_t election_max_ns;
    uint64_t heartbeat_ns;
    enum idle_mode idle;
    const int *cpus; /* For each node in turn, one for each group; nullptr: any. */
    const volatile sig_atomic_t *interrupted;
};

/* Too large for the stack. */
struct node_processes {
    struct node_processes_config config;
    struct run_folder folder;
    char path[PATH_MAX];               /* Of the configuration file. */
    struct config cluster;             /* What that file says. */
    struct child children[VOTERS_MAX]; /* Node N is at N - 1, as in `cluster`. */
    struct cluster_view view;          /* Its health is that at the end of the last wait. */
    bool has_drawn_key;
};

/* The functions with a fault return 0, or -errno with `fault` set. */

/* Format and start the nodes, and wait until the cluster is healthy. Call node_processes_close()
 * also after a failure. */
MUST_USE int node_processes_open(struct node_processes *nodes,
                                 const struct node_processes_config *config,
                                 struct fault *fault);

/* Start a node whose process has ended or was killed. */
MUST_USE int node_processes_start(struct node_processes *nodes, uint8_t node, struct fault *fault);

/* Wait until all nodes answer and follow a leader that accepts appends. */
MUST_USE int node_processes_wait_healthy(struct node_processes *nodes, struct fault *fault);

/* Fail with the last messages of a node whose process has ended. */
MUST_USE int node_processes_check(struct node_processes *nodes, struct fault *fault);

/* Stop the nodes, and remove their drawn key and a temporary folder. */
void node_processes_close(struct node_processes *nodes);

#endif

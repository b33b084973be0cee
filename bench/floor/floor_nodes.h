/* floor_nodes.h: the commit floor of a running cluster: one process beside each of its nodes,
 * for nodes on this machine.
 *
 * Each process is a floor server, with a socket at its node's address on a port that the kernel
 * chooses, and a file in its node's data folder. If the nodes have ports of their own, the process
 * enters its node's network namespace and uses another interface there, because a DPDK device
 * belongs to one process.
 *
 * Floor and cluster are never stopped: while one is measured, the other does what idle nodes do.
 * The processes are forked, so the caller starts them before it opens files or creates threads.
 * They inherit its handlers of SIGINT and SIGTERM, which must not end them: a terminal sends these
 * signals to them, too. The floor must not know configuration files.
 */
#ifndef BENCH_FLOOR_FLOOR_NODES_H
#define BENCH_FLOOR_FLOOR_NODES_H

#include "bench/floor/floor_server.h"
#include "engine/base/fault.h"
#include "engine/node/idle.h"
#include "net/spec.h"

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct floor_nodes_config {
    uint64_t cluster;
    uint32_t node_count;
    struct {
        uint8_t id;
        struct nic_address address; /* Of the cluster's node. */
        const char *folder;         /* Of its data; not used in memory mode. */
        const char *namespace;      /* Path of its network namespace; NULL: this process's. */
        int cpu;                    /* -1: not pinned. */
    } nodes[VOTERS_MAX];
    const struct nic_spec *net; /* NULL: kernel sockets. Otherwise `address` is the floor's. */
    bool durable;
    enum idle_mode idle;
    int common_cpu; /* idle_share_cpu(); -1: none. */
};

struct floor_nodes {
    struct floor_nodes_config config;
    struct floor_nodes_shared *shared; /* Memory of all the processes; NULL: none run. */
    pid_t pids[VOTERS_MAX];
};

/* Fork the processes, and return when all of them poll. They write their files first, which may
 * take seconds. Returns 0, or -errno with `fault` set and no process left. */
MUST_USE int floor_nodes_start(struct floor_nodes *nodes,
                               const struct floor_nodes_config *config,
                               struct fault *fault);

struct nic_address floor_nodes_address(const struct floor_nodes *nodes, uint32_t number);

/* Kill the processes, if any run. */
void floor_nodes_stop(struct floor_nodes *nodes);

#endif

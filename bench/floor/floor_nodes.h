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
#include "engine/os/child.h"

struct floor_nodes_config {
    struct floor_config floor; /* For kernel sockets, the ports of its addresses do not count. */
    struct {
        const char *folder;    /* Of its data; not used in memory mode. */
        const char *namespace; /* Path of its network namespace; nullptr: this process's. */
        int cpu;               /* -1: not pinned. */
    } nodes[VOTERS_MAX];
    const struct nic_spec *net;   /* nullptr: kernel sockets. */
    struct poll_loop_config loop; /* Without `cpu`. */
};

struct floor_nodes {
    uint32_t count; /* 0: none run. */
    struct child children[VOTERS_MAX];
};

/* Fork the processes, and return when all of them poll. They write their files first, which may
 * take seconds. Returns 0 with their addresses in `config`, or -errno with `fault` set.
 * floor_nodes_stop() follows in both cases. */
MUST_USE int floor_nodes_start(struct floor_nodes *nodes,
                               struct floor_nodes_config *config,
                               struct fault *fault);

/* Kill the processes, if any run. */
void floor_nodes_stop(struct floor_nodes *nodes);

#endif

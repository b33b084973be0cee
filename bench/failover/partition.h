/* partition.h: cuts a running node off from the other nodes and from the clients.
 *
 * The kernel drops every datagram from or to the node's port at the socket that would receive it,
 * so a sender gets no error. For that, a rule is put in front of the filter of each socket
 * (net/kernel/filter.h). A process may copy the sockets of its children, so this needs no
 * privilege, namespace or other program, and takes effect at once. The nodes do not take part.
 */
#ifndef BENCH_FAILOVER_PARTITION_H
#define BENCH_FAILOVER_PARTITION_H

#include "bench/processes/node_processes.h"
#include "net/kernel/filter.h"

constexpr uint32_t PARTITION_CLIENTS = 2;

struct partition_socket {
    int descriptor;       /* A copy, which the partition owns. */
    struct filter filter; /* Without the cut. */
    uint32_t drops;       /* The kernel's count when the cut began. */
};

struct partition {
    uint32_t socket_count;
    struct partition_socket sockets[VOTERS_MAX + PARTITION_CLIENTS];
};

/* The functions return 0, or -errno with `fault` set. */

/* Copy the sockets of the nodes, which serve, and those of the clients. Call partition_close() also
 * after a failure. */
MUST_USE int partition_open(struct partition *partition,
                            const struct node_processes *nodes,
                            const int client_sockets[PARTITION_CLIENTS],
                            struct fault *fault);

/* Drop all datagrams from and to this port. */
MUST_USE int partition_cut(struct partition *partition, uint16_t port, struct fault *fault);

/* End the cut. Sets `dropped` to the number of datagrams that the kernel dropped during it. */
MUST_USE int partition_heal(struct partition *partition, uint64_t *dropped, struct fault *fault);

void partition_close(struct partition *partition);

#endif

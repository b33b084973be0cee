/* nic_dpdk_pcapng_22.c: nic_dpdk_pcapng.h with DPDK 22.11. */
#define _GNU_SOURCE            /* DPDK's headers need it. */
#define ALLOW_EXPERIMENTAL_API /* For rte_pcapng. */
#include "net/dpdk/nic_dpdk_pcapng.h"

#include <rte_pcapng.h>

int pcapng_add_port(struct rte_pcapng *file, uint16_t port)
{
    (void)file; /* It describes all ports. */
    (void)port;
    return 0;
}

struct rte_mbuf *pcapng_copy(const struct pcapng_port *port,
                             const struct rte_mbuf *packet,
                             uint64_t cycles,
                             enum pcapng_direction direction)
{
    return rte_pcapng_copy(port->id, 0, packet, port->blocks, port->snap_bytes, cycles,
                           (enum rte_pcapng_direction)direction);
}

int64_t
pcapng_write_stats(struct rte_pcapng *file, uint16_t port, uint64_t received, uint64_t dropped)
{
    return rte_pcapng_write_stats(file, port, NULL, 0, 0, received, dropped);
}

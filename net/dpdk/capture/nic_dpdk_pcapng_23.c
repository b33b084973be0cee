/* nic_dpdk_pcapng_23.c: nic_dpdk_pcapng.h with DPDK 23.11 and later. */
#define _GNU_SOURCE            /* DPDK's headers need it. */
#define ALLOW_EXPERIMENTAL_API /* For rte_pcapng. */
#include "net/dpdk/capture/nic_dpdk_pcapng.h"

#include <rte_pcapng.h>

struct rte_mbuf *pcapng_copy(const struct pcapng_port *port,
                             const struct rte_mbuf *packet,
                             uint64_t cycles,
                             enum pcapng_direction direction)
{
    struct rte_mbuf *block = rte_pcapng_copy(port->id, 0, packet, port->blocks, port->snap_bytes,
                                             (enum rte_pcapng_direction)direction, nullptr);
    if (block != nullptr) {
        /* The library has noted the present time, but the packet has waited for the writer. Until
         * the library writes the block, the time is in cycles. */
        pcapng_set_time(block, cycles);
    }
    return block;
}

int64_t
pcapng_write_stats(struct rte_pcapng *file, uint16_t port, uint64_t received, uint64_t dropped)
{
    return rte_pcapng_write_stats(file, port, received, dropped, nullptr);
}

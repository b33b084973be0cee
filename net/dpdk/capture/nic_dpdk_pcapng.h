/* nic_dpdk_pcapng.h: rte_pcapng with one interface for all versions of DPDK.
 *
 * rte_pcapng is experimental, and its functions changed in 23.03, 23.11 and 25.11. net/meson.build
 * chooses the files for the version that is there.
 */
#ifndef NET_DPDK_CAPTURE_NIC_DPDK_PCAPNG_H
#define NET_DPDK_CAPTURE_NIC_DPDK_PCAPNG_H

#include "engine/base/assert.h"

#include <rte_mbuf.h>
#include <stdint.h>
#include <string.h>

struct rte_pcapng; /* An open file. */

enum pcapng_direction { PCAPNG_UNKNOWN, PCAPNG_IN, PCAPNG_OUT };

struct pcapng_port {
    uint16_t id;
    uint32_t snap_bytes;        /* The most bytes of a packet to copy. */
    struct rte_mempool *blocks; /* For packets in the format of the file. */
};

constexpr uint32_t PCAPNG_TIME_OFFSET = 12; /* In an Enhanced Packet Block. */

static inline void pcapng_set_time(struct rte_mbuf *block, uint64_t time)
{
    const uint32_t halves[] = {(uint32_t)(time >> 32), (uint32_t)time};
    memcpy(rte_pktmbuf_mtod_offset(block, void *, PCAPNG_TIME_OFFSET), halves, sizeof halves);
}

/* Describe the port in the file. Returns a negative number on failure. */
MUST_USE int pcapng_add_port(struct rte_pcapng *file, uint16_t port);

/* Copy a packet into a block of the file. It was captured at `cycles` of the time stamp counter,
 * which must never decrease in one file. Returns nullptr if the pool is empty. */
struct rte_mbuf *pcapng_copy(const struct pcapng_port *port,
                             const struct rte_mbuf *packet,
                             uint64_t cycles,
                             enum pcapng_direction direction);

/* Append the port's counters at the end of the file. Returns their size in bytes, or -1. */
MUST_USE int64_t pcapng_write_stats(struct rte_pcapng *file,
                                    uint16_t port,
                                    uint64_t received,
                                    uint64_t dropped);

#endif

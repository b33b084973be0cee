/* nic_dpdk_pool.h: the buffers of an Ethernet port: how large and how many they are, and where they
 * lie. Each queue has a pool.
 */
#ifndef NET_DPDK_NIC_DPDK_POOL_H
#define NET_DPDK_NIC_DPDK_POOL_H

#include "net/spec.h"

#include <rte_mempool.h>

struct pool_plan {
    enum nic_kind kind;
    uint32_t count;
    uint32_t data_room; /* Of each buffer, with the headroom. */
};

/* The frame size of a packet socket. It is a power of two, so that frames fill the socket's
 * blocks. */
uint32_t pool_packet_frame_bytes(uint32_t mtu);

/* `count` 0: as many buffers as the queues need. */
struct pool_plan pool_plan(enum nic_kind kind, uint32_t mtu, uint32_t count);
uint64_t pool_bytes(const struct pool_plan *plan);

/* Create the pool on a NUMA node, or on SOCKET_ID_ANY. `number` counts the queues of this process.
 * nullptr: there is no memory. */
struct rte_mempool *pool_open(const struct pool_plan *plan, uint32_t number, int socket);

#endif

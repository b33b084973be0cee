/* nic_dpdk_pool.c: see nic_dpdk_pool.h.
 *
 * Most of Intel's drivers, in DPDK and in the kernel, round the size of a receive buffer down to
 * whole KiB, and gve to 2 KiB. They split or drop a packet that does not fit the result.
 */
#define _GNU_SOURCE /* DPDK's headers need it. */
#include "net/dpdk/nic_dpdk_pool.h"

#include "engine/base/min_max.h"
#include "net/ethernet/headers.h"

#include <rte_mbuf.h>
#include <rte_memzone.h>
#include <stdio.h>
#include <unistd.h>

constexpr uint32_t CACHE_MAX = 256;
constexpr uint32_t OBJECT_EXTRA = 128; /* Pool header and padding. */
constexpr uint32_t NIC_BUFFER_UNIT = 2048;
/* Drivers count a CRC, two VLAN tags and virtio's header. */
constexpr uint32_t NIC_BUFFER_EXTRA = 28;
constexpr uint32_t PACKET_BUFFERS = 1023;    /* af_packet and memif copy packets at once. */
constexpr uint32_t VHOST_BUFFERS = 3071;     /* The end that connects has two rings of them. */
constexpr uint32_t PACKET_FRAME_EXTRA = 128; /* The kernel's packet header, and padding. */

/* In zero-copy mode the kernel discards a buffer that crosses a page. So each object of the pool,
 * with its header, fills one aligned page. */
constexpr uint32_t XDP_OBJECT_BYTES = 4096;
#define XDP_ROOM                                                                                   \
    (XDP_OBJECT_BYTES - (uint32_t)sizeof(struct rte_mbuf) -                                        \
     (uint32_t)RTE_ALIGN_CEIL(sizeof(struct rte_mempool_objhdr), RTE_MEMPOOL_ALIGN))
constexpr uint32_t XDP_HEADROOM = 256; /* The kernel reserves it before each packet. */

uint32_t pool_packet_frame_bytes(uint32_t mtu)
{
    uint32_t bytes = 2048;
    while (bytes < mtu + ETHERNET_BYTES + PACKET_FRAME_EXTRA) {
        bytes *= 2;
    }
    return bytes;
}

struct pool_plan pool_plan(enum nic_kind kind, uint32_t mtu, uint32_t count)
{
    uint32_t bytes = (mtu + ETHERNET_BYTES + NIC_BUFFER_EXTRA + NIC_BUFFER_UNIT - 1) /
                     NIC_BUFFER_UNIT * NIC_BUFFER_UNIT;
    struct pool_plan plan = {kind, PORT_BUFFERS, RTE_PKTMBUF_HEADROOM + bytes};
    if (kind == NIC_AF_PACKET) {
        plan.count = PACKET_BUFFERS;
        plan.data_room = RTE_PKTMBUF_HEADROOM + pool_packet_frame_bytes(mtu);
    } else if (kind == NIC_AF_XDP) {
        ASSERT(RTE_PKTMBUF_HEADROOM + XDP_HEADROOM + PORT_XDP_PACKET_MAX <= XDP_ROOM);
        plan.count = PORT_XDP_BUFFERS;
        plan.data_room = XDP_ROOM;
    } else if (nic_kind_is_link(kind)) {
        plan.count = kind == NIC_MEMIF ? PACKET_BUFFERS : VHOST_BUFFERS;
    }
    plan.count = count != 0 ? count : plan.count;
    return plan;
}

uint64_t pool_bytes(const struct pool_plan *plan)
{
    uint64_t object_bytes = plan->kind == NIC_AF_XDP
                                ? XDP_OBJECT_BYTES
                                : sizeof(struct rte_mbuf) + plan->data_room + OBJECT_EXTRA;
    return plan->count * object_bytes;
}

static void zone_free(struct rte_mempool_memhdr *chunk, void *zone)
{
    (void)chunk;
    (void)rte_memzone_free(zone);
}

/* The driver registers the pool with the kernel as one area, so it must be contiguous. */
static int pages_populate(struct rte_mempool *pool, int socket)
{
    ASSERT(pool->header_size + pool->elt_size + pool->trailer_size == XDP_OBJECT_BYTES);
    size_t bytes = (size_t)pool->size * XDP_OBJECT_BYTES;
    const struct rte_memzone *zone =
        rte_memzone_reserve_aligned(pool->name, bytes, socket, 0, (unsigned)getpagesize());
    if (zone == nullptr) {
        return -ENOMEM;
    }
    int count = rte_mempool_populate_iova(pool, zone->addr, RTE_BAD_IOVA, bytes, zone_free,
                                          (void *)(uintptr_t)zone);
    if (count <= 0) {
        (void)rte_memzone_free(zone);
    }
    return count;
}

/* A NIC reads buffers by physical address, so only its objects must not cross pages.
 *
 * A stack hands out the buffer that was freed last, which is still in the cache of the CPU. With a
 * ring, a client would cycle through all buffers, because its threads have no cache of the pool. */
struct rte_mempool *pool_open(const struct pool_plan *plan, uint32_t number, int socket)
{
    char name[24];
    (void)snprintf(name, sizeof(name), "thole_port%u", number);
    bool is_xdp = plan->kind == NIC_AF_XDP;
    uint32_t flags = (plan->kind == NIC_PCI ? 0u : RTE_MEMPOOL_F_NO_IOVA_CONTIG) |
                     (is_xdp ? RTE_MEMPOOL_F_NO_SPREAD : 0u);
    uint32_t cache = min_u32(plan->count / 4, CACHE_MAX);
    struct rte_mempool *pool = rte_mempool_create_empty(
        name, plan->count, (uint32_t)sizeof(struct rte_mbuf) + plan->data_room, cache,
        sizeof(struct rte_pktmbuf_pool_private), socket, flags);
    if (pool == nullptr) {
        return nullptr;
    }
    struct rte_pktmbuf_pool_private private = {.mbuf_data_room_size = (uint16_t)plan->data_room};
    rte_pktmbuf_pool_init(pool, &private);
    if (rte_mempool_set_ops_byname(pool, "stack", nullptr) != 0 ||
        (is_xdp ? pages_populate(pool, socket) : rte_mempool_populate_default(pool)) !=
            (int)plan->count) {
        rte_mempool_free(pool);
        return nullptr;
    }
    rte_mempool_obj_iter(pool, rte_pktmbuf_init, nullptr);
    return pool;
}

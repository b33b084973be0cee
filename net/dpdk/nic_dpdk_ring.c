/* nic_dpdk_ring.c: see nic_dpdk_ring.h.
 *
 * Port i is a net_ring device. Its receive queue is ring i, and its transmit queue j is ring j, so
 * a burst on queue j goes to port j. A ring has many producers, because any thread may send to port
 * i, and one consumer, the thread of port i. Buffers come from the sender's pool, and the
 * receiver's thread returns them to it.
 */
#define _GNU_SOURCE /* DPDK's headers need it. */
#include "net/dpdk/nic_dpdk_ring.h"

#include "engine/base/min_max.h"
#include "engine/base/tsan.h"
#include "net/dpdk/nic_dpdk_eal.h"
#include "net/ethernet/headers.h"

#include <errno.h>
#include <rte_bus_vdev.h>
#include <rte_errno.h>
#include <rte_eth_ring.h>
#include <rte_ethdev.h>
#include <rte_lcore.h>
#include <rte_malloc.h>
#include <rte_mbuf.h>
#include <rte_mempool.h>
#include <rte_ring.h>
#include <string.h>

/* The payload begins on a cache line, after 42 bytes of headers. */
constexpr uint32_t PAYLOAD_OFFSET = 192;
constexpr uint32_t DATA_OFFSET = PAYLOAD_OFFSET - HEADERS_BYTES;
static_assert(DATA_OFFSET >= RTE_PKTMBUF_HEADROOM, "a driver's headroom stays free");

constexpr uint32_t CACHE_LINE = 64;
constexpr uint32_t POOL_CACHE_MAX = 128;
constexpr uint32_t POOL_OBJECT_EXTRA = 384; /* Pool header, mbuf and padding. */
/* A value that DPDK asks for: net_ring has no descriptors. */
constexpr uint32_t RING_DESCRIPTORS = 512;
constexpr uint32_t NAME_BYTES = 24;
constexpr uint32_t RING_BUFFERS_MIN = 64;

struct tx_batch {
    uint32_t count;
    struct rte_mbuf *buffers[TX_BURST_MAX];
};

struct ring_port {
    struct nic nic; /* First, for to_ring_port(). */
    struct headers_end self;
    struct ring_group *group;
    struct rte_mempool *tx_pool; /* For the frames that this port sends. */
    struct rte_ring *rx_ring;    /* The frames that this port receives. */
    uint32_t held_count;         /* Frames that the caller has not released. */
    uint16_t port_id;
    bool has_device; /* The DPDK port exists. */
    bool open;
    struct tx_batch batches[NIC_ENDPOINTS_MAX]; /* By destination. Empty between bursts. */
};

struct ring_group {
    uint32_t number; /* It makes names unique within the process. */
    uint32_t count;
    uint32_t open_count;
    struct ring_port ports[];
};

static struct ring_port *to_ring_port(struct nic *nic)
{
    return (struct ring_port *)(void *)nic;
}

/* The pool may give these buffers to another thread next. */
static void buffers_free(struct rte_mbuf **buffers, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        TSAN_RELEASE(buffers[i]);
    }
    rte_pktmbuf_free_bulk(buffers, count);
}

/* ---- Receive ---- */

/* Validate a buffer and describe its frame. Returns false if it is invalid: it is counted, and the
 * caller frees it. */
static bool frame_accept(struct ring_port *port, struct rte_mbuf *buffer, struct nic_frame *frame)
{
    if (UNLIKELY(buffer->nb_segs != 1)) {
        headers_count(&port->nic.counters, HEADERS_LONG); /* No sender chains buffers. */
        return false;
    }
    const uint8_t *packet = rte_pktmbuf_mtod(buffer, const uint8_t *);
    struct headers_found found;
    enum headers_verdict verdict =
        headers_check(packet, buffer->data_len, &port->self, port->nic.frame_bytes_max, &found);
    if (UNLIKELY(verdict != HEADERS_OK)) {
        headers_count(&port->nic.counters, verdict);
        return false;
    }
    *frame = (struct nic_frame){
        .data = packet + HEADERS_BYTES,
        .bytes = found.payload_bytes,
        .from = found.from,
        .owner = buffer,
    };
    port->nic.counters.rx_frames++;
    port->nic.counters.rx_bytes += found.payload_bytes;
    return true;
}

static uint32_t ring_rx_burst(struct nic *nic, struct nic_frame *frames, uint32_t frames_max)
{
    struct ring_port *port = to_ring_port(nic);
    ASSERT(port->open);
    ASSERT(port->held_count == 0);

    struct rte_mbuf *buffers[RX_BURST_MAX];
    uint32_t received = rte_eth_rx_burst(port->port_id, 0, buffers, (uint16_t)frames_max);
    uint32_t count = 0;
    for (uint32_t i = 0; i < received; i++) {
        TSAN_ACQUIRE(buffers[i]);
        if (frame_accept(port, buffers[i], &frames[count])) {
            count++;
        } else {
            buffers_free(&buffers[i], 1);
        }
    }
    port->held_count = count;
    return count;
}

static void ring_rx_release(struct nic *nic, const struct nic_frame *frames, uint32_t count)
{
    struct ring_port *port = to_ring_port(nic);
    ASSERT(count <= port->held_count);
    struct rte_mbuf *buffers[RX_BURST_MAX];
    for (uint32_t i = 0; i < count; i++) {
        ASSERT(frames[i].owner != nullptr);
        buffers[i] = frames[i].owner;
    }
    if (count > 0) {
        buffers_free(buffers, count);
    }
    port->held_count -= count;
}

/* ---- Transmit ---- */

static struct ring_port *destination_find(const struct ring_port *port, struct nic_address to)
{
    struct ring_group *group = port->group;
    const uint32_t ipv4 = ip_to_v4(to.ip);
    for (uint32_t i = 0; i < group->count; i++) {
        const struct nic_address *self = &group->ports[i].nic.self;
        if (ip_v4_number(self->ip) == ipv4 && self->port == to.port) {
            return &group->ports[i];
        }
    }
    return nullptr;
}

static void frame_write(const struct ring_port *port,
                        const struct ring_port *to,
                        const struct nic_send *send,
                        struct rte_mbuf *buffer)
{
    uint32_t payload_bytes = send->head_bytes + send->body_bytes;
    ASSERT(payload_bytes > 0);
    ASSERT(payload_bytes <= port->nic.frame_bytes_max);
    ASSERT(PAYLOAD_OFFSET + payload_bytes <= buffer->buf_len);

    buffer->data_off = DATA_OFFSET;
    buffer->data_len = (uint16_t)(HEADERS_BYTES + payload_bytes);
    buffer->pkt_len = HEADERS_BYTES + payload_bytes;
    uint8_t *packet = rte_pktmbuf_mtod(buffer, uint8_t *);
    headers_build(packet, &port->self, &to->self, payload_bytes);
    memcpy(packet + HEADERS_BYTES, send->head, send->head_bytes);
    if (send->body_bytes > 0) {
        memcpy(packet + HEADERS_BYTES + send->head_bytes, send->body, send->body_bytes);
    }
}

/* Send the frames for one destination and return how many its ring accepted. The others are
 * freed. */
static uint32_t batch_send(struct ring_port *port, uint32_t to)
{
    struct tx_batch *batch = &port->batches[to];
    uint32_t count = batch->count;
    ASSERT(count <= TX_BURST_MAX);
    uint32_t bytes = 0;
    uint32_t frame_bytes[TX_BURST_MAX]; /* Read before the burst gives buffers away. */
    for (uint32_t i = 0; i < count; i++) {
        frame_bytes[i] = batch->buffers[i]->data_len - HEADERS_BYTES;
        TSAN_RELEASE(batch->buffers[i]);
    }
    uint32_t sent = rte_eth_tx_burst(port->port_id, (uint16_t)to, batch->buffers, (uint16_t)count);
    ASSERT(sent <= count);
    for (uint32_t i = 0; i < sent; i++) {
        bytes += frame_bytes[i];
    }
    if (UNLIKELY(sent < count)) {
        buffers_free(batch->buffers + sent, count - sent);
    }
    port->nic.counters.tx_frames += sent;
    port->nic.counters.tx_bytes += bytes;
    port->nic.counters.tx_copied += sent;
    batch->count = 0;
    return sent;
}

/* Allocate `count` buffers, or as many as are left. */
static uint32_t buffers_alloc(struct ring_port *port, struct rte_mbuf **buffers, uint32_t count)
{
    if (LIKELY(rte_pktmbuf_alloc_bulk(port->tx_pool, buffers, count) == 0)) {
        return count;
    }
    uint32_t allocated = 0;
    while (allocated < count) {
        buffers[allocated] = rte_pktmbuf_alloc(port->tx_pool);
        if (buffers[allocated] == nullptr) {
            break;
        }
        allocated++;
    }
    port->nic.counters.tx_no_buffer += count - allocated;
    return allocated;
}

static uint32_t ring_tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count)
{
    struct ring_port *port = to_ring_port(nic);
    ASSERT(port->open);
    if (count == 0) {
        return 0;
    }
    struct rte_mbuf *buffers[TX_BURST_MAX];
    TSAN_IGNORE_BEGIN();
    uint32_t buffer_count = buffers_alloc(port, buffers, count);
    TSAN_IGNORE_END();
    uint32_t used = 0;
    uint32_t destinations[TX_BURST_MAX];
    uint32_t destination_count = 0;
    for (uint32_t i = 0; i < count && used < buffer_count; i++) {
        const struct ring_port *to = destination_find(port, sends[i].to);
        if (UNLIKELY(to == nullptr)) {
            nic->counters.tx_unknown++;
            continue;
        }
        struct rte_mbuf *buffer = buffers[used++];
        TSAN_ACQUIRE(buffer);
        frame_write(port, to, &sends[i], buffer);
        struct tx_batch *batch = &port->batches[to - port->group->ports];
        if (batch->count == 0) {
            destinations[destination_count++] = (uint32_t)(to - port->group->ports);
        }
        batch->buffers[batch->count++] = buffer;
    }
    if (UNLIKELY(used < buffer_count)) {
        buffers_free(buffers + used, buffer_count - used);
    }
    uint32_t sent = 0;
    for (uint32_t i = 0; i < destination_count; i++) {
        sent += batch_send(port, destinations[i]);
    }
    ASSERT(sent <= count);
    nic->counters.tx_dropped += count - sent;
    return sent;
}

static int ring_wait_fd(const struct nic *nic)
{
    ASSERT(nic->frame_bytes_max > 0);
    return -1; /* net_ring has neither a descriptor nor interrupts. */
}

/* ---- Open and close ---- */

/* Free the buffers in a ring before their pool is freed. */
static void ring_empty(struct rte_ring *ring)
{
    struct rte_mbuf *buffers[RX_BURST_MAX];
    uint32_t count = rte_ring_dequeue_burst(ring, (void **)buffers, RX_BURST_MAX, nullptr);
    while (count > 0) {
        rte_pktmbuf_free_bulk(buffers, count);
        count = rte_ring_dequeue_burst(ring, (void **)buffers, RX_BURST_MAX, nullptr);
    }
}

static void device_close(struct ring_port *port)
{
    char name[RTE_ETH_NAME_MAX_LEN];
    int named = rte_eth_dev_get_name_by_port(port->port_id, name);
    ASSERT(named == 0);
    (void)rte_eth_dev_stop(port->port_id);
    (void)rte_eth_dev_close(port->port_id);
    (void)rte_vdev_uninit(name);
    port->has_device = false;
}

/* Free a group, also one that was opened only in part. */
static void group_free(struct ring_group *group)
{
    for (uint32_t i = 0; i < group->count; i++) {
        if (group->ports[i].has_device) {
            device_close(&group->ports[i]);
        }
        if (group->ports[i].rx_ring != nullptr) {
            ring_empty(group->ports[i].rx_ring);
        }
    }
    for (uint32_t i = 0; i < group->count; i++) {
        rte_ring_free(group->ports[i].rx_ring);
        rte_mempool_free(group->ports[i].tx_pool);
    }
    rte_free(group);
}

static void ring_close(struct nic *nic)
{
    struct ring_port *port = to_ring_port(nic);
    struct ring_group *group = port->group;
    ASSERT(port->open);
    ASSERT(port->held_count == 0);
    port->open = false;
    /* Each port may be closed by a thread of its own. */
    if (__atomic_sub_fetch(&group->open_count, 1, __ATOMIC_ACQ_REL) == 0) {
        group_free(group);
    }
}

static const struct nic_ops ring_ops = {
    .rx_burst = ring_rx_burst,
    .rx_release = ring_rx_release,
    .tx_burst = ring_tx_burst,
    .wait_fd = ring_wait_fd,
    .close = ring_close,
};

/* Whether no endpoint before `index` has its address. */
static bool address_is_unique(const struct nic_ring_config *config, uint32_t index)
{
    for (uint32_t i = 0; i < index; i++) {
        if (nic_address_equal(config->addresses[i], config->addresses[index])) {
            return false;
        }
    }
    return true;
}

static struct nic_ring_config config_with_defaults(const struct nic_ring_config *given)
{
    struct nic_ring_config config = *given;
    config.slots = config.slots == 0 ? NIC_RING_SLOTS : config.slots;
    config.buffers = config.buffers == 0 ? NIC_BUFFERS : config.buffers;
    ASSERT(config.count > 0);
    ASSERT(config.count <= NIC_ENDPOINTS_MAX);
    ASSERT(config.frame_bytes_max >= FRAME_BYTES_MIN);
    ASSERT(config.frame_bytes_max <= FRAME_BYTES_MAX);
    ASSERT(config.slots <= NIC_RING_SLOTS_MAX);
    ASSERT((config.slots & (config.slots - 1)) == 0);
    ASSERT(config.buffers >= RING_BUFFERS_MIN);
    for (uint32_t i = 0; i < config.count; i++) {
        ASSERT(address_is_unique(&config, i));
    }
    return config;
}

static uint32_t data_room_bytes(uint32_t frame_bytes_max)
{
    return (PAYLOAD_OFFSET + frame_bytes_max + CACHE_LINE - 1) / CACHE_LINE * CACHE_LINE;
}

uint64_t nic_dpdk_ring_memory_bytes(const struct nic_ring_config *given)
{
    struct nic_ring_config config = config_with_defaults(given);
    uint64_t pool_bytes = (uint64_t)config.buffers * (data_room_bytes(config.frame_bytes_max) +
                                                      POOL_OBJECT_EXTRA + 2 * sizeof(void *));
    uint64_t ring_bytes = (uint64_t)config.slots * sizeof(void *) + 4 * PAGE_BYTES;
    uint64_t cache_bytes = (uint64_t)RTE_MAX_LCORE * sizeof(struct rte_mempool_cache);
    return config.count * (pool_bytes + ring_bytes + cache_bytes + sizeof(struct ring_port));
}

/* Write to every page of a buffer, so that the first frame in it causes no page fault. */
static void buffer_init(struct rte_mempool *pool, void *context, void *buffer, unsigned number)
{
    memset(buffer, 0, pool->elt_size);
    rte_pktmbuf_init(pool, context, buffer, number);
}

/* Create a pool of single-segment buffers. No device reads them, so they need not be contiguous in
 * IO address space (NO_IOVA_CONTIG); otherwise small pages would waste most of the memory. */
static struct rte_mempool *pool_open(const char *name, const struct nic_ring_config *config)
{
    uint32_t room_bytes = data_room_bytes(config->frame_bytes_max);
    uint32_t cache = min_u32(config->buffers / 4, POOL_CACHE_MAX);
    struct rte_mempool *pool = rte_mempool_create_empty(
        name, config->buffers, (uint32_t)sizeof(struct rte_mbuf) + room_bytes, cache,
        sizeof(struct rte_pktmbuf_pool_private), SOCKET_ID_ANY, RTE_MEMPOOL_F_NO_IOVA_CONTIG);
    if (pool == nullptr) {
        return nullptr;
    }
    struct rte_pktmbuf_pool_private own = {.mbuf_data_room_size = (uint16_t)room_bytes};
    rte_pktmbuf_pool_init(pool, &own);
    /* The sender's thread and all receivers' threads use this pool. With RTS synchronisation no
     * thread waits for one that was preempted during an operation. */
    if (rte_mempool_set_ops_byname(pool, "ring_mt_rts", nullptr) != 0 ||
        rte_mempool_populate_default(pool) < 0) {
        rte_mempool_free(pool);
        return nullptr;
    }
    rte_mempool_obj_iter(pool, buffer_init, nullptr);
    return pool;
}

/* Set up the queues and start the port, after all rings exist. Returns 0 or -errno. */
static int port_start(const struct ring_port *port)
{
    struct rte_eth_conf plain = {0};
    uint16_t tx_count = (uint16_t)port->group->count;
    int result = rte_eth_dev_configure(port->port_id, 1, tx_count, &plain);
    if (result == 0) {
        result =
            rte_eth_rx_queue_setup(port->port_id, 0, RING_DESCRIPTORS, 0, nullptr, port->tx_pool);
    }
    for (uint16_t i = 0; i < tx_count && result == 0; i++) {
        result = rte_eth_tx_queue_setup(port->port_id, i, RING_DESCRIPTORS, 0, nullptr);
    }
    return result == 0 ? rte_eth_dev_start(port->port_id) : result;
}

static int
port_memory_open(struct ring_port *port, uint32_t index, const struct nic_ring_config *config)
{
    char name[NAME_BYTES];
    (void)snprintf(name, sizeof(name), "thole%u_%u", port->group->number, index);
    port->tx_pool = pool_open(name, config);
    if (port->tx_pool == nullptr) {
        return -ENOMEM;
    }
    /* With RTS synchronisation a sender that is preempted during an enqueue does not block the
     * others. */
    port->rx_ring = rte_ring_create(name, config->slots, SOCKET_ID_ANY,
                                    RING_F_MP_RTS_ENQ | RING_F_SC_DEQ | RING_F_EXACT_SZ);
    return port->rx_ring == nullptr ? -ENOMEM : 0;
}

static int port_device_open(struct ring_port *port, uint32_t index)
{
    struct rte_ring *to[NIC_ENDPOINTS_MAX];
    for (uint32_t i = 0; i < port->group->count; i++) {
        to[i] = port->group->ports[i].rx_ring;
    }
    char name[NAME_BYTES];
    (void)snprintf(name, sizeof(name), "thole%u_%u", port->group->number, index);
    int port_id = rte_eth_from_rings(name, &port->rx_ring, 1, to, port->group->count, 0);
    if (port_id < 0) {
        return rte_errno == 0 ? -ENODEV : -rte_errno;
    }
    port->port_id = (uint16_t)port_id;
    port->has_device = true;
    return port_start(port);
}

static int group_fill(struct ring_group *group, const struct nic_ring_config *config)
{
    int result = 0;
    for (uint32_t i = 0; i < config->count && result == 0; i++) {
        struct ring_port *port = &group->ports[i];
        port->group = group;
        port->self.address = config->addresses[i];
        port->self.mac = mac_from_ipv4(ip_to_v4(config->addresses[i].ip));
        port->nic.ops = &ring_ops;
        port->nic.self = config->addresses[i];
        port->nic.frame_bytes_max = config->frame_bytes_max;
        port->open = true;
        result = port_memory_open(port, i, config);
    }
    for (uint32_t i = 0; i < config->count && result == 0; i++) {
        result = port_device_open(&group->ports[i], i);
    }
    return result;
}

int nic_dpdk_ring_open(struct nic **nics, const struct nic_ring_config *given, struct fault *fault)
{
    static uint32_t group_number; /* Only the thread that starts the ports writes it. */
    struct nic_ring_config config = config_with_defaults(given);
    uint64_t bytes = nic_dpdk_ring_memory_bytes(given);
    struct eal_arguments arguments = {.count = config.eal_argc, .values = config.eal_argv};
    struct eal_needs needs = {.memory_bytes =
                                  bytes * (config.set_count > 0 ? config.set_count : 1)};
    int result = eal_start(&needs, &arguments, fault);
    if (result != 0) {
        return result;
    }
    struct ring_group *group = rte_zmalloc(
        "ring group", sizeof(*group) + config.count * sizeof(group->ports[0]), CACHE_LINE);
    result = -ENOMEM;
    if (group != nullptr) {
        group->number = group_number++;
        group->count = config.count;
        group->open_count = config.count;
        result = group_fill(group, &config);
    }
    if (result != 0) {
        if (group != nullptr) {
            group_free(group);
        }
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot open %u ring ports (%s): they need %llu MiB of DPDK's memory, which -m "
                  "after `--` or an earlier port may have made too small. DPDK said: %s",
                  config.count, strerror(-result), (unsigned long long)(bytes >> 20) + 1,
                  eal_errors());
        return result;
    }
    for (uint32_t i = 0; i < config.count; i++) {
        nics[i] = &group->ports[i].nic;
    }
    return 0;
}

/* nic_dpdk_port.c: sending and receiving through an open Ethernet port. See nic_dpdk_port.h.
 *
 * A reply to ARP or ping goes out in the buffer of its request. A frame is copied into one buffer
 * of the queue's pool.
 */
#define _GNU_SOURCE /* DPDK's headers need it; CLOCK_MONOTONIC_COARSE. */
#include "net/bytes.h"
#include "net/dpdk/nic_dpdk_capture.h"
#include "net/dpdk/nic_dpdk_hand_over.h"

#include <errno.h>
#include <time.h>

constexpr uint64_t NS_A_SECOND = 1'000'000'000;

static struct nic_queue *to_queue(struct nic *nic)
{
    return (struct nic_queue *)(void *)nic;
}

uint64_t nic_port_coarse_now_ns(void)
{
    struct timespec now;
    int result = clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    ASSERT(result == 0);
    return (uint64_t)now.tv_sec * NS_A_SECOND + (uint64_t)now.tv_nsec;
}

/* ---- The link ---- */

void nic_queue_read_copies(struct nic_queue *queue)
{
    queue->awaits_arp = false;
    if (queue->port->kind == NIC_AF_XDP) {
        shared_nic_learn(&queue->shared_nic, &queue->endpoint, queue->now_ns);
    }
}

/* Read what the watch has found. A link that comes back may be on another segment, so announce the
 * address there. */
static void findings_read(struct nic_queue *queue)
{
    queue->check_count = atomic_load(&queue->watch.check_count);
    queue->nic.counters.rx_no_buffer = atomic_load(&queue->watch.rx_no_buffer);
    nic_queue_read_copies(queue);
    bool is_down = !atomic_load(&queue->watch.is_link_up);
    if (UNLIKELY(is_down != queue->nic.link_is_down)) {
        queue->nic.link_is_down = is_down;
        queue->nic.counters.link_losses += is_down;
        if (!is_down && queue->has_address) {
            nic_queue_send_arp(queue, ip_to_v4(queue->nic.self.ip), ip_to_v4(queue->nic.self.ip));
        }
    }
}

/* ---- VLAN tags: only the driver and the segment see them. ---- */

static void tags_add(const struct nic_queue *queue, struct rte_mbuf **buffers, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        buffers[i]->vlan_tci = queue->vlan;
        int result = rte_vlan_insert(&buffers[i]);
        ASSERT(result == 0); /* Every buffer has headroom, and this queue alone refers to it. */
    }
}

/* Remove the tags. Free the packets without a tag or with another one, and return the number of the
 * others. */
static uint32_t tags_remove(struct nic_queue *queue, struct rte_mbuf **buffers, uint32_t count)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < count; i++) {
        bool is_tagged = buffers[i]->data_len >= ETHERNET_BYTES + VLAN_TAG_BYTES &&
                         rte_vlan_strip(buffers[i]) == 0;
        if (is_tagged && (buffers[i]->vlan_tci & VLAN_ID_MASK) == queue->vlan) {
            buffers[kept++] = buffers[i];
        } else {
            queue->nic.counters.rx_not_mine++;
            rte_pktmbuf_free(buffers[i]);
        }
    }
    return kept;
}

/* Send packets and return how many the driver accepted. The others are freed. */
static uint32_t packets_send(struct nic_queue *queue, struct rte_mbuf **buffers, uint32_t count)
{
    struct capture *capture = queue->nic.capture;
    if (UNLIKELY(capture != nullptr)) {
        nic_dpdk_capture_sending(capture, buffers, count);
    }
    if (UNLIKELY(queue->vlan != 0)) {
        tags_add(queue, buffers, count);
    }
    queue_watch_count(&queue->watch.offered, count);
    atomic_store_explicit(&queue->watch.is_sending, true, memory_order_relaxed);
    driver_enter(queue->mutex);
    uint32_t sent =
        UNLIKELY(queue->is_detached)
            ? 0
            : rte_eth_tx_burst(queue->device_id, queue->queue_id, buffers, (uint16_t)count);
    vectors_clean();
    if (queue->ring.map != nullptr &&
        UNLIKELY(errno == ENOBUFS)) { /* The driver hides this error. */
        queue->nic.counters.tx_dropped += packet_ring_flush(&queue->ring);
        errno = 0;
    }
    driver_leave(queue->mutex);
    atomic_store_explicit(&queue->watch.is_sending, false, memory_order_relaxed);
    ASSERT(sent <= count);
    queue_watch_count(&queue->watch.accepted, sent);
    if (UNLIKELY(capture != nullptr)) {
        nic_dpdk_capture_sent(capture, sent);
    }
    if (UNLIKELY(sent < count)) {
        rte_pktmbuf_free_bulk(buffers + sent, count - sent);
    }
    return sent;
}

/* ---- Receive ---- */

/* Process one packet. Returns true if it carries a frame for the caller. Otherwise the packet is
 * freed, or becomes a reply in `replies`. */
static bool packet_receive(struct nic_queue *queue,
                           struct rte_mbuf *buffer,
                           struct nic_frame *frame,
                           struct rte_mbuf **replies,
                           uint32_t *reply_count)
{
    struct nic_counters *counters = &queue->nic.counters;
    /* e1000 splits a packet at a power of two, although the first buffer has room for all of it. */
    if (UNLIKELY(buffer->nb_segs != 1) && rte_pktmbuf_linearize(buffer) != 0) {
        headers_count(counters, HEADERS_LONG); /* Longer than any frame. */
        rte_pktmbuf_free(buffer);
        return false;
    }
    ASSERT(buffer->data_off + ETHERNET_PACKET_MIN <= buffer->buf_len);
    uint8_t *packet = rte_pktmbuf_mtod(buffer, uint8_t *);
    uint32_t packet_bytes = buffer->data_len;
    if (queue->is_for_clients && packet_bytes >= HEADERS_BYTES) {
        /* The endpoint accepts one UDP port at a time. It validates the packet. */
        uint16_t udp_port = (uint16_t)bytes_load16(packet + OFFSET_UDP_TO);
        queue->endpoint.self.address.port =
            udp_port >= NIC_EPHEMERAL_FIRST ? udp_port : queue->nic.self.port;
    }
    struct headers_found found;
    switch (endpoint_receive(&queue->endpoint, packet, &packet_bytes, queue->now_ns, &found)) {
    case ENDPOINT_FRAME:
        break;
    case ENDPOINT_REPLY:
        ASSERT(buffer->data_off + packet_bytes <= buffer->buf_len);
        buffer->data_len = (uint16_t)packet_bytes;
        buffer->pkt_len = packet_bytes;
        buffer->ol_flags = 0;
        replies[(*reply_count)++] = buffer;
        return false;
    case ENDPOINT_DROPPED:
        rte_pktmbuf_free(buffer);
        return false;
    }
    *frame = (struct nic_frame){
        .data = packet + HEADERS_BYTES,
        .bytes = found.payload_bytes,
        .from = found.from,
        .owner = buffer,
    };
    counters->rx_frames++;
    counters->rx_bytes += found.payload_bytes;
    return true;
}

/* Process packets, write their frames to `frames`, and return the number of those. */
static uint32_t packets_process(struct nic_queue *queue,
                                struct rte_mbuf **buffers,
                                uint32_t count,
                                struct nic_frame *frames)
{
    struct rte_mbuf *replies[RX_BURST_MAX];
    uint32_t kept = LIKELY(queue->vlan == 0) ? count : tags_remove(queue, buffers, count);
    /* Capture first: the endpoint writes replies over requests. */
    if (UNLIKELY(queue->nic.capture != nullptr)) {
        nic_dpdk_capture_received(queue->nic.capture, buffers, kept);
    }
    uint32_t frame_count = 0;
    uint32_t reply_count = 0;
    for (uint32_t i = 0; i < kept; i++) {
        frame_count +=
            packet_receive(queue, buffers[i], &frames[frame_count], replies, &reply_count);
    }
    if (UNLIKELY(reply_count > 0)) {
        (void)packets_send(queue, replies, reply_count);
    }
    return frame_count;
}

/* If most packets of a burst are no frames, there may be more behind them. The number of bursts is
 * limited, so that the caller's clock advances. */
static uint32_t
driver_receive(struct nic_queue *queue, struct nic_frame *frames, uint32_t frames_max)
{
    uint32_t count = 0;
    uint32_t wanted = frames_max;
    uint32_t received = wanted;
    for (uint32_t i = 0; i < RX_BURSTS_MAX && received == wanted && count < frames_max; i++) {
        struct rte_mbuf *buffers[RX_BURST_MAX];
        uint32_t own_count = 0;
        wanted = frames_max - count;
        if (queue->inbox == nullptr) {
            received = driver_rx_burst(queue, buffers, wanted);
            own_count = received;
        } else {
            own_count = hand_over_receive(queue, buffers, wanted, &received);
        }
        ASSERT(received <= wanted);
        if (own_count > 0) {
            count += packets_process(queue, buffers, own_count, frames + count);
        }
    }
    queue->nic.was_cut_short = received == wanted;
    return count;
}

static uint32_t
inbox_receive(struct nic_queue *queue, struct nic_frame *frames, uint32_t frames_max)
{
    uint32_t count = 0;
    uint32_t collected = 1;
    for (uint32_t i = 0; i < RX_BURSTS_MAX && collected > 0 && count < frames_max; i++) {
        struct rte_mbuf *buffers[RX_BURST_MAX];
        collected =
            hand_over_collect(queue, buffers, frames_max - count, &queue->endpoint.only_learns);
        if (collected > 0) {
            count += packets_process(queue, buffers, collected, frames + count);
        }
    }
    queue->endpoint.only_learns = false;
    queue->nic.counters.rx_handed_over += count;
    queue->nic.counters.rx_hand_over_drops =
        atomic_load_explicit(&queue->inbox->drop_count, memory_order_relaxed);
    if (count == 0 && collected == 0) {
        inbox_rest(queue->inbox);
    }
    return count;
}

/* The inbox has the older packets. But if it fills a burst, the driver's queue goes first in the
 * next one, because other queues wait for what it holds. On a link all packets pass the
 * inbox. */
static uint32_t both_receive(struct nic_queue *queue, struct nic_frame *frames, uint32_t frames_max)
{
    atomic_store_explicit(&queue->polled_ns, queue->now_ns, memory_order_relaxed);
    if (queue->reads_inbox_last || nic_kind_is_link(queue->port->kind)) {
        queue->reads_inbox_last = false;
        uint32_t count = driver_receive(queue, frames, frames_max);
        return count + inbox_receive(queue, frames + count, frames_max - count);
    }
    uint32_t count = inbox_receive(queue, frames, frames_max);
    queue->reads_inbox_last = count == frames_max;
    return count + driver_receive(queue, frames + count, frames_max - count);
}

static uint32_t port_rx_burst(struct nic *nic, struct nic_frame *frames, uint32_t frames_max)
{
    struct nic_queue *queue = to_queue(nic);
    ASSERT(queue->open);
    ASSERT(queue->held_count == 0);
    queue->now_ns = nic_port_coarse_now_ns();
    if (UNLIKELY(atomic_load_explicit(&queue->watch.check_count, memory_order_relaxed) !=
                 queue->check_count)) {
        findings_read(queue);
    }
    queue->held_count = queue->inbox == nullptr ? driver_receive(queue, frames, frames_max)
                                                : both_receive(queue, frames, frames_max);
    return queue->held_count;
}

static void port_rx_release(struct nic *nic, const struct nic_frame *frames, uint32_t count)
{
    struct nic_queue *queue = to_queue(nic);
    ASSERT(count <= queue->held_count);
    struct rte_mbuf *buffers[RX_BURST_MAX];
    for (uint32_t i = 0; i < count; i++) {
        ASSERT(frames[i].owner != nullptr);
        buffers[i] = frames[i].owner;
    }
    if (count > 0) {
        rte_pktmbuf_free_bulk(buffers, count);
    }
    queue->held_count -= count;
}

/* ---- Transmit ---- */

static struct rte_mbuf *packet_alloc(struct nic_queue *queue, uint32_t bytes)
{
    struct rte_mbuf *buffer = rte_pktmbuf_alloc(queue->pool);
    if (UNLIKELY(buffer == nullptr)) {
        queue->nic.counters.tx_no_buffer++;
        queue_watch_count(&queue->watch.offered, 1);
        if (queue->port->kind ==
            NIC_AF_XDP) { /* Its driver frees sent buffers only within a burst. */
            (void)rte_eth_tx_burst(queue->device_id, queue->queue_id, &buffer, 0);
        }
        return nullptr;
    }
    ASSERT(buffer->data_off + bytes <= buffer->buf_len);
    buffer->data_len = (uint16_t)bytes;
    buffer->pkt_len = bytes;
    return buffer;
}

void nic_queue_send_arp(struct nic_queue *queue, uint32_t sender_ipv4, uint32_t target_ipv4)
{
    struct rte_mbuf *buffer = packet_alloc(queue, ETHERNET_PACKET_MIN);
    if (buffer == nullptr) {
        return;
    }
    uint8_t *packet = rte_pktmbuf_mtod(buffer, uint8_t *);
    endpoint_request(&queue->endpoint, sender_ipv4, target_ipv4, packet);
    (void)packets_send(queue, &buffer, 1);
}

static struct rte_mbuf *
copy_build(struct nic_queue *queue, const struct nic_send *send, const struct headers_end *to)
{
    uint32_t payload_bytes = send->head_bytes + send->body_bytes;
    struct rte_mbuf *buffer = packet_alloc(queue, HEADERS_BYTES + payload_bytes);
    if (UNLIKELY(buffer == nullptr)) {
        return nullptr;
    }
    uint8_t *packet = rte_pktmbuf_mtod(buffer, uint8_t *);
    headers_build(packet, &queue->endpoint.self, to, payload_bytes);
    memcpy(packet + HEADERS_BYTES, send->head, send->head_bytes);
    if (send->body_bytes > 0) {
        memcpy(packet + HEADERS_BYTES + send->head_bytes, send->body, send->body_bytes);
    }
    return buffer;
}

/* nullptr: the frame is dropped and counted. */
static struct rte_mbuf *frame_build(struct nic_queue *queue, const struct nic_send *send)
{
    uint32_t payload_bytes = send->head_bytes + send->body_bytes;
    ASSERT(payload_bytes > 0);
    ASSERT(payload_bytes <= queue->nic.frame_bytes_max);
    struct headers_end to = {.address = send->to};
    uint32_t wanted_ipv4 = 0;
    if (UNLIKELY(queue->awaits_arp)) {
        nic_queue_read_copies(queue);
    }
    bool known = endpoint_route(&queue->endpoint, send->to, queue->now_ns, &to.mac, &wanted_ipv4);
    if (UNLIKELY(wanted_ipv4 != 0)) {
        nic_queue_send_arp(queue, ip_to_v4(queue->nic.self.ip), wanted_ipv4);
    }
    if (UNLIKELY(!known)) {
        queue->awaits_arp = queue->facts.shares_address || queue->facts.needs_steering;
        return nullptr;
    }
    return copy_build(queue, send, &to);
}

static uint32_t port_tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count)
{
    struct nic_queue *queue = to_queue(nic);
    ASSERT(queue->open);
    struct rte_mbuf *buffers[TX_BURST_MAX];
    uint32_t frame_bytes[TX_BURST_MAX]; /* The burst gives the buffers away. */
    uint32_t made = 0;
    uint32_t unmade = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct rte_mbuf *buffer = frame_build(queue, &sends[i]);
        if (buffer != nullptr) {
            frame_bytes[made] = buffer->pkt_len - HEADERS_BYTES;
            buffers[made++] = buffer;
        } else {
            unmade |= 1u << i;
        }
    }
    uint32_t sent = made > 0 ? packets_send(queue, buffers, made) : 0;
    ASSERT(sent <= made);
    for (uint32_t i = 0; i < sent; i++) {
        nic->counters.tx_bytes += frame_bytes[i];
    }
    nic->counters.tx_frames += sent;
    nic->counters.tx_copied += sent;
    if (UNLIKELY(sent < count)) {
        bool is_full = !queue->is_detached && !nic->link_is_down;
        nic->counters.tx_dropped += count - sent;
        nic->tx_refused =
            is_full ? nic_frames_before_passing(~unmade, nic_frames_between(sent, made)) : 0;
    }
    return sent;
}

static int port_wait_fd(const struct nic *nic)
{
    const struct nic_queue *queue = (const struct nic_queue *)(const void *)nic;
    return queue->inbox == nullptr ? queue->socket_fd : queue->epoll_fd;
}

static void port_close(struct nic *nic)
{
    struct nic_queue *queue = to_queue(nic);
    ASSERT(queue->open);
    ASSERT(queue->held_count == 0);
    queue->open = false;
    atomic_store(&queue->polled_ns, 0);
    if (--queue->port->open_count == 0) {
        nic_port_free(queue->port);
    }
}

const struct nic_ops nic_port_ops = {
    .rx_burst = port_rx_burst,
    .rx_release = port_rx_release,
    .tx_burst = port_tx_burst,
    .wait_fd = port_wait_fd,
    .close = port_close,
};

struct nic_port_facts nic_dpdk_port_facts(const struct nic *nic)
{
    ASSERT(nic->ops == &nic_port_ops);
    return ((const struct nic_queue *)(const void *)nic)->facts;
}

uint16_t nic_dpdk_port_destination(const struct nic_frame *frame)
{
    return (uint16_t)bytes_load16(frame->data - HEADERS_BYTES + OFFSET_UDP_TO);
}

void nic_dpdk_port_set_source(struct nic *nic, uint16_t udp_port)
{
    ASSERT(to_queue(nic)->is_for_clients);
    to_queue(nic)->endpoint.self.address.port = udp_port;
}

uint32_t nic_dpdk_port_silent_hop(struct nic *nic, uint32_t ipv4, uint64_t patience_ns)
{
    ASSERT(nic->ops == &nic_port_ops);
    return endpoint_silent_hop(&to_queue(nic)->endpoint, ipv4, patience_ns, to_queue(nic)->now_ns);
}

bool nic_dpdk_port_has_ipv6_gateway(struct nic *nic, uint32_t ipv4)
{
    const struct nic_queue *queue = to_queue(nic);
    return queue->endpoint.gateway.ipv4 == ENDPOINT_BY_ROUTES &&
           routes_lead_through_ipv6(&queue->shared_nic.routes, ipv4);
}

void nic_dpdk_port_set_unpolled(struct nic *nic, bool is_unpolled)
{
    const struct nic_queue *queue = to_queue(nic);
    if (is_unpolled) {
        atomic_fetch_or(&queue->port->unpolled, 1ull << queue->number);
    } else {
        atomic_fetch_and(&queue->port->unpolled, ~(1ull << queue->number));
    }
}

enum nic_port_failure nic_dpdk_port_failure(const struct nic *nic)
{
    ASSERT(nic->ops == &nic_port_ops);
    return atomic_load(&((const struct nic_queue *)(const void *)nic)->port->watch.failure);
}

bool nic_dpdk_port_has_link(const struct nic *nic)
{
    ASSERT(nic->ops == &nic_port_ops);
    return atomic_load(&((const struct nic_queue *)(const void *)nic)->watch.is_link_up);
}

uint32_t nic_dpdk_port_interface_queues(const struct nic *nic)
{
    ASSERT(nic->ops == &nic_port_ops);
    return atomic_load(
        &((const struct nic_queue *)(const void *)nic)->port->watch.interface_queues);
}

/* nic_dpdk_port.c: sending and receiving through an open Ethernet port. See nic_dpdk_port.h.
 *
 * All traffic uses queue 0. A reply to ARP or ping goes out in the buffer of its request. A frame
 * is copied into one buffer of the port's pool.
 */
#define _GNU_SOURCE /* DPDK's headers need it; CLOCK_MONOTONIC_COARSE. */
#include "net/dpdk/nic_dpdk_capture.h"
#include "net/dpdk/nic_dpdk_port_data.h"

#include <time.h>

#define NS_A_SECOND  1000000000ull
#define VLAN_ID_MASK 0xfffu /* The other bits of a tag are its priority. */

static struct nic_port *to_port(struct nic *nic)
{
    return (struct nic_port *)(void *)nic;
}

/* This clock is cheap, and its resolution of a few milliseconds suffices for the ages of
 * neighbours. */
static uint64_t coarse_now_ns(void)
{
    struct timespec now;
    int result = clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    ASSERT(result == 0);
    return (uint64_t)now.tv_sec * NS_A_SECOND + (uint64_t)now.tv_nsec;
}

/* ---- The link ---- */

/* Read what the watch has found. A link that comes back may be on another segment, so announce the
 * address there. */
static void findings_read(struct nic_port *port)
{
    port->check_count = atomic_load(&port->watch.check_count);
    port->nic.counters.rx_no_buffer = atomic_load(&port->watch.rx_no_buffer);
    bool is_down = !atomic_load(&port->watch.is_link_up);
    if (UNLIKELY(is_down != port->nic.link_is_down)) {
        port->nic.link_is_down = is_down;
        port->nic.counters.link_losses += is_down;
        if (!is_down && port->has_address) {
            nic_port_send_arp(port, port->nic.self.ipv4, port->nic.self.ipv4);
        }
    }
}

/* ---- VLAN tags: only the driver and the segment see them. ---- */

static void tags_add(const struct nic_port *port, struct rte_mbuf **buffers, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        buffers[i]->vlan_tci = port->vlan;
        int result = rte_vlan_insert(&buffers[i]);
        ASSERT(result == 0); /* Every buffer has headroom, and this port alone refers to it. */
    }
}

/* Remove the tags. Free the packets without a tag or with another one, and return the number of the
 * others. */
static uint32_t tags_remove(struct nic_port *port, struct rte_mbuf **buffers, uint32_t count)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < count; i++) {
        bool is_tagged = buffers[i]->data_len >= ETHERNET_BYTES + VLAN_TAG_BYTES &&
                         rte_vlan_strip(buffers[i]) == 0;
        if (is_tagged && (buffers[i]->vlan_tci & VLAN_ID_MASK) == port->vlan) {
            buffers[kept++] = buffers[i];
        } else {
            port->nic.counters.rx_not_mine++;
            rte_pktmbuf_free(buffers[i]);
        }
    }
    return kept;
}

/* Send packets and return how many the driver accepted. The others are freed. */
static uint32_t packets_send(struct nic_port *port, struct rte_mbuf **buffers, uint32_t count)
{
    struct capture *capture = port->nic.capture;
    if (UNLIKELY(capture != NULL)) {
        nic_dpdk_capture_sending(capture, buffers, count);
    }
    if (UNLIKELY(port->vlan != 0)) {
        tags_add(port, buffers, count);
    }
    port_watch_count(&port->watch.offered, count);
    atomic_store_explicit(&port->watch.is_sending, true, memory_order_relaxed);
    uint32_t sent = rte_eth_tx_burst(port->port_id, 0, buffers, (uint16_t)count);
    atomic_store_explicit(&port->watch.is_sending, false, memory_order_relaxed);
    ASSERT(sent <= count);
    port_watch_count(&port->watch.accepted, sent);
    if (UNLIKELY(capture != NULL)) {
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
static bool packet_receive(struct nic_port *port,
                           struct rte_mbuf *buffer,
                           struct nic_frame *frame,
                           struct rte_mbuf **replies,
                           uint32_t *reply_count)
{
    struct nic_counters *counters = &port->nic.counters;
    /* e1000 splits a packet at a power of two, although the first buffer has room for all of it. */
    if (UNLIKELY(buffer->nb_segs != 1) && rte_pktmbuf_linearize(buffer) != 0) {
        headers_count(counters, HEADERS_LONG); /* Longer than any frame. */
        rte_pktmbuf_free(buffer);
        return false;
    }
    ASSERT(buffer->data_off + ETHERNET_PACKET_MIN <= buffer->buf_len);
    uint8_t *packet = rte_pktmbuf_mtod(buffer, uint8_t *);
    uint32_t packet_bytes = buffer->data_len;
    struct headers_found found;
    switch (endpoint_receive(&port->endpoint, packet, &packet_bytes, port->now_ns, &found)) {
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

/* Receive one burst, append its frames to `frames` and add their number to `*count`. Returns the
 * number of packets, which may be larger. */
static uint32_t packets_receive(struct nic_port *port,
                                struct nic_frame *frames,
                                uint32_t frames_max,
                                uint32_t *count)
{
    struct rte_mbuf *buffers[RX_BURST_MAX];
    struct rte_mbuf *replies[RX_BURST_MAX];
    uint32_t received = rte_eth_rx_burst(port->port_id, 0, buffers, (uint16_t)frames_max);
    ASSERT(received <= frames_max);
    uint32_t kept = LIKELY(port->vlan == 0) ? received : tags_remove(port, buffers, received);
    /* Capture first: the endpoint writes replies over requests. */
    if (UNLIKELY(port->nic.capture != NULL)) {
        nic_dpdk_capture_received(port->nic.capture, buffers, kept);
    }
    uint32_t frame_count = 0;
    uint32_t reply_count = 0;
    for (uint32_t i = 0; i < kept; i++) {
        frame_count +=
            packet_receive(port, buffers[i], &frames[frame_count], replies, &reply_count);
    }
    if (UNLIKELY(reply_count > 0)) {
        (void)packets_send(port, replies, reply_count);
    }
    *count += frame_count;
    return received;
}

static uint32_t port_rx_burst(struct nic *nic, struct nic_frame *frames, uint32_t frames_max)
{
    struct nic_port *port = to_port(nic);
    ASSERT(port->open);
    ASSERT(port->held_count == 0);
    port->now_ns = coarse_now_ns();
    if (UNLIKELY(atomic_load_explicit(&port->watch.check_count, memory_order_relaxed) !=
                 port->check_count)) {
        findings_read(port);
    }
    uint32_t count = 0;
    uint32_t wanted = frames_max;
    uint32_t received = wanted;
    /* If most packets of a burst are no frames, there may be more behind them. The number of bursts
     * is limited, so that the caller's clock advances. */
    for (uint32_t i = 0; i < RX_BURSTS_MAX && received == wanted && count < frames_max; i++) {
        wanted = frames_max - count;
        received = packets_receive(port, frames + count, wanted, &count);
    }
    port->held_count = count;
    return count;
}

static void port_rx_release(struct nic *nic, const struct nic_frame *frames, uint32_t count)
{
    struct nic_port *port = to_port(nic);
    ASSERT(count <= port->held_count);
    struct rte_mbuf *buffers[RX_BURST_MAX];
    for (uint32_t i = 0; i < count; i++) {
        ASSERT(frames[i].owner != NULL);
        buffers[i] = frames[i].owner;
    }
    if (count > 0) {
        rte_pktmbuf_free_bulk(buffers, count);
    }
    port->held_count -= count;
}

/* ---- Transmit ---- */

static struct rte_mbuf *packet_alloc(struct nic_port *port, uint32_t bytes)
{
    struct rte_mbuf *buffer = rte_pktmbuf_alloc(port->pool);
    if (UNLIKELY(buffer == NULL)) {
        port->nic.counters.tx_no_buffer++;
        port_watch_count(&port->watch.offered, 1);
        if (port->kind == NIC_AF_XDP) { /* Its driver frees sent buffers only within a burst. */
            (void)rte_eth_tx_burst(port->port_id, 0, &buffer, 0);
        }
        return NULL;
    }
    ASSERT(buffer->data_off + bytes <= buffer->buf_len);
    buffer->data_len = (uint16_t)bytes;
    buffer->pkt_len = bytes;
    return buffer;
}

void nic_port_send_arp(struct nic_port *port, uint32_t sender_ipv4, uint32_t target_ipv4)
{
    struct rte_mbuf *buffer = packet_alloc(port, ETHERNET_PACKET_MIN);
    if (buffer == NULL) {
        return;
    }
    uint8_t *packet = rte_pktmbuf_mtod(buffer, uint8_t *);
    endpoint_request(&port->endpoint, sender_ipv4, target_ipv4, packet);
    (void)packets_send(port, &buffer, 1);
}

static struct rte_mbuf *
copy_build(struct nic_port *port, const struct nic_send *send, const struct headers_end *to)
{
    uint32_t payload_bytes = send->head_bytes + send->body_bytes;
    struct rte_mbuf *buffer = packet_alloc(port, HEADERS_BYTES + payload_bytes);
    if (UNLIKELY(buffer == NULL)) {
        return NULL;
    }
    uint8_t *packet = rte_pktmbuf_mtod(buffer, uint8_t *);
    headers_build(packet, &port->endpoint.self, to, payload_bytes);
    memcpy(packet + HEADERS_BYTES, send->head, send->head_bytes);
    if (send->body_bytes > 0) {
        memcpy(packet + HEADERS_BYTES + send->head_bytes, send->body, send->body_bytes);
    }
    return buffer;
}

/* NULL: the frame is dropped and counted. */
static struct rte_mbuf *frame_build(struct nic_port *port, const struct nic_send *send)
{
    uint32_t payload_bytes = send->head_bytes + send->body_bytes;
    ASSERT(payload_bytes > 0);
    ASSERT(payload_bytes <= port->nic.frame_bytes_max);
    struct headers_end to = {.address = send->to};
    uint32_t wanted_ipv4 = 0;
    bool known = endpoint_route(&port->endpoint, send->to, port->now_ns, &to.mac, &wanted_ipv4);
    if (UNLIKELY(wanted_ipv4 != 0)) {
        nic_port_send_arp(port, port->nic.self.ipv4, wanted_ipv4);
    }
    if (UNLIKELY(!known)) {
        return NULL;
    }
    return copy_build(port, send, &to);
}

static uint32_t port_tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count)
{
    struct nic_port *port = to_port(nic);
    ASSERT(port->open);
    struct rte_mbuf *buffers[TX_BURST_MAX];
    uint32_t frame_bytes[TX_BURST_MAX]; /* The burst gives the buffers away. */
    uint32_t made = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct rte_mbuf *buffer = frame_build(port, &sends[i]);
        if (buffer != NULL) {
            frame_bytes[made] = buffer->pkt_len - HEADERS_BYTES;
            buffers[made++] = buffer;
        }
    }
    uint32_t sent = made > 0 ? packets_send(port, buffers, made) : 0;
    ASSERT(sent <= made);
    for (uint32_t i = 0; i < sent; i++) {
        nic->counters.tx_bytes += frame_bytes[i];
    }
    nic->counters.tx_frames += sent;
    nic->counters.tx_copied += sent;
    nic->counters.tx_dropped += count - sent;
    return sent;
}

static int port_wait_fd(const struct nic *nic)
{
    return ((const struct nic_port *)(const void *)nic)->wait_fd;
}

static void port_close(struct nic *nic)
{
    struct nic_port *port = to_port(nic);
    ASSERT(port->open);
    ASSERT(port->held_count == 0);
    port->open = false;
    nic_port_free(port);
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
    return ((const struct nic_port *)(const void *)nic)->facts;
}

enum nic_port_failure nic_dpdk_port_failure(const struct nic *nic)
{
    ASSERT(nic->ops == &nic_port_ops);
    return atomic_load(&((const struct nic_port *)(const void *)nic)->watch.failure);
}

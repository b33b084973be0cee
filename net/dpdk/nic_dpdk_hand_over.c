/* nic_dpdk_hand_over.c: see nic_dpdk_hand_over.h. */
#define _GNU_SOURCE /* DPDK's headers need it. */
#include "net/dpdk/nic_dpdk_hand_over.h"

#include "engine/base/clock.h"
#include "net/bytes.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

constexpr uint32_t TO_ALL = UINT32_MAX;
constexpr uint32_t TO_ANY = UINT32_MAX - 1;

static_assert(PORT_QUEUES_MAX <= 64, "a set of queues fits into 64 bits");

/* ---- Sorting ---- */

/* The number of the packet's queue, TO_ALL or TO_ANY. The endpoint validates the packet later. */
static uint32_t destination_of(const struct nic_queue *from, const struct rte_mbuf *buffer)
{
    const struct nic_port *port = from->port;
    uint32_t tag_bytes = from->vlan != 0 ? VLAN_TAG_BYTES : 0;
    if (buffer->data_len < tag_bytes + HEADERS_BYTES) {
        return TO_ANY;
    }
    const uint8_t *packet = rte_pktmbuf_mtod_offset(buffer, const uint8_t *, tag_bytes);
    uint32_t ethertype = bytes_load16(packet + OFFSET_ETHERTYPE);
    if (ethertype == ETHERTYPE_ARP) {
        return TO_ALL;
    }
    if (ethertype != ETHERTYPE_IPV4 || packet[OFFSET_IPV4_PROTOCOL] != PROTOCOL_UDP ||
        bytes_load32(packet + OFFSET_IPV4_TO) != ip_to_v4(from->nic.self.ip)) {
        return TO_ANY;
    }
    uint32_t udp_port = bytes_load16(packet + OFFSET_UDP_TO);
    if (LIKELY(udp_port == port->udp_ports[from->number])) {
        return from->number;
    }
    if (from->is_for_clients && udp_port >= NIC_EPHEMERAL_FIRST) {
        return (udp_port - NIC_EPHEMERAL_FIRST) % port->queue_count;
    }
    for (uint32_t number = 0; number < port->queue_count; number++) {
        if (udp_port == port->udp_ports[number]) {
            return number;
        }
    }
    return TO_ANY;
}

static void packet_deliver(struct inbox *inbox, const struct rte_mbuf *buffer, bool is_copy)
{
    struct inbox_slot *slot = inbox_reserve(inbox, buffer->pkt_len);
    if (UNLIKELY(slot == nullptr)) {
        return;
    }
    const void *bytes = rte_pktmbuf_read(buffer, 0, buffer->pkt_len, slot->packet);
    ASSERT(bytes != nullptr);
    if (bytes != slot->packet) { /* The packet has one segment, and nothing was copied. */
        memcpy(slot->packet, bytes, buffer->pkt_len);
    }
    slot->is_copy = is_copy;
    inbox_publish(slot);
}

/* The thread that sorts a burst. */
struct sorter {
    uint32_t host; /* The queue that gets ARP's originals, and the packets of no queue. */
    bool is_owner; /* It polls `host`, and keeps that queue's packets. */
};

/* Returns the number of the packets that stay in `buffers`. The others are freed. */
static uint32_t packets_sort(const struct nic_queue *from,
                             struct sorter sorter,
                             struct rte_mbuf **buffers,
                             uint32_t count)
{
    const struct nic_port *port = from->port;
    uint64_t filled = 0; /* A bit for each inbox. */
    uint32_t kept = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t to = destination_of(from, buffers[i]);
        for (uint32_t number = 0; to == TO_ALL && number < port->queue_count; number++) {
            if (number != sorter.host) {
                packet_deliver(port->inboxes[number], buffers[i], true);
                filled |= 1ull << number;
            }
        }
        to = to < port->queue_count ? to : sorter.host;
        if (to == sorter.host && sorter.is_owner) {
            buffers[kept++] = buffers[i];
            continue;
        }
        packet_deliver(port->inboxes[to], buffers[i], false);
        filled |= 1ull << to;
        rte_pktmbuf_free(buffers[i]);
    }
    for (; filled != 0; filled &= filled - 1) {
        inbox_wake(port->inboxes[__builtin_ctzll(filled)]);
    }
    return kept;
}

/* A driver's queue is for one thread at a time. A thread that finds it busy receives nothing. */
static uint32_t burst_sort(struct nic_queue *queue,
                           struct sorter sorter,
                           struct rte_mbuf **buffers,
                           uint32_t buffers_max,
                           uint32_t *received)
{
    *received = 0;
    if (nic_kind_is_link(queue->port->kind)) {
        /* All threads receive from one queue. A packet that its owner kept could overtake those
         * which another thread has just put into the inbox. */
        queue = queue->port->queues[0];
        sorter.is_owner = false;
    }
    if (UNLIKELY(atomic_exchange_explicit(&queue->is_receiving, true, memory_order_acquire))) {
        return 0;
    }
    *received = driver_rx_burst(queue, buffers, buffers_max);
    uint32_t kept = packets_sort(queue, sorter, buffers, *received);
    atomic_store_explicit(&queue->is_receiving, false, memory_order_release);
    return kept;
}

/* ---- The owner ---- */

uint32_t hand_over_receive(struct nic_queue *queue,
                           struct rte_mbuf **buffers,
                           uint32_t buffers_max,
                           uint32_t *received)
{
    const struct sorter owner = {.host = queue->number, .is_owner = true};
    return burst_sort(queue, owner, buffers, buffers_max, received);
}

uint32_t hand_over_collect(struct nic_queue *queue,
                           struct rte_mbuf **buffers,
                           uint32_t buffers_max,
                           bool *are_copies)
{
    const struct inbox_slot *slot = inbox_peek(queue->inbox);
    if (slot == nullptr) {
        return 0;
    }
    *are_copies = slot->is_copy;
    uint32_t count = 0;
    while (count < buffers_max && slot != nullptr && slot->is_copy == *are_copies) {
        struct rte_mbuf *buffer = rte_pktmbuf_alloc(queue->pool);
        if (UNLIKELY(buffer == nullptr)) {
            break; /* The packet waits for the next call. */
        }
        char *packet = rte_pktmbuf_append(buffer, (uint16_t)slot->bytes);
        ASSERT(packet != nullptr); /* A slot is no larger than a buffer. */
        memcpy(packet, slot->packet, slot->bytes);
        buffers[count++] = buffer;
        inbox_pop(queue->inbox);
        slot = inbox_peek(queue->inbox);
    }
    return count;
}

/* ---- The stand-in ---- */

static uint64_t polled_ns_of(const struct nic_port *port, uint32_t number)
{
    return atomic_load_explicit(&port->queues[number]->polled_ns, memory_order_relaxed);
}

/* Empty the queues of absent owners, and return the number of their packets. The owner that polled
 * last is the most likely to reply to ARP and ping. */
static uint32_t absent_queues_sort(const struct nic_port *port, uint64_t now_ns)
{
    struct sorter stand_in = {.host = 0};
    for (uint32_t number = 1; number < port->queue_count; number++) {
        if (polled_ns_of(port, number) > polled_ns_of(port, stand_in.host)) {
            stand_in.host = number;
        }
    }
    uint32_t total = 0;
    for (uint32_t number = 0; number < port->queue_count; number++) {
        if (polled_ns_of(port, number) + PORT_ABSENT_NS <= now_ns) {
            struct rte_mbuf *buffers[RX_BURST_MAX];
            uint32_t received = 0;
            (void)burst_sort(port->queues[number], stand_in, buffers, RX_BURST_MAX, &received);
            total += received;
        }
    }
    return total;
}

static void *stand_in_run(void *context)
{
    struct nic_port *port = context;
    uint64_t busy_until_ns = 0;
    while (atomic_load(&port->has_stand_in)) {
        uint64_t now_ns = nic_port_coarse_now_ns();
        if (absent_queues_sort(port, now_ns) > 0) {
            busy_until_ns = now_ns + PORT_ABSENT_NS;
        } else {
            bool is_needed = now_ns < busy_until_ns || atomic_load(&port->unpolled) != 0;
            clock_sleep_ns(is_needed ? PORT_STAND_IN_NAP_NS : PORT_ABSENT_NS);
        }
    }
    return nullptr;
}

int hand_over_start(struct nic_port *port)
{
    atomic_store(&port->has_stand_in, true);
    int result = port_thread_start(&port->stand_in, stand_in_run, port);
    atomic_store(&port->has_stand_in, result == 0);
    return result;
}

void hand_over_stop(struct nic_port *port)
{
    if (atomic_exchange(&port->has_stand_in, false)) {
        int result = pthread_join(port->stand_in, nullptr);
        ASSERT(result == 0);
    }
}

/* ---- Open and close ---- */

static int descriptors_open(struct nic_queue *queue)
{
    struct epoll_event readable = {.events = EPOLLIN};
    queue->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    queue->epoll_fd = queue->event_fd < 0 ? -1 : epoll_create1(EPOLL_CLOEXEC);
    bool is_open = queue->epoll_fd >= 0 &&
                   epoll_ctl(queue->epoll_fd, EPOLL_CTL_ADD, queue->event_fd, &readable) == 0 &&
                   epoll_ctl(queue->epoll_fd, EPOLL_CTL_ADD, queue->socket_fd, &readable) == 0;
    return is_open ? 0 : -errno;
}

int hand_over_open(struct nic_queue *queue, void *memory, uint32_t packet_bytes_max)
{
    /* Without a socket the owner only naps, and nothing needs to wake it. */
    int result = queue->socket_fd >= 0 ? descriptors_open(queue) : 0;
    queue->inbox = memory;
    queue->port->inboxes[queue->number] = memory;
    inbox_init(queue->inbox, PORT_INBOX_SLOTS, packet_bytes_max, queue->event_fd);
    return result;
}

void hand_over_close(struct nic_queue *queue)
{
    if (queue->epoll_fd >= 0) {
        (void)close(queue->epoll_fd);
    }
    if (queue->event_fd >= 0) {
        (void)close(queue->event_fd);
    }
}

/* nic_socket_clients.c: keeps a backlog of clients away from the frames of nodes. See nic_socket.h.
 *
 * Usually one socket receives everything, because a look at a second one costs a system call.
 * During a backlog the group's program diverts the clients' datagrams to the second socket. The
 * first one is read first. Moving the clients and not the nodes keeps the nodes' frames in order.
 *
 * Source: Linux, reuseport_select_sock().
 */
#define _GNU_SOURCE /* struct mmsghdr, SO_ATTACH_REUSEPORT_CBPF */
#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "net/udp/nic_socket_internal.h"

/* A backlog has this many datagrams, or fills half of the buffer. */
constexpr uint32_t BACKLOG_DATAGRAMS = 256;
constexpr uint32_t DATAGRAM_BYTES_MIN = 768; /* About what the kernel charges for a small one. */

/* Ends the diversion. Each change compiles a program. */
constexpr uint32_t CALM_NS = 1'000'000'000;
/* A backlog counts in rx_backlogs once in this time. */
constexpr uint32_t LASTING_NS = 100'000'000;

/* A lasting backlog gets the buffer that the node empties in this time. Linux doubles it. */
constexpr uint32_t QUEUE_NS = 125'000'000;
constexpr uint32_t QUEUE_BYTES_MIN = 128u * 1024u;

/* A late datagram or a broadcast may reach the second socket at any time, and would keep the caller
 * from sleeping. So one in this many empty fills is followed by a look at it. */
constexpr uint32_t EMPTY_FILLS = 256;

static_assert(RX_BURST_MAX < 64, "diverted_slots has a bit for each slot");

static bool divert(const struct nic_socket *udp)
{
    struct filter filter;
    filter_select_clients(&filter, &udp->rx.accept, udp->clients.mark);
    const struct sock_fprog program = {.len = filter.count, .filter = filter.code};
    return setsockopt(udp->fd, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &program, sizeof program) == 0;
}

static void fill_from_second(struct nic_socket *udp, uint32_t wanted)
{
    uint32_t first = udp->rx.filled_count;
    nic_socket_rx_fill(udp, udp->facts.clients_fd, wanted);
    udp->rx.diverted_slots = (1ull << udp->rx.filled_count) - (1ull << first);
    udp->nic.counters.rx_diverted += udp->rx.filled_count - first;
}

/* The clients' datagrams in the slots, each with at least `bytes_min`. */
static uint64_t clients_bytes(const struct nic_socket *udp, uint32_t bytes_min)
{
    bytes_min = max_u32(bytes_min, DATAGRAM_BYTES_MIN);
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < udp->rx.filled_count; i++) {
        const struct mmsghdr *message = &udp->rx.messages[i];
        if (filter_is_of_client(udp->clients.mark, message->msg_hdr.msg_iov->iov_base)) {
            bytes += max_u32(message->msg_len, bytes_min);
        }
    }
    return bytes;
}

/* One bulk writer keeps a queue filled on purpose. */
static bool has_several_clients(const struct socket_rx *rx)
{
    for (uint32_t i = 1; i < rx->filled_count; i++) {
        if ((rx->diverted_slots >> (i - 1) & 3) == 3 &&
            !nic_address_equal(kernel_address_get(rx->messages[i - 1].msg_hdr.msg_name),
                               kernel_address_get(rx->messages[i].msg_hdr.msg_name))) {
            return true;
        }
    }
    return false;
}

/* A slow node needs seconds for a full buffer. Its clients would repeat each frame many times
 * before its turn, and never leave the crowd. The kernel drops their repeats at no cost for the
 * node. */
static void limit_queue(struct nic_socket *udp, uint64_t bytes)
{
    bytes = max_u64(bytes, QUEUE_BYTES_MIN);
    bool shortens = bytes < udp->facts.rx_buffer_bytes;
    if (shortens || udp->clients.is_shortened) {
        (void)nic_socket_buffer_set(udp->facts.clients_fd, SO_RCVBUFFORCE, SO_RCVBUF,
                                    shortens ? (uint32_t)bytes : udp->facts.rx_buffer_bytes);
    }
    udp->clients.is_shortened = shortens;
}

/* If the kernel lacks the memory for a program, a later fill tries again. */
static void steer(struct nic_socket *udp, bool has_backlog, bool is_drained)
{
    struct socket_clients *clients = &udp->clients;
    uint64_t now_ns = clock_now_ns();
    clients->served_bytes += clients_bytes(udp, 0);
    if (is_drained || !has_backlog || !clients->is_diverted) {
        limit_queue(udp, UINT64_MAX);
        clients->served_bytes = 0;
        clients->waiting_ns = now_ns;
    } else if (now_ns - clients->waiting_ns >= LASTING_NS && has_several_clients(&udp->rx)) {
        limit_queue(udp, clients->served_bytes * QUEUE_NS / (now_ns - clients->waiting_ns));
        clients->served_bytes = 0;
        clients->waiting_ns = now_ns;
        udp->nic.counters.rx_backlogs++;
    }
    if (has_backlog) {
        clients->backlog_ns = now_ns;
        clients->is_diverted = clients->is_diverted || divert(udp);
    } else if (udp->rx.filled_count == 0 && now_ns - clients->backlog_ns >= CALM_NS) {
        clients->is_diverted = !nic_socket_select_first(udp->fd);
        clients->has_turn = true;
    }
}

void nic_socket_clients_fill(struct nic_socket *udp, uint32_t wanted)
{
    struct socket_clients *clients = &udp->clients;
    udp->rx.diverted_slots = 0;
    if (UNLIKELY(clients->has_turn)) {
        fill_from_second(udp, wanted);
    }
    nic_socket_rx_fill(udp, udp->fd, wanted);
    if (UNLIKELY(clients->is_diverted) && !clients->has_turn) {
        fill_from_second(udp, wanted);
    }
    uint64_t bytes = clients_bytes(udp, udp->facts.rx_buffer_bytes / 2 / BACKLOG_DATAGRAMS);
    bool is_drained = udp->rx.filled_count < wanted;
    bool has_backlog = clients->backlog_bytes + bytes >= udp->facts.rx_buffer_bytes / 2;
    clients->backlog_bytes = is_drained ? 0 : clients->backlog_bytes + bytes;
    /* Clients that the nodes have kept out of this fill get the next one. */
    clients->has_turn = clients->is_diverted ? !is_drained && bytes == 0
                                             : udp->rx.filled_count == 0 &&
                                                   ++clients->empty_count % EMPTY_FILLS == 0;
    if (UNLIKELY(has_backlog || clients->is_diverted)) {
        steer(udp, has_backlog, is_drained);
    }
}

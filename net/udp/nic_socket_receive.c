/* nic_socket_receive.c: the receiving half of the UDP port. See nic_socket.h.
 *
 * A slot holds one datagram, or with UDP_GRO a run: frames of one sender and one size, of which the
 * last may be shorter. The slots can therefore hold more frames than a burst.
 */
#define _GNU_SOURCE /* recvmmsg */
#include "engine/base/min_max.h"
#include "net/capture.h"
#include "net/udp/nic_socket_internal.h"

#include <errno.h>
#include <netinet/udp.h>

constexpr uint32_t RUN_BUFFER_BYTES = 65536;
constexpr uint32_t RECEIVE_TRIES = 3; /* One receive may fail with the error of an earlier send. */

static_assert(FRAME_BYTES_MAX % CACHE_LINE == 0, "every receive buffer starts on a cache line");

struct socket_slot {
    /* For SO_RXQ_OVFL, UDP_GRO and IP_PKTINFO; aligned like struct cmsghdr. */
    alignas(size_t) uint8_t
        control[CMSG_SPACE(sizeof(uint32_t)) + CMSG_SPACE(sizeof(int)) + SOURCE_CONTROL_BYTES];
    struct iovec buffer;
    union kernel_address name;
    uint32_t frame_bytes; /* Of all frames but the last. */
};

static uint32_t slot_count(uint32_t run_buffers)
{
    ASSERT(run_buffers <= RX_BURST_MAX);
    return run_buffers == 0 ? RX_BURST_MAX : run_buffers;
}

static uint32_t buffer_bytes(uint32_t run_buffers)
{
    return run_buffers == 0 ? FRAME_BYTES_MAX : RUN_BUFFER_BYTES;
}

uint64_t nic_socket_rx_memory_bytes(uint32_t run_buffers)
{
    uint64_t each = sizeof(struct mmsghdr) + sizeof(struct socket_slot) + buffer_bytes(run_buffers);
    return slot_count(run_buffers) * each + 2 * CACHE_LINE; /* For alignment. */
}

/* Prepare a slot for the next recvmmsg(), which overwrites these lengths. */
static void slot_reset(struct socket_rx *rx, uint32_t number)
{
    rx->messages[number].msg_hdr.msg_namelen = sizeof(rx->slots->name);
    rx->messages[number].msg_hdr.msg_controllen = sizeof(rx->slots->control);
}

void nic_socket_rx_init(struct nic_socket *udp,
                        struct mem *mem,
                        const struct nic_socket_config *config)
{
    uint32_t count = slot_count(config->run_buffers);
    uint32_t bytes = buffer_bytes(config->run_buffers);
    struct socket_rx *rx = &udp->rx;
    *rx = (struct socket_rx){.accept = config->accept, .slot_count = count};
    rx->messages = mem_alloc(mem, "socket messages", count, sizeof(*rx->messages), CACHE_LINE);
    rx->slots = mem_alloc(mem, "socket slots", count, sizeof(*rx->slots), alignof(size_t));
    uint8_t *buffers = mem_alloc(mem, "socket receive buffers", count, bytes, CACHE_LINE);
    for (uint32_t i = 0; i < count; i++) {
        struct socket_slot *slot = &rx->slots[i];
        slot->buffer = (struct iovec){buffers + (size_t)i * bytes, bytes};
        rx->messages[i].msg_hdr = (struct msghdr){
            .msg_name = &slot->name,
            .msg_iov = &slot->buffer,
            .msg_iovlen = 1,
            .msg_control = slot->control,
        };
        slot_reset(rx, i);
    }
    rx->takes_runs = config->run_buffers > 0;
    if (rx->takes_runs) { /* A kernel that refuses this delivers single datagrams. */
        int on = 1;
        (void)setsockopt(udp->fd, SOL_UDP, UDP_GRO, &on, sizeof(on));
    }
}

/* `drops` is the kernel's count of dropped datagrams. It comes with each one once it is not 0. */
static void drops_count(struct nic_socket *udp, bool is_diverted, uint32_t drops)
{
    bool is_filtered = udp->rx.accept.word_count > 0 && !is_diverted;
    uint32_t more = drops - udp->rx.kernel_drops[is_diverted];
    udp->nic.counters.rx_no_buffer += is_filtered ? 0 : more;
    udp->nic.counters.rx_kernel_drops += is_filtered ? more : 0;
    udp->rx.kernel_drops[is_diverted] = drops;
}

/* Read the sender and the control messages of a filled slot, and set its frame_bytes. False: the
 * sender cannot get a reply. The kernel would send one for `::` to its own loopback. */
static bool slot_inspect(struct nic_socket *udp, uint32_t number)
{
    struct msghdr *message = &udp->rx.messages[number].msg_hdr;
    struct socket_slot *slot = &udp->rx.slots[number];
    slot->frame_bytes = udp->rx.messages[number].msg_len;
    udp->rx.from = kernel_address_get(&slot->name);
    for (struct cmsghdr *control = CMSG_FIRSTHDR(message); control != nullptr;
         control = CMSG_NXTHDR(message, control)) {
        uint32_t value;
        if (control->cmsg_level == SOL_SOCKET && control->cmsg_type == SO_RXQ_OVFL) {
            memcpy(&value, CMSG_DATA(control), sizeof(value));
            drops_count(udp, (udp->rx.diverted_slots >> number & 1) != 0, value);
        } else if (control->cmsg_level == SOL_UDP && control->cmsg_type == UDP_GRO) {
            memcpy(&value, CMSG_DATA(control), sizeof(value));
            slot->frame_bytes = value > 0 ? value : slot->frame_bytes;
        } else if (control->cmsg_level == IPPROTO_IP && control->cmsg_type == IP_PKTINFO) {
            struct in_pktinfo arrival;
            memcpy(&arrival, CMSG_DATA(control), sizeof(arrival));
            sources_set(&udp->sources->table, udp->rx.from,
                        ip_from_v4(ntohl(arrival.ipi_spec_dst.s_addr)));
        } else if (control->cmsg_level == IPPROTO_IPV6 && control->cmsg_type == IPV6_PKTINFO) {
            struct in6_pktinfo arrival;
            memcpy(&arrival, CMSG_DATA(control), sizeof(arrival));
            const struct ip_address own = kernel_ipv6_get(&arrival.ipi6_addr);
            sources_set(&udp->sources->table, udp->rx.from, ip_is_host(own) ? own : IP_NONE);
        }
    }
    return LIKELY(udp->family == AF_INET) ? slot->name.v4.sin_addr.s_addr != INADDR_ANY
                                          : ip_is_host(udp->rx.from.ip);
}

void nic_socket_rx_fill(struct nic_socket *udp, int fd, uint32_t wanted)
{
    struct socket_rx *rx = &udp->rx;
    uint32_t count = wanted - rx->filled_count;
    for (uint32_t try = 0; try < RECEIVE_TRIES && count > 0; try++) {
        int received = recvmmsg(fd, rx->messages + rx->filled_count, count, MSG_DONTWAIT, nullptr);
        ASSERT(received <= (int)count);
        if (LIKELY(received >= 0)) {
            rx->filled_count += (uint32_t)received;
            return;
        }
        if (LIKELY(errno == EAGAIN || errno == EWOULDBLOCK)) {
            return;
        }
        ASSERT(errno != EBADF);
        ASSERT(errno != EFAULT);
        if (errno != EINTR) {
            udp->nic.counters.tx_unknown++;
        }
    }
}

/* Describe the next frame of the slots and move past it. Returns false if it is invalid, and counts
 * it. */
static bool frame_take(struct nic_socket *udp, struct nic_frame *frame)
{
    struct socket_rx *rx = &udp->rx;
    struct nic_counters *counters = &udp->nic.counters;
    struct socket_slot *slot = &rx->slots[rx->next_slot];
    const struct mmsghdr *message = &rx->messages[rx->next_slot];
    uint32_t offset = rx->next_offset;
    if (offset == 0 && UNLIKELY(!slot_inspect(udp, rx->next_slot))) {
        counters->rx_unwanted++;
        slot_reset(rx, rx->next_slot++);
        return false;
    }
    ASSERT(message->msg_len <= slot->buffer.iov_len);
    uint32_t left = message->msg_len - offset;
    *frame = (struct nic_frame){
        .data = (const uint8_t *)slot->buffer.iov_base + offset,
        .bytes = min_u32(left, slot->frame_bytes),
        .from = rx->from,
        .owner = slot,
    };
    bool is_last = frame->bytes == left;
    bool is_truncated = is_last && (message->msg_hdr.msg_flags & MSG_TRUNC) != 0;
    rx->next_offset = is_last ? 0 : offset + frame->bytes;
    if (is_last) {
        slot_reset(rx, rx->next_slot++);
    }
    if (UNLIKELY(is_truncated || frame->bytes > FRAME_BYTES_MAX)) {
        counters->rx_long++;
        return false;
    }
    if (UNLIKELY(frame->bytes == 0)) {
        counters->rx_short++;
        return false;
    }
    /* The kernel's filter judges a run as one datagram, so it has seen only the first frame. */
    bool is_joined = offset > 0 || !is_last;
    if (is_joined && UNLIKELY(!nic_accepts(&rx->accept, frame->data, frame->bytes))) {
        counters->rx_unwanted++;
        return false;
    }
    counters->rx_frames++;
    counters->rx_bytes += frame->bytes;
    counters->rx_joined += is_joined;
    return true;
}

uint32_t nic_socket_rx_burst(struct nic *nic, struct nic_frame *frames, uint32_t frames_max)
{
    struct nic_socket *udp = to_nic_socket(nic);
    struct socket_rx *rx = &udp->rx;
    ASSERT(udp->open);
    ASSERT(rx->held_count == 0);
    ASSERT(frames_max <= RX_BURST_MAX);
    if (!nic->has_more_frames) {
        ASSERT(rx->next_offset == 0);
        uint32_t wanted = min_u32(frames_max, rx->slot_count);
        rx->filled_count = 0;
        if (udp->facts.clients_fd >= 0) {
            nic_socket_clients_fill(udp, wanted);
        } else {
            nic_socket_rx_fill(udp, udp->fd, wanted);
        }
        nic->was_drained = rx->filled_count < wanted;
        nic->was_cut_short = !nic->was_drained;
        rx->next_slot = 0;
    }
    uint32_t count = 0;
    while (count < frames_max && rx->next_slot < rx->filled_count) {
        count += frame_take(udp, &frames[count]);
    }
    nic->has_more_frames = rx->next_slot < rx->filled_count;
    rx->held_count = count;
    if (UNLIKELY(nic->capture != nullptr) && count > 0) {
        nic->capture->received(nic->capture, nic, frames, count);
    }
    return count;
}

void nic_socket_rx_release(struct nic *nic, const struct nic_frame *frames, uint32_t count)
{
    struct socket_rx *rx = &to_nic_socket(nic)->rx;
    ASSERT(count <= rx->held_count);
    for (uint32_t i = 0; i < count; i++) {
        ASSERT(frames[i].owner != nullptr);
    }
    rx->held_count -= count;
}

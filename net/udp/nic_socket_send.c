/* nic_socket_send.c: the sending half of the UDP port. See nic_socket.h.
 *
 * A burst becomes a list of messages, each one frame or a run (UDP_SEGMENT). The socket is not
 * connected and does not ask for ICMP errors (IP_RECVERR), so an unreachable peer does not stop a
 * burst to the others. If the kernel reports such an error anyway, it counts as tx_unknown and
 * costs at most one message.
 */
#define _GNU_SOURCE /* sendmmsg */
#include "net/capture.h"
#include "net/udp/nic_socket_internal.h"

#include <errno.h>
#include <netinet/udp.h>

/* The kernel builds one IPv4 packet first. */
constexpr uint32_t RUN_BYTES_MAX = 65535u - PACKET_HEAD_BYTES;
constexpr uint32_t COPY_BYTES_MAX = 1500;
constexpr int SEND_FLAGS = MSG_DONTWAIT | MSG_NOSIGNAL;

static_assert(FRAME_BYTES_MAX <= RUN_BYTES_MAX, "one IPv4 datagram holds a frame");
static_assert(TX_BURST_MAX <= 64, "every kernel with UDP_SEGMENT accepts 64 frames in a run");

/* The progress of one burst. */
struct burst {
    const struct nic_send *sends;
    uint32_t count;
    uint32_t done; /* Frames that were sent or dropped. */
    uint32_t sent;
};

void nic_socket_tx_init(struct nic_socket *udp)
{
    /* A kernel without the option would ignore the control message and send one long datagram. */
    int no_default_size = 0;
    udp->tx.can_join =
        setsockopt(udp->fd, SOL_UDP, UDP_SEGMENT, &no_default_size, sizeof(no_default_size)) == 0;
    for (uint32_t i = 0; i < TX_BURST_MAX; i++) {
        udp->tx.names[i].any.sa_family = (sa_family_t)udp->family;
        udp->tx.messages[i].msg_hdr = (struct msghdr){
            .msg_name = &udp->tx.names[i],
            .msg_namelen = kernel_address_bytes(udp->family),
            .msg_control = udp->tx.controls[i],
        };
    }
}

/* ---- From frames to messages ---- */

static uint32_t frame_bytes(const struct nic_send *send)
{
    return send->head_bytes + send->body_bytes;
}

/* Frames without a body are votes, acknowledgements and replies. Their senders cannot tell a repeat
 * from a first attempt, so on a path that loses runs they could be lost for ever. */
static bool may_join(const struct nic_send *send)
{
    return send->body_bytes > 0 && !send->is_repeat && !send->goes_alone;
}

/* How many of the first `count` frames can form a run; at least 1. */
static uint32_t run_length(const struct nic_send *sends, uint32_t count)
{
    if (!may_join(&sends[0])) {
        return 1;
    }
    uint32_t each_bytes = frame_bytes(&sends[0]);
    uint32_t length = 1;
    while (length < count && frame_bytes(&sends[length - 1]) == each_bytes) {
        const struct nic_send *next = &sends[length];
        if (!may_join(next) || !nic_address_equal(next->to, sends[0].to) ||
            frame_bytes(next) > each_bytes ||
            length * each_bytes + frame_bytes(next) > RUN_BYTES_MAX) {
            break;
        }
        length++;
    }
    return length;
}

static void parts_write(struct nic_socket *udp, const struct nic_send *sends, uint32_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct nic_send *send = &sends[i];
        ASSERT(send->head_bytes > 0);
        ASSERT(frame_bytes(send) <= udp->nic.frame_bytes_max);
        ASSERT(send->body != nullptr || send->body_bytes == 0);
        /* The kernel only reads these; struct iovec has no const. */
        udp->tx.parts[2 * i] = (struct iovec){(void *)(uintptr_t)send->head, send->head_bytes};
        udp->tx.parts[2 * i + 1] = (struct iovec){(void *)(uintptr_t)send->body, send->body_bytes};
    }
}

/* Make message `number` the single frame sends[first]. The kernel refuses the message if the socket
 * cannot reach its destination. */
static inline void
message_write(struct nic_socket *udp, uint32_t number, const struct nic_send *sends, size_t first)
{
    union kernel_address *name = &udp->tx.names[number];
    struct msghdr *message = &udp->tx.messages[number].msg_hdr;
    message->msg_iov = &udp->tx.parts[2 * first];
    message->msg_iovlen = 2;
    message->msg_controllen = 0;
    const struct nic_address to = sends[first].to;
    if (LIKELY(udp->family == AF_INET && !ip_is_v6(to.ip))) {
        name->v4.sin_port = htons(to.port);
        name->v4.sin_addr.s_addr = htonl(ip_to_v4(to.ip));
    } else {
        kernel_address_set(name, udp->family, to);
    }
}

/* Extend message `number` to a run of `length` frames. */
static void message_join(struct socket_tx *tx, uint32_t number, uint32_t length)
{
    struct msghdr *message = &tx->messages[number].msg_hdr;
    uint16_t each_bytes = (uint16_t)(message->msg_iov[0].iov_len + message->msg_iov[1].iov_len);
    message->msg_iovlen = 2 * (size_t)length;
    message->msg_controllen = SEGMENT_CONTROL_BYTES;
    struct cmsghdr *control = (void *)tx->controls[number];
    control->cmsg_len = CMSG_LEN(sizeof(each_bytes));
    control->cmsg_level = SOL_UDP;
    control->cmsg_type = UDP_SEGMENT;
    memcpy(CMSG_DATA(control), &each_bytes, sizeof(each_bytes));
}

static uint32_t message_frames(const struct mmsghdr *message)
{
    return (uint32_t)message->msg_hdr.msg_iovlen / 2;
}

/* Set or replace the source address of a message. The kernel chooses one for IP_NONE, and for an
 * address of another family than the destination's. */
static void
message_set_source(struct nic_socket *udp, struct mmsghdr *message, struct ip_address host)
{
    size_t number = (size_t)(message - udp->tx.messages);
    const union kernel_address *name = &udp->tx.names[number];
    uint8_t *controls = udp->sources->controls[number];
    size_t offset = message_frames(message) > 1 ? SEGMENT_CONTROL_BYTES : 0;
    memcpy(controls, udp->tx.controls[number], offset);
    message->msg_hdr.msg_control = controls;
    struct cmsghdr *control = (void *)(controls + offset);
    if (UNLIKELY(udp->family == AF_INET6 && !IN6_IS_ADDR_V4MAPPED(&name->v6.sin6_addr))) {
        const struct in6_pktinfo source = {kernel_ipv6_of(ip_is_v6(host) ? host : IP_V6_ANY)};
        message->msg_hdr.msg_controllen = offset + CMSG_SPACE(sizeof(source));
        *control = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof(source)),
                                    .cmsg_level = IPPROTO_IPV6,
                                    .cmsg_type = IPV6_PKTINFO};
        memcpy(CMSG_DATA(control), &source, sizeof(source));
        return;
    }
    const struct in_pktinfo source = {.ipi_spec_dst.s_addr = htonl(ip_to_v4(host))};
    message->msg_hdr.msg_controllen = offset + CMSG_SPACE(sizeof(source));
    *control = (struct cmsghdr){
        .cmsg_len = CMSG_LEN(sizeof(source)), .cmsg_level = IPPROTO_IP, .cmsg_type = IP_PKTINFO};
    memcpy(CMSG_DATA(control), &source, sizeof(source));
}

/* Returns the number of messages. */
static uint32_t messages_write(struct nic_socket *udp, const struct nic_send *sends, uint32_t count)
{
    struct socket_tx *tx = &udp->tx;
    uint32_t messages = 0;
    for (uint32_t at = 0; at < count;) {
        if (UNLIKELY(sends[at].is_repeat)) {
            udp->nic.counters.tx_join_pauses += joining_repeat(&tx->joining, sends[at].to);
        }
        uint32_t length = tx->can_join ? run_length(sends + at, count - at) : 1;
        if (length > 1 && joining_allows(&tx->joining, sends[at].to, length)) {
            message_write(udp, messages, sends, at);
            message_join(tx, messages++, length);
        } else {
            for (uint32_t i = 0; i < length; i++) {
                message_write(udp, messages++, sends, at + i);
            }
        }
        at += length;
    }
    return messages;
}

/* ---- Sending ---- */

/* The kernel accepted the next `length` frames as one message. */
static void note_sent(struct nic *nic, struct burst *burst, uint32_t length)
{
    const struct nic_send *sends = burst->sends + burst->done;
    if (UNLIKELY(nic->capture != nullptr)) {
        nic->capture->sent(nic->capture, nic, sends, length);
    }
    if (UNLIKELY(nic->send_error.number != 0) && nic_address_equal(nic->send_error.to, sends->to)) {
        nic->send_error.number = 0;
    }
    for (uint32_t i = 0; i < length; i++) {
        nic->counters.tx_bytes += frame_bytes(&sends[i]);
    }
    nic->counters.tx_joined += length > 1 ? length : 0;
    burst->sent += length;
    burst->done += length;
}

/* The kernel rejected the next `length` frames. Without buffers it would reject the others too, so
 * that ends the burst. */
static void note_dropped(struct nic *nic, struct burst *burst, uint32_t length, int error)
{
    ASSERT(error != EBADF);
    ASSERT(error != EFAULT);
    if (error == EAGAIN || error == EWOULDBLOCK || error == ENOBUFS || error == ENOMEM) {
        nic->counters.tx_no_buffer += burst->count - burst->done;
        nic->refuses_for_buffers = true;
        nic->tx_refused = nic_frames_between(burst->done, burst->count);
        burst->done = burst->count;
        return;
    }
    if (error != EMSGSIZE && error != EINTR) {
        const struct nic_address to = burst->sends[burst->done].to;
        nic->counters.tx_unknown += length;
        if (to.port != 0) { /* Otherwise its host was not found. */
            bool is_of_family = to_nic_socket(nic)->family == AF_INET6 || !ip_is_v6(to.ip);
            nic->send_error = (struct nic_send_error){is_of_family ? error : EAFNOSUPPORT, to};
        }
    }
    burst->done += length;
}

/* Returns like sendmmsg(). The kernel refuses a source that the machine does not have, such as the
 * address of its NAT. It then chooses the source for that destination, until a frame comes from
 * there. */
static int send_with_sources(struct nic_socket *udp, struct mmsghdr *messages, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct nic_address to = kernel_address_get(messages[i].msg_hdr.msg_name);
        message_set_source(udp, &messages[i], sources_get(&udp->sources->table, to));
    }
    int accepted = sendmmsg(udp->sender.fd, messages, count, SEND_FLAGS);
    if (LIKELY(accepted >= 0) || (errno != ENETUNREACH && errno != EINVAL)) {
        return accepted;
    }
    message_set_source(udp, messages, IP_NONE);
    accepted = sendmmsg(udp->sender.fd, messages, 1, SEND_FLAGS);
    if (accepted == 1) {
        sources_set(&udp->sources->table, kernel_address_get(messages->msg_hdr.msg_name), IP_NONE);
    }
    return accepted;
}

/* Returns like sendmmsg(). The kernel takes longer to fetch a message and its list of parts than
 * this function takes to copy a short frame. So such a frame, if it is alone, uses sendto(). */
static int kernel_send(struct nic_socket *udp, struct mmsghdr *messages, uint32_t count)
{
    if (udp->sources != nullptr) {
        return send_with_sources(udp, messages, count);
    }
    int fd = udp->sender.fd;
    const struct msghdr *first = &messages->msg_hdr;
    const struct iovec *head = &first->msg_iov[0];
    const struct iovec *body = &first->msg_iov[1];
    size_t bytes = head->iov_len + body->iov_len;
    if (count > 1 || message_frames(messages) > 1 || bytes > COPY_BYTES_MAX) {
        return sendmmsg(fd, messages, count, SEND_FLAGS);
    }
    uint8_t frame[COPY_BYTES_MAX];
    memcpy(frame, head->iov_base, head->iov_len);
    if (body->iov_len > 0) {
        memcpy(frame + head->iov_len, body->iov_base, body->iov_len);
    }
    const struct sockaddr *to = first->msg_name;
    return sendto(fd, frame, bytes, SEND_FLAGS, to, first->msg_namelen) < 0 ? -1 : 1;
}

/* Returns like sendmmsg(). */
static int messages_send(struct nic_socket *udp, struct mmsghdr *messages, uint32_t count)
{
    int accepted = kernel_send(udp, messages, count);
    if (LIKELY(accepted >= 0) || errno != EAGAIN) {
        return accepted;
    }
    if (nic_socket_sender_replace(udp)) {
        return kernel_send(udp, messages, count);
    }
    errno = EAGAIN;
    return -1;
}

/* Send the frames of a refused run one by one. If all pass, the kernel objects to joining: the
 * device cannot compute checksums, for example. Otherwise it objects to their size or address. */
static void send_singly(struct nic_socket *udp, struct burst *burst, uint32_t number)
{
    struct socket_tx *tx = &udp->tx;
    uint32_t length = message_frames(&tx->messages[number]);
    struct burst before = *burst;
    while (burst->done < before.done + length) {
        message_write(udp, number, burst->sends, burst->done);
        if (messages_send(udp, &tx->messages[number], 1) == 1) {
            note_sent(&udp->nic, burst, 1);
        } else {
            note_dropped(&udp->nic, burst, 1, errno);
        }
    }
    if (burst->sent == before.sent + length) {
        joining_refused(&tx->joining, burst->sends[before.done].to);
        udp->nic.counters.tx_join_refusals++;
    }
}

uint32_t nic_socket_tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count)
{
    struct nic_socket *udp = to_nic_socket(nic);
    ASSERT(udp->open);
    ASSERT(count <= TX_BURST_MAX);
    nic->tx_refused = 0;
    parts_write(udp, sends, count);
    struct mmsghdr *messages = udp->tx.messages;
    uint32_t message_count = messages_write(udp, sends, count);
    struct burst burst = {.sends = sends, .count = count};
    uint32_t at = 0;
    while (burst.done < count) { /* Each round sends or drops at least one message. */
        ASSERT(at < message_count);
        int accepted = messages_send(udp, messages + at, message_count - at);
        ASSERT(accepted <= (int)(message_count - at));
        if (LIKELY(accepted > 0)) {
            for (int i = 0; i < accepted; i++) {
                note_sent(nic, &burst, message_frames(&messages[at++]));
            }
            continue;
        }
        int error = errno;
        uint32_t length = message_frames(&messages[at]);
        if (length > 1 && (error == EIO || error == EINVAL || error == EMSGSIZE)) {
            send_singly(udp, &burst, at);
        } else {
            note_dropped(nic, &burst, length, error);
        }
        at++;
    }
    nic->counters.tx_frames += burst.sent;
    nic->counters.tx_dropped += count - burst.sent;
    return burst.sent;
}

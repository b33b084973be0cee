/* nic_socket_sender.c: the socket through which the UDP port sends. See nic_socket.h.
 *
 * Linux keeps packets for an address that does not answer for 3 s, and charges them to the
 * socket that sent them. With the default sysctls two such addresses fill a send buffer, and the
 * socket then refuses frames to all destinations. No call takes those packets back. So the port
 * leaves a full socket behind, and sends through a new one with the same address. The kernel
 * bounds what the old sockets hold, by unres_qlen_bytes for each address.
 *
 * The first socket stays open and receives: the sockets form a group (SO_REUSEPORT) whose program
 * never selects one that only sends. This file must not know which destinations are alive.
 */
#define _GNU_SOURCE /* struct mmsghdr, SO_REUSEPORT */
#include "engine/base/clock.h"
#include "net/kernel/neighbour_table.h"
#include "net/udp/nic_socket_internal.h"

#include <asm/socket.h> /* SO_NETNS_COOKIE, which musl does not define. */
#include <linux/filter.h>
#include <linux/sockios.h>
#include <netinet/udp.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* A link that is merely busy refuses frames in every burst, so the port looks for another cause
 * only this often. A link of 2 Mbit/s sends a frame in this time. */
constexpr uint32_t EXAMINE_INTERVAL_NS = 10'000'000;

static bool option_set(int fd, int level, int option, int value)
{
    return setsockopt(fd, level, option, &value, sizeof value) == 0;
}

bool nic_socket_select_first(int fd)
{
    struct sock_filter select_first = BPF_STMT(BPF_RET | BPF_K, 0);
    const struct sock_fprog program = {.len = 1, .filter = &select_first};
    return setsockopt(fd, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &program, sizeof program) == 0;
}

bool nic_socket_sender_prepare(int fd)
{
    if (!option_set(fd, SOL_SOCKET, SO_REUSEPORT, 1)) {
        return false;
    }
    bool is_attached = nic_socket_select_first(fd);
    /* The group stays. Without the option, bind() still refuses a port that is in use. */
    bool is_exclusive = option_set(fd, SOL_SOCKET, SO_REUSEPORT, 0);
    ASSERT(is_exclusive);
    return is_attached;
}

/* Returns 0 before Linux 5.14. */
static uint64_t namespace_of(int fd)
{
    uint64_t cookie = 0;
    socklen_t bytes = sizeof cookie;
    (void)getsockopt(fd, SOL_SOCKET, SO_NETNS_COOKIE, &cookie, &bytes);
    return cookie;
}

bool nic_socket_forbid_fragments(int fd, int family)
{
    return option_set(fd, IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_PROBE) &&
           (family == AF_INET ||
            (option_set(fd, IPPROTO_IPV6, IPV6_MTU_DISCOVER, IPV6_PMTUDISC_PROBE) &&
             option_set(fd, IPPROTO_IPV6, IPV6_DONTFRAG, 1)));
}

int nic_socket_join(int first_fd, struct nic_address self, bool takes_runs)
{
    int fd = kernel_socket(kernel_family(self.ip), SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        return -1;
    }
    if (takes_runs) { /* The kernel asks any socket of the group whether to join frames. */
        (void)option_set(fd, SOL_UDP, UDP_GRO, 1);
    }
    bool is_bound = namespace_of(fd) == namespace_of(first_fd) && /* The thread may have moved. */
                    nic_socket_forbid_fragments(fd, kernel_family(self.ip)) &&
                    option_set(fd, SOL_SOCKET, SO_REUSEPORT, 1) &&
                    option_set(first_fd, SOL_SOCKET, SO_REUSEPORT, 1) && kernel_bind(fd, self) == 0;
    if (!is_bound) {
        (void)close(fd);
        return -1;
    }
    return fd;
}

void nic_socket_sender_close(struct nic_socket *udp)
{
    if (udp->sender.fd != udp->fd) {
        (void)close(udp->sender.fd);
        udp->sender.fd = udp->fd;
    }
}

bool nic_socket_sender_replace(struct nic_socket *udp)
{
    struct socket_sender *sender = &udp->sender;
    uint64_t now_ns = clock_now_ns();
    if (!sender->is_replaceable || now_ns < sender->examine_ns) {
        return false;
    }
    /* Behind a busy link a new socket would only lengthen the queue. But such a socket drains. One
     * that does not waits for a neighbour that the table lacks, such as the far end of a tunnel. */
    int queued_bytes = sender->examined_queued_bytes;
    (void)ioctl(sender->fd, SIOCOUTQ, &queued_bytes);
    bool drains = udp->nic.counters.tx_bytes != sender->examined_tx_bytes ||
                  queued_bytes < sender->examined_queued_bytes;
    if (!drains || !neighbour_table_is_resolved(udp->family)) {
        nic_socket_sender_close(udp); /* First, for a process that has no descriptor to spare. */
        int fd = nic_socket_join(udp->fd, udp->nic.self, udp->rx.takes_runs);
        if (fd >= 0) {
            (void)nic_socket_buffer_set(fd, SO_SNDBUFFORCE, SO_SNDBUF, udp->facts.tx_buffer_bytes);
            sender->fd = fd;
            return true;
        }
    }
    sender->examine_ns = now_ns + EXAMINE_INTERVAL_NS;
    sender->examined_tx_bytes = udp->nic.counters.tx_bytes;
    sender->examined_queued_bytes = queued_bytes;
    return false;
}

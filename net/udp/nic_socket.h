/* nic_socket.h: a port over a kernel UDP socket. It needs no DPDK, privilege or device.
 *
 * A burst takes one system call. The socket never sends IP fragments: frame_bytes_max
 * follows the MTU. It receives frames of up to FRAME_BYTES_MAX, because the route of a peer may
 * have a larger MTU.
 *
 * Adjacent frames of a burst that have a body, one destination and one size form a run, whose last
 * frame may be shorter. A run passes through the kernel as one packet (UDP_SEGMENT), and is still
 * one datagram for each frame on the wire. Where the kernel refuses runs or the path loses them,
 * the frames go singly: see joining.h. With `run_buffers` the port also receives runs (UDP_GRO).
 *
 * Frames that wait in the kernel for dead machines do not keep frames from other destinations: see
 * nic_socket_sender.c. For that, a burst may open a second descriptor.
 *
 * A backlog of clients can get a queue of its own: see nic_socket_clients.c. A burst then takes up
 * to two system calls, and what that queue drops counts as rx_no_buffer.
 *
 * Counters: rx_long and rx_short count datagrams of an invalid size. rx_no_buffer counts datagrams
 * that the kernel dropped because the buffer was full; the kernel reports them with the next frame.
 * With `accept` it reports one sum of these and the unwanted ones, which counts as rx_kernel_drops.
 * The kernel may count a dropped run as one datagram. rx_unwanted includes the frames of a sender
 * that cannot get a reply, such as one with a link-local address.
 * tx_no_buffer counts frames for which the kernel had no buffer, and tx_unknown frames without a
 * route or that were refused. tx_dropped counts all frames that were not sent, also those that
 * exceed the MTU of their interface.
 */
#ifndef NET_UDP_NIC_SOCKET_H
#define NET_UDP_NIC_SOCKET_H

#include "engine/base/fault.h"
#include "engine/base/mem.h"
#include "net/nic.h"

struct filter_clients;

struct nic_socket_config {
    /* IP_V6_ANY: all addresses of this machine. IP_NONE: the same, but only those of IPv4 if no
     * peer has IPv6. Port 0: the kernel chooses. */
    struct nic_address bind;
    /* For a server on all addresses. Each frame then leaves from the address to which its receiver
     * last sent, or else from this one, if the machine has it. IP_NONE: the kernel chooses. */
    struct ip_address source;
    /* The smallest MTU of the routes to these peers limits the frame size. Without a usable route,
     * the MTU of the interfaces with the bound address does. */
    const struct nic_address *peers;
    uint32_t peer_count;
    /* The largest frame that the caller needs (0: FRAME_BYTES_MAX) and the smallest frame_bytes_max
     * that it accepts (0: FRAME_BYTES_MIN). The open fails if the MTU allows less. */
    uint32_t frame_bytes_max;
    uint32_t frame_bytes_min;
    struct nic_accept accept; /* The kernel drops other datagrams. */
    /* With `accept`: these must not delay other senders. nullptr: all senders are alike. */
    const struct filter_clients *clients;
    uint32_t rx_buffer_bytes; /* Requested from the kernel. 0: NIC_SOCKET_BYTES. */
    uint32_t tx_buffer_bytes;
    /* Receive runs into this many buffers of 64 KiB, at most RX_BURST_MAX. One burst takes at most
     * this many runs or single datagrams from the kernel, and the caller must heed has_more_frames.
     * 0: the kernel splits runs. */
    uint32_t run_buffers;
};

/* What the kernel granted. */
struct nic_socket_facts {
    uint32_t rx_buffer_bytes; /* Without privilege at most net.core.rmem_max. */
    uint32_t tx_buffer_bytes;
    uint32_t mtu_bytes; /* Headers take 28 bytes of it, or 48 with IPv6. */
    int clients_fd; /* A caller that sleeps waits for it beside nic_wait_fd(). -1: there is none. */
};

/* Open a socket. `(*out)->self` is its bound address, with the port that the kernel chose. One
 * thread at a time may use it.
 *
 * It allocates nic_socket_memory_bytes() from `mem`, which must outlive nic_close(). Returns 0, or
 * -errno with `fault` set and nothing opened or allocated.
 */
MUST_USE int nic_socket_open(struct nic **out,
                             struct mem *mem,
                             const struct nic_socket_config *config,
                             struct fault *fault);

/* For a client in a child of fork(): stop sharing the parent's socket. The new one has another UDP
 * port, and the same descriptor. Returns 0, or -errno with `fault` set and the old socket in use.
 */
MUST_USE int nic_socket_renew(struct nic *nic, struct fault *fault);

/* Whether this process can open a socket for IPv6. */
bool nic_socket_has_ipv6(void);

uint64_t nic_socket_memory_bytes(uint32_t run_buffers);

/* What a socket with `source` allocates besides. */
uint64_t nic_socket_sources_bytes(void);

/* The facts of a port that nic_socket_open() opened. */
struct nic_socket_facts nic_socket_facts(const struct nic *nic);

#endif

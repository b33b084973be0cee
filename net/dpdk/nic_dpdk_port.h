/* nic_dpdk_port.h: a port over one Ethernet device of DPDK: af_packet, af_xdp, tap, a NIC, a link,
 * or any other driver.
 *
 * The port has one or more queues. Each is a `struct nic` with a UDP port, a receive queue and a
 * transmit queue of its own. It needs no offload, and copies each frame into a buffer of its own.
 * The port itself replies to ARP and ping for the node's address (net/ethernet/endpoint.h), unless
 * it shares that address with the kernel (net/kernel/shared_nic.h).
 *
 * This header needs none of DPDK's. All ports of a process share one EAL; see nic_dpdk.h.
 */
#ifndef NET_DPDK_NIC_DPDK_PORT_H
#define NET_DPDK_NIC_DPDK_PORT_H

#include "engine/base/fault.h"
#include "net/kernel/capture_file.h"
#include "net/kernel/xdp_mode.h"
#include "net/nic.h"
#include "net/spec.h"

/* A port for clients also has these UDP ports. They belong to its queues in turn. */
constexpr uint32_t NIC_EPHEMERAL_FIRST = 32768;
constexpr uint32_t NIC_EPHEMERAL_COUNT = 32768;

struct nic_queue_config {
    uint16_t udp_port;
    struct nic_accept accept;
    int cpu; /* That will poll it; -1: unknown. */
};

/* Decides whether an open goes on waiting for the process at the other end of a link. It is asked
 * every PORT_CHECK_NS or more often, on any thread. Without a function the limit is
 * PORT_LINK_WAIT_NS. */
struct nic_patience {
    bool (*lasts)(void *context, uint64_t waited_ns);
    void *context;
};

struct link_end;

struct nic_port_config {
    const struct nic_spec *spec; /* Any kind except NIC_RING and NIC_UDP. */
    struct nic_address self;
    struct nic_accept accept; /* Other frames are dropped, if possible by the kernel. */
    /* Up to PORT_QUEUES_MAX. With a count of 0 there is one, of `self.port` and `accept`. */
    const struct nic_queue_config *queues;
    uint32_t queue_count;
    uint32_t frame_bytes_min; /* The least frame_bytes_max that is useful. 0: FRAME_BYTES_MIN. */
    uint64_t fresh_ns;        /* As in endpoint_init(). */
    uint32_t buffers;         /* In each queue's pool. 0: as many as the driver needs. */
    uint32_t port_count; /* Which this process opens in all; 0: one. EAL reserves memory for all. */
    const struct capture_file *capture; /* Memory is reserved for it, too; or nullptr. */
    uint32_t eal_argc;                  /* The arguments after `--`, for EAL. */
    char *const *eal_argv;
    const struct nic_address *peers; /* The open requests their MAC addresses. */
    uint32_t peer_count;
    bool connects;               /* memif and vhost: the other end listens. */
    const struct link_end *link; /* From link_socket_describe(). nullptr: the open calls that. */
    struct nic_patience patience;
    bool is_for_clients; /* It has the ephemeral UDP ports, and may run in any application. */
};

/* What the driver has accepted, to bring the packets of a UDP port to its queue. */
enum nic_steering { NIC_NOT_STEERED, NIC_STEERED_BY_RULE, NIC_STEERED_BY_HASH };

/* Properties of one queue of an open port. */
struct nic_port_facts {
    char driver[32];
    uint8_t mac[6];
    uint32_t mtu;
    uint64_t memory_bytes; /* For buffers, from EAL. */
    int numa_node;         /* On which the buffers lie; NO_NUMA_NODE if the NIC has none. */
    uint32_t queue;        /* Its number in the device or the interface. */
    bool is_zero_copy;     /* AF_XDP: the NIC reads and writes the buffers itself. */
    struct xdp_mode xdp;
    bool shares_address; /* With the kernel. */
    bool needs_steering; /* The interface has other queues than the port's. */
    enum nic_steering steering;
};

/* Why a port works only when it is opened again. */
enum nic_port_failure {
    NIC_PORT_WORKS,
    NIC_PORT_MUTE,        /* See tx_progress.h. */
    NIC_PORT_BLOCKED,     /* The same, and the driver does not return, so nothing can be closed. */
    NIC_PORT_RESET,       /* The NIC has asked for a reset. */
    NIC_PORT_REMOVED,     /* The NIC or interface is gone, or the other end of a client's link. */
    NIC_PORT_READDRESSED, /* The interface has another MAC address, or has got or lost the port's
                             IPv4 address. */
};

/* Open the port, check with ARP probes that no other host has the address, and announce it. This
 * blocks for about PORT_PROBES x PORT_PROBE_NS, and up to PORT_LINK_WAIT_NS for the link. Returns
 * 0, or -errno with `fault` set and nothing left open or changed.
 *
 * `nics` gets one for each queue. One thread at a time may use each, and no queue depends on the
 * polling of another. One thread closes them, in any order; the last close ends the port. */
MUST_USE int
nic_dpdk_port_open(struct nic **nics, const struct nic_port_config *config, struct fault *fault);

/* The memory that each queue of such a port locks, with the default MTU. 0: none that counts
 * against RLIMIT_MEMLOCK. */
uint64_t nic_dpdk_port_pinned_bytes(enum nic_kind kind);

/* Whether a port with this many queues would get huge pages. Returns 0, or -ENOMEM with `fault`
 * set.
 */
MUST_USE int nic_dpdk_port_huge_pages_check(const struct nic_spec *spec,
                                            uint32_t queue_count,
                                            struct fault *fault);

/* The properties of a port that nic_dpdk_port_open() opened. */
struct nic_port_facts nic_dpdk_port_facts(const struct nic *nic);

/* On a port for clients: the UDP port to which a received frame was sent, and the one from which
 * the next nic_tx_burst() sends. */
uint16_t nic_dpdk_port_destination(const struct nic_frame *frame);
void nic_dpdk_port_set_source(struct nic *nic, uint16_t udp_port);

/* endpoint_silent_hop() of the queue, on the thread that polls it. */
uint32_t nic_dpdk_port_silent_hop(struct nic *nic, uint32_t ipv4, uint64_t patience_ns);

/* Whether the queue follows the kernel's routes, and cannot use this one. On the same thread. */
bool nic_dpdk_port_has_ipv6_gateway(struct nic *nic, uint32_t ipv4);

/* Say whether the queue's owner has stopped polling for a long time. The stand-in then polls
 * without its long pauses, which would delay the packets of other queues. From any thread. */
void nic_dpdk_port_set_unpolled(struct nic *nic, bool is_unpolled);

/* Any thread may ask these. The queues of a port fail together. */
enum nic_port_failure nic_dpdk_port_failure(const struct nic *nic);
bool nic_dpdk_port_has_link(const struct nic *nic);
uint32_t nic_dpdk_port_interface_queues(const struct nic *nic); /* 0, except on af_xdp. */

#endif

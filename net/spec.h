/* spec.h: the parser of `--net`, which chooses a network port. Pure.
 *
 *     ring                       between the nodes of one process
 *     udp                        a kernel socket
 *     af_packet:IF[,force]
 *     af_xdp:IF[,q=N][,generic][,force]
 *     tap:NAME                   creates the kernel interface NAME; the node is its other end
 *     pci:BDF[,force][,arg=K=V]  a NIC that is bound to a driver for user space, e.g. 0000:03:00.0
 *     memif:PATH, vhost:PATH     a link in shared memory; the node listens at the socket PATH
 *     virtio:PATH[,server]       a link to a vhost-user port of a virtual switch
 *     vdev:RAW                   any driver of DPDK, e.g. net_pcap0,iface=eth1
 *
 * af_packet, af_xdp, tap, pci and virtio also accept mtu=N, vlan=N and gateway=A.B.C.D/N, where the
 * last N is the length of the subnet's prefix. `arg` is for the NIC's driver, and may be repeated.
 */
#ifndef NET_SPEC_H
#define NET_SPEC_H

#include "engine/base/assert.h"
#include "engine/base/limits.h"

#include <stdint.h>

constexpr uint32_t NIC_SPEC_BYTES = 96;
constexpr uint32_t NIC_DEVICE_BYTES = 64;     /* Of its part without options. */
constexpr uint32_t INTERFACE_NAME_BYTES = 16; /* As in the kernel (IFNAMSIZ). */

#define NIC_SPEC_FORM                                                                              \
    "ring, udp, af_packet:IF[,force], af_xdp:IF[,q=N][,generic][,force], tap:NAME, "               \
    "pci:BDF[,force][,arg=KEY=VALUE], virtio:PATH[,server], memif:PATH, vhost:PATH or vdev:RAW. "  \
    "Those from af_packet to virtio also accept ,mtu=N ,vlan=N and ,gateway=A.B.C.D/N. The "       \
    "device has at most 63 characters"

enum nic_kind {
    NIC_RING,
    NIC_UDP,
    NIC_AF_PACKET,
    NIC_AF_XDP,
    NIC_TAP,
    NIC_PCI,
    NIC_VDEV,
    NIC_MEMIF,
    NIC_VHOST,
    NIC_VIRTIO,
};

/* Whether the port connects one node with one client, through shared memory. */
static inline bool nic_kind_is_direct(enum nic_kind kind)
{
    return kind == NIC_MEMIF || kind == NIC_VHOST;
}

/* Whether the port is a link: it connects two processes through shared memory. */
static inline bool nic_kind_is_link(enum nic_kind kind)
{
    return nic_kind_is_direct(kind) || kind == NIC_VIRTIO;
}

struct nic_spec {
    enum nic_kind kind;
    char device[NIC_DEVICE_BYTES];  /* The text between the colon and the options. */
    uint32_t queue;                 /* The interface's queue. */
    uint32_t mtu;                   /* 0: PORT_MTU_DEFAULT. */
    bool force;                     /* Use the interface although the machine itself uses it. */
    uint32_t vlan;                  /* The tag of all packets; 0: they have none. */
    uint32_t gateway_ipv4;          /* 0: every destination is on the segment. */
    uint32_t prefix_bits;           /* Of the subnet that needs no gateway. */
    bool has_queue;                 /* `queue` was given. */
    char arguments[NIC_SPEC_BYTES]; /* For a NIC's driver, each behind a comma. */
    bool generic;                   /* Use generic XDP although the driver has native XDP. */
    bool server;                    /* The port listens, and the switch connects. */
};

/* Returns false if `text` has none of these forms. */
MUST_USE bool nic_spec_parse(const char *text, struct nic_spec *spec);

/* The mask of the node's subnet; 0: no gateway is given. */
static inline uint32_t nic_spec_mask(const struct nic_spec *spec)
{
    return spec->gateway_ipv4 != 0 ? ~0u << (32 - spec->prefix_bits) : 0;
}

/* The word before the colon, such as "af_xdp". */
const char *nic_kind_name(enum nic_kind kind);

#endif

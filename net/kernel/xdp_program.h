/* xdp_program.h: the XDP program with which an af_xdp port shares its interface with the kernel.
 *
 * The program gives a packet to the AF_XDP socket of its queue if it is addressed to the port. The
 * kernel gets all other packets, and those of queues without a socket. This module assembles the
 * program at run time, so the build needs no compiler for BPF. It must not know the interface.
 */
#ifndef NET_KERNEL_XDP_PROGRAM_H
#define NET_KERNEL_XDP_PROGRAM_H

#include "engine/base/assert.h"

#include <stdint.h>

/* What is addressed to the port. */
struct xdp_match {
    uint32_t ipv4;
    uint16_t vlan; /* 0: packets without a tag. */
    /* With a count of 0 the port has the address alone, and gets all IPv4 and ARP for it, except
     * DHCP. Otherwise it gets only whole datagrams to these UDP ports, at most PORT_XDP_QUEUES_MAX.
     */
    const uint16_t *udp_ports;
    uint32_t udp_port_count;
};

/* Load the program for the queues below `queue_end`. With a jumbo MTU, drivers need one that
 * accepts packets in fragments. Returns its descriptor or -errno. */
MUST_USE int
xdp_program_load(const struct xdp_match *match, uint32_t queue_end, bool accepts_fragments);

/* Whether the type information with this id is that of such a program. */
bool xdp_program_has_types(uint32_t btf_id);

#endif

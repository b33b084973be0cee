/* netlink.h: what the kernel reports over netlink about one interface of this network namespace.
 *
 * What the kernel does not report stays as it is. Nothing here changes the kernel or needs a
 * privilege. Only netlink.c uses libmnl.
 */
#ifndef NET_KERNEL_NETLINK_H
#define NET_KERNEL_NETLINK_H

#include "net/ethernet/headers.h"

#include <stdint.h>

constexpr uint32_t NETLINK_KIND_BYTES = 32;

struct nlmsghdr;

struct netlink_statistics {
    uint64_t rx_packets, tx_packets;
    uint64_t rx_bytes, tx_bytes;
    uint64_t rx_errors, tx_errors;
    uint64_t rx_dropped, tx_dropped;
};

struct netlink_link {
    char kind[NETLINK_KIND_BYTES]; /* "veth", "bridge", ...; empty for a hardware device. */
    uint32_t master_index;         /* Of the bond or bridge whose member it is; 0: none. */
    char master_kind[NETLINK_KIND_BYTES];
    uint32_t rx_queues; /* That the interface can have; 0: unknown. */
    uint32_t tx_queues;
    const char *xdp_mode; /* "native", "generic", "offloaded", "several"; nullptr: unknown. */
    struct netlink_statistics statistics;
};

void netlink_link_read(uint32_t index, struct netlink_link *found);

/* Read the driver's XDP features. Returns false before Linux 6.3, which does not report them. */
bool netlink_xdp_features_read(uint32_t index, uint64_t *features);

/* Parse the reply that netlink_link_read() gets; `found` is a struct netlink_link. Parsing ends at
 * an attribute whose length does not fit into the message. Returns MNL_CB_OK. */
int netlink_link_parse(const struct nlmsghdr *reply, void *found);

struct netlink_neighbour {
    uint32_t interface_index;
    uint32_t ipv4;
    bool is_static; /* The kernel sends to `mac` without ARP. False for a deleted neighbour. */
    struct mac mac;
};

/* False: the message is not about an IPv4 neighbour. */
bool netlink_neighbour_parse(const struct nlmsghdr *message, struct netlink_neighbour *found);

#endif

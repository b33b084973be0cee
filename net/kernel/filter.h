/* filter.h: classic BPF programs with which the kernel drops unwanted packets before they fill a
 * socket's buffer or wake its reader. Attaching one needs no privilege.
 *
 * A filter drops only what the port would drop anyway. The port still validates everything that
 * passes.
 */
#ifndef NET_KERNEL_FILTER_H
#define NET_KERNEL_FILTER_H

#include "net/nic.h"

#include <linux/filter.h>

constexpr uint32_t FILTER_PORT_CODE = 6u + 2u * NIC_ACCEPT_WORDS; /* For each UDP port. */
constexpr uint32_t FILTER_FIELDS_MAX = 2u + NIC_ACCEPT_WORDS;
constexpr uint32_t FILTER_CODE_MAX =
    16u + 2u * FILTER_FIELDS_MAX + PORT_QUEUES_MAX * FILTER_PORT_CODE;

struct filter {
    struct sock_filter code[FILTER_CODE_MAX];
    uint16_t count;
    uint32_t kept_count;
    uint32_t kept_offsets[FILTER_FIELDS_MAX]; /* Of the fields in the scratch memory. */
};

/* Build a filter for a UDP socket. It passes the datagrams that `accept` describes. */
void filter_datagrams(struct filter *filter, const struct nic_accept *accept);

/* A datagram is a client's if it has 0 at `node_offset`, unless it has `node_kind` at
 * `kind_offset`. Both bytes lie within nic_accept's `bytes_min`. */
struct filter_clients {
    uint8_t node_offset;
    uint8_t kind_offset;
    uint8_t node_kind;
};

static inline bool filter_is_of_client(struct filter_clients clients, const uint8_t *data)
{
    return data[clients.node_offset] == 0 && data[clients.kind_offset] != clients.node_kind;
}

/* Build a program for a group of UDP sockets (SO_REUSEPORT). It selects the second socket for the
 * wanted datagrams of clients, and the first one for all others. */
void filter_select_clients(struct filter *filter,
                           const struct nic_accept *accept,
                           struct filter_clients clients);

/* Build a filter for a packet socket on Ethernet. It passes ARP packets, and ICMP packets to
 * `ipv4`. It drops packets with a VLAN tag or IPv4 options. */
void filter_packets(struct filter *filter, uint32_t ipv4);

/* Let that filter also pass the unfragmented datagrams to `udp_port` that `accept` describes.
 * The words of all ports must have the same offsets. */
void filter_packets_add(struct filter *filter, uint16_t udp_port, const struct nic_accept *accept);

/* Build a filter for a packet socket. It passes the received ARP packets of this VLAN, or with 0
 * those without a tag. */
void filter_arp(struct filter *filter, uint16_t vlan);

/* Attach the filter to a socket. Returns 0 or -errno; -ENOMEM: it exceeds net.core.optmem_max. */
MUST_USE int filter_attach(int fd, const struct filter *filter);

#endif

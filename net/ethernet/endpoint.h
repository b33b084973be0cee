/* endpoint.h: one IPv4 address on an Ethernet segment. It decides what happens to each received
 * packet, and finds the MAC address for each frame to send. Pure: it knows no port, and time is an
 * argument.
 *
 * It replies to ARP requests for its address and to pings, one packet for each, at most
 * ENDPOINT_ANSWERS_MAX of a kind in ENDPOINT_ANSWERS_NS. It learns neighbours from ARP packets for
 * its address and from accepted frames, so it finds a peer that restarts with another MAC address
 * by the peer's first frame. It drops all other packets and counts each one by its reason.
 */
#ifndef NET_ETHERNET_ENDPOINT_H
#define NET_ETHERNET_ENDPOINT_H

#include "net/ethernet/headers.h"
#include "net/ethernet/neighbours.h"

/* The replies to one kind of request since `since_ns`. */
struct endpoint_answers {
    uint64_t since_ns;
    uint32_t count;
};

constexpr uint32_t ENDPOINT_BY_ROUTES = UINT32_MAX;

/* The router for destinations outside of the own subnet. */
struct endpoint_gateway {
    uint32_t ipv4; /* 0: there is none, and every destination is on the segment. */
    uint32_t mask; /* Of the subnet. */
    /* If `ipv4` is ENDPOINT_BY_ROUTES, `mask` is 0, and this returns the next hop to a destination.
     * The table of neighbours keeps the result. */
    uint32_t (*find)(const void *routes, uint32_t ipv4);
    const void *routes;
};

struct endpoint {
    struct headers_end self;
    struct endpoint_gateway gateway;
    const struct neighbour_list *statics; /* These need no ARP. It may be nullptr. */
    struct nic_counters *counters;
    struct nic_accept accept;
    bool only_learns; /* From ARP requests: another endpoint of this address replies. */
    struct endpoint_answers arp;
    struct endpoint_answers echoes;
    struct neighbours neighbours;
};

enum endpoint_verdict {
    ENDPOINT_FRAME,   /* The packet carries a frame for the caller, which `found` describes. */
    ENDPOINT_REPLY,   /* The packet now is a reply of *packet_bytes, which the caller sends. */
    ENDPOINT_DROPPED, /* There is nothing to do. */
};

/* `fresh_ns` is the age at which the endpoint requests a neighbour's address again; 0 stands for
 * NEIGHBOUR_FRESH_NS. `counters` must outlive the endpoint. It accepts every frame until the caller
 * sets `accept`. */
void endpoint_init(struct endpoint *endpoint,
                   const struct headers_end *self,
                   uint64_t fresh_ns,
                   struct nic_counters *counters);

/* Process a received packet. Its buffer has at least ETHERNET_PACKET_MIN bytes, and the endpoint
 * may write to it. */
enum endpoint_verdict endpoint_receive(struct endpoint *endpoint,
                                       uint8_t *packet,
                                       uint32_t *packet_bytes,
                                       uint64_t now_ns,
                                       struct headers_found *found);

/* Find the MAC address for a frame to `to`, which is the gateway's if `to` is outside of the
 * subnet. While the gateway's is unknown, the one from which `to` was last heard stands in. False:
 * it is unknown, and the frame counts as tx_unresolved or tx_unknown. Unless
 * `*wanted_ipv4` is 0, the caller sends an endpoint_request() for that address. */
MUST_USE bool endpoint_route(struct endpoint *endpoint,
                             struct nic_address to,
                             uint64_t now_ns,
                             struct mac *mac,
                             uint32_t *wanted_ipv4);

/* The next hop to `ipv4`, if that has never answered ARP, although it was asked for `patience_ns`,
 * and no other MAC address stands in. Otherwise 0. */
uint32_t endpoint_silent_hop(struct endpoint *endpoint,
                             uint32_t ipv4,
                             uint64_t patience_ns,
                             uint64_t now_ns);

/* Write an ARP request from this endpoint, of ETHERNET_PACKET_MIN bytes, as arp_build_request()
 * does. A reply to a probe of the endpoint's own address counts as rx_arp_conflicts. */
void endpoint_request(struct endpoint *endpoint,
                      uint32_t sender_ipv4,
                      uint32_t target_ipv4,
                      uint8_t *out);

#endif

/* neighbours.h: the MAC addresses of a segment's IPv4 addresses. Pure: time is an argument.
 *
 * The table is set-associative: an address hashes to a set of NEIGHBOUR_WAYS entries. A new address
 * in a full set replaces the one that was seen longest ago, but spares routers. The latest packet
 * wins: if a neighbour's MAC address changes, its next packet updates the entry.
 */
#ifndef NET_ETHERNET_NEIGHBOURS_H
#define NET_ETHERNET_NEIGHBOURS_H

#include "net/ethernet/headers.h"

struct neighbour {
    uint32_t ipv4; /* 0: the entry is free. */
    struct mac mac;
    bool resolved;         /* `mac` is known. */
    bool is_router;        /* Frames for other addresses have gone to it. */
    uint32_t hop_ipv4;     /* Of its route; 0: unknown. */
    uint64_t seen_ns;      /* Of its latest packet; of the first request if it is not resolved. */
    uint64_t requested_ns; /* Of the latest ARP request for it. */
};

struct neighbours {
    uint64_t fresh_ns; /* Older entries are requested again. They expire at twice this age. */
    struct neighbour entries[NEIGHBOURS_MAX];
};

/* Addresses that an operator has configured. */
struct neighbour_list {
    uint32_t count;
    struct neighbour_address {
        uint32_t ipv4;
        struct mac mac;
    } entries[NEIGHBOURS_MAX];
};

/* The place of an address in the list, or the list's count. */
uint32_t neighbour_list_find(const struct neighbour_list *list, uint32_t ipv4);

enum neighbour_lookup {
    NEIGHBOUR_KNOWN,   /* `*mac` is set. */
    NEIGHBOUR_AGEING,  /* The same, and the caller sends an ARP request. */
    NEIGHBOUR_UNKNOWN, /* The caller sends an ARP request. */
    NEIGHBOUR_PENDING, /* Unknown, and the latest request is less than NEIGHBOUR_REQUEST_NS old. */
};

enum neighbour_change {
    NEIGHBOUR_SAME,
    NEIGHBOUR_NEW,
    NEIGHBOUR_MOVED,   /* It has another MAC address now. */
    NEIGHBOUR_EVICTED, /* It is new, and replaced a neighbour that had not expired. */
};

void neighbours_init(struct neighbours *neighbours, uint64_t fresh_ns);

/* Look up a destination. A result that asks for a request counts as requested at `now_ns`. */
enum neighbour_lookup
neighbours_find(struct neighbours *neighbours, uint32_t ipv4, uint64_t now_ns, struct mac *mac);

/* The MAC address, without a request or a new entry. nullptr: it is unknown or has expired. */
const struct mac *neighbours_peek(struct neighbours *neighbours, uint32_t ipv4, uint64_t now_ns);

/* Give a router an entry, also in a full set. Its packets carry the addresses of other hosts, so by
 * age alone those hosts would evict it. */
void neighbours_keep_router(struct neighbours *neighbours, uint32_t ipv4, uint64_t now_ns);

/* Where the table keeps the next hop to a destination. nullptr: it has no room. */
uint32_t *neighbours_hop(struct neighbours *neighbours, uint32_t ipv4, uint64_t now_ns);
void neighbours_forget_hops(struct neighbours *neighbours);

/* For how long an address that has never answered was requested; otherwise 0. */
uint64_t neighbours_unanswered_ns(struct neighbours *neighbours, uint32_t ipv4);

/* A packet came from `ipv4` with this MAC address: add or update its entry. */
enum neighbour_change neighbours_learn(struct neighbours *neighbours,
                                       uint32_t ipv4,
                                       const struct mac *mac,
                                       uint64_t now_ns);

/* The same, but only for an address that has an entry. */
enum neighbour_change neighbours_refresh(struct neighbours *neighbours,
                                         uint32_t ipv4,
                                         const struct mac *mac,
                                         uint64_t now_ns);

#endif

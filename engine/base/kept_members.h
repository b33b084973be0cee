/* kept_members.h: the id and the newest members of a log, as a node keeps them in its superblock.
 * Damage to entries hides all later configurations, but not this copy. */
#ifndef ENGINE_BASE_KEPT_MEMBERS_H
#define ENGINE_BASE_KEPT_MEMBERS_H

#include "engine/base/ip.h"
#include "engine/base/limits.h"

#include <stdint.h>

struct kept_member {
    uint64_t store;
    uint32_t ipv4;
    uint16_t port;
    uint16_t id; /* 0: this slot is unused. */
};

/* Sets of nodes have one bit for each id. Voters include those that a change is replacing. */
struct kept_members {
    uint64_t log_id; /* 0: nothing is kept. Versions before 0.3.0 write zeros. */
    uint64_t index;  /* Of the last configuration, which may not be committed. */
    uint64_t voters;
    uint64_t committed_index;  /* Of the last one that is known to be committed. */
    uint64_t committed_voters; /* 0: none is. */
    uint64_t is_superseded;    /* 1: the node was the only voter, and has seen later voters. */
    uint64_t alone_index;      /* Of the one that made the node the only voter; 0: it is not. */
    uint64_t highest_index;    /* Of all configurations that this log has had, ... */
    uint64_t all_voters;       /* ... and the voters of all of them. */
    struct kept_member members[NODES_MAX];
};
static_assert(sizeof(struct kept_members) == 328, "no padding");

/* The addresses of the members that have IPv6, by their slot in kept_members.members. Such a member
 * has neither address nor port there. Versions before 0.9.0 write zeros. */
struct kept_ipv6 {
    struct ipv6 addresses[NODES_MAX];
    uint16_t ports[NODES_MAX];
};
static_assert(sizeof(struct kept_ipv6) == 288, "no padding");

#endif

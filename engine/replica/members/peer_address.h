/* peer_address.h: tell a running replica what host names resolve to, and know when that is needed.
 * Call these functions on the thread that polls the replica. peers.c implements them. */
#ifndef ENGINE_REPLICA_MEMBERS_PEER_ADDRESS_H
#define ENGINE_REPLICA_MEMBERS_PEER_ADDRESS_H

#include "engine/replica/replica.h"

/* A leader hears every follower many times in this. */
constexpr uint32_t REPLICA_REACH_NS = 1'000'000'000;

/* Name servers may repeat an old address for this long, as that of Kubernetes does. */
constexpr uint64_t REPLICA_STALE_NAME_NS = 30'000'000'000;

/* Whether the address that a replica has for a peer is right. */
enum replica_reach {
    REPLICA_DOUBTED, /* The peer has just sent from elsewhere, or failed a test of its path. */
    REPLICA_LOST,    /* That was a while ago, or the replica needs the peer and does not hear it. */
    REPLICA_UNPROVEN, /* Unknown: a follower hears only its leader, and needs no other peer. */
    REPLICA_REACHED,  /* Frames arrive from there. */
};
enum replica_reach replica_reach(const struct replica *replica, uint8_t peer);

/* Where the replica sends the frames for a node. Port 0: it knows no address. */
struct nic_address replica_peer_address(const struct replica *replica, uint8_t peer);

/* The host that the configuration file names for a peer has a new address: send there from now on.
 */
void replica_move_peer(struct replica *replica, uint8_t peer, struct nic_address address);

/* The address of a node in the replicated configuration, as typed; "": it has none, or the one of
 * the configuration file. Valid until the next poll. */
const char *replica_member_address(const struct replica *replica, uint8_t node);

/* That address names a host, which resolves to `address`. */
void replica_resolve_member(struct replica *replica, uint8_t node, struct nic_address address);

/* That address names a host, and the system says that there is no such host. */
void replica_member_not_found(struct replica *replica, uint8_t node);

#endif

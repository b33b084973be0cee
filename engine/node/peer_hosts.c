/* peer_hosts.c: see peer_hosts.h. */
#include "engine/node/peer_hosts.h"

#include "engine/replica/members/peer_address.h"

constexpr uint32_t MEMBERS_NS = 500'000'000; /* Between two searches for members with new hosts. */
constexpr uint32_t HURRY_NS = 100'000'000;   /* For this long after a rate has risen, ... */
constexpr uint32_t COLLECT_NS = 2'000'000;   /* ... results are collected this often. */

static_assert(NODE_ID_MAX == 63, "each bit of a set but the first is a node");

static const enum host_watch_rate rates[] = {
    [REPLICA_DOUBTED] = HOST_WATCH_URGENT,
    [REPLICA_LOST] = HOST_WATCH_OFTEN,
    [REPLICA_UNPROVEN] = HOST_WATCH_SELDOM,
    [REPLICA_REACHED] = HOST_WATCH_NEVER,
};

static void poll_member(struct peer_hosts *hosts, struct replica *replica, uint8_t node)
{
    const char *text = replica_member_address(replica, node);
    raft_set bit = 1ull << node;
    struct nic_address address = {0};
    if (text[0] == '\0' && (hosts->members & bit) == 0) {
        return;
    }
    hosts->members = text[0] != '\0' ? hosts->members | bit : hosts->members & ~bit;
    enum host_watch_result result =
        host_watch_member(hosts->watch, node, text, rates[replica_reach(replica, node)], &address);
    if (result == HOST_WATCH_FOUND) {
        replica_resolve_member(replica, node, address);
    } else if (result == HOST_WATCH_NOT_FOUND) {
        replica_member_not_found(replica, node);
    }
}

static void poll_host(struct peer_hosts *hosts, struct replica *replica, uint32_t slot)
{
    uint8_t node = hosts->config->nodes[slot].id;
    enum host_watch_rate rate = rates[replica_reach(replica, node)];
    host_watch_set_rate(hosts->watch, slot, rate);
    struct nic_address address;
    if (rate != HOST_WATCH_NEVER && host_watch_collect(hosts->watch, slot, &address)) {
        replica_move_peer(replica, node, address);
        char text[NIC_ADDRESS_BYTES];
        fprintf(hosts->out, "node %u now has the address %s, according to its host name %s\n", node,
                nic_address_text(address, text), host_watch_name(hosts->watch, slot));
    }
}

uint64_t peer_hosts_poll(struct peer_hosts *hosts, struct replica *replica, uint64_t now_ns)
{
    uint64_t hurry_count = host_watch_hurry_count(hosts->watch);
    for (uint32_t i = 0; i < hosts->config->node_count; i++) {
        if (host_watch_name(hosts->watch, i) != nullptr) {
            poll_host(hosts, replica, i);
        }
    }
    raft_set members = hosts->members;
    if (now_ns >= hosts->search_ns) {
        hosts->search_ns = now_ns + MEMBERS_NS;
        members = UINT64_MAX << 1;
    }
    for (; members != 0; members &= members - 1) {
        poll_member(hosts, replica, (uint8_t)__builtin_ctzll(members));
    }
    if (host_watch_hurry_count(hosts->watch) != hurry_count) {
        hosts->hurry_ns = now_ns + HURRY_NS;
    }
    return now_ns < hosts->hurry_ns ? now_ns + COLLECT_NS : UINT64_MAX;
}

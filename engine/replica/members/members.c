/* members.c: the start and the invariants of the state behind members.h. */
#include "engine/replica/members/members_internal.h"

uint64_t replica_members_memory_bytes(void)
{
    return sizeof(struct members_state);
}

void replica_members_init(struct replica *r, struct mem *mem)
{
    ASSERT(set_has(replica_listed_nodes(r), r->config.self));
    r->members = mem_alloc(mem, "members", 1, sizeof *r->members, 64);
    stream_out_init(r->outs, PEERS_MAX, mem);
    for (uint32_t i = 0; i < r->config.node_count; i++) {
        const struct replica_node *node = &r->config.nodes[i];
        r->members->addresses[node->id] =
            (struct node_addresses){.current = node->address, .listed = node->address};
    }
    r->self.peers = replica_listed_nodes(r) & ~set_of(r->config.self);
    replica_set_peers(r, r->self.peers, 0);
}

void replica_members_recovered(struct replica *r)
{
    r->members->kept = r->found.members;
    r->members->history.diverged_index = r->found.diverged_index;
}

void replica_members_begin(struct replica *r)
{
    struct members_state *members = r->members;
    ASSERT(!r->opened); /* So the addresses in the log count as older than the file. */
    members->discovery.report = (struct raft_report){0}; /* The core does not have it. */
    members->discovery.led_ns = r->context.now_ns;
    members->history.heard_ns = r->context.now_ns;
    members->bootstrap.opened_ns = r->context.now_ns;
    replica_peers_update(r);
    members->started_elsewhere = replica_file_differs(r, r->config.self);
    members->discovery.unanswered = replica_is_alone(r) ? raft_configuration(r->raft)->learners : 0;
}

void replica_members_check(const struct replica *r)
{
    raft_set seen = set_of(r->config.self);
    ASSERT(r->context.peer_count <= PEERS_MAX);
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        const struct replica_peer *peer = &r->context.peers[i];
        const struct stream_out *out = &r->outs[i];
        ASSERT(!set_has(seen, peer->id));
        ASSERT(out->peer == peer->id);
        ASSERT(out->is_learner == peer->is_learner);
        ASSERT(nic_address_equal(out->address, peer->address));
        ASSERT(nic_address_equal(out->address, r->members->addresses[peer->id].current));
        seen |= set_of(peer->id);
    }
    ASSERT((r->members->bootstrap.leaderless & ~r->members->bootstrap.started) == 0);
}

/* admission.c: which frames of other nodes count, and what they show about their senders. */
#include "engine/replica/members/members_internal.h"

#include "engine/seal/seal.h"

/* The sender is a stray node, a member that has moved, or a member behind a NAT. */
static void note_elsewhere(struct replica *r, uint8_t node, const struct nic_frame *received)
{
    struct elsewhere *heard = &r->members->elsewhere;
    uint64_t now_ns = r->context.now_ns;
    if (heard->node != node || !nic_address_equal(heard->address, received->from)) {
        uint64_t wait_ns = received->was_sealed ? r->config.election_min_ns / 2 : 0;
        *heard = (struct elsewhere){node, received->from, .report_ns = now_ns + wait_ns};
    }
    heard->heard_ns = now_ns;
    r->members->addresses[node].doubted_ns = now_ns;
    if (received->was_sealed) {
        replica_verify_addresses(r, node);
    }
    replica_discover(r, node, received->from);
}

bool replica_decode(struct replica *r, const struct nic_frame *received, struct wire_frame *frame)
{
    enum wire_reason reason = wire_receive(&r->self, received, frame, &r->wire_counters);
    if (reason != WIRE_DROP_ok) {
        r->counters.frames_dropped++;
        if (reason == WIRE_DROP_unknown_sender && frame->header.from != 0) {
            replica_note_outsider(r, frame->header.from);
            replica_discover(r, frame->header.from, received->from);
        }
        return false;
    }
    if (frame->header.from == 0) {
        return true; /* A client. */
    }
    bool known = replica_is_address_of(r, frame->header.from, received->from);
    r->counters.frames_dropped += !known;
    r->counters.frames_foreign += !known;
    if (UNLIKELY(!known)) {
        note_elsewhere(r, frame->header.from, received);
    }
    return known;
}

/* A report must come from the address of the peer that it names, and except at the first start from
 * the store that the log has for that peer. */
bool replica_receive_reply(struct replica *r, const struct nic_frame *received)
{
    struct wire_frame reply;
    if (LIKELY(!replica_decode_reply(r, received, &reply))) {
        return false;
    }
    if (reply.header.kind == WIRE_MEMBERS_REPLY) {
        replica_discovery_receive(r, &reply, received->from);
        return true;
    }
    uint8_t peer = reply.header.from;
    if (replica_peer_slot(r, peer) == r->context.peer_count ||
        (!nic_address_equal(replica_address_of(r, peer), received->from) &&
         !seal_is_same_node(r->nic, replica_address_of(r, peer), received->from))) {
        return true;
    }
    if (reply.header.token >= PATH_TOKEN_FIRST) {
        replica_paths_receive(r, &reply);
        return true;
    }
    if (reply.header.kind == WIRE_STATUS_REPLY) {
        replica_bootstrap_receive(r, peer, &reply.status_reply);
    }
    if (replica_knows(r, (struct raft_member){peer, reply.header.from_store})) {
        replica_report_receive(r, &reply);
    }
    return true;
}

/* Whether the frame asks this node to follow or to vote. */
static bool is_from_rival(uint8_t kind)
{
    return kind == WIRE_PRE_VOTE || kind == WIRE_VOTE || kind == WIRE_APPEND ||
           kind == WIRE_ENTRY || kind == WIRE_PROBE || kind == WIRE_SNAPSHOT;
}

bool replica_drops(struct replica *r, const struct wire_header *header, struct nic_address from)
{
    if (UNLIKELY(replica_is_superseded(r))) {
        r->counters.frames_dropped++;
        return true;
    }
    /* If the sender is right, this node runs on an old disk, and its entries may differ. */
    bool is_challenged = is_from_rival(header->kind) && replica_leads_alone(r);
    if (is_challenged || replica_awaits_report(r, header->from)) {
        r->counters.frames_dropped++;
        replica_discover(r, header->from, from);
        return true;
    }
    return replica_is_diverged(r) && replica_history_drops(r, header, from);
}

/* Incarnations rise within a store, and a log that was formatted anew starts again. Only the core
 * can tell a peer that has rolled back from a late frame. */
static bool replaces_incarnation(const struct replica *r, const struct wire_header *header)
{
    return header->from_store != r->members->peer_stores[header->from] ||
           header->from_incarnation > r->members->peer_incarnations[header->from] ||
           header->from_incarnation == raft_peer_incarnation(r->raft, header->from);
}

enum sender
replica_note_sender(struct replica *r, const struct wire_header *header, struct nic_address from)
{
    struct members_state *members = r->members;
    const struct raft_member sender = {header->from, header->from_store};
    bool is_member = raft_is_member(r->raft, sender);
    bool is_heard = raft_hears(r->raft, sender);
    raft_set bit = set_of(sender.id);
    members->other_stores = is_member ? members->other_stores & ~bit : members->other_stores | bit;
    if (UNLIKELY(!is_heard)) {
        replica_discover(r, sender.id, from);
    }
    if (UNLIKELY(!is_heard) && !replica_knows(r, sender)) {
        if (set_has(configuration_members(raft_configuration(r->raft)), sender.id)) {
            return SENDER_IGNORED;
        }
        replica_note_outsider(r, sender.id);
        return SENDER_OUTSIDER;
    }
    if (UNLIKELY(header->from_incarnation != members->peer_incarnations[sender.id]) &&
        replaces_incarnation(r, header)) {
        members->peer_incarnations[sender.id] = header->from_incarnation;
    }
    members->peer_stores[sender.id] = sender.store;
    replica_peer_heard(r, sender.id, from);
    return is_heard ? SENDER_HEARD : SENDER_IGNORED;
}

uint64_t replica_peer_incarnation(const struct replica *r, uint8_t node)
{
    return r->members->peer_incarnations[node];
}

raft_set replica_other_stores(const struct replica *r)
{
    return r->members->other_stores;
}

raft_set replica_lost_stores(const struct replica *r)
{
    raft_set lost = 0;
    for (raft_set rest = r->members->other_stores; rest != 0; rest &= rest - 1) {
        lost |= replica_peer_is_heard(r, set_first(rest)) ? 0 : set_of(set_first(rest));
    }
    return lost;
}

uint8_t replica_peer_elsewhere(const struct replica *r, struct nic_address *address)
{
    const struct elsewhere *heard = &r->members->elsewhere;
    *address = heard->address;
    bool is_due = heard->node != 0 && r->context.now_ns >= heard->report_ns &&
                  r->context.now_ns - heard->heard_ns <= 2 * r->config.election_max_ns;
    return is_due && !replica_is_address_of(r, heard->node, heard->address) ? heard->node : 0;
}

raft_set replica_restarts_wanted(const struct replica *r)
{
    raft_set wanted = 0;
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        uint8_t peer = r->context.peers[i].id;
        bool is_new = r->members->reports[peer].incarnation < r->members->peer_incarnations[peer];
        wanted |= UNLIKELY(is_new) && replica_peer_is_heard(r, peer) ? set_of(peer) : 0;
    }
    return wanted;
}

/* member_change.c: a leader changes the members and their addresses (CHANGE).
 *
 * The core decides which changes are allowed (engine/raft/change.c). This file adds the addresses,
 * and checks that a leader that leaves has a successor (rule I17).
 */
#include "engine/replica/internal.h"

#include <string.h>
#include <strings.h>

/* Members without an address, as in the first entry or before an upgrade, get that of the file. */
static void derive(const struct replica *r,
                   const struct raft_configuration *members,
                   struct configuration *next)
{
    configuration_derive(replicated_configuration(&r->replicated), members, next);
    if (replicated_last_level(&r->replicated) < LEVEL_RETENTION) {
        next->retention_bytes = replica_retention_first(r, members->voters);
    }
    for (uint32_t i = 0; i < members->member_count; i++) {
        if (next->addresses[i][0] == '\0') {
            replica_listed_text(r, members->members[i].id, next->addresses[i]);
        }
    }
}

bool replica_propose_members(struct replica *r, const struct raft_configuration *members)
{
    struct configuration next;
    derive(r, members, &next);
    return replica_propose_configuration(r, &next);
}

/* The other members that have this address, or still answer there. */
static raft_set
find_holders(const struct replica *r, const struct wire_change *change, const char *text)
{
    const struct configuration *last = replicated_configuration(&r->replicated);
    raft_set holders = 0;
    for (uint32_t i = 0; i < last->core.member_count; i++) {
        uint8_t node = last->core.members[i].id;
        const struct node_addresses *addresses = &r->addresses[node];
        bool is_there = nic_address_equal(addresses->current, change->address) &&
                        (node == r->config.self || replica_peer_is_heard(r, node));
        if (is_there || nic_address_equal(addresses->member, change->address) ||
            strcasecmp(last->addresses[i], text) == 0) {
            holders |= set_of(node);
        }
    }
    return holders & ~set_of(change->what.node);
}

static struct wire_change_reply propose_change(struct replica *r,
                                               const struct wire_frame *frame,
                                               const struct raft_configuration *members)
{
    const struct wire_change *change = &frame->change;
    char text[MEMBER_ADDRESS_BYTES];
    struct configuration next;
    wire_address_text(frame, text);
    derive(r, members, &next);
    if (text[0] != '\0') {
        raft_set holders = find_holders(r, change, text);
        if (holders != 0) {
            return (struct wire_change_reply){WIRE_CHANGE_ADDRESS_TAKEN, holders};
        }
        configuration_set_address(&next, change->what.node, text);
    }
    if (!replica_propose_configuration(r, &next)) {
        return (struct wire_change_reply){WIRE_CHANGE_FULL};
    }
    if (text[0] != '\0') { /* This node resolves a host name itself only later. */
        replica_resolve_member(r, change->what.node, change->address);
    }
    return (struct wire_change_reply){RAFT_CHANGE_OK};
}

/* RAFT_CHANGE_OK if one of the new voters can lead. */
static struct wire_change_reply check_successor(struct replica *r, raft_set voters)
{
    if (set_has(voters, r->config.self)) {
        return (struct wire_change_reply){RAFT_CHANGE_OK};
    }
    raft_set candidates = voters & raft_current_members(r->raft);
    raft_set reported = replica_require_reports(r, candidates);
    if ((reported & ~r->levels.unfit) != 0) {
        return (struct wire_change_reply){RAFT_CHANGE_OK};
    }
    /* Commands of version 0.2.0 drop a reply with an outcome that they do not know. */
    return reported == candidates ? (struct wire_change_reply){RAFT_CHANGE_NO_QUORUM, voters}
                                  : (struct wire_change_reply){RAFT_CHANGE_TOO_EARLY};
}

static struct wire_change_reply request_change(struct replica *r, const struct wire_frame *frame)
{
    struct raft_configuration members;
    if (!raft_is_leader(r->raft) || r->context.stopping) {
        return (struct wire_change_reply){RAFT_CHANGE_NOT_LEADER};
    }
    if (replicated_last_level(&r->replicated) < LEVEL_MEMBERS) {
        return (struct wire_change_reply){WIRE_CHANGE_OLD_LEVEL};
    }
    /* First, because a repeated request would be refused for what it has changed itself. */
    if (frame->change.base_index != raft_configuration(r->raft)->index) {
        return (struct wire_change_reply){WIRE_CHANGE_STALE};
    }
    enum raft_change_outcome outcome = raft_change_prepare(r->raft, &frame->change.what, &members);
    if (outcome == RAFT_CHANGE_OK) {
        struct wire_change_reply reply = check_successor(r, members.voters);
        return reply.outcome == RAFT_CHANGE_OK ? propose_change(r, frame, &members) : reply;
    }
    raft_set idle = (members.voters | members.outgoing) & ~raft_current_members(r->raft);
    return (struct wire_change_reply){(uint8_t)outcome,
                                      outcome == RAFT_CHANGE_NO_QUORUM ? idle : 0};
}

void replica_answer_change(struct replica *r,
                           const struct wire_frame *frame,
                           struct nic_address from)
{
    ASSERT(frame->header.kind == WIRE_CHANGE);
    struct wire_frame reply = replica_reply(r, frame, WIRE_CHANGE_REPLY);
    reply.change_reply = request_change(r, frame);
    outbox_put(&r->outbox, from, &reply);
}

/* Whether a member runs at the address of the file and not at the replicated one, and the file is
 * the newer of the two. It is not while a node is still to move after a RAFT_MOVE, even if this
 * node has restarted since. It is if this node itself has started at another address. */
static bool has_moved_by_file(const struct replica *r, uint8_t node)
{
    const struct node_addresses *addresses = &r->addresses[node];
    return !addresses->is_newer_than_file && replica_file_differs(r, node) &&
           nic_address_equal(addresses->current, addresses->listed) &&
           (node == r->config.self || replica_peer_is_heard(r, node)) &&
           (r->started_elsewhere || !replica_had_listed_address(r, node));
}

bool replica_propose_addresses(struct replica *r)
{
    if (LIKELY(r->context.now_ns < r->readdress_ns)) {
        return false;
    }
    r->readdress_ns = r->context.now_ns + r->config.election_min_ns;
    const struct configuration *last = replicated_configuration(&r->replicated);
    if (configuration_level(&last->core) < LEVEL_MEMBERS || last->core.outgoing != 0 ||
        !raft_accepts_configurations(r->raft)) {
        return false;
    }
    struct configuration next = *last;
    bool differs = false;
    for (uint32_t i = 0; i < last->core.member_count; i++) {
        if (has_moved_by_file(r, last->core.members[i].id)) {
            replica_listed_text(r, last->core.members[i].id, next.addresses[i]);
            differs = differs || strcmp(next.addresses[i], last->addresses[i]) != 0;
        }
    }
    return differs && replica_propose_configuration(r, &next);
}

/* full_log.c: a node whose log has no room for the trim that would make room.
 *
 * While this node was down the others appended more than its log has room for. The trim that would
 * make room is among what it lacks, and may need this node's acknowledgement to commit. So the
 * follower discards its oldest segments without that trim, one at a time. It may discard
 *
 * - what a peer has trimmed, or an operator has asked the leader to trim,
 * - all committed entries, if the leader has a larger log and a retention. That leader still has
 *   them.
 *
 * What is lost with these entries is the registration of client sessions, which the leader restates
 * only before a trim. A node that restarts between the two must not lead
 * (replicated_is_complete()). So a follower discards only while it knows a leader: otherwise the
 * last node that could lead might follow the example of its peers.
 *
 * A leader discards only as a last resort, when not even the entries of a trim fit: it was elected
 * with a log that it had filled as a follower, or interrupted trims have used up the reserve. It
 * discards only what it is about to trim.
 */
#include "engine/replica/space/space_internal.h"

/* With a retention the reserve stays free if this node may become the leader, which needs it to
 * restate sessions before it can trim. */
static bool is_full(const struct replica *r)
{
    bool may_lead = replica_trims(r) && replica_restates_sessions(r, wal_ring_bytes(r->wal));
    uint64_t reserve_bytes =
        may_lead ? LOG_RESERVE_BYTES + sessions_reserve_bytes(&r->replicated.sessions) : 0;
    return UNLIKELY(r->log.end_position + ENTRY_BYTES_MAX + reserve_bytes > replica_own_space(r)) &&
           !raft_is_leader(r->raft);
}

/* The last entry that a leader may discard; 0: none. */
static uint64_t leader_discardable_index(const struct replica *r)
{
    if (LIKELY(r->log.end_position + SESSIONS_RESTATED_ENTRY_BYTES <= replica_own_space(r)) ||
        r->space->hold_trim_position != UINT64_MAX) {
        return 0;
    }
    if (replica_trims(r)) {
        return UINT64_MAX;
    }
    return replica_trim_is_requested(r) ? r->space->trim_request.start.last.index : 0;
}

void replica_full_discard(struct replica *r)
{
    if (r->replicated.wanted_start.position > r->log.start.position) {
        return;
    }
    uint64_t index = raft_is_leader(r->raft) ? leader_discardable_index(r) : 0;
    if (index != 0) {
        replicated_discard(&r->replicated, 0, index);
    } else if (is_full(r) && raft_leader(r->raft) != RAFT_NO_NODE) {
        replicated_discard(&r->replicated, r->space->full_log.discardable_offset,
                           r->space->full_log.discardable_index);
    }
}

uint64_t replica_full_deadline_ns(const struct replica *r)
{
    return is_full(r) ? r->space->full_log.query_ns : UINT64_MAX;
}

uint32_t replica_full_query(struct replica *r)
{
    if (r->context.now_ns < replica_full_deadline_ns(r)) {
        return 0;
    }
    /* An earlier leader may have had a retention that the present one lacks. */
    r->space->full_log =
        (struct full_log){.query_ns = r->context.now_ns + r->config.election_min_ns};
    return replica_query_peers(r, ~0ull, ~0ull);
}

/* A disk that was formatted anew has another log. */
static bool is_same_log(const struct replica *r, const struct wire_header *header)
{
    return r->log.last.index > 0 &&
           raft_hears(r->raft, (struct raft_member){header->from, header->from_store});
}

/* A node of version 0.1.0 reports only in STATUS where its log starts, as an offset. */
void replica_full_receive(struct replica *r, const struct wire_frame *reply)
{
    struct full_log *full_log = &r->space->full_log;
    if (!is_same_log(r, &reply->header)) {
        return;
    }
    if (reply->header.kind == WIRE_STATUS_REPLY) {
        uint64_t offset = reply->status_reply.start_offset;
        full_log->discardable_offset =
            offset > full_log->discardable_offset ? offset : full_log->discardable_offset;
        return;
    }
    const struct peer_report *report = replica_peer_report(r, reply->header.from);
    bool is_larger_leader = reply->header.from == raft_leader(r->raft) &&
                            report->retention_bytes != 0 &&
                            report->ring_bytes > wal_ring_bytes(r->wal);
    uint64_t index = is_larger_leader ? UINT64_MAX : report->start_index;
    uint64_t requested = report->trim_index;
    index = requested > index ? requested : index;
    full_log->discardable_index =
        index > full_log->discardable_index ? index : full_log->discardable_index;
}

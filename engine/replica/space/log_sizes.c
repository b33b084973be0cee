/* log_sizes.c: the sizes of the voters' logs, and the retentions in their files.
 *
 * An ACK says at which position a log is full, but not how large it is: its start may lie below or
 * above the leader's. A leader needs the size to know how much of its log to keep. So it queries
 * the STATS of each peer once per incarnation.
 */
#include "engine/replica/space/space_internal.h"

static bool is_known(const struct replica *r, uint32_t slot)
{
    const struct stream_out *out = &r->outs[slot];
    return replica_peer_report(r, out->peer)->incarnation == out->incarnation;
}

/* Whether to query this peer: it is connected, and its log may count. */
static bool is_wanted(const struct replica *r, uint32_t slot)
{
    const struct stream_out *out = &r->outs[slot];
    return out->active && !out->is_learner && out->space_position != 0 && !is_known(r, slot);
}

uint64_t replica_sizes_deadline_ns(const struct replica *r)
{
    bool is_any_wanted = false;
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        is_any_wanted = is_any_wanted || is_wanted(r, i);
    }
    return is_any_wanted && raft_is_leader(r->raft) ? r->space->sizes_query_ns : UINT64_MAX;
}

uint32_t replica_sizes_query(struct replica *r)
{
    if (LIKELY(r->context.now_ns < replica_sizes_deadline_ns(r))) {
        return 0;
    }
    raft_set peers = 0;
    r->space->sizes_query_ns = r->context.now_ns + r->config.heartbeat_ns;
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        if (is_wanted(r, i)) {
            peers |= set_of(r->outs[i].peer);
        }
    }
    return replica_query_peers(r, 0, peers);
}

bool replica_peer_has_retention(const struct replica *r, uint32_t slot, uint64_t retention_bytes)
{
    const struct stream_out *out = &r->outs[slot];
    return out->active && is_known(r, slot) && replica_peer_is_heard(r, out->peer) &&
           replica_peer_report(r, out->peer)->file_retention_bytes == retention_bytes;
}

/* A log can only begin at a boundary of its segments. If these are larger than the leader's, it
 * begins up to the difference before the leader's log, so it has that much less room. */
uint64_t replica_peer_ring_bytes(const struct replica *r, uint32_t slot)
{
    const struct peer_report *report = replica_peer_report(r, r->outs[slot].peer);
    uint64_t own_bytes = r->replicated.segment_bytes;
    uint64_t lost_bytes = report->segment_bytes > own_bytes ? report->segment_bytes - own_bytes : 0;
    return is_known(r, slot) && report->ring_bytes > lost_bytes ? report->ring_bytes - lost_bytes
                                                                : 0;
}

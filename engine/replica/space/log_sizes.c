/* log_sizes.c: the sizes of the members' logs, and the retentions in their files.
 *
 * An ACK says at which position a log is full, but not how large it is: its start may lie below or
 * above the leader's. A leader needs the size to know how much of its log to keep. So it needs one
 * report of each incarnation of a peer. With an age it also needs the segment size of each learner.
 */
#include "engine/replica/space/space_internal.h"

#include "engine/base/min_max.h"

static bool is_known(const struct replica *r, uint32_t slot)
{
    const struct stream_out *out = &r->outs[slot];
    return replica_peer_report(r, out->peer)->incarnation == out->incarnation;
}

raft_set replica_sizes_wanted(const struct replica *r)
{
    raft_set wanted = 0;
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        const struct stream_out *out = &r->outs[i];
        bool may_count = out->active && (!out->is_learner || r->space->expiry.age_ns != 0) &&
                         out->space_position != 0;
        wanted |= may_count && !is_known(r, i) ? set_of(out->peer) : 0;
    }
    return wanted != 0 && raft_is_leader(r->raft) ? wanted : 0;
}

bool replica_peer_has_reported(const struct replica *r, uint32_t slot)
{
    return r->outs[slot].active && is_known(r, slot);
}

bool replica_peer_has_retention(const struct replica *r, uint32_t slot)
{
    const struct stream_out *out = &r->outs[slot];
    const struct peer_report *report = replica_peer_report(r, out->peer);
    return replica_peer_has_reported(r, slot) && replica_peer_is_heard(r, out->peer) &&
           report->file_retention_bytes == r->config.retention_bytes &&
           report->file_age_ns == r->config.retention_age_ns;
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

uint64_t replica_largest_peer_segment(const struct replica *r)
{
    uint64_t largest = 0;
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        uint64_t bytes = replica_peer_report(r, r->outs[i].peer)->segment_bytes;
        largest = max_u64(bytes, largest);
    }
    return largest;
}

const struct log_start *replica_freeing_start(const struct replica *r, uint64_t position)
{
    const struct replicated_state *replicated = &r->replicated;
    uint64_t segment_bytes = max_u64(replica_largest_peer_segment(r), replicated->segment_bytes);
    uint64_t last_byte = position - position % segment_bytes + segment_bytes - 1;
    const struct log_start *next = replicated_boundary_above(replicated, last_byte);
    return next != nullptr ? next : replicated_boundary_above(replicated, position);
}

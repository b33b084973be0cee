/* log_sizes.c: the sizes of the voters' logs, and the retentions in their files.
 *
 * An ACK says at which position a log is full, but not how large it is: its start may lie below or
 * above the leader's. A leader needs the size to know how much of its log to keep. So it queries
 * the STATS of each peer once per incarnation.
 */
#include "engine/replica/internal.h"

static bool is_known(const struct replica *r, uint32_t place)
{
    const struct stream_out *out = &r->outs[place];
    return r->log_sizes.peers[out->peer].incarnation == out->incarnation;
}

/* Whether to query this peer: it is connected, and its log may count. */
static bool is_wanted(const struct replica *r, uint32_t place)
{
    const struct stream_out *out = &r->outs[place];
    return out->active && !out->is_learner && out->space_position != 0 && !is_known(r, place);
}

uint64_t replica_sizes_deadline_ns(const struct replica *r)
{
    bool is_any_wanted = false;
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        is_any_wanted = is_any_wanted || is_wanted(r, i);
    }
    return is_any_wanted && raft_is_leader(r->raft) ? r->log_sizes.query_ns : UINT64_MAX;
}

uint32_t replica_sizes_query(struct replica *r)
{
    if (LIKELY(r->context.now_ns < replica_sizes_deadline_ns(r))) {
        return 0;
    }
    uint32_t count = 0;
    r->log_sizes.query_ns = r->context.now_ns + r->config.heartbeat_ns;
    replica_query_begin(r);
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        if (is_wanted(r, i)) {
            replica_query(r, i, WIRE_STATS);
            count++;
        }
    }
    return count;
}

/* A log can only begin at a boundary of its segments. If these are larger than the leader's, it
 * begins up to the difference before the leader's log, so it has that much less room. */
void replica_sizes_receive(struct replica *r, const struct wire_frame *stats)
{
    uint64_t ring_bytes = replica_fact_value(stats, REPLICA_RING_FACT);
    uint64_t segment_bytes = replica_fact_value(stats, REPLICA_SEGMENT_FACT);
    uint64_t own_bytes = r->replicated.segment_bytes;
    uint64_t lost_bytes = segment_bytes > own_bytes ? segment_bytes - own_bytes : 0;
    r->log_sizes.peers[stats->header.from] = (struct log_size){
        .incarnation = stats->header.from_incarnation,
        .ring_bytes = ring_bytes > lost_bytes ? ring_bytes - lost_bytes : 0,
        .retention_bytes = replica_fact_value(stats, REPLICA_RETENTION_FACT),
    };
}

bool replica_peer_has_retention(const struct replica *r, uint32_t place, uint64_t retention_bytes)
{
    const struct stream_out *out = &r->outs[place];
    return out->active && is_known(r, place) && replica_peer_is_heard(r, out->peer) &&
           r->log_sizes.peers[out->peer].retention_bytes == retention_bytes;
}

uint64_t replica_peer_ring_bytes(const struct replica *r, uint32_t place)
{
    return is_known(r, place) ? r->log_sizes.peers[r->outs[place].peer].ring_bytes : 0;
}

/* progress.c: what a leader knows of each peer's log.
 *
 * In PROBE the leader looks for the last entry that both logs have: one APPEND per heartbeat, and
 * the next one at once after a reply that names a lower entry. In REPLICATE the caller's stream
 * sends entries. progress_probe() always begins a new replication stream: replies to earlier
 * APPENDs then no longer say what the peer's log has (rules C6, C9, N6).
 */
#include "engine/raft/internal.h"

#include "engine/base/min_max.h"

/* Begin a new stream, in which the first APPEND probes `index`. */
void progress_probe(struct raft *r, uint8_t id, uint64_t index)
{
    struct peer *peer = &r->peers[id];

    ASSERT(id != r->config.self);
    ASSERT(index <= r->terms.last_index);
    peer->progress = PROGRESS_PROBE;
    peer->stream_number++;
    peer->next_index = 0;
    peer->held_index = 0;
    peer->probe_index = index;
    peer->probe_token = 0;
    peer->behind = false;
    peer->round_index = r->terms.last_index;
    peer->round_begin_ns = r->now_ns;
    peer->round_was_short = false;
    r->match[id] = 0;
    r->append_due |= set_of(id);
    r->dirty = true;
}

/* The index to probe after a mismatch (rules C8, C10). */
static uint64_t progress_backtrack(const struct raft *r, const struct raft_message *m)
{
    struct entry_id hint = m->append_reply.hint;
    uint64_t index = hint.index;

    if (hint.term > 0) {
        index = terms_at_most(&r->terms, hint).index;
    }
    index = max_u64(index, m->append_reply.verified_index);
    index = min_u64(index, r->terms.last_index);
    /* The leader cannot probe an entry whose term it no longer knows. It probes the last trimmed
     * entry instead. */
    return raft_term_of(r, index) == 0 ? r->start.index : index;
}

static void progress_on_probe_reply(struct raft *r, const struct raft_message *m)
{
    struct peer *peer = &r->peers[m->from];

    if (peer->probe_token == 0 || m->token < peer->probe_token) {
        return; /* It answers an earlier probe. */
    }
    if (m->append_reply.matched) {
        peer->progress = PROGRESS_REPLICATE;
        peer->behind = false;
        peer->next_index = max_u64(peer->probe_index, m->append_reply.verified_index);
        peer->next_index = max_u64(peer->next_index, r->match[m->from]) + 1;
        return;
    }
    /* The peer lacks an entry that this leader has trimmed, so it needs a snapshot. */
    peer->behind = peer->behind || (r->start.index > 0 && peer->probe_index <= r->start.index);
    uint64_t index = progress_backtrack(r, m);
    if (index < peer->probe_index) {
        peer->probe_index = index;
        peer->probe_token = 0;
        r->append_due |= set_of(m->from);
    }
}

/* Whether the peer acknowledges entries that this leader does not have. */
bool progress_finds_violation(const struct raft *r, const struct raft_message *m)
{
    ASSERT(m->kind == RAFT_APPEND_REPLY);
    return r->role == RAFT_LEADER && m->term == r->state.term && set_has(r->members, m->from) &&
           m->append_reply.stream_number == r->peers[m->from].stream_number &&
           m->append_reply.verified_index > r->terms.last_index;
}

/* Whether the peer's vote threshold reports that the peer may have lost every entry that it had
 * acknowledged to this leader. A threshold below the last of them does not explain the loss of that
 * entry: an old copy of a disk may hold such a threshold. */
static bool progress_reports_loss(const struct raft *r, const struct raft_message *m)
{
    struct entry_id threshold = m->append_reply.threshold;
    if (LIKELY(threshold.index == 0)) {
        return false;
    }
    return entry_id_compare(threshold, r->peers[m->from].acked) >= 0;
}

/* The last entry that a reply acknowledges. If this leader has trimmed it, its term is not known.
 *
 * In a matching stream it was then committed without this peer. So the term of the peer's last
 * acknowledgement suffices, and a higher one could take a reported loss for a rollback. Otherwise
 * the term is an upper bound: that of a later entry in the peer's log, or else in this one. */
static struct entry_id progress_acked(const struct raft *r, const struct raft_message *m)
{
    uint64_t index = m->append_reply.durable_index;
    uint64_t term = raft_term_of(r, index);
    if (UNLIKELY(term == 0)) {
        struct entry_id hint = m->append_reply.hint;
        uint64_t last_term = r->peers[m->from].acked.term;
        term = m->append_reply.matched ? (last_term != 0 ? last_term : r->start.term)
               : hint.index >= index   ? hint.term
                                       : r->start.term;
    }
    return (struct entry_id){term, index};
}

/* Whether the peer lacks an entry that it had acknowledged to this leader. It does if the APPEND
 * named that entry or a later one, or one acknowledged in this stream, and the peer answers with a
 * mismatch and a hint below the entry. Only the newest reply (`fresh`) proves this: an older one
 * may have left before the acknowledgement. */
static bool progress_finds_rollback(const struct raft *r, const struct raft_message *m, bool fresh)
{
    const struct peer *peer = &r->peers[m->from];
    bool probed = peer->progress == PROGRESS_PROBE && peer->probe_token != 0 &&
                  m->token >= peer->probe_token && peer->probe_index >= peer->acked.index;
    bool replicated = peer->progress == PROGRESS_REPLICATE && r->match[m->from] > 0;
    return fresh && !m->append_reply.matched && (probed || replicated) &&
           m->append_reply.hint.index < peer->acked.index;
}

static void progress_end_round(struct raft *r, struct peer *peer)
{
    peer->round_was_short = r->now_ns - peer->round_begin_ns < r->config.election_min_ns;
    peer->round_index = r->terms.last_index;
    peer->round_begin_ns = r->now_ns;
}

/* Whether the peer has the configuration in force, and neither its last round nor the present one
 * took as long as an election timeout (rule I6). */
bool progress_has_caught_up(const struct raft *r, uint8_t id)
{
    const struct peer *peer = &r->peers[id];

    return peer->round_was_short && r->now_ns - peer->round_begin_ns < r->config.election_min_ns &&
           r->match[id] >= r->configuration.index;
}

/* Process a reply of this term and stream. `fresh`: it answers a newer APPEND than every earlier
 * reply did. */
void progress_on_reply(struct raft *r, const struct raft_message *m, bool fresh)
{
    struct peer *peer = &r->peers[m->from];
    uint64_t durable_index = m->append_reply.durable_index;

    ASSERT(m->append_reply.verified_index <= r->terms.last_index);
    bool advances = durable_index > max_u64(r->match[m->from], peer->acked.index);
    if (advances || (fresh && UNLIKELY(progress_reports_loss(r, m)))) {
        peer->acked = progress_acked(r, m);
    }
    r->match[m->from] = max_u64(r->match[m->from], durable_index);
    peer->held_index = max_u64(peer->held_index, m->append_reply.verified_index);
    peer->has_threshold = m->append_reply.threshold.index != 0;
    if ((fresh || advances) && r->match[m->from] >= peer->round_index) {
        progress_end_round(r, peer);
    }
    if (UNLIKELY(progress_finds_rollback(r, m, fresh))) {
        rolled_back_mark(r, m->from);
        return;
    }
    switch (peer->progress) {
    case PROGRESS_PROBE:
        progress_on_probe_reply(r, m);
        break;
    case PROGRESS_REPLICATE:
        if (fresh && !m->append_reply.matched) {
            progress_probe(r, m->from, progress_backtrack(r, m));
        }
        break;
    }
}

/* Fill in the next APPEND. In REPLICATE it names the last entry that the peer has acknowledged in
 * this stream. If there is none, or its term is no longer known, it names the last trimmed one. */
void progress_build_append(struct raft *r, uint8_t id, struct raft_message *append)
{
    struct peer *peer = &r->peers[id];
    uint64_t index = r->match[id];

    peer->sent_token = ++r->token;
    if (peer->progress == PROGRESS_PROBE) {
        if (raft_term_of(r, peer->probe_index) == 0 && peer->probe_index != r->start.index) {
            peer->probe_index = r->start.index; /* The entry was trimmed. */
            peer->probe_token = 0;
        }
        if (peer->probe_token == 0) {
            peer->probe_token = peer->sent_token;
        }
        index = peer->probe_index;
    } else if (raft_term_of(r, index) == 0) {
        index = r->start.index;
    }
    append->token = peer->sent_token;
    append->append.stream_number = peer->stream_number;
    append->append.prev = (struct entry_id){raft_term_of(r, index), index};
    append->append.commit_index = r->commit_index;
    append->append.heard_incarnation = (uint32_t)peer->incarnation;
    rolled_back_fill_append(r, append);
    ASSERT((append->append.prev.term == 0) == (index == 0));
}

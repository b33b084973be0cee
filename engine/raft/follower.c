/* follower.c: how a follower makes its log equal to the leader's.
 *
 * AppendEntries is split in two here. An APPEND is a heartbeat with the consistency check (`prev`)
 * and the commit index, and has no entries. Each entry arrives on its own, as a RAFT_EVENT_ENTRY.
 * The APPEND_REPLY answers the check and acknowledges entries.
 *
 * Up to `verified_index` the log is known to equal the leader's. This index rises when `prev`
 * matches, and when an entry of the leader is appended or is in the log already. In a new term it
 * starts at the commit index, because every leader has all committed entries. A follower
 * acknowledges what is verified and durable, and commits only what is verified (rules C4, E2).
 *
 * If an entry of the leader conflicts with the log, the follower truncates its log before that
 * index. This takes several steps (enum truncate_stage) and is never cancelled, even if the leader
 * changes (rules E3, E6).
 */
#include "engine/raft/internal.h"

#include "engine/base/min_max.h"

void follower_new_term(struct raft *r)
{
    r->verified_index = r->commit_index;
    r->leader_commit = r->commit_index; /* The last leader may have run on an old disk. */
    r->append_token = 0;
    r->append_stream_number = 0;
    r->append_prev = (struct entry_id){0, 0};
    r->ack_sent_index = 0;
    r->threshold_target_index = 0;
    r->append_reply_due = false;
}

/* Whether this node has committed another entry at the index of `id`. */
static bool follower_committed_other(const struct raft *r, struct entry_id id)
{
    if (id.index > r->commit_index) {
        return false;
    }
    uint64_t own_term = raft_term_of(r, id.index);
    return own_term != 0 && own_term != id.term;
}

/* Whether this log has the entry `id` of the leader. Every leader has all committed entries. So up
 * to the commit index the answer is yes, even where this node no longer knows the term (rules C3
 * and C11), unless the leader is faulty. */
static bool follower_has(const struct raft *r, struct entry_id id)
{
    if (id.index <= r->commit_index) {
        return !follower_committed_other(r, id);
    }
    return id.index <= raft_kept_index(r) && raft_term_of(r, id.index) == id.term;
}

/* Whether the APPEND comes from a second leader in this term, or contradicts a committed entry. No
 * correct leader sends such a message. */
bool follower_finds_violation(const struct raft *r, const struct raft_message *m)
{
    ASSERT(m->kind == RAFT_APPEND);
    ASSERT(m->term >= r->state.term);
    bool other_leader = r->term_leader != RAFT_NO_NODE && r->term_leader != m->from;
    return (m->term == r->state.term && other_leader) ||
           follower_committed_other(r, m->append.prev);
}

/* The same for an entry. It must not contradict a committed entry, nor one that was verified to
 * equal this leader's; and the entry that it names as its predecessor must not contradict a
 * committed one. A configuration must not follow one that is uncommitted (rule I2). */
static bool follower_finds_entry_violation(const struct raft *r, const struct raft_event *event)
{
    struct entry_id id = event->entry.id;
    struct entry_id previous = {event->entry.previous_term, id.index - 1};
    bool verified = id.index <= r->verified_index && raft_term_of(r, id.index) != 0;

    return follower_committed_other(r, id) || follower_committed_other(r, previous) ||
           (verified && raft_term_of(r, id.index) != id.term) ||
           (event->entry.configuration != nullptr && id.index > r->configuration.index &&
            max_u64(r->commit_index, event->entry.commit_index) < r->configuration.index);
}

static void follower_raise_verified(struct raft *r, uint64_t index)
{
    ASSERT(index <= raft_kept_index(r));
    r->verified_index = max_u64(r->verified_index, index);
}

static void follower_learn_commit(struct raft *r, uint64_t leader_commit)
{
    r->leader_commit = max_u64(r->leader_commit, leader_commit);
    uint64_t index = min_u64(r->leader_commit, r->verified_index);
    if (index > r->commit_index) {
        raft_commit_to(r, index);
    }
}

/* Drop the vote threshold when it is no longer needed.
 *
 * A node whose disk may have lost acknowledged entries has a vote threshold: it votes only for
 * candidates whose last entry is at least that one. It drops the threshold when its log durably has
 * the target, and the target is an entry of the present term. The target is a commit index that the
 * leader sent after it had heard of this node's restart.
 *
 * Then the log has every entry that was committed with an acknowledgement from before the restart.
 * Those of earlier terms come before the target. In the present term the leader ignores such
 * acknowledgements since it has heard of the restart, and what it committed with them before is not
 * above the target. */
void follower_meet_threshold(struct raft *r)
{
    if (LIKELY(r->state.vote_threshold.index == 0) || r->threshold_target_index == 0 ||
        raft_ackable_index(r) < r->threshold_target_index) {
        return;
    }
    /* A pre-candidate: the election timeout may expire while the target is being written. A
     * candidate has a new term, and so no target. */
    ASSERT(r->role == RAFT_FOLLOWER || r->role == RAFT_PRE_CANDIDATE);
    if (raft_term_of(r, r->threshold_target_index) == r->state.term) {
        r->threshold_met = r->state.vote_threshold;
        r->state.vote_threshold = (struct entry_id){0, 0};
        r->threshold_met_term = r->state.term;
        r->counters.thresholds_met++;
        r->dirty = true;
    }
    /* If the target was an entry of an earlier term, the next APPEND sets a new one. */
    r->threshold_target_index = 0;
}

/* Take the commit index of this APPEND as the target, if there is none, and see whether it is
 * reached. A target stays until it is durable here: under load, a newer one would always be ahead
 * of this disk. */
static void follower_set_threshold_target(struct raft *r, const struct raft_message *m)
{
    if (UNLIKELY(r->state.vote_threshold.index != 0) && r->threshold_target_index == 0 &&
        m->append.heard_incarnation == (uint32_t)r->config.incarnation) {
        r->threshold_target_index = m->append.commit_index;
    }
    follower_meet_threshold(r);
}

/* Process an APPEND of this term. The leader numbers them by their tokens. One with an old token
 * was repeated or overtaken by the network, and does not show that the leader is alive (rule N7).
 */
void follower_on_append(struct raft *r, const struct raft_message *m)
{
    ASSERT(m->term == r->state.term);
    if (m->token <= r->append_token) {
        r->counters.stale_token++;
        return;
    }
    if (election_ignores_leader(r)) {
        return;
    }
    election_follow(r, m->from);
    election_leader_heard(r);
    rolled_back_adopt_report(r, m);
    r->append_token = m->token;
    r->append_stream_number = m->append.stream_number;
    r->append_prev = m->append.prev;
    r->append_reply_due = true;
    if (follower_has(r, m->append.prev)) {
        follower_raise_verified(r, m->append.prev.index);
    }
    follower_learn_commit(r, m->append.commit_index);
    follower_set_threshold_target(r, m);
}

static void follower_request_truncation(struct raft *r, struct entry_id keep)
{
    ASSERT(r->role == RAFT_FOLLOWER);
    ASSERT(r->truncation != TRUNCATE_WRITING);
    ASSERT(keep.index >= r->commit_index);
    ASSERT(keep.index >= r->verified_index);
    r->truncation = TRUNCATE_WANTED;
    r->truncate_keep = keep;
    r->counters.cuts++;
}

/* Append the leader's entry; or find that the log has it already; or request the truncation of the
 * conflicting end of the log. An entry that does not continue this log is refused. */
static enum raft_result follower_place_entry(struct raft *r, const struct raft_event *event)
{
    struct entry_id id = event->entry.id;
    struct entry_id previous = {event->entry.previous_term, id.index - 1};
    uint64_t own_term = raft_term_of(r, id.index);

    if (id.index <= r->commit_index) {
        ASSERT(own_term == 0 || own_term == id.term);
        return RAFT_KNOWN;
    }
    if (id.index > raft_kept_index(r) && r->truncation != TRUNCATE_NONE) {
        return RAFT_WAIT; /* The log grows again when the truncation is durable. */
    }
    if (id.index > r->terms.last_index + 1 || !follower_has(r, previous)) {
        return RAFT_REFUSED;
    }
    if (UNLIKELY(id.index == 1) && event->entry.configuration != nullptr &&
        !membership_accepts_first(r, event->entry.configuration)) {
        r->counters.members_differ++;
        return RAFT_REFUSED;
    }
    if (LIKELY(id.index == r->terms.last_index + 1)) {
        raft_log_append(r, id, event->entry.configuration);
        follower_raise_verified(r, id.index);
        return RAFT_ACCEPTED;
    }
    if (own_term == id.term) {
        follower_raise_verified(r, id.index);
        return RAFT_KNOWN;
    }
    if (own_term == 0) {
        return RAFT_REFUSED; /* Entries of unknown term are never truncated: see terms.h. */
    }
    if (r->truncation != TRUNCATE_WRITING) {   /* Otherwise the entry comes again afterwards. */
        election_follow(r, event->entry.from); /* Only a follower truncates, no pre-candidate. */
        follower_request_truncation(r, previous);
    }
    return RAFT_WAIT;
}

/* Refuse an older term, and one that is absurdly far ahead. A node never returns to a lower term,
 * so one corrupt frame could otherwise exhaust the terms (rule A11). */
static bool follower_check_term(struct raft *r, uint64_t term)
{
    if (UNLIKELY(term < r->state.term)) {
        r->counters.stale_term++;
        return false;
    }
    if (UNLIKELY(term - r->state.term > TERM_JUMP_MAX)) {
        r->counters.absurd_term++;
        return false;
    }
    return true;
}

/* Process an entry of the leader: check its term, adopt a newer one, and compare the entry with the
 * log. The entry comes with the leader's term and commit index, and with the term of the entry
 * before it. */
enum raft_result follower_on_entry(struct raft *r, const struct raft_event *event)
{
    uint8_t from = event->entry.from;
    uint64_t term = event->entry.term;

    ASSERT(from != r->config.self);
    ASSERT(event->entry.id.index > 0);
    ASSERT(event->entry.id.term > 0);
    ASSERT(event->entry.id.term <= term);
    ASSERT(event->entry.previous_term <= event->entry.id.term);
    ASSERT((event->entry.previous_term == 0) == (event->entry.id.index == 1));
    if (UNLIKELY(!senders_has(r, from))) {
        r->counters.unknown_sender++;
        return RAFT_REFUSED;
    }
    if (!follower_check_term(r, term)) {
        return RAFT_REFUSED;
    }
    if (UNLIKELY(term > r->state.term || r->role == RAFT_CANDIDATE)) {
        election_become_follower(r, term, from);
    }
    /* The caller drops entries that do not come from raft_leader(), so there is no second leader.
     */
    ASSERT(r->term_leader == RAFT_NO_NODE || r->term_leader == from);
    r->term_leader = from;
    if (UNLIKELY(follower_finds_entry_violation(r, event))) {
        r->counters.protocol_violations++;
        return RAFT_REFUSED;
    }

    enum raft_result result = follower_place_entry(r, event);
    if (LIKELY(result == RAFT_ACCEPTED)) {
        /* A new entry shows that the leader is alive; a known one may be a late copy (rule N7). */
        election_follow(r, from);
        election_leader_heard(r);
    }
    if (result != RAFT_REFUSED) {
        follower_learn_commit(r, event->entry.commit_index);
    }
    return result;
}

/* Whether this node can send an APPEND_REPLY: it follows a leader, has received an APPEND in this
 * term, and the term is durable. */
bool follower_may_reply(const struct raft *r)
{
    return r->role == RAFT_FOLLOWER && r->leader != RAFT_NO_NODE && r->append_token != 0 &&
           r->state_durable.term == r->state.term;
}

void follower_build_reply(const struct raft *r, struct raft_message *reply)
{
    struct entry_id prev = r->append_prev;

    ASSERT(follower_may_reply(r));
    reply->token = r->append_token;
    reply->append_reply.stream_number = r->append_stream_number;
    reply->append_reply.matched = follower_has(r, prev);
    reply->append_reply.bootstrapped = r->state.bootstrapped;
    /* Report a threshold that was met in this term, too. Otherwise the leader would see only that
     * acknowledged entries are missing, and treat this node's disk as rolled back (rule M7). */
    reply->append_reply.threshold = r->state.vote_threshold;
    if (UNLIKELY(r->threshold_met_term == r->state.term) && r->state.vote_threshold.index == 0) {
        reply->append_reply.threshold = r->threshold_met;
    }
    reply->append_reply.verified_index = r->verified_index;
    reply->append_reply.durable_index = raft_ackable_index(r);
    if (!reply->append_reply.matched) {
        prev.index = min_u64(prev.index, raft_kept_index(r));
        struct entry_id hint = terms_at_most(&r->terms, prev);
        if (hint.index < r->commit_index) { /* Up to there the logs are equal. */
            hint = (struct entry_id){raft_term_of(r, r->commit_index), r->commit_index};
        }
        reply->append_reply.hint = hint;
    }
}

/* A truncation waits until all that it keeps is durable. */
bool follower_truncate_ready(const struct raft *r)
{
    return UNLIKELY(r->truncation == TRUNCATE_WANTED) && r->durable_index >= r->truncate_keep.index;
}

/* Called when raft_drain() returns TRUNCATE_LOG. From now on the core's log ends at
 * `truncate_keep`.
 */
void follower_truncate_begin(struct raft *r)
{
    ASSERT(follower_truncate_ready(r));
    ASSERT(r->truncate_keep.index >= r->commit_index);
    terms_truncate(&r->terms, r->truncate_keep.index);
    ASSERT(terms_last(&r->terms).term == r->truncate_keep.term);
    membership_truncate(r, r->truncate_keep.index);
    r->submitted_index = r->truncate_keep.index;
    r->durable_index = r->truncate_keep.index;
    r->truncation = TRUNCATE_WRITING;
}

/* The truncation is durable. It begins a new epoch. If a write that was submitted in the old one is
 * reported as durable now, that does not count (rule E3). */
void follower_truncate_durable(struct raft *r, uint64_t epoch)
{
    ASSERT(r->truncation == TRUNCATE_WRITING);
    ASSERT(epoch == r->epoch + 1);
    r->epoch = epoch;
    r->truncation = TRUNCATE_NONE;
}

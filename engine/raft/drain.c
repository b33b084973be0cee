/* drain.c: derives the effects that are due from the core's state.
 *
 * This is the only place that returns effects, so all that waits for the disk waits here: a message
 * until its term is durable, a vote until it is, and an entry until the term in which it was
 * accepted is (rules A1, A4, E4).
 */
#include "engine/raft/internal.h"

#include <string.h>

/* The part of an effect that all kinds but CREATE_ENTRY use. */
constexpr uint64_t EFFECT_BYTES = offsetof(struct raft_effect, send) + sizeof(struct raft_message);

/* The caller's array of effects. */
struct drain {
    struct raft_effect *effects;
    uint32_t count;
    uint32_t max;
};

static bool drain_full(const struct drain *drain)
{
    return drain->count == drain->max;
}

static struct raft_effect *drain_add(struct drain *drain, enum raft_effect_kind kind)
{
    ASSERT(drain->count < drain->max);
    struct raft_effect *effect = &drain->effects[drain->count++];
    /* CREATE_ENTRY is several times as large as the others, and rare. */
    memset(effect, 0, kind == RAFT_EFFECT_CREATE_ENTRY ? sizeof(*effect) : EFFECT_BYTES);
    effect->kind = kind;
    return effect;
}

static struct raft_message *
drain_add_send(struct raft *r, struct drain *drain, enum raft_message_kind kind, uint8_t to)
{
    struct raft_message *send = &drain_add(drain, RAFT_EFFECT_SEND)->send;

    raft_fill_header(r, send, kind, to);
    return send;
}

static void drain_state(struct raft *r, struct drain *drain)
{
    if (LIKELY(hard_state_equals(&r->state, &r->state_durable)) || r->state_in_flight ||
        drain_full(drain)) {
        return;
    }
    struct raft_effect *effect = drain_add(drain, RAFT_EFFECT_WRITE_STATE);
    effect->write_state = r->state;
    r->state_writing = r->state;
    r->state_in_flight = true;
    r->state_submitted_ns = r->now_ns;
}

static void drain_log(struct raft *r, struct drain *drain)
{
    if (follower_truncate_ready(r) && !drain_full(drain)) {
        struct raft_effect *effect = drain_add(drain, RAFT_EFFECT_TRUNCATE_LOG);
        effect->truncate_log.epoch = r->epoch + 1;
        effect->truncate_log.keep = r->truncate_keep;
        follower_truncate_begin(r);
    }
    /* Both an entry's term and the term in which it was accepted must be durable (rule A4). */
    bool allowed = r->state_durable.term == r->state.term &&
                   r->state_durable.entry_term == r->state.entry_term &&
                   r->truncation != TRUNCATE_WRITING;
    uint64_t last_index = raft_kept_index(r);
    if (!allowed || r->submitted_index >= last_index || drain_full(drain)) {
        return;
    }
    struct raft_effect *effect = drain_add(drain, RAFT_EFFECT_WRITE_LOG);
    effect->write_log.epoch = r->epoch;
    effect->write_log.first_index = r->submitted_index + 1;
    effect->write_log.last_index = last_index;
    r->submitted_index = last_index;
}

/* Requests of a leader or a candidate: a change of role clears those of the last role. */
static void drain_requests(struct raft *r, struct drain *drain)
{
    if (r->role == RAFT_FOLLOWER) {
        return;
    }
    for (; r->append_due != 0 && !drain_full(drain); r->append_due &= r->append_due - 1) {
        uint8_t to = set_first(r->append_due);
        progress_build_append(r, to, drain_add_send(r, drain, RAFT_APPEND, to));
    }
    if (UNLIKELY(r->timeout_now_due) && !drain_full(drain)) {
        transfer_build(r, drain_add_send(r, drain, RAFT_TIMEOUT_NOW, r->transfer_to));
        r->timeout_now_due = false;
    }
    for (; r->vote_due != 0 && !drain_full(drain); r->vote_due &= r->vote_due - 1) {
        struct raft_message *send = drain_add_send(r, drain, RAFT_VOTE, set_first(r->vote_due));
        send->token = r->attempt_token;
        send->vote.last = terms_last(&r->terms);
        send->vote.transfer = r->campaign_for_transfer;
    }
}

/* A candidate's repeats need no durable term: they name the same one as before, and promise
 * nothing (rule B14). */
static void drain_pre_votes(struct raft *r, struct drain *drain)
{
    const bool is_candidate = r->role == RAFT_CANDIDATE;
    if (!is_candidate && r->state_durable.term != r->state.term) {
        return;
    }
    for (; r->pre_vote_due != 0 && !drain_full(drain); r->pre_vote_due &= r->pre_vote_due - 1) {
        struct raft_message *send =
            drain_add_send(r, drain, RAFT_PRE_VOTE, set_first(r->pre_vote_due));
        send->term = is_candidate ? r->state.term : r->state.term + 1;
        send->token = is_candidate ? CANDIDATE_TOKEN : r->attempt_token;
        send->vote.last = terms_last(&r->terms);
    }
}

/* Whether this node votes for `id`, but the vote is not durable yet. */
static bool drain_vote_is_pending(const struct raft *r, uint8_t id)
{
    return r->peers[id].vote_reply.term == r->state.term && r->state.vote == id &&
           r->state_durable.vote != id;
}

static void drain_vote_replies(struct raft *r, struct drain *drain)
{
    for (raft_set rest = r->vote_reply_due; rest != 0 && !drain_full(drain); rest &= rest - 1) {
        uint8_t to = set_first(rest);
        const struct reply_due *due = &r->peers[to].vote_reply;
        if (drain_vote_is_pending(r, to)) {
            continue;
        }
        struct raft_message *send = drain_add_send(r, drain, RAFT_VOTE_REPLY, to);
        send->token = due->token;
        send->vote_reply.granted = due->term == r->state.term && r->state.vote == to;
        rolled_back_fill_vote_reply(r, send);
        r->vote_reply_due &= ~set_of(to);
    }
}

static void drain_replies(struct raft *r, struct drain *drain)
{
    bool reply = r->append_reply_due || raft_ackable_index(r) > r->ack_sent_index;
    if (reply && follower_may_reply(r) && !drain_full(drain)) {
        follower_build_reply(r, drain_add_send(r, drain, RAFT_APPEND_REPLY, r->leader));
        r->ack_sent_index = raft_ackable_index(r);
        r->append_reply_due = false;
    }
    drain_vote_replies(r, drain);
    for (; r->pre_vote_reply_due != 0 && !drain_full(drain);
         r->pre_vote_reply_due &= r->pre_vote_reply_due - 1) {
        uint8_t to = set_first(r->pre_vote_reply_due);
        const struct reply_due *due = &r->peers[to].pre_vote_reply;
        struct raft_message *send = drain_add_send(r, drain, RAFT_PRE_VOTE_REPLY, to);
        send->token = due->token;
        send->vote_reply.granted = due->granted && due->term >= r->state.term;
        rolled_back_fill_vote_reply(r, send);
        send->term = send->vote_reply.granted ? due->term : r->state.term;
    }
    for (; r->stale_reply_due != 0 && !drain_full(drain);
         r->stale_reply_due &= r->stale_reply_due - 1) {
        uint8_t to = set_first(r->stale_reply_due);
        struct raft_message *send = drain_add_send(r, drain, RAFT_APPEND_REPLY, to);
        send->token = r->peers[to].stale_reply.token;
        send->append_reply.stream_number = r->peers[to].stale_reply.stream_number;
    }
}

bool raft_needs_drain(const struct raft *r)
{
    return r->dirty;
}

uint32_t raft_drain(struct raft *r, struct raft_effect *effects, uint32_t effects_max)
{
    struct drain drain = {effects, 0, effects_max};

    ASSERT(effects_max > 0);
    if (!r->dirty) {
        return 0;
    }
    drain_state(r, &drain);
    drain_log(r, &drain);
    if (UNLIKELY(r->pre_vote_due != 0)) {
        drain_pre_votes(r, &drain);
    }
    if (LIKELY(r->state_durable.term == r->state.term)) {
        drain_requests(r, &drain);
        drain_replies(r, &drain);
    }
    if (r->commit_index > r->commit_drained && !drain_full(&drain)) {
        drain_add(&drain, RAFT_EFFECT_COMMIT)->commit.index = r->commit_index;
        r->commit_drained = r->commit_index;
    }
    if (UNLIKELY(r->create_due) && leader_may_create_entry(r) && !drain_full(&drain)) {
        leader_build_create_entry(r, drain_add(&drain, RAFT_EFFECT_CREATE_ENTRY));
        r->create_due = false;
    }
    r->dirty = drain_full(&drain); /* If there was room left, nothing more is due. */
    return drain.count;
}

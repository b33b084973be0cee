/* raft.c: starts the core, receives its events and returns its state.
 *
 * raft_step() checks the sender, the store, the incarnation and the term of a message, and passes
 * the event to the file that handles it.
 */
#include "engine/raft/raft.h"

#include "engine/base/min_max.h"
#include "engine/raft/internal.h"

#include <string.h>

const char *const raft_counter_names[] = {RAFT_COUNTERS(REPORT_FIELD_NAME)};

uint32_t raft_size_bytes(void)
{
    return (uint32_t)((sizeof(struct raft) + 63u) & ~(size_t)63u);
}

static void raft_init_log(struct raft *r, const struct raft_recovered *recovered)
{
    struct entry_id last = recovered->last;

    ASSERT((last.term == 0) == (last.index == 0));
    ASSERT(recovered->start.index <= last.index);
    ASSERT((recovered->run_count > 0) == (last.index > recovered->start.index));
    r->start = recovered->start;
    bool dropped = recovered->floor.index > recovered->start.index;
    terms_init(&r->terms, dropped ? recovered->floor : recovered->start);
    for (uint32_t i = 0; i < recovered->run_count; i++) {
        bool newest = i + 1 == recovered->run_count;
        uint64_t end = newest ? last.index : recovered->runs[i + 1].first_index - 1;
        terms_append_run(&r->terms, recovered->runs[i], end);
    }
    ASSERT(terms_last(&r->terms).term == last.term);
    r->submitted_index = last.index;
    r->durable_index = last.index;
    r->epoch = recovered->epoch;
    /* The next leader reports what else is committed (rule A10). */
    ASSERT(recovered->commit_index <= last.index);
    r->commit_index = max_u64(r->start.index, recovered->commit_index);
    r->commit_drained = r->commit_index;
    r->verified_index = r->commit_index;
}

static void raft_init_state(struct raft *r, const struct raft_recovered *recovered)
{
    ASSERT(recovered->hard.vote <= NODE_ID_MAX);
    r->state_durable = recovered->hard;
    r->state = r->state_durable;
    r->state.entry_term = max_u64(recovered->hard.entry_term, recovered->last.term);
    r->state.bootstrapped = recovered->hard.bootstrapped || r->commit_index >= 1;
    if (recovered->last.term > recovered->hard.term) {
        r->state.term = recovered->last.term;
        r->state.vote = RAFT_NO_NODE;
    }
}

void raft_init(struct raft *r,
               const struct raft_config *config,
               const struct raft_recovered *recovered,
               uint64_t now_ns)
{
    ASSERT(((uintptr_t)r & 63u) == 0);
    ASSERT(config->self >= 1);
    ASSERT(config->self <= NODE_ID_MAX);
    ASSERT(config->heartbeat_ns > 0);
    ASSERT(config->heartbeat_ns * 10 <= config->election_min_ns);
    ASSERT(config->election_min_ns <= config->election_max_ns);
    memset(r, 0, sizeof(*r));
    r->config = *config;
    r->now_ns = now_ns;
    r->token = config->incarnation << 32;
    prng_init(&r->prng, config->seed);
    raft_init_log(r, recovered);
    raft_init_state(r, recovered);
    membership_init(r, recovered);
    election_init(r);
    r->dirty = true;
}

void raft_log_append(struct raft *r,
                     struct entry_id id,
                     const struct raft_configuration *configuration)
{
    ASSERT(r->truncation == TRUNCATE_NONE);
    ASSERT(id.term <= r->state.term);
    terms_append(&r->terms, id);
    r->state.entry_term = max_u64(r->state.entry_term, id.term);
    if (UNLIKELY(configuration != nullptr)) {
        membership_append(r, configuration, id.index);
    }
}

void raft_commit_to(struct raft *r, uint64_t index)
{
    ASSERT(index > r->commit_index);
    ASSERT(index <= r->verified_index);
    ASSERT(index <= raft_kept_index(r));
    r->commit_index = index;
    r->state.bootstrapped = true;
}

/* A message of an earlier incarnation than the newest one heard is usually late. But if it answers
 * an APPEND that was sent since the newer incarnation was heard, then the earlier one runs now: its
 * disk was replaced by an old copy (rule M7). */
static void raft_on_older_incarnation(struct raft *r, const struct raft_message *m)
{
    struct peer *peer = &r->peers[m->from];
    bool runs_now = r->role == RAFT_LEADER && m->kind == RAFT_APPEND_REPLY &&
                    m->term == r->state.term && m->token > peer->incarnation_token &&
                    m->token <= peer->sent_token;
    if (runs_now && set_has(r->members, m->from)) {
        peer->incarnation = m->from_incarnation;
        peer->incarnation_token = r->token;
        rolled_back_mark(r, m->from);
    }
}

/* Incarnations count the starts of one log, so those of another store are not comparable. */
static void raft_note_store(struct raft *r, const struct raft_message *m)
{
    struct peer *peer = &r->peers[m->from];
    bool was_heard = peer->store != 0;

    peer->store = m->from_store;
    peer->incarnation = 0;
    if (was_heard && r->role == RAFT_LEADER && set_has(r->members, m->from)) {
        membership_forget(r, m->from);
        progress_probe(r, m->from, r->terms.last_index);
    }
}

/* A quorum has elected the sender. It may have been readmitted while this node was cut off. */
static bool raft_is_new_leader(const struct raft *r, const struct raft_message *m)
{
    return m->kind == RAFT_APPEND && r->role != RAFT_LEADER &&
           (m->term > r->state.term ||
            (m->term == r->state.term && r->term_leader == RAFT_NO_NODE));
}

/* A newer incarnation means that the peer has restarted, and may lack what was not durable: its log
 * is probed again. Messages of earlier incarnations do not count. */
static bool raft_accept_incarnation(struct raft *r, const struct raft_message *m)
{
    struct peer *peer = &r->peers[m->from];

    if (UNLIKELY(m->from_store != peer->store)) {
        raft_note_store(r, m);
    }
    if (LIKELY(m->from_incarnation == peer->incarnation)) {
        return true;
    }
    if (m->from_incarnation < peer->incarnation && !raft_is_new_leader(r, m)) {
        r->counters.stale_session++;
        raft_on_older_incarnation(r, m);
        return false;
    }
    bool restarted = peer->incarnation != 0;
    peer->incarnation = m->from_incarnation;
    peer->incarnation_token = r->token;
    if (restarted && r->role == RAFT_LEADER && set_has(r->members, m->from)) {
        progress_probe(r, m->from, r->terms.last_index);
        rolled_back_on_restart(r, m->from);
    }
    return true;
}

/* Answer a request of an older term with the own term, which its sender then adopts (rule A6). A
 * reply of an older term is dropped. */
static void raft_on_older_term(struct raft *r, const struct raft_message *m)
{
    struct peer *peer = &r->peers[m->from];
    struct reply_due reply = {.token = m->token, .term = m->term};

    r->counters.stale_term++;
    switch (m->kind) {
    case RAFT_PRE_VOTE:
        peer->pre_vote_reply = reply;
        r->pre_vote_reply_due |= set_of(m->from);
        break;
    case RAFT_VOTE:
        peer->vote_reply = reply;
        r->vote_reply_due |= set_of(m->from);
        break;
    case RAFT_APPEND:
        reply.stream_number = m->append.stream_number;
        peer->stale_reply = reply;
        r->stale_reply_due |= set_of(m->from);
        break;
    case RAFT_TIMEOUT_NOW: /* It comes with an APPEND, which is answered. */
    case RAFT_PRE_VOTE_REPLY:
    case RAFT_VOTE_REPLY:
    case RAFT_APPEND_REPLY:
        break;
    }
}

/* Adopt the newer term of a message (rule A5), and return whether the message needs more than that.
 * A pre-vote and its grant name a term that no node has yet (rule B3). A vote request is ignored
 * while a leader is heard, unless that leader ordered the campaign (rule B4). */
static bool raft_on_newer_term(struct raft *r, const struct raft_message *m)
{
    switch (m->kind) {
    case RAFT_PRE_VOTE:
        return true;
    case RAFT_PRE_VOTE_REPLY:
        if (m->vote_reply.granted) {
            return true;
        }
        break;
    case RAFT_VOTE:
        if (!m->vote.transfer && election_sticky(r)) {
            r->counters.sticky_ignored++;
            return false;
        }
        break;
    case RAFT_APPEND:
        election_become_follower(r, m->term, m->from);
        return true;
    case RAFT_TIMEOUT_NOW: /* The order counts only for nodes that are in its term (rule J3). */
        election_become_follower(r, m->term, m->from);
        return false;
    case RAFT_VOTE_REPLY:
    case RAFT_APPEND_REPLY:
        break;
    }
    election_become_follower(r, m->term, RAFT_NO_NODE);
    return m->kind == RAFT_VOTE;
}

static void raft_check_message(const struct raft *r, const struct raft_message *m)
{
    ASSERT(m->to == r->config.self);
    ASSERT(m->from != r->config.self);
    ASSERT(m->from >= 1);
    ASSERT(m->from <= NODE_ID_MAX);
    ASSERT(m->term > 0);
    if (m->kind == RAFT_APPEND) {
        ASSERT((m->append.prev.term == 0) == (m->append.prev.index == 0));
        ASSERT(m->append.prev.term <= m->term);
    }
    if (m->kind == RAFT_APPEND_REPLY) {
        ASSERT(m->append_reply.durable_index <= m->append_reply.verified_index);
    }
    if (m->kind == RAFT_VOTE || m->kind == RAFT_PRE_VOTE) {
        ASSERT((m->vote.last.term == 0) == (m->vote.last.index == 0));
        ASSERT(m->vote.last.term <= m->term);
        ASSERT(m->kind == RAFT_VOTE || !m->vote.transfer);
    }
    if (m->kind == RAFT_TIMEOUT_NOW) {
        ASSERT(m->timeout_now.last.term <= m->term);
        ASSERT(m->timeout_now.last.index > 0);
    }
}

/* Whether no correct peer would send this message: see raft_step(). */
static bool raft_finds_violation(const struct raft *r, const struct raft_message *m)
{
    return (m->kind == RAFT_APPEND && follower_finds_violation(r, m)) ||
           (m->kind == RAFT_APPEND_REPLY && progress_finds_violation(r, m));
}

static bool raft_is_election_message(const struct raft_message *m)
{
    return m->kind == RAFT_PRE_VOTE || m->kind == RAFT_PRE_VOTE_REPLY || m->kind == RAFT_VOTE ||
           m->kind == RAFT_VOTE_REPLY;
}

static void raft_on_message(struct raft *r, const struct raft_message *m)
{
    raft_check_message(r, m);
    if (!senders_accept(r, m)) {
        return;
    }
    if (m->term > r->state.term && m->term - r->state.term > TERM_JUMP_MAX) {
        r->counters.absurd_term++;
        return;
    }
    if (is_rolled_back(r, m->from) && raft_is_election_message(m)) {
        r->counters.rolled_back_ignored++;
        return;
    }
    if (!raft_accept_incarnation(r, m)) {
        return;
    }
    if (m->term < r->state.term) {
        raft_on_older_term(r, m);
        return;
    }
    if (UNLIKELY(raft_finds_violation(r, m))) {
        r->counters.protocol_violations++;
        return;
    }
    if (m->term > r->state.term && !raft_on_newer_term(r, m)) {
        return;
    }
    switch (m->kind) {
    case RAFT_PRE_VOTE:
        election_on_pre_vote(r, m);
        break;
    case RAFT_PRE_VOTE_REPLY:
        election_on_pre_vote_reply(r, m);
        break;
    case RAFT_VOTE:
        election_on_vote(r, m);
        break;
    case RAFT_VOTE_REPLY:
        election_on_vote_reply(r, m);
        break;
    case RAFT_APPEND:
        follower_on_append(r, m);
        break;
    case RAFT_APPEND_REPLY:
        leader_on_append_reply(r, m);
        break;
    case RAFT_TIMEOUT_NOW:
        transfer_on_timeout_now(r, m);
        break;
    }
}

static void raft_on_log_durable(struct raft *r, uint64_t epoch, uint64_t index)
{
    ASSERT(epoch <= r->epoch);
    if (epoch != r->epoch || r->truncation == TRUNCATE_WRITING) {
        r->counters.stale_durable++; /* The written entries have been truncated (rule E3). */
        return;
    }
    ASSERT(index <= r->submitted_index);
    r->durable_index = max_u64(r->durable_index, index);
    follower_meet_threshold(r);
    if (r->role == RAFT_LEADER) {
        r->match[r->config.self] = r->durable_index;
        leader_update_commit(r);
        transfer_advance(r);
    }
}

static void raft_on_state_durable(struct raft *r, const struct raft_event *event)
{
    ASSERT(r->state_in_flight);
    ASSERT(hard_state_equals(&event->state_durable, &r->state_writing));
    r->state_in_flight = false;
    r->state_write_ns = r->now_ns - r->state_submitted_ns;
    r->state_durable = r->state_writing;
    election_state_durable(r);
}

static void raft_on_trimmed(struct raft *r, struct entry_id start)
{
    ASSERT(start.index <= r->commit_index);
    ASSERT(start.index <= r->durable_index);
    ASSERT(start.index >= r->start.index);
    terms_trim(&r->terms, start);
    r->start = start;
}

static void raft_on_tick(struct raft *r)
{
    if (r->role == RAFT_LEADER) {
        leader_tick(r);
    } else {
        election_tick(r);
    }
}

static void raft_on_unhealthy(struct raft *r)
{
    r->unhealthy = true;
    if (r->role == RAFT_LEADER) {
        transfer_or_step_down(r);
    } else if (r->role != RAFT_FOLLOWER) {
        election_become_follower(r, r->state.term, RAFT_NO_NODE);
    }
}

static void raft_on_time_lost(struct raft *r, uint64_t lost_ns)
{
    ASSERT(lost_ns <= r->now_ns);
    if (r->role == RAFT_LEADER) {
        leader_time_lost(r, lost_ns);
    } else {
        election_time_lost(r, lost_ns);
    }
}

static void raft_on_transfer(struct raft *r, uint8_t to)
{
    if (raft_transfer_check(r, to) == RAFT_TRANSFER_OK) {
        transfer_begin(r, to);
    }
}

static enum raft_result raft_dispatch(struct raft *r, const struct raft_event *event)
{
    enum raft_result result = RAFT_ACCEPTED;

    switch (event->kind) {
    case RAFT_EVENT_TICK:
        raft_on_tick(r);
        break;
    case RAFT_EVENT_MESSAGE:
        raft_on_message(r, event->message);
        break;
    case RAFT_EVENT_ENTRY:
        result = follower_on_entry(r, event);
        break;
    case RAFT_EVENT_PROPOSE:
        result = leader_propose(r, event);
        break;
    case RAFT_EVENT_SNAPSHOT:
        result = install_on_snapshot(r, event->snapshot);
        break;
    case RAFT_EVENT_SNAPSHOT_DURABLE:
        install_durable(r, event->snapshot);
        break;
    case RAFT_EVENT_LOG_DURABLE:
        raft_on_log_durable(r, event->log_durable.epoch, event->log_durable.index);
        break;
    case RAFT_EVENT_STATE_DURABLE:
        raft_on_state_durable(r, event);
        break;
    case RAFT_EVENT_TRUNCATE_DURABLE:
        follower_truncate_durable(r, event->truncate_durable.epoch);
        break;
    case RAFT_EVENT_TRIMMED:
        raft_on_trimmed(r, event->trimmed.start);
        break;
    case RAFT_EVENT_UNHEALTHY:
        raft_on_unhealthy(r);
        break;
    case RAFT_EVENT_HEALTHY:
        r->unhealthy = false;
        break;
    case RAFT_EVENT_TIME_LOST:
        raft_on_time_lost(r, event->time_lost.lost_ns);
        break;
    case RAFT_EVENT_LEADER_GONE:
        election_leader_gone(r);
        break;
    case RAFT_EVENT_TRANSFER:
        raft_on_transfer(r, event->transfer.to);
        break;
    case RAFT_EVENT_HEARTBEAT:
        r->append_due |= r->role == RAFT_LEADER ? event->heartbeat.to & r->members : 0;
        break;
    case RAFT_EVENT_NEW_LOG:
        result = leader_on_new_log(r, event->new_log.node, event->new_log.store);
        break;
    case RAFT_EVENT_READ:
        result = read_register(r, event->read.only_leadership);
        break;
    case RAFT_EVENT_REPORT:
        result = senders_on_report(r, event->report);
        break;
    case RAFT_EVENT_REPORT_EXPIRED:
        r->reported = (struct raft_configuration){0};
        break;
    }
    return result;
}

enum raft_result raft_step(struct raft *r, const struct raft_event *event)
{
    ASSERT(event->now_ns >= r->now_ns);
    r->now_ns = event->now_ns;
    r->dirty = r->dirty || event->kind != RAFT_EVENT_TICK;
    enum raft_result result = raft_dispatch(r, event);
    ASSERT(r->commit_index <= r->verified_index);
    ASSERT(r->verified_index <= r->terms.last_index);
    return result;
}

uint64_t raft_deadline_ns(const struct raft *r)
{
    switch (r->role) {
    case RAFT_LEADER:
        return r->transfer_to == RAFT_NO_NODE ? r->heartbeat_due_ns
                                              : min_u64(r->heartbeat_due_ns, r->transfer_due_ns);
    case RAFT_FOLLOWER:
        return r->election_due_ns;
    case RAFT_PRE_CANDIDATE:
    case RAFT_CANDIDATE:
        break;
    }
    return min_u64(r->election_due_ns, r->resend_due_ns);
}

bool raft_ack(const struct raft *r, struct raft_message *reply)
{
    if (!follower_may_reply(r)) {
        return false;
    }
    memset(reply, 0, sizeof(*reply));
    raft_fill_header(r, reply, RAFT_APPEND_REPLY, r->leader);
    follower_build_reply(r, reply);
    return true;
}

enum raft_role raft_role(const struct raft *r)
{
    return r->role;
}

uint64_t raft_term(const struct raft *r)
{
    return r->state.term;
}

uint8_t raft_vote(const struct raft *r)
{
    return r->state.vote;
}

uint8_t raft_leader(const struct raft *r)
{
    return r->leader;
}

struct entry_id raft_last(const struct raft *r)
{
    return terms_last(&r->terms);
}

struct entry_id raft_start(const struct raft *r)
{
    return r->start;
}

uint64_t raft_commit_index(const struct raft *r)
{
    return r->commit_index;
}

uint64_t raft_verified_index(const struct raft *r)
{
    return r->verified_index;
}

uint64_t raft_durable_index(const struct raft *r)
{
    return r->durable_index;
}

uint64_t raft_epoch(const struct raft *r)
{
    return r->epoch;
}

uint64_t raft_state_write_ns(const struct raft *r, uint64_t now_ns)
{
    ASSERT(now_ns >= r->now_ns);
    /* Pre-votes need no write. So a past one counts as 0 while they fail. */
    uint64_t last_ns = r->role == RAFT_PRE_CANDIDATE ? 0 : r->state_write_ns;
    return max_u64(last_ns, r->state_in_flight ? now_ns - r->state_submitted_ns : 0);
}

bool raft_bootstrapped(const struct raft *r)
{
    return r->state.bootstrapped;
}

struct entry_id raft_vote_threshold(const struct raft *r)
{
    return r->state.vote_threshold;
}

raft_set raft_rolled_back(const struct raft *r)
{
    return r->rolled_back;
}

bool raft_truncate_pending(const struct raft *r)
{
    return r->truncation != TRUNCATE_NONE;
}

bool raft_accepts_proposals(const struct raft *r)
{
    return leader_is_ready(r) && LIKELY(membership_votes(r, r->config.self));
}

bool raft_accepts_configurations(const struct raft *r)
{
    return raft_accepts_proposals(r) && leader_may_change_members(r);
}

const struct terms *raft_terms(const struct raft *r)
{
    return &r->terms;
}

uint64_t raft_entry_term(const struct raft *r, uint64_t index)
{
    return raft_term_of(r, index);
}

const struct raft_configuration *raft_configuration(const struct raft *r)
{
    return &r->configuration;
}

uint64_t raft_peer_incarnation(const struct raft *r, uint8_t peer)
{
    ASSERT(peer <= NODE_ID_MAX);
    return r->peers[peer].incarnation;
}

struct raft_replication raft_replication(const struct raft *r, uint8_t peer)
{
    const struct peer *p = &r->peers[peer];
    struct raft_replication replication = {0};

    ASSERT(peer >= 1);
    ASSERT(peer <= NODE_ID_MAX);
    if (r->role != RAFT_LEADER || !set_has(r->members, peer)) {
        return replication;
    }
    replication.active = p->progress == PROGRESS_REPLICATE;
    replication.stream_number = p->stream_number;
    replication.incarnation = p->incarnation;
    replication.next_index = p->next_index;
    replication.match_index = r->match[peer];
    replication.behind = p->behind;
    return replication;
}

raft_set raft_silent_members(const struct raft *r, uint64_t silence_ns)
{
    raft_set unheard = 0;

    for (raft_set rest = r->role == RAFT_LEADER ? r->members : 0; rest != 0; rest &= rest - 1) {
        uint8_t id = set_first(rest);
        unheard |= r->now_ns - r->heard_ns[id] > silence_ns ? set_of(id) : 0;
    }
    return unheard;
}

const struct raft_counters *raft_counters(const struct raft *r)
{
    return &r->counters;
}

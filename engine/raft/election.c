/* election.c: elections, and with them the role, the term and the vote (sections 3.4 and 9.6).
 *
 * A node campaigns only after a successful pre-vote, and a voter that has just heard a leader
 * grants neither kind (rules B3, B4). A leadership transfer (section 3.10) is the exception to
 * both. A vote counts once it is durable: until then raft_drain() returns neither the VOTE of a
 * candidate nor the reply of a voter, and the candidate does not count its own vote (rule A1).
 *
 * Three rules only decide when a node asks for votes, so safety does not depend on them: a term
 * waits for slow disks (B11), the first round of pre-votes has one winner (B12), and evidence of
 * the leader's end replaces the timeout (B13). A fourth only drops messages, as a network may: a
 * voter ignores a leader that returns during the election (B14).
 */
#include "engine/raft/internal.h"

/* The hard state has two copies, and a vote may have to wait for an earlier write of both. */
constexpr uint32_t VOTE_WRITES_MAX = 4;
/* A failed term lasts as long as the slow writes, however short the wait. So it grows fast. */
constexpr uint32_t PATIENCE_GROWTH = 4;
/* A node repeats its PRE_VOTE with each heartbeat interval. One of these may be lost. */
constexpr uint32_t AWAITED_HEARTBEATS = 3;

/* How long a term without a leader waits for votes (rule B11). The voters' disks are probably as
 * slow as this node's. In case they are slower, each term that has failed lengthens the wait. */
static uint64_t election_patience_ns(const struct raft *r)
{
    uint64_t most_ns = r->timeout_ns + VOTE_WRITES_MAX * r->config.disk_stall_ns;
    uint64_t patience_ns = r->timeout_ns + 2 * r->state_write_ns;

    for (uint32_t i = 1; i < r->leaderless_terms && patience_ns < most_ns; i++) {
        patience_ns *= PATIENCE_GROWTH;
    }
    return min_u64(patience_ns, most_ns);
}

/* Restart the election timeout with a new random length (rule B7). */
static void election_restart_timer(struct raft *r)
{
    r->timeout_ns = prng_between(&r->prng, r->config.election_min_ns, r->config.election_max_ns);
    r->election_due_ns = r->now_ns + r->timeout_ns;
}

void election_init(struct raft *r)
{
    r->role = RAFT_FOLLOWER;
    election_restart_timer(r);
}

/* A new message of the leader restarts the election timeout with the same length.
 *
 * The last messages of a leader may arrive after the evidence of its end. But the later one does,
 * the more likely the evidence is wrong. So the node then waits as long again as the leader has
 * outlived the evidence, which soon amounts to the usual timeout. */
void election_leader_heard(struct raft *r)
{
    r->leader_heard = true;
    r->removal = REMOVAL_NONE;
    r->first_round = FIRST_ROUND_AHEAD;
    r->sticky_until_ns = r->now_ns + r->config.election_min_ns;
    r->election_due_ns = r->now_ns + r->timeout_ns;
    if (UNLIKELY(r->leader_gone_ns != 0)) {
        uint64_t due_ns = r->now_ns + (r->now_ns - r->leader_gone_ns);
        r->sticky_until_ns = min_u64(due_ns, r->sticky_until_ns);
        r->election_due_ns = min_u64(due_ns, r->election_due_ns);
    }
}

/* The timeout and the stickiness end now. The other voters stay sticky without evidence of their
 * own, so only a quorum with evidence replaces the leader (rule B13). */
void election_leader_gone(struct raft *r)
{
    if (r->first_round == FIRST_ROUND_AHEAD) {
        r->leader_gone_ns = r->now_ns;
        r->sticky_until_ns = r->now_ns;
        r->election_due_ns = r->now_ns;
    }
}

/* Whether a leader was heard within the shortest election timeout (rule B4). A leader always hears
 * itself. */
bool election_sticky(const struct raft *r)
{
    return r->role == RAFT_LEADER || r->now_ns < r->sticky_until_ns;
}

static void election_set_role(struct raft *r, enum raft_role role)
{
    r->role = role;
    r->append_due = 0;
    r->vote_due = 0;
    r->pre_vote_due = 0;
    r->create_due = false;
    r->campaign_for_transfer = false;
    r->first_round = FIRST_ROUND_OVER;
    transfer_end(r);
    read_lose(r);
    r->dirty = true;
    election_restart_timer(r);
}

static void election_new_term(struct raft *r, uint64_t term)
{
    ASSERT(term > r->state.term);
    r->state.term = term;
    r->leaderless_terms = r->term_leader == RAFT_NO_NODE ? r->leaderless_terms + 1 : 1;
    r->state.vote = RAFT_NO_NODE; /* A vote is cleared only here (rule A2). */
    r->term_leader = RAFT_NO_NODE;
    r->leader_gone_ns = 0;
    r->awaits_until_ns = 0;
    r->leader_back_ns = 0;
    follower_new_term(r);
}

/* Become a follower in `term`, of `leader` if it is known. Within a term the vote stays. */
void election_become_follower(struct raft *r, uint64_t term, uint8_t leader)
{
    ASSERT(term >= r->state.term);
    ASSERT(leader != r->config.self);
    if (r->role == RAFT_LEADER) {
        r->counters.step_downs++;
        r->verified_index = r->commit_index;
    }
    if (term > r->state.term) {
        election_new_term(r, term);
    }
    election_set_role(r, RAFT_FOLLOWER);
    r->leader = leader;
    if (leader != RAFT_NO_NODE) {
        ASSERT(r->term_leader == RAFT_NO_NODE || r->term_leader == leader);
        r->term_leader = leader;
        r->leader_back_ns = 0;
    }
}

/* Follow the leader of this term, which has sent a new message. */
void election_follow(struct raft *r, uint8_t leader)
{
    ASSERT(r->role != RAFT_LEADER); /* Or it is a violation: follower_finds_violation(). */
    if (UNLIKELY(r->role != RAFT_FOLLOWER || r->leader != leader)) {
        election_become_follower(r, r->state.term, leader);
    }
}

/* Votes of rolled-back nodes do not count, also if they came before their rollback was reported. */
static bool election_is_granted(const struct raft *r)
{
    return quorum_agrees(&r->configuration, r->granted & ~r->rolled_back);
}

static void election_campaign(struct raft *r)
{
    ASSERT(r->truncation == TRUNCATE_NONE);
    election_new_term(r, r->state.term + 1);
    election_set_role(r, RAFT_CANDIDATE);
    r->state.vote = r->config.self;
    r->leader = RAFT_NO_NODE;
    r->granted = 0;
    r->answered = 0;
    for (raft_set rest = r->members; rest != 0; rest &= rest - 1) {
        r->peers[set_first(rest)].pinned_store = 0;
    }
    r->counters.elections_started++;
}

/* The leader transfers its leadership to this node. It has checked the log, and wants the election:
 * so no pre-vote is needed. */
void election_campaign_for_transfer(struct raft *r)
{
    ASSERT(r->role == RAFT_FOLLOWER || r->role == RAFT_PRE_CANDIDATE);
    ASSERT(election_may_campaign(r));
    election_campaign(r);
    r->campaign_for_transfer = true;
}

static void election_pre_campaign(struct raft *r)
{
    bool is_first = r->first_round == FIRST_ROUND_AHEAD;

    election_set_role(r, RAFT_PRE_CANDIDATE);
    r->first_round = is_first ? FIRST_ROUND_RUNNING : FIRST_ROUND_OVER;
    r->pre_vote_begin_ns = r->now_ns;
    r->leader = RAFT_NO_NODE;
    r->granted = set_of(r->config.self);
    r->answered = 0;
    r->attempt_token = ++r->token;
    r->pre_vote_due = membership_other_voters(r);
    r->resend_due_ns = r->now_ns + r->config.heartbeat_ns;
    r->counters.pre_votes_started++;
    if (election_is_granted(r)) {
        election_campaign(r);
    }
}

/* ---- A leader that returns during the election (rule B14). ----
 *
 * The candidate's term will depose that leader. A voter that followed it meanwhile would ignore the
 * VOTE (rule B4), or have a longer log than the candidate. No node would win the term. */

/* Ignore the leader for some time. Without a leader, the caller also drops its entries. */
static void election_await_vote(struct raft *r, uint64_t until_ns)
{
    r->leader = RAFT_NO_NODE;
    r->awaits_until_ns = max_u64(until_ns, r->awaits_until_ns);
}

/* This node has granted the pre-vote `m`. A pre-candidate that hears no replies repeats it for
 * ever, so it must not hold this node until a leader that is back has lost its quorum (rule B5). A
 * candidate repeats it only while it writes its vote. */
static void election_await_sender(struct raft *r, const struct raft_message *m)
{
    uint64_t until_ns = r->now_ns + AWAITED_HEARTBEATS * r->config.heartbeat_ns;

    if (r->leader_back_ns != 0 && m->token != CANDIDATE_TOKEN) {
        until_ns = min_u64(r->leader_back_ns + r->config.election_min_ns / 2, until_ns);
    }
    election_await_vote(r, until_ns);
}

/* The leader of this term has sent a new APPEND. Returns whether this node ignores it. */
bool election_ignores_leader(struct raft *r)
{
    if (LIKELY(r->now_ns >= r->awaits_until_ns)) {
        return false;
    }
    r->leader_back_ns = r->leader_back_ns != 0 ? r->leader_back_ns : r->now_ns;
    return true;
}

/* ---- The first round (rule B12). ---- */

/* All nodes of a term compute the same ranks. The store ids differ between groups, so the groups of
 * a dead node get different leaders. */
static uint64_t election_rank(const struct raft *r, uint8_t id)
{
    struct prng prng;

    prng_init(&prng, configuration_store(&r->configuration, id) + r->state.term * NODE_ID_MAX);
    return (prng_next(&prng) & ~(uint64_t)NODE_ID_MAX) | id;
}

static bool election_is_ranked(const struct raft *r)
{
    return r->first_round == FIRST_ROUND_RUNNING || r->first_round == FIRST_ROUND_GRANTED;
}

/* Whether the sender of a PRE_VOTE has a longer log than this node, or else a higher rank. */
static bool election_is_better(const struct raft *r, const struct raft_message *m)
{
    int order = entry_id_compare(m->vote.last, terms_last(&r->terms));

    return order != 0 ? order > 0 : election_rank(r, m->from) > election_rank(r, r->config.self);
}

/* This node has granted a pre-vote, and leaves the first round to its sender. */
static void election_yield(struct raft *r)
{
    if (election_is_ranked(r)) {
        /* Its own requests still leave, so that a rival that it has refused earlier asks again. */
        raft_set unsent = r->pre_vote_due;
        election_set_role(r, RAFT_FOLLOWER);
        r->pre_vote_due = unsent;
    } else if (r->first_round == FIRST_ROUND_AHEAD) {
        r->first_round = FIRST_ROUND_OVER;
        r->election_due_ns = r->now_ns + r->timeout_ns;
    }
}

/* Whether a voter of a higher rank may still campaign, apart from the lost leader. */
static bool election_has_rival(const struct raft *r)
{
    raft_set open = membership_other_voters(r) & ~r->granted & ~r->rolled_back;

    for (raft_set rest = open & ~set_of(r->term_leader); rest != 0; rest &= rest - 1) {
        if (election_rank(r, set_first(rest)) > election_rank(r, r->config.self)) {
            return true;
        }
    }
    return false;
}

/* Two pre-candidates can both have a quorum. So the one of the lower rank also waits for the grant
 * of the other, which has then yielded. That node may be down, so it gets only a heartbeat interval
 * and the time that the quorum took. */
static void election_on_pre_vote_quorum(struct raft *r)
{
    if (!election_is_ranked(r) || !election_has_rival(r)) {
        election_campaign(r);
    } else if (r->first_round == FIRST_ROUND_RUNNING) {
        uint64_t took_ns = min_u64(r->now_ns - r->pre_vote_begin_ns, r->config.election_min_ns / 2);
        r->first_round = FIRST_ROUND_GRANTED;
        r->election_due_ns = r->now_ns + r->config.heartbeat_ns + took_ns;
        election_await_vote(r, r->election_due_ns);
    }
}

/* ---- Timeouts and votes. ---- */

/* A node that has known no leader since its start cannot tell a failure from a cluster's start. */
static bool election_is_failover(const struct raft *r)
{
    bool knew_leader = r->leader_heard || r->counters.elections_won > 0;
    return knew_leader && !r->campaign_for_transfer && r->commit_index > 0;
}

static void election_win(struct raft *r)
{
    r->counters.failovers += election_is_failover(r);
    election_set_role(r, RAFT_LEADER);
    r->leader = r->config.self;
    r->term_leader = r->config.self;
    r->counters.elections_won++;
    leader_begin(r);
}

/* Whether this node has seen its term begin, and still expects it to elect a leader. */
static bool election_awaits_votes(const struct raft *r)
{
    return r->term_leader == RAFT_NO_NODE && r->leaderless_terms > 0 &&
           r->role != RAFT_PRE_CANDIDATE;
}

/* A write of the hard state is durable. If it has the candidate's own vote, that counts now, and
 * the candidate requests the votes of the others. */
void election_state_durable(struct raft *r)
{
    if (election_awaits_votes(r)) {
        r->election_due_ns = r->now_ns + election_patience_ns(r);
    }
    if (r->role != RAFT_CANDIDATE || set_has(r->granted, r->config.self)) {
        return;
    }
    if (r->state_durable.term != r->state.term || r->state_durable.vote != r->config.self) {
        return;
    }
    r->granted |= set_of(r->config.self);
    r->attempt_token = ++r->token;
    r->pre_vote_due = 0;
    r->vote_due = membership_other_voters(r);
    r->resend_due_ns = r->now_ns + r->config.heartbeat_ns;
    if (election_is_granted(r)) {
        election_win(r);
    }
}

/* A crash can leave an empty log to a node that knows of the first commit. Other empty nodes could
 * elect it, and it would not wait for every voter as the leader of a new cluster does. */
static bool lacks_first_commit(const struct raft *r)
{
    return r->state.bootstrapped && r->terms.last_index == 0;
}

/* These do not campaign: learners and removed nodes (rule B10), a node whose disk stalls (rule B8),
 * one that rolled back, one whose log is being truncated, as a leader's log only grows, and one
 * whose log does not reach its own vote threshold (rule M2). */
bool election_may_campaign(const struct raft *r)
{
    return membership_may_lead(r) && !r->unhealthy && r->truncation == TRUNCATE_NONE &&
           entry_id_compare(terms_last(&r->terms), r->state.vote_threshold) >= 0 &&
           !is_rolled_back(r, r->config.self) && !lacks_first_commit(r);
}

static void election_time_out(struct raft *r)
{
    if (!election_may_campaign(r)) {
        election_become_follower(r, r->state.term, RAFT_NO_NODE);
    } else if (election_awaits_votes(r) && r->state.vote != RAFT_NO_NODE && r->state_in_flight) {
        r->election_due_ns = r->now_ns + r->timeout_ns; /* The wait begins after the write. */
    } else if (r->first_round == FIRST_ROUND_GRANTED && election_is_granted(r)) {
        election_campaign(r);
    } else {
        election_pre_campaign(r);
    }
}

void election_tick(struct raft *r)
{
    ASSERT(r->role != RAFT_LEADER);
    if (r->now_ns >= r->election_due_ns) {
        election_time_out(r);
        return;
    }
    if (r->role == RAFT_FOLLOWER || r->now_ns < r->resend_due_ns) {
        return;
    }
    /* Requests may be lost: repeat those that were not answered, with the same token. A voter that
     * has refused in the first round may have lost the leader since. One that has granted the
     * pre-vote waits for the VOTE only while the repeats go on (rule B14). */
    const raft_set voters = membership_other_voters(r);
    r->resend_due_ns = r->now_ns + r->config.heartbeat_ns;
    r->dirty = true;
    if (r->role == RAFT_PRE_CANDIDATE) {
        raft_set refused = election_is_ranked(r) ? 0 : r->answered & ~r->granted;
        r->pre_vote_due = voters & ~refused;
    } else if (set_has(r->granted, r->config.self)) {
        r->vote_due = voters & ~r->answered;
    } else if (!r->campaign_for_transfer) {
        r->pre_vote_due = voters;
    }
}

/* Whether a candidate with this last entry has all that this node has (section 3.6.1, rule B1), or
 * may have lost. */
static bool election_up_to_date(const struct raft *r, struct entry_id last)
{
    return entry_id_compare(last, terms_last(&r->terms)) >= 0 &&
           entry_id_compare(last, r->state.vote_threshold) >= 0;
}

/* Whether this node can vote for `id` in its current term. */
static bool election_may_vote_for(const struct raft *r, uint8_t id)
{
    bool free = r->state.vote == RAFT_NO_NODE && r->term_leader == RAFT_NO_NODE;
    return r->state.vote == id || (free && !is_rolled_back(r, r->config.self));
}

/* A pre-vote promises nothing, so its reply waits for no write. */
void election_on_pre_vote(struct raft *r, const struct raft_message *m)
{
    if (r->leader_gone_ns != 0 && r->first_round == FIRST_ROUND_AHEAD) {
        election_tick(r); /* The request may come between the evidence and its tick. */
    }
    struct peer *peer = &r->peers[m->from];
    bool newer = m->term > r->state.term && !is_rolled_back(r, r->config.self);
    bool free = newer || election_may_vote_for(r, m->from);
    bool granted = m->term >= r->state.term && free && !election_sticky(r) &&
                   election_up_to_date(r, m->vote.last);

    if (election_is_ranked(r) && r->now_ns < r->election_due_ns && !election_is_better(r, m)) {
        granted = false;
        /* The sender has lost the leader by now, so ask it again, once for each of its rounds. */
        if (m->token > peer->pre_vote_reply.token) {
            r->pre_vote_due |= set_of(m->from) & membership_other_voters(r) & ~r->granted;
        }
    } else if (granted) {
        election_yield(r);
        election_await_sender(r, m);
    }
    peer->pre_vote_reply = (struct reply_due){m->token, m->term, 0, granted};
    r->pre_vote_reply_due |= set_of(m->from);
    r->dirty = true;
}

void election_on_pre_vote_reply(struct raft *r, const struct raft_message *m)
{
    if (r->role != RAFT_PRE_CANDIDATE || m->token != r->attempt_token) {
        r->counters.stale_token++;
        return;
    }
    r->answered |= set_of(m->from);
    rolled_back_on_vote_reply(r, m);
    if (!m->vote_reply.granted || m->term != r->state.term + 1) {
        return;
    }
    r->granted |= set_of(m->from);
    if (election_is_granted(r)) {
        election_on_pre_vote_quorum(r);
    }
}

/* The reply is due at once, and raft_drain() returns it when the vote is durable. A node that is a
 * learner by its own configuration votes too, because that may be outdated (rule B10). */
void election_on_vote(struct raft *r, const struct raft_message *m)
{
    struct peer *peer = &r->peers[m->from];

    ASSERT(m->term == r->state.term);
    if (r->state.vote != m->from && election_may_vote_for(r, m->from) &&
        election_up_to_date(r, m->vote.last)) {
        ASSERT(r->role == RAFT_FOLLOWER || r->role == RAFT_PRE_CANDIDATE);
        r->state.vote = m->from;
        election_set_role(r, RAFT_FOLLOWER);
    }
    if (r->state.vote == m->from) {
        r->counters.votes_granted++;
    } else {
        r->counters.votes_refused++;
    }
    peer->vote_reply = (struct reply_due){m->token, m->term, 0, false};
    r->vote_reply_due |= set_of(m->from);
    r->dirty = true;
}

void election_on_vote_reply(struct raft *r, const struct raft_message *m)
{
    if (r->role == RAFT_LEADER && m->token == r->attempt_token) {
        membership_pin(r, m->from, m->from_store);
        return;
    }
    if (r->role != RAFT_CANDIDATE || m->token != r->attempt_token) {
        r->counters.stale_token++;
        return;
    }
    ASSERT(set_has(r->granted, r->config.self)); /* No vote was requested before. */
    r->answered |= set_of(m->from);
    membership_pin(r, m->from, m->from_store);
    rolled_back_on_vote_reply(r, m);
    if (!m->vote_reply.granted) {
        return;
    }
    r->granted |= set_of(m->from);
    if (election_is_granted(r)) {
        election_win(r);
    }
}

/* A message or a write may have restarted the timeout since the pause (rule O2). So the pause
 * leaves at most one whole timeout. */
void election_time_lost(struct raft *r, uint64_t lost_ns)
{
    uint64_t whole_ns = election_awaits_votes(r) ? election_patience_ns(r) : r->timeout_ns;
    uint64_t due_ns = min_u64(r->election_due_ns + lost_ns, r->now_ns + whole_ns);

    r->election_due_ns = max_u64(due_ns, r->election_due_ns);
}

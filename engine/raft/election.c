/* election.c: elections, and with them the role, the term and the vote (sections 3.4 and 9.6).
 *
 * A node campaigns only after a successful pre-vote, and a voter that has just heard a leader
 * grants neither kind (rules B3, B4). A leadership transfer (section 3.10) is the exception to
 * both. A vote counts once it is durable: until then raft_drain() returns neither the VOTE of a
 * candidate nor the reply of a voter, and the candidate does not count its own vote (rule A1).
 */
#include "engine/raft/internal.h"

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

/* A new message of the leader restarts the election timeout with the same length. */
void election_leader_heard(struct raft *r)
{
    r->leader_heard = true;
    r->removal = REMOVAL_NONE;
    r->leader_heard_ns = r->now_ns;
    r->election_due_ns = r->now_ns + r->timeout_ns;
}

/* Whether a leader was heard within the shortest election timeout (rule B4). A leader always hears
 * itself. */
bool election_sticky(const struct raft *r)
{
    if (r->role == RAFT_LEADER) {
        return true;
    }
    return r->leader_heard && r->now_ns - r->leader_heard_ns < r->config.election_min_ns;
}

static void election_set_role(struct raft *r, enum raft_role role)
{
    r->role = role;
    r->append_due = 0;
    r->vote_due = 0;
    r->pre_vote_due = 0;
    r->create_due = false;
    r->campaign_for_transfer = false;
    transfer_end(r);
    read_lose(r);
    r->dirty = true;
    election_restart_timer(r);
}

static void election_new_term(struct raft *r, uint64_t term)
{
    ASSERT(term > r->state.term);
    r->state.term = term;
    r->state.vote = RAFT_NO_NODE; /* A vote is cleared only here (rule A2). */
    r->term_leader = RAFT_NO_NODE;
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
    election_set_role(r, RAFT_PRE_CANDIDATE);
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

/* A write of the hard state is durable. If it has the candidate's own vote, that counts now, and
 * the candidate requests the votes of the others. */
void election_state_durable(struct raft *r)
{
    if (r->role != RAFT_CANDIDATE || set_has(r->granted, r->config.self)) {
        return;
    }
    if (r->state_durable.term != r->state.term || r->state_durable.vote != r->config.self) {
        return;
    }
    r->granted |= set_of(r->config.self);
    r->attempt_token = ++r->token;
    r->vote_due = membership_other_voters(r);
    r->resend_due_ns = r->now_ns + r->config.heartbeat_ns;
    if (election_is_granted(r)) {
        election_win(r);
    }
}

/* These do not campaign: learners and removed nodes (rule B10), a node whose disk stalls (rule B8),
 * one that rolled back, one whose log is being truncated, as a leader's log only grows, and one
 * whose log does not reach its own vote threshold (rule M2). */
bool election_may_campaign(const struct raft *r)
{
    return membership_may_lead(r) && !r->unhealthy && r->truncation == TRUNCATE_NONE &&
           entry_id_compare(terms_last(&r->terms), r->state.vote_threshold) >= 0 &&
           !is_rolled_back(r, r->config.self);
}

void election_tick(struct raft *r)
{
    ASSERT(r->role != RAFT_LEADER);
    if (r->now_ns >= r->election_due_ns) {
        if (election_may_campaign(r)) {
            election_pre_campaign(r);
        } else {
            election_become_follower(r, r->state.term, RAFT_NO_NODE);
        }
        return;
    }
    if (r->role == RAFT_FOLLOWER || r->now_ns < r->resend_due_ns) {
        return;
    }
    /* Requests may be lost: repeat those that were not answered, with the same token. */
    raft_set silent = membership_other_voters(r) & ~r->answered;
    r->resend_due_ns = r->now_ns + r->config.heartbeat_ns;
    r->dirty = true;
    if (r->role == RAFT_PRE_CANDIDATE) {
        r->pre_vote_due = silent;
    } else if (set_has(r->granted, r->config.self)) {
        r->vote_due = silent;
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

/* A pre-vote promises nothing, so only a reply becomes due. */
void election_on_pre_vote(struct raft *r, const struct raft_message *m)
{
    struct peer *peer = &r->peers[m->from];
    bool newer = m->term > r->state.term && !is_rolled_back(r, r->config.self);
    bool free = newer || election_may_vote_for(r, m->from);
    bool granted = m->term >= r->state.term && free && !election_sticky(r) &&
                   election_up_to_date(r, m->vote.last);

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
        election_campaign(r);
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

/* senders.c: whose messages a node accepts (rules A8 and I10).
 *
 * A reply counts only from a member of the configuration in force, with the store id named there.
 *
 * A request may also come from a node that this configuration lacks: from a leader that removes
 * itself, or from one that was added while this node was away. Safety would allow requests of any
 * node. But a node with another log under the same cluster id must not be followed. So the sender
 * must be named, with its store id, by the configuration in force, by the one before it, or by a
 * newer one that another node of this log has reported.
 */
#include "engine/raft/internal.h"

#include "engine/base/min_max.h"

static bool senders_names(const struct raft_configuration *configuration, struct raft_member node)
{
    return node.store != 0 && configuration_store(configuration, node.id) == node.store;
}

static bool senders_has_member(const struct raft_configuration *configuration,
                               struct raft_member node)
{
    uint64_t store = configuration_store(configuration, node.id);

    return set_has(configuration_members(configuration), node.id) &&
           (store == 0 || store == node.store);
}

bool raft_is_member(const struct raft *r, struct raft_member node)
{
    return senders_has_member(&r->configuration, node);
}

bool raft_is_joining(const struct raft *r)
{
    return r->terms.last_index == 0 && r->reported.member_count > 0;
}

bool raft_is_removed(const struct raft *r)
{
    return r->removal != REMOVAL_NONE;
}

bool raft_removal_is_proven(const struct raft *r)
{
    return r->removal == REMOVAL_PROVEN;
}

bool raft_report_is_proof(const struct raft_report *report)
{
    const struct raft_configuration *configuration = &report->configuration;

    return report->committed && set_count(configuration->voters | configuration->outgoing) > 1;
}

bool raft_hears(const struct raft *r, struct raft_member node)
{
    if (UNLIKELY(raft_is_joining(r))) {
        return senders_names(&r->reported, node);
    }
    if (LIKELY(membership_votes(r, node.id) && raft_is_member(r, node)) ||
        senders_names(&r->configuration, node) || r->configuration.member_count == 0) {
        return true;
    }
    /* A leader keeps the state of one store for each member. */
    if (r->role == RAFT_LEADER && set_has(r->members, node.id)) {
        return false;
    }
    return senders_names(&r->configuration_before, node) || senders_names(&r->reported, node);
}

/* Whether any of the configurations has this id. */
bool senders_has(const struct raft *r, uint8_t id)
{
    return LIKELY(set_has(r->members, id)) || r->configuration.member_count == 0 ||
           set_has(configuration_members(&r->configuration_before), id) ||
           set_has(configuration_members(&r->reported), id);
}

static bool senders_is_reply(const struct raft_message *m)
{
    return m->kind == RAFT_APPEND_REPLY || m->kind == RAFT_PRE_VOTE_REPLY ||
           m->kind == RAFT_VOTE_REPLY;
}

/* While the configuration names no store for a voter, a candidate or leader accepts only the first
 * one that answered it. */
static bool senders_contradicts_pin(const struct raft *r, const struct raft_message *m)
{
    uint64_t pinned = r->peers[m->from].pinned_store;

    return UNLIKELY(pinned != m->from_store) && pinned != 0 &&
           (r->role == RAFT_CANDIDATE || r->role == RAFT_LEADER) && membership_votes(r, m->from) &&
           configuration_store(&r->configuration, m->from) == 0;
}

static bool senders_names_voter(const struct raft_configuration *configuration,
                                struct raft_member node)
{
    return set_has(configuration->voters | configuration->outgoing, node.id) &&
           senders_has_member(configuration, node);
}

static bool senders_knows_commit(const struct raft *r)
{
    return r->commit_index > 0 || r->reported.index > 1; /* Rule I2. */
}

/* After the first commit no node without entries can lead. Its terms would only depose the leader,
 * and restart the election timeouts. A node with entries refuses its pre-vote by itself. */
static bool senders_is_stray_candidate(const struct raft *r, const struct raft_message *m)
{
    bool is_request = m->kind == RAFT_VOTE || (m->kind == RAFT_PRE_VOTE && raft_is_joining(r));

    return UNLIKELY(is_request) && m->vote.last.index == 0 && senders_knows_commit(r);
}

/* Learners with empty logs may elect one of themselves, by their files, before they hear of the
 * cluster. A node that knows the cluster does not follow such a leader.
 *
 * The sender may have become a voter before its APPEND arrives. But after the first commit every
 * leader of the cluster has entries, and names one in its first APPEND. */
static bool senders_is_stray_leader(const struct raft *r, const struct raft_message *m)
{
    struct raft_member sender = {m->from, m->from_store};

    if (LIKELY(m->kind != RAFT_APPEND || m->append.commit_index > 0) || m->append.prev.index > 0) {
        return false;
    }
    bool is_new_leader =
        m->term > r->state.term || (m->term == r->state.term && m->from != r->term_leader);
    if (senders_knows_commit(r) && is_new_leader) {
        return true;
    }
    if (r->terms.last_index == 0) {
        return raft_is_joining(r) && !senders_names_voter(&r->reported, sender);
    }
    return !senders_names_voter(&r->configuration, sender) &&
           !senders_names_voter(&r->reported, sender);
}

/* Check the sender of a message, and count a refusal. */
bool senders_accept(struct raft *r, const struct raft_message *m)
{
    struct raft_member sender = {m->from, m->from_store};
    bool known = senders_is_reply(m) ? raft_is_member(r, sender) : raft_hears(r, sender);

    if (LIKELY(known) && !senders_contradicts_pin(r, m) && !senders_is_stray_leader(r, m) &&
        !senders_is_stray_candidate(r, m)) {
        return true;
    }
    if (set_has(r->members, m->from)) {
        r->counters.wrong_store++;
    } else {
        r->counters.unknown_sender++;
    }
    return false;
}

/* No leader sends to a removed node, so only a report can tell it. A node that was added again has
 * that configuration before it is promoted, so no report misleads a voter. */
static void senders_note_removal(struct raft *r, const struct raft_report *report)
{
    const struct raft_configuration *configuration = &report->configuration;
    struct raft_member self = {r->config.self, r->config.store};

    if (!report->committed || r->terms.last_index == 0 || r->leader != RAFT_NO_NODE ||
        configuration->index < max_u64(r->configuration.index, r->reported.index)) {
        return;
    }
    if (senders_has_member(configuration, self)) {
        r->removal = REMOVAL_NONE;
    } else if (r->removal != REMOVAL_PROVEN) {
        r->removal = raft_report_is_proof(report) ? REMOVAL_PROVEN : REMOVAL_REPORTED;
    }
    if (r->removal == REMOVAL_PROVEN && r->role != RAFT_FOLLOWER) {
        election_become_follower(r, r->state.term, RAFT_NO_NODE);
    }
}

/* Nodes with empty logs may have elected one of themselves before they heard of the cluster. That
 * leader created no entry, and the cluster's own leader may have the same term. */
static void senders_begin_joining(struct raft *r)
{
    election_become_follower(r, r->state.term, RAFT_NO_NODE);
    r->term_leader = RAFT_NO_NODE;
    follower_new_term(r);
}

/* Accept a report that is newer than what is committed here. It replaces an earlier report unless
 * that has a higher index. Even then it does if its sender would else not be heard, because the
 * earlier one may have been truncated since. */
enum raft_result senders_on_report(struct raft *r, const struct raft_report *report)
{
    const struct raft_configuration *configuration = &report->configuration;
    bool is_empty = r->terms.last_index == 0;

    ASSERT(configuration_is_valid(configuration));
    senders_note_removal(r, report);
    bool helps = r->leader == RAFT_NO_NODE && !raft_hears(r, report->sender) &&
                 senders_names(configuration, report->sender);
    if (configuration->index <= membership_committed_index(r) ||
        (configuration->index < r->reported.index && !helps) ||
        (r->role == RAFT_LEADER && !is_empty)) {
        return RAFT_REFUSED;
    }
    if (is_empty && !raft_is_joining(r)) {
        senders_begin_joining(r);
    }
    r->reported = *configuration;
    return RAFT_ACCEPTED;
}

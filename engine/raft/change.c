/* change.c: which changes of the members a leader allows, and the configurations that they need
 * (sections 4.1 to 4.3).
 *
 * A node joins as a learner, so it is in no quorum until it has caught up (rule I6). A promotion or
 * a removal changes one voter, so every old majority overlaps every new one. A replacement changes
 * two, and passes through a joint configuration (rule I3). Leaving that is derived from the state,
 * so any leader finishes it (rule I4).
 */
#include "engine/raft/internal.h"

raft_set raft_working_members(const struct raft *r)
{
    raft_set working = 0;

    if (r->role != RAFT_LEADER) {
        return 0;
    }
    for (raft_set rest = r->members & ~r->rolled_back; rest != 0; rest &= rest - 1) {
        uint8_t id = set_first(rest);
        const struct peer *peer = &r->peers[id];
        bool follows = peer->progress == PROGRESS_REPLICATE &&
                       r->now_ns - r->heard_ns[id] < r->config.election_min_ns;
        /* A peer reports a threshold that it has met for the rest of the term. */
        bool votes_freely = !peer->has_threshold || progress_has_caught_up(r, id);
        working |= follows && votes_freely ? set_of(id) : 0;
    }
    return working | set_of(r->config.self);
}

raft_set raft_current_members(const struct raft *r)
{
    raft_set current = 0;

    for (raft_set rest = raft_working_members(r); rest != 0; rest &= rest - 1) {
        uint8_t id = set_first(rest);
        current |= id == r->config.self || progress_has_caught_up(r, id) ? set_of(id) : 0;
    }
    return current;
}

static enum raft_change_outcome change_add(const struct raft_change *change,
                                           struct raft_configuration *next)
{
    uint32_t slot = next->member_count;

    if (slot == NODES_MAX) {
        return RAFT_CHANGE_TOO_MANY_MEMBERS;
    }
    for (; slot > 0 && next->members[slot - 1].id > change->node; slot--) {
        next->members[slot] = next->members[slot - 1];
    }
    next->members[slot] = (struct raft_member){change->node, change->store};
    next->member_count++;
    next->learners |= set_of(change->node);
    return RAFT_CHANGE_OK;
}

/* The promotion names the store that has caught up. */
static enum raft_change_outcome
change_promote(const struct raft *r, uint8_t id, struct raft_configuration *next)
{
    if (!set_has(next->learners, id)) {
        return RAFT_CHANGE_IS_VOTER;
    }
    if (set_count(next->voters) == VOTERS_MAX) {
        return RAFT_CHANGE_TOO_MANY_VOTERS;
    }
    if (!progress_has_caught_up(r, id) || is_rolled_back(r, id)) {
        return RAFT_CHANGE_LAGS;
    }
    next->members[configuration_slot(next, id)].store = r->peers[id].store;
    next->learners &= ~set_of(id);
    next->voters |= set_of(id);
    return RAFT_CHANGE_OK;
}

static enum raft_change_outcome change_replace(const struct raft *r,
                                               const struct raft_change *change,
                                               struct raft_configuration *next)
{
    if (!set_has(next->voters, change->old)) {
        return RAFT_CHANGE_NO_VOTER;
    }
    next->outgoing = next->voters;
    next->voters &= ~set_of(change->old);
    return change_promote(r, change->node, next);
}

static enum raft_change_outcome change_apply(const struct raft *r,
                                             const struct raft_change *change,
                                             struct raft_configuration *next)
{
    bool is_member = set_has(configuration_members(next), change->node);

    if (is_member == (change->kind == RAFT_ADD)) {
        return is_member ? RAFT_CHANGE_IS_MEMBER : RAFT_CHANGE_NO_MEMBER;
    }
    switch (change->kind) {
    case RAFT_ADD:
        return change_add(change, next);
    case RAFT_PROMOTE:
        return change_promote(r, change->node, next);
    case RAFT_REPLACE:
        return change_replace(r, change, next);
    case RAFT_REMOVE:
        configuration_remove(next, change->node);
        return next->voters == 0 ? RAFT_CHANGE_LAST_VOTER : RAFT_CHANGE_OK;
    case RAFT_MOVE:
    case RAFT_CHANGE_KIND_COUNT:
        break;
    }
    return RAFT_CHANGE_OK;
}

enum raft_change_outcome raft_change_prepare(const struct raft *r,
                                             const struct raft_change *change,
                                             struct raft_configuration *next)
{
    ASSERT(change->kind < RAFT_CHANGE_KIND_COUNT);
    ASSERT(change->node >= 1);
    ASSERT((change->node | change->old) <= NODE_ID_MAX);
    *next = r->configuration;
    if (r->role != RAFT_LEADER) {
        return RAFT_CHANGE_NOT_LEADER;
    }
    if (next->outgoing != 0 || (next->index > r->commit_index && next->index > 1)) {
        return RAFT_CHANGE_IN_PROGRESS;
    }
    if (!raft_accepts_configurations(r)) {
        return RAFT_CHANGE_TOO_EARLY;
    }
    enum raft_change_outcome outcome = change_apply(r, change, next);
    if (outcome == RAFT_CHANGE_OK && !quorum_agrees(next, raft_current_members(r))) {
        return RAFT_CHANGE_NO_QUORUM;
    }
    return outcome;
}

/* An outgoing voter leaves, unless the joint configuration names it as a learner (rule I9). */
void change_build_leave_joint(const struct raft *r, struct raft_configuration *next)
{
    *next = r->configuration;
    raft_set leaving = next->outgoing & ~next->voters & ~next->learners;

    ASSERT(next->outgoing != 0);
    next->outgoing = 0;
    for (raft_set rest = leaving; rest != 0; rest &= rest - 1) {
        configuration_remove(next, set_first(rest));
    }
}

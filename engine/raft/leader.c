/* leader.c: a leader's heartbeats, check-quorum, first entry, proposals and commits.
 *
 * A leader never changes an entry of its log (rule C5). It commits what is durable on a quorum,
 * which need not include its own disk (section 10.2.1), and counts only entries of its own term
 * (section 3.6.2, rule F1).
 *
 * The first entry of a cluster names the stores of all voters. It commits only when every voter has
 * it. So no second log can begin beside it, not even on a majority of wiped disks (rule I13). Only
 * a voter whose log was never opened may lack it: such a log cannot have belonged to an earlier
 * cluster.
 */
#include "engine/raft/internal.h"

#include "engine/base/min_max.h"

#include <string.h>

void leader_begin(struct raft *r)
{
    ASSERT(r->role == RAFT_LEADER);
    ASSERT(r->truncation == TRUNCATE_NONE);
    ASSERT(r->state_durable.term == r->state.term);
    r->verified_index = r->terms.last_index;
    r->term_first_index = UINT64_MAX;
    r->new_logs = 0;
    r->transfers_failed = 0;
    r->reported = (struct raft_configuration){0};
    r->removal = REMOVAL_NONE;
    r->heartbeat_due_ns = r->now_ns + r->config.heartbeat_ns;
    for (raft_set rest = r->members; rest != 0; rest &= rest - 1) {
        progress_probe(r, set_first(rest), r->terms.last_index);
        r->heard_ns[set_first(rest)] = r->now_ns;
        r->peers[set_first(rest)].acked = (struct entry_id){0, 0};
    }
    rolled_back_on_election_won(r);
    r->match[r->config.self] = r->durable_index;
    r->heard_ns[r->config.self] = UINT64_MAX;
    r->create_due = true;
}

/* Whether a quorum was heard within the shortest election timeout (rules B5, B6). The leader always
 * hears itself: its own value is UINT64_MAX. */
static bool leader_has_quorum(const struct raft *r)
{
    uint64_t heard_ns = rolled_back_quorum_value(r, r->heard_ns, false);

    return heard_ns >= r->now_ns || r->now_ns - heard_ns < r->config.election_min_ns;
}

/* Drop the vote threshold of this leader once its first entry of the term is committed and durable
 * here. The leader campaigned with a log that reached the threshold, so this entry lies above it,
 * and it is never truncated. From then on this log alone excludes every candidate below the
 * threshold. */
static void leader_meet_threshold(struct raft *r)
{
    uint64_t first_index = r->term_first_index;

    if (LIKELY(r->state.vote_threshold.index == 0) || r->commit_index < first_index ||
        r->durable_index < first_index) {
        return;
    }
    r->state.vote_threshold = (struct entry_id){0, 0};
    r->counters.thresholds_met++;
    r->dirty = true;
}

void leader_tick(struct raft *r)
{
    ASSERT(r->role == RAFT_LEADER);
    transfer_tick(r);
    if (r->role != RAFT_LEADER || r->now_ns < r->heartbeat_due_ns) {
        return;
    }
    if (!leader_has_quorum(r)) {
        r->counters.quorum_lost++;
        election_become_follower(r, r->state.term, RAFT_NO_NODE);
        return;
    }
    leader_meet_threshold(r);
    r->heartbeat_due_ns = r->now_ns + r->config.heartbeat_ns;
    r->append_due = r->members;
    r->create_due = true;
    transfer_heartbeat(r);
    r->dirty = true;
}

/* The leader could hear no peer while it did not run, so that time does not count as their silence.
 * But heartbeat_due_ns does not move, so the next tick checks the quorum. Otherwise a leader that
 * runs only briefly each time would never notice that it has lost its quorum (rule O2). */
void leader_time_lost(struct raft *r, uint64_t lost_ns)
{
    ASSERT(r->role == RAFT_LEADER);
    for (raft_set rest = r->members; rest != 0; rest &= rest - 1) {
        uint64_t *heard_ns = &r->heard_ns[set_first(rest)];
        *heard_ns = min_u64(*heard_ns + lost_ns, r->now_ns);
    }
    read_lose(r);
}

/* The caller reports that the log `store` of `node` was never opened, so the first entry can commit
 * without that node. Refused unless the first entry names this store, or will name it. */
enum raft_result leader_on_new_log(struct raft *r, uint8_t node, uint64_t store)
{
    ASSERT(store != 0);
    if (r->role != RAFT_LEADER || r->state.bootstrapped || !set_has(r->members, node)) {
        return RAFT_REFUSED;
    }
    uint64_t named = configuration_store(&r->configuration, node);
    if (named == 0) {
        membership_pin(r, node, store);
        named = r->peers[node].pinned_store;
    }
    if (named != store) {
        return RAFT_REFUSED;
    }
    r->new_logs |= set_of(node);
    leader_update_commit(r);
    return RAFT_ACCEPTED;
}

/* The last index that is durable on a quorum and, before the first commit, on every voter that is
 * not in `new_logs`. */
static uint64_t leader_quorum_index(const struct raft *r)
{
    uint64_t index = rolled_back_quorum_value(r, r->match, false);
    if (LIKELY(r->state.bootstrapped)) {
        return index;
    }
    uint64_t match[NODE_ID_MAX + 1];
    memcpy(match, r->match, sizeof match);
    for (raft_set rest = r->new_logs; rest != 0; rest &= rest - 1) {
        match[set_first(rest)] = UINT64_MAX;
    }
    return min_u64(index, rolled_back_quorum_value(r, match, true));
}

void leader_update_commit(struct raft *r)
{
    ASSERT(r->role == RAFT_LEADER);
    if (r->commit_index == r->terms.last_index) {
        return;
    }
    uint64_t index = leader_quorum_index(r);

    if (index <= r->commit_index || index < r->term_first_index) {
        return;
    }
    bool is_first = !r->state.bootstrapped;
    raft_commit_to(r, index);
    if (UNLIKELY(is_first)) {
        /* A next leader that does not know of the first commit needs every voter for each commit.
         * So inform the members at once. */
        r->append_due |= r->members;
    }
    if (UNLIKELY(r->configuration.outgoing != 0)) {
        r->create_due = true;
    }
    /* The configuration without this leader is committed, so it hands over (rule I7). */
    if (r->configuration.index <= index && !membership_votes(r, r->config.self)) {
        transfer_or_step_down(r);
    }
}

/* A newer reply than all before shows that the peer is alive, whatever its stream. Only a reply of
 * the current stream says what the peer's log has (rules B6, C6). */
void leader_on_append_reply(struct raft *r, const struct raft_message *m)
{
    struct peer *peer = &r->peers[m->from];

    if (r->role != RAFT_LEADER || !set_has(r->members, m->from) || m->token > peer->sent_token) {
        r->counters.stale_token++;
        return;
    }
    bool fresh = m->token > peer->heard_token;
    if (fresh) {
        peer->heard_token = m->token;
        r->heard_ns[m->from] = r->now_ns;
        read_on_answer(r, m->from, m->token);
    }
    if (m->append_reply.stream_number != peer->stream_number) {
        r->counters.stale_session++;
        return;
    }
    membership_pin(r, m->from, m->from_store);
    if (m->append_reply.bootstrapped && membership_votes(r, m->from)) {
        r->state.bootstrapped = true;
    }
    progress_on_reply(r, m, fresh);
    rolled_back_on_append_reply(r, m->from);
    leader_update_commit(r);
    transfer_advance(r);
}

/* One crash would lose the entry of an only voter. Under an uncommitted configuration, a voter can
 * forget that configuration too, and be elected by a former voter that never got the entry. */
uint64_t raft_held_index(const struct raft *r)
{
    const raft_set others = membership_other_voters(r);

    if (r->role != RAFT_LEADER || others == 0 || r->rolled_back != 0 ||
        !leader_may_change_members(r)) {
        return r->commit_index;
    }
    if (!membership_votes(r, r->config.self)) {
        return r->commit_index; /* A removed leader may have left an only voter. */
    }
    uint64_t index = r->terms.last_index;
    for (raft_set rest = others; rest != 0; rest &= rest - 1) {
        index = min_u64(index, r->peers[set_first(rest)].held_index);
    }
    return max_u64(index, r->commit_index);
}

uint64_t raft_token(const struct raft *r)
{
    return r->token;
}

raft_set raft_heard_after(const struct raft *r, uint64_t token)
{
    raft_set heard = 0;

    for (raft_set rest = r->members; rest != 0; rest &= rest - 1) {
        heard |= r->peers[set_first(rest)].heard_token > token ? set_of(set_first(rest)) : 0;
    }
    return heard;
}

/* Whether this node leads, has its first entry of the term, and transfers no leadership. */
bool leader_is_ready(const struct raft *r)
{
    return r->role == RAFT_LEADER && r->state.bootstrapped && r->term_first_index != UINT64_MAX &&
           r->transfer_to == RAFT_NO_NODE;
}

/* Whether the leader's first entry of the term, or the end of a joint configuration, is due. */
bool leader_may_create_entry(const struct raft *r)
{
    if (r->role == RAFT_LEADER && r->term_first_index == UINT64_MAX) {
        return r->terms.last_index > 0 || membership_stores_known(r);
    }
    return r->configuration.outgoing != 0 && leader_is_ready(r) && leader_may_change_members(r);
}

/* Fill in a CREATE_ENTRY: the caller creates the entry and proposes it. */
void leader_build_create_entry(const struct raft *r, struct raft_effect *effect)
{
    ASSERT(leader_may_create_entry(r));
    if (r->term_first_index != UINT64_MAX) {
        effect->create.what = RAFT_CREATE_LEAVE_JOINT;
        change_build_leave_joint(r, &effect->create.configuration);
    } else if (r->terms.last_index > 0) {
        effect->create.what = RAFT_CREATE_NOOP;
    } else {
        effect->create.what = RAFT_CREATE_FIRST_CONFIGURATION;
        membership_build_first(r, &effect->create.configuration);
    }
}

/* Whether the last configuration and an entry of this term are committed (rule I2). */
bool leader_may_change_members(const struct raft *r)
{
    return r->configuration.index <= r->commit_index && r->term_first_index <= r->commit_index;
}

enum raft_result leader_propose(struct raft *r, const struct raft_event *event)
{
    const struct raft_configuration *configuration = event->propose.configuration;
    struct entry_id id = {r->state.term, r->terms.last_index + 1};

    if (r->role != RAFT_LEADER || r->transfer_to != RAFT_NO_NODE) {
        return RAFT_REFUSED;
    }
    if (UNLIKELY(r->term_first_index == UINT64_MAX)) {
        if (!leader_may_create_entry(r)) {
            return RAFT_REFUSED;
        }
        ASSERT((configuration != nullptr) == (id.index == 1)); /* As CREATE_ENTRY requested. */
        r->term_first_index = id.index;
    } else if (!r->state.bootstrapped ||
               (configuration != nullptr && !leader_may_change_members(r))) {
        return RAFT_REFUSED;
    }
    raft_log_append(r, id, configuration);
    r->verified_index = id.index;
    return RAFT_ACCEPTED;
}

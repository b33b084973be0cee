/* rolled_back.c: nodes whose disk lost writes that they had acknowledged (rule M7).
 *
 * Such a node runs on an old copy of its disk, or on a disk that reported writes as durable and
 * lost them. It does not know what it has promised: so its votes and acknowledgements do not count,
 * and it gets no votes. The leader that detects it reports it in every APPEND, and voters pass the
 * newest report of a leader on to candidates. Only memory holds the report. The rolled-back node
 * gets it too, and sets itself a vote threshold, which its disk keeps even if all other nodes
 * restart.
 *
 * The leader still replicates to the node. It is readmitted
 *
 * - after it has restarted, because an operator has to examine its disk first,
 * - when it durably has every entry that this leader had when it heard the new incarnation,
 * - when a quorum without it has confirmed the leadership since, and
 * - when a quorum knows of the readmission. Else a next leader could still use the old report.
 *
 * Then it has all committed entries: one that it had acknowledged and lost also needed other
 * acknowledgements to commit, so this leader has it. And it votes only in later terms than those in
 * which it may have voted before.
 */
#include "engine/raft/internal.h"

#include "engine/base/min_max.h"

bool is_rolled_back(const struct raft *r, uint8_t id)
{
    return UNLIKELY(set_has(r->rolled_back, id));
}

/* A leader has found that this peer rolled back. Its earlier acknowledgements are void. */
void rolled_back_mark(struct raft *r, uint8_t id)
{
    ASSERT(r->role == RAFT_LEADER);
    ASSERT(set_has(r->members, id));
    r->rolled_back |= set_of(id);
    r->readmitting &= ~set_of(id);
    r->peers[id].readmit_index = UINT64_MAX;
    r->peers[id].heard_rolled_back = true;
    r->peers[id].acked = (struct entry_id){0, 0};
    r->counters.rollbacks++;
    r->append_due |= r->members; /* Report it to all. */
    progress_probe(r, id, r->terms.last_index);
}

/* This node has rolled back, and sets itself a vote threshold: an entry of this term, at the
 * leader's commit index. An entry that it acknowledged in this term and then lost is committed
 * already, or can no longer commit by that acknowledgement. And a log with an entry of this term
 * has all entries of earlier terms that are committed. */
static void rolled_back_set_threshold(struct raft *r, uint64_t commit_index)
{
    struct entry_id *threshold = &r->state.vote_threshold;
    uint64_t index = max_u64(commit_index, 1);

    if (threshold->term < r->state.term || threshold->index < index) {
        *threshold = (struct entry_id){r->state.term, index};
    }
    r->threshold_target_index = 0; /* An earlier commit index does not meet the new threshold. */
    r->dirty = true;
}

/* Replace the known report. A readmitted node counts its incarnations on from its old disk, so they
 * may be lower than the one that this node has heard. */
static void rolled_back_set_report(struct raft *r, raft_set nodes, uint64_t term, uint64_t token)
{
    for (raft_set rest = r->rolled_back & ~nodes; UNLIKELY(rest != 0); rest &= rest - 1) {
        r->peers[set_first(rest)].incarnation = 0;
    }
    r->rolled_back = nodes;
    r->readmitting = 0;
    r->rolled_back_term = term;
    r->rolled_back_token = token;
}

/* A follower adopts the leader's report. It may name this node. */
void rolled_back_adopt_report(struct raft *r, const struct raft_message *m)
{
    bool known = is_rolled_back(r, r->config.self);

    ASSERT(r->role == RAFT_FOLLOWER);
    ASSERT(m->term == r->state.term);
    rolled_back_set_report(r, m->append.rolled_back, m->term, m->token);
    r->peers[m->from].incarnation = m->from_incarnation; /* The leader may be readmitted itself. */
    if (is_rolled_back(r, r->config.self) && !known) {
        rolled_back_set_threshold(r, m->append.commit_index);
    }
}

/* A candidate adopts the report that a voter has from a leader, if it is newer than its own. The
 * report does not name the candidate, because voters ignore rolled-back candidates. */
void rolled_back_on_vote_reply(struct raft *r, const struct raft_message *m)
{
    uint64_t term = m->vote_reply.rolled_back_term;
    uint64_t token = m->vote_reply.rolled_back_token;

    if (term < r->rolled_back_term ||
        (term == r->rolled_back_term && token <= r->rolled_back_token)) {
        return;
    }
    rolled_back_set_report(r, m->vote_reply.rolled_back & ~set_of(r->config.self), term, token);
}

/* Add the newest report that this node knows, which may be its own as a leader. */
void rolled_back_fill_vote_reply(const struct raft *r, struct raft_message *reply)
{
    reply->vote_reply.rolled_back = r->rolled_back & ~r->readmitting;
    reply->vote_reply.rolled_back_term = r->rolled_back_term;
    reply->vote_reply.rolled_back_token = r->rolled_back_token;
}

/* Add the leader's report to an APPEND. */
void rolled_back_fill_append(struct raft *r, struct raft_message *append)
{
    ASSERT(r->role == RAFT_LEADER);
    r->rolled_back_term = r->state.term;
    r->rolled_back_token = append->token;
    append->append.rolled_back = r->rolled_back & ~r->readmitting;
}

/* A new leader readmits only nodes whose restart it has seen itself. */
void rolled_back_on_election_won(struct raft *r)
{
    ASSERT(r->role == RAFT_LEADER);
    ASSERT(!set_has(r->rolled_back, r->config.self));
    r->readmitting = 0;
    r->rolled_back &= r->members;
    for (raft_set rest = r->rolled_back; rest != 0; rest &= rest - 1) {
        r->peers[set_first(rest)].readmit_index = UINT64_MAX;
        r->peers[set_first(rest)].heard_rolled_back = false;
    }
}

/* The leader has heard a newer incarnation of a peer. That is a restart only if it had heard the
 * rolled-back incarnation before. */
void rolled_back_on_restart(struct raft *r, uint8_t id)
{
    ASSERT(r->role == RAFT_LEADER);
    if (is_rolled_back(r, id) && r->peers[id].heard_rolled_back) {
        r->readmitting &= ~set_of(id);
        r->peers[id].readmit_index = r->terms.last_index;
    }
}

/* Whether a quorum has answered APPENDs with newer tokens than `token`. */
static bool rolled_back_quorum_answered(const struct raft *r, uint64_t token)
{
    raft_set heard = set_of(r->config.self);

    for (raft_set rest = r->members; rest != 0; rest &= rest - 1) {
        uint8_t id = set_first(rest);
        heard |= r->peers[id].heard_token > token ? set_of(id) : 0;
    }
    return quorum_agrees(&r->configuration, heard & ~r->rolled_back);
}

/* Whether a restarted peer has every entry that it needs, and a quorum has confirmed the leadership
 * since the restart. */
static bool rolled_back_caught_up(const struct raft *r, uint8_t id)
{
    const struct peer *peer = &r->peers[id];

    return r->match[id] >= peer->readmit_index && peer->heard_token > peer->incarnation_token &&
           rolled_back_quorum_answered(r, peer->incarnation_token);
}

/* After a reply of `from`: report peers that have caught up as readmitted, and count them once a
 * quorum has that report. */
void rolled_back_on_append_reply(struct raft *r, uint8_t from)
{
    ASSERT(r->role == RAFT_LEADER);
    if (LIKELY(r->rolled_back == 0)) {
        return;
    }
    r->peers[from].heard_rolled_back = true;
    for (raft_set rest = r->rolled_back & r->members; rest != 0; rest &= rest - 1) {
        uint8_t id = set_first(rest);
        if (!set_has(r->readmitting, id) && rolled_back_caught_up(r, id)) {
            r->readmitting |= set_of(id);
            r->peers[id].readmit_token = r->token;
            r->append_due |= r->members;
            r->dirty = true;
        } else if (set_has(r->readmitting, id) &&
                   rolled_back_quorum_answered(r, r->peers[id].readmit_token)) {
            r->readmitting &= ~set_of(id);
            r->rolled_back &= ~set_of(id);
            r->heard_ns[id] = r->now_ns;
            r->counters.readmitted++;
        }
    }
}

/* The highest value that a quorum, or with `all` every voter, has reached. Rolled-back nodes have
 * reached 0. */
uint64_t rolled_back_quorum_value(const struct raft *r, const uint64_t *values, bool all)
{
    uint64_t counted[NODE_ID_MAX + 1];

    if (UNLIKELY(r->rolled_back != 0)) {
        for (uint8_t id = 0; id <= NODE_ID_MAX; id++) {
            counted[id] = set_has(r->rolled_back, id) ? 0 : values[id];
        }
        values = counted;
    }
    return all ? quorum_value_of_all(&r->configuration, values)
               : quorum_value(&r->configuration, values);
}

/* transfer.c: transfer of leadership to another voter (section 3.10, rules J1 to J3).
 *
 * The leader refuses proposals, and waits until the target has the whole log and every entry is
 * committed, so that clients have their replies. Then it orders the target to campaign at once
 * (TIMEOUT_NOW). It steps down when it sees the newer term. If it sees none within one election
 * timeout, the transfer has failed and the leader accepts proposals again.
 *
 * Safety does not depend on any of this: the target needs the votes of a quorum. It only skips the
 * pre-vote and stickiness, which protect the leader that ordered the campaign.
 *
 * The order may be lost, repeated or late. The leader repeats it with every heartbeat. Its token
 * and the last entry of the leader's log make a repeated order void, and one of a failed transfer.
 */
#include "engine/raft/internal.h"

/* The leader must have heard a candidate recently, because a dead one's match index does not fall.
 * Rolled-back nodes and those with a vote threshold may not campaign. */
raft_set raft_transfer_candidates(const struct raft *r)
{
    raft_set candidates = 0;

    for (raft_set rest = r->configuration.voters & r->members & ~r->rolled_back; rest != 0;
         rest &= rest - 1) {
        uint8_t id = set_first(rest);
        bool heard = r->now_ns - r->heard_ns[id] < r->config.election_min_ns;
        candidates |= heard && !r->peers[id].has_threshold ? set_of(id) : 0;
    }
    return candidates;
}

/* The candidate that has most of the log. One that did not take over before may be unable to lead,
 * so it counts only if there is no other. */
uint8_t raft_transfer_choice(const struct raft *r, raft_set among)
{
    uint8_t best = RAFT_NO_NODE;
    raft_set candidates = raft_transfer_candidates(r);
    raft_set untried = candidates & ~r->transfers_failed;

    for (raft_set rest = (untried != 0 ? untried : candidates) & among; rest != 0;
         rest &= rest - 1) {
        uint8_t id = set_first(rest);
        if (best == RAFT_NO_NODE || r->match[id] > r->match[best]) {
            best = id;
        }
    }
    return best;
}

static uint8_t transfer_best_target(const struct raft *r)
{
    return raft_transfer_choice(r, r->members);
}

enum raft_transfer raft_transfer_check(const struct raft *r, uint8_t to)
{
    ASSERT(to <= NODE_ID_MAX);
    if (r->role != RAFT_LEADER) {
        return RAFT_TRANSFER_NOT_LEADER;
    }
    if (r->transfer_to != RAFT_NO_NODE) {
        return RAFT_TRANSFER_IN_PROGRESS;
    }
    if (!leader_is_ready(r)) {
        return RAFT_TRANSFER_TOO_EARLY;
    }
    if (to == RAFT_NO_NODE) {
        return transfer_best_target(r) == RAFT_NO_NODE ? RAFT_TRANSFER_NO_VOTER_HEARD
                                                       : RAFT_TRANSFER_OK;
    }
    bool other_voter = set_has(r->configuration.voters & r->members, to);
    return other_voter ? RAFT_TRANSFER_OK : RAFT_TRANSFER_NOT_A_VOTER;
}

uint8_t raft_transfer_target(const struct raft *r)
{
    return r->transfer_to;
}

void transfer_begin(struct raft *r, uint8_t to)
{
    ASSERT(raft_transfer_check(r, to) == RAFT_TRANSFER_OK);
    r->transfer_to = to == RAFT_NO_NODE ? transfer_best_target(r) : to;
    r->transfer_due_ns = r->now_ns + r->config.election_max_ns;
    r->counters.transfers_started++;
    read_lose(r);
    transfer_advance(r);
}

/* End a transfer, also when leadership ends (rule J1). */
void transfer_end(struct raft *r)
{
    r->transfer_to = RAFT_NO_NODE;
    r->transfer_ordered = false;
    r->timeout_now_due = false;
}

/* Whether the target has the whole log and all of it is committed. A leader whose disk stalls does
 * not wait for commits, because they may need its own disk. */
static bool transfer_ready(const struct raft *r)
{
    uint64_t last_index = r->terms.last_index;

    return r->match[r->transfer_to] == last_index &&
           (r->commit_index == last_index || r->unhealthy);
}

/* Order the target to campaign as soon as it is ready. Called after each acknowledgement. */
void transfer_advance(struct raft *r)
{
    if (LIKELY(r->transfer_to == RAFT_NO_NODE) || r->transfer_ordered || !transfer_ready(r)) {
        return;
    }
    ASSERT(r->role == RAFT_LEADER);
    r->transfer_ordered = true;
    r->timeout_now_due = true;
    r->dirty = true;
}

/* The order may have been lost: repeat it once per heartbeat. */
void transfer_heartbeat(struct raft *r)
{
    r->transfer_ordered = false;
    transfer_advance(r);
}

/* Give up after one election timeout. A leader whose disk stalls, or that was removed, steps down
 * then. */
void transfer_tick(struct raft *r)
{
    if (LIKELY(r->transfer_to == RAFT_NO_NODE) || r->now_ns < r->transfer_due_ns) {
        return;
    }
    r->counters.transfers_aborted++;
    r->transfers_failed |= set_of(r->transfer_to);
    if (r->unhealthy || !membership_votes(r, r->config.self)) {
        election_become_follower(r, r->state.term, RAFT_NO_NODE);
    } else {
        transfer_end(r);
    }
}

/* The leader's disk stalls (rule B8), or it was removed (rule I7). If a recently heard voter has
 * all committed entries, transfer leadership to it: clients then wait for an election only, and not
 * for a timeout before it. If that fails, transfer_tick() steps down. Without such a voter step
 * down at once. */
void transfer_or_step_down(struct raft *r)
{
    ASSERT(r->unhealthy || !membership_votes(r, r->config.self));
    if (r->transfer_to != RAFT_NO_NODE) {
        transfer_advance(r);
        return;
    }
    if (raft_transfer_check(r, RAFT_NO_NODE) == RAFT_TRANSFER_OK &&
        r->match[transfer_best_target(r)] >= r->commit_index) {
        transfer_begin(r, RAFT_NO_NODE);
        return;
    }
    election_become_follower(r, r->state.term, RAFT_NO_NODE);
}

/* The order's token is newer than those of all APPENDs before it, and older than those after it. */
void transfer_build(struct raft *r, struct raft_message *order)
{
    ASSERT(r->role == RAFT_LEADER);
    ASSERT(order->to == r->transfer_to);
    order->token = ++r->token;
    order->timeout_now.last = terms_last(&r->terms);
}

/* An order of this term. It counts only from the leader of this term, with a newer token than its
 * last APPEND, and if this log is verified and ends where the order says. A node that may not
 * campaign ignores it, and the leader gives up after a while. */
void transfer_on_timeout_now(struct raft *r, const struct raft_message *m)
{
    struct entry_id last = terms_last(&r->terms);

    ASSERT(m->term == r->state.term);
    if (r->term_leader != m->from || m->token <= r->append_token) {
        r->counters.stale_token++;
        return;
    }
    if (entry_id_compare(m->timeout_now.last, last) != 0 || r->verified_index != last.index ||
        !election_may_campaign(r)) {
        return;
    }
    r->counters.transfer_campaigns++;
    election_campaign_for_transfer(r);
}

/* install.c: a follower replaces its log with a snapshot (section 5.1, rules K2 and K3).
 *
 * A snapshot holds only committed entries, so it stays valid when the leader changes. Until it is
 * durable the node keeps its old log: it votes and acknowledges with that log, but accepts no entry
 * and does not campaign, as during a truncation.
 *
 * Nothing that may be committed is lost with the old log. Up to the snapshot's last entry, the
 * snapshot replaces it. Above, its entries follow one that conflicts with a committed entry.
 */
#include "engine/raft/internal.h"

#include "engine/base/min_max.h"

/* Whether a write of entries or of the hard state is due or in flight. */
static bool install_has_writes(const struct raft *r)
{
    return r->durable_index < r->terms.last_index || r->state_in_flight ||
           !hard_state_equals(&r->state, &r->state_durable);
}

enum raft_result install_on_snapshot(struct raft *r, const struct raft_snapshot *snapshot)
{
    struct entry_id last = snapshot->last;

    ASSERT(last.index > 0);
    ASSERT(last.term > 0);
    ASSERT(last.term <= r->state.term); /* The caller accepts it from raft_leader() only. */
    if (last.index <= r->commit_index) {
        return RAFT_KNOWN;
    }
    if (r->role != RAFT_FOLLOWER) {
        return RAFT_REFUSED;
    }
    if (r->truncation != TRUNCATE_NONE) {
        return RAFT_WAIT;
    }
    uint64_t own_term = raft_term_of(r, last.index);
    if (own_term == last.term) {
        return RAFT_KNOWN; /* The entries above it may have been acknowledged. */
    }
    if (own_term == 0 && last.index <= r->terms.last_index) {
        return RAFT_REFUSED; /* Entries of unknown term are never truncated: see terms.h. */
    }
    if (last.index <= r->verified_index) {
        r->counters.protocol_violations++;
        return RAFT_REFUSED;
    }
    /* As for an entry, the hard state must name the term first (rule A4). */
    r->state.entry_term = max_u64(r->state.entry_term, last.term);
    r->state.bootstrapped = true;
    if (install_has_writes(r)) {
        return RAFT_WAIT;
    }
    r->truncation = TRUNCATE_WRITING;
    return RAFT_ACCEPTED;
}

void install_durable(struct raft *r, const struct raft_snapshot *snapshot)
{
    uint64_t index = snapshot->last.index;

    ASSERT(r->role == RAFT_FOLLOWER);
    follower_truncate_durable(r, r->epoch + 1);
    terms_init(&r->terms, snapshot->last);
    r->start = snapshot->last;
    r->submitted_index = index;
    r->durable_index = index;
    r->verified_index = index;
    r->commit_index = index;
    r->commit_drained = index; /* The snapshot has the state that these entries produce. */
    membership_replace(r, &snapshot->configuration);
}

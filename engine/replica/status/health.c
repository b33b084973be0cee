/* health.c: whether this node may lead.
 *
 * It must not lead while its disk stalls, while its log lacks client sessions or is too small for
 * them, while other nodes or its superblock dispute that it is a cluster of its own, or while it
 * joins a cluster that began without it (rule B8, design D11).
 */
#include "engine/replica/internal.h"

#include <errno.h>

/* Time in which this node did not run. It counts neither in elections nor as a delay of the disk.
 */
static void watch_lost_time(struct replica *r)
{
    uint64_t lost_ns = r->context.now_ns > r->expected_ns ? r->context.now_ns - r->expected_ns : 0;
    if (lost_ns > r->config.election_min_ns / 2) {
        r->counters.time_lost++;
        stall_time_lost(&r->stall, r->context.now_ns, lost_ns);
        replica_notify(r, (struct raft_event){.kind = RAFT_EVENT_TIME_LOST,
                                              .time_lost = {.lost_ns = lost_ns}});
    }
}

/* A submit blocks while the disk's queue is full. That also stops the poll loop, so the age of the
 * requests does not show it. The disk counts as stalled for some time afterwards. */
static bool submits_stall(struct replica *r)
{
    uint64_t submit_ns = r->disk->submit_ns - r->last_submit_ns;
    r->last_submit_ns = r->disk->submit_ns;
    if (UNLIKELY(submit_ns > r->config.disk_stall_ns)) {
        r->submit_stalled_ns = r->context.now_ns + r->config.disk_stall_ns;
    }
    return r->context.now_ns < r->submit_stalled_ns;
}

static enum fitness judge_fitness(const struct replica *r, bool is_disputed)
{
    if (!replicated_is_complete(&r->replicated)) {
        return FITNESS_LACKS_SESSIONS;
    }
    /* As leader it would restate the sessions without end. */
    if (replica_trims(r) && !replica_restates_sessions(r, wal_ring_bytes(r->wal))) {
        return FITNESS_TOO_SMALL;
    }
    if (is_disputed || replica_joins_late(r)) {
        return FITNESS_UNSETTLED;
    }
    return r->stalled ? FITNESS_STALLED : FITNESS_FIT;
}

static void watch_violations(struct replica *r)
{
    uint64_t count = raft_counters(r->raft)->protocol_violations + r->counters.entries_unfit;
    r->violation_ns = count != r->protocol_violations ? r->context.now_ns : r->violation_ns;
    r->protocol_violations = count;
}

void replica_watch_health(struct replica *r)
{
    watch_violations(r);
    watch_lost_time(r);
    uint64_t oldest_ns = wal_oldest_write_ns(r->wal);
    uint64_t oldest_read_ns = wal_oldest_read_ns(r->wal);
    oldest_ns = oldest_read_ns < oldest_ns ? oldest_read_ns : oldest_ns;
    uint64_t age_ns = stall_age_ns(&r->stall, r->context.now_ns, oldest_ns);
    bool stalled = submits_stall(r) || age_ns > r->config.disk_stall_ns;
    if (raft_is_leader(r->raft)) {
        uint64_t pending_bytes = r->log.end_position - wal_durable(r->wal).position;
        stalled = stalled || pending_bytes > r->log.ring_bytes / 2;
    }
    r->counters.disk_stalls += stalled && !r->stalled;
    r->stalled = stalled;
    r->context.claimed = replica_is_claimed(r);
    /* From LEVEL_MEMBERS on a claimed node leads, so that the others can be added. */
    bool is_disputed = r->context.claimed && replicated_last_level(&r->replicated) < LEVEL_MEMBERS;
    if (UNLIKELY(r->kept.is_superseded != 0 || replica_has_lost_voters(r))) {
        r->context.claimed = true;
        is_disputed = true;
    }
    bool was_unfit = r->fitness != FITNESS_FIT;
    r->fitness = judge_fitness(r, is_disputed);
    bool unfit = r->fitness != FITNESS_FIT;
    if (unfit != was_unfit) {
        if (unfit) {
            replica_seal_accepted(r);
        }
        replica_notify(
            r, (struct raft_event){.kind = unfit ? RAFT_EVENT_UNHEALTHY : RAFT_EVENT_HEALTHY});
    }
    if (age_ns > DISK_DEAD_NS) {
        r->failed = -ETIMEDOUT;
    }
    if (wal_failed(r->wal) != 0) {
        r->failed = wal_failed(r->wal);
    }
}

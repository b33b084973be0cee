/* health.c: whether this node may lead, and whether it is overloaded.
 *
 * It must not lead while its disk stalls, while its log lacks client sessions or is too small for
 * them, while other nodes or its superblock dispute that it is a cluster of its own, while it is
 * diverged, while it joins a cluster that began without it (rule B8, design D11), or while it may
 * not begin a log. It also lets others lead for a moment if its own damage stops the commits, or
 * its own log a release.
 */
#include "engine/replica/status/status_internal.h"

#include "engine/base/min_max.h"
#include "engine/seal/seal.h"

#include <errno.h>

uint64_t replica_status_memory_bytes(void)
{
    return sizeof(struct status_state);
}

void replica_status_init(struct replica *r, struct mem *mem)
{
    r->status = mem_alloc(mem, "status", 1, sizeof *r->status, 64);
}

void replica_health_begin(struct replica *r)
{
    r->status->expected_ns = r->context.now_ns;
    r->status->last_submit_ns = r->disk->submit_ns;
}

void replica_expect_poll(struct replica *r, uint64_t due_ns)
{
    r->status->expected_ns = max_u64(due_ns, r->context.now_ns);
}

/* Time in which this node did not run. It counts neither in elections nor as a delay of the disk.
 */
static void watch_lost_time(struct replica *r)
{
    uint64_t lost_ns =
        r->context.now_ns > r->status->expected_ns ? r->context.now_ns - r->status->expected_ns : 0;
    if (lost_ns > r->config.election_min_ns / 2) {
        r->counters.time_lost++;
        stall_time_lost(&r->status->stall, r->context.now_ns, lost_ns);
        replica_notify(r, (struct raft_event){.kind = RAFT_EVENT_TIME_LOST,
                                              .time_lost = {.lost_ns = lost_ns}});
    }
}

/* A submit blocks while the disk's queue is full. That also stops the poll loop, so the age of the
 * requests does not show it. The disk counts as stalled for some time afterwards. */
static bool submits_stall(struct replica *r)
{
    uint64_t submit_ns = r->disk->submit_ns - r->status->last_submit_ns;
    r->status->last_submit_ns = r->disk->submit_ns;
    if (UNLIKELY(submit_ns > r->config.disk_stall_ns)) {
        r->status->submit_stalled_ns = r->context.now_ns + r->config.disk_stall_ns;
    }
    return r->context.now_ns < r->status->submit_stalled_ns;
}

/* Whether a catch-up waits for a damaged entry, which only a silent member can still have. */
static bool damage_blocks_follower(const struct replica *r)
{
    bool has_failed = false;
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        has_failed |= r->context.now_ns < r->outs[i].fetch.retry_ns;
    }
    return has_failed && raft_silent_members(r->raft, r->config.election_max_ns) != 0;
}

/* The follower may reach that member, and the two could commit without this node. If they cannot,
 * each further attempt waits twice as long. */
static void watch_blocked_commits(struct replica *r)
{
    struct status_state *status = r->status;
    if (LIKELY(r->counters.scrub_waiting == 0) || r->context.now_ns < status->yields_until_ns ||
        !damage_blocks_follower(r)) {
        return;
    }
    uint64_t yield_ns = YIELD_ELECTIONS * r->config.election_max_ns;
    uint64_t index = raft_commit_index(r->raft);
    uint64_t wait_ns =
        max_u64(yield_ns, index == status->yielded_index ? 2 * status->yielded_after_ns : 0);
    if (replica_commit_stalled_ns(r) > wait_ns) {
        status->yielded_index = index;
        status->yielded_after_ns = wait_ns;
        status->yields_until_ns = r->context.now_ns + yield_ns;
    }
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
    if (is_disputed || replica_joins_late(r) || replica_yields_to_others(r)) {
        return FITNESS_UNSETTLED;
    }
    if (r->context.now_ns < r->status->yields_until_ns) {
        return FITNESS_DAMAGED;
    }
    if (replica_yields_for_room(r)) {
        return FITNESS_FULL;
    }
    if (replica_awaits_permission(r)) {
        return FITNESS_NOT_PERMITTED;
    }
    return r->status->stalled ? FITNESS_STALLED : FITNESS_FIT;
}

static void watch_violations(struct replica *r)
{
    uint64_t count = raft_counters(r->raft)->protocol_violations + r->counters.entries_unfit;
    if (UNLIKELY(count != r->status->protocol_violations)) {
        r->status->violation_ns = r->context.now_ns;
        r->status->protocol_violations = count;
        replica_note_contradiction(r);
    }
}

/* rx_kernel_drops does not count, because it includes the datagrams of other programs. */
void replica_watch_overload(struct replica *r)
{
    struct overload *overload = &r->status->overload;
    if (LIKELY(r->context.now_ns < overload->due_ns)) {
        return;
    }
    const struct nic_counters *port = &nic_device(r->nic)->counters;
    uint64_t hellos = seal_is_layer(r->nic) ? seal_counters(r->nic)->hellos_busy : 0;
    const struct overload_counts counts = {
        .shed = r->counters.requests_shed + hellos + port->rx_backlogs,
        .lost = port->rx_no_buffer + port->rx_hand_over_drops,
        .received = port->rx_frames,
    };
    overload_step(overload, r->context.now_ns, counts);
    r->counters.overloaded_ns += overload->holds ? OVERLOAD_INTERVAL_NS : 0;
}

bool replica_is_overloaded(const struct replica *r)
{
    return r->status->overload.holds;
}

enum fitness replica_fitness(const struct replica *r)
{
    return r->fitness;
}

bool replica_is_full(const struct replica *r)
{
    return batcher_is_full(&r->batcher, &r->context);
}

void replica_watch_health(struct replica *r)
{
    replica_watch_overload(r);
    watch_violations(r);
    replica_watch_history(r);
    watch_lost_time(r);
    watch_blocked_commits(r);
    uint64_t oldest_ns = wal_oldest_write_ns(r->wal);
    uint64_t oldest_read_ns = wal_oldest_read_ns(r->wal);
    oldest_ns = min_u64(oldest_read_ns, oldest_ns);
    uint64_t age_ns = stall_age_ns(&r->status->stall, r->context.now_ns, oldest_ns);
    bool stalled = submits_stall(r) || age_ns > r->config.disk_stall_ns;
    if (raft_is_leader(r->raft)) {
        uint64_t pending_bytes = r->log.end_position - wal_durable(r->wal).position;
        stalled = stalled || pending_bytes > r->log.ring_bytes / 2;
    }
    r->counters.disk_stalls += stalled && !r->status->stalled;
    r->status->stalled = stalled;
    bool has_outsiders = replica_is_alone_by_mistake(r);
    bool lacks_voters = replica_is_superseded(r) || replica_has_lost_voters(r);
    /* Once its log has begun, a node with outsiders leads, so that they can be added. */
    bool is_disputed = lacks_voters || (has_outsiders && r->log.last.index == 0);
    r->context.refuses_appends = has_outsiders || lacks_voters || replica_is_diverged(r);
    r->fitness = judge_fitness(r, is_disputed);
    if (age_ns > DISK_DEAD_NS) {
        r->failed = -ETIMEDOUT;
    }
    if (wal_failed(r->wal) != 0) {
        r->failed = wal_failed(r->wal);
    }
}

/* A read that finds damage passes it to the scrubber. A suspect log may only be torn. */
void replica_watch_damage(struct replica *r)
{
    uint64_t count =
        r->counters.scrub_bad + r->counters.states_bad + (r->found.kind == RECOVER_DAMAGED);
    if (count > r->status->damage_count) {
        r->status->has_found_damage = true;
        r->status->damage_ns = r->context.now_ns;
    }
    r->status->damage_count = count;
}

/* loop.c: one iteration of a replica, and when the next one is due.
 *
 * Every iteration has three steps:
 *
 *     receive   frames from the port, and completions from the disk
 *     step      pass them to the Raft core, with the entries to propose and the time
 *     drain     execute what the core wants now: send, write, apply, reply
 *
 * A *full* iteration also watches health, trims, serves readers and queries peers. These checks
 * find nothing almost every time, but cost more than a commit itself. So a *short* iteration leaves
 * them out while only requests, entries and ACKs arrive, the disk only appends, and no deadline has
 * come. Only this file chooses between the two. It calls the parts, and no part calls it.
 *
 * Invariant: what a short iteration leaves out is delayed, never lost. A full one follows within
 * SHORT_POLLS_NS in a loop that polls, and within SHORT_POLLS_SLEEP_NS in a loop that sleeps. No
 * safety rule depends on that time. Most loops poll for IDLE_SPIN_NS before they sleep. Their last
 * iteration is a full one, so they need not wake up for it.
 */
#include "engine/replica/internal.h"

#include "engine/base/min_max.h"

#include <errno.h>

struct loop_state {
    uint64_t short_until_ns; /* Iterations may be short until this time; 0: the next one is full. */
    uint64_t deadline_ns;    /* replica_deadline_ns(), unless short_until_ns is 0. */
    uint64_t worked_ns;      /* When replica_is_working() was last true. */
    uint64_t quiet_ns;       /* Without further work, an iteration from this time on is full. */
    bool has_more;           /* The last iteration may have left work that a commit waits for. */
    bool disk_stopping;      /* wal_stop_begin() was called. */
    uint64_t stop_due_ns;    /* A replica that stops waits for its successor until then. */
    uint64_t queried_ns;     /* When replica_query_leader() was last called. */
    uint64_t prefetched_position;
};

static bool short_iteration(struct replica *r, uint32_t *work);
static uint32_t full_iteration(struct replica *r, uint32_t work);

static void require_full_iteration(struct replica *r)
{
    r->loop->short_until_ns = 0;
}

/* The memory of the next entry was last used a whole ring ago, and has left the CPU's caches.
 * Prefetching a page stalls the CPU, so only an iteration without work does it. */
static void prefetch_next_entry(struct replica *r)
{
    if (UNLIKELY(r->loop->prefetched_position != r->log.end_position)) {
        r->loop->prefetched_position = r->log.end_position;
        mem_prefetch_page(log_slot(&r->log, r->log.end_position));
        disk_prefetch(r->disk);
    }
}

uint32_t replica_poll(struct replica *r, uint64_t now_ns)
{
    ASSERT(r->opened || r->repair.active);
    ASSERT(now_ns >= r->context.now_ns);
    if (r->failed != 0) {
        return 0;
    }
    r->context.now_ns = now_ns;
    if (outbox_has_backlog(&r->outbox)) {
        port_backlog_poll(&r->outbox.backlog, r->nic, now_ns);
        require_full_iteration(r);
    }
    if (r->repair.active) {
        return replica_repair_poll(r); /* With a damaged log there is no core to step. */
    }
    r->working = false;
    batcher_begin_iteration(&r->batcher);
    replica_clocks_poll(r);
    replica_stages_poll(r, replica_queued_index(r));
    const struct received received = replica_receive(r);
    if (UNLIKELY(received.has_other)) {
        require_full_iteration(r);
    }
    uint32_t work = received.count;
    if (!short_iteration(r, &work) || reader_is_due(&r->reader, &r->context)) {
        work = full_iteration(r, work);
    }
    if (work == 0) {
        prefetch_next_entry(r);
    } else {
        r->loop->quiet_ns = now_ns + IDLE_SPIN_NS;
    }
    replica_expect_poll(r, replica_deadline_ns(r)); /* An idle loop sleeps until that deadline. */
    r->working =
        r->working || (r->disk->in_flight > 0 && wal_oldest_write_ns(r->wal) != UINT64_MAX);
    r->loop->worked_ns = r->working ? now_ns : r->loop->worked_ns;
    return work;
}

/* ---- When the next iteration is due. ---- */

static uint64_t port_deadline_ns(const struct replica *r)
{
    return outbox_has_backlog(&r->outbox) ? r->outbox.backlog.retry.due_ns : UINT64_MAX;
}

/* The earliest deadline of the modules that a commit passes. */
static uint64_t commit_deadline_ns(const struct replica *r)
{
    uint64_t due_ns = min_u64(raft_deadline_ns(r->raft), wal_deadline_ns(r->wal));
    due_ns = min_u64(due_ns, port_deadline_ns(r));
    if (!raft_is_leader(r->raft)) {
        return min_u64(due_ns, stream_in_deadline_ns(&r->in));
    }
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        due_ns = min_u64(due_ns, stream_out_deadline_ns(&r->outs[i]));
    }
    return min_u64(due_ns, batcher_deadline_ns(&r->batcher, r->context.now_ns));
}

/* The peers whose reports a part needs now. */
static raft_set wanted_reports(const struct replica *r)
{
    return replica_bootstrap_wanted(r) | replica_renewals_wanted(r) | replica_sizes_wanted(r) |
           replica_full_wanted(r) | replica_restarts_wanted(r) |
           replica_leader_wanted(r, r->loop->queried_ns);
}

uint64_t replica_deadline_ns(const struct replica *r)
{
    if (LIKELY(r->loop->short_until_ns != 0)) {
        return r->loop->deadline_ns;
    }
    if (r->repair.active) {
        return min_u64(repair_deadline_ns(&r->repair), port_deadline_ns(r));
    }
    /* A loop must wake up often to notice how much time it lost. Heartbeats arrive more often than
     * this, so it costs nothing while there is a leader. */
    uint64_t due_ns = r->context.now_ns + r->config.election_min_ns / 4;
    due_ns = min_u64(due_ns, commit_deadline_ns(r));
    due_ns = min_u64(due_ns, repair_read_deadline_ns(&r->repair));
    due_ns = min_u64(due_ns, reader_deadline_ns(&r->reader, &r->context));
    due_ns = min_u64(due_ns, replica_query_deadline_ns(r, wanted_reports(r)));
    due_ns = min_u64(due_ns, replica_paths_deadline_ns(r));
    return r->context.stopping ? due_ns : min_u64(due_ns, scrub_deadline_ns(&r->scrub));
}

/* Short iterations end at this deadline, or now if the disk has other work than entries. */
static void limit_short_iterations(struct replica *r, uint64_t deadline_ns)
{
    struct loop_state *loop = r->loop;
    loop->deadline_ns = deadline_ns;
    loop->short_until_ns = replica_only_appends(r) ? min_u64(loop->short_until_ns, deadline_ns) : 0;
}

/* Decide whether short iterations may follow a full one that has done `work`. */
static void allow_short_iterations(struct replica *r, uint32_t work)
{
    uint64_t now_ns = r->context.now_ns;
    /* Work other than commits may need further full iterations. */
    bool did_other_work = work > 0 && !r->working;
    /* A trim can be proposed only while no entry is open. Under load, that is true only in the
     * iteration that has just sealed an entry. */
    if (r->context.stopping || did_other_work || batcher_is_open(&r->batcher)) {
        return;
    }
    uint64_t deadline_ns = replica_deadline_ns(r);
    r->loop->short_until_ns = now_ns + SHORT_POLLS_NS;
    r->loop->has_more = work > 0;
    limit_short_iterations(r, work > 0 ? min_u64(deadline_ns, now_ns + SHORT_POLLS_SLEEP_NS)
                                       : deadline_ns);
}

/* ---- A short iteration. ---- */

/* Move records and entries as far towards their commit as they can go. Returns the work done. */
static uint32_t step_and_drain(struct replica *r)
{
    replica_report_durable(r);
    uint32_t work = replica_propose_records(r);
    return work + replica_drain(r);
}

/* Finish an iteration that has received `*work` frames, and add its further work to `*work`.
 * Returns false if the iteration must be a full one. */
static bool short_iteration(struct replica *r, uint32_t *work)
{
    struct loop_state *loop = r->loop;
    uint64_t now_ns = r->context.now_ns;
    if (now_ns >= loop->short_until_ns) {
        return false;
    }
    *work += r->disk->in_flight > 0 ? replica_poll_disk(r) : 0;
    if (*work == 0 && !loop->has_more) {
        return now_ns < loop->quiet_ns;
    }
    /* In an idle cluster, handle the ACKs of heartbeats in a full iteration. After a short one, the
     * loop would have to wake up again for the full one. */
    bool is_idle = !r->working && now_ns - loop->worked_ns > SHORT_POLLS_SLEEP_NS;
    bool has_new_role = raft_is_leader(r->raft) != r->was_leader;
    if (UNLIKELY(is_idle || has_new_role || wal_failed(r->wal) != 0)) {
        return false;
    }
    uint32_t done = step_and_drain(r);
    /* A fast disk may have finished the write already. Then the follower sends its ACK before it
     * polls the port again. */
    uint32_t completed = !r->was_leader && r->disk->in_flight > 0 ? replica_poll_disk(r) : 0;
    if (completed > 0 && wal_failed(r->wal) == 0) {
        done += step_and_drain(r);
    }
    *work += completed + done;
    /* A stream or a large batch has stopped at its limit, or the end of the drain has caused
     * further work. After a full burst the gate waits for more requests, which may not come. */
    loop->has_more = done >= STREAM_FRAGMENTS_PER_DRAIN || raft_needs_drain(r->raft) ||
                     replica_has_new_durable(r) || UNLIKELY(r->context.crowded_since_ns != 0) ||
                     (UNLIKELY(batcher_is_cutting(&r->batcher)) && *work > 0);
    uint64_t deadline_ns = min_u64(loop->deadline_ns, now_ns + SHORT_POLLS_SLEEP_NS);
    limit_short_iterations(r, min_u64(deadline_ns, commit_deadline_ns(r)));
    return true;
}

/* ---- A full iteration. ---- */

/* Tell the core when this node must not lead, and when it may again. */
static void step_health(struct replica *r)
{
    bool could_lead = r->fitness == FITNESS_FIT;
    replica_watch_health(r);
    bool may_lead = r->fitness == FITNESS_FIT;
    if (could_lead && !may_lead) {
        replica_seal_accepted(r); /* A leader proposes the records that it has accepted first. */
        replica_notify(r, (struct raft_event){.kind = RAFT_EVENT_UNHEALTHY});
    } else if (may_lead && !could_lead) {
        replica_notify(r, (struct raft_event){.kind = RAFT_EVENT_HEALTHY});
    }
}

/* On shutdown a leader waits for its successor, at most one election timeout. */
static void stop_disk(struct replica *r)
{
    if (LIKELY(!r->context.stopping) || !r->opened) {
        return; /* A log under repair has no writes of its own. */
    }
    uint8_t leader = raft_leader(r->raft);
    bool has_successor = leader != RAFT_NO_NODE && leader != r->config.self;
    if (!r->loop->disk_stopping && (has_successor || r->context.now_ns >= r->loop->stop_due_ns)) {
        r->loop->disk_stopping = true;
        wal_stop_begin(r->wal);
    }
    if (r->loop->disk_stopping) {
        /* Under load, further entries would keep the disk busy for ever. */
        r->in.allowed_index = 0;
    }
}

/* Finish an iteration that has done `work` so far. Returns all of its work. */
static uint32_t full_iteration(struct replica *r, uint32_t work)
{
    require_full_iteration(r);
    r->loop->quiet_ns = UINT64_MAX;
    replica_follow_retention(r);
    replica_follow_hold(r);
    if (replica_expire(r)) {
        replica_watch_hold(r);
    }

    /* Step: what the disk has completed, health, a leader's snapshot, new entries, the time. */
    work += replica_collect(r);
    step_health(r);
    if (r->failed != 0) {
        /* Drop the queued frames. Their payloads and term may be gone when the replica resumes. */
        r->outbox.count = 0;
        return work;
    }
    replica_snapshot_install(r);
    work += replica_propose(r);
    if (r->context.now_ns >= raft_deadline_ns(r->raft)) {
        replica_notify(r, (struct raft_event){.kind = RAFT_EVENT_TICK});
        work++;
    }

    /* Ask other nodes for what this one needs to know. */
    replica_bootstrap_poll(r);
    work += replica_discovery_poll(r);
    work += replica_query_peers(r, wanted_reports(r));
    work += replica_paths_poll(r);
    bool list_waits = replica_poll_lists(r, &work);

    /* Drain. Readers, the scrubber and checkpoints come last, because no commit waits for them. */
    work += replica_drain(r);
    work += replica_answer_seekers(r);
    work += reader_serve(&r->reader, &r->context);
    (void)outbox_flush(&r->outbox);
    stop_disk(r);
    work += replica_start_reads(r);
    work += replica_scrub(r);
    work += replica_write_checkpoint(r);
    work += replica_submit(r); /* A loop must not sleep while a read waits to be submitted. */
    if (LIKELY(!list_waits)) {
        allow_short_iterations(r, work);
    }
    return work;
}

/* ---- Calls between iterations. A full iteration carries out what they begin. ---- */

enum raft_transfer replica_transfer(struct replica *r, uint8_t to)
{
    ASSERT(r->opened);
    if (raft_transfer_check(r->raft, to) == RAFT_TRANSFER_OK) {
        require_full_iteration(r);
    }
    return replica_request_transfer(r, to);
}

void replica_note_unopened(struct replica *r, struct unopened_log log)
{
    if (set_has(replica_missing(r), log.node)) { /* Otherwise the node has replied meanwhile. */
        require_full_iteration(r);
        replica_bootstrap_without(r, log);
    }
}

void replica_permit_new_log(struct replica *r, bool is_permitted)
{
    ASSERT(r->config.needs_permission);
    if (is_permitted != replica_has_permission(r)) {
        require_full_iteration(r);
        replica_bootstrap_permit(r, is_permitted);
    }
}

void replica_note_gone(struct replica *r, uint8_t node, uint64_t now_ns)
{
    ASSERT(now_ns >= r->context.now_ns);
    if (r->opened && r->failed == 0 && node == r->context.leader) {
        r->context.now_ns = now_ns;
        require_full_iteration(r);
        replica_notify(r, (struct raft_event){.kind = RAFT_EVENT_LEADER_GONE});
    }
}

void replica_query_leader(struct replica *r, uint64_t now_ns)
{
    r->loop->queried_ns = now_ns;
    require_full_iteration(r);
}

bool replica_awaits_disk(const struct replica *r)
{
    return r->failed == -ETIMEDOUT && r->opened && wal_failed(r->wal) == 0;
}

bool replica_try_resume(struct replica *r)
{
    ASSERT(replica_awaits_disk(r));
    if (replica_poll_disk(r) == 0 && wal_failed(r->wal) == 0) {
        return false;
    }
    r->failed = wal_failed(r->wal);
    require_full_iteration(r);
    return true;
}

void replica_hold_trim(struct replica *r, uint64_t position)
{
    require_full_iteration(r);
    replica_limit_trims(r, position);
}

void replica_stop(struct replica *r)
{
    if (r->context.stopping) {
        return;
    }
    r->context.stopping = true;
    require_full_iteration(r);
    enum raft_transfer outcome =
        r->opened && r->failed == 0 ? replica_transfer(r, RAFT_NO_NODE) : RAFT_TRANSFER_NOT_LEADER;
    bool transfers = outcome == RAFT_TRANSFER_OK || outcome == RAFT_TRANSFER_IN_PROGRESS;
    r->loop->stop_due_ns = r->context.now_ns + (transfers ? r->config.election_max_ns : 0);
    stop_disk(r);
}

bool replica_is_stopped(const struct replica *r)
{
    bool repairing = r->context.stopping && !r->opened;
    if (r->failed != 0 || repairing) {
        return true;
    }
    /* An early reply may rely on an entry that the wal has not got yet. */
    return r->loop->disk_stopping && wal_is_idle(r->wal) &&
           replica_queued_index(r) >= r->log.last.index;
}

uint64_t replica_loop_memory_bytes(void)
{
    return sizeof(struct loop_state);
}

void replica_loop_init(struct replica *r, struct mem *mem)
{
    r->loop = mem_alloc(mem, "loop", 1, sizeof *r->loop, 64);
}

/* replica.c: one iteration of a replica, and how it stops. See replica.h.
 *
 * Invariant: between iterations the core, the log in memory and the wal have the same last entry.
 * Only replica_report_durable(), follow_trim() and snapshot_in.c tell the core what is durable and
 * where the log starts.
 */
#include "engine/replica/internal.h"

_Static_assert(WIRE_COMMIT_LIMIT <= LAYOUT_POSITION_LIMIT,
               "a superblock holds every vote threshold");

COUNTERS_DEFINE(replica, REPLICA_COUNTERS);

uint64_t replica_memory_bytes(const struct replica_config *config)
{
    uint64_t bytes = sizeof(struct replica) + raft_size_bytes() + wal_memory_bytes() +
                     log_memory_bytes(config->log_memory_bytes) + replicated_memory_bytes() +
                     batcher_memory_bytes() + reader_memory_bytes() +
                     stream_memory_bytes(PEERS_MAX) + repair_memory_bytes() + scrub_memory_bytes() +
                     TERM_RUNS_MAX * sizeof(struct raft_term_run) +
                     2 * sizeof(struct wal_snapshot) + STAGE_COUNT * sizeof(struct histogram) +
                     64ull * PAGE_BYTES;
    return (bytes + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
}

struct replica *replica_create(struct mem *mem,
                               const struct replica_config *config,
                               struct nic *nic,
                               struct disk *disk)
{
    ASSERT(config->node_count <= NODES_MAX);
    ASSERT(config->heartbeat_ns > 0);
    ASSERT(config->election_max_ns >= config->election_min_ns);
    ASSERT(config->fact_count <= REPLICA_PORT_FACTS_MAX);
    struct replica *r = mem_alloc(mem, "replica", 1, sizeof *r, 64);
    r->config = *config;
    r->nic = nic;
    r->disk = disk;
    r->outbox.nic = nic;
    r->context = (struct replica_context){
        .log = &r->log,
        .sessions = &r->replicated.sessions,
        .outbox = &r->outbox,
        .counters = &r->counters,
        .damaged_ranges = &r->scrub.damaged_ranges,
        .catchup_bytes_per_s = config->catchup_bytes_per_s,
        .append = replica_append,
        .replica = r,
    };
    r->raft = mem_alloc(mem, "raft core", 1, raft_size_bytes(), 64);
    r->context.raft = r->raft;
    struct wal_config wal = {.cluster = config->cluster, .node = config->self, .disk = disk};
    r->wal = wal_create(mem, &wal);
    log_init(&r->log, mem, config->log_memory_bytes);
    replicated_init(&r->replicated, mem);
    if (config->session_idle_ns != 0) {
        r->replicated.sessions.idle_ns = config->session_idle_ns;
    }
    batcher_init(&r->batcher, mem);
    reader_init(&r->reader, mem, config->seed);
    stream_in_init(&r->in, mem);
    repair_init(&r->repair, mem);
    scrub_init(&r->scrub, mem);
    r->snapshot_out.snapshot = mem_alloc(mem, "sent snapshot", 1, sizeof(struct wal_snapshot), 64);
    r->snapshot_in.snapshot =
        mem_alloc(mem, "received snapshot", 1, sizeof(struct wal_snapshot), 64);
    replica_peers_init(r, mem);
    r->recovered_runs =
        mem_alloc(mem, "recovered runs", TERM_RUNS_MAX, sizeof(struct raft_term_run), 64);
    r->stages = mem_alloc(mem, "stage histograms", STAGE_COUNT, sizeof(struct histogram), 64);
    r->hold_trim_position = UINT64_MAX;
    return r;
}

enum raft_result replica_step(struct replica *r, struct raft_event *event)
{
    event->now_ns = r->context.now_ns;
    enum raft_result result = raft_step(r->raft, event);
    r->context.leader = raft_leader(r->raft);
    return result;
}

void replica_notify(struct replica *r, struct raft_event event)
{
    enum raft_result result = replica_step(r, &event);
    ASSERT(result == RAFT_REFUSED);
}

void replica_report_durable(struct replica *r)
{
    /* The truncation first, because it begins the epoch in which the rest is durable. */
    if (r->truncate_requested && wal_epoch(r->wal) == r->truncate_epoch) {
        r->truncate_requested = false;
        replica_notify(r, (struct raft_event){.kind = RAFT_EVENT_TRUNCATE_DURABLE,
                                              .truncate_durable = {.epoch = r->truncate_epoch}});
    }
    struct wal_durable durable = wal_durable(r->wal);
    if (durable.index != r->reported_durable.index || durable.epoch != r->reported_durable.epoch) {
        r->reported_durable = durable;
        replica_notify(r, (struct raft_event){
                              .kind = RAFT_EVENT_LOG_DURABLE,
                              .log_durable = {.epoch = durable.epoch, .index = durable.index}});
        replica_stage_ended(r, STAGE_LOCAL_DURABLE, durable.index);
    }
    uint64_t update_count = wal_update_count(r->wal);
    if (LIKELY(update_count == r->reported_update_count)) {
        return;
    }
    r->reported_update_count = update_count;
    struct hard_state hard = wal_hard_durable(r->wal);
    if (!hard_state_equals(&hard, &r->reported_hard)) {
        r->reported_hard = hard;
        replica_notify(
            r, (struct raft_event){.kind = RAFT_EVENT_STATE_DURABLE, .state_durable = hard});
    }
}

/* Move the log's start to where the replicated state wants it, once the snapshot there and
 * everything below are durable on this node. */
static void follow_trim(struct replica *r)
{
    if (UNLIKELY(r->snapshot_in.state == SNAPSHOT_IN_WRITING)) {
        return;
    }
    replica_full_discard(r);
    const struct log_start *wanted = &r->replicated.wanted_start;
    bool has_snapshot =
        r->replicated.written_segment >= wanted->position / r->replicated.segment_bytes;
    if (wanted->position > r->log.start.position && has_snapshot &&
        wal_durable(r->wal).position >= wanted->position) {
        if (replicated_stays_complete(&r->replicated)) {
            wal_trim(r->wal, wanted);
        } else {
            wal_trim_incomplete(r->wal, wanted);
        }
    }
    struct log_start start = wal_start_durable(r->wal);
    if (start.position > r->reported_start.position) {
        r->reported_start = start;
        log_trim(&r->log, &start);
        r->counters.trims++;
        replica_notify(
            r, (struct raft_event){.kind = RAFT_EVENT_TRIMMED, .trimmed = {.start = start.last}});
    }
}

void replica_follow_disk(struct replica *r)
{
    struct replica_context *context = &r->context;
    context->start = wal_start_durable(r->wal);
    context->durable_position = wal_durable(r->wal).position;
    context->space_position = replica_own_space(r);
    /* Entries must also leave room for the snapshots of the boundaries among them. */
    uint64_t room = replicated_room_position(&r->replicated);
    uint64_t below = room > r->log.ring_bytes ? room - r->log.ring_bytes : 0;
    context->reusable_position =
        below < context->durable_position ? below : context->durable_position;
}

uint32_t replica_poll_disk(struct replica *r)
{
    uint32_t work = wal_poll(r->wal, r->context.now_ns);
    replica_snapshot_follow(r);
    replica_follow_disk(r);
    return work;
}

uint32_t replica_submit(struct replica *r)
{
    return wal_only_appends(r->wal) ? 0 : replica_poll_disk(r);
}

/* Collect what the disk has completed, and continue what waited for it. */
static uint32_t collect(struct replica *r)
{
    uint32_t work = replica_poll_disk(r);
    replica_report_durable(r);
    follow_trim(r);
    work += replica_collect_reads(r);
    work += repair_serve(&r->repair, &r->context);
    return work;
}

/* On shutdown a leader waits for its successor, at most one election timeout. */
static void stop_disk(struct replica *r)
{
    if (!r->opened) {
        return; /* A log under repair has no writes of its own. */
    }
    uint8_t leader = raft_leader(r->raft);
    bool has_successor = leader != RAFT_NO_NODE && leader != r->config.self;
    if (r->context.stopping && !r->disk_stopping &&
        (has_successor || r->context.now_ns >= r->stop_due_ns)) {
        r->disk_stopping = true;
        wal_stop_begin(r->wal);
    }
}

/* The rest of a full iteration, which has done `work` so far. Returns all of its work. */
static uint32_t full_poll(struct replica *r, uint32_t work)
{
    replica_short_polls_end(r);
    r->retention_bytes = replica_retention_in_force(r);
    work += collect(r);
    replica_watch_health(r);
    if (r->failed != 0) {
        return work;
    }
    replica_snapshot_install(r);
    work += replica_propose(r);
    if (r->context.now_ns >= raft_deadline_ns(r->raft)) {
        replica_notify(r, (struct raft_event){.kind = RAFT_EVENT_TICK});
        work++;
    }
    work += replica_bootstrap_query(r);
    work += replica_discovery_poll(r);
    work += replica_level_query(r);
    work += replica_full_query(r);
    work += replica_sizes_query(r);
    work += replica_drain(r);
    work += reader_serve(&r->reader, &r->context);
    (void)outbox_flush(&r->outbox);
    stop_disk(r);
    replica_start_reads(r);
    work += replica_scrub(r);
    work += replica_submit(r); /* A loop must not sleep while a read waits to be submitted. */
    replica_short_polls_begin(r, work, replica_deadline_ns(r));
    return work;
}

uint32_t replica_poll(struct replica *r, uint64_t now_ns)
{
    ASSERT(r->opened || r->repair.active);
    ASSERT(now_ns >= r->context.now_ns);
    if (r->failed != 0) {
        return 0;
    }
    r->context.now_ns = now_ns;
    if (r->repair.active) {
        return replica_repair_poll(r);
    }
    r->working = false;
    replica_stages_poll(r);
    uint32_t work = replica_receive(r);
    if (!replica_short_poll(r, &work) || reader_is_due(&r->reader, &r->context)) {
        work = full_poll(r, work);
    }
    uint64_t deadline_ns = replica_deadline_ns(r);
    r->expected_ns = deadline_ns > now_ns ? deadline_ns : now_ns; /* An idle loop sleeps so long. */
    r->working =
        r->working || (r->disk->in_flight > 0 && wal_oldest_write_ns(r->wal) != UINT64_MAX);
    r->short_polls.worked_ns = r->working ? now_ns : r->short_polls.worked_ns;
    return work;
}

static uint64_t earliest_ns(const uint64_t *times_ns, uint32_t count)
{
    uint64_t result_ns = UINT64_MAX;
    for (uint32_t i = 0; i < count; i++) {
        result_ns = times_ns[i] < result_ns ? times_ns[i] : result_ns;
    }
    return result_ns;
}

static uint64_t streams_deadline_ns(const struct replica *r)
{
    if (!raft_is_leader(r->raft)) {
        return stream_in_deadline_ns(&r->in);
    }
    uint64_t result_ns = UINT64_MAX;
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        uint64_t deadline_ns = stream_out_deadline_ns(&r->outs[i]);
        result_ns = deadline_ns < result_ns ? deadline_ns : result_ns;
    }
    return result_ns;
}

uint64_t replica_commit_deadline_ns(const struct replica *r)
{
    const uint64_t deadlines_ns[] = {raft_deadline_ns(r->raft), wal_deadline_ns(r->wal),
                                     streams_deadline_ns(r)};
    return earliest_ns(deadlines_ns, sizeof deadlines_ns / sizeof deadlines_ns[0]);
}

uint64_t replica_deadline_ns(const struct replica *r)
{
    if (LIKELY(r->short_polls.until_ns != 0)) {
        return r->short_polls.deadline_ns;
    }
    if (r->repair.active) {
        return repair_deadline_ns(&r->repair);
    }
    const uint64_t deadlines_ns[] = {
        /* A loop must wake up often to notice how much time it lost. Heartbeats arrive more often
         * than this, so it costs nothing while there is a leader. */
        r->context.now_ns + r->config.election_min_ns / 4,
        replica_commit_deadline_ns(r),
        repair_read_deadline_ns(&r->repair),
        r->context.stopping ? UINT64_MAX : scrub_deadline_ns(&r->scrub),
        reader_deadline_ns(&r->reader, &r->context),
        replica_bootstrap_deadline_ns(r),
        replica_level_deadline_ns(r),
        replica_full_deadline_ns(r),
        replica_sizes_deadline_ns(r),
    };
    return earliest_ns(deadlines_ns, sizeof deadlines_ns / sizeof deadlines_ns[0]);
}

bool replica_is_working(const struct replica *r)
{
    return r->working;
}

enum raft_transfer replica_transfer(struct replica *r, uint8_t to)
{
    ASSERT(r->opened);
    enum raft_transfer outcome = raft_transfer_check(r->raft, to);
    if (outcome != RAFT_TRANSFER_OK) {
        return outcome;
    }
    replica_short_polls_end(r);
    replica_seal_accepted(r);
    replica_notify(r, (struct raft_event){.kind = RAFT_EVENT_TRANSFER, .transfer = {.to = to}});
    /* raft_transfer_check() judged by the time of the core's last event. The best voter may have
     * been silent for too long by now. */
    bool begun = raft_transfer_target(r->raft) != RAFT_NO_NODE;
    return begun ? RAFT_TRANSFER_OK : RAFT_TRANSFER_NO_VOTER_HEARD;
}

void replica_stop(struct replica *r)
{
    if (r->context.stopping) {
        return;
    }
    r->context.stopping = true;
    replica_short_polls_end(r);
    enum raft_transfer outcome =
        r->opened && r->failed == 0 ? replica_transfer(r, RAFT_NO_NODE) : RAFT_TRANSFER_NOT_LEADER;
    bool transfers = outcome == RAFT_TRANSFER_OK || outcome == RAFT_TRANSFER_UNDER_WAY;
    r->stop_due_ns = r->context.now_ns + (transfers ? r->config.election_max_ns : 0);
    stop_disk(r);
}

bool replica_is_stopped(const struct replica *r)
{
    bool repairing = r->context.stopping && !r->opened;
    return r->failed != 0 || repairing || (r->disk_stopping && wal_is_idle(r->wal));
}

void replica_trace_stages(struct replica *r, bool on)
{
    r->tracing = on;
}

void replica_hold_trim(struct replica *r, uint64_t position)
{
    r->hold_trim_position = position;
    replica_short_polls_end(r);
}

void replica_on_apply(struct replica *r, replica_apply_hook hook, void *context)
{
    r->apply_hook = hook;
    r->apply_context = context;
}

/* disk_poll.c: poll the disk, and pass on what it has completed. */
#include "engine/replica/store/store_internal.h"

uint64_t replica_store_memory_bytes(void)
{
    return sizeof(struct store_state) + 2 * sizeof(struct wal_snapshot) + sizeof(struct terms) +
           read_ahead_memory_bytes();
}

void replica_store_init(struct replica *r, struct mem *mem)
{
    struct store_state *store = mem_alloc(mem, "store", 1, sizeof *store, 64);
    store->snapshot_out.snapshot =
        mem_alloc(mem, "sent snapshot", 1, sizeof(struct wal_snapshot), 64);
    store->snapshot_in.snapshot =
        mem_alloc(mem, "received snapshot", 1, sizeof(struct wal_snapshot), 64);
    store->recovered_terms = mem_alloc(mem, "recovered terms", 1, sizeof(struct terms), 64);
    r->store = store;
    replica_reads_init(r, mem);
}

void replica_store_check(const struct replica *r)
{
    const struct store_state *store = r->store;
    ASSERT(store->write_first <= store->write_last + 1);
    ASSERT(store->write_last <= r->log.last.index);
    ASSERT(store->reported_start.position == r->log.start.position);
    ASSERT(store->reported_start.position <= r->context.start.position);
    bool changes_epoch =
        store->truncate_requested || store->snapshot_in.state == SNAPSHOT_IN_WRITING;
    if (!changes_epoch) {
        struct wal_durable durable = wal_durable(r->wal);
        ASSERT(raft_epoch(r->raft) == durable.epoch);
        ASSERT(raft_durable_index(r->raft) <= durable.index);
        ASSERT(durable.index < store->write_first);
        ASSERT(durable.position == r->context.durable_position);
    }
}

void replica_report_durable(struct replica *r)
{
    /* The truncation first, because it begins the epoch in which the rest is durable. */
    if (r->store->truncate_requested && wal_epoch(r->wal) == r->store->truncate_epoch) {
        r->store->truncate_requested = false;
        replica_notify(
            r, (struct raft_event){.kind = RAFT_EVENT_TRUNCATE_DURABLE,
                                   .truncate_durable = {.epoch = r->store->truncate_epoch}});
    }
    struct wal_durable durable = wal_durable(r->wal);
    if (durable.index != r->store->reported_durable.index ||
        durable.epoch != r->store->reported_durable.epoch) {
        r->store->reported_durable = durable;
        replica_notify(r, (struct raft_event){
                              .kind = RAFT_EVENT_LOG_DURABLE,
                              .log_durable = {.epoch = durable.epoch, .index = durable.index}});
        if (raft_is_leader(r->raft)) {
            gate_note_write(&r->batcher.gate, wal_last_write_ns(r->wal));
            replica_stage_ended(r, STAGE_LOCAL_DURABLE, durable.index);
        }
    }
    uint64_t update_count = wal_update_count(r->wal);
    if (LIKELY(update_count == r->store->reported_update_count)) {
        return;
    }
    r->store->reported_update_count = update_count;
    struct hard_state hard = wal_hard_durable(r->wal);
    if (!hard_state_equals(&hard, &r->store->reported_hard)) {
        r->store->reported_hard = hard;
        replica_notify(
            r, (struct raft_event){.kind = RAFT_EVENT_STATE_DURABLE, .state_durable = hard});
    }
}

bool replica_has_new_durable(const struct replica *r)
{
    return wal_durable(r->wal).index != r->store->reported_durable.index;
}

bool replica_only_appends(const struct replica *r)
{
    return wal_only_appends(r->wal) && wal_update_count(r->wal) == r->store->reported_update_count;
}

/* Move the log's start to where the replicated state wants it, once the snapshot there and
 * everything below are durable on this node. */
static void follow_trim(struct replica *r)
{
    if (UNLIKELY(r->store->snapshot_in.state == SNAPSHOT_IN_WRITING)) {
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
    if (start.position > r->store->reported_start.position) {
        r->store->reported_start = start;
        log_trim(&r->log, &start);
        r->counters.trims++;
        replica_notify(
            r, (struct raft_event){.kind = RAFT_EVENT_TRIMMED, .trimmed = {.start = start.last}});
    }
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

uint32_t replica_collect(struct replica *r)
{
    uint32_t work = replica_poll_disk(r);
    replica_report_durable(r);
    follow_trim(r);
    work += replica_collect_reads(r);
    work += repair_serve(&r->repair, &r->context);
    return work;
}

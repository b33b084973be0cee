/* disk_writes.c: hand entries, truncations and snapshots to the wal. */
#include "engine/replica/store/store_internal.h"

#include "engine/base/min_max.h"

void replica_follow_disk(struct replica *r)
{
    struct replica_context *context = &r->context;
    context->start = wal_start_durable(r->wal);
    context->durable_position = wal_durable(r->wal).position;
    context->space_position = replica_own_space(r);
    /* Entries must also leave room for the snapshots of the boundaries among them. */
    uint64_t room = replicated_room_position(&r->replicated);
    uint64_t below = room > r->log.ring_bytes ? room - r->log.ring_bytes : 0;
    context->reusable_position = min_u64(below, context->durable_position);
}

void replica_release_entries(struct replica *r, const struct raft_effect *effect)
{
    ASSERT(effect->write_log.first_index == r->store->write_last + 1);
    ASSERT(effect->write_log.last_index <= r->log.last.index);
    ASSERT(effect->write_log.epoch == wal_epoch(r->wal));
    r->store->write_last = effect->write_log.last_index;
}

/* Truncate the log in memory now. The wal truncates the disk when no write is in flight. */
void replica_truncate_log(struct replica *r, const struct raft_effect *effect)
{
    ASSERT(effect->truncate_log.keep.index >= r->replicated.applied_index);
    struct log_end end;
    bool known = log_end_at(&r->log, effect->truncate_log.keep.index, &end);
    ASSERT(known); /* The memory knows far more entries than can be truncated. */
    ASSERT(end.last.term == effect->truncate_log.keep.term);
    log_truncate(&r->log, &end);
    replicated_truncate(&r->replicated, end.last.index, end.position);
    replica_peers_update(r);
    r->store->write_last = min_u64(r->store->write_last, end.last.index);
    r->store->write_first = min_u64(r->store->write_first, end.last.index + 1);
    ASSERT(r->store->write_first == r->store->write_last + 1);
    wal_truncate(r->wal, end.last, end.position);
    r->store->truncate_requested = true;
    r->store->truncate_epoch = effect->truncate_log.epoch;
    ASSERT(r->store->truncate_epoch == wal_epoch(r->wal) + 1);
    r->counters.cuts++;
}

void replica_write_snapshot(struct replica *r)
{
    const struct replicated_snapshot *due = replicated_snapshot_due(&r->replicated);
    if (due != nullptr && wal_put_snapshot(r->wal, &due->boundary, due->state, due->bytes)) {
        replicated_snapshot_written(&r->replicated);
        r->counters.states_written++;
    }
}

/* A volume that new entries keep at its cap of requests never works off a queue of single writes.
 * So if the others commit without this disk, a short write waits for further entries. */
static bool disk_has_queue(const struct replica *r)
{
    return wal_writes_in_flight(r->wal) >= UNCOMMITTED_USUAL &&
           raft_commit_index(r->raft) >= wal_durable(r->wal).index + UNCOMMITTED_USUAL / 2;
}

/* Entries that are adjacent in memory are one write, as far as the log's window allows. */
uint32_t replica_write_log(struct replica *r)
{
    struct store_state *store = r->store;
    uint32_t writes = 0;
    while (store->write_first <= store->write_last) {
        const struct log_entry *first = log_entry(&r->log, store->write_first);
        ASSERT(first != nullptr);
        uint8_t *slot = log_slot(&r->log, first->position);
        uint32_t bytes = log_entry_bytes(first);
        uint64_t last = store->write_first;
        const struct log_entry *at = first;
        while (last < store->write_last) {
            const struct log_entry *next = log_entry(&r->log, last + 1);
            bool follows = log_slot(&r->log, next->position) == slot + bytes;
            uint32_t joined_bytes = bytes + log_entry_bytes(next);
            if (!follows || joined_bytes > WRITE_BYTES_MAX ||
                joined_bytes > r->found.window_bytes) {
                break;
            }
            bytes = joined_bytes;
            at = next;
            last++;
        }
        if (UNLIKELY(disk_has_queue(r)) && last == store->write_last &&
            bytes < 2 * ENTRY_BYTES_MAX) {
            break;
        }
        struct wal_write write = {
            .bytes = slot,
            .position = first->position,
            .byte_count = bytes,
            .first = {.term = first->term, .index = store->write_first},
            .last = {.term = at->term, .index = last},
        };
        if (!wal_write(r->wal, &write)) {
            break;
        }
        store->write_first = last + 1;
        store->in_flight_sum += wal_writes_in_flight(r->wal);
        writes++;
    }
    return writes;
}

uint64_t replica_queued_index(const struct replica *r)
{
    return r->store->write_first - 1;
}

struct replica_write_profile replica_write_profile(const struct replica *r)
{
    const struct wal_counters *written = wal_counters(r->wal);
    struct replica_write_profile profile = {
        .writes = written->writes,
        .pages = written->write_bytes / PAGE_BYTES,
        .in_flight_sum = r->store->in_flight_sum,
    };
    profile.padding_bytes = profile.pages * (PAGE_BYTES - sizeof(struct page_mark)) -
                            written->entries * (NODE_HEADER_BYTES + sizeof(struct entry_header)) -
                            written->body_bytes;
    return profile;
}

/* background_scrub.c: carry out the reads and writes that the scrubber wants
 * (engine/replica/repair/scrub.h).
 *
 * Invariant: the scrubber has at most one request in flight, for entries above the durable start
 * that are committed and durable on this node.
 */
#include "engine/replica/store/store_internal.h"

static void start_read(struct replica *r)
{
    struct scrub_read read;
    if (!scrub_wants_read(&r->scrub, r->context.now_ns, &read)) {
        return;
    }
    ASSERT(read.position >= r->context.start.position);
    ASSERT(read.position + read.bytes <= replica_context_settled_position(&r->context));
    if (wal_read(r->wal, read.position, read.bytes, read.buffer, REPLICA_SCRUB_COOKIE)) {
        scrub_reading(&r->scrub, &r->context);
    } else {
        scrub_blocked(&r->scrub);
    }
}

static void start_write(struct replica *r)
{
    uint8_t *entry = nullptr;
    uint32_t page = 0;
    if (!scrub_wants_write(&r->scrub, &entry, &page)) {
        return;
    }
    ASSERT(entry_header_of(entry)->index <= raft_commit_index(r->raft));
    if (wal_repair(r->wal, entry, page)) {
        const uint64_t position = entry_header_of(entry)->position + page * PAGE_BYTES;
        read_cache_forget(&r->reader.cache, position);
        read_ahead_forget(&r->store->ahead, position);
        scrub_writing(&r->scrub, &r->context);
    } else {
        scrub_blocked(&r->scrub);
    }
}

void replica_count_snapshots(struct replica *r)
{
    r->counters.states_bad = wal_counters(r->wal)->states_bad;
    r->counters.states_mended = wal_counters(r->wal)->states_mended;
    replica_watch_damage(r);
}

static void check_snapshot(struct replica *r)
{
    if (scrub_wants_snapshot(&r->scrub, &r->context) && wal_check_snapshot(r->wal)) {
        scrub_snapshot_checked(&r->scrub, &r->context);
    }
    replica_count_snapshots(r);
}

uint32_t replica_scrub(struct replica *r)
{
    if (r->context.stopping || LIKELY(!scrub_is_due(&r->scrub, r->context.now_ns))) {
        return 0;
    }
    if (r->scrub.state == SCRUB_WRITES && !wal_repairing(r->wal)) {
        scrub_written(&r->scrub);
    }
    r->scrub.disk = wal_scan_log(r->wal);
    uint32_t count = scrub_step(&r->scrub, &r->context);
    (void)outbox_flush(&r->outbox);
    check_snapshot(r);
    start_read(r);
    start_write(r);
    return count;
}

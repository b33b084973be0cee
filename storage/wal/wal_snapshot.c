/* wal_snapshot.c: the snapshots of the running log. Each is written in two copies; those of the
 * log's start are checked on request.
 *
 * One snapshot is written or checked at a time, with one request in flight. Meanwhile the start
 * does not move. So the start moves to a boundary only when both copies of its snapshot are
 * durable, and a copy that is restored still belongs to the start.
 *
 * The snapshot of another node may belong into a slot that the old log still needs. So
 * wal_install() writes one copy before the superblock and one after it: either log always has a
 * valid copy, and an opening restores the other.
 *
 * It must not know what the bytes of a snapshot mean.
 */
#include "storage/wal/wal_internal.h"

#include <string.h>

static struct snapshot_id snapshot_id_at(const struct wal *wal, uint64_t position)
{
    return (struct snapshot_id){
        .cluster = wal->current.cluster,
        .store = wal->current.store,
        .segment = segment_number(&wal->geometry, position),
    };
}

/* Queue a request for a part of the copy. */
static void request_queue(struct wal *wal, enum io_kind kind, uint32_t from, uint32_t bytes)
{
    const struct snapshot_job *job = &wal->snapshot;
    const struct ring_part part = {
        .offset = snapshot_offset(&wal->geometry, job->id.segment, job->copy) + from,
        .bytes = bytes,
    };
    wal->snapshot_since_ns = 0; /* Each request is timed separately (DISK_DEAD_NS). */
    wal_queue_add(wal, io_cookie(kind, job->copy), &part, wal->snapshot_pages + from);
}

bool wal_put_snapshot(struct wal *wal,
                      const struct log_start *boundary,
                      const void *bytes,
                      uint32_t byte_count)
{
    ASSERT(wal->open);
    ASSERT(boundary->position <= wal->current.start_position + wal->geometry.ring_bytes);
    if (wal->snapshot.work != SNAPSHOT_NONE || wal->failed != 0) {
        return false;
    }
    struct snapshot_job *job = &wal->snapshot;
    *job = (struct snapshot_job){.work = SNAPSHOT_WRITE,
                                 .id = snapshot_id_at(wal, boundary->position),
                                 .boundary = *boundary};
    job->bytes = snapshot_encode(wal->snapshot_pages, &job->id, boundary, bytes, byte_count);
    request_queue(wal, IO_SNAPSHOT_WRITE, 0, job->bytes);
    wal->counters.states++;
    return true;
}

void wal_install(struct wal *wal, const struct wal_snapshot *snapshot)
{
    const struct log_start *start = &snapshot->start;
    ASSERT(wal->open);
    ASSERT(wal->failed == 0);
    ASSERT(wal_is_idle(wal));
    ASSERT(start->position > wal->current.start_position);
    ASSERT(start->last.term <= wal->current.entry_term);
    wal_checkpoint_reset(wal);
    wal->start = *start;
    wal->start_incomplete = snapshot->incomplete;
    wal->truncate_position = start->position;
    wal->truncate_keep = start->last;
    struct snapshot_job *job = &wal->snapshot;
    *job = (struct snapshot_job){
        .work = SNAPSHOT_INSTALL, .copy = 1, .id = snapshot_id_at(wal, start->position)};
    job->bytes = snapshot_encode(wal->snapshot_pages, &job->id, start, snapshot->bytes,
                                 snapshot->byte_count);
    request_queue(wal, IO_SNAPSHOT_WRITE, 0, job->bytes);
    wal->counters.states++;
}

void wal_snapshot_installed(struct wal *wal)
{
    wal->snapshot.copy = 0;
    request_queue(wal, IO_SNAPSHOT_WRITE, 0, wal->snapshot.bytes);
}

void wal_snapshot_write_done(struct wal *wal)
{
    struct snapshot_job *job = &wal->snapshot;
    ASSERT(job->work != SNAPSHOT_NONE && job->work != SNAPSHOT_CHECK);
    if (install_is_pending(wal)) {
        wal->want_install = true;
        return;
    }
    if (job->work == SNAPSHOT_WRITE && job->copy + 1 < SNAPSHOT_COPIES) {
        job->copy++;
        request_queue(wal, IO_SNAPSHOT_WRITE, 0, job->bytes);
        return;
    }
    wal->counters.states_mended += job->work == SNAPSHOT_REPAIR;
    job->work = SNAPSHOT_NONE;
}

/* Read the first page of a copy. It says how many follow. */
static void copy_read(struct wal *wal, uint32_t copy)
{
    wal->snapshot.copy = copy;
    wal->snapshot.bytes = 0;
    request_queue(wal, IO_SNAPSHOT_READ, 0, PAGE_BYTES);
}

bool wal_check_snapshot(struct wal *wal)
{
    return wal_read_snapshot(wal, nullptr);
}

bool wal_read_snapshot(struct wal *wal, struct wal_snapshot *snapshot)
{
    ASSERT(wal->open);
    ASSERT(wal->current.start_position > 0);
    if (wal->snapshot.work != SNAPSHOT_NONE || wal->failed != 0 || wal->stopping ||
        wal_bounds_change(wal)) {
        return false;
    }
    const struct log_start start = wal_start_durable(wal);
    wal->snapshot = (struct snapshot_job){.work = SNAPSHOT_CHECK,
                                          .id = snapshot_id_at(wal, start.position),
                                          .boundary = start,
                                          .result = snapshot};
    copy_read(wal, 0);
    return true;
}

/* Continue after the check of one copy; `wrong` says why it is bad, nullptr if it is valid. A valid
 * copy overwrites a bad one. The buffer holds one copy, so if only copy 1 is bad, copy 0 is read
 * again before that. */
static void copy_checked(struct wal *wal, const char *wrong)
{
    struct snapshot_job *job = &wal->snapshot;
    uint32_t other = 1 - job->copy;
    bool was_bad = job->bad[job->copy];
    job->bad[job->copy] = wrong != nullptr;
    wal->counters.states_bad += wrong != nullptr && !was_bad;
    if (wrong == nullptr && job->bad[other]) {
        job->work = SNAPSHOT_REPAIR;
        job->copy = other;
        job->bytes = snapshot_used_bytes(wal->snapshot_pages);
        request_queue(wal, IO_SNAPSHOT_WRITE, 0, job->bytes);
    } else if (job->copy == 0) {
        copy_read(wal, 1);
    } else if (wrong != nullptr && !job->bad[0]) {
        copy_read(wal, 0);
    } else {
        job->work = SNAPSHOT_NONE; /* Both are valid, or both bad. */
    }
}
static_assert(SNAPSHOT_COPIES == 2, "a copy has one other");

void wal_snapshot_read_done(struct wal *wal, int32_t result)
{
    struct snapshot_job *job = &wal->snapshot;
    ASSERT(job->work == SNAPSHOT_CHECK);
    if (result != 0) {
        copy_checked(wal, "unreadable");
        return;
    }
    uint32_t used = snapshot_used_bytes(wal->snapshot_pages);
    job->bytes = job->bytes == 0 ? PAGE_BYTES : used;
    if (job->bytes < used) {
        request_queue(wal, IO_SNAPSHOT_READ, PAGE_BYTES, used - PAGE_BYTES);
        return;
    }
    uint32_t byte_count = 0;
    const char *wrong = snapshot_check(wal->snapshot_pages, &job->id, &job->boundary, &byte_count);
    if (wrong == nullptr && job->result != nullptr) {
        job->result->start = job->boundary;
        job->result->incomplete = wal->current.start_incomplete != 0;
        job->result->byte_count = byte_count;
        memcpy(job->result->bytes, wal->snapshot_pages + PAGE_BYTES, byte_count);
    }
    copy_checked(wal, wrong);
}

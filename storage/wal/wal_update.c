/* wal_update.c: superblock updates and watermark pages of the running log.
 *
 * One superblock update is in progress at a time. It carries everything that was requested and can
 * proceed: hard state, truncation, start. It counts when both copies of its slot are durable.
 * Watermark pages are written while the log is quiet.
 *
 * It queues pages, but must not submit or collect requests, or touch entries.
 */
#include "storage/wal/wal_internal.h"

#include "storage/layout/superblock.h"

#include <string.h>

static void copy_queue(struct wal *wal)
{
    const struct ring_part part = {
        .offset = layout_superblock_at(wal->next.sequence & 1, wal->copy),
        .bytes = PAGE_BYTES,
    };
    wal_queue_add(wal, io_cookie(IO_SUPERBLOCK, wal->copy), &part, wal->superblock_page);
}

/* A truncation waits until everything below it is durable and no log write is in flight. Otherwise
 * a late write could overwrite the entry that replaces it, and the truncation position would not
 * prove that everything below is durable. */
static bool truncate_may_begin(const struct wal *wal)
{
    return wal->want_truncate && flights_none(wal) && !wal->repairing &&
           wal->durable_position >= wal->truncate_position;
}

/* A new start frees the space below it for later writes. So everything below it must be durable,
 * and no page may be under repair. No snapshot may be written or checked either, because it can be
 * that of the new start or of the present one. */
static bool start_may_move(const struct wal *wal)
{
    return wal->want_start && wal->durable_position >= wal->start.position &&
           wal->snapshot.work == SNAPSHOT_NONE && !wal->repairing;
}

void wal_update_begin(struct wal *wal)
{
    if (LIKELY(!update_is_wanted(wal)) || wal->updating) {
        return;
    }
    wal->next = wal->current;
    wal->next.version = wal->want_version;
    if (wal->want_hard_state) {
        superblock_set_hard_state(&wal->next, &wal->hard);
        wal->want_hard_state = false;
    }
    wal->next.members = wal->members;
    wal->next.members_ipv6 = wal->members_ipv6;
    wal->next.diverged_index = wal->diverged_index;
    wal->next.protection |= wal->protection;
    wal->want_members = false;
    if (wal->want_install || truncate_may_begin(wal)) {
        wal->next.epoch++;
        wal->next.truncate_position = wal->truncate_position;
        wal->next.truncate_term = wal->truncate_keep.term;
        wal->next.truncate_index = wal->truncate_keep.index;
        wal->want_truncate = false;
        wal->truncating = true;
    }
    if (wal->want_install || start_may_move(wal)) {
        wal->next.start_position = wal->start.position;
        wal->next.start_term = wal->start.last.term;
        wal->next.start_index = wal->start.last.index;
        wal->next.start_offset = wal->start.offset;
        wal->next.start_incomplete = wal->start_incomplete ? 1 : 0;
        wal->want_start = false;
        wal->want_install = false;
    }
    if (memcmp(&wal->next, &wal->current, sizeof wal->next) == 0) {
        return;
    }
    wal->next.sequence++;
    wal->updating = true;
    wal->copy = 0;
    superblock_encode(&wal->next, wal->superblock_page);
    copy_queue(wal);
    wal->counters.superblock_updates++;
}

static void truncate_done(struct wal *wal)
{
    ASSERT(flights_none(wal));
    wal->truncating = false;
    wal->next_position = wal->current.truncate_position;
    wal->queued_last =
        (struct entry_id){.term = wal->current.truncate_term, .index = wal->current.truncate_index};
    wal->durable_position = wal->next_position;
    wal->durable_last = wal->queued_last;
    wal->recorded_position = wal->next_position;
    wal->counters.cuts++;
    if (install_is_pending(wal)) {
        wal_snapshot_installed(wal);
    }
}

void wal_update_copy_done(struct wal *wal, uint64_t now_ns)
{
    ASSERT(wal->updating);
    if (wal->copy + 1 < SUPERBLOCK_COPIES) {
        wal->copy++;
        copy_queue(wal);
        return;
    }
    wal->current = wal->next;
    wal->updating = false;
    wal_delay_watermark(wal, now_ns);
    if (wal->truncating) {
        truncate_done(wal);
    }
}

void wal_watermark_begin(struct wal *wal, uint64_t now_ns)
{
    bool due = wal->stopping || now_ns >= wal->watermark_due_ns;
    if (wal->watermark_in_flight || !watermark_unrecorded(wal) || !log_is_quiet(wal) || !due) {
        return;
    }
    wal->watermark_sequence++;
    wal->watermark_position = wal->durable_position;
    wal->watermark_epoch = wal->current.epoch;
    const struct watermark watermark = {
        .cluster = wal->current.cluster,
        .store = wal->current.store,
        .sequence = wal->watermark_sequence,
        .position = wal->durable_position,
        .epoch = wal->current.epoch,
        .last_term = wal->durable_last.term,
        .last_index = wal->durable_last.index,
    };
    watermark_encode(&watermark, wal->watermark_page);
    const struct ring_part part = {.offset = layout_watermark_at(wal->watermark_sequence & 1),
                                   .bytes = PAGE_BYTES};
    wal_queue_add(wal, io_cookie(IO_WATERMARK, 0), &part, wal->watermark_page);
    wal->watermark_in_flight = true;
    wal->counters.watermark_pages++;
}

void wal_watermark_done(struct wal *wal)
{
    ASSERT(wal->watermark_in_flight);
    wal->watermark_in_flight = false;
    wal->watermark_waits_longer =
        !wal->watermark_waits_longer && wal->flight_head != wal->flight_tail;
    if (wal->watermark_epoch == wal->current.epoch &&
        wal->watermark_position > wal->recorded_position) {
        wal->recorded_position = wal->watermark_position;
    }
}

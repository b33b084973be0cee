/* wal_repair.c: overwrites single bad pages of the running log with their right bytes.
 *
 * Invariant: until the write ends, the page lies between the durable start and the durable
 * watermark. The start does not move meanwhile, so no log write reaches this place of the ring.
 * Only pages that are not intact are written, so a crash during the write destroys nothing that
 * recovery could use.
 *
 * It must not know why the page is bad, or where its bytes come from.
 */
#include "storage/wal/wal_internal.h"

#include "storage/recovery/scan.h"

struct scan_log wal_scan_log(const struct wal *wal)
{
    return (struct scan_log){
        .geometry = wal->geometry,
        .cluster = wal->current.cluster,
        .store = wal->current.store,
        .epoch = wal->current.epoch,
        .truncate_position = wal->current.truncate_position,
        .limit = wal->current.start_position + wal->geometry.ring_bytes,
    };
}

bool wal_repair_overlaps(const struct wal *wal, uint64_t position, uint32_t bytes)
{
    return wal->repairing && position < wal->repair_position + PAGE_BYTES &&
           wal->repair_position < position + bytes;
}

bool wal_repairing(const struct wal *wal)
{
    return wal->repairing;
}

static bool is_being_read(const struct wal *wal, uint64_t position)
{
    for (uint32_t i = 0; i < READ_SLOTS; i++) {
        const struct read_slot *read = &wal->reads[i];
        if (read->used && read->position < position + PAGE_BYTES &&
            position < read->position + read->byte_count) {
            return true;
        }
    }
    return false;
}

bool wal_bounds_change(const struct wal *wal)
{
    bool moves = wal->updating && wal->next.start_position != wal->current.start_position;
    return moves || wal->truncating || wal->want_truncate || wal->want_start ||
           install_is_pending(wal);
}

bool wal_repair(struct wal *wal, uint8_t *entry, uint32_t number)
{
    ASSERT(wal->open);
    const struct entry_header *header = entry_header_of(entry);
    ASSERT(number < header->pages);
    uint64_t position = header->position + (uint64_t)number * PAGE_BYTES;
    if (wal->failed != 0 || wal->repairing || wal->stopping || wal_bounds_change(wal) ||
        is_being_read(wal, position)) {
        return false;
    }
    ASSERT(header->position >= wal->current.start_position);
    ASSERT(header->position + (uint64_t)header->pages * PAGE_BYTES <= wal->durable_position);
    const struct node_header node = {
        .node = wal->config.node,
        .store = wal->current.store,
        .epoch = wal->current.epoch,
        .durable_position = header->position, /* The most that a node header may state. */
        .position = header->position,
    };
    node_header_seal(entry, &node);
    const struct ring_part page = {ring_page_offset(&wal->geometry, position), PAGE_BYTES};
    wal_queue_add(wal, io_cookie(IO_REPAIR, 0), &page, entry + (uint64_t)number * PAGE_BYTES);
    wal->repairing = true;
    wal->repair_position = position;
    wal->counters.repairs++;
    return true;
}

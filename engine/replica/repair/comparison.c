/* comparison.c: see comparison.h. */
#include "engine/replica/repair/comparison.h"

#include "engine/log/log.h"

enum wire_repair_result comparison_by_memory(const struct replica_context *context,
                                             const struct comparison *peer)
{
    const struct log *log = context->log;
    const struct log_entry *own = log_entry(log, peer->entry.id.index);
    if (own != nullptr) {
        return own->header_crc == peer->crc ? WIRE_REPAIR_SAME : WIRE_REPAIR_ABSENT;
    }
    uint64_t end = peer->entry.end_position;
    return end > log->start.position && end <= log->end_position ? WIRE_REPAIR_FAULTY
                                                                 : WIRE_REPAIR_ABSENT;
}

/* The entry that has the last page decides. After a lost write that page belongs to an entry which
 * this log does not have. */
enum wire_repair_result comparison_by_pages(const struct replica_context *context,
                                            const struct comparison *peer,
                                            const uint8_t *pages,
                                            uint32_t bytes)
{
    uint64_t number = page_mark_of(pages + bytes - PAGE_BYTES).position % PAGE_BYTES;
    uint64_t back_bytes = (number + 1) * PAGE_BYTES;
    if (back_bytes > bytes) {
        return WIRE_REPAIR_FAULTY;
    }
    const uint8_t *first = pages + bytes - back_bytes;
    const struct entry_header *own = entry_header_of(first);
    if (entry_header_check(own, context->header.cluster) != nullptr ||
        !entry_page_valid(first, 0, own) || number >= own->pages ||
        own->position + back_bytes != peer->entry.end_position ||
        own->term != raft_entry_term(context->raft, own->index)) {
        return WIRE_REPAIR_FAULTY;
    }
    return own->crc == peer->crc ? WIRE_REPAIR_SAME : WIRE_REPAIR_ABSENT;
}

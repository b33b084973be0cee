/* hold.c: no retention trims the records that wait for an archiver.
 *
 * The newest table of positions in the log counts, committed or not, because a trim commits only
 * after that table. While a hold keeps the first segment, the log has the reserve of one without a
 * retention (log_space.c). So the archiver can always store the position that ends the wait.
 */
#include "engine/replica/space/space_internal.h"

#include "engine/base/min_max.h"

/* The room for renewals is a share of a segment, because a trim frees only that much. The most
 * suffices for 128 locks with the default lease until an archiver counts as stalled. */
constexpr uint64_t RENEWAL_SHARE = 4;
constexpr uint64_t RENEWAL_BYTES_MAX = 1024ull * PAGE_BYTES;

/* ---- The lowest marked position. ---- */

/* The time of a stall begins anew, if the retention waits. */
static void note_progress(struct replica *r)
{
    struct hold *hold = &r->space->hold;
    hold->waiting_since_ns = hold->waiting_since_ns != 0 ? r->context.now_ns : 0;
}

[[gnu::noinline]] static void read_table(struct replica *r, const struct positions *table)
{
    struct hold *hold = &r->space->hold;
    struct reader_position lowest = {.offset = UINT64_MAX};
    hold->table = *table;
    hold->mark_count = 0;
    hold->marked_count = 0;
    for (uint32_t i = 0; i < table->count; i++) {
        hold->offered[i] = table->readers[i].offset;
        hold->mark_count += reader_is_hold_mark(&table->readers[i]);
    }
    for (uint32_t i = 0; i < table->count && hold->marked_count < hold->mark_count; i++) {
        const struct reader_position *reader = &table->readers[i];
        if (readers_is_marked(table->readers, table->count, reader)) {
            hold->marked_count++;
            lowest = reader->offset < lowest.offset ? *reader : lowest;
        }
    }
    if (lowest.offset > hold->lowest.offset) {
        note_progress(r);
    }
    hold->reached_offset = lowest.offset == hold->lowest.offset ? hold->reached_offset : 0;
    hold->lowest = lowest;
}

/* This leader has discarded segments without a trim (full_log.c). The other nodes need that trim,
 * and no further one may follow soon. */
static void complete_discard(struct replica *r)
{
    const struct log_start *start = &r->replicated.wanted_start;
    if (raft_is_leader(r->raft) && replica_trims(r) && start->last.index != 0 &&
        start->position > replicated_last_trim_position(&r->replicated) &&
        !replica_passes_hold(r, start)) {
        replica_request_retention_trim(r, start);
    }
}

void replica_follow_hold(struct replica *r)
{
    struct hold *hold = &r->space->hold;
    const struct positions *table = replicated_newest_positions(&r->replicated);
    if (UNLIKELY(table->count != hold->table.count ||
                 memcmp(table->readers, hold->table.readers, positions_bytes(table)) != 0)) {
        read_table(r, table);
    }
    hold->blocks = false;
    if (LIKELY(hold->marked_count == 0)) {
        return;
    }
    struct trim_request *request = &r->space->trim_request;
    if (request->is_of_retention && replica_passes_hold(r, &request->start)) {
        *request = (struct trim_request){0};
    }
    const struct log_start *next = replica_freeing_start(r, r->replicated.wanted_start.position);
    hold->blocks = next != nullptr && replica_passes_hold(r, next);
    if (hold->blocks) {
        complete_discard(r);
    }
}

uint64_t replica_hold_position(const struct replica *r)
{
    const struct hold *hold = &r->space->hold;
    return hold->marked_count == 0
               ? UINT64_MAX
               : replicated_boundary_before(&r->replicated, hold->lowest.offset).position;
}

uint64_t replica_hold_index(const struct replica *r)
{
    const struct hold *hold = &r->space->hold;
    return hold->marked_count == 0
               ? UINT64_MAX
               : replicated_boundary_before(&r->replicated, hold->lowest.offset).last.index;
}

uint64_t replica_offered_index(const struct replica *r)
{
    const struct hold *hold = &r->space->hold;
    const struct positions *table = &hold->table;
    uint64_t offset = UINT64_MAX;
    for (uint32_t i = 0; i < table->count; i++) {
        if (readers_is_marked(table->readers, table->count, &table->readers[i])) {
            offset = min_u64(hold->offered[i], offset);
        }
    }
    return hold->marked_count == 0 ? UINT64_MAX
                                   : replicated_boundary_before(&r->replicated, offset).last.index;
}

/* ---- How long the retention waits. ---- */

void replica_note_position(struct replica *r, const struct reader_position *reader)
{
    struct hold *hold = &r->space->hold;
    const struct reader_position *stored = positions_find(&hold->table, reader);
    if (stored == nullptr || reader->offset > r->log.next_offset) {
        return;
    }
    uint64_t *offered = &hold->offered[stored - hold->table.readers];
    *offered = max_u64(reader->offset, *offered);
    if (reader_compare(reader, &hold->lowest) == 0 &&
        reader->offset > max_u64(hold->reached_offset, hold->lowest.offset)) {
        hold->reached_offset = reader->offset;
        note_progress(r);
    }
}

void replica_withdraw_position(struct replica *r, const struct reader_position *reader)
{
    struct hold *hold = &r->space->hold;
    const struct reader_position *stored = positions_find(&hold->table, reader);
    if (stored != nullptr) {
        hold->offered[stored - hold->table.readers] = stored->offset;
    }
}

uint64_t replica_hold_waited_ns(const struct replica *r)
{
    const uint64_t since_ns = r->space->hold.waiting_since_ns;
    return since_ns == 0 ? 0 : max_u64(r->context.now_ns - since_ns, 1);
}

void replica_limit_by_hold(struct replica *r)
{
    const struct hold *hold = &r->space->hold;
    struct batcher_limits *limits = &r->batcher.limits;
    const uint64_t stall_ns =
        r->config.hold_stall_ns != 0 ? r->config.hold_stall_ns : HOLD_STALL_NS;
    const bool is_stalled = replica_hold_waited_ns(r) >= stall_ns;
    const bool is_cause = hold->waiting_since_ns != 0 || replica_size_is_held(r);
    limits->is_held = replica_size_is_held(r);
    limits->awaits_archiver = is_cause && !is_stalled;
    /* The last entry with records may reach into that room with its whole size. */
    const uint64_t share = min_u64(r->replicated.segment_bytes / RENEWAL_SHARE, RENEWAL_BYTES_MAX);
    limits->renewal_bytes = is_cause ? share + ENTRY_BYTES_MAX : 0;
    const bool is_named = is_cause && hold->marked_count > 0 &&
                          (is_stalled || !batcher_has_space(&r->batcher, &r->context));
    r->context.archiver = is_named ? &hold->lowest : nullptr;
}

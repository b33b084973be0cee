/* read_cursor.c: see read_cursor.h. */
#include "engine/replica/requests/read_cursor.h"

#include "engine/base/min_max.h"
#include "engine/base/portion.h"

#include <string.h>

/* A header, a time and the shortest part of a record. */
constexpr uint32_t PART_BYTES_MIN = RECORD_HEADER_BYTES + 16u;
static_assert(PART_BYTES_MIN == WIRE_STREAM_PADDING_BYTES, "less than that is padding");

/* One call of read_cursor_pack(). */
struct pack_call {
    struct read_cursor *cursor;
    struct read_cache *cache;
    const struct replica_context *context;
    bool may_load;
    const uint8_t *entry;     /* The bytes of cursor->entry; nullptr: its header is damaged. */
    struct read_block *block; /* Where they are; nullptr: in the log's memory. */
    enum read_stop stop;      /* Why a function has returned false. */
};

struct read_cursor read_cursor_at(uint64_t offset, uint32_t skip, uint64_t end_offset)
{
    return (struct read_cursor){
        .offset = offset, .end_offset = end_offset, .skip = skip, .damaged_position = UINT64_MAX};
}

void read_cursor_release(struct read_cursor *cursor)
{
    if (cursor->awaited != nullptr) {
        ASSERT(cursor->awaited->waiter_count > 0);
        cursor->awaited->waiter_count--;
        cursor->awaited = nullptr;
    }
}

/* ---- Finding the entry ---- */

static bool stop(struct pack_call *call, enum read_stop reason)
{
    call->stop = reason;
    return false;
}

static bool await(struct pack_call *call, struct read_io *io)
{
    ASSERT(call->cursor->awaited == nullptr);
    call->cursor->awaited = io;
    io->waiter_count++;
    return stop(call, READ_STOP_DISK);
}

static bool seek_to(struct read_cursor *cursor, struct log_point entry)
{
    cursor->is_near = true;
    cursor->entry = entry;
    cursor->body_offset = 0;
    cursor->passed_bytes = 0;
    return true;
}

/* A search between the closest entries that the log in memory and the cursor know. */
static struct offset_search bounded_search(const struct read_cursor *cursor,
                                           const struct replica_context *context)
{
    const struct log *log = context->log;
    struct log_cursor indexed = log_find_offset(log, cursor->offset);
    struct offset_search search = {
        .offset = cursor->offset,
        .low = {indexed.position, indexed.first_offset},
        .high = {replica_context_settled_position(context), context->committed_offset},
        .may_estimate = cursor->passed_bytes <= READ_BLOCK_BYTES,
    };
    search.low = cursor->entry.position > search.low.position ? cursor->entry : search.low;
    if (log_next_cursor(log, search.low.position, &indexed) &&
        indexed.first_offset > cursor->offset && indexed.position < search.high.position) {
        search.high = (struct log_point){indexed.position, indexed.first_offset};
    }
    const struct log_entry *known = log_entry(log, log->known_index);
    if (known != nullptr && known->position < search.high.position) {
        search.high = (struct log_point){known->position, known->first_offset};
    }
    return search;
}

/* The same for a time. Entries in memory need no search. */
static struct offset_search time_search(const struct read_cursor *cursor,
                                        const struct replica_context *context)
{
    const struct log *log = context->log;
    struct log_cursor indexed = log_find_time(log, cursor->time_ns - 1);
    uint64_t settled = replica_context_settled_position(context);
    struct offset_search search = {
        .time_ns = cursor->time_ns,
        .low = {indexed.position, indexed.first_offset},
        .low_time_ns = indexed.time_ns,
        .high.position = min_u64(settled, log->resident_position),
    };
    if (log_next_cursor(log, indexed.position, &indexed) &&
        indexed.position < search.high.position) {
        search.high.position = indexed.position;
        search.high_time_ns = indexed.time_ns;
    }
    search.low = cursor->entry.position > search.low.position ? cursor->entry : search.low;
    return search;
}

static bool run_search(struct pack_call *call, struct offset_search *search)
{
    if (search->low.position == call->cursor->damaged_position) {
        offset_search_skip_low(search);
    }
    call->cursor->has_older |= search->low_time_ns != 0;
    if (!offset_search_next(search)) {
        return seek_to(call->cursor, search->low);
    }
    struct read_search *started = call->may_load ? read_cache_search(call->cache, search) : nullptr;
    return started == nullptr ? stop(call, READ_STOP_CACHE) : await(call, &started->io);
}

/* Move the cursor near its record. */
static bool seek(struct pack_call *call)
{
    struct read_cursor *cursor = call->cursor;
    const struct log *log = call->context->log;
    if (UNLIKELY(cursor->time_ns != 0)) {
        struct offset_search search = time_search(cursor, call->context);
        return run_search(call, &search);
    }
    uint64_t index = log_index_of_offset(log, cursor->offset);
    if (index != 0) {
        const struct log_entry *entry = log_entry(log, index);
        return seek_to(cursor, (struct log_point){entry->position, entry->first_offset});
    }
    struct offset_search search = bounded_search(cursor, call->context);
    if (read_cache_narrow(call->cache, log, &search)) {
        return seek_to(cursor, search.low);
    }
    return run_search(call, &search);
}

/* The last portion of a large batch is read out of order, and again with the rest of the batch. */
static uint32_t block_bytes(const struct read_cursor *cursor)
{
    if (cursor->seeks_last_portion) {
        return ENTRY_BYTES_MAX;
    }
    return cursor->has_passed_block ? READ_BLOCK_BYTES : READ_FIRST_BYTES;
}

/* Get the bytes of the cursor's entry. */
static bool fetch(struct pack_call *call)
{
    const struct read_cursor *cursor = call->cursor;
    const struct replica_context *context = call->context;
    uint64_t position = cursor->entry.position;
    call->block = nullptr;
    if (position >= context->log->resident_position) {
        /* Only a wrong entry from the disk can lead beyond the committed ones. */
        call->entry =
            position < context->commit_position ? log_slot(context->log, position) : nullptr;
        return true;
    }
    if (position >= replica_context_settled_position(context)) {
        call->entry = nullptr;
        return true;
    }
    struct read_block *block = read_cache_find(call->cache, position);
    if (block == nullptr && call->may_load) {
        const struct read_load load = {
            .begin = cursor->entry,
            .end_offset = cursor->end_offset,
            .bytes_max = block_bytes(cursor),
        };
        block = read_cache_load(call->cache, context, &load);
    }
    if (block == nullptr) {
        return stop(call, READ_STOP_CACHE);
    }
    if (read_io_is_pending(&block->io)) {
        return await(call, &block->io);
    }
    block->used_ns = context->now_ns;
    call->block = block;
    call->entry = read_block_entry(block, position);
    return true;
}

/* Whether the entry is the one that the cursor expects. A disk that lost a write may have an intact
 * entry of an older term in its place. */
static bool is_expected(const struct read_cursor *cursor, const uint8_t *entry)
{
    if (entry == nullptr) {
        return false;
    }
    const struct entry_header *header = entry_header_of(entry);
    return header->position == cursor->entry.position &&
           header->first_offset == cursor->entry.offset &&
           (cursor->body_offset == 0 || header->crc == cursor->entry_crc);
}

static void note_damage(struct pack_call *call)
{
    damaged_ranges_note(call->context->damaged_ranges, call->cursor->entry.position);
    if (call->block != nullptr) {
        read_block_drop(call->block);
    }
}

static bool stop_at_damage(struct pack_call *call)
{
    note_damage(call);
    return stop(call, READ_STOP_DAMAGED);
}

static bool is_intact(const struct pack_call *call)
{
    return call->block == nullptr || read_block_check(call->block, call->cursor->entry.position,
                                                      call->context->header.cluster);
}

static void pass_entry(struct pack_call *call)
{
    struct read_cursor *cursor = call->cursor;
    const struct entry_header *header = entry_header_of(call->entry);
    cursor->entry.position += (uint64_t)header->pages * PAGE_BYTES;
    cursor->entry.offset += header->record_count;
    cursor->body_offset = 0;
    if (call->block != nullptr && cursor->entry.position == call->block->end.position) {
        call->block->is_needed = false;
        cursor->has_passed_block = true;
    }
    /* A cursor that has met a large batch may meet more, and their searches leave blocks that
     * overlap. */
    if (UNLIKELY(cursor->batch.last_position != 0)) {
        read_cache_pass(call->cache, cursor->entry.position);
    }
}

/* Find the intact entry with the cursor's record. Each round passes an entry that is in memory or
 * in the cache, or meets a damaged header for the first time. */
static bool find_entry(struct pack_call *call)
{
    struct read_cursor *cursor = call->cursor;
    while ((cursor->is_near || seek(call)) && fetch(call)) {
        bool by_time = cursor->time_ns != 0;
        if (by_time && cursor->entry.position >= call->context->commit_position) {
            return true;
        }
        if (!is_expected(cursor, call->entry)) {
            note_damage(call);
            if (cursor->damaged_position == cursor->entry.position) {
                return stop(call, READ_STOP_DAMAGED);
            }
            cursor->damaged_position = cursor->entry.position;
            cursor->is_near = false; /* The record may be in a later entry. */
            continue;
        }
        const struct entry_header *header = entry_header_of(call->entry);
        if (by_time ? header->time_ns < cursor->time_ns
                    : cursor->offset >= header->first_offset + header->record_count) {
            cursor->has_older |= header->time_ns != 0;
            cursor->passed_bytes += (uint32_t)header->pages * PAGE_BYTES;
            cursor->is_near = cursor->passed_bytes <= READ_BLOCK_BYTES;
            cursor->seeks_last_portion = !cursor->is_near && cursor->offset == header->first_offset;
            pass_entry(call);
            continue;
        }
        if (!is_intact(call)) {
            return stop_at_damage(call);
        }
        cursor->passed_bytes = 0;
        cursor->seeks_last_portion = false;
        return true;
    }
    return false;
}

static struct portion_point point_in_batch(const struct read_cursor *cursor)
{
    return (struct portion_point){(uint32_t)(cursor->offset - cursor->batch.offset), cursor->skip};
}

/* Whether the entry can be trusted to say which slices it has. A seek checks only this page of the
 * entries that it passes, because all their pages would make the iteration long. */
static bool has_valid_head(const struct pack_call *call)
{
    return is_expected(call->cursor, call->entry) &&
           (call->block == nullptr ||
            read_block_check_head(call->block, call->cursor->entry.position));
}

/* Find the intact portion with the cursor's place in its batch. */
static bool find_portion(struct pack_call *call)
{
    const struct read_cursor *cursor = call->cursor;
    const struct portion_point point = point_in_batch(cursor);
    for (; fetch(call); pass_entry(call)) {
        if (cursor->entry.position > cursor->batch.last_position || !has_valid_head(call)) {
            return stop_at_damage(call);
        }
        const struct portion *portion = portion_of(call->entry);
        if (portion != nullptr && portion_point_is_before(point, portion->end)) {
            bool belongs = portion->first_position == cursor->batch.first_position &&
                           !portion_point_is_before(point, portion->begin);
            return (belongs && is_intact(call)) || stop_at_damage(call);
        }
    }
    return false;
}

/* The entry that was found ends a large batch with the cursor's record. Return to its first
 * portion.
 */
static bool enter_batch(struct pack_call *call, const struct portion *last)
{
    const struct entry_header *header = entry_header_of(call->entry);
    if (last->first_position < call->context->log->start.position) {
        return stop_at_damage(call); /* No correct log begins within a batch. */
    }
    call->cursor->batch = (struct read_batch){.offset = header->first_offset,
                                              .time_ns = header->time_ns,
                                              .first_position = last->first_position,
                                              .last_position = header->position,
                                              .count = last->count};
    return seek_to(call->cursor, (struct log_point){last->first_position, last->first_offset});
}

/* Take the result of a search, and follow a trim. */
static void
resume(struct read_cursor *cursor, const struct read_cache *cache, const struct log *log)
{
    const struct read_io *io = cursor->awaited;
    if (io != nullptr && io->number >= READ_BLOCKS && !read_io_is_pending(io)) {
        const struct offset_search *search = &cache->searches[io->number - READ_BLOCKS].search;
        cursor->has_older |= search->low_time_ns != 0;
        (void)seek_to(cursor, search->low);
    }
    read_cursor_release(cursor);
    if (cursor->entry.position < log->start.position) {
        cursor->is_near = false;
        cursor->has_older = false; /* The trim may have taken younger entries too. */
        cursor->batch.count = 0;
    }
}

enum read_stop read_cursor_find_time(struct read_cursor *cursor,
                                     struct read_cache *cache,
                                     const struct replica_context *context,
                                     bool may_load)
{
    ASSERT(cursor->time_ns != 0);
    resume(cursor, cache, context->log);
    struct pack_call call = {
        .cursor = cursor, .cache = cache, .context = context, .may_load = may_load};
    uint64_t end_offset = context->committed_offset;
    const struct log *log = context->log;
    if (cursor->time_ns > log->last_wall_ns) {
        cursor->offset = end_offset;
        cursor->has_older |= log->last_wall_ns != 0;
    } else if (find_entry(&call)) {
        cursor->offset = min_u64(cursor->entry.offset, end_offset);
    } else {
        return call.stop;
    }
    /* No trimmed record is younger than a later entry. But a restored log begins with entries that
     * have no time, and these prove nothing. */
    cursor->misses_none = cursor->has_older || cursor->offset > log->start.offset ||
                          log->trimmed_wall_ns < cursor->time_ns;
    cursor->time_ns = 0;
    return READ_STOP_FRAME;
}

/* ---- Packing ---- */

/* Pass the records of a new entry from this offset up to the cursor's. */
static void enter_body(struct read_cursor *cursor, const uint8_t *entry, uint64_t offset)
{
    cursor->entry_crc = entry_header_of(entry)->crc;
    cursor->body_offset =
        entry_skip_appends(entry, cursor->body_offset, (uint32_t)(cursor->offset - offset));
}

/* What the header of a record or slice does not say. */
struct surroundings {
    uint64_t time_ns;
    uint64_t batch_end;     /* No batch goes on beyond this offset, whatever its client has sent. */
    bool is_large;          /* All records up to there are one batch. */
    uint32_t earlier_bytes; /* Of this record, in earlier portions. */
    bool has_later_bytes;
};

/* Pack the rest of the cursor's record. Returns false if it does not fit or the entry lacks its
 * end: then a part of it may have been packed. */
[[gnu::always_inline]] static inline bool pack_record(struct read_cursor *cursor,
                                                      const uint8_t *entry,
                                                      struct surroundings around,
                                                      struct read_packing *packing)
{
    struct record_header record;
    uint32_t payload_offset;
    uint32_t body_offset = cursor->body_offset;
    bool found = entry_append_next(entry, &body_offset, &record, &payload_offset);
    ASSERT(found);
    uint32_t skip = cursor->skip - around.earlier_bytes;
    skip = min_u32(skip, record.bytes);
    uint32_t room = packing->bytes_max - packing->bytes;
    record.bytes -= skip;
    if (record.continues != 0 || around.is_large) {
        record.continues = packing->marks_batches && cursor->offset + 1 < around.batch_end;
    }
    uint64_t time_ns = packing->is_streamed ? around.time_ns : 0;
    record.reserved[0] = time_ns != packing->time_ns;
    uint32_t time_bytes = wire_time_bytes(&record);
    if (time_bytes + record_body_bytes(record.bytes) > room) {
        if (packing->is_streamed ? room <= RECORD_HEADER_BYTES + time_bytes
                                 : packing->record_count > 0) {
            return false;
        }
        record.bytes = room - RECORD_HEADER_BYTES - time_bytes;
        packing->partial = true;
    }
    uint8_t *to = packing->payload + packing->bytes;
    uint32_t bytes = time_bytes + record_body_bytes(record.bytes);
    memset(to + bytes - sizeof(uint64_t), 0, sizeof(uint64_t)); /* The padding. */
    memcpy(to, &record, sizeof record);
    if (time_bytes != 0) {
        memcpy(to + sizeof record, &time_ns, sizeof time_ns);
        packing->time_ns = time_ns;
    }
    entry_body_read(entry, payload_offset + skip, to + sizeof record + time_bytes, record.bytes);
    packing->bytes += bytes;
    packing->record_count++;
    if (packing->partial || around.has_later_bytes) {
        packing->partial = true;
        cursor->skip = around.earlier_bytes + skip + record.bytes;
        return false;
    }
    cursor->offset++;
    cursor->skip = 0;
    cursor->body_offset = body_offset;
    return true;
}

/* Like pack_entry(), for the slices of the portion that was found. */
static bool pack_portion(struct pack_call *call, uint64_t end_offset, struct read_packing *packing)
{
    struct read_cursor *cursor = call->cursor;
    struct read_batch *batch = &cursor->batch;
    const struct portion *portion = portion_of(call->entry);
    packing->term = entry_header_of(call->entry)->term;
    if (cursor->body_offset == 0) {
        cursor->body_offset = PORTION_SLICES_OFFSET;
        enter_body(cursor, call->entry, batch->offset + portion->begin.number);
    }
    while (cursor->offset < end_offset &&
           portion_point_is_before(point_in_batch(cursor), portion->end)) {
        uint32_t number = point_in_batch(cursor).number;
        const struct surroundings around = {
            .time_ns = batch->time_ns,
            .batch_end = batch->offset + batch->count,
            .is_large = true,
            .earlier_bytes = number == portion->begin.number ? portion->begin.skip : 0,
            .has_later_bytes = number == portion->end.number,
        };
        if (!pack_record(cursor, call->entry, around, packing)) {
            return false;
        }
    }
    if (cursor->offset >= batch->offset + batch->count) {
        batch->count = 0;
        cursor->body_offset = 0;
    }
    return cursor->offset < end_offset;
}

/* Pack records of the entry that was found, below `end_offset`. Returns false if the frame is
 * complete. */
static bool pack_entry(struct pack_call *call, uint64_t end_offset, struct read_packing *packing)
{
    ASSERT(call->entry != nullptr); /* Only a search by time ends without an entry. */
    struct read_cursor *cursor = call->cursor;
    const struct entry_header *header = entry_header_of(call->entry);
    if (packing->record_count > 0 && header->term != packing->term) {
        return false;
    }
    if (cursor->body_offset == 0) {
        const struct portion *portion = portion_of(call->entry);
        uint64_t offset = header->first_offset + (portion != nullptr ? portion->count : 0);
        if (portion != nullptr && cursor->offset < offset) {
            return packing->takes_large ? enter_batch(call, portion) : stop(call, READ_STOP_LARGE);
        }
        enter_body(cursor, call->entry, offset);
    }
    packing->term = header->term;
    const struct surroundings around = {.time_ns = header->time_ns,
                                        .batch_end = header->first_offset + header->record_count};
    while (pack_record(cursor, call->entry, around, packing)) {
        bool is_last = cursor->offset == around.batch_end;
        if (is_last) {
            pass_entry(call);
        }
        if (is_last || cursor->offset == end_offset) {
            return cursor->offset < end_offset;
        }
    }
    return false;
}

enum read_stop read_cursor_pack(struct read_cursor *cursor,
                                struct read_cache *cache,
                                const struct replica_context *context,
                                struct read_packing *packing)
{
    uint64_t end_offset = min_u64(cursor->end_offset, context->committed_offset);
    ASSERT(cursor->offset >= context->log->start.offset);
    ASSERT(cursor->offset < end_offset);
    packing->bytes_max &= ~7u;
    ASSERT(packing->bytes_max >= PART_BYTES_MIN);
    resume(cursor, cache, context->log);
    struct pack_call call = {.cursor = cursor,
                             .cache = cache,
                             .context = context,
                             .may_load = packing->may_load,
                             .stop = READ_STOP_FRAME};
    while (LIKELY(cursor->batch.count == 0)
               ? find_entry(&call) && pack_entry(&call, end_offset, packing)
               : find_portion(&call) && pack_portion(&call, end_offset, packing)) {
        call.may_load &= packing->record_count == 0; /* A frame does not wait for more records. */
    }
    uint32_t room = packing->bytes_max - packing->bytes;
    if (packing->is_streamed && room < PART_BYTES_MIN && cursor->offset < end_offset) {
        /* A port can send frames of equal size as one. */
        memset(packing->payload + packing->bytes, 0, room);
        packing->bytes += room;
    }
    return call.stop;
}

/* ---- Reading ahead ---- */

void read_cursor_look_ahead(const struct read_cursor *cursor,
                            struct read_cache *cache,
                            const struct replica_context *context,
                            bool may_load)
{
    struct read_load load = {.begin = cursor->entry,
                             .end_offset = cursor->end_offset,
                             .bytes_max = READ_BLOCK_BYTES,
                             .is_ahead = true};
    uint32_t ahead_count = cursor->has_passed_block ? READ_AHEAD_BLOCKS : 1;
    for (uint32_t i = 0; cursor->is_near && i <= ahead_count; i++) {
        if (load.begin.position >= context->log->resident_position ||
            load.begin.position >= replica_context_settled_position(context) ||
            load.begin.offset >= cursor->end_offset) {
            return;
        }
        struct read_block *block = read_cache_find(cache, load.begin.position);
        if (block == nullptr && may_load) {
            block = read_cache_load(cache, context, &load);
        }
        if (block == nullptr) {
            return;
        }
        block->is_needed = true;
        block->used_ns = context->now_ns;
        if (block->end.position == block->begin.position) {
            return; /* Where the next block begins is not known yet. */
        }
        load.begin = block->end;
    }
}

void read_cursor_leave(const struct read_cursor *cursor, struct read_cache *cache)
{
    uint64_t position = cursor->entry.position;
    for (uint32_t i = 0; cursor->is_near && i <= READ_AHEAD_BLOCKS; i++) {
        struct read_block *block = read_cache_find(cache, position);
        if (block == nullptr) {
            return;
        }
        block->is_needed = false;
        position = block->end.position;
    }
}

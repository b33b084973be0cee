/* reader_serve.c: decides which read sends when. See reader.h.
 *
 * Reads that can send take turns of up to one burst, so that a port can join their frames. Reads at
 * the committed end would each send a short frame for every commit. So after such a frame a read
 * pauses for each other one that waits there, twice as long as such a turn takes. Together they
 * then use at most half of the loop's time, and a single one is never delayed.
 */
#include "engine/replica/requests/reader_internal.h"

#include "engine/base/min_max.h"

constexpr uint32_t PACE_FACTOR = 2;

void reader_end(struct reader *reader, struct active_read *read)
{
    if (read->kind == READ_STREAM) {
        read_cursor_leave(&read->cursor, &reader->cache);
    }
    read_cursor_release(&read->cursor);
    read_table_remove(&reader->table, read);
}

static void end_with(struct reader *reader,
                     const struct replica_context *context,
                     struct active_read *read,
                     enum wire_status status)
{
    reader_send_status(context, read, status);
    reader_end(reader, read);
}

uint64_t reader_pace_ns(const struct reader *reader, uint64_t now_ns)
{
    const uint32_t *counts = reader->table.queue_counts;
    uint64_t others = counts[READ_QUEUE_COMMIT] + counts[READ_QUEUE_PACE] + counts[READ_QUEUE_TURN];
    return now_ns + (others > 0 ? others - 1 : 0) * PACE_FACTOR * reader->turn_ns;
}

/* A poll that works is followed by the next one at once, so its time is known without a further
 * reading of the clock. That time includes the poll's commits: a busy loop serves readers less
 * often. The estimate falls fast and rises slowly, because a pause may lengthen any poll. */
static void measure_turns(struct reader *reader, uint64_t now_ns)
{
    uint64_t took_ns = (now_ns - reader->served_ns) / reader->served_count;
    took_ns = min_u64(took_ns, READ_POLL_NS);
    reader->turn_ns = took_ns < reader->turn_ns ? (reader->turn_ns + took_ns) / 2
                                                : (reader->turn_ns * 7 + took_ns) / 8;
    reader->served_count = 0;
}

/* The least that a turn uses of a poll's budget. */
static uint32_t turn_cost(const struct reader *reader)
{
    uint32_t cost = (uint32_t)(READ_FRAMES_PER_POLL * reader->turn_ns / READ_POLL_NS);
    return max_u32(cost, READ_TURN_FRAMES_MIN);
}

static bool wants_frames(const struct active_read *read)
{
    return read_has_credit(read) && read->cursor.offset < read->cursor.end_offset;
}

static enum read_queue queue_for(const struct replica_context *context,
                                 const struct active_read *read,
                                 enum read_stop stop)
{
    if (!wants_frames(read)) {
        return READ_QUEUE_CLIENT;
    }
    if (stop == READ_STOP_DISK || stop == READ_STOP_CACHE) {
        return stop == READ_STOP_DISK ? READ_QUEUE_DISK : READ_QUEUE_CACHE;
    }
    if (read_is_at_end(read, context)) {
        return READ_QUEUE_COMMIT;
    }
    return context->now_ns < read->due_ns ? READ_QUEUE_PACE : READ_QUEUE_TURN;
}

void reader_schedule(struct reader *reader,
                     const struct replica_context *context,
                     struct active_read *read,
                     enum read_stop stop)
{
    enum read_queue queue = queue_for(context, read, stop);
    if ((queue == READ_QUEUE_CLIENT && read->kind != READ_STREAM) ||
        (queue == READ_QUEUE_COMMIT && read->kind == READ_ONCE)) {
        reader_end(reader, read);
        return;
    }
    if (queue != READ_QUEUE_DISK) {
        read_cursor_release(&read->cursor);
    }
    if (queue == READ_QUEUE_COMMIT) {
        uint64_t offset = read->cursor.offset;
        reader->wake_offset = min_u64(offset, reader->wake_offset);
        reader->waited_ns = context->now_ns;
        context->counters->reads_held++;
    }
    read_table_move(&reader->table, read, queue);
}

/* ---- Turns ---- */

/* Send up to `frames_max` frames. Returns why the last attempt sent none, or READ_STOP_FRAME. */
static enum read_stop send_burst(struct reader *reader,
                                 const struct replica_context *context,
                                 struct active_read *read,
                                 uint32_t frames_max)
{
    bool may_load = reader_may_load(reader) || read->queue == READ_QUEUE_CACHE;
    for (uint32_t i = 0; i < frames_max && wants_frames(read); i++) {
        uint32_t number = read->number;
        enum read_stop stop = reader_send_records(reader, context, read, may_load);
        if (read->number == number) {
            return stop;
        }
        if (read->cursor.offset == context->committed_offset) {
            read->due_ns = reader_pace_ns(reader, context->now_ns);
            reader->served_count += i == 0;
            break;
        }
    }
    read_cursor_release(&read->cursor);
    return READ_STOP_FRAME;
}

/* Returns how much of the poll's budget the turn has used; 0: the read still waits for the cache,
 * and keeps its place in that queue. */
static uint32_t take_turn(struct reader *reader,
                          const struct replica_context *context,
                          struct active_read *read,
                          uint32_t budget)
{
    if (context->stopping && read->kind != READ_SINGLE) {
        end_with(reader, context, read, WIRE_BUSY);
        return READ_TURN_FRAMES_MIN;
    }
    if (UNLIKELY(read->cursor.time_ns != 0)) {
        read->cursor.offset = context->log->start.offset; /* A trim does not end its search. */
    }
    if (read->cursor.offset < context->log->start.offset) {
        end_with(reader, context, read, WIRE_TRIMMED);
        return READ_TURN_FRAMES_MIN;
    }
    if (read_is_at_end(read, context)) {
        ASSERT(read->kind == READ_SINGLE); /* It may wait no longer. */
        end_with(reader, context, read, WIRE_OK);
        return READ_TURN_FRAMES_MIN;
    }
    uint32_t number = read->number;
    enum read_stop stop = send_burst(reader, context, read, min_u32(budget, TX_BURST_MAX));
    uint32_t frame_count = read->number - number;
    if (stop == READ_STOP_CACHE && frame_count == 0 && read->queue == READ_QUEUE_CACHE) {
        return 0;
    }
    if (read_stop_is_refusal(stop)) {
        end_with(reader, context, read, WIRE_BUSY);
    } else {
        if (read->kind == READ_STREAM && read->cursor.offset < read->cursor.end_offset) {
            read_cursor_look_ahead(&read->cursor, &reader->cache, context, reader_may_load(reader));
        } else if (read->kind == READ_STREAM) {
            read_cursor_leave(&read->cursor, &reader->cache);
        }
        reader_schedule(reader, context, read, stop);
    }
    return max_u32(frame_count, turn_cost(reader));
}

/* Give turns to the first reads of a queue. Returns how much of `budget` they have used. */
static uint32_t serve_queue(struct reader *reader,
                            const struct replica_context *context,
                            enum read_queue queue,
                            uint32_t budget)
{
    uint32_t used = 0;
    struct active_read *read;
    while (used < budget && outbox_has_room(context->outbox, used > 0) &&
           (read = read_table_first(&reader->table, queue)) != nullptr) {
        uint32_t cost = take_turn(reader, context, read, budget - used);
        if (cost == 0) {
            break;
        }
        used += cost;
    }
    return used;
}

/* ---- What ends a wait ---- */

static void wake_for_disk(struct read_table *table)
{
    struct active_read *next = read_table_first(table, READ_QUEUE_DISK);
    for (struct active_read *read = next; read != nullptr; read = next) {
        next = read_table_next(read);
        if (!read_io_is_pending(read->cursor.awaited)) {
            read_table_move(table, read, READ_QUEUE_TURN);
        }
    }
}

/* A read that still waits moves to the end of its queue, so a pass can continue in the next poll.
 */
static void wake_for_commit(struct reader *reader, const struct replica_context *context)
{
    struct read_table *table = &reader->table;
    if (reader->wake_count == 0) {
        reader->wake_offset = UINT64_MAX;
        reader->wake_count = table->queue_counts[READ_QUEUE_COMMIT];
    }
    for (uint32_t i = 0; i < READ_WAKES_PER_POLL && reader->wake_count > 0; i++) {
        struct active_read *read = read_table_first(table, READ_QUEUE_COMMIT);
        reader->wake_count = read == nullptr ? 0 : reader->wake_count - 1;
        if (read != nullptr && read->cursor.offset < context->committed_offset) {
            reader_schedule(reader, context, read, READ_STOP_FRAME);
        } else if (read != nullptr) {
            uint64_t offset = read->cursor.offset;
            reader->wake_offset = min_u64(offset, reader->wake_offset);
            read_table_move(table, read, READ_QUEUE_COMMIT);
        }
    }
}

/* Wake the first reads of a queue, as far as they are due at `now_ns`. */
static void wake_due(struct read_table *table, enum read_queue queue, uint64_t now_ns)
{
    struct active_read *read;
    while ((read = read_table_first(table, queue)) != nullptr && read->due_ns <= now_ns) {
        read_table_move(table, read, READ_QUEUE_TURN);
    }
}

/* A READ that the disk is working for gets its answer however long that takes. */
static uint32_t expire(struct reader *reader, const struct replica_context *context)
{
    uint32_t count = 0;
    struct active_read *read;
    while (count < READ_FRAMES_PER_POLL &&
           (read = read_table_expired(&reader->table, context->now_ns)) != nullptr) {
        if (read->kind != READ_SINGLE) {
            reader_end(reader, read);
        } else if (read->queue == READ_QUEUE_CACHE) {
            end_with(reader, context, read, WIRE_BUSY);
        } else if (read->queue == READ_QUEUE_COMMIT || read->queue == READ_QUEUE_PACE) {
            read_table_move(&reader->table, read, READ_QUEUE_TURN);
        }
        count++;
    }
    return count;
}

uint32_t reader_serve(struct reader *reader, const struct replica_context *context)
{
    struct read_table *table = &reader->table;
    uint32_t work = read_cache_poll(&reader->cache, context);
    if (UNLIKELY(reader->served_count > 0)) {
        measure_turns(reader, context->now_ns);
    }
    if (LIKELY(table->count == 0)) {
        return work;
    }
    reader->served_ns = context->now_ns;
    if (work > 0) {
        wake_for_disk(table);
    }
    if (reader->wake_count > 0 || reader->wake_offset < context->committed_offset) {
        wake_for_commit(reader, context);
    }
    wake_due(table, READ_QUEUE_PACE, context->stopping ? UINT64_MAX : context->now_ns);
    if (UNLIKELY(context->stopping)) {
        wake_due(table, READ_QUEUE_COMMIT, UINT64_MAX);
        wake_due(table, READ_QUEUE_CLIENT, UINT64_MAX);
    }
    work += expire(reader, context);
    uint32_t used = serve_queue(reader, context, READ_QUEUE_CACHE, READ_FRAMES_PER_POLL / 2);
    used += serve_queue(reader, context, READ_QUEUE_TURN, READ_FRAMES_PER_POLL - used);
    work += used;
    if (!reader_may_load(reader)) {
        /* Any work may have freed a block. */
        reader->cache_due_ns =
            work > 0 ? 0 : read_cache_release_ns(&reader->cache, context->now_ns);
    }
    return work;
}

uint64_t reader_deadline_ns(const struct reader *reader, const struct replica_context *context)
{
    const struct read_table *table = &reader->table;
    if (LIKELY(table->count == 0) || outbox_has_backlog(context->outbox)) {
        return UINT64_MAX; /* A backlog has a deadline of its own. */
    }
    if (table->queue_counts[READ_QUEUE_TURN] > 0 || reader->cache.arrived_count > 0 ||
        reader->wake_count > 0 || reader->wake_offset < context->committed_offset ||
        reader->served_count > 0) {
        return context->now_ns;
    }
    uint64_t deadline_ns = read_table_deadline_ns(table);
    const struct active_read *paced = read_table_first(table, READ_QUEUE_PACE);
    if (paced != nullptr && paced->due_ns < deadline_ns) {
        deadline_ns = paced->due_ns;
    }
    if (!reader_may_load(reader) && reader->cache_due_ns < deadline_ns) {
        deadline_ns = reader->cache_due_ns;
    }
    return deadline_ns;
}

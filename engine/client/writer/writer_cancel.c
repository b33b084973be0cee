/* writer_cancel.c: withdraws unsent records from anywhere in the queue.
 *
 * A withdrawn record stays as a settled span among the waiting ones, and leaves the queue at its
 * head. No request begins behind it. But a request that reaches it takes the records behind it too,
 * because scattered withdrawals would otherwise cost a commit each.
 */
#include "engine/client/writer/writer_internal.h"

#include "engine/base/min_max.h"

/* The search for a record cuts its span into pieces of this many, so the next search is short. */
constexpr uint32_t PIECE_RECORDS_MAX = 64;

/* Let a span begin with this waiting record. */
static void split_at(struct writer_queue *queue, uint64_t number)
{
    uint64_t first = number;
    while (queue->spans[first & queue->mask].count == 0) {
        first--;
    }
    for (; number - first > PIECE_RECORDS_MAX; first += PIECE_RECORDS_MAX) {
        writer_queue_split(queue, first, first + PIECE_RECORDS_MAX);
    }
    writer_queue_split(queue, first, number);
}

bool writer_is_unsent(const struct writer *writer, uint64_t number)
{
    return number >= max_u64(writer->queue.sent, writer->withdrawn.moved_end);
}

void writer_cancel(
    struct writer *writer, uint64_t number, uint32_t count, writer_done done, void *context)
{
    struct writer_queue *queue = &writer->queue;
    const uint64_t end = number + count;
    ASSERT(writer_is_unsent(writer, number));
    ASSERT(end <= queue->tail);
    writer_queue_close(queue);
    split_at(queue, number);
    while (number < end) {
        writer_queue_split(queue, number, end);
        struct writer_span *span = writer_span_at(writer, number);
        ASSERT(span->state == SPAN_WAITING);
        *span = (struct writer_span){.mark = span->mark,
                                     .count = span->count,
                                     .at = span->at,
                                     .bytes = span->bytes,
                                     .state = SPAN_SETTLED,
                                     .result = WRITER_WITHDRAWN};
        number += span->count;
    }
    writer->withdrawn.count += count;
    writer->withdrawn.end = max_u64(end, writer->withdrawn.end);
    (void)writer_report_withdrawn(writer, done, context);
}

/* The span behind the one at `sent`, if its bytes follow too. */
static struct writer_span *adjacent_span(const struct writer_queue *queue)
{
    const struct writer_span *span = writer_queue_span(queue, queue->sent);
    if (queue->sent + span->count == queue->tail) {
        return nullptr;
    }
    struct writer_span *next = writer_queue_span(queue, queue->sent + span->count);
    return next->at == span->at + span->bytes ? next : nullptr;
}

bool writer_pass_withdrawn(struct writer *writer,
                           const struct writer_request *request,
                           struct writer_extent most)
{
    struct writer_queue *queue = &writer->queue;
    if (!writer_next_is_withdrawn(writer) || request->conditional || request->is_large) {
        return false;
    }
    struct writer_span *gap = writer_span_at(writer, queue->sent);
    struct writer_span *next = adjacent_span(queue);
    for (; next != nullptr && next->state == SPAN_SETTLED; next = adjacent_span(queue)) {
        gap->count += next->count;
        gap->bytes += next->bytes;
        next->count = 0;
    }
    const uint64_t number = queue->sent + gap->count;
    if (next == nullptr || next->conditional || next->is_large || number >= writer->deferred ||
        gap->at != request->at + request->bytes || !writer_queue_fit(queue, number, most)) {
        return false;
    }
    writer->withdrawn.moved_end = number + next->count;
    writer->withdrawn.end = max_u64(writer->withdrawn.moved_end, writer->withdrawn.end);
    struct writer_span moved = *next;
    struct writer_span behind = *gap;
    memmove(queue->bytes + gap->at, queue->bytes + moved.at, moved.bytes);
    moved.at = gap->at;
    behind.at += moved.bytes;
    next->count = 0;
    *gap = moved;
    queue->spans[(queue->sent + moved.count) & queue->mask] = behind;
    return true;
}

/* record_queue.c: see record_queue.h. */
#include "engine/client/reader/record_queue.h"

#include "engine/base/portion.h"

#include <string.h>

void record_queue_init(struct record_queue *queue, struct large_queue *large)
{
    record_queue_clear(queue);
    queue->items = large != nullptr ? large->items : queue->own_items;
    queue->data = large != nullptr ? large->data : queue->own_data;
}

void record_queue_clear(struct record_queue *queue)
{
    memset(queue, 0, offsetof(struct record_queue, items));
}

static bool takes(const struct record_queue *queue, const struct fetch_record *record)
{
    uint32_t count = queue->count - queue->whole + 1;
    return LIKELY(!batch_is_large(count, queue->batch_bytes, record->bytes)) ||
           (queue->items != queue->own_items && count <= LARGE_BATCH_RECORDS_MAX &&
            queue->batch_bytes <= LARGE_BATCH_BYTES_MAX);
}

enum queue_result record_queue_put(struct record_queue *queue, const struct fetch_record *record)
{
    ASSERT(queue->whole < QUEUE_FULL_RECORDS);
    ASSERT(queue->bytes < QUEUE_FULL_BYTES + queue->batch_bytes);
    queue->batch_bytes += record_body_bytes(record->bytes);
    if (!takes(queue, record)) {
        return QUEUE_TOO_LARGE;
    }
    queue->items[queue->count++] = (struct thole_item){
        .offset = record->offset,
        .term = record->term,
        .session = record->session,
        .sequence = record->sequence,
        .time_ns = record->time_ns,
        .data = memcpy(queue->data + queue->bytes, record->payload, record->bytes),
        .bytes = record->bytes,
        .continues = record->continues,
    };
    queue->bytes += record->bytes;
    if (record->continues) {
        return QUEUE_HAS_ROOM;
    }
    queue->whole = queue->count;
    queue->batch_bytes = 0;
    return queue->count < QUEUE_FULL_RECORDS && queue->bytes < QUEUE_FULL_BYTES ? QUEUE_HAS_ROOM
                                                                                : QUEUE_FULL;
}

void record_queue_recycle(struct record_queue *queue)
{
    ASSERT(queue->taken == queue->whole);
    queue->count -= queue->whole;
    queue->bytes = 0;
    for (uint32_t i = 0; i < queue->count; i++) {
        struct thole_item *item = &queue->items[i];
        *item = queue->items[queue->whole + i];
        item->data = memmove(queue->data + queue->bytes, item->data, item->bytes);
        queue->bytes += item->bytes;
    }
    queue->taken = 0;
    queue->whole = 0;
}

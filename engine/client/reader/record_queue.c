/* record_queue.c: see record_queue.h. */
#include "engine/client/reader/record_queue.h"

#include <string.h>

void record_queue_clear(struct record_queue *queue)
{
    memset(queue, 0, offsetof(struct record_queue, items));
}

bool record_queue_put(struct record_queue *queue, const struct fetch_record *record)
{
    ASSERT(queue->count < sizeof queue->items / sizeof queue->items[0]);
    ASSERT(record->bytes <= sizeof queue->data - queue->bytes);
    queue->batch_bytes += record_body_bytes(record->bytes);
    /* No correct node sends a longer batch. */
    bool continues = record->continues && queue->batch_bytes < REQUEST_BYTES_MAX;
    queue->items[queue->count++] = (struct thole_item){
        .offset = record->offset,
        .term = record->term,
        .session = record->session,
        .sequence = record->sequence,
        .time_ns = record->time_ns,
        .data = memcpy(queue->data + queue->bytes, record->payload, record->bytes),
        .bytes = record->bytes,
        .continues = continues,
    };
    queue->bytes += record->bytes;
    if (continues) {
        return true;
    }
    queue->whole = queue->count;
    queue->batch_bytes = 0;
    return queue->count < QUEUE_FULL_RECORDS && queue->bytes < QUEUE_FULL_BYTES;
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

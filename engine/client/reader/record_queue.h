/* record_queue.h: keeps copies of fetched records, and offers them only in whole batches.
 *
 * Invariant: taken <= whole <= count, and the records from `whole` on are one unfinished batch.
 * Records move only in record_queue_recycle(). Must not know where records come from.
 */
#ifndef ENGINE_CLIENT_READER_RECORD_QUEUE_H
#define ENGINE_CLIENT_READER_RECORD_QUEUE_H

#include "engine/client/reader/fetch.h"
#include "engine/client/thole.h"

/* With this much the queue is full. It has room for one more batch. */
constexpr uint32_t QUEUE_FULL_RECORDS = 512;
constexpr uint32_t QUEUE_FULL_BYTES = 65536;

/* The memory of a queue that takes large batches. */
struct large_queue {
    struct thole_item items[QUEUE_FULL_RECORDS + LARGE_BATCH_RECORDS_MAX];
    uint8_t data[QUEUE_FULL_BYTES + LARGE_BATCH_BYTES_MAX];
};

struct record_queue {
    uint32_t taken; /* The caller advances it. */
    uint32_t whole;
    uint32_t count;
    uint32_t bytes;
    uint32_t batch_bytes; /* Of the unfinished batch, as in an entry. */
    struct thole_item *items;
    uint8_t *data;
    struct thole_item own_items[QUEUE_FULL_RECORDS + REQUEST_RECORDS_MAX];
    uint8_t own_data[QUEUE_FULL_BYTES + REQUEST_BYTES_MAX];
};

enum queue_result {
    QUEUE_HAS_ROOM,
    QUEUE_FULL,
    QUEUE_TOO_LARGE, /* The record was not added, because the queue does not take its batch. */
};

/* Without `large` the queue takes no large batches. */
void record_queue_init(struct record_queue *queue, struct large_queue *large);
void record_queue_clear(struct record_queue *queue);

/* Add a copy of the record. */
MUST_USE enum queue_result record_queue_put(struct record_queue *queue,
                                            const struct fetch_record *record);

/* Free the room of the whole batches, which are all taken. */
void record_queue_recycle(struct record_queue *queue);

#endif

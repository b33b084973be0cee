/* writer_queue.h: a fixed amount of memory for the records of a writer that have no outcome yet.
 *
 * A ring of bytes holds the records in the format of a request's body, so adjacent records are sent
 * without another copy. Records are numbered from 0 in the order of writer_append(). Those in
 * [head, sent) belong to requests, and those in [sent, tail) do not yet.
 *
 * This file must not know sessions, frames or time.
 */
#ifndef ENGINE_CLIENT_WRITER_WRITER_QUEUE_H
#define ENGINE_CLIENT_WRITER_WRITER_QUEUE_H

#include "engine/client/writer/writer.h"

enum slot_state {
    SLOT_WAITING, /* Not in a request yet. */
    SLOT_SENT,    /* In a request, and not answered. */
    SLOT_FULL,    /* The leader had no room. `result` holds unless a reply settles it. */
    SLOT_SETTLED, /* The result is known. */
};

struct writer_slot {
    uint64_t mark;     /* When the record was accepted, for the writer's time limit. */
    uint64_t sequence; /* 0: none yet. */
    uint64_t value; /* The expected offset; in SLOT_SETTLED the offset or the outcome's detail. */
    uint32_t at;    /* The offset in the queue's bytes. */
    uint16_t bytes; /* record_body_bytes() */
    uint16_t batch_bytes; /* Of all records of the batch that begins here; 0: none begins. */
    enum slot_state state;
    enum writer_result result;
    enum wire_status status;
    bool offset_known;
    bool conditional;
    bool starts_call; /* It is the first record of its append call. */
};

struct writer_queue {
    struct writer_slot *slots;
    uint32_t mask;
    uint32_t records_max;
    uint8_t *bytes;
    uint32_t bytes_max;
    uint32_t end_at; /* The offset of the next record, if it fits there. */
    uint64_t head;
    uint64_t sent;
    uint64_t tail;
};

uint64_t writer_queue_memory_bytes(uint32_t records_max, uint32_t bytes_max);
void writer_queue_init(struct writer_queue *queue,
                       struct mem *mem,
                       uint32_t records_max,
                       uint32_t bytes_max);

/* Append a copy of the record. Returns NULL if there is no room. */
struct writer_slot *writer_queue_push(struct writer_queue *queue,
                                      const struct client_record *record);

/* Whether there is room for `count` adjacent records with `bytes` in all. If so, the caller must
 * push them next. */
MUST_USE bool writer_queue_reserve(struct writer_queue *queue, uint32_t count, uint32_t bytes);

/* Remove the oldest record, which must be settled. */
void writer_queue_pop(struct writer_queue *queue);

static inline struct writer_slot *writer_queue_slot(const struct writer_queue *queue,
                                                    uint64_t number)
{
    ASSERT(number >= queue->head);
    ASSERT(number < queue->tail);
    return &queue->slots[number & queue->mask];
}

/* The bytes of the batch that begins with this record, or else of the record alone. */
static inline uint32_t writer_slot_unit_bytes(const struct writer_slot *slot)
{
    return slot->batch_bytes != 0 ? slot->batch_bytes : slot->bytes;
}

/* Write the session's id and the sequence number into the header of a record. */
void writer_queue_stamp(struct writer_queue *queue,
                        const struct writer_slot *slot,
                        uint64_t session);

#endif

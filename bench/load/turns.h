/* turns.h: which writer gets the next records of a load.
 *
 * Each writer has an equal share of the records that may be in flight. Writers with room wait in a
 * queue. In a closed loop the first one fills all its room, so each answer is followed by a record
 * of the same writer. In an open loop it gets one record and goes to the end of the queue.
 *
 * This module must not know clients or records.
 */
#ifndef BENCH_LOAD_TURNS_H
#define BENCH_LOAD_TURNS_H

#include "bench/load/load.h"
#include "bench/load/record_payload.h"

struct turn {
    uint32_t writer;
    uint32_t record_count;
};

struct turns {
    uint32_t records_max; /* Of one turn. */
    uint32_t head;        /* The queue is [head, tail), modulo LOAD_WRITERS_MAX. */
    uint32_t tail;
    uint32_t queue[LOAD_WRITERS_MAX];
    uint32_t room[LOAD_WRITERS_MAX];
    bool is_queued[LOAD_WRITERS_MAX];
};

/* Return the most records that one of this many writers gets at once. */
uint32_t turns_records_max(const struct load_config *load, uint32_t writer_count);

void turns_init(struct turns *turns, const struct load_config *load, uint32_t writer_count);

static inline bool turns_has_next(const struct turns *turns)
{
    return turns->head != turns->tail;
}

/* Take the first writer from the queue, with the number of records that it may get. */
struct turn turns_begin(struct turns *turns);

/* The writer has accepted this many records. If it `is_blocked`, it gets no turn before its next
 * answer, although it has room. */
void turns_end(struct turns *turns, struct turn accepted, bool is_blocked);

/* This many records of the writer have their outcome. */
void turns_answered(struct turns *turns, struct turn answered);

#endif

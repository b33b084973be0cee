/* tally.h: whether a reader received each acknowledged record once, in order, and at its offset.
 *
 * Sender and reader each sum up their records: a count, and a digest of sequences and offsets that
 * does not depend on the order. So a reader may be ahead of the acknowledgements, or any distance
 * behind them, in constant memory. It must not know threads, sockets or clocks.
 */
#ifndef BENCH_READERS_TALLY_H
#define BENCH_READERS_TALLY_H

#include "bench/load/record_payload.h"

#include <stdint.h>

struct tally_record {
    uint64_t sequence;
    uint64_t offset;
    uint32_t writer; /* Only the records of one writer have an order. */
};

struct tally {
    uint64_t count;
    uint64_t digest;
    uint64_t end_offset; /* All its records are below it. */
};

/* What one reader received. */
struct tally_reader {
    struct tally before; /* The acknowledged records that it need not receive. */
    struct tally seen;   /* Its records from before.end_offset on. */
    uint64_t received;   /* Also those below. */
    uint64_t next_sequences[LOAD_WRITERS_MAX];
    uint64_t duplicated;
    uint64_t out_of_order;
};

struct tally_verdict {
    uint64_t missed;
    uint64_t duplicated;
    bool
        misplaced; /* As many records as were acknowledged, but not the same at the same offsets. */
};

void tally_add(struct tally *tally, struct tally_record record);

/* The reader received an undamaged record of this run. */
void tally_receive(struct tally_reader *reader, struct tally_record record);

/* Compare, once the reader has passed acked->end_offset. The `unanswered` records may be in the log
 * or not. If there are any, only the counts are compared. */
struct tally_verdict
tally_judge(const struct tally_reader *reader, const struct tally *acked, uint64_t unanswered);

#endif

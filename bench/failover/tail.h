/* tail.h: a reader that follows the log during a failover, and its longest wait for a record.
 *
 * It has a client of its own, so it must find the new leader without the writer's help.
 */
#ifndef BENCH_FAILOVER_TAIL_H
#define BENCH_FAILOVER_TAIL_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "engine/client/thole.h"

/* It begins as zeros. */
struct tail {
    struct thole *client;
    struct thole_reader *reader; /* nullptr: it does not read. */
    uint64_t next_offset;        /* 0: it has no record yet. */
    uint64_t record_ns;          /* When it got the last one. */
    uint64_t longest_gap_ns;     /* The caller may reset it. */
    uint64_t gap_end_ns;         /* Of that gap. */
};

/* Returns 0, or -errno with `fault` set. */
MUST_USE int
tail_open(struct tail *tail, const struct thole_settings *settings, struct fault *fault);
void tail_close(struct tail *tail);

/* Follow the log from its present end. Returns like tail_open(). */
MUST_USE int tail_begin(struct tail *tail, struct fault *fault);
void tail_end(struct tail *tail);

/* Take the records that have arrived, without waiting. Sets `fault` if the reader fails. */
void tail_poll(struct tail *tail, struct fault *fault);

#endif

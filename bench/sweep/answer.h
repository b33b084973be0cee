/* answer.h: the answer of a sweep over rates: the highest rate that was kept, and what limits it.
 *
 * A curve has the runs that differ only in their rate. This file must not know how they were made,
 * or where the answer is shown.
 */
#ifndef BENCH_SWEEP_ANSWER_H
#define BENCH_SWEEP_ANSWER_H

#include "bench/sweep/sweep.h"

/* Why no higher rate was kept. */
enum answer_limit {
    ANSWER_OVERLOAD,
    ANSWER_CAPACITY, /* A short run has passed above it. */
    ANSWER_OBJECTIVE,
    ANSWER_REFUSALS,
    ANSWER_PAUSES, /* From here on, the system may reach more. */
    ANSWER_GENERATOR,
    ANSWER_WARMUP,
    ANSWER_INVALID,
    ANSWER_RANGE,
    ANSWER_INCOMPLETE,
};

struct answer {
    const struct sweep_run *first; /* Of the curve; nullptr: it has no open loop yet. */
    const struct sweep_run *kept;  /* The run with the median p50 at that rate; nullptr: none. */
    uint64_t failed_per_s;         /* The next rate above it; 0: none. */
    enum answer_limit limit;
    bool has_bad_records; /* In any run of the sweep. */
};

/* Return 0 if the rate does not vary. */
uint32_t answer_curve_count(const struct plan *plan);

struct answer answer_of(const struct sweep *sweep, uint32_t curve);

/* Print one sentence, without a newline. The answer has a `first` run. */
void answer_print(const struct answer *answer, const struct plan *plan, FILE *out);

/* Return the answers of all curves as an array, which the caller owns. */
json_t *answers_json(const struct sweep *sweep);

#endif

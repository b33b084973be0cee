/* sum.h: the sum of loads that ran side by side: those of several groups, or of several generators.
 *
 * Counts are added and histograms merged, so a percentile of the sum is that of all records. One
 * table says how each figure of a result is combined. The same table saves a generator's figures,
 * and reads them back for `thole report`. What the table does not name is that of the first part.
 */
#ifndef BENCH_RESULT_SUM_H
#define BENCH_RESULT_SUM_H

#include "bench/result/result.h"

/* It begins as zeros, and owns the histograms and intervals of its result. The other pointers of
 * the result are those of the first part. */
struct result_sum {
    struct result result;
    struct intervals intervals;
    uint32_t part_count;
};

/* Add a judged part. Its reasons for being invalid become those of the sum, after `kind` and
 * `number`: "group 1: ...". */
void result_sum_add(struct result_sum *sum,
                    const struct result *part,
                    const char *kind,
                    uint32_t number);

/* Judge the latencies, after the last part. */
void result_sum_finish(struct result_sum *sum);

void result_sum_fini(struct result_sum *sum);

/* Return the figures that a sum needs of this result. The caller owns the object. */
json_t *result_sum_save(const struct result *result);

/* Read such an object into an empty sum. Returns nullptr, or the key that is missing or wrong. */
MUST_USE const char *result_sum_load(struct result_sum *sum, const json_t *saved);

#endif

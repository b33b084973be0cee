/* print.h: prints a comparison and the outcomes of its conditions, as tables or as JSON. */
#ifndef BENCH_COMPARE_PRINT_H
#define BENCH_COMPARE_PRINT_H

#include "bench/compare/condition.h"

/* What `thole compare` found. */
struct findings {
    const struct comparison *comparison;
    const struct condition *conditions;
    uint32_t condition_count;
    uint32_t outcome_counts[OUTCOME_UNKNOWN + 1]; /* Of every condition on every pair. */
    uint32_t noise_count;                         /* Those of them that failed within the noise. */
    uint32_t compared_count;                      /* Pairs with valid runs on both sides. */
    bool significant;                             /* --significant. */
    bool passed;
};

void findings_print(const struct findings *findings);

/* Returns 0, or FAULT_INTERNAL without memory. */
int findings_print_json(const struct findings *findings);

#endif

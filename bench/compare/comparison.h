/* comparison.h: pairs the runs of two sides load by load, and computes their differences.
 *
 * Runs, sweeps and failovers each have a comparison. In the last two a run is a curve or a
 * repetition.
 *
 * A is the baseline and B the candidate. Only valid runs count. This file must not know conditions
 * or how a comparison is printed.
 */
#ifndef BENCH_COMPARE_COMPARISON_H
#define BENCH_COMPARE_COMPARISON_H

#include "bench/compare/saved_runs.h"

enum side { SIDE_A, SIDE_B, SIDE_COUNT };

enum verdict {
    VERDICT_UNMEASURED,    /* A side has no value. */
    VERDICT_NO_SPREAD,     /* A side has a single value. */
    VERDICT_WITHIN_SPREAD, /* The ranges of the sides overlap. */
    VERDICT_BETTER,        /* Every run of B is better than every run of A. */
    VERDICT_WORSE,
};

struct difference {
    struct spread sides[SIDE_COUNT];
    double percent; /* Of A's median. NAN if unmeasured; infinite if only that median is 0. */
    double p_value; /* NAN without a spread. */
    enum verdict verdict;
};

struct pair {
    const struct saved_group *groups[SIDE_COUNT]; /* One is nullptr if it has no counterpart. */
    struct difference differences[METRIC_COUNT];  /* In the order of metrics[]. */
    bool b_is_invalid_more_often; /* Significantly, so its valid runs may be its best ones. */
    json_t *notes; /* Sentences on what limits the comparison, such as another machine. */
};

/* Too large for a stack. It begins as zeros. */
struct comparison {
    char *const *paths; /* One for each side. */
    enum saved_kind kind;
    bool is_possible; /* Both sides have files of this kind. Otherwise it has no pairs. */
    struct saved_runs sides[SIDE_COUNT];
    struct pair pairs[SIDE_COUNT * SAVED_FILES_MAX];
    uint32_t pair_count;
};

/* Read the files at `paths`, one for each side, and compare those of each kind. Returns 0, or
 * -EINVAL, also if no comparison is possible. comparisons_fini() is due either way. */
MUST_USE int comparisons_init(struct comparison comparisons[SAVED_KINDS],
                              char *const *paths,
                              struct fault *fault);
void comparisons_fini(struct comparison comparisons[SAVED_KINDS]);

/* What a comparison of this kind counts: "run", "curve" or "failover". */
const char *comparison_noun(enum saved_kind kind);

/* Whether both sides of the pair have a valid run. */
bool pair_is_compared(const struct pair *pair);

/* Whether the pair has both sides under the same load. Two sides with one load each are paired
 * even if these differ. */
bool pair_has_one_load(const struct pair *pair);

/* The group that names the pair: that of B, if there is one. */
const struct saved_group *pair_group(const struct pair *pair);

/* From A's value to B's, in percent of A's. It is infinite for a rise from 0. */
double change_percent(const double values[SIDE_COUNT]);

/* "A" or "B". */
const char *side_name(enum side side);

#endif

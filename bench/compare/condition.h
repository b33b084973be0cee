/* condition.h: a condition of `--fail-if`: its syntax, and whether a pair of sides meets it.
 *
 *     p99>+10%    throughput<-5%    the change from A's median to B's, in percent
 *     p99>+50us                     that change in the metric's unit
 *     p99.9>500us                   B's median itself
 *     refused_share>1%              likewise: a share's own unit is the percent
 *
 * A condition on a change that equal sides do not meet detects a difference. Only such a condition
 * can require significance. Any other one is a demand on B, which noise does not excuse.
 */
#ifndef BENCH_COMPARE_CONDITION_H
#define BENCH_COMPARE_CONDITION_H

#include "bench/compare/comparison.h"

constexpr uint32_t CONDITION_TEXT_BYTES = 96;
constexpr uint32_t CONDITIONS_MAX = 64;

enum condition_kind { CONDITION_PERCENT, CONDITION_CHANGE, CONDITION_VALUE };

struct condition {
    char text[CONDITION_TEXT_BYTES]; /* As it was typed, in ASCII. */
    const struct metric *metric;
    enum condition_kind kind;
    bool above; /* > or >=. */
    bool or_equal;
    double limit;
    bool needs_significance; /* --significant. The caller sets it after parsing. */
};

enum outcome {
    OUTCOME_PASSED,
    OUTCOME_FAILED,  /* The condition is met, and noise does not excuse it. */
    OUTCOME_UNKNOWN, /* It cannot be evaluated, which fails too. */
    OUTCOME_BLIND,   /* It is not met, but these runs could not have shown a loss. It passes. */
    OUTCOME_COUNT,
};

/* Whether noise explains that the medians meet a condition. */
enum noise {
    NOISE_UNKNOWN, /* They do not meet it, or the runs are too few. */
    NOISE_WITHIN,
    NOISE_BEYOND,
};

struct evaluation {
    enum outcome outcome;
    enum noise noise;
    json_t *why; /* A string with the figures, or with the reason that there are none. */
};

/* Returns 0, or -EINVAL with the cause in `fault`. */
MUST_USE int condition_parse(struct condition *condition, const char *text, struct fault *fault);

/* `pair` is of the metric's kind; nullptr: a side has no such files. The caller releases `why`. */
struct evaluation condition_evaluate(const struct condition *condition, const struct pair *pair);

/* ---- print.c ---- */

/* What `thole compare` was asked, and what it found. */
struct findings {
    struct comparison comparisons[SAVED_KINDS];
    struct condition conditions[CONDITIONS_MAX];
    uint32_t condition_count;
    uint32_t outcome_counts[OUTCOME_COUNT]; /* Of every condition on every pair of its kind. */
    uint32_t noise_count;                   /* Those of them that failed within the noise. */
    uint32_t compared_count;                /* Pairs with valid runs on both sides. */
    bool significant;                       /* --significant. */
    uint32_t bad_run_count; /* Runs of B with bad records, which fail it whatever its figures. */
    bool passed;
};

void findings_print(const struct findings *findings);

/* Returns 0, or FAULT_INTERNAL without memory. */
int findings_print_json(const struct findings *findings);

#endif

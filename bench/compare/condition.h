/* condition.h: a condition of `--fail-if`: its syntax, and whether a pair of sides meets it.
 *
 *     p99>+10%    throughput<-5%    the change from A's median to B's, in percent
 *     p99>+50us                     that change in the metric's unit
 *     p99.9>500us                   B's median itself
 */
#ifndef BENCH_COMPARE_CONDITION_H
#define BENCH_COMPARE_CONDITION_H

#include "bench/compare/comparison.h"

#define CONDITION_TEXT_BYTES 96u
#define CONDITIONS_MAX       64u

enum condition_kind { CONDITION_PERCENT, CONDITION_CHANGE, CONDITION_VALUE };

struct condition {
    char text[CONDITION_TEXT_BYTES]; /* As it was typed, in ASCII. */
    const struct metric *metric;
    enum condition_kind kind;
    bool above; /* > or >=. */
    bool or_equal;
    double limit;
};

enum outcome {
    OUTCOME_PASSED,
    OUTCOME_FAILED,  /* The condition is met. */
    OUTCOME_UNKNOWN, /* It cannot be evaluated, which fails too. */
};

/* Returns 0, or FAULT_USAGE with the cause in `fault`. */
MUST_USE int condition_parse(struct condition *condition, const char *text, struct fault *fault);

/* Sets `why` to a new string with the figures, or with the reason that there are none. */
enum outcome
condition_evaluate(const struct condition *condition, const struct pair *pair, json_t **why);

#endif

/* statistics.h: median and range of repeated measurements, and the Mann-Whitney U test. */
#ifndef BENCH_RESULT_STATISTICS_H
#define BENCH_RESULT_STATISTICS_H

#include <jansson.h>
#include <stdint.h>

constexpr uint32_t STATISTICS_VALUES_MAX = 2000; /* Of one sample. */
/* Values of both samples for which the test is exact. */
constexpr uint32_t STATISTICS_EXACT_MAX = 50;
constexpr double STATISTICS_LEVEL = 0.05; /* The highest p-value that is significant. */
/* The smallest equal samples that can reach that level. */
constexpr uint32_t STATISTICS_ENOUGH_COUNT = 4;

/* The figures are NAN if `count` is 0. */
struct spread {
    uint32_t count;
    double median;
    double min;
    double max;
};

struct sample {
    uint32_t count;
    double values[STATISTICS_VALUES_MAX];
};

/* Sort the values, and return their spread. It has no values if one of them is NAN. */
struct spread spread_of(double *values, uint32_t count);

/* Returns an object with the members of a spread, or the JSON null if it has no values. */
json_t *spread_json(const struct spread *spread);

/* The two-sided p-value: how often chance alone separates two samples of one distribution at least
 * as far. Equal values share their mean rank. Larger samples than STATISTICS_EXACT_MAX use the
 * normal approximation. Both samples are sorted, and neither is empty. */
double statistics_mann_whitney(const struct sample *a, const struct sample *b);

/* Whether samples of these sizes are significantly different when their ranges do not overlap.
 * A single value has no spread, so it never suffices. */
bool statistics_has_enough(uint32_t a_count, uint32_t b_count);

#endif

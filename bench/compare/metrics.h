/* metrics.h: the figures of saved files that can be compared: their names, places and units. */
#ifndef BENCH_COMPARE_METRICS_H
#define BENCH_COMPARE_METRICS_H

#include <jansson.h>
#include <stdint.h>

constexpr uint32_t METRIC_COUNT = 26;
constexpr uint32_t METRIC_FIRST_LATENCY = 2; /* Of the response: p50, up to max. */
constexpr uint32_t METRIC_TEXT_BYTES = 32;

/* The kinds of saved files. SAVED_GENERATOR is a result that has become part of another one. */
enum saved_kind { SAVED_RESULT, SAVED_SWEEP, SAVED_FAILOVER, SAVED_GENERATOR };
constexpr uint32_t SAVED_KINDS = 3; /* Of files on disk. */

enum metric_unit {
    METRIC_PER_S,
    METRIC_NS,
    METRIC_BYTES,
    METRIC_PLAIN,
    METRIC_SHARE, /* From 0 to 1. */
};

struct metric {
    const char *name; /* In conditions, tables and JSON. */
    const char *keys; /* Its place in result.json, or in a run of saved_summaries.c. */
    enum metric_unit unit;
    uint64_t samples; /* Of a latency of the response: a run with fewer does not report it. */
    enum saved_kind kind;
    bool is_gain;   /* More is better. */
    bool is_counts; /* `keys` has an object of counts, whose sum is a share of the scheduled
                       records. */
};

extern const struct metric metrics[METRIC_COUNT];

/* The metric of a name in ASCII as people type it: "P99.9", "p99_9", "Leader CPU". nullptr: none.
 */
const struct metric *metric_find(const char *name);

/* Its value in a result; NAN if the run did not measure it. */
double metric_value(const struct metric *metric, const json_t *result);

/* Write a value with three digits and its unit into `text`, and return it. NAN becomes "-". */
const char *metric_format(const struct metric *metric, double value, char text[METRIC_TEXT_BYTES]);

/* The last of a metric's keys, such as "p99_9". */
const char *metric_key(const struct metric *metric);

/* Whether the verifier or a reader found records lost, doubled, out of order or damaged. No
 * repetition and no objective excuses that. */
bool metrics_show_bad_records(const json_t *result);

#endif

/* measurement.h: the figures that a sweep reads from the JSON object of `bench run`.
 * An unknown figure is NAN.
 */
#ifndef BENCH_SWEEP_MEASUREMENT_H
#define BENCH_SWEEP_MEASUREMENT_H

#include "bench/compare/input.h"
#include "bench/compare/metrics.h"
#include "bench/result/statistics.h"
#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <jansson.h>
#include <stdint.h>

constexpr uint32_t MEASUREMENT_RUNS_MAX = 100; /* Of one median. */

/* The latencies of the response come first. */
enum figure {
    FIGURE_P50,
    FIGURE_P90,
    FIGURE_P99,
    FIGURE_P99_9,
    FIGURE_P99_99,
    FIGURE_MAX,
    FIGURE_FLOOR, /* p50 of the commit floor. */
    FIGURE_ACHIEVED,
    FIGURE_EARLY_SHARE, /* These three with --ack early. */
    FIGURE_DURABLE_P50,
    FIGURE_DURABLE_P99,
    FIGURE_COUNT,
};
constexpr int FIGURE_LATENCIES = FIGURE_MAX + 1;

static const struct metric *const figure_latencies = &metrics[METRIC_FIRST_LATENCY];

struct measurement {
    json_t *result;               /* The texts below point into it. */
    const json_t *config;         /* Of the result. */
    uint32_t groups;              /* Each of them had the load. */
    double figures[FIGURE_COUNT]; /* In nanoseconds, and records a second. */
    const char *invalid;          /* The first reason; nullptr: the run is valid. */
    const char *untrusted;        /* Why its latencies are not trusted; nullptr: they are. */
    uint64_t refused;             /* Records. */
    double service_ns;            /* The median; NAN: too few samples. */
    bool fills_window;            /* About --outstanding records were in flight. */
    bool is_overloaded;           /* The system did not keep up with an open loop. */
    bool is_only_overloaded;      /* That alone makes the run invalid. */
    bool is_starved;              /* Pauses of the machine explain the overload. */
    bool is_generator_limited;    /* Its own window or thread bounded the rate. */
    bool was_warming_up;          /* Its latency was still falling. */
    bool is_early;                /* Records may be acknowledged before their commit. */
    bool is_on_disk;              /* Their commit makes them durable. */
    bool has_bad_records;         /* Lost, doubled, out of order or damaged. */
};

/* Read `result` and keep the reference to it. With `strict` untrusted latencies make the run
 * invalid. Returns false if the object is not the result of a run. */
MUST_USE bool measurement_read(struct measurement *measurement, json_t *result, bool strict);

/* Check that the system still takes records, because further runs would otherwise measure only its
 * lack of space. Returns 0, or -errno with `fault` set. */
MUST_USE int measurement_check_space(const struct measurement *run, struct fault *fault);

/* Note in a search whether the generator's window, and not the system, has limited this run. */
struct search;
void measurement_note_window(const struct measurement *run, struct search *search);

#endif

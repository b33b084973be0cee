/* search.h: finds the highest rate that a system keeps, within an objective if there is one.
 *
 * The search doubles the rate, and then bisects between the highest rate that passed and the next
 * one that failed. A rate fails with its second miss, so one noisy run decides nothing. Latency may
 * be higher at low rates, where CPUs and disks idle, so a failed rate does not end the doubling:
 * only overload does, or two failed rates above one that passed.
 *
 * A short run can pass slightly above the capacity, before its backlog shows. So if a higher rate
 * overloads, the search ends only at a rate that some run has achieved.
 *
 * The search is pure. It must not know the objective, or how a run is made.
 */
#ifndef BENCH_SWEEP_SEARCH_H
#define BENCH_SWEEP_SEARCH_H

#include "engine/base/text/units.h"

#include <stdint.h>

/* From 1 to LOAD_RATE_MAX are 28 rates; two bisections follow. */
constexpr uint32_t SEARCH_RATES_MAX = 48;
constexpr double SEARCH_PRECISION_MIN = 0.01; /* The rates of a bisection have three digits. */
constexpr uint32_t SEARCH_MISSES = 2;         /* Of one rate, after which it has failed. */

enum search_outcome {
    SEARCH_MET,
    SEARCH_MISSED,
    SEARCH_OVERLOADED, /* Missed, and the system did not keep up with the rate. */
    SEARCH_STARVED,    /* The same, but because the machine paused. It shows no capacity. */
};

struct search_config {
    uint64_t min_per_s; /* 0 < min <= first <= max <= LOAD_RATE_MAX */
    uint64_t first_per_s;
    uint64_t max_per_s;
    double precision;  /* The search ends when the failed rate is at most this share higher. */
    uint32_t met_runs; /* A rate passes when this many runs met the objective. */
};

struct search_rate {
    uint64_t per_s;
    uint32_t met;
    uint32_t missed;     /* Includes `overloaded`. */
    uint32_t overloaded; /* Includes `starved`. */
    uint32_t starved;
};

/* A search begins with only `config` set. */
struct search {
    struct search_config config;
    uint64_t achieved_per_s; /* The highest of all runs. */
    uint64_t capacity_per_s; /* Higher rates fail, whatever their runs show; 0: not decided. */
    uint32_t count;
    struct search_rate rates[SEARCH_RATES_MAX]; /* In the order in which they were tried. */
    bool is_generator_limited; /* In one of its runs, so the system may reach more. */
    /* The lowest median service time of its runs with room in the window, and of those that the
     * window held back; 0: there was no such run. */
    double free_service_ns;
    double held_service_ns;
};

/* What is known so far; a rate of 0 is none. */
struct search_state {
    uint64_t passed_per_s; /* The highest rate that passed. */
    uint64_t failed_per_s; /* The lowest rate above it that failed. */
    uint32_t failed_count; /* Of rates above it. */
    struct search_rate lowest;
    struct search_rate highest;
};

struct search_state search_state(const struct search *search);

/* Return the rate of the next run, or 0 if the search is complete. */
uint64_t search_next(const struct search *search);

/* Add the outcome of a run at the rate of search_next(), and the rate that it achieved. */
void search_record(struct search *search, enum search_outcome outcome, double achieved_per_s);

/* Write a rate exactly and as it can be typed, such as 52.5k. Returns `text`. */
const char *search_rate_text(uint64_t per_s, char text[UNITS_TEXT_BYTES]);

/* Estimate how many runs remain. */
uint32_t search_runs_left(const struct search *search);

#endif

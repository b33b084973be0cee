/* plan.h: the runs that the flags of `bench sweep` ask for.
 *
 * A point is one value from each list. A plan that was made has checked the flags of each point as
 * `bench run` will. This file must not know how a run is started.
 */
#ifndef BENCH_SWEEP_PLAN_H
#define BENCH_SWEEP_PLAN_H

#include "bench/options/options_bench.h"
#include "bench/sweep/objective.h"
#include "bench/sweep/search.h"
#include "engine/base/text/units.h"

constexpr uint32_t PLAN_VALUES_MAX = 64; /* Of one list. */
constexpr uint32_t PLAN_RUNS_MAX = 1000; /* Points times --repeat. */
constexpr uint32_t PLAN_SEARCHES_MAX = 32;

/* The last list changes fastest. */
enum axis {
    AXIS_GROUPS,
    AXIS_REPLICAS,
    AXIS_SIZE,
    AXIS_WRITERS,
    AXIS_CLIENTS,
    AXIS_RATE,
    AXIS_COUNT
};

/* Only the values of the axes that vary have a meaning. */
struct point {
    uint64_t values[AXIS_COUNT];
};

struct plan_list {
    uint32_t count; /* 0: not given. */
    uint64_t values[PLAN_VALUES_MAX];
    uint64_t item; /* The row of a list reads one value at a time, into this member. */
};

struct plan {
    struct options options; /* Of the first run, but with the sweep's --out, --dir and --json. */
    struct flags passed;    /* To every run. */
    struct plan_list lists[AXIS_COUNT];
    uint32_t point_count;
    uint32_t repeat;
    uint64_t precision_ppm;
    struct objective objective;
    bool has_objective;
    /* At each point: the user's --outstanding cannot keep thole's writers busy. */
    bool has_small_window[PLAN_RUNS_MAX];
    uint64_t first_per_s[PLAN_RUNS_MAX]; /* Where the search at each point would begin. */
    bool finds_knee;
    bool searches; /* At each point, for the knee or the highest rate that meets the objective. */
    struct search_config search;
};

/* The flags of one run. They point into `values`. */
struct plan_run {
    struct flags flags;
    char values[AXIS_COUNT][UNITS_TEXT_BYTES];
};

/* The flags that `bench run` does not have, or has in another form. */
extern const struct option_row plan_options[];

/* Make the plan. It is zero but for `options`, which have their defaults and the flags. Returns 0
 * or -EINVAL. */
MUST_USE int plan_make(struct plan *plan, struct fault *fault);

/* Whether runs differ in this axis. */
bool plan_varies(const struct plan *plan, enum axis axis);

/* Return a point, from 0 on. That of a search has the first rate. */
struct point plan_point(const struct plan *plan, uint32_t number);

void plan_run(const struct plan *plan, const struct point *point, struct plan_run *run);

/* Write the value of an axis as it can be typed, such as 50k. Returns `text`. */
const char *plan_value_text(enum axis axis, uint64_t value, char text[UNITS_TEXT_BYTES]);

/* Write the axes below `end` that vary: "size 64, rate 50k", or "size-64_rate-50k" for a folder. */
constexpr uint32_t PLAN_POINT_BYTES = 192;
struct plan_label {
    char text[PLAN_POINT_BYTES];
};
struct plan_label
plan_label(const struct plan *plan, const struct point *point, enum axis end, bool for_folder);

#endif

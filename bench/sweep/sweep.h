/* sweep.h: the runs of a plan in alternation, and what they have measured so far.
 *
 * Each round has one run of every point, so a slow minute of the machine affects all points alike.
 * A row has the repeated runs of one point; in a search each run is a row.
 */
#ifndef BENCH_SWEEP_SWEEP_H
#define BENCH_SWEEP_SWEEP_H

#include "bench/sweep/plan.h"

constexpr uint32_t SWEEP_FOLDER_BYTES = PLAN_POINT_BYTES + 16u;

struct sweep_run {
    struct point point;
    struct measurement measurement;
    bool is_met;                     /* The objective; without one, the rate was kept. */
    char why[OBJECTIVE_TEXT_BYTES];  /* Why it is not. */
    char folder[SWEEP_FOLDER_BYTES]; /* Its name below --out. */
};

struct sweep {
    const struct plan *plan;
    struct sweep_run *runs; /* In the order of time. */
    uint32_t run_count;
    uint32_t rows_printed;
    struct search searches[PLAN_SEARCHES_MAX]; /* One for each point. */
    struct fault stopped;                      /* Why runs are missing; code 0: none is. */
};

struct sweep_row {
    const struct sweep_run *runs[MEASUREMENT_RUNS_MAX];
    uint32_t run_count;
    struct spread figures[FIGURE_COUNT];
    uint32_t valid_count;
    uint32_t overloaded_count;
    uint32_t met_count;
    bool is_met;         /* Most runs meet the objective. */
    const char *why;     /* Why the first run that missed it did so. */
    const char *invalid; /* Of the first run with another fault than overload; nullptr: none. */
    bool is_untrusted;   /* The latencies of a valid run include pauses. */
};

/* Carry out the plan, and print its table or its JSON object. Returns the exit code. */
int sweep_execute(const struct plan *plan);

/* Return the number of rows with at least one run. */
uint32_t sweep_row_count(const struct sweep *sweep);

struct sweep_row sweep_row(const struct sweep *sweep, uint32_t number);

/* table.c: print the rows below `end` that are not printed yet; print all that remains. A sweep
 * over rates begins with its answers, so it prints only at its end. */
void sweep_print_rows(struct sweep *sweep, uint32_t end);
void sweep_print_end(struct sweep *sweep);

/* summary.c: return the JSON object of the sweep, which the caller owns. */
json_t *sweep_json(const struct sweep *sweep);

/* summary.c: create the folder of --out, which may not hold a sweep; write sweep.json there, and
 * print the command that makes a page of it. Both return 0 or -errno. */
MUST_USE int sweep_prepare_folder(const char *folder, struct fault *fault);
MUST_USE int sweep_write_summary(const struct sweep *sweep, struct fault *fault);

#endif

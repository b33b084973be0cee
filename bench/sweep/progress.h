/* progress.h: one line on stderr with the current run and the remaining time, on a terminal only.
 */
#ifndef BENCH_SWEEP_PROGRESS_H
#define BENCH_SWEEP_PROGRESS_H

#include <stdint.h>

struct progress {
    uint64_t run_ns; /* The expected length of a run: a guess at first, then the mean. */
    uint32_t done;   /* Runs. */
    uint32_t left;   /* With the current one. */
    bool is_guess;   /* `left` is an estimate. */
    const char *label;
    uint64_t run_began_ns;
    bool is_shown;
};

/* Show the line of a run that begins. `label` lives until progress_end_run(). */
void progress_begin_run(struct progress *progress, const char *label, uint32_t runs_left);

/* Show the line again, with the present time. */
void progress_draw(struct progress *progress);

/* Remove the line, so that other output may follow. */
void progress_clear(struct progress *progress);

void progress_end_run(struct progress *progress);

#endif

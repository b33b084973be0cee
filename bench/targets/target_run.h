/* target_run.h: `bench run --target` for a system other than thole. */
#ifndef BENCH_TARGETS_TARGET_RUN_H
#define BENCH_TARGETS_TARGET_RUN_H

#include "bench/options/options.h"

/* Carry out the run against options->target, print the result, and return the exit code. */
int target_run(const struct options *options);

#endif

/* processes_run.h: `bench run --processes`: a run against nodes that it starts and stops itself. */
#ifndef BENCH_PROCESSES_PROCESSES_RUN_H
#define BENCH_PROCESSES_PROCESSES_RUN_H

#include "bench/options/options.h"

/* Carry out the run, print the result, and return the exit code. */
int processes_run(const struct options *options);

#endif

/* target_flags.h: what the flags of `bench run` mean with --target. */
#ifndef BENCH_TARGETS_TARGET_FLAGS_H
#define BENCH_TARGETS_TARGET_FLAGS_H

#include "bench/options/options.h"
#include "bench/targets/target.h"

struct target_choice {
    const struct target_kind *kind;
    const char *argument; /* What follows the colon, within options->target; NULL: no colon. */
};

/* Find the system of --target. Returns 0, or FAULT_USAGE with `fault` set. */
MUST_USE int target_flags_check(const struct options *options,
                                struct target_choice *choice,
                                struct fault *fault);

#endif

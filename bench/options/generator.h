/* generator.h: the flags with which load generators on several machines begin at one time. */
#ifndef BENCH_OPTIONS_GENERATOR_H
#define BENCH_OPTIONS_GENERATOR_H

#include "bench/options/options.h"

constexpr uint32_t GENERATORS_MAX = 64;

/* "2/3" into a struct result_generator; a time into nanoseconds since 1970. */
option_reader generator_read_number, generator_read_start;

/* Check these flags together with the others. Returns 0 or -EINVAL. */
MUST_USE int generator_check(const struct options *options, struct fault *fault);

#endif

/* options_bench.h: the flags that `bench run` has beside those of `demo`, and which of them exclude
 * each other. `bench sweep` has the same flags, and checks each of its runs here before the first.
 */
#ifndef BENCH_OPTIONS_OPTIONS_BENCH_H
#define BENCH_OPTIONS_OPTIONS_BENCH_H

#include "bench/options/options.h"

constexpr uint32_t OPTIONS_READERS_MAX = 8;
constexpr uint32_t OPTIONS_NAME_BYTES_MAX = 80;

/* The flags of `bench run`, and those of them that say what is measured. */
extern const struct option_row options_run_table[];
extern const struct option_row options_system_table[];

/* Like options_apply(), for the flags of one `bench run`. */
MUST_USE int options_bench_apply(struct options *options, struct fault *fault);

/* Whether the run starts nodes of thole as processes: on request, or because readers need that. */
bool options_bench_starts_nodes(const struct options *options);

#endif

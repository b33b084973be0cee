/* options_bench.h: the flags that `bench run` has beside those of `demo`, and which of them exclude
 * each other. `bench sweep` has the same flags, and checks each of its runs here before the first.
 */
#ifndef BENCH_OPTIONS_OPTIONS_BENCH_H
#define BENCH_OPTIONS_OPTIONS_BENCH_H

#include "bench/options/options.h"

#define OPTIONS_READERS_MAX    8u
#define OPTIONS_NAME_BYTES_MAX 80u

/* The key of --clients. Each command lists that flag itself, because a sweep takes a list. The keys
 * of a command's other flags follow it. */
#define OPTIONS_KEY_CLIENTS 768

extern const struct argp_option options_bench_table[];

/* The input of both commands' parsers. They collect the flags of the command line, add those of its
 * workload, and call `interpret`. An error ends the program as argp does. */
struct options_bench_parser {
    const struct argp *argp;
    struct flags flags;
    int (*interpret)(const struct flags *flags, void *context, struct fault *fault);
    void *context;
};

/* The parser of the command, and that of its two children: options_bench_table, options_table. */
error_t options_bench_parse(int key, char *value, struct argp_state *state);
error_t options_bench_collect(int key, char *value, struct argp_state *state);

/* Set `options`, which have their defaults, to the flags of one `bench run`, and check them.
 * Returns 0 or FAULT_USAGE. */
MUST_USE int
options_bench_apply(struct options *options, const struct flags *flags, struct fault *fault);

/* Whether the run starts nodes of thole as processes: on request, or because readers need that. */
bool options_bench_starts_nodes(const struct options *options);

#endif

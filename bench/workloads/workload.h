/* workload.h: a workload is a file of flags, one a line. The program has three built in.
 *
 * The names are those of the command's table, so a new flag is a new key. This file knows
 * which flags replace each other. It must not know the values that a flag accepts.
 */
#ifndef BENCH_WORKLOADS_WORKLOAD_H
#define BENCH_WORKLOADS_WORKLOAD_H

#include "bench/workloads/flags.h"

constexpr uint32_t WORKLOAD_BYTES_MAX = 64u * 1024u;
#define WORKLOAD_NAMES "latency, steady or throughput"

/* If `flags` has --workload, replace it by the workload's flags, without those that the command
 * line overrides. `table` is the command's. One call a process: the values are static.
 *
 * Returns 0, or -EINVAL with file, line and cause in `fault`. */
MUST_USE int
workload_expand(struct flags *flags, const struct option_row *table, struct fault *fault);

#endif

/* groups.h: a run over one or more groups: an ordinary run for each, and the sum of their results.
 *
 * Every group gets the whole load that the flags describe, with a seed and CPUs of its own. This
 * module must not know where the replicas are: the caller opens and closes the runs.
 */
#ifndef BENCH_RUN_GROUPS_H
#define BENCH_RUN_GROUPS_H

#include "bench/options/options.h"
#include "bench/run/team.h"
#include "engine/config/group.h"

struct group_run {
    struct options options; /* As if this group were measured alone. */
    struct result result;
    void *run; /* The caller's; it begins as zeros. */
};

struct groups {
    const struct options *options;
    uint32_t count;
    struct group_run *list;
    struct team team;
};

/* The functions with a fault return 0, or its code with `fault` set. */

/* Check that --cpu has whole rows: one CPU for each of `count` groups. */
MUST_USE int
groups_check_cpus(const struct options_cpus *cpus, uint32_t count, struct fault *fault);

/* Prepare `count` runs of `run_bytes` each. Call groups_close() also after a failure. */
MUST_USE int groups_open(struct groups *groups,
                         const struct options *options,
                         uint32_t count,
                         size_t run_bytes,
                         struct fault *fault);

/* Do the work for all runs at the same time. */
MUST_USE int groups_measure(struct groups *groups, struct team_work work, struct fault *fault);

/* Mark the costs of running nodes that include the loads of other groups. */
void groups_mark_shared(const struct options *options, struct result_cost *cost);

/* Judge the results, and print and save their sum, or the only one. Returns the exit code. */
int groups_print(struct groups *groups, const char *command);

/* Close each run, also one that was opened in part or not at all, and free it. */
void groups_close(struct groups *groups, void (*close)(void *run));

#endif

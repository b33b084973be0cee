/* systems.h: the kinds of systems that a run can measure. A process measures one, once. */
#ifndef BENCH_SYSTEMS_SYSTEMS_H
#define BENCH_SYSTEMS_SYSTEMS_H

#include "bench/run/run.h"

extern const struct system system_local; /* Replicas in this process. */
extern const struct system system_nodes; /* Running nodes: the user's, or the run's own. */
extern const struct system system_other; /* That of --target. */

/* ---- processes.c: the nodes that a run starts. ---- */

/* Start them, and give groups->options a CPU for each. `path` gets their configuration file.
 * Returns 0 or -errno. */
MUST_USE int processes_start(struct groups *groups, const char **path, struct fault *fault);

/* Fail the result if one of them has ended. */
void processes_check(struct result *result);

/* Note in the result whether one of them has moved to one CPU. They return soon after a load. */
void processes_note_move(struct run *run);

void processes_stop(void);

#endif

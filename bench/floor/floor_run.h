/* floor_run.h: the floor of a run, as the client's thread measures it before and after the load.
 *
 * The floor's nodes are those of a cluster in this process, or processes of their own
 * (bench/floor/floor_nodes.h). Its rounds get the run's load from the run's load loop. This module
 * must not know the system that the run measures.
 */
#ifndef BENCH_FLOOR_FLOOR_RUN_H
#define BENCH_FLOOR_FLOOR_RUN_H

#include "bench/floor/floor_nodes.h"
#include "bench/result/result.h"
#include "bench/run/cluster_local.h"
#include "bench/run/driver.h"

/* All zero is a run without a floor. */
struct floor_run {
    struct cluster_local *local; /* The caller sets it, if that cluster has the floor's nodes. */
    struct floor_nodes nodes;
    char why[RESULT_TEXT_BYTES]; /* Why there are no processes; empty: they run, or none should. */
    struct floor_client client;
    struct load load;
    uint32_t write_pages;
    struct floor_measured measured; /* A copy that outlives the processes. */
};

/* Fork the floor's processes. If that fails, the run has no floor, and its result says why. */
void floor_run_fork(struct floor_run *floor, const struct floor_nodes_config *config);

/* Stop the processes, if any run. The result will give this reason for the missing floor. */
void floor_run_give_up(struct floor_run *floor, const char *why);

static inline bool floor_run_exists(const struct floor_run *floor)
{
    return floor->local != NULL || floor->nodes.shared != NULL;
}

uint64_t floor_run_memory_bytes(const struct load_config *load);

/* Prepare the client's side, on the caller's port. */
void floor_run_init(struct floor_run *floor,
                    struct mem *mem,
                    const struct load_config *load,
                    uint32_t record_bytes,
                    struct nic *nic);

/* Measure the parts of the floor, and then whole rounds for `length_ns`, if there is a floor. The
 * figures add to those of earlier calls. A cluster in this process is paused afterwards. */
void floor_run_measure(struct floor_run *floor,
                       struct driver *driver,
                       uint64_t length_ns,
                       uint32_t write_pages);

/* Fill in the floor, or why there is none. Once, at the end. */
void floor_run_result(struct floor_run *floor, struct result *result);

/* Stop the processes, if any run. */
void floor_run_close(struct floor_run *floor);

#endif

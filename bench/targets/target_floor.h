/* target_floor.h: the machine's floor in a run against a target.
 *
 * It is the floor of a running cluster (bench/floor_nodes.h): one process for each server, with UDP
 * over loopback and a file in the run's folder. So it is the same for every system.
 */
#ifndef BENCH_TARGETS_TARGET_FLOOR_H
#define BENCH_TARGETS_TARGET_FLOOR_H

#include "bench/floor_nodes.h"
#include "bench/ports.h"
#include "bench/slice.h"

struct target_floor {
    struct floor_nodes nodes;
    struct floor_measured measured; /* A copy that outlives the processes. */
    struct ports ports;             /* One: the client's. */
    char why[RESULT_TEXT_BYTES];    /* Why there is no floor; empty: there is one. */
};

struct target_floor_config {
    bool wanted;
    bool durable;
    uint32_t node_count;
    const char *folder;
};

/* Fork the floor's processes, then open `slice` as their client. Without a floor the slice is still
 * opened. Returns 0, or an enum fault_code with `fault` set. In both cases the caller calls
 * target_floor_close() and slice_close(). The processes have copies of all descriptors of this one.
 */
MUST_USE int target_floor_open(struct target_floor *floor,
                               const struct target_floor_config *config,
                               struct slice *slice,
                               struct slice_config slice_config,
                               struct fault *fault);

/* What slice_owner.floor() does. */
void target_floor_measure(struct target_floor *floor, struct slice *slice);

/* Call slice_result(), with the floor or the reason why there is none. */
void target_floor_result(struct target_floor *floor, struct slice *slice, struct result *result);

void target_floor_close(struct target_floor *floor);

#endif

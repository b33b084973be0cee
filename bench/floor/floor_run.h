/* floor_run.h: the floor of a run, as the client's thread measures it before and after the load.
 *
 * The floor's nodes are those of a cluster in this process, processes that the run forks
 * (bench/floor/floor_nodes.h), or servers that the user has started. Its rounds get the run's load
 * from the run's load loop. This module must not know the system that the run measures.
 */
#ifndef BENCH_FLOOR_FLOOR_RUN_H
#define BENCH_FLOOR_FLOOR_RUN_H

#include "bench/floor/floor_addresses.h"
#include "bench/floor/floor_nodes.h"
#include "bench/load/driver.h"
#include "bench/result/result.h"

/* All zero is a run without a floor. */
struct floor_run {
    /* The caller sets these three if the floor's nodes are a set of a loop in this process. */
    struct floor_config servers;
    struct poll_loop *loop;
    uint32_t loop_set;
    struct floor_nodes nodes;
    char why[RESULT_TEXT_BYTES]; /* Why there are no servers; empty: they answer, or none should. */
    const char *port_names[VOTERS_MAX]; /* As the servers report them; nullptr: not yet. */
    struct floor_client client;
    struct load load;
    struct histogram *write_ns;
    struct histogram *client_echo_ns;
    struct histogram *peer_echo_ns;
};

/* Fork the floor's processes. If that fails, the run has no floor, and its result says why. */
void floor_run_fork(struct floor_run *floor, struct floor_nodes_config config);

/* Use the servers that the user has started with the configuration at `path`. That beside node
 * `leader` gets the requests. Returns 0, or -errno with `fault` set. */
MUST_USE int floor_run_use_servers(struct floor_run *floor,
                                   const struct floor_addresses *given,
                                   const char *path,
                                   uint8_t leader,
                                   struct fault *fault);

/* Stop the processes, if any run. The result will give this reason for the missing floor. */
void floor_run_give_up(struct floor_run *floor, const char *why);

static inline bool floor_run_exists(const struct floor_run *floor)
{
    return floor->servers.node_count > 0;
}

uint64_t floor_run_memory_bytes(const struct load_config *load);

/* Prepare the client's side, on the caller's ports. */
void floor_run_init(struct floor_run *floor,
                    struct mem *mem,
                    const struct load_config *load,
                    uint32_t record_bytes,
                    struct port_set *ports);

/* Measure the parts of the floor, and then whole rounds for `length_ns`, if there is a floor. The
 * figures add to those of earlier calls. A cluster in this process is paused afterwards. */
void floor_run_measure(struct floor_run *floor,
                       struct driver *driver,
                       uint64_t length_ns,
                       uint32_t write_pages);

/* Fill in the floor, or why there is none. Once, at the end. */
void floor_run_result(struct floor_run *floor, struct result *result);

/* For a floor that the user has asked for: add its ports to result->nodes, and what it lacks. */
void floor_run_describe(const struct floor_run *floor, struct result *result);

#endif

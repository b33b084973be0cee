/* run.h: one benchmark run over replicas in this process.
 *
 * The replicas run during each load (bench/run/phases.h). They stop while the floor is measured on
 * the same threads. The calling thread is the client's.
 */
#ifndef BENCH_RUN_RUN_H
#define BENCH_RUN_RUN_H

#include "bench/load/load.h"
#include "bench/result/result.h"
#include "bench/run/cluster_local.h"
#include "engine/base/fault.h"

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

struct run_config {
    struct cluster_local_config cluster;
    struct load_config load;
    uint32_t record_bytes;
    uint64_t warmup_ns;
    int client_cpu;        /* -1: not pinned. */
    bool client_exclusive; /* poll_loop_cpu_is_own() */
    bool keep_files;
    bool verbose; /* Print the allocated memory to stderr. */
};

struct run;

/* Returns NULL if there is no memory. */
struct run *run_open(void);

/* Carry out the run, until `*interrupted` becomes true. Returns 0 with `result` filled, except for
 * what only the caller knows, or an enum fault_code with `fault` set. The histograms of the result
 * live until run_close(). */
MUST_USE int run_execute(struct run *run,
                         const struct run_config *config,
                         const volatile sig_atomic_t *interrupted,
                         struct result *result,
                         struct fault *fault);
void run_close(struct run *run);

#endif

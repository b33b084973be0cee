/* slice.h: the client's side of a run: slices of load alternate with the floor.
 *
 * This part is the same for replicas in this process (bench/run.h) and for running nodes
 * (bench/run_cluster.h). It sends records when they are due, receives answers, reports
 * acknowledgements to the verifier, and watches for pauses of the machine. The owner lets the
 * replicas or the floor's nodes run, and reads the logs between slices. One thread.
 */
#ifndef BENCH_SLICE_H
#define BENCH_SLICE_H

#include "bench/cost.h"
#include "bench/floor.h"
#include "bench/load.h"
#include "bench/pauses.h"
#include "bench/readers/readers.h"
#include "bench/result.h"
#include "bench/verify.h"
#include "bench/watcher.h"
#include "engine/client/client.h"
#include "engine/node/idle.h"

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

struct slice_config {
    struct client_config client; /* Cluster, nodes and payload_seed; slice_open() sets the rest. */
    struct load_config load;
    uint32_t record_bytes;
    enum idle_mode idle;
    int cpu;             /* -1: not pinned. */
    int common_cpu;      /* idle_share_cpu(); -1: none. */
    bool exclusive_cpu;  /* poll_loop_cpu_is_own() */
    bool shares_cpu;     /* The replicas are on the same CPU. */
    uint64_t more_bytes; /* Memory that the owner allocates from slice->mem. */
};

/* What the owner of the slices does. */
struct slice_owner {
    void *context;
    const volatile sig_atomic_t *interrupted; /* The run ends early when this becomes true. */
    /* Run a slice: call slice_load() while the replicas run, then read the logs. Returns 0, or an
     * enum fault_code with `fault` set. */
    int (*load)(void *context, uint64_t length_ns, struct fault *fault);
    /* Whether so much of the log is unread that the load must wait. */
    bool (*is_full)(void *context);
    /* Call slice_floor(), if there is a floor. */
    void (*floor)(void *context);
    /* Have the floor's nodes begin this part. Returns false if they do not answer. */
    bool (*begin_floor)(void *context, enum floor_mode mode, uint32_t write_pages);
};

struct slice {
    struct slice_config config;
    struct slice_owner owner;
    struct mem mem;
    struct client *client;
    struct load load;
    uint64_t load_ns; /* Length of the load so far. */
    struct load floor_load;
    struct floor_client floor_client;
    uint32_t floor_pages;    /* Of the floor's writes. */
    uint64_t since_floor_ns; /* Length of the load since the last floor. */
    struct verify *verify;   /* Receives the acknowledgements; NULL: there is none. */
    struct readers *readers; /* NULL: there are none. */
    struct cost_meter
        meter; /* Runs with the load. The owner names the servers after the warm-up. */
    struct idle idle;
    struct watcher watcher;
    struct pauses pauses;
};

/* Pin the thread, allocate memory, and create the client on `nic`. `slice->owner` is set. Returns
 * 0, or an enum fault_code with `fault` set. The caller calls slice_close() in both cases. */
MUST_USE int slice_open(struct slice *slice,
                        const struct slice_config *config,
                        struct nic *nic,
                        struct fault *fault);

/* Seal the memory, and watch this thread and the thread `replicas` (0: none). Returns as above. */
MUST_USE int slice_start(struct slice *slice, pid_t replicas, struct fault *fault);

void slice_close(struct slice *slice);

/* Run slices until `length_ns` of load have passed, with floors between them if `floors`. Returns
 * as slice_owner.load(). */
MUST_USE int slice_run(struct slice *slice, uint64_t length_ns, bool floors, struct fault *fault);

/* Send load for at most `length_ns`, and wait for the answers. */
void slice_load(struct slice *slice, uint64_t length_ns);

/* The watch for pauses, for an owner that sends the load itself and waits with its own `idle`.
 * slice_watch_begin() resumes `load` and returns the time. slice_watch_next() returns the time of
 * the next iteration; `before_ns` is that of the last one. It reports a gap between them that was
 * long, or that delayed the record that was due next. slice_watch_end() follows the last answer. */
uint64_t slice_watch_begin(struct slice *slice, struct idle *idle, struct load *load);
uint64_t slice_watch_next(struct slice *slice,
                          const struct idle *idle,
                          const struct load *load,
                          uint64_t before_ns);
void slice_watch_end(struct slice *slice, uint64_t now_ns);

/* slice_owner.begin_floor() for a floor whose nodes are processes. */
MUST_USE bool slice_begin_floor(struct slice *slice, enum floor_mode mode, uint32_t write_pages);

/* Measure the parts of the floor, then whole rounds. Returns false if its nodes do not answer. */
MUST_USE bool slice_floor(struct slice *slice, uint32_t write_pages);

/* Fill in what the client measured, and `measured` by node 1 of the floor, unless it is NULL. Once,
 * at the end. */
void slice_result(struct slice *slice,
                  const struct floor_measured *measured,
                  struct result *result);

static inline bool slice_is_interrupted(const struct slice *slice)
{
    return *slice->owner.interrupted != 0;
}

#endif

/* run.h: one run of the benchmark: the same set-up, phases, verifier and verdict for every system.
 *
 *     half of the warm-up | floor | other half | measured load | floor
 *
 * Each group has a struct run and a client thread. It gets the whole load of the flags, with a seed
 * and CPUs of its own. This module knows a system only as a struct system.
 *
 * Invariant: a run that has sent a record has a result. A fault after that makes it invalid.
 */
#ifndef BENCH_RUN_RUN_H
#define BENCH_RUN_RUN_H

#include "bench/floor/floor_run.h"
#include "bench/options/options.h"
#include "bench/readers/readers.h"
#include "bench/run/team.h"
#include "bench/verify/verifier.h"

struct run {
    struct groups *groups;
    struct options options; /* As if this group were measured alone. */
    struct result result;
    const volatile sig_atomic_t *interrupted;

    /* The system sets these up, in start() or open(). The run closes them. */
    void *state;                    /* The system's own; it begins as zeros. */
    struct driver_config placement; /* It begins as the flags say. */
    pid_t replicas_thread;          /* In this process; 0: there is none. */
    uint64_t more_bytes;            /* That the system allocates from `mem`. */
    uint64_t payload_seed;          /* It begins as the seed of the flags. */
    struct floor_run floor;
    struct verifier *verifier; /* nullptr: the records cannot be read. */
    struct readers *readers;   /* nullptr: there are none. */
    struct cost_meter meter;
    struct sender sender;

    /* Of run_open_client(). */
    struct mem mem;
    struct driver driver;
    struct load load;
    struct port_set ports;
    struct ticker ticker;
};

struct groups {
    const struct system *system;
    const struct options *options;
    const char *command; /* Its name. */
    uint32_t count;
    struct run *list;
    struct team team;
};

/* What a run measures. Functions with a fault return 0, or -errno with `fault` set. */
struct system {
    size_t state_bytes;
    /* On the main thread, before any other exists: call groups_open(), start or find the servers,
     * and give the floor its nodes. */
    int (*start)(struct groups *groups, struct fault *fault);
    /* On the thread of a group: call run_open_client(), and set up the sender. */
    int (*open)(struct run *run, struct fault *fault);
    /* These surround each load, also one that fails. `measured` is false for a warm-up. */
    void (*before_load)(struct run *run, bool measured);
    int (*after_load)(struct run *run, bool measured, struct fault *fault);
    /* Optional: the verifier has read the load, so the servers may rest. */
    void (*rest)(struct run *run, bool measured);
    /* Return the pages of the system's mean write, or 0 if that is unknown. */
    uint32_t (*write_pages)(struct run *run);
    /* On the main thread, when all groups have ended: add what the system knows to the result. */
    void (*describe)(struct run *run);
    /* Release a state, also one that was opened in part or not at all. */
    void (*close)(struct run *run);
    /* Optional: release what the groups share. */
    void (*stop)(void);
};

/* ---- run.c ---- */

/* Measure the system, and print and save the result. Returns the exit code. */
int run_execute(const struct system *system, const struct options *options, const char *command);

/* Prepare a run for each of `count` groups. */
MUST_USE int groups_open(struct groups *groups, uint32_t count, struct fault *fault);

/* ---- phases.c ---- */

/* Pin this thread and allocate its memory. `nic` is its port to the floor. Other threads start
 * before this call, so that they keep off its CPU. */
MUST_USE int run_open_client(struct run *run, struct nic *nic, struct fault *fault);

/* Run all phases, and fill in the load and the floor of the result, also after a fault. */
MUST_USE int run_phases(struct run *run, struct fault *fault);

#endif

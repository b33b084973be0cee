/* cost.h: what a load costs: CPU time, bytes on disk and wire, and flushes.
 *
 * A meter reads the kernel's counts for the servers of a system and for the calling thread, which
 * is the client. It adds up the spans between cost_meter_resume() and cost_meter_stop(), so that
 * the warm-up, the floor and the verifier stay out. A count that could not be read at the start and
 * the end of every span is unknown. It must not know the load or the system that it measures.
 */
#ifndef BENCH_RESULT_COST_H
#define BENCH_RESULT_COST_H

#include "engine/base/limits.h"

#include <pthread.h>
#include <stdint.h>
#include <sys/types.h>

constexpr uint32_t COST_PATH_BYTES = 96;
constexpr uint32_t COST_NO_LEADER = UINT32_MAX;

struct cost_count {
    bool known;
    uint64_t value;
    bool shared; /* It includes the loads of other groups or generators: only their sum has it. */
};

/* Totals of the measured load. The report divides them by the acknowledged records. */
struct result_cost {
    struct cost_count leader_cpu_ns;
    struct cost_count follower_cpu_ns; /* Mean of one follower. */
    struct cost_count servers_cpu_ns;  /* Of all servers. */
    struct cost_count client_cpu_ns;
    struct cost_count disk_bytes; /* Written by all servers. */
    struct cost_count wire_bytes; /* Between servers, and to and from the client. */
    struct cost_count flushes;    /* Of the device's cache, whichever process asked for them. */
};

/* The kernel's counts at one time, or their growth. */
struct cost_sample {
    struct cost_count cpu_ns[VOTERS_MAX];
    struct cost_count disk_bytes[VOTERS_MAX];
    struct cost_count client_cpu_ns;
    struct cost_count flushes;
};

struct cost_meter {
    uint32_t server_count;
    pid_t servers[VOTERS_MAX];
    char device_path[COST_PATH_BYTES]; /* Of the device's statistics; empty: there are none. */
    struct cost_sample resumed;
    struct cost_sample sum;
};

/* Prepare to measure these processes, each with all its threads and its descendants, and the
 * device below `folder`. A pid of 0 is a server that cannot be seen from here. `folder` may be
 * nullptr. Calling it again forgets what was measured. */
void cost_meter_init(struct cost_meter *meter,
                     const pid_t *servers,
                     uint32_t server_count,
                     const char *folder);

/* Begin and end a span, on the client's thread. Both read files: call them beside the load. */
void cost_meter_resume(struct cost_meter *meter);
void cost_meter_stop(struct cost_meter *meter);

/* Return the sums; wire_bytes is left to the caller. `leader` is the leader's place in `servers`,
 * or COST_NO_LEADER. */
struct result_cost cost_meter_result(const struct cost_meter *meter, uint32_t leader);

/* Add the growth from `before` to `after` to `sum`. It becomes unknown if one of them is unknown,
 * or if the count fell, as it does when a server restarts. */
void cost_add_growth(struct cost_count *sum, struct cost_count before, struct cost_count after);

/* Return the time on a CPU clock, and the CPU time of a thread of this process. */
struct cost_count cost_clock_ns(clockid_t clock);
struct cost_count cost_thread_ns(pthread_t thread);

/* The CPU time of a process, without its descendants. */
struct cost_count cost_process_ns(pid_t pid);

#endif

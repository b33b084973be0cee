/* phases.h: the course of a run, which is the same for every system.
 *
 *     half of the warm-up | floor | other half | measured load | floor
 *
 * The first half shows how large the system's writes are, which the floor has to know. The second
 * half warms the system up again. Each load ends when its last record is answered or given up. This
 * module must not know the system: the owner supplies a sender, and hooks around each load.
 */
#ifndef BENCH_RUN_PHASES_H
#define BENCH_RUN_PHASES_H

#include "bench/floor/floor_run.h"
#include "bench/result/cost.h"
#include "bench/run/team.h"

struct phases_config {
    struct driver_config driver;
    struct load_config load;
    uint64_t warmup_ns;
    uint32_t record_bytes;
    struct nic *nic;     /* The client's port to the floor. */
    uint64_t more_bytes; /* Memory that the owner allocates from phases->mem. */
    struct team *team;   /* With which each phase begins; NULL: none. */
    uint32_t group;      /* Its place in the team. */
};

struct phases_system {
    void *context;
    struct sender sender;
    /* These two surround each load. The second returns 0, or an enum fault_code with `fault` set.
     * `measured` is false for a warm-up. */
    void (*before_load)(void *context, uint64_t length_ns, bool measured);
    int (*after_load)(void *context, bool measured, struct fault *fault);
    /* Return the pages of the system's mean write, at least 1. */
    uint32_t (*write_pages)(void *context);
};

/* It begins with all members zero. */
struct phases {
    struct phases_config config;
    struct mem mem;
    struct driver driver;
    struct load load;
    struct port_set ports;   /* config.nic. The owner may add more before phases_run(). */
    struct floor_run floor;  /* The owner gives it nodes before phases_open(). */
    struct cost_meter meter; /* The owner names the servers before phases_run(). */
    struct ticker ticker;
    double began_s; /* Of the measured load, in seconds since 1970. */
};

/* Pin this thread and allocate its memory. Returns 0, or an enum fault_code with `fault` set. The
 * caller calls phases_close() in both cases. */
MUST_USE int
phases_open(struct phases *phases, const struct phases_config *config, struct fault *fault);

/* Seal the memory and run all phases. `replicas` is the thread of the replicas in this process, or
 * 0. Returns as above. */
MUST_USE int phases_run(struct phases *phases,
                        const struct phases_system *system,
                        pid_t replicas,
                        struct fault *fault);

/* Fill in the load and the floor. Their histograms live until phases_close(). Once, at the end. */
void phases_result(struct phases *phases, struct result *result);

void phases_close(struct phases *phases);

#endif

/* driver.h: the client's thread of a run: it runs loads on the real clock.
 *
 * The driver is the host of the load loop (bench/load/load_loop.h). It waits as the idle policy
 * says, and watches for pauses of the machine. It must not know what a load is sent to. One thread.
 */
#ifndef BENCH_LOAD_DRIVER_H
#define BENCH_LOAD_DRIVER_H

#include "bench/load/load_loop.h"
#include "bench/load/ticker.h"
#include "bench/load/watcher.h"
#include "bench/result/pauses.h"
#include "engine/node/idle.h"

struct driver_config {
    enum idle_mode idle;
    int cpu;            /* -1: not pinned. */
    int common_cpu;     /* idle_share_cpu(); -1: none. */
    bool exclusive_cpu; /* poll_loop_cpu_is_own() */
    bool shares_cpu;    /* The replicas of this process are on the same CPU. */
    bool beside_nodes;  /* Processes of the measured system run on this machine. */
    const volatile sig_atomic_t *interrupted;
};

struct driver {
    struct driver_config config;
    struct idle idle;
    struct watcher watcher;
    struct pauses pauses;
    const struct load *load; /* During driver_run(), as the next. */
    struct ticker *ticker;
};

uint64_t driver_memory_bytes(void);
void driver_init(struct driver *driver, struct mem *mem, const struct driver_config *config);

/* Watch this thread and the thread `replicas` (0: none). Returns 0, or -errno with `fault` set.
 * The caller stops driver->watcher. */
MUST_USE int driver_start(struct driver *driver, pid_t replicas, struct fault *fault);

/* Run a load to its last answer. `ticker` may be nullptr. Returns as load_loop_run(). */
MUST_USE int driver_run(struct driver *driver,
                        const struct load_plan *plan,
                        struct ticker *ticker,
                        struct fault *fault);

/* Prepare driver->idle for a loop that waits for this descriptor. */
void driver_wait_for(struct driver *driver, int descriptor);

static inline bool driver_is_interrupted(const struct driver *driver)
{
    return *driver->config.interrupted != 0;
}

#endif

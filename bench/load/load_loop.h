/* load_loop.h: the one loop that sends a load and waits for its answers.
 *
 * The schedule runs from its start to its end without a break. Then the loop sends the records that
 * are still due, for a limited time, and waits until the sender has reported all that it sent.
 *
 * The loop reads no clock: its host waits and returns the time, so tests run it on a virtual one.
 * It must not know the system that it measures.
 */
#ifndef BENCH_LOAD_LOAD_LOOP_H
#define BENCH_LOAD_LOAD_LOOP_H

#include "bench/load/sender.h"

#include <signal.h>

/* The longest waits: between two iterations, and for answers after an interrupt. */
constexpr uint32_t LOAD_LOOP_WAIT_NS = 50'000'000;
constexpr uint32_t LOAD_LOOP_INTERRUPTED_NS = 1'000'000'000;

struct load_plan {
    struct load *load;
    struct sender sender;
    uint64_t length_ns;   /* Of the schedule. */
    uint64_t catch_up_ns; /* For this long after it, the loop still sends records that were due. */
};

struct load_host {
    void *context;
    const volatile sig_atomic_t *interrupted; /* The schedule ends when this becomes true. */
    /* End the iteration that began at `now_ns` and did `work`. Without work, wait until the sender
     * has some, at most until `deadline_ns`. Returns the time of the next iteration. */
    uint64_t (*wait)(void *context, uint64_t now_ns, uint32_t work, uint64_t deadline_ns);
};

/* Run the plan from `*now_ns` on, and finish its load. `*now_ns` becomes the time of the end.
 * Returns 0, or -errno with the sender's fault, which ends the load at once. */
MUST_USE int load_loop_run(const struct load_plan *plan,
                           const struct load_host *host,
                           uint64_t *now_ns,
                           struct fault *fault);

#endif

/* sender.h: what the load loop needs from the client of a system.
 *
 * Every load goes through this interface: to thole, to another system, and to the floor. All
 * systems get the payloads of record_payload_fill(). A sender must not know the schedule or the
 * result. One thread.
 */
#ifndef BENCH_LOAD_SENDER_H
#define BENCH_LOAD_SENDER_H

#include "bench/load/load.h"
#include "engine/base/fault.h"

/* The longest wait for a system that does not answer. */
constexpr uint64_t SENDER_PATIENCE_NS = 10'000'000'000;

struct sender {
    void *context;
    int descriptor; /* Readable whenever poll() has work; -1: there is none. */
    load_send send;
    /* Report what has arrived with load_answered(), and what will not arrive with
     * load_unanswered(), without blocking. Every record gets one of both, unless the sender fails.
     * The loop calls this at least every LOAD_LOOP_WAIT_NS. Returns the work done, or -errno with
     * `fault` set. */
    int (*poll)(void *context, struct load *load, uint64_t now_ns, struct fault *fault);
    /* Return when to call poll() at the latest. nullptr: the sender has no timers. */
    uint64_t (*deadline_ns)(void *context);
    bool is_foreign; /* Another system answers. It must get the CPU time that polling would take. */
};

#endif

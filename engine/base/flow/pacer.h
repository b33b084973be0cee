/* pacer.h: spreads frames evenly over time.
 *
 * A sender that cannot keep its times, such as a program that polls seldom, makes up for them. One
 * pause earns it nothing. Must not know where the rate comes from.
 */
#ifndef ENGINE_BASE_FLOW_PACER_H
#define ENGINE_BASE_FLOW_PACER_H

#include "engine/base/min_max.h"

#include <stdint.h>

struct pacer {
    uint64_t due_ns;    /* The frames so far have used up the rate until then. */
    bool is_waiting;    /* The sender has something to send at due_ns. */
    uint64_t missed_ns; /* By how much the sender has last missed its time, ... */
    uint64_t slack_ns;  /* ... and the lesser of the last two such delays. */
};

static inline struct pacer pacer_begin(void)
{
    return (struct pacer){.missed_ns = UINT64_MAX};
}

/* How many frames are due, if one takes `frame_ns`. Call it only with something to send. */
static inline uint64_t pacer_due_frames(struct pacer *pacer, uint64_t frame_ns, uint64_t now_ns)
{
    if (now_ns < pacer->due_ns) {
        pacer->is_waiting = true;
        return 0;
    }
    const uint64_t missed_ns = now_ns - pacer->due_ns;
    if (pacer->is_waiting) {
        pacer->slack_ns = min_u64(missed_ns, pacer->missed_ns);
        pacer->missed_ns = missed_ns;
        pacer->is_waiting = false;
    }
    pacer->due_ns = now_ns - min_u64(missed_ns, pacer->slack_ns);
    return 1 + (now_ns - pacer->due_ns) / frame_ns;
}

static inline void pacer_charge(struct pacer *pacer, uint64_t cost_ns)
{
    pacer->due_ns += cost_ns;
}

#endif

/* backoff.h: how long a client waits before it repeats anything.
 *
 * The wait follows from the time since the last progress. It begins at what is usual for the
 * exchange, and doubles up to BACKOFF_DOUBLING_NS. Later it is one of BACKOFF_PARTS of that time,
 * which adds little to an election. When an election should be over, it grows with the square of
 * that time up to BACKOFF_MAX_NS, so that a waiting crowd sends little. Jitter takes away up to
 * half of what exceeds the usual wait.
 */
#ifndef ENGINE_BASE_FLOW_BACKOFF_H
#define ENGINE_BASE_FLOW_BACKOFF_H

#include "engine/base/limits.h"

#include <stdint.h>

/* It begins with a seed that differs between clients, and zeros. */
struct backoff {
    uint64_t seed;
    uint64_t since_ns;  /* When the first vain attempt was made; 0: none since the last progress. */
    uint64_t latest_ns; /* When the latest one was made. */
    uint64_t min_ns;    /* The owner may raise all waits to this time, less the jitter. */
};

/* The attempt of `sent_ns` has made no progress. One after a long rest begins a new wait. */
void backoff_fail(struct backoff *backoff, uint64_t sent_ns);

/* When to repeat an attempt of `sent_ns`. The same arguments give the same time. */
uint64_t backoff_due_ns(const struct backoff *backoff, uint64_t sent_ns, uint64_t usual_ns);

/* Both of these. */
uint64_t backoff_next_ns(struct backoff *backoff, uint64_t sent_ns, uint64_t usual_ns);

/* For how long attempts have been in vain at this time. */
static inline uint64_t backoff_waited_ns(const struct backoff *backoff, uint64_t now_ns)
{
    const uint64_t rest_ns = 10ull * BACKOFF_MAX_NS;
    bool waits = backoff->since_ns != 0 && now_ns > backoff->since_ns &&
                 now_ns < backoff->latest_ns + rest_ns;
    return waits ? now_ns - backoff->since_ns : 0;
}

/* A node answers, but has nothing new. The waits grow no further than they double. */
static inline void backoff_stay_short(struct backoff *backoff, uint64_t now_ns)
{
    const uint64_t most_ns = (uint64_t)BACKOFF_PARTS * BACKOFF_DOUBLING_NS;
    if (backoff_waited_ns(backoff, now_ns) > most_ns) {
        backoff->since_ns = now_ns - most_ns;
    }
}

/* There is progress. */
static inline void backoff_end(struct backoff *backoff)
{
    backoff->since_ns = 0;
}

#endif

/* reordering.h: how long to wait for a frame that later ones have overtaken, before it counts as
 * lost. RFC 8985 calls this time the *reordering window*.
 *
 * It is twice the longest recent delay of such a frame, and 0 on a path that keeps the order. The
 * struct begins with all members zero. Must not know how its owner recognizes a late frame.
 */
#ifndef ENGINE_BASE_FLOW_REORDERING_H
#define ENGINE_BASE_FLOW_REORDERING_H

#include "engine/base/flow/round_trip.h"
#include "engine/base/min_max.h"

#include <stdint.h>

/* A late frame that arrives in the same poll shows no delay, so it counts as this window. */
constexpr uint32_t REORDERING_MIN_NS = 20000;
/* The round trip limits the window, because a repair would arrive by then. But the receive queues
 * of a host can reorder frames by this much, also on the shortest path. */
constexpr uint32_t REORDERING_HOST_NS = 1'000'000;
/* Without late frames the window halves in this time, so it outlasts the pauses of a light load. */
constexpr uint32_t REORDERING_HALF_LIFE_NS = 500'000'000;

struct reordering {
    uint64_t peak_ns;   /* The window when it was last raised, ... */
    uint64_t raised_ns; /* ... which was at this time. */
};

static inline uint64_t reordering_window_ns(const struct reordering *reordering, uint64_t now_ns)
{
    uint64_t halvings = (now_ns - reordering->raised_ns) / REORDERING_HALF_LIFE_NS;
    uint64_t window_ns = reordering->peak_ns >> min_u64(halvings, 63);
    return window_ns < REORDERING_MIN_NS / 2 ? 0 : window_ns;
}

/* A frame has arrived that was overtaken at `overtaken_ns` or before. */
static inline void reordering_add(struct reordering *reordering,
                                  uint64_t overtaken_ns,
                                  const struct round_trip *trip,
                                  uint64_t now_ns)
{
    uint64_t window_ns = min_u64(max_u64(2 * (now_ns - overtaken_ns), REORDERING_MIN_NS),
                                 max_u64(trip->smoothed_ns, REORDERING_HOST_NS));
    if (window_ns >= reordering_window_ns(reordering, now_ns)) {
        *reordering = (struct reordering){window_ns, now_ns};
    }
}

#endif

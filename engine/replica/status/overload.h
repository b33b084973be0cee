/* overload.h: whether a node gets more work than it can do.
 *
 * An interval is *strained* if the node shed work in it, or its port lost many frames. An overload
 * begins when half of the recent intervals were strained, and ends below a third. A pause of any
 * length strains only one. Pure: counters and the time come in.
 */
#ifndef ENGINE_REPLICA_STATUS_OVERLOAD_H
#define ENGINE_REPLICA_STATUS_OVERLOAD_H

#include <stdint.h>

constexpr uint32_t OVERLOAD_INTERVAL_NS = 250'000'000;
constexpr uint32_t OVERLOAD_INTERVALS = 12;

/* Counted since the start. */
struct overload_counts {
    uint64_t shed;     /* Refusals for lack of capacity, and backlogs that lasted. */
    uint64_t lost;     /* Frames for which the port had no room. */
    uint64_t received; /* Frames. */
};

/* All zero at first. */
struct overload {
    uint64_t due_ns;               /* The end of the current interval. */
    struct overload_counts counts; /* At its beginning. */
    uint32_t strained;             /* Bit 0 is the latest interval that has ended. */
    bool holds;
};

/* End the current interval, at `due_ns` or later. */
void overload_step(struct overload *overload, uint64_t now_ns, struct overload_counts counts);

#endif

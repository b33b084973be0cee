/* cpu_ownership.h: whether a pinned poll loop really has its CPU for itself.
 *
 * A process cannot know at start whether another node or a client is pinned to the same CPU, or
 * where the disk's interrupts will go later. So a loop that spins checks regularly whether another
 * thread has run. If so, it yields until the next check. If that goes on, it gives up ownership for
 * a while, and behaves like a loop that is not pinned.
 *
 * Pure: counts and times come in, answers go out. It begins with all members zero.
 */
#ifndef ENGINE_NODE_CPU_OWNERSHIP_H
#define ENGINE_NODE_CPU_OWNERSHIP_H

#include <stdint.h>

/* If this many checks in a row find another thread, the loop gives up ownership for this time. */
constexpr uint32_t CPU_OWNERSHIP_CHECKS = 8;
constexpr uint32_t CPU_OWNERSHIP_LOST_NS = 1'000'000'000;

struct cpu_ownership {
    uint64_t preemptions;     /* At the last check. */
    uint64_t contested_count; /* Checks in a row that found another thread. */
    uint64_t lost_until_ns;
};

/* `preemptions` is how often the loop has lost its CPU to another thread so far. */
static inline void
cpu_ownership_check(struct cpu_ownership *ownership, uint64_t now_ns, uint64_t preemptions)
{
    ownership->contested_count =
        preemptions == ownership->preemptions ? 0 : ownership->contested_count + 1;
    ownership->preemptions = preemptions;
    if (ownership->contested_count > 0 && ownership->contested_count % CPU_OWNERSHIP_CHECKS == 0) {
        ownership->lost_until_ns = now_ns + CPU_OWNERSHIP_LOST_NS;
    }
}

static inline bool cpu_ownership_holds(const struct cpu_ownership *ownership, uint64_t now_ns)
{
    return now_ns >= ownership->lost_until_ns;
}

/* Whether the last check found another thread. */
static inline bool cpu_ownership_is_contested(const struct cpu_ownership *ownership)
{
    return ownership->contested_count > 0;
}

#endif

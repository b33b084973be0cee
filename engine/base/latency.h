/* latency.h: a small histogram of times, which a node can always keep and report.
 *
 * Each power of two has eight buckets, so a bucket is at most 12.5 % wide, and at least 16 ns. The
 * last one also counts all times above 17 s. The counts only grow, so the difference of two copies
 * is the histogram of the time between them. histogram.h is exact, but a hundred times as large.
 */
#ifndef ENGINE_BASE_LATENCY_H
#define ENGINE_BASE_LATENCY_H

#include <stdint.h>

constexpr uint32_t LATENCY_BUCKETS = 224;
constexpr uint32_t LATENCY_UNIT_BITS = 4;
constexpr uint32_t LATENCY_STEP_BITS = 3;
constexpr uint32_t LATENCY_STEPS = 1u << LATENCY_STEP_BITS;

struct latency {
    uint64_t sum_ns;
    uint64_t counts[LATENCY_BUCKETS];
};

static inline uint32_t latency_bucket(uint64_t time_ns)
{
    uint64_t units = time_ns >> LATENCY_UNIT_BITS;
    uint32_t shift = 63u - LATENCY_STEP_BITS - (uint32_t)__builtin_clzll(units | LATENCY_STEPS);
    uint32_t bucket = shift * LATENCY_STEPS + (uint32_t)(units >> shift);
    return bucket < LATENCY_BUCKETS ? bucket : LATENCY_BUCKETS - 1;
}

/* The shortest time of a bucket. LATENCY_BUCKETS gives the end of the last one. */
static inline uint64_t latency_bucket_ns(uint32_t bucket)
{
    uint32_t shift = bucket < LATENCY_STEPS ? 0 : bucket / LATENCY_STEPS - 1;
    return (uint64_t)(bucket - shift * LATENCY_STEPS) << shift << LATENCY_UNIT_BITS;
}

static inline void latency_record(struct latency *latency, uint64_t time_ns)
{
    latency->sum_ns += time_ns;
    latency->counts[latency_bucket(time_ns)]++;
}

#endif

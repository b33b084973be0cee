/* mean.h: the moving mean of the commit gate's times. */
#ifndef ENGINE_REPLICA_REQUESTS_MEAN_H
#define ENGINE_REPLICA_REQUESTS_MEAN_H

#include "engine/base/min_max.h"

constexpr uint32_t MEAN_PARTS = 16; /* The weight of a sample in a mean is 1/MEAN_PARTS. */

/* A sample counts as at most twice the mean, or one stall would excuse the waits that follow. A
 * mean of 0 has no sample yet. */
static inline uint64_t mean_with(uint64_t mean_ns, uint64_t sample_ns)
{
    return mean_ns == 0
               ? sample_ns
               : mean_ns - mean_ns / MEAN_PARTS + min_u64(sample_ns, 2 * mean_ns) / MEAN_PARTS;
}

#endif

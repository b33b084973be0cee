/* clock.h: the clocks. A poll loop reads the monotonic one once in each iteration, in one place. */
#ifndef ENGINE_BASE_CLOCK_H
#define ENGINE_BASE_CLOCK_H

#include "engine/base/assert.h"
#include "engine/base/min_max.h"
#include "engine/base/time/units.h"

#include <stdint.h>
#include <time.h>

/* CLOCK_MONOTONIC in nanoseconds. */
static inline uint64_t clock_now_ns(void)
{
    struct timespec now;
    int result = clock_gettime(CLOCK_MONOTONIC, &now);
    ASSERT(result == 0);
    return (uint64_t)now.tv_sec * NS_PER_SEC + (uint64_t)now.tv_nsec;
}

/* CLOCK_REALTIME in nanoseconds. */
static inline uint64_t clock_wall_ns(void)
{
    struct timespec now;
    int result = clock_gettime(CLOCK_REALTIME, &now);
    ASSERT(result == 0);
    return (uint64_t)now.tv_sec * NS_PER_SEC + (uint64_t)now.tv_nsec;
}

/* The wall clock minus the monotonic clock. A pause between the two reads lowers the difference, so
 * the higher of two attempts counts. */
static inline int64_t clock_wall_offset_ns(void)
{
    int64_t highest_ns = INT64_MIN;
    for (uint32_t i = 0; i < 2; i++) {
        uint64_t wall_ns = clock_wall_ns();
        int64_t offset_ns = (int64_t)(wall_ns - clock_now_ns());
        highest_ns = max_i64(offset_ns, highest_ns);
    }
    return highest_ns;
}

/* Sleep at least this long, whatever signals arrive. Async-signal-safe. */
static inline void clock_sleep_ns(uint64_t ns)
{
    struct timespec time = {.tv_sec = (time_t)(ns / NS_PER_SEC),
                            .tv_nsec = (long)(ns % NS_PER_SEC)};
    while (nanosleep(&time, &time) != 0) {
    }
}

#endif

/* intervals.h: the course of a load: answers and pauses in equal intervals of its time.
 *
 * Each interval has its own counters, so the sender only increments one of them for a record.
 * Nothing is copied, scanned or compressed before the run ends. A record belongs to the interval in
 * which it was answered. What happens while the load's clock stands belongs to the interval in
 * which it stopped. All times are in load time, as in bench/load.h.
 */
#ifndef BENCH_INTERVALS_H
#define BENCH_INTERVALS_H

#include "engine/base/histogram.h"
#include "engine/base/mem.h"

#include <stdint.h>

#define INTERVALS_MAX 120u

struct interval {
    uint64_t acked;
    uint64_t max_ns;
    uint64_t pause_count; /* Pauses that began here. */
    uint64_t pause_ns;
    /* Responses, as in struct histogram. 32 bits halve the memory, and are enough: a counter covers
     * a thousandth of its value, for a hundredth of the run. */
    uint32_t counters[HISTOGRAM_COUNTERS];
};

struct intervals {
    struct interval *slots;
    uint32_t slot_count; /* 0: no intervals are kept. */
    uint64_t length_ns;
    uint64_t begin_ns; /* Of the first interval. */
    uint64_t end_ns;   /* When the clock stopped; UINT64_MAX while it runs. */
};

/* Return the length of an interval in a load of this duration: the shortest of 1, 2 or 5 times a
 * power of ten, from 1 us on, with which INTERVALS_MAX are enough. */
uint64_t intervals_length_ns(uint64_t duration_ns);

/* With a duration of 0 no intervals are kept. */
uint64_t intervals_memory_bytes(uint64_t duration_ns);
void intervals_init(struct intervals *intervals, struct mem *mem, uint64_t duration_ns);

/* Forget everything. The first interval begins at `time_ns`. */
void intervals_restart(struct intervals *intervals, uint64_t time_ns);

/* Return the interval of this time, or NULL if none are kept. The last one has no end. */
struct interval *intervals_at(const struct intervals *intervals, uint64_t time_ns);

static inline void interval_record(struct interval *interval, uint64_t response_ns)
{
    interval->counters[histogram_counter(response_ns)]++;
    interval->acked++;
    interval->max_ns = response_ns > interval->max_ns ? response_ns : interval->max_ns;
}

/* Divide paused time among the intervals that it overlaps. `count` is 0 if it only prolongs a pause
 * that was added before, otherwise 1. */
void intervals_add_pause(struct intervals *intervals,
                         uint64_t begin_ns,
                         uint64_t end_ns,
                         uint32_t count);

/* The rest is for a load whose clock has stopped. Return how many intervals it has begun. */
uint32_t intervals_count(const struct intervals *intervals);

/* Return how long an interval lasted. The last one ends with the load. */
uint64_t intervals_lasted_ns(const struct intervals *intervals, uint32_t number);

void interval_histogram(const struct interval *interval, struct histogram *response);

#endif

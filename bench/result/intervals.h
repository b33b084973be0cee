/* intervals.h: the course of a load: answers and pauses in equal intervals of time.
 *
 * Each interval has its own counters, so the sender only increments one of them for a record.
 * Nothing is copied, scanned or compressed before the run ends. A record belongs to the interval in
 * which it was answered or given up, so the intervals go on after the schedule has ended.
 */
#ifndef BENCH_RESULT_INTERVALS_H
#define BENCH_RESULT_INTERVALS_H

#include "engine/base/assert.h"
#include "engine/base/histogram.h"
#include "engine/base/mem.h"

#include <stdint.h>
#include <stdio.h>

constexpr uint32_t INTERVALS_MAX = 120;       /* Of the schedule. */
constexpr uint32_t INTERVALS_SLOTS_MAX = 144; /* With those after it. The last one has no end. */

struct interval_counts {
    uint64_t acked;
    uint64_t refused;
    uint64_t unanswered; /* Given up, whether they were sent or not. */
};

struct interval {
    struct interval_counts counts;
    uint64_t max_ns;
    uint64_t pause_count; /* Pauses that began here. */
    uint64_t pause_ns;
    /* Responses, as in struct histogram. 32 bits halve the memory, and are enough: a counter covers
     * a thousandth of its value, for a hundredth of the run. */
    uint32_t counters[HISTOGRAM_COUNTERS];
};

struct intervals {
    struct interval *slots; /* nullptr: no intervals are kept. */
    uint32_t count;         /* Of the slots that may be used; after intervals_finish(), that are. */
    uint64_t length_ns;
    uint64_t begin_ns; /* Of the first interval. */
    uint64_t end_ns;   /* Of the last one, after intervals_finish(). */
};

/* Return the length of an interval in a load of this duration: the shortest of 1, 2 or 5 times a
 * power of ten, from 1 us on, with which INTERVALS_MAX are enough. */
uint64_t intervals_length_ns(uint64_t duration_ns);

/* With a duration of 0 no intervals are kept. */
uint64_t intervals_memory_bytes(uint64_t duration_ns);
void intervals_init(struct intervals *intervals, struct mem *mem, uint64_t duration_ns);

/* Forget everything. The first interval begins at `now_ns`. */
void intervals_restart(struct intervals *intervals, uint64_t now_ns);

/* Every record that is acknowledged or unanswered has a response. */
void intervals_add_counts(struct intervals *intervals,
                          uint64_t now_ns,
                          struct interval_counts counts);
void intervals_add_responses(struct intervals *intervals,
                             uint64_t now_ns,
                             uint64_t response_ns,
                             uint32_t count);

/* Divide paused time among the intervals that it overlaps. `count` is 0 if it only prolongs a pause
 * that was added before, otherwise 1. */
void intervals_add_pause(struct intervals *intervals,
                         uint64_t begin_ns,
                         uint64_t end_ns,
                         uint32_t count);

/* End the last interval. If it has less than half of the usual length, it becomes part of the one
 * before it, because the rate of so short a time says little. */
void intervals_finish(struct intervals *intervals, uint64_t now_ns);

/* After intervals_finish(): return how long an interval lasted. */
uint64_t intervals_lasted_ns(const struct intervals *intervals, uint32_t number);

/* After intervals_finish(): whether the system has answered only with refusals for the last tenth
 * of the time, as one does whose storage is full. `intervals` may be nullptr. */
bool intervals_end_refusing(const struct intervals *intervals);

void interval_histogram(const struct interval *interval, struct histogram *response);

/* ---- hlog.c ---- */

/* `began_s` is when the load began, in seconds since 1970. Returns false if there is no memory. The
 * caller checks `out` for errors. */
MUST_USE bool hlog_write(const struct intervals *intervals, double began_s, FILE *out);

#endif

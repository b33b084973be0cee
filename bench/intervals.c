/* intervals.c: see intervals.h. */
#include "bench/intervals.h"

#include "engine/base/assert.h"
#include "engine/base/limits.h"

#include <string.h>

#define LENGTH_MIN_NS 1000u

/* Return how many intervals of this length it takes to cover `duration_ns`. */
static uint64_t count_for(uint64_t duration_ns, uint64_t length_ns)
{
    return duration_ns / length_ns + (duration_ns % length_ns != 0);
}

uint64_t intervals_length_ns(uint64_t duration_ns)
{
    static const uint64_t steps[] = {1, 2, 5};
    for (uint64_t power_ns = LENGTH_MIN_NS;; power_ns *= 10) {
        for (uint32_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
            if (count_for(duration_ns, steps[i] * power_ns) <= INTERVALS_MAX) {
                return steps[i] * power_ns;
            }
        }
    }
}

/* All slots are taken, so that the memory of a run does not depend on its duration. */
uint64_t intervals_memory_bytes(uint64_t duration_ns)
{
    return duration_ns > 0 ? INTERVALS_MAX * sizeof(struct interval) + PAGE_BYTES : 0;
}

void intervals_init(struct intervals *intervals, struct mem *mem, uint64_t duration_ns)
{
    *intervals = (struct intervals){.length_ns = intervals_length_ns(duration_ns)};
    intervals->slot_count = (uint32_t)count_for(duration_ns, intervals->length_ns);
    if (duration_ns > 0) {
        intervals->slots =
            mem_alloc(mem, "load: intervals", INTERVALS_MAX, sizeof(struct interval), 64);
    }
}

void intervals_restart(struct intervals *intervals, uint64_t time_ns)
{
    for (uint32_t i = 0; i < intervals->slot_count; i++) {
        struct interval *interval = &intervals->slots[i];
        if (interval->acked > 0 || interval->pause_ns > 0) {
            memset(interval, 0, sizeof(*interval));
        }
    }
    intervals->begin_ns = time_ns;
}

static uint32_t number_at(const struct intervals *intervals, uint64_t time_ns)
{
    ASSERT(intervals->slot_count > 0);
    if (time_ns >= intervals->end_ns) {
        time_ns = intervals->end_ns > 0 ? intervals->end_ns - 1 : 0;
    }
    uint64_t since_ns = time_ns > intervals->begin_ns ? time_ns - intervals->begin_ns : 0;
    uint64_t number = since_ns / intervals->length_ns;
    return number < intervals->slot_count ? (uint32_t)number : intervals->slot_count - 1;
}

struct interval *intervals_at(const struct intervals *intervals, uint64_t time_ns)
{
    return intervals->slot_count > 0 ? &intervals->slots[number_at(intervals, time_ns)] : NULL;
}

void intervals_add_pause(struct intervals *intervals,
                         uint64_t begin_ns,
                         uint64_t end_ns,
                         uint32_t count)
{
    ASSERT(begin_ns <= end_ns);
    if (intervals->slot_count == 0 || begin_ns == end_ns) {
        return;
    }
    uint32_t first = number_at(intervals, begin_ns);
    uint32_t last = number_at(intervals, end_ns - 1);
    intervals->slots[first].pause_count += count;
    for (uint32_t i = first; i <= last; i++) {
        uint64_t until_ns =
            i < last ? intervals->begin_ns + (i + 1) * intervals->length_ns : end_ns;
        intervals->slots[i].pause_ns += until_ns - begin_ns;
        begin_ns = until_ns;
    }
}

uint32_t intervals_count(const struct intervals *intervals)
{
    ASSERT(intervals->end_ns != UINT64_MAX);
    bool any = intervals->slot_count > 0 && intervals->end_ns > intervals->begin_ns;
    return any ? number_at(intervals, intervals->end_ns) + 1 : 0;
}

uint64_t intervals_lasted_ns(const struct intervals *intervals, uint32_t number)
{
    uint32_t count = intervals_count(intervals);
    ASSERT(number < count);
    uint64_t begin_ns = intervals->begin_ns + number * intervals->length_ns;
    return number + 1 < count ? intervals->length_ns : intervals->end_ns - begin_ns;
}

void interval_histogram(const struct interval *interval, struct histogram *response)
{
    response->count = interval->acked;
    response->max = interval->max_ns;
    for (uint32_t i = 0; i < HISTOGRAM_COUNTERS; i++) {
        response->counters[i] = interval->counters[i];
    }
}

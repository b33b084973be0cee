/* intervals.c: see intervals.h. */
#include "bench/result/intervals.h"

#include "engine/base/assert.h"
#include "engine/base/limits.h"
#include "engine/base/min_max.h"

#include <string.h>

constexpr uint32_t LENGTH_MIN_NS = 1000;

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
    return duration_ns > 0 ? INTERVALS_SLOTS_MAX * sizeof(struct interval) + PAGE_BYTES : 0;
}

void intervals_init(struct intervals *intervals, struct mem *mem, uint64_t duration_ns)
{
    *intervals = (struct intervals){.length_ns = intervals_length_ns(duration_ns)};
    if (duration_ns > 0) {
        intervals->slots =
            mem_alloc(mem, "load: intervals", INTERVALS_SLOTS_MAX, sizeof(struct interval), 64);
    }
}

void intervals_restart(struct intervals *intervals, uint64_t now_ns)
{
    intervals->count = intervals->slots != nullptr ? INTERVALS_SLOTS_MAX : 0;
    intervals->begin_ns = now_ns;
    for (uint32_t i = 0; i < intervals->count; i++) {
        struct interval *interval = &intervals->slots[i];
        const struct interval_counts *counts = &interval->counts;
        if (counts->acked + counts->refused + counts->unanswered + interval->pause_ns > 0) {
            memset(interval, 0, sizeof(*interval));
        }
    }
}

static uint32_t number_at(const struct intervals *intervals, uint64_t time_ns)
{
    ASSERT(intervals->count > 0);
    uint64_t since_ns = time_ns > intervals->begin_ns ? time_ns - intervals->begin_ns : 0;
    uint64_t number = since_ns / intervals->length_ns;
    return number < intervals->count ? (uint32_t)number : intervals->count - 1;
}

static void add_counts(struct interval *interval, struct interval_counts counts)
{
    interval->counts.acked += counts.acked;
    interval->counts.refused += counts.refused;
    interval->counts.unanswered += counts.unanswered;
}

void intervals_add_counts(struct intervals *intervals,
                          uint64_t now_ns,
                          struct interval_counts counts)
{
    if (intervals->count > 0) {
        add_counts(&intervals->slots[number_at(intervals, now_ns)], counts);
    }
}

void intervals_add_responses(struct intervals *intervals,
                             uint64_t now_ns,
                             uint64_t response_ns,
                             uint32_t count)
{
    if (intervals->count > 0) {
        struct interval *interval = &intervals->slots[number_at(intervals, now_ns)];
        interval->counters[histogram_counter(response_ns)] += count;
        interval->max_ns = max_u64(response_ns, interval->max_ns);
    }
}

void intervals_add_pause(struct intervals *intervals,
                         uint64_t begin_ns,
                         uint64_t end_ns,
                         uint32_t count)
{
    ASSERT(begin_ns <= end_ns);
    if (intervals->count == 0 || begin_ns == end_ns) {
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

static void merge(struct interval *to, struct interval *from)
{
    add_counts(to, from->counts);
    to->max_ns = max_u64(from->max_ns, to->max_ns);
    to->pause_count += from->pause_count;
    to->pause_ns += from->pause_ns;
    for (uint32_t i = 0; i < HISTOGRAM_COUNTERS; i++) {
        to->counters[i] += from->counters[i];
    }
    memset(from, 0, sizeof(*from));
}

void intervals_finish(struct intervals *intervals, uint64_t now_ns)
{
    intervals->end_ns = now_ns;
    if (intervals->count == 0 || now_ns == intervals->begin_ns) {
        intervals->count = 0;
        return;
    }
    uint32_t last = number_at(intervals, now_ns);
    intervals->count = last + 1;
    if (last > 0 && 2 * intervals_lasted_ns(intervals, last) < intervals->length_ns) {
        merge(&intervals->slots[last - 1], &intervals->slots[last]);
        intervals->count = last;
    }
}

uint64_t intervals_lasted_ns(const struct intervals *intervals, uint32_t number)
{
    ASSERT(number < intervals->count);
    uint64_t begin_ns = intervals->begin_ns + number * intervals->length_ns;
    return number + 1 < intervals->count ? intervals->length_ns : intervals->end_ns - begin_ns;
}

bool intervals_end_refusing(const struct intervals *intervals)
{
    bool has_refused = false;
    for (uint32_t i = intervals != nullptr ? intervals->count : 0; i-- > 0;) {
        const struct interval_counts *counts = &intervals->slots[i].counts;
        if (counts->acked > 0) {
            return false;
        }
        if (counts->refused > 0 && 10 * (intervals->count - i) > intervals->count) {
            return true;
        }
        has_refused |= counts->refused > 0;
    }
    return has_refused;
}

void interval_histogram(const struct interval *interval, struct histogram *response)
{
    response->count = interval->counts.acked + interval->counts.unanswered;
    response->max = interval->max_ns;
    for (uint32_t i = 0; i < HISTOGRAM_COUNTERS; i++) {
        response->counters[i] = interval->counters[i];
    }
}

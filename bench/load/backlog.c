/* backlog.c: see backlog.h. */
#include "bench/load/backlog.h"

#include "engine/base/min_max.h"

#include <math.h>

/* Without its largest step, the rise must exceed all of these. The share finds a rate that is half
 * a percent above the capacity. The other two keep the noise of short or sparse runs out. */
constexpr double RISE_SHARE_MIN = 0.004; /* Of the schedule's length. */
constexpr double RISE_MIN_NS = 2000000.0;
constexpr double RISE_RECORDS_MIN = 4.0; /* Mean gaps between two records. */

/* A rise of RISE_MIN_NS is enough if it lasted this many parts in a row, up to the last. */
constexpr uint32_t STEADY_PARTS = 10;

/* The waiting records must grow in each of the last periods, by this share of those that were due.
 */
constexpr uint32_t QUEUE_PERIODS = 3;
constexpr uint32_t QUEUE_PERIOD_PARTS = 3;
constexpr double QUEUE_SHARE_MIN = 0.05;

void backlog_begin(struct backlog *backlog, uint64_t now_ns, uint64_t length_ns)
{
    *backlog = (struct backlog){.begin_ns = now_ns, .sample_ns = length_ns / BACKLOG_SAMPLES};
    backlog->sample_ns += length_ns % BACKLOG_SAMPLES != 0 || length_ns == 0;
    for (uint32_t i = 0; i < BACKLOG_PARTS; i++) {
        backlog->shortest_ns[i] = UINT64_MAX;
    }
}

void backlog_record(struct backlog *backlog, uint64_t due_ns, uint64_t answered_ns, uint32_t count)
{
    uint64_t due = (due_ns - backlog->begin_ns) / backlog->sample_ns;
    uint64_t answered = (answered_ns - backlog->begin_ns) / backlog->sample_ns;
    if (due >= BACKLOG_SAMPLES) {
        return;
    }
    uint64_t *shortest_ns = &backlog->shortest_ns[due / BACKLOG_PART_SAMPLES];
    *shortest_ns = min_u64(answered_ns - due_ns, *shortest_ns);
    backlog->changes[due] += count;
    if (answered < BACKLOG_SAMPLES) {
        backlog->changes[answered] -= count;
    }
}

static bool responses_rise(const struct backlog *backlog, double rate_per_s)
{
    uint64_t lowest_ns = UINT64_MAX;
    uint64_t last_ns = UINT64_MAX;
    uint64_t step_max_ns = 0; /* Since the lowest part. */
    uint32_t rising_parts = 0;
    for (uint32_t i = 0; i < BACKLOG_PARTS; i++) {
        uint64_t shortest_ns = backlog->shortest_ns[i];
        if (shortest_ns == UINT64_MAX) {
            continue;
        }
        if (shortest_ns <= lowest_ns) {
            lowest_ns = shortest_ns;
            step_max_ns = 0;
        } else if (shortest_ns > last_ns + step_max_ns) {
            step_max_ns = shortest_ns - last_ns;
        }
        rising_parts = shortest_ns > last_ns ? rising_parts + 1 : 0;
        last_ns = shortest_ns;
    }
    uint64_t rise_ns = last_ns - lowest_ns;
    double noise_ns = fmax(RISE_SHARE_MIN * BACKLOG_SAMPLES * (double)backlog->sample_ns,
                           fmax(RISE_MIN_NS, RISE_RECORDS_MIN * 1e9 / rate_per_s));
    noise_ns = rising_parts >= STEADY_PARTS ? RISE_MIN_NS : noise_ns;
    return (double)rise_ns - (double)step_max_ns > noise_ns;
}

static bool queue_rises(const struct backlog *backlog, double rate_per_s)
{
    int64_t fewest[BACKLOG_PARTS] = {0};
    int64_t waiting = 0;
    for (uint32_t i = 0; i < BACKLOG_SAMPLES; i++) {
        int64_t *part = &fewest[i / BACKLOG_PART_SAMPLES];
        waiting += backlog->changes[i];
        *part = i % BACKLOG_PART_SAMPLES == 0 || waiting < *part ? waiting : *part;
    }
    double period_s = QUEUE_PERIOD_PARTS * BACKLOG_PART_SAMPLES * (double)backlog->sample_ns / 1e9;
    double noise = fmax(QUEUE_SHARE_MIN * rate_per_s * period_s, RISE_RECORDS_MIN);
    for (uint32_t period = 0; period < QUEUE_PERIODS; period++) {
        uint32_t last = BACKLOG_PARTS - 1 - period * QUEUE_PERIOD_PARTS;
        if ((double)(fewest[last] - fewest[last - QUEUE_PERIOD_PARTS]) <= noise) {
            return false;
        }
    }
    return true;
}

bool backlog_grows(const struct backlog *backlog, double rate_per_s)
{
    return responses_rise(backlog, rate_per_s) || queue_rises(backlog, rate_per_s);
}

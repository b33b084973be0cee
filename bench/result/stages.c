/* stages.c: see stages.h. */
#include "bench/result/stages.h"

#include "bench/result/result.h"
#include "engine/base/min_max.h"
#include "engine/base/text/units.h"

#include <math.h>
#include <stdlib.h>

constexpr uint32_t HOLDS_RATIO = 4; /* To the median. Only a longer stage holds up later records. */
constexpr uint32_t STEP_PARTS = 256; /* A step through a histogram is this part of its value. */

/* The percentile of a usual time. A long stall reaches the median. */
constexpr double USUAL_AT = 10.0;
constexpr double TAIL_RATIO = 3.0; /* Of the p99 to the usual time. */
/* Of the tail, that a stage must have. A queue prolongs a stall. */
constexpr double TAIL_SHARE_MIN = 0.33;

constexpr uint32_t STALL_RATIO = 10; /* To the median write. */
constexpr uint32_t STALL_MIN_NS = 5'000'000;
constexpr uint32_t CROWDED_NS = 20'000'000; /* A shorter pause is most likely a wait for a CPU. */
constexpr double STALL_SHARE_MIN = 0.005;   /* Of the records, that long writes must have met. */

const char *const stages_titles[STAGE_COUNT] = {
    [STAGE_RECEIVE] = "received -> sealed",
    [STAGE_SUBMIT] = "sealed -> submitted",
    [STAGE_LOCAL_DURABLE] = "submitted -> durable",
    [STAGE_FOLLOWER_DURABLE] = "submitted -> first ack",
    [STAGE_QUORUM] = "submitted -> committed",
    [STAGE_REPLY] = "committed -> reply sent",
};

const char *const stages_stall_names[] = {
    [STAGES_DISK] = "a stall of the disk",
    [STAGES_DISK_OR_NODE] = "a stall of a disk or of its node",
};

/* ---- By records. ---- */

static uint64_t count_above(const struct histogram *h, uint64_t time_ns)
{
    uint64_t count = 0;
    for (uint32_t i = histogram_counter(time_ns) + 1; i < HISTOGRAM_COUNTERS; i++) {
        count += h->counters[i];
    }
    return count;
}

/* Return the sum of what the times of `h` last beyond `from_ns`. Unless `waits` is nullptr, it gets
 * `per_ns` arrivals for each of these nanoseconds, each with the wait that remains for it. */
static double
time_above_ns(const struct histogram *h, uint64_t from_ns, double per_ns, struct histogram *waits)
{
    const uint64_t max_ns = min_u64(h->max, HISTOGRAM_VALUE_MAX);
    uint64_t above = count_above(h, from_ns);
    uint32_t counter = histogram_counter(from_ns);
    uint64_t added = 0;
    double sum_ns = 0;
    for (uint64_t wait_ns = from_ns; wait_ns < max_ns;) {
        uint64_t step_ns = min_u64(wait_ns / STEP_PARTS + 1, max_ns - wait_ns);
        sum_ns += (double)above * (double)step_ns;
        uint64_t due = (uint64_t)llround(sum_ns * per_ns);
        if (waits != nullptr && due > added) {
            histogram_record_many(waits, wait_ns, due - added);
            added = due;
        }
        for (wait_ns += step_ns; counter < histogram_counter(wait_ns);) {
            above -= h->counters[++counter];
        }
    }
    return sum_ns;
}

/* Each long entry stands for the entries that the leader would have made meanwhile. But several
 * entries meet the same stall, and a slow disk of a minority delays no record. So the estimate is
 * scaled down until no more records have half of the longest time than the client has seen. */
static void add_waits(const struct histogram *entries,
                      const struct histogram *seen,
                      double load_s,
                      struct histogram *by_records)
{
    uint64_t holds_ns = HOLDS_RATIO * histogram_percentile(entries, 50);
    uint64_t half_ns = max_u64(entries->max / 2, holds_ns);
    double per_ns = (double)entries->count / (load_s * 1e9);
    double share = (double)count_above(seen, half_ns) / (double)seen->count;
    double missing = share * (double)entries->count - (double)count_above(entries, half_ns);
    double gained = per_ns * (time_above_ns(entries, half_ns, 0, nullptr) -
                              share * time_above_ns(entries, holds_ns, 0, nullptr));
    if (missing > 0) {
        (void)time_above_ns(entries, holds_ns,
                            gained > missing ? per_ns * missing / gained : per_ns, by_records);
    }
}

/* Raise the count, and keep the shares. */
static void scale_up(struct histogram *h, uint64_t count)
{
    double factor = (double)count / (double)h->count;
    uint64_t below = 0;
    h->count = 0;
    for (uint32_t i = 0; i < HISTOGRAM_COUNTERS; i++) {
        below += h->counters[i];
        h->counters[i] = (uint64_t)llround((double)below * factor) - h->count;
        h->count += h->counters[i];
    }
}

void stages_by_records(const struct result *result,
                       enum replica_stage stage,
                       struct histogram *by_records)
{
    const struct histogram *entries = &result->stages[stage];
    const struct histogram *seen =
        result_is_early(result) ? result->until_durable : result->response;
    *by_records = *entries;
    if (result->config.closed || result->load_s <= 0 || seen->count == 0 || entries->count == 0) {
        return;
    }
    add_waits(entries, seen, result->load_s, by_records);
    if (by_records->count < seen->count) {
        scale_up(by_records, seen->count);
    }
}

/* ---- The tail. ---- */

static double excess_ns(const struct histogram *tail, const struct histogram *usual)
{
    return (double)histogram_percentile(tail, 99) - (double)histogram_percentile(usual, USUAL_AT);
}

/* Entries wait in the earlier stages while the commits before them are late. So the commit comes
 * first, and an earlier stage is the cause only if the later ones are not. */
static void find_stage(const struct result *result, struct stages_tail *tail)
{
    static const enum replica_stage order[] = {STAGE_QUORUM, STAGE_SUBMIT, STAGE_REPLY,
                                               STAGE_RECEIVE};
    struct histogram *by_records = malloc(sizeof *by_records);
    ASSERT(by_records != nullptr);
    double response_ns = excess_ns(result->response, result->response);
    tail->stage = STAGE_COUNT;
    for (size_t i = 0; i < sizeof order / sizeof order[0] && tail->stage == STAGE_COUNT; i++) {
        stages_by_records(result, order[i], by_records);
        double stage_ns = excess_ns(by_records, &result->stages[order[i]]);
        /* Most early answers do not wait for the commit. */
        bool is_awaited = !result_is_early(result) || response_ns >= TAIL_SHARE_MIN * stage_ns;
        if (stage_ns >= TAIL_SHARE_MIN * response_ns && is_awaited) {
            tail->stage = order[i];
            tail->stage_ns = histogram_percentile(by_records, 99);
        }
    }
    free(by_records);
}

static bool has_node_paused(const struct result *result, uint64_t for_ns)
{
    const struct result_nodes *nodes = &result->nodes;
    bool has_paused = result->in_process && result->pauses.longest_ns >= for_ns;
    for (uint32_t i = 0; i < nodes->count; i++) {
        has_paused |= nodes->list[i].counts[NODE_PAUSE_NS].value >= for_ns;
    }
    return has_paused;
}

/* Copy the writes that can have held up this stage. A much longer one was that of a minority. The
 * kernel can also block a write in the call that submits it. */
static void select_writes(const struct result *result,
                          const struct histogram *writes,
                          enum replica_stage stage,
                          struct histogram *selected)
{
    const struct histogram *entries = &result->stages[stage];
    *selected = stage == STAGE_SUBMIT && entries->max > 2 * writes->max ? *entries : *writes;
    for (uint32_t i = histogram_counter(2 * entries->max) + 1; i < HISTOGRAM_COUNTERS; i++) {
        selected->count -= selected->counters[i];
        selected->counters[i] = 0;
    }
    selected->max = histogram_percentile(selected, 100);
}

static void find_stall(const struct result *result, struct stages_tail *tail)
{
    const struct histogram *writes =
        result->disk_writes != nullptr ? result->disk_writes : &result->stages[STAGE_LOCAL_DURABLE];
    uint64_t usual_ns = histogram_percentile(writes, 50);
    if (writes->count == 0 || tail->stage_ns < max_u64(STALL_RATIO * usual_ns, STALL_MIN_NS)) {
        return;
    }
    struct histogram *slow = malloc(sizeof *slow);
    ASSERT(slow != nullptr);
    select_writes(result, writes, tail->stage, slow);
    uint64_t half_ns = tail->stage_ns / 2;
    double of_time = time_above_ns(slow, half_ns, 0, nullptr) / (result->load_s * 1e9);
    double of_entries =
        (double)count_above(slow, half_ns) / (double)result->stages[tail->stage].count;
    bool has_paused = has_node_paused(result, slow->max / 2);
    if (fmax(result->config.closed ? 0 : of_time, of_entries) >= STALL_SHARE_MIN &&
        (!has_paused || tail->stage_ns >= CROWDED_NS)) {
        tail->stall = has_paused ? STAGES_DISK_OR_NODE : STAGES_DISK;
        tail->usual_write_ns = usual_ns;
        tail->longest_write_ns = slow->max;
    }
    free(slow);
}

struct stages_tail stages_find_tail(const struct result *result)
{
    double p99_ns = (double)histogram_percentile(result->response, 99);
    struct stages_tail tail = {
        .is_found =
            result->stages != nullptr && result->stages[STAGE_QUORUM].count > 0 &&
            histogram_supports(result->response, 99) &&
            p99_ns >= TAIL_RATIO * (double)histogram_percentile(result->response, USUAL_AT) &&
            2 * (double)histogram_percentile(result->outside, 99) > p99_ns,
    };
    if (tail.is_found) {
        find_stage(result, &tail);
    }
    if (tail.is_found && result->config.durable && tail.stage != STAGE_COUNT &&
        tail.stage != STAGE_REPLY) {
        find_stall(result, &tail);
    }
    return tail;
}

const char *stages_tail_text(const struct stages_tail *tail, char text[STAGES_TEXT_BYTES])
{
    char times[2][UNITS_TEXT_BYTES];
    ASSERT(tail->is_found);
    if (tail->stall != STAGES_NO_STALL) {
        (void)snprintf(text, STAGES_TEXT_BYTES, "%s: a write took %s, usually %s",
                       stages_stall_names[tail->stall],
                       units_format_duration(tail->longest_write_ns, times[0]),
                       units_format_duration(tail->usual_write_ns, times[1]));
    } else if (tail->stage != STAGE_COUNT) {
        (void)snprintf(text, STAGES_TEXT_BYTES, "the stage %s, with %s", stages_titles[tail->stage],
                       units_format_duration(tail->stage_ns, times[0]));
    } else {
        (void)snprintf(text, STAGES_TEXT_BYTES,
                       "time outside these stages: in the client, the network or a queue");
    }
    return text;
}

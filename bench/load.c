/* load.c: see load.h.
 *
 * Invariant: `outstanding` records are open. All of them are in [first_open, next_sequence), which
 * is never longer than `capacity`.
 */
#include "bench/load.h"

#include "engine/base/assert.h"

#include <math.h>
#include <time.h>

#define CAPACITY_FACTOR 4u /* Of outstanding_max, so that one missing answer blocks no others. */
#define HISTOGRAMS      7u

static uint32_t capacity_of(const struct load_config *config)
{
    ASSERT(config->outstanding_max > 0);
    ASSERT(config->outstanding_max <= LOAD_OUTSTANDING_MAX);
    uint32_t capacity = 1;
    while (capacity < config->outstanding_max * CAPACITY_FACTOR) {
        capacity *= 2;
    }
    return capacity;
}

uint64_t load_memory_bytes(const struct load_config *config)
{
    return (uint64_t)capacity_of(config) * sizeof(struct load_record) +
           HISTOGRAMS * sizeof(struct histogram) + intervals_memory_bytes(config->duration_ns) +
           4 * PAGE_BYTES;
}

void load_init(struct load *load, struct mem *mem, const struct load_config *config)
{
    ASSERT(config->closed || config->rate_per_s > 0);
    ASSERT(config->closed || config->rate_per_s <= LOAD_RATE_MAX);
    *load = (struct load){.config = *config, .capacity = capacity_of(config)};
    load->records =
        mem_alloc(mem, "load: records under way", load->capacity, sizeof(struct load_record), 64);
    struct histogram *histograms =
        mem_alloc(mem, "load: histograms", HISTOGRAMS, sizeof(struct histogram), 64);
    load->response = &histograms[0];
    load->service = &histograms[1];
    load->delay = &histograms[2];
    load->outside = &histograms[3];
    load->effect.delay_measured = &histograms[4];
    load->effect.delay_corrected = &histograms[5];
    load->effect.response = &histograms[6];
    intervals_init(&load->intervals, mem, config->duration_ns);
    load->effect.intervals = &load->intervals;
    prng_init(&load->prng, config->seed);
}

static struct load_record *record_at(const struct load *load, uint64_t sequence)
{
    return &load->records[sequence & (load->capacity - 1)];
}

static uint64_t load_time(const struct load *load, uint64_t now_ns)
{
    ASSERT(now_ns >= load->base_ns);
    return now_ns - load->base_ns;
}

void load_resume(struct load *load, uint64_t now_ns)
{
    ASSERT(load->outstanding == 0);
    ASSERT(now_ns >= load->stopped_at_ns);
    load->base_ns = now_ns - load->stopped_at_ns;
    load->unblocked_ns = load->stopped_at_ns;
    load->blocked = false;
    load->stopped = false;
    load->intervals.end_ns = UINT64_MAX;
    load->effect.base_ns = load->base_ns;
    struct timespec date;
    if (load->began_s == 0 && clock_gettime(CLOCK_REALTIME, &date) == 0) {
        load->began_s = (double)date.tv_sec + (double)date.tv_nsec / 1e9;
    }
}

static double next_gap_ns(struct load *load)
{
    double mean_ns = 1e9 / load->config.rate_per_s;
    if (load->config.uniform) {
        return mean_ns;
    }
    /* In (0, 1], so that the logarithm is finite. */
    double uniform = (double)((prng_next(&load->prng) >> 11) + 1) * 0x1p-53;
    return -log(uniform) * mean_ns;
}

/* Return how many more records may be under way. */
static uint32_t room(const struct load *load)
{
    uint64_t span = load->next_sequence - load->first_open;
    ASSERT(span <= load->capacity);
    uint32_t free_slots = load->capacity - (uint32_t)span;
    ASSERT(load->outstanding <= load->config.outstanding_max);
    uint32_t allowed = load->config.outstanding_max - load->outstanding;
    return allowed < free_slots ? allowed : free_slots;
}

static bool is_due(const struct load *load, uint64_t time_ns)
{
    if (load->config.closed) {
        return !load->stopped;
    }
    uint64_t until_ns = load->stopped ? load->stopped_at_ns : time_ns;
    return load->next_due_ns <= (double)until_ns;
}

/* Open the records that are due, at most `count_max`. The caller sends them. */
static uint32_t open_due(struct load *load, uint64_t time_ns, uint32_t count_max)
{
    uint32_t count = 0;
    while (count < count_max && is_due(load, time_ns)) {
        struct load_record *record = record_at(load, load->next_sequence + count);
        ASSERT(!record->open);
        record->due_ns = load->config.closed ? time_ns : (uint64_t)load->next_due_ns;
        if (!load->config.closed) {
            load->next_due_ns += next_gap_ns(load);
        }
        record->open = true;
        count++;
    }
    return count;
}

static void count_sent(struct load *load, uint64_t first_sequence, uint32_t count, uint64_t time_ns)
{
    for (uint32_t i = 0; i < count; i++) {
        struct load_record *record = record_at(load, first_sequence + i);
        uint64_t possible_ns =
            record->due_ns > load->unblocked_ns ? record->due_ns : load->unblocked_ns;
        record->sent_ns = time_ns;
        uint64_t delay_ns = time_ns > possible_ns ? time_ns - possible_ns : 0;
        histogram_record(load->delay, delay_ns);
        if (delay_ns >= PAUSES_GAP_MIN_NS && load->pauses != NULL) {
            pauses_sent(load->pauses, load->base_ns + possible_ns, load->base_ns + time_ns);
        }
    }
    load->counts.sent += count;
    load->counts.scheduled += count;
}

uint32_t load_step(struct load *load, uint64_t now_ns, load_send send, void *context)
{
    uint64_t time_ns = load_time(load, now_ns);
    uint32_t allowed = room(load);
    if (allowed > 0 && load->blocked) {
        load->blocked = false;
        load->unblocked_ns = time_ns;
    }
    uint32_t count = open_due(load, time_ns, allowed);
    load->blocked = load->blocked || (count == allowed && !load->config.closed);
    if (count > 0) {
        uint64_t first_sequence = load->next_sequence;
        load->next_sequence += count;
        load->outstanding += count;
        send(context, first_sequence, count, now_ns);
        count_sent(load, first_sequence, count, time_ns);
    }
    return count;
}

static void close_record(struct load *load, struct load_record *record)
{
    ASSERT(record->open);
    ASSERT(load->outstanding > 0);
    record->open = false;
    load->outstanding--;
}

static void move_first_open(struct load *load)
{
    while (load->first_open < load->next_sequence && !record_at(load, load->first_open)->open) {
        load->first_open++;
    }
}

/* Report `count` records that were due together, if they were slow. */
static void report_slow(struct load *load, uint64_t due_ns, uint64_t answered_ns, uint32_t count)
{
    if (count > 0 && load->pauses != NULL && answered_ns - due_ns >= PAUSES_MIN_NS) {
        pauses_answered(load->pauses, load->base_ns + due_ns, load->base_ns + answered_ns, count);
    }
}

void load_answered(struct load *load,
                   uint64_t first_sequence,
                   uint32_t count,
                   enum wire_status status,
                   uint64_t now_ns)
{
    ASSERT(status < WIRE_STATUS_COUNT);
    uint64_t time_ns = load_time(load, now_ns);
    uint64_t due_ns = 0; /* Of the last `equal` records. In a closed loop many are due together. */
    uint32_t equal = 0;
    uint32_t outstanding_before = load->outstanding;
    struct interval *interval = intervals_at(&load->intervals, time_ns);
    for (uint32_t i = 0; i < count; i++) {
        uint64_t sequence = first_sequence + i;
        struct load_record *record = record_at(load, sequence);
        if (sequence < load->first_open || sequence >= load->next_sequence || !record->open) {
            load->counts.late++;
            continue;
        }
        close_record(load, record);
        if (status != WIRE_OK) {
            load->counts.refused[status]++;
            continue;
        }
        load->counts.acked++;
        ASSERT(time_ns >= record->sent_ns);
        histogram_record(load->response, time_ns - record->due_ns);
        histogram_record(load->service, time_ns - record->sent_ns);
        if (interval != NULL) {
            interval_record(interval, time_ns - record->due_ns);
        }
        if (record->due_ns != due_ns) {
            report_slow(load, due_ns, time_ns, equal);
            due_ns = record->due_ns;
            equal = 0;
        }
        equal++;
    }
    report_slow(load, due_ns, time_ns, equal);
    if (load->stopped && load->outstanding < outstanding_before && time_ns > load->answered_ns) {
        load->drain_ns += time_ns - load->answered_ns;
        load->answered_ns = time_ns;
    }
    move_first_open(load);
}

void load_unanswered(struct load *load, uint64_t first_sequence, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        uint64_t sequence = first_sequence + i;
        struct load_record *record = record_at(load, sequence);
        if (sequence >= load->first_open && sequence < load->next_sequence && record->open) {
            close_record(load, record);
            load->counts.unanswered++;
        }
    }
    move_first_open(load);
}

uint64_t load_deadline_ns(const struct load *load)
{
    if (load->config.closed || room(load) == 0) {
        return UINT64_MAX;
    }
    return load->base_ns + (uint64_t)load->next_due_ns;
}

uint64_t load_due_ns(const struct load *load, uint64_t sequence)
{
    const struct load_record *record = record_at(load, sequence);
    ASSERT(record->open);
    return load->base_ns + record->due_ns;
}

void load_stop(struct load *load, uint64_t now_ns)
{
    load->stopped_at_ns = load_time(load, now_ns);
    load->stopped = true;
    load->intervals.end_ns = load->stopped_at_ns;
    load->answered_ns = load->stopped_at_ns;
}

bool load_is_behind(const struct load *load, uint64_t now_ns)
{
    return !load->config.closed && is_due(load, load_time(load, now_ns));
}

void load_abandon(struct load *load)
{
    load_unanswered(load, load->first_open, (uint32_t)(load->next_sequence - load->first_open));
    ASSERT(load->outstanding == 0);
}

void load_forget(struct load *load)
{
    ASSERT(load->outstanding == 0);
    load->counts = (struct load_counts){0};
    histogram_reset(load->response);
    histogram_reset(load->service);
    histogram_reset(load->delay);
    load->effect.sum = (struct pauses_sum){0};
    histogram_reset(load->effect.delay_measured);
    histogram_reset(load->effect.delay_corrected);
    histogram_reset(load->effect.response);
    intervals_restart(&load->intervals, load->stopped_at_ns);
    load->began_s = 0;
    load->next_due_ns = (double)load->stopped_at_ns;
    load->drain_ns = 0;
}

void load_finish(struct load *load)
{
    while (!load->config.closed && load->next_due_ns < (double)load->stopped_at_ns) {
        load->next_due_ns += next_gap_ns(load);
        load->counts.scheduled++;
    }
    pauses_correct(&load->effect, load->delay, load->response, load->outside);
}

/* pauses.c: see pauses.h. */
#include "bench/result/pauses.h"

#include "engine/base/assert.h"
#include "engine/base/limits.h"
#include "engine/base/min_max.h"

#include <string.h>

uint64_t pauses_memory_bytes(void)
{
    return (uint64_t)PAUSES_RECORDS_MAX * sizeof(struct pauses_record) + PAGE_BYTES;
}

void pauses_init(struct pauses *pauses, struct mem *mem)
{
    *pauses = (struct pauses){0};
    pauses->records = mem_alloc(mem, "pauses: slow records", PAUSES_RECORDS_MAX,
                                sizeof(struct pauses_record), 64);
}

void pauses_begin(struct pauses *pauses, struct pauses_effect *effect, uint64_t now_ns)
{
    ASSERT(pauses->effect == nullptr);
    ASSERT(pauses_are_settled(pauses));
    pauses->effect = effect;
    pauses->began_ns = now_ns;
    pauses->sampled_ns = now_ns;
    pauses->recent_count = 0;
    pauses->waited_ns = 0;
}

static uint64_t length_ns(struct pauses_span span)
{
    ASSERT(span.end_ns >= span.begin_ns);
    return span.end_ns - span.begin_ns;
}

static uint64_t overlap_ns(struct pauses_span a, struct pauses_span b)
{
    uint64_t begin_ns = max_u64(a.begin_ns, b.begin_ns);
    uint64_t end_ns = min_u64(a.end_ns, b.end_ns);
    return end_ns > begin_ns ? end_ns - begin_ns : 0;
}

/* Return a - b, or 0 if that is negative. */
static uint64_t subtract(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

/* ---- The list. ---- */

/* Return the place of the shortest span. */
static uint32_t find_shortest(const struct pauses_span *spans, uint32_t count)
{
    uint32_t shortest = 0;
    for (uint32_t i = 1; i < count; i++) {
        shortest = length_ns(spans[i]) < length_ns(spans[shortest]) ? i : shortest;
    }
    return shortest;
}

void pauses_list_add(struct pauses_list *list, struct pauses_span span)
{
    ASSERT(list->count == 0 || list->spans[list->count - 1].end_ns <= span.begin_ns);
    if (list->count == PAUSES_LISTED_MAX) {
        uint32_t shortest = find_shortest(list->spans, list->count);
        if (length_ns(list->spans[shortest]) >= length_ns(span)) {
            return;
        }
        list->count--;
        memmove(&list->spans[shortest], &list->spans[shortest + 1],
                (list->count - shortest) * sizeof(span));
    }
    list->spans[list->count++] = span;
}

uint64_t pauses_list_overlap_ns(const struct pauses_list *list, struct pauses_span span)
{
    uint64_t sum_ns = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        sum_ns += overlap_ns(list->spans[i], span);
    }
    return sum_ns;
}

/* ---- Pauses. ---- */

static uint64_t recent_count(const struct pauses *pauses)
{
    return min_u64(pauses->recent_count, PAUSES_RECENT);
}

/* Return a recent pause; the last one is number 1, the one before it number 2. */
static const struct pauses_pause *recent(const struct pauses *pauses, uint64_t number)
{
    return &pauses->recent[(pauses->recent_count - number) & (PAUSES_RECENT - 1)];
}

static bool is_counted(const struct pauses *pauses, struct pauses_span span)
{
    return length_ns(span) >= (pauses->beside_nodes ? PAUSES_BESIDE_MIN_NS : PAUSES_MIN_NS);
}

/* Return how much of `span` lies in no counted pause. The pauses are in the order of their ends. */
static uint64_t uncounted_ns(const struct pauses *pauses, struct pauses_span span)
{
    uint64_t sum_ns = 0;
    uint64_t open_ns = span.end_ns; /* What lies above is summed up already. */
    uint64_t count = recent_count(pauses);
    for (uint64_t i = 1; i <= count; i++) {
        struct pauses_span other = recent(pauses, i)->span;
        if (other.end_ns <= span.begin_ns || open_ns <= span.begin_ns) {
            break;
        }
        if (is_counted(pauses, other)) {
            sum_ns += subtract(open_ns, other.end_ns);
            open_ns = min_u64(other.begin_ns, open_ns);
        }
    }
    return sum_ns + subtract(open_ns, span.begin_ns);
}

/* Pauses of sender and replicas that overlap count as one. */
static void add_pause(struct pauses *pauses, struct pauses_pause pause)
{
    struct pauses_sum *sum = &pauses->effect->sum;
    if (is_counted(pauses, pause.span)) {
        uint64_t whole_ns = length_ns(pause.span);
        uint64_t new_ns = uncounted_ns(pauses, pause.span);
        ASSERT(new_ns <= whole_ns);
        sum->count += new_ns == whole_ns;
        sum->total_ns += new_ns;
        uint64_t end_ns = pause.span.end_ns;
        intervals_add_pause(pauses->effect->intervals, subtract(end_ns, new_ns), end_ns,
                            new_ns == whole_ns);
        sum->longest_ns = max_u64(whole_ns, sum->longest_ns);
        if (pauses->effect->list != nullptr) {
            pauses_list_add(pauses->effect->list, (struct pauses_span){end_ns - new_ns, end_ns});
        }
    }
    pauses->recent[pauses->recent_count++ & (PAUSES_RECENT - 1)] = pause;
}

/* ---- Gaps. ---- */

void pauses_gap(struct pauses *pauses, uint64_t begin_ns, uint64_t end_ns)
{
    struct pauses_span gap = {begin_ns, end_ns};
    ASSERT(length_ns(gap) >= PAUSES_GAP_MIN_NS);
    if (pauses->gap_count == PAUSES_GAPS_MAX) { /* The samples are late: drop the shortest gap. */
        uint32_t shortest = find_shortest(pauses->gaps, PAUSES_GAPS_MAX);
        if (length_ns(pauses->gaps[shortest]) >= length_ns(gap)) {
            return;
        }
        pauses->gap_count--;
        uint32_t behind = pauses->gap_count - shortest;
        memmove(&pauses->gaps[shortest], &pauses->gaps[shortest + 1], behind * sizeof(gap));
        memmove(&pauses->explained_ns[shortest], &pauses->explained_ns[shortest + 1],
                behind * sizeof(pauses->explained_ns[0]));
    }
    pauses->explained_ns[pauses->gap_count] = 0;
    pauses->gaps[pauses->gap_count++] = gap;
}

/* Assign the sender's waits for a CPU to the gaps that ended before the sample at `woke_ns`. The
 * longest gap comes first, because short ones are mostly naps, and no wait explains two gaps. The
 * rest may belong to a gap that ends just after the sample. */
static void assign_waits(struct pauses *pauses, uint64_t woke_ns)
{
    while (pauses->waited_ns >= PAUSES_GAP_MIN_NS) {
        uint32_t longest = 0;
        uint64_t longest_ns = 0; /* Without what is explained already. */
        for (uint32_t i = 0; i < pauses->gap_count && pauses->gaps[i].end_ns <= woke_ns; i++) {
            uint64_t open_ns = subtract(length_ns(pauses->gaps[i]), pauses->explained_ns[i]);
            longest = open_ns > longest_ns ? i : longest;
            longest_ns = max_u64(open_ns, longest_ns);
        }
        if (longest_ns == 0) {
            return;
        }
        uint64_t part_ns = min_u64(pauses->waited_ns, longest_ns);
        pauses->explained_ns[longest] += part_ns;
        pauses->waited_ns -= part_ns;
    }
}

/* Judge the gaps that ended before the sample at `woke_ns`. The machine stood still for `stopped`.
 */
static void judge_gaps(struct pauses *pauses, uint64_t woke_ns, struct pauses_span stopped)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < pauses->gap_count; i++) {
        struct pauses_span gap = pauses->gaps[i];
        uint64_t gap_ns = length_ns(gap);
        uint64_t explained_ns = pauses->explained_ns[i] + overlap_ns(gap, stopped);
        explained_ns = min_u64(explained_ns, gap_ns);
        if (gap.end_ns > woke_ns) {
            pauses->explained_ns[kept] = explained_ns;
            pauses->gaps[kept++] = gap;
        } else if (explained_ns >= PAUSES_GAP_MIN_NS) {
            uint64_t begin_ns = gap.end_ns - explained_ns;
            add_pause(pauses, (struct pauses_pause){.span = {begin_ns, gap.end_ns},
                                                    .earliest_ns = begin_ns,
                                                    .of_sender = true});
        }
    }
    pauses->gap_count = kept;
    pauses->waited_ns = kept > 0 ? pauses->waited_ns : 0;
}

/* ---- Records. ---- */

/* Return how much of the record's span the pauses can explain. Only pauses of the sender can delay
 * a send, and only counted pauses are taken out of a response. */
static uint64_t paused_ns(const struct pauses *pauses, const struct pauses_record *record)
{
    struct pauses_span open = record->span; /* What lies above it is explained already. */
    uint64_t sum_ns = 0;
    uint32_t used = 0;
    uint64_t count = recent_count(pauses);
    for (uint64_t i = 1; i <= count && used < PAUSES_OF_RECORD_MAX; i++) {
        const struct pauses_pause *pause = recent(pauses, i);
        if (pause->span.end_ns <= open.begin_ns) {
            break; /* All earlier pauses ended before, too. */
        }
        struct pauses_span possible = {pause->earliest_ns, pause->span.end_ns};
        uint64_t part_ns = overlap_ns(possible, open);
        used += part_ns > 0;
        if (part_ns > 0 && (record->sent ? pause->of_sender : is_counted(pauses, pause->span))) {
            part_ns = min_u64(part_ns, length_ns(pause->span));
            sum_ns += part_ns;
            open.end_ns = min_u64(possible.end_ns, open.end_ns) - part_ns;
        }
    }
    return sum_ns;
}

static void judge_record(struct pauses *pauses)
{
    ASSERT(pauses->record_head < pauses->record_tail);
    const struct pauses_record *record =
        &pauses->records[pauses->record_head++ & (PAUSES_RECORDS_MAX - 1)];
    const struct pauses_effect *effect = pauses->effect;
    uint64_t whole_ns = length_ns(record->span);
    uint64_t pause_ns = paused_ns(pauses, record);
    uint64_t rest_ns = whole_ns - pause_ns;
    if (pause_ns == 0) {
        return;
    }
    if (record->sent) {
        histogram_record_many(effect->delay_measured, whole_ns, record->count);
        histogram_record_many(effect->delay_corrected, rest_ns, record->count);
        return;
    }
    histogram_record_many(effect->response_measured, whole_ns, record->count);
    if (rest_ns >= pause_ns || rest_ns >= PAUSES_REST_MAX_NS) {
        histogram_record_many(effect->response_corrected, rest_ns, record->count);
    }
}

static void add_record(struct pauses *pauses, struct pauses_record record)
{
    ASSERT(record.count > 0);
    ASSERT(length_ns(record.span) >= (record.sent ? PAUSES_GAP_MIN_NS : PAUSES_MIN_NS));
    if (pauses->record_tail - pauses->record_head == PAUSES_RECORDS_MAX) {
        judge_record(pauses); /* The samples are late: the oldest record cannot wait for them. */
    }
    pauses->records[pauses->record_tail++ & (PAUSES_RECORDS_MAX - 1)] = record;
}

void pauses_sent(struct pauses *pauses, uint64_t due_ns, uint64_t end_ns)
{
    add_record(pauses, (struct pauses_record){.span = {due_ns, end_ns}, .count = 1, .sent = true});
}

void pauses_answered(struct pauses *pauses, uint64_t due_ns, uint64_t end_ns, uint32_t count)
{
    add_record(pauses, (struct pauses_record){.span = {due_ns, end_ns}, .count = count});
}

/* ---- Samples. ---- */

/* Return how much of the watcher's wait for a CPU the polling threads account for. The host can
 * stop the machine while the sender runs and the watcher waits. The kernel counts that stolen time
 * as a wait of the watcher, and neither as run time nor as a wait of the sender. */
static uint64_t accounted_wait_ns(const struct pauses *pauses, const struct pauses_sample *sample)
{
    uint64_t waited_ns = sample->threads[PAUSES_SENDER].waited_ns;
    uint64_t replicas_ns = pauses->shared_cpu ? sample->threads[PAUSES_REPLICAS].ran_ns : 0;
    uint64_t known_ns = sample->threads[PAUSES_SENDER].ran_ns + max_u64(waited_ns, replicas_ns);
    uint64_t missing_ns = subtract(sample->woke_ns - pauses->sampled_ns, known_ns);
    return subtract(sample->waited_ns, missing_ns);
}

/* Return when the machine stood still. It did if the watcher woke later than the polling threads
 * account for: no CPU was there to serve its timer. The begin is not known. The stop counts as long
 * before the timer was due as after, but not before the last sample. */
static struct pauses_span stop_of_machine(const struct pauses *pauses,
                                          const struct pauses_sample *sample)
{
    uint64_t served_ns = subtract(sample->woke_ns, accounted_wait_ns(pauses, sample));
    uint64_t late_ns = subtract(served_ns, sample->due_ns);
    if (late_ns < PAUSES_MIN_NS || served_ns < pauses->sampled_ns) {
        return (struct pauses_span){0};
    }
    uint64_t begin_ns = subtract(sample->due_ns, late_ns);
    begin_ns = max_u64(begin_ns, pauses->sampled_ns);
    return (struct pauses_span){begin_ns, served_ns};
}

void pauses_sample(struct pauses *pauses, const struct pauses_sample *sample)
{
    ASSERT(pauses->effect != nullptr);
    if (sample->woke_ns <= pauses->sampled_ns) {
        return; /* It is from before pauses_begin(). */
    }
    uint64_t sender_ns = sample->threads[PAUSES_SENDER].waited_ns;
    uint64_t replicas_ns = sample->threads[PAUSES_REPLICAS].waited_ns;
    if (pauses->shared_cpu) { /* Waiting for each other is no pause of the machine. */
        sender_ns = subtract(sender_ns, sample->threads[PAUSES_REPLICAS].ran_ns);
        replicas_ns = subtract(replicas_ns, sample->threads[PAUSES_SENDER].ran_ns);
    }
    replicas_ns = subtract(replicas_ns, sample->threads[PAUSES_REPLICAS].turns * PAUSES_TURN_NS);
    pauses->waited_ns += sender_ns;
    assign_waits(pauses, sample->woke_ns);
    judge_gaps(pauses, sample->woke_ns, stop_of_machine(pauses, sample));

    if (replicas_ns >= PAUSES_REPLICAS_MIN_NS) { /* They waited at any time until this sample. */
        uint64_t begin_ns = subtract(sample->woke_ns, replicas_ns);
        uint64_t earliest_ns = subtract(pauses->sampled_ns, replicas_ns);
        uint64_t began_ns = pauses->began_ns;
        add_pause(pauses, (struct pauses_pause){
                              .span = {begin_ns > began_ns ? begin_ns : began_ns, sample->woke_ns},
                              .earliest_ns = max_u64(earliest_ns, began_ns)});
    }
    pauses->sampled_ns = sample->woke_ns;
    uint64_t covered_ns = pauses->gap_count > 0 ? pauses->gaps[0].begin_ns : sample->woke_ns;
    while (pauses->record_head < pauses->record_tail &&
           pauses->records[pauses->record_head & (PAUSES_RECORDS_MAX - 1)].span.end_ns <=
               covered_ns) {
        judge_record(pauses);
    }
}

bool pauses_are_settled(const struct pauses *pauses)
{
    return pauses->gap_count == 0 && pauses->record_head == pauses->record_tail;
}

void pauses_end(struct pauses *pauses, uint64_t now_ns)
{
    ASSERT(now_ns >= pauses->began_ns);
    while (pauses->record_head < pauses->record_tail) {
        judge_record(pauses);
    }
    pauses->gap_count = 0;
    uint64_t end_ns = max_u64(now_ns, pauses->sampled_ns);
    pauses->effect->sum.measured_ns += end_ns - pauses->began_ns;
    pauses->effect = nullptr;
}

/* ---- The corrected histograms. ---- */

static void remove_values(struct histogram *h, const struct histogram *values)
{
    for (uint32_t i = 0; i < HISTOGRAM_COUNTERS; i++) {
        ASSERT(h->counters[i] >= values->counters[i]);
        h->counters[i] -= values->counters[i];
    }
    h->count -= values->count;
    if (h->max <= HISTOGRAM_VALUE_MAX || h->counters[HISTOGRAM_COUNTERS - 1] == 0) {
        h->max = histogram_percentile(h, 100);
    }
}

void pauses_correct(const struct pauses_effect *effect,
                    struct histogram *delay,
                    const struct histogram *response,
                    struct histogram *outside)
{
    remove_values(delay, effect->delay_measured);
    histogram_add(delay, effect->delay_corrected);
    histogram_reset(outside);
    histogram_add(outside, response);
    remove_values(outside, effect->response_measured);
    histogram_add(outside, effect->response_corrected);
}

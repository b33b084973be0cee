/* gate.c: see gate.h. */
#include "engine/replica/requests/gate.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"

/* The depth is this multiple of the bytes that the measured rate needs. So the depth doubles in
 * each commit time until entries begin to queue. */
#define DEPTH_GAIN      2u
#define DEPTH_BYTES_MIN (7ull * ENTRY_BYTES_MAX / 2)

/* The depth shrinks by 1/QUEUED_PARTS with each commit that shows a longer queue than intended. */
#define QUEUED_PARTS 32u

/* The backlog of a drain closes the gate even at a low load, and would so cause the next drain. A
 * closed gate therefore counts only after this many times base_ns of a period. */
#define BACKLOG_BASES 32u

/* The length of a period, in multiples of base_ns. The drain at its end costs up to two of them. */
#define PERIOD_BASES 128u

/* This many small entries leave in one commit time, but none sooner than
 * PACE_MIN_NS after the last one. On a short path, more entries would cost more CPU time than they
 * save. */
#define PACE_ENTRIES 4u
#define PACE_MIN_NS  50000u

/* The width counts fractions of an entry. With each overlapping commit it falls or rises by a step.
 * At its minimum it rises by one fraction with each commit, until an entry tests the disks again.
 */
#define WIDTH_ENTRY 64u
#define WIDTH_MIN   (UNCOMMITTED_MIN * WIDTH_ENTRY)
#define WIDTH_FIRST (4u * WIDTH_ENTRY)
#define WIDTH_MAX   (16u * WIDTH_ENTRY)
#define WIDTH_STEP  (WIDTH_ENTRY / 4u)

/* A commit has queued if it exceeds the usual time by this part. Overlap saves a durable client a
 * fraction of a commit, and an early client all of it, which justifies a longer queue. */
#define QUEUE_PARTS_DURABLE 8u
#define QUEUE_PARTS_EARLY   3u

#define MEAN_PARTS 16u /* The weight of a sample in a mean is 1/MEAN_PARTS. */

void gate_reset(struct gate *gate)
{
    *gate = (struct gate){.depth_bytes = UNCOMMITTED_USUAL * ENTRY_BYTES_MAX, .width = WIDTH_FIRST};
}

/* A leader transfers leadership when its disk lags by half of the log's memory. A deep pipeline
 * alone must not cause that, so the gate keeps a margin of one usual pipeline. */
static bool disk_keeps_up(struct pipeline pipeline)
{
    const uint64_t usual_bytes = UNCOMMITTED_USUAL * ENTRY_BYTES_MAX;
    return pipeline.bytes + ENTRY_BYTES_MAX <= usual_bytes ||
           pipeline.unwritten_bytes + ENTRY_BYTES_MAX + usual_bytes <= pipeline.memory_bytes / 2;
}

/* Rule L2: a new leader needs memory for its no-op behind the entries that it inherits. */
static bool has_room(const struct gate *gate, struct pipeline pipeline)
{
    return pipeline.bytes + ENTRY_BYTES_MAX <= gate->depth_bytes && disk_keeps_up(pipeline) &&
           pipeline.count + UNCOMMITTED_SPARE < uncommitted_client_max(pipeline.level) &&
           2 * (pipeline.bytes + ENTRY_BYTES_MAX + LOG_RESERVE_BYTES) <= pipeline.memory_bytes;
}

bool gate_allows_bulk(const struct gate *gate, struct pipeline pipeline)
{
    return pipeline.count == 0 || (!gate->drains && !gate->yields && has_room(gate, pipeline));
}

uint64_t gate_paced_ns(const struct gate *gate, struct pipeline pipeline)
{
    if (gate->commit_ns == 0 || !has_room(gate, pipeline)) {
        return UINT64_MAX;
    }
    uint64_t gap_ns = gate->commit_ns / PACE_ENTRIES;
    return gate->sealed_ns + max_u64(gap_ns, PACE_MIN_NS);
}

/* The second half of the width is spread over a commit time. If a burst used it up, the next
 * record would wait for a commit. */
uint64_t
gate_overlap_ns(const struct gate *gate, struct pipeline pipeline, uint64_t unanswered_count)
{
    const uint32_t width = gate->width / WIDTH_ENTRY;
    if (pipeline.count >= width || gate->yields || !has_room(gate, pipeline)) {
        return UINT64_MAX;
    }
    if (unanswered_count >= UNCOMMITTED_MIN) {
        return unanswered_count < PACE_ENTRIES ? gate_paced_ns(gate, pipeline) : UINT64_MAX;
    }
    return 2 * pipeline.count < width ? 0 : gate->sealed_ns + gate->usual_ns / width;
}

uint64_t gate_last_within(const struct gate *gate, uint64_t span_ns)
{
    const uint64_t end_ns = gate->entries[gate->head % GATE_TIMED_MAX].sealed_ns + span_ns;
    for (uint32_t at = gate->tail; at != gate->head; at--) {
        const struct gate_entry *entry = &gate->entries[(at - 1) % GATE_TIMED_MAX];
        if (entry->sealed_ns <= end_ns) {
            return entry->index;
        }
    }
    return 0;
}

void gate_note_sealed(struct gate *gate, uint64_t index, uint64_t now_ns)
{
    ASSERT(gate->tail - gate->head < GATE_TIMED_MAX);
    bool overlaps = gate->tail - gate->head >= UNCOMMITTED_MIN;
    gate->entries[gate->tail++ % GATE_TIMED_MAX] =
        (struct gate_entry){index, now_ns, .overlaps = overlaps};
    gate->sealed_ns = now_ns;
}

void gate_note_bulk(struct gate *gate, uint32_t bytes, struct pipeline ahead)
{
    struct gate_entry *entry = &gate->entries[(gate->tail - 1) % GATE_TIMED_MAX];
    entry->is_alone = ahead.count == 0;
    entry->flight_bytes = bytes + (entry->is_alone ? 0 : (uint32_t)ahead.bytes);
    ahead.count++;
    ahead.unwritten_bytes += bytes;
    ahead.bytes = entry->flight_bytes;
    gate->was_full |= !has_room(gate, ahead);
}

void gate_note_early(struct gate *gate)
{
    gate->entries[(gate->tail - 1) % GATE_TIMED_MAX].is_early = true;
}

/* A low rate may only mean that the clients send little. So the depth falls only if it has closed
 * the gate in this period. */
static void end_period(struct gate *gate, uint64_t now_ns)
{
    if (gate->was_full) {
        gate->depth_bytes = gate->needed_bytes;
        gate->drains = true;
        gate->is_measured = true;
    }
    gate->period_ns = now_ns;
    gate->needed_bytes = 0;
    gate->was_full = false;
}

/* Adjust the depth to one sample of the rate: the entry's flight_bytes over its commit time. */
static void measure(struct gate *gate, const struct gate_entry *entry, uint64_t now_ns)
{
    uint64_t took_ns = now_ns - entry->sealed_ns + 1;
    if (gate->base_ns == 0 || (gate->drains && entry->is_alone)) {
        gate->base_ns = took_ns;
        gate->period_ns = now_ns;
        gate->drains = false;
    } else if (gate->drains) {
        return;
    }
    gate->base_ns = min_u64(took_ns, gate->base_ns);
    uint64_t needed_bytes = entry->flight_bytes * gate->base_ns / took_ns * DEPTH_GAIN;
    needed_bytes = max_u64(needed_bytes, DEPTH_BYTES_MIN);
    gate->needed_bytes = max_u64(needed_bytes, gate->needed_bytes);
    if (took_ns > DEPTH_GAIN * gate->base_ns &&
        (gate->is_measured || gate->depth_bytes > UNCOMMITTED_USUAL * ENTRY_BYTES_MAX)) {
        gate->depth_bytes -= gate->depth_bytes / QUEUED_PARTS;
    }
    gate->depth_bytes = max_u64(needed_bytes, gate->depth_bytes);
    gate->was_full &= now_ns - gate->period_ns >= BACKLOG_BASES * gate->base_ns;
    if (now_ns - gate->period_ns >= PERIOD_BASES * gate->base_ns) {
        end_period(gate, now_ns);
    }
}

/* A sample counts as at most twice the mean, or one stall would excuse the queues that follow. */
static uint64_t mean_with(uint64_t mean_ns, uint64_t sample_ns)
{
    return mean_ns == 0
               ? sample_ns
               : mean_ns - mean_ns / MEAN_PARTS + min_u64(sample_ns, 2 * mean_ns) / MEAN_PARTS;
}

/* Adjust the width to the commit time of an entry that is not a bulk entry. Under a steady load all
 * entries overlap, and their mean can only lower usual_ns. If the disks become slower, the width
 * shrinks until entries without overlap have raised it. */
static void adjust_width(struct gate *gate, const struct gate_entry *entry)
{
    if (!entry->overlaps) {
        gate->usual_ns = mean_with(gate->usual_ns, gate->commit_ns);
        gate->overlap_ns = gate->usual_ns;
        gate->width += gate->width < WIDTH_MIN + WIDTH_ENTRY;
        return;
    }
    gate->overlap_ns = mean_with(gate->overlap_ns, gate->commit_ns);
    gate->usual_ns = min_u64(gate->overlap_ns, gate->usual_ns);
    uint64_t queue_ns =
        gate->usual_ns / (entry->is_early ? QUEUE_PARTS_EARLY : QUEUE_PARTS_DURABLE);
    gate->width = gate->commit_ns > gate->usual_ns + queue_ns
                      ? max_u32(gate->width - WIDTH_STEP, WIDTH_MIN)
                      : min_u32(gate->width + WIDTH_STEP, WIDTH_MAX);
}

void gate_note_commit(struct gate *gate, uint64_t index, uint64_t now_ns)
{
    for (; gate->head != gate->tail; gate->head++) {
        const struct gate_entry *entry = &gate->entries[gate->head % GATE_TIMED_MAX];
        if (entry->index > index) {
            return;
        }
        gate->commit_ns = now_ns - entry->sealed_ns;
        if (entry->flight_bytes != 0) {
            measure(gate, entry, now_ns);
        } else {
            adjust_width(gate, entry);
        }
    }
}

/* gate.c: see gate.h. */
#include "engine/replica/requests/gate.h"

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

/* With idle disks this many small entries leave in one commit time, but none sooner than
 * PACE_MIN_NS after the last one. On a short path, more entries would cost more CPU time than they
 * save. */
#define PACE_ENTRIES 4u
#define PACE_MIN_NS  50000u

void gate_reset(struct gate *gate)
{
    *gate = (struct gate){.depth_bytes = UNCOMMITTED_USUAL * ENTRY_BYTES_MAX};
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

/* The ring can be full, because the core may have committed entries before gate_note_commit()
 * reports them. The oldest entry is then dropped. */
void gate_note_sealed(struct gate *gate, uint64_t index, uint64_t now_ns)
{
    gate->head += gate->tail - gate->head == GATE_TIMED_MAX;
    gate->entries[gate->tail++ % GATE_TIMED_MAX] = (struct gate_entry){index, now_ns};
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
        }
    }
}

/* gaps.c: which fragments a follower lacks, and when it reports them.
 *
 * The leader sends fragments in order, so each one shows that those before it were sent too. One
 * that has not arrived may only be late. So the follower keeps three marks:
 *
 *     aged  <=  aging  <=  seen
 *
 * `seen` is the highest frame that has arrived. While something is missing, `aging` takes its
 * value, and passes that on to `aged` after the reordering window. Only what is missing below
 * `aged` is a *gap*. On a path that keeps the order, all three marks are then equal.
 */
#include "engine/replica/replication/stream_in_internal.h"

#include "engine/base/min_max.h"

/* A follower does not know the round trip, which limits a reordering window, and assumes a long
 * one. If the path is shorter, the leader's polls show that: so many in a row end the wait. */
constexpr uint32_t ASSUMED_TRIP_NS = 25'000'000;
constexpr uint32_t IMPATIENT_POLLS = 2;

void gaps_forget(struct stream_in *in)
{
    in->gap_since_ns = 0;
    in->later_gap_ns = 0;
    in->aged_due_ns = 0;
}

void gaps_begin(struct stream_in *in)
{
    in->seen = in->aging = in->aged = (struct stream_mark){0};
    gaps_forget(in);
}

/* ---- Frames. ---- */

/* The frames of a run share their number, and belong to one entry. */
static bool is_before(struct stream_mark frame, struct stream_mark mark)
{
    return frame.number < mark.number ||
           (frame.number == mark.number && frame.index == mark.index && frame.bitmap < mark.bitmap);
}

/* A retransmission has a higher number than the frames that showed its gap. So a frame that comes
 * after a higher one is late. If it was a gap already, an ACK lets the leader take that back. */
[[gnu::noinline]] static void note_late(struct stream_in *in, struct stream_mark frame)
{
    if (!is_before(frame, in->aging)) {
        return;
    }
    const bool was_gap = is_before(frame, in->aged);
    reordering_add(&in->reordering, was_gap ? in->aged.arrived_ns : in->aging.arrived_ns,
                   &(struct round_trip){ASSUMED_TRIP_NS}, frame.arrived_ns);
    in->ack_requested |= was_gap;
}

void gaps_note_frame(struct stream_in *in, const struct wire_frame *frame, uint64_t now_ns)
{
    const struct wire_entry *entry = &frame->entry;
    const uint64_t token = frame->header.token;
    struct stream_mark mark = {
        .index = entry->id.index, .number = token >> WIRE_TOKEN_NUMBER_SHIFT, .arrived_ns = now_ns};
    if (frame->payload_bytes == 0) { /* A poll names the last entry that was begun. */
        mark.bitmap = (token & WIRE_TOKEN_PARTIAL) != 0 ? 0 : ~0ull;
        in->poll_count++;
    } else {
        mark.bitmap =
            reassembly_bits(entry->offset / entry->fragment_bytes + 1 + frame->successor_count);
        in->poll_count = 0;
        if (UNLIKELY(mark.number <= in->aging.number)) {
            note_late(in, mark);
        }
    }
    struct stream_mark *seen = &in->seen;
    if (mark.index >= seen->index) {
        seen->bitmap = mark.bitmap | (mark.index == seen->index ? seen->bitmap : 0);
        seen->index = mark.index;
    }
    seen->number = max_u64(mark.number, seen->number);
}

/* ---- Finding gaps. ---- */

/* The last entry before the first one that is incomplete. Verified entries, which are known to
 * equal the leader's, count as complete. */
static uint64_t received_index(const struct stream_in *in, const struct replica_context *context)
{
    uint64_t index = raft_verified_index(context->raft);
    for (uint32_t i = 0; i < REASSEMBLY_MAX; i++) {
        const struct reassembly *next = reassembly_at(in, index + 1);
        if (next->index != index + 1 || !next->complete) {
            break;
        }
        index++;
    }
    return index;
}

/* A bitmap of the fragments of an entry that were sent before the mark, and have not arrived. If
 * the size of the entry is not known, it has further bits. */
static uint64_t
missing_fragments(const struct stream_in *in, const struct stream_mark *mark, uint64_t index)
{
    if (index > mark->index) {
        return 0;
    }
    const struct reassembly *reassembly = reassembly_at(in, index);
    uint64_t expected = index < mark->index ? ~0ull : mark->bitmap;
    if (reassembly->index != index) {
        return expected;
    }
    return reassembly->complete ? 0 : expected & reassembly_all(reassembly) & ~reassembly->bitmap;
}

/* Advance `aged`. What is missing between its old and its new value needs another report. */
static void finish_aging(struct stream_in *in, uint64_t first_index, uint64_t now_ns)
{
    const uint64_t last = min_u64(in->aging.index, first_index + REASSEMBLY_MAX);
    for (uint64_t index = max_u64(in->aged.index, first_index);
         index <= last && in->later_gap_ns == 0; index++) {
        if (missing_fragments(in, &in->aging, index) != missing_fragments(in, &in->aged, index)) {
            in->later_gap_ns = now_ns;
        }
    }
    in->aged = in->aging;
    in->aged_due_ns = 0;
}

/* The entry `first_index` is the first that lacks fragments. */
[[gnu::noinline]] static void age_marks(struct stream_in *in, uint64_t first_index, uint64_t now_ns)
{
    const uint64_t window_ns =
        in->poll_count < IMPATIENT_POLLS ? reordering_window_ns(&in->reordering, now_ns) : 0;
    if (in->aged_due_ns != 0 && (now_ns >= in->aged_due_ns || window_ns == 0)) {
        finish_aging(in, first_index, now_ns);
    }
    if (in->aged_due_ns == 0 &&
        (in->seen.index != in->aged.index || in->seen.bitmap != in->aged.bitmap)) {
        in->aging = in->seen;
        in->aging.arrived_ns = now_ns;
        in->aged_due_ns = now_ns + window_ns;
        if (window_ns == 0) {
            finish_aging(in, first_index, now_ns);
        }
    }
    if (missing_fragments(in, &in->aged, first_index) == 0) {
        in->gap_since_ns = 0;
        in->later_gap_ns = 0;
    } else if (in->gap_since_ns == 0 || in->gap_index != first_index) {
        in->gap_since_ns = now_ns;
        in->gap_index = first_index;
    }
}

void gaps_update(struct stream_in *in, const struct replica_context *context)
{
    const uint64_t index = received_index(in, context) + 1;
    if (LIKELY(missing_fragments(in, &in->seen, index) == 0)) {
        gaps_forget(in);
    } else {
        age_marks(in, index, context->now_ns);
    }
}

/* ---- Reports. ---- */

[[gnu::noinline]] static void
list_gaps(struct stream_in *in, const struct replica_context *context, struct wire_ack *ack)
{
    if (raft_truncate_pending(context->raft)) {
        return; /* The follower would drop retransmissions too, which would look like congestion. */
    }
    /* Entries that conflict with the log are accepted one at a time. */
    uint64_t last =
        ack->received_index < context->log->last.index ? ack->received_index + 1 : in->aged.index;
    last = min_u64(last, raft_verified_index(context->raft) + REASSEMBLY_MAX);
    uint64_t previous = 0;
    for (uint32_t distance = 1; ack->received_index + distance <= last; distance++) {
        uint64_t missing = missing_fragments(in, &in->aged, ack->received_index + distance);
        if (missing != 0 && missing == previous) {
            in->gaps[ack->gap_count - 1].count++;
        } else if (missing != 0 && ack->gap_count == STREAM_GAPS_MAX) {
            break;
        } else if (missing != 0) {
            in->gaps[ack->gap_count++] = (struct wire_gap){distance, 1, missing};
        }
        previous = missing;
    }
    ack->gaps = (const uint8_t *)in->gaps;
}

void gaps_report(struct stream_in *in,
                 const struct replica_context *context,
                 bool is_current_stream,
                 struct wire_ack *ack)
{
    bool may_report = in->polled || (in->gap_since_ns != 0 &&
                                     context->now_ns - in->gap_since_ns >= STREAM_GAP_NS);
    if (may_report) {
        /* Count the gap as reported even if this ACK cannot name the gap, because the core knows a
         * newer stream whose first frame has not arrived. Otherwise an ACK would be due in every
         * poll. */
        in->reported_ns = context->now_ns;
        in->reported_index = in->gap_index;
        in->later_gap_ns = 0;
    }
    if (is_current_stream) {
        ack->received_index = received_index(in, context);
        if (may_report && ack->echo != 0) {
            list_gaps(in, context, ack);
        }
    }
}

static uint64_t report_due_ns(const struct stream_in *in)
{
    if (in->gap_since_ns == 0) {
        return UINT64_MAX;
    }
    uint64_t first_ns = in->gap_since_ns + STREAM_GAP_NS;
    /* The leader asks again by itself, so only a later gap needs another report. */
    uint64_t repeat_ns = in->later_gap_ns != 0 ? in->later_gap_ns + STREAM_GAP_NS : UINT64_MAX;
    bool is_reported = in->reported_index == in->gap_index && in->reported_ns > in->gap_since_ns;
    return is_reported && repeat_ns > first_ns ? repeat_ns : first_ns;
}

uint64_t stream_in_deadline_ns(const struct stream_in *in)
{
    if (in->ack_requested) {
        return 0;
    }
    return UNLIKELY(in->aged_due_ns != 0) ? min_u64(in->aged_due_ns, report_due_ns(in))
                                          : report_due_ns(in);
}

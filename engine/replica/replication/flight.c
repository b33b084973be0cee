/* flight.c: which frames of a stream are still in the network, and which are lost.
 *
 * The leader numbers its frames, retransmissions and polls included, and each ACK *echoes* the
 * highest number that has arrived. All frames up to that one have left the network. So a gap in
 * that ACK is a new loss unless a later frame fills it.
 *
 * An ACK echoes nothing until a frame of the stream has arrived. Such an ACK frees the whole
 * window.
 */
#include "engine/replica/replication/stream_out_internal.h"

#include "engine/base/min_max.h"

/* While the window limits the stream, or gaps are open, the leader requests this many ACKs per
 * window. */
constexpr uint32_t ASK_PARTS = 4;

void flight_begin(struct stream_out *out)
{
    struct stream_flight *flight = &out->flight;
    uint64_t number = flight->sent_number;
    *flight = (struct stream_flight){
        .sent_number = number, .arrived_number = number, .asked_number = number};
    window_init(&flight->window, (struct window_limits){WINDOW_BYTES_MIN, STREAM_WINDOW_FIRST_BYTES,
                                                        STREAM_WINDOW_BYTES_MAX});
}

/* ---- Sending. ---- */

static uint32_t window_frames(const struct stream_out *out)
{
    return out->flight.window.bytes / out->frame_size.path.current_bytes + 1;
}

bool flight_must_wait(const struct stream_out *out, uint64_t now_ns)
{
    const struct stream_flight *flight = &out->flight;
    return flight->sent_number - flight->arrived_number >= window_frames(out) ||
           now_ns < window_due_ns(&flight->window);
}

uint32_t flight_room(struct stream_out *out, uint64_t now_ns)
{
    struct stream_flight *flight = &out->flight;
    uint64_t frames = flight->sent_number - flight->arrived_number;
    if (UNLIKELY(frames >= window_frames(out))) {
        window_note_limited(&flight->window);
        /* Lost polls may fill the window. If the follower has all entries, no further poll would
         * free the window, so allow one frame. */
        return out->durable_index >= out->latest.id.index ? 1 : 0;
    }
    uint32_t burst = window_burst(&flight->window, out->frame_size.path.current_bytes, now_ns);
    if (UNLIKELY(burst == 0)) {
        out->resume_ns = window_due_ns(&flight->window);
    }
    return min_u32(burst, window_frames(out) - (uint32_t)frames);
}

bool flight_wants_ack(const struct stream_out *out, uint32_t count)
{
    const struct stream_flight *flight = &out->flight;
    uint64_t last = flight->sent_number + count;
    const uint64_t flight_bytes =
        (last - flight->arrived_number) * out->frame_size.path.current_bytes;
    if (LIKELY(2 * flight_bytes <= flight->window.bytes) && !window_is_paced(&flight->window)) {
        return false;
    }
    return (last - flight->asked_number) * ASK_PARTS >= window_frames(out) ||
           (last - flight->arrived_number >= window_frames(out) &&
            flight->asked_number <= flight->arrived_number);
}

uint64_t flight_number(struct stream_out *out, uint32_t count, bool asks, uint64_t now_ns)
{
    struct stream_flight *flight = &out->flight;
    uint64_t number = flight->sent_number + 1;
    flight->sent_number += count;
    if (UNLIKELY(asks)) {
        ASSERT(count == 1);
        flight->asked_number = number;
        if (flight->timed_number == 0) {
            flight->timed_number = number;
            flight->timed_ns = now_ns;
        }
        flight->asked_ns = now_ns;
    }
    return number << WIRE_TOKEN_NUMBER_SHIFT | (asks ? WIRE_TOKEN_ASKS : 0);
}

/* ---- ACKs. ---- */

[[gnu::noinline]] static void measure(struct stream_flight *flight,
                                      const struct replica_context *context)
{
    /* The timed frame may be lost, and then the echo of the latest request is the better sample. */
    uint64_t sent_ns =
        flight->arrived_number >= flight->asked_number ? flight->asked_ns : flight->timed_ns;
    /* If clients have filled the leader's port all this time, the ACK has waited behind them. */
    if (context->crowded_since_ns != 0 && context->crowded_since_ns <= sent_ns) {
        window_excuse_delay(&flight->window);
    }
    round_trip_add(&flight->trip, context->now_ns - sent_ns);
    window_answered(&flight->window, sent_ns, context->now_ns);
    flight->timed_number = 0;
}

/* The fragments of an entry that have been sent. */
static uint64_t sent_fragments(const struct stream_out *out, const struct stream_sent *sent)
{
    uint32_t bytes = sent->index == out->next_index ? out->next_offset : sent->fragmented_bytes;
    return bytes == 0 ? 0 : reassembly_bits((bytes - 1) / sent->fragment_bytes + 1);
}

static void note_gap(struct stream_out *out,
                     const struct replica_context *context,
                     uint64_t index,
                     uint64_t bitmap,
                     bool is_first)
{
    struct stream_sent *sent = stream_sent_at(out, index);
    bool has_other_size = sent->index == index && index < out->next_index &&
                          (bitmap & sent_fragments(out, sent)) == 0;
    if (sent->index != index || has_other_size) {
        /* The follower discards larger fragments when a smaller one arrives. */
        *sent = (struct stream_sent){.index = index,
                                     .fragment_bytes = FRAGMENT_BYTES_MIN,
                                     .fragmented_bytes = ENTRY_BYTES_MAX};
    }
    sent->repeated = sent->repeat_number > out->flight.arrived_number ? sent->repeated : 0;
    uint64_t lost = bitmap & sent_fragments(out, sent) & ~sent->repeated & ~sent->missing;
    if (lost == 0) {
        return;
    }
    sent->missing |= lost;
    out->sent_all_index = UINT64_MAX;
    out->gap_index = out->gap_index == 0 ? index : min_u64(index, out->gap_index);
    out->gap_end_index = max_u64(index + 1, out->gap_end_index);
    if (is_first) {
        frame_size_check_loss(out, context, index, bitmap);
    }
    out->flight.lost_index = max_u64(index, out->flight.lost_index);
    (void)window_lost(&out->flight.window, (uint32_t)__builtin_popcountll(lost), sent->sent_ns,
                      context->now_ns);
}

/* A gap may lie at or below out->received_index, which never falls within a stream: when the
 * follower truncates its log, it also discards complete entries above the end of the log. */
[[gnu::noinline]] static void
note_gaps(struct stream_out *out, const struct replica_context *context, const struct wire_ack *ack)
{
    const uint64_t first = max_u64(out->durable_index, context->log->start.last.index) + 1;
    const uint64_t end = out->next_index + (out->next_offset > 0);
    for (uint32_t i = 0; i < ack->gap_count; i++) {
        const struct wire_gap gap = wire_gap_at(ack, i);
        const uint64_t begin = ack->received_index + gap.distance;
        for (uint64_t index = max_u64(begin, first); index < min_u64(begin + gap.count, end);
             index++) {
            note_gap(out, context, index, gap.bitmap, index == ack->received_index + 1);
        }
    }
}

/* An entry that is complete without its retransmissions had only late fragments. */
void flight_take_back(struct stream_out *out, const struct wire_ack *ack)
{
    const uint64_t last = min_u64(ack->received_index, out->flight.lost_index);
    for (uint64_t index = out->received_index + 1; index <= last; index++) {
        const struct stream_sent *sent = stream_sent_at(out, index);
        if (sent->index == index) {
            uint64_t late = sent->missing | (sent->repeat_number > ack->echo ? sent->repeated : 0);
            window_found(&out->flight.window, (uint32_t)__builtin_popcountll(late));
        }
    }
}

bool flight_ack(struct stream_out *out,
                const struct replica_context *context,
                const struct wire_ack *ack)
{
    struct stream_flight *flight = &out->flight;
    const uint64_t before = flight->arrived_number;
    const uint64_t echo =
        ack->echo != 0 ? min_u64(ack->echo, flight->sent_number) : flight->sent_number;
    if (UNLIKELY(flight->has_echo && (ack->echo == 0 || echo < before))) {
        return false; /* A later ACK has overtaken this one. */
    }
    flight->has_echo = ack->echo != 0;
    flight->arrived_number = echo;
    flight->timed_number = flight->has_echo ? flight->timed_number : 0;
    if (UNLIKELY(flight->timed_number != 0) && echo >= flight->timed_number) {
        measure(flight, context);
    }
    if (UNLIKELY(ack->gap_count > 0)) {
        note_gaps(out, context, ack);
    }
    return flight->has_echo && echo > before && before < flight->data_number;
}

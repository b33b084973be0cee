/* frame_size.c: the size of the frames that the leader sends to one follower.
 *
 * A session begins with frames for an MTU of 1500, or smaller ones if the leader's port requires
 * it. The follower reports what its port accepts. After a probe of a larger size has arrived, the
 * leader uses that size from the next entry on. It returns to a smaller size when retransmissions
 * fail repeatedly. The fragments of an entry in flight may shrink, but never grow.
 */
#include "engine/replication/stream_out_internal.h"

#include <string.h>

static uint32_t smaller_of(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

void frame_size_begin(struct stream_out *out, const struct replica_context *context)
{
    out->frame_size = (struct frame_size){
        .current_bytes = smaller_of(context->outbox->nic->frame_bytes_max, FRAME_BYTES_USUAL),
        .probe_number = out->frame_size.probe_number,
        .next_probe_ns = context->now_ns,
        .probe_sent_ns = context->now_ns,
        .probe_interval_ns = STREAM_PROBE_MIN_NS,
    };
    out->path_test = (struct path_test){.is_running = false};
    memset(out->fragmentations, 0, STREAM_ENTRIES_MAX * sizeof *out->fragmentations);
}

static struct stream_fragmentation *fragmentation_at(const struct stream_out *out, uint64_t index)
{
    return &out->fragmentations[index & (STREAM_ENTRIES_MAX - 1)];
}

void frame_size_begin_entry(struct stream_out *out, uint64_t index)
{
    *fragmentation_at(out, index) = (struct stream_fragmentation){
        .index = index, .fragment_bytes = wire_fragment_bytes(out->frame_size.current_bytes)};
}

/* If the fragment size of an entry is no longer known, use the smallest: the follower discards
 * larger fragments when a smaller one arrives. */
uint32_t frame_size_fragment_bytes(const struct stream_out *out, uint64_t index)
{
    const struct stream_fragmentation *fragmentation = fragmentation_at(out, index);
    return fragmentation->index == index ? fragmentation->fragment_bytes : FRAGMENT_BYTES_MIN;
}

/* Use smaller frames from now on, also for the entries in flight. */
static void
shrink(struct stream_out *out, const struct replica_context *context, uint32_t frame_bytes)
{
    struct frame_size *size = &out->frame_size;
    ASSERT(frame_bytes >= ENTRY_FRAME_BYTES_MIN);
    ASSERT(frame_bytes < size->current_bytes);
    size->current_bytes = frame_bytes;
    size->losses = 0;
    size->probe_interval_ns = STREAM_PROBE_MAX_NS;
    size->next_probe_ns = context->now_ns + STREAM_PROBE_MAX_NS;
    uint32_t fragment_bytes = wire_fragment_bytes(frame_bytes);
    for (uint32_t i = 0; i < STREAM_ENTRIES_MAX; i++) {
        struct stream_fragmentation *fragmentation = &out->fragmentations[i];
        fragmentation->fragment_bytes = smaller_of(fragmentation->fragment_bytes, fragment_bytes);
    }
    out->next_offset = 0;
    out->missing_bitmap = ~0ull; /* The reported bits are of larger fragments: send all again. */
    context->counters->frames_shrunk++;
}

/* If the follower reports the same gap again and again, its ACKs arrive, but frames of this size do
 * not. Smaller ones may arrive. */
void frame_size_check_loss(struct stream_out *out, const struct replica_context *context)
{
    struct frame_size *size = &out->frame_size;
    bool is_same =
        out->missing_index == size->lost_index && out->missing_bitmap == size->lost_bitmap;
    size->losses = is_same ? size->losses + 1 : 0;
    size->lost_index = out->missing_index;
    size->lost_bitmap = out->missing_bitmap;
    /* The loss of smaller fragments does not show that frames of the current size are too large. */
    bool is_full_size = frame_size_fragment_bytes(out, out->missing_index) >=
                        wire_fragment_bytes(size->current_bytes);
    if (size->losses < STREAM_SIZE_LOSSES_MAX || !is_full_size ||
        size->current_bytes == ENTRY_FRAME_BYTES_MIN) {
        return;
    }
    shrink(out, context,
           size->current_bytes > FRAME_BYTES_USUAL ? FRAME_BYTES_USUAL : ENTRY_FRAME_BYTES_MIN);
}

void frame_size_send_probe(struct stream_out *out,
                           const struct replica_context *context,
                           uint32_t frame_bytes)
{
    struct frame_size *size = &out->frame_size;
    size->probe_number = size->probe_number == UINT8_MAX ? 1 : (uint8_t)(size->probe_number + 1);
    struct wire_frame frame = {
        .header = replica_context_header(context, WIRE_PROBE, out->peer),
        .probe = {.session = out->session, .number = size->probe_number},
    };
    frame.header.to_incarnation = out->incarnation;
    wire_pad(&frame, frame_bytes);
    outbox_put(context->outbox, out->address, &frame);
    context->counters->probes_sent++;
}

uint32_t frame_size_probe(struct stream_out *out, const struct replica_context *context)
{
    struct frame_size *size = &out->frame_size;
    if (size->target_bytes <= size->current_bytes || context->now_ns < size->next_probe_ns) {
        return 0;
    }
    size->probed_bytes = size->target_bytes;
    /* Count the last probe as failed only if an ACK arrived well after it. Without an
     * ACK the peer may be slow or down. */
    size->probes_failed += out->heard_ns > size->probe_sent_ns + size->probe_interval_ns / 4;
    size->probe_sent_ns = context->now_ns;
    size->next_probe_ns = context->now_ns + size->probe_interval_ns;
    size->probe_interval_ns *= 2;
    if (size->probe_interval_ns > STREAM_PROBE_MAX_NS) {
        size->probe_interval_ns = STREAM_PROBE_MAX_NS;
    }
    frame_size_send_probe(out, context, size->target_bytes);
    return 1;
}

void frame_size_ack(struct stream_out *out,
                    const struct replica_context *context,
                    const struct wire_ack *ack)
{
    struct frame_size *size = &out->frame_size;
    if (ack->frame_bytes == 0) {
        return;
    }
    size->target_bytes = smaller_of(ack->frame_bytes, context->outbox->nic->frame_bytes_max);
    if (size->target_bytes < size->current_bytes) {
        shrink(out, context, size->target_bytes);
    }
    bool has_arrived = size->probed_bytes != 0 && ack->probe == size->probe_number;
    if (has_arrived && size->probed_bytes > size->current_bytes) {
        size->current_bytes = size->probed_bytes;
        /* Later ACKs repeat the number, but frames may have shrunk again by then. */
        size->probed_bytes = 0;
        size->probes_failed = 0;
        size->losses = 0;
        context->counters->frames_grown++;
    }
}

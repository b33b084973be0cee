/* outbox.c: see outbox.h. */
#include "engine/wire/outbox.h"

#include "engine/wire/successors.h"

[[gnu::noinline]] static void keep(struct outbox *outbox, uint32_t frames)
{
    for (; frames != 0; frames &= frames - 1) {
        port_backlog_put(&outbox->backlog, outbox->nic, &outbox->sends[__builtin_ctz(frames)]);
    }
}

[[gnu::noinline]] static void note_refused(struct outbox *outbox)
{
    uint32_t refused = outbox->nic->tx_refused;
    if (outbox->backlog.bytes == nullptr) {
        outbox->refused = refused;
        return;
    }
    nic_take_back(outbox->nic, (uint32_t)__builtin_popcount(refused));
    keep(outbox, refused);
}

uint32_t outbox_flush(struct outbox *outbox)
{
    uint32_t count = outbox->count;
    if (count > 0) {
        outbox->refused = 0;
        if (outbox_has_backlog(outbox)) {
            keep(outbox, nic_frames_between(0, count));
        } else if (UNLIKELY(nic_tx_burst(outbox->nic, outbox->sends, count) < count)) {
            note_refused(outbox);
        }
        outbox->count = 0;
    }
    return count;
}

/* Queue the send that the caller has written behind the last one. */
static void queue(struct outbox *outbox)
{
    if (++outbox->count == TX_BURST_MAX) {
        (void)outbox_flush(outbox);
    }
}

/* Queue the frame's first send, which the caller has written, and its successors. */
[[gnu::noinline]] static void queue_run(struct outbox *outbox, const struct wire_frame *frame)
{
    struct nic_send send = outbox->sends[outbox->count];
    ASSERT(frame->successor_count <= successors_max(frame));
    struct successor_head head;
    successor_begin(&head, frame, send.head);
    queue(outbox);
    for (uint32_t left = frame->successor_count; left > 0; left--) {
        ASSERT(outbox->count < TX_BURST_MAX);
        send.head = outbox->heads[outbox->count];
        send.body += send.body_bytes;
        successor_encode(&head, send.body, outbox->heads[outbox->count]);
        outbox->sends[outbox->count] = send;
        queue(outbox);
    }
}

void outbox_put(struct outbox *outbox, struct nic_address to, const struct wire_frame *frame)
{
    ASSERT(outbox->count < TX_BURST_MAX);
    uint8_t *head = outbox->heads[outbox->count];
    uint32_t head_bytes = wire_encode(frame, head);
    ASSERT(head_bytes <= WIRE_HEAD_BYTES_MAX);
    ASSERT(head_bytes + frame->payload_bytes <= outbox->nic->frame_bytes_max);
    outbox->sends[outbox->count] = (struct nic_send){
        .to = to,
        .head = head,
        .head_bytes = head_bytes,
        .body = frame->payload_bytes == 0 ? nullptr : frame->payload,
        .body_bytes = frame->payload_bytes,
        .is_repeat = frame->is_repeat,
        .goes_alone = frame->goes_alone,
    };
    if (frame->successor_count > 0) {
        queue_run(outbox, frame);
    } else {
        queue(outbox);
    }
}

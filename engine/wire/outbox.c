/* outbox.c: see outbox.h. */
#include "engine/wire/outbox.h"

#include "engine/wire/successors.h"

uint32_t outbox_flush(struct outbox *outbox)
{
    uint32_t count = outbox->count;
    if (count > 0) {
        (void)nic_tx_burst(outbox->nic, outbox->sends, count);
        outbox->count = 0;
    }
    return count;
}

static void queue(struct outbox *outbox, const struct nic_send *send)
{
    outbox->sends[outbox->count++] = *send;
    if (outbox->count == TX_BURST_MAX) {
        (void)outbox_flush(outbox);
    }
}

/* `send` was queued last. Its head is still there, also after a flush. */
static void
put_successors(struct outbox *outbox, const struct wire_frame *frame, struct nic_send send)
{
    ASSERT(frame->successor_count <= successors_max(frame));
    struct successor_head head;
    successor_begin(&head, frame, send.head);
    for (uint32_t left = frame->successor_count; left > 0; left--) {
        ASSERT(outbox->count < TX_BURST_MAX);
        send.head = outbox->heads[outbox->count];
        send.body += send.body_bytes;
        successor_encode(&head, send.body, outbox->heads[outbox->count]);
        queue(outbox, &send);
    }
}

void outbox_put(struct outbox *outbox, struct nic_address to, const struct wire_frame *frame)
{
    ASSERT(outbox->count < TX_BURST_MAX);
    uint8_t *head = outbox->heads[outbox->count];
    uint32_t head_bytes = wire_encode(frame, head);
    ASSERT(head_bytes <= WIRE_HEAD_BYTES_MAX);
    ASSERT(head_bytes + frame->payload_bytes <= outbox->nic->frame_bytes_max);
    const struct nic_send send = {
        .to = to,
        .head = head,
        .head_bytes = head_bytes,
        .body = frame->payload_bytes == 0 ? NULL : frame->payload,
        .body_bytes = frame->payload_bytes,
        .is_repeat = frame->is_repeat,
        .goes_alone = frame->goes_alone,
    };
    queue(outbox, &send);
    if (frame->successor_count > 0) {
        put_successors(outbox, frame, send);
    }
}

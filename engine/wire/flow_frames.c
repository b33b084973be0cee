/* flow_frames.c: encodes and decodes the frames of flow_frames.h, and makes every check that needs
 * only the frame. */
#include "engine/wire/layout.h"

static enum wire_reason receipt_decode(const struct receipt_layout *fixed, struct wire_frame *out)
{
    if (fixed->session == 0 || fixed->received_sequence == 0 ||
        fixed->received_sequence >= NUMBER_LIMIT || (fixed->has_last | fixed->is_in_line) > 1 ||
        fixed->first_missing >= LARGE_BATCH_BYTES_MAX / FRAGMENT_BYTES_MIN ||
        fixed->asked_end > LARGE_BATCH_BYTES_MAX) {
        return WIRE_DROP_bad_field;
    }
    out->receipt = (struct wire_receipt){
        .session = fixed->session,
        .received_sequence = fixed->received_sequence,
        .arrived = fixed->arrived,
        .has_last = fixed->has_last == 1,
        .is_in_line = fixed->is_in_line == 1,
        .first_missing = fixed->first_missing,
        .asked_end = fixed->asked_end,
    };
    return WIRE_DROP_ok;
}

static enum wire_reason range_decode(const struct read_range_layout *fixed, struct wire_frame *out)
{
    if ((fixed->offset | fixed->end) >= NUMBER_LIMIT || fixed->offset > fixed->end ||
        fixed->skip > LARGE_RECORD_BYTES_MAX || fixed->frame_bytes < ENTRY_FRAME_BYTES_MIN ||
        fixed->frame_bytes > FRAME_BYTES_MAX ||
        fixed->flags > (RANGE_ONCE | RANGE_ASKS | RANGE_BATCHES | RANGE_LARGE) ||
        !wire_all_zero(fixed->reserved, sizeof fixed->reserved)) {
        return WIRE_DROP_bad_field;
    }
    out->read_range = (struct wire_read_range){
        .offset = fixed->offset,
        .end = fixed->end,
        .proof = fixed->proof,
        .skip = fixed->skip,
        .received = fixed->received,
        .window = fixed->window,
        .frame_bytes = fixed->frame_bytes,
        .once = (fixed->flags & RANGE_ONCE) != 0,
        .asks = (fixed->flags & RANGE_ASKS) != 0,
        .batches = (fixed->flags & RANGE_BATCHES) != 0,
        .large = (fixed->flags & RANGE_LARGE) != 0,
    };
    return WIRE_DROP_ok;
}

enum wire_reason wire_flow_decode(const struct head_layout *head, struct wire_frame *out)
{
    switch (head->header.kind) {
    case WIRE_RECEIPT:
        return receipt_decode(&head->receipt, out);
    case WIRE_READ_RANGE:
        return range_decode(&head->read_range, out);
    default:
        ASSERT(head->header.kind == WIRE_READ_PROOF);
        out->read_proof.proof = head->read_proof.proof;
        return WIRE_DROP_ok;
    }
}

static struct read_range_layout range_encode(const struct wire_read_range *range)
{
    return (struct read_range_layout){
        .offset = range->offset,
        .end = range->end,
        .proof = range->proof,
        .skip = range->skip,
        .received = range->received,
        .window = range->window,
        .frame_bytes = range->frame_bytes,
        .flags =
            (uint8_t)((range->once ? RANGE_ONCE : 0u) | (range->asks ? RANGE_ASKS : 0u) |
                      (range->batches ? RANGE_BATCHES : 0u) | (range->large ? RANGE_LARGE : 0u)),
    };
}

void wire_flow_encode(const struct wire_frame *frame, struct head_layout *head)
{
    switch (head->header.kind) {
    case WIRE_RECEIPT:
        head->receipt = (struct receipt_layout){
            .session = frame->receipt.session,
            .received_sequence = frame->receipt.received_sequence,
            .arrived = frame->receipt.arrived,
            .has_last = frame->receipt.has_last ? 1 : 0,
            .is_in_line = frame->receipt.is_in_line ? 1 : 0,
            .first_missing = frame->receipt.first_missing,
            .asked_end = frame->receipt.asked_end,
        };
        return;
    case WIRE_READ_RANGE:
        head->read_range = range_encode(&frame->read_range);
        return;
    default:
        ASSERT(head->header.kind == WIRE_READ_PROOF);
        head->read_proof.proof = frame->read_proof.proof;
    }
}

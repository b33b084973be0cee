/* successors.h: encodes and checks fragments by the head of the fragment before them.
 *
 * The *successor* of a fragment of an ENTRY or a REQUEST is the next fragment, if its head differs
 * only in offset and CRC. Most frames of a busy cluster are successors. A receiver predicts each
 * byte of such a head, and decodes a frame that differs like any other. So it accepts as a
 * successor only what wire_receive() accepts.
 */
#ifndef ENGINE_WIRE_SUCCESSORS_H
#define ENGINE_WIRE_SUCCESSORS_H

#include "engine/wire/wire.h"

/* The head of one fragment after another. */
struct successor_head {
    enum wire_kind kind;
    uint32_t offset;
    uint32_t payload_bytes;
    uint32_t prefix_crc; /* Of the bytes before the offset, which never change. */
    uint8_t bytes[WIRE_HEAD_BYTES_MAX];
};

/* How many successors a fragment can have: 0 if it asks for a receipt. The last fragment of a
 * request is never a successor. */
uint32_t successors_max(const struct wire_frame *frame);

/* Begin with a fragment and its encoded head. */
void successor_begin(struct successor_head *head,
                     const struct wire_frame *frame,
                     const uint8_t *encoded);

/* Encode the head of the next successor, which has this payload, into `out`. */
void successor_encode(struct successor_head *head, const uint8_t *payload, uint8_t *out);

/* `frame` was decoded from the first of `count` received frames. Add its successors among them to
 * it, and count them as valid. */
void successors_receive(struct wire_frame *frame,
                        const struct nic_frame *received,
                        uint32_t count,
                        struct wire_counters *counters);

/* The payload of a received frame (number 0), or of one of its successors. */
static inline const uint8_t *successor_payload(const struct wire_frame *frame, uint32_t number)
{
    ASSERT(number <= frame->successor_count);
    if (number == 0) {
        return frame->payload;
    }
    const struct nic_frame *successor = &frame->successors[number - 1];
    return successor->data + successor->bytes - frame->payload_bytes;
}

/* A bitmap of a frame and its successors, if the frame is fragment `number`. */
static inline uint64_t successor_bits(const struct wire_frame *frame, uint32_t number)
{
    ASSERT(number + frame->successor_count < FRAGMENTS_MAX);
    return ((2ull << frame->successor_count) - 1) << number;
}

#endif

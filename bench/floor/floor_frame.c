/* floor_frame.c: see floor_frame.h. */
#include "bench/floor/floor_frame.h"

#include "engine/base/assert.h"
#include "engine/wire/wire.h"

#include <string.h>

/* The engine's frame of the same purpose, whose head is as long. */
static const enum wire_kind engine_kinds[] = {
    [FLOOR_REQUEST] = WIRE_REQUEST, [FLOOR_REPLY] = WIRE_REPLY, [FLOOR_FORWARD] = WIRE_ENTRY,
    [FLOOR_ACK] = WIRE_ACK,         [FLOOR_ECHO] = WIRE_ACK,    [FLOOR_ECHO_REPLY] = WIRE_ACK,
    [FLOOR_BEGIN] = WIRE_ACK,       [FLOOR_BEGUN] = WIRE_ACK,
};

void floor_frame_send(struct nic *nic,
                      struct nic_address to,
                      const struct floor_frame *frame,
                      const uint8_t *payload)
{
    ASSERT(frame->bytes <= ENTRY_BYTES_MAX);
    uint32_t head_bytes = wire_head_bytes(engine_kinds[frame->kind]);
    ASSERT(head_bytes >= sizeof(*frame));
    uint32_t room = nic->frame_bytes_max - head_bytes;
    uint32_t sent_bytes = 0;
    do {
        uint32_t left = frame->bytes - sent_bytes;
        uint32_t bytes = left < room ? left : room;
        struct floor_frame fragment = *frame;
        fragment.magic = FLOOR_MAGIC;
        fragment.last = bytes == left;
        uint8_t head[WIRE_HEAD_BYTES_MAX] = {0};
        memcpy(head, &fragment, sizeof(fragment));
        struct nic_send send = {.to = to,
                                .head = head,
                                .body = bytes > 0 ? payload + sent_bytes : NULL,
                                .head_bytes = head_bytes,
                                .body_bytes = bytes};
        (void)nic_tx_burst(nic, &send, 1);
        sent_bytes += bytes;
    } while (sent_bytes < frame->bytes);
}

bool floor_frame_decode(const struct nic_frame *received, struct floor_frame *frame)
{
    if (received->bytes < sizeof(*frame)) {
        return false;
    }
    memcpy(frame, received->data, sizeof(*frame));
    return frame->magic == FLOOR_MAGIC;
}

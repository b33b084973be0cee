/* floor_frame.c: see floor_frame.h. */
#include "bench/floor/floor_frame.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"
#include "engine/wire/wire.h"

#include <string.h>

/* A head is as long as that of the engine's frame of the same purpose. */
uint32_t floor_head_bytes(enum floor_frame_kind kind)
{
    return wire_head_bytes(kind == FLOOR_REQUEST   ? WIRE_REQUEST
                           : kind == FLOOR_REPLY   ? WIRE_REPLY
                           : kind == FLOOR_FORWARD ? WIRE_ENTRY
                                                   : WIRE_ACK);
}

void floor_burst_begin(struct floor_burst *burst, const struct floor_link *link)
{
    burst->link = *link;
    burst->count = 0;
}

void floor_burst_flush(struct floor_burst *burst)
{
    if (burst->count > 0) {
        (void)nic_tx_burst(burst->link.nic, burst->sends, burst->count);
        burst->count = 0;
    }
}

void floor_burst_add(struct floor_burst *burst,
                     struct nic_address to,
                     const struct floor_frame *frame,
                     const uint8_t *payload)
{
    const struct floor_link *link = &burst->link;
    ASSERT(frame->bytes <= ENTRY_BYTES_MAX);
    uint32_t head_bytes = floor_head_bytes(frame->kind);
    ASSERT(head_bytes >= sizeof(*frame) + sizeof(link->cluster));
    uint32_t room = link->nic->frame_bytes_max - head_bytes;
    uint32_t sent_bytes = 0;
    do {
        uint32_t left = frame->bytes - sent_bytes;
        uint32_t bytes = min_u32(left, room);
        struct floor_frame fragment = *frame;
        fragment.magic = FLOOR_MAGIC;
        fragment.last = bytes == left;
        uint8_t *head = memset(burst->heads[burst->count], 0, WIRE_HEAD_BYTES_MAX);
        memcpy(head, &fragment, sizeof(fragment));
        memcpy(head + sizeof(fragment), &link->cluster, sizeof(link->cluster));
        burst->sends[burst->count++] =
            (struct nic_send){.to = to,
                              .head = head,
                              .body = bytes > 0 ? payload + sent_bytes : nullptr,
                              .head_bytes = head_bytes,
                              .body_bytes = bytes,
                              .goes_alone = !link->joins};
        if (burst->count == TX_BURST_MAX) {
            floor_burst_flush(burst);
        }
        sent_bytes += bytes;
    } while (sent_bytes < frame->bytes);
}

void floor_link_send(const struct floor_link *link,
                     struct nic_address to,
                     const struct floor_frame *frame,
                     const uint8_t *payload)
{
    struct floor_burst burst;
    floor_burst_begin(&burst, link);
    floor_burst_add(&burst, to, frame, payload);
    floor_burst_flush(&burst);
}

bool floor_frame_decode(const struct nic_frame *received, struct floor_frame *frame)
{
    if (received->bytes < sizeof(*frame)) {
        return false;
    }
    memcpy(frame, received->data, sizeof(*frame));
    return frame->magic == FLOOR_MAGIC;
}

bool floor_link_decode(const struct floor_link *link,
                       const struct nic_frame *received,
                       struct floor_frame *frame)
{
    return floor_frame_decode(received, frame) && frame->kind < FLOOR_KIND_END &&
           received->bytes >= floor_head_bytes(frame->kind) &&
           memcmp(received->data + sizeof(*frame), &link->cluster, sizeof(link->cluster)) == 0;
}

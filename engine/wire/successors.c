/* successors.c: see successors.h. */
#include "engine/wire/successors.h"

#include "engine/base/crc.h"
#include "engine/base/min_max.h"
#include "engine/wire/layout.h"

#include <stddef.h>
#include <string.h>

constexpr uint64_t CRC_AT = offsetof(struct head_layout, header.crc);
constexpr uint64_t ENTRY_OFFSET_AT = offsetof(struct head_layout, entry.offset);
constexpr uint64_t ENTRY_HEAD_BYTES = WIRE_HEADER_BYTES + sizeof(struct entry_layout);
constexpr uint64_t REQUEST_OFFSET_AT = offsetof(struct head_layout, request.offset);
constexpr uint64_t REQUEST_HEAD_BYTES = WIRE_HEADER_BYTES + sizeof(struct request_layout);

uint32_t successors_max(const struct wire_frame *frame)
{
    if (frame->payload_bytes < FRAGMENT_BYTES_MIN) {
        return 0;
    }
    uint32_t rest_bytes = 0; /* From this fragment to where a successor must end. */
    if (frame->header.kind == WIRE_ENTRY) {
        rest_bytes = frame->entry.used_bytes - NODE_HEADER_BYTES - frame->entry.offset;
    } else if (frame->header.kind == WIRE_REQUEST && !frame->request.asks) {
        rest_bytes = frame->request.request_bytes - frame->request.offset - 1;
        /* Only the lower 16 bits of the offset change. */
        uint32_t near_bytes = (~frame->request.offset & UINT16_MAX) + frame->payload_bytes;
        rest_bytes = min_u32(rest_bytes, near_bytes);
    }
    return rest_bytes < frame->payload_bytes ? 0 : rest_bytes / frame->payload_bytes - 1;
}

void successor_begin(struct successor_head *head,
                     const struct wire_frame *frame,
                     const uint8_t *encoded)
{
    bool is_entry = frame->header.kind == WIRE_ENTRY;
    ASSERT(is_entry || frame->header.kind == WIRE_REQUEST);
    head->kind = frame->header.kind;
    head->offset = is_entry ? frame->entry.offset : frame->request.offset & UINT16_MAX;
    head->payload_bytes = frame->payload_bytes;
    memcpy(head->bytes, encoded, is_entry ? ENTRY_HEAD_BYTES : REQUEST_HEAD_BYTES);
    memset(head->bytes + CRC_AT, 0, sizeof(uint32_t));
    head->prefix_crc = crc32c(0, head->bytes, is_entry ? ENTRY_OFFSET_AT : REQUEST_OFFSET_AT);
}

/* Turn the copy of an earlier head in `out` into the next one. Without `has_crc` its CRC is 0. */
[[gnu::always_inline]] static inline void
advance_head(struct successor_head *head, const uint8_t *payload, bool has_crc, uint8_t *out)
{
    const uint32_t offset = head->offset += head->payload_bytes;
    uint32_t crc = 0;
    if (head->kind == WIRE_ENTRY) {
        const size_t rest_at = ENTRY_OFFSET_AT + sizeof offset;
        memcpy(out + ENTRY_OFFSET_AT, &offset, sizeof offset);
        if (has_crc) {
            crc = crc32c(head->prefix_crc, &offset, sizeof offset);
            crc = crc32c(crc, head->bytes + rest_at, ENTRY_HEAD_BYTES - rest_at);
        }
    } else {
        ASSERT(offset <= UINT16_MAX);
        const uint16_t short_offset = (uint16_t)offset;
        const size_t rest_at = REQUEST_OFFSET_AT + sizeof short_offset;
        memcpy(out + REQUEST_OFFSET_AT, &short_offset, sizeof short_offset);
        if (has_crc) {
            crc = crc32c(head->prefix_crc, &short_offset, sizeof short_offset);
            crc = crc32c(crc, head->bytes + rest_at, REQUEST_HEAD_BYTES - rest_at);
            crc = crc32c(crc, payload, head->payload_bytes);
        }
    }
    memcpy(out + CRC_AT, &crc, sizeof crc);
}

void successor_encode(struct successor_head *head, const uint8_t *payload, uint8_t *out)
{
    if (head->kind == WIRE_ENTRY) {
        memcpy(out, head->bytes, ENTRY_HEAD_BYTES);
    } else {
        memcpy(out, head->bytes, REQUEST_HEAD_BYTES);
    }
    advance_head(head, payload, true, out);
}

/* Whether the port says the same about both frames. */
static bool arrived_alike(const struct nic_frame *one, const struct nic_frame *other)
{
    return one->bytes == other->bytes && nic_address_equal(one->from, other->from) &&
           one->role == other->role && one->was_sealed == other->was_sealed;
}

void successors_receive(struct wire_frame *frame,
                        const struct nic_frame *received,
                        uint32_t count,
                        struct wire_counters *counters)
{
    ASSERT(count > 0);
    uint32_t count_max = successors_max(frame);
    count_max = min_u32(count_max, count - 1);
    if (count_max == 0) {
        return;
    }
    const uint32_t head_bytes = received->bytes - frame->payload_bytes;
    const struct nic_frame *next = received + 1;
    struct successor_head head;
    successor_begin(&head, frame, received->data);
    uint8_t expected[WIRE_HEAD_BYTES_MAX];
    memcpy(expected, head.bytes, head_bytes);
    for (; next <= received + count_max && arrived_alike(received, next); next++) {
        advance_head(&head, next->data + head_bytes, !next->was_sealed, expected);
        if (memcmp(next->data, expected, head_bytes) != 0) {
            break;
        }
    }
    frame->successors = received + 1;
    frame->successor_count = (uint32_t)(next - frame->successors);
    counters->ok += frame->successor_count;
}

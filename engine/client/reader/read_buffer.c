/* read_buffer.c: see read_buffer.h. */
#include "engine/client/reader/read_buffer.h"

#include <string.h>

struct read_frame
read_frame_of(const struct wire_read_reply *reply, const uint8_t *records, uint32_t records_bytes)
{
    struct read_frame frame = {
        .begin = {reply->offset, reply->skip},
        .end = {reply->offset + reply->record_count, reply->record_count == 0 ? reply->skip : 0},
        .term = reply->term,
        .records = records,
        .records_bytes = records_bytes,
        .record_count = reply->record_count,
    };
    if (reply->partial) {
        struct record_header last = {0};
        for (uint32_t i = 0, at = 0; i < reply->record_count; i++) {
            memcpy(&last, records + at, sizeof last);
            at += wire_time_bytes(&last) + record_body_bytes(last.bytes);
        }
        frame.end.offset--;
        frame.end.skip = last.bytes + (reply->record_count == 1 ? reply->skip : 0);
    }
    return frame;
}

void read_buffer_init(struct read_buffer *buffer, struct mem *mem, uint32_t frame_bytes)
{
    uint32_t capacity =
        (READ_BUFFER_BYTES - 128) / (frame_bytes + (uint32_t)sizeof(struct read_slot));
    *buffer = (struct read_buffer){.capacity = capacity, .frame_bytes = frame_bytes};
    buffer->slots = mem_alloc(mem, "places of read frames", capacity, sizeof *buffer->slots, 64);
    uint8_t *bytes = mem_alloc(mem, "read frames", capacity, frame_bytes, 64);
    for (uint32_t i = 0; i < capacity; i++) {
        buffer->slots[i].bytes = bytes + (uint64_t)i * frame_bytes;
    }
}

static struct read_slot *slot_at(const struct read_buffer *buffer, uint32_t number)
{
    return &buffer->slots[(buffer->first + number) % buffer->capacity];
}

bool read_buffer_put(struct read_buffer *buffer,
                     const struct read_frame *frame,
                     struct read_point delivered)
{
    uint32_t at = buffer->count;
    while (at > 0 && read_point_is_before(frame->begin, read_buffer_at(buffer, at - 1)->begin)) {
        at--;
    }
    struct read_point have = at == 0 ? delivered : read_buffer_at(buffer, at - 1)->end;
    have = read_point_is_before(have, delivered) ? delivered : have;
    if (!read_point_is_before(have, frame->end) || at == buffer->capacity ||
        frame->records_bytes > buffer->frame_bytes) {
        return false;
    }
    buffer->count += buffer->count < buffer->capacity;
    uint8_t *bytes = slot_at(buffer, buffer->count - 1)->bytes;
    for (uint32_t i = buffer->count - 1; i > at; i--) {
        *slot_at(buffer, i) = *slot_at(buffer, i - 1);
    }
    struct read_slot *slot = slot_at(buffer, at);
    *slot = (struct read_slot){.frame = *frame, .bytes = bytes};
    slot->frame.records = bytes;
    if (frame->records_bytes > 0) {
        memcpy(bytes, frame->records, frame->records_bytes);
    }
    return read_point_is_before(have, frame->begin);
}

void read_buffer_pop(struct read_buffer *buffer)
{
    ASSERT(buffer->count > 0);
    buffer->count--;
    /* A reader that keeps up uses the same few slots, which stay in the CPU's cache. */
    buffer->first = buffer->count == 0 ? 0 : (buffer->first + 1) % buffer->capacity;
}

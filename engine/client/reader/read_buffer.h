/* read_buffer.h: keeps the frames of a stream of records in order until they are delivered.
 *
 * Frames may arrive in any order and overlap. Where one ends before the next begins there is a
 * hole. Must not know nodes or time.
 */
#ifndef ENGINE_CLIENT_READER_READ_BUFFER_H
#define ENGINE_CLIENT_READER_READ_BUFFER_H

#include "engine/base/mem.h"
#include "engine/wire/wire.h"

#include <stdint.h>

/* Byte `skip` of the payload of the record at `offset`. */
struct read_point {
    uint64_t offset;
    uint32_t skip;
};

static inline bool read_point_is_before(struct read_point one, struct read_point other)
{
    return one.offset < other.offset || (one.offset == other.offset && one.skip < other.skip);
}

/* Missing frames, and the latest request for them. */
struct read_hole {
    uint64_t active_ns; /* When the hole appeared, or the request was sent or brought a frame. */
    uint16_t frames;    /* About how many fill the hole. */
    uint16_t token;     /* The low bits of the request's. */
    uint8_t requested;  /* Frames, of which those up to the next number have arrived or are lost. */
    uint8_t received;
    uint8_t timeouts; /* In a row. */
    bool has_shrunk;  /* The window, since the request. Its further losses are the same event. */
    bool is_new;      /* Its frames may only be late, so they have not counted as lost yet. */
    bool is_numbered; /* They are the frames of the main stream before the number `end`. */
    uint32_t end;
};

/* The records of a READ_REPLY. One without records marks how far the node has sent. */
struct read_frame {
    struct read_point begin;
    struct read_point end;
    uint64_t term;
    const uint8_t *records;
    uint32_t records_bytes;
    uint32_t record_count;
    struct read_hole hole; /* Before this frame. */
};

/* `records` are validated. The result points to them. */
struct read_frame
read_frame_of(const struct wire_read_reply *reply, const uint8_t *records, uint32_t records_bytes);

struct read_slot {
    struct read_frame frame;
    uint8_t *bytes; /* Moves with the slot. */
};

struct read_buffer {
    struct read_slot *slots; /* A ring, ordered by `begin`. */
    uint32_t capacity;
    uint32_t frame_bytes;
    uint32_t first;
    uint32_t count;
};

/* Allocate at most READ_BUFFER_BYTES, for frames with up to `frame_bytes` of records. */
void read_buffer_init(struct read_buffer *buffer, struct mem *mem, uint32_t frame_bytes);

static inline struct read_frame *read_buffer_at(const struct read_buffer *buffer, uint32_t number)
{
    ASSERT(number < buffer->count);
    uint32_t at = buffer->first + number;
    return &buffer->slots[at < buffer->capacity ? at : at - buffer->capacity].frame;
}

/* Copy a frame, unless it brings nothing behind `delivered` and the frame before it. A full buffer
 * drops its last frame. Returns whether a hole may have appeared. */
bool read_buffer_put(struct read_buffer *buffer,
                     const struct read_frame *frame,
                     struct read_point delivered);

/* Remove the first frame. */
void read_buffer_pop(struct read_buffer *buffer);

#endif

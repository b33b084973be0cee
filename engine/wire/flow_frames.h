/* flow_frames.h: the frames with which a client and a node keep many frames in flight. wire.h
 * includes this file.
 *
 * A node sends them only in reply.
 */
#ifndef ENGINE_WIRE_FLOW_FRAMES_H
#define ENGINE_WIRE_FLOW_FRAMES_H

#include "engine/base/entry.h"

#include <stdint.h>

/* RECEIPT: which frames of the request header.token the leader has. It answers a REQUEST with
 * `asks` if that request, or an earlier one of its session, lacks frames. A large request gets one
 * for each `asks`, and one when it gets a buffer after it has stood in line. A second receipt
 * follows when late frames complete the request. It has an `asked_end` if they came after the frame
 * that asked, also for a request that is not large. */
struct wire_receipt {
    uint64_t session;
    uint64_t received_sequence; /* The leader has all requests below this number, complete. */
    uint64_t arrived;           /* Bit i: fragment i has arrived. The last fragment has no bit. */
    bool has_last;
    /* Only for a large request: */
    bool is_in_line;        /* It has no buffer yet, so its frames are dropped. */
    uint16_t first_missing; /* The fragment from which `arrived` counts. */
    uint32_t asked_end; /* The byte at which the fragment with `asks` ends; 0: none has asked. */
};

/* READ_RANGE: open or renew the stream header.token, which delivers the committed records from
 * `offset` to before `end` in READ_REPLYs with `streamed`. The node counts the frames of a stream,
 * and sends while its count is below received + window. */
struct wire_read_range {
    uint64_t offset; /* With `skip`: where the stream begins, if the node does not know it. */
    uint64_t end;
    uint64_t proof; /* From READ_PROOF. */
    uint32_t skip;
    uint32_t received; /* The highest frame number that the client has seen. It may wrap. */
    uint16_t window;
    uint16_t frame_bytes; /* The largest frame that the client accepts. */
    bool once;            /* A further stream that repairs a hole, and is never renewed. */
    bool asks;            /* Reply at once, without records, where the stream is. */
    bool batches;         /* Records keep `continues`. */
    bool large;           /* Large batches are welcome. */
};

/* A node pads a frame of a stream to its full size if fewer bytes than these remain. */
constexpr uint32_t WIRE_STREAM_PADDING_BYTES = 40;

/* In a stream, a record whose first reserved byte is 1 has a time between its header and its
 * payload. The later records of the frame have the same time, until one has another. */
static inline uint32_t wire_time_bytes(const struct record_header *record)
{
    return record->reserved[0] * (uint32_t)sizeof(uint64_t);
}

/* READ_PROOF: the reply to a READ_RANGE with a wrong proof. Only a client that receives frames at
 * its address learns the right one. */
struct wire_read_proof {
    uint64_t proof;
};

#endif

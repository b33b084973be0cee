/* floor_frame.h: the frames of the floors. Each is as long as the engine's frame of the same
 * purpose, but only its head has a meaning.
 */
#ifndef BENCH_FLOOR_FLOOR_FRAME_H
#define BENCH_FLOOR_FLOOR_FRAME_H

#include "net/nic.h"

#include <stdbool.h>
#include <stdint.h>

#define FLOOR_MAGIC           0x4c464854u /* "THFL" */
#define FLOOR_FRAME_BYTES_MIN 24u

enum floor_frame_kind {
    FLOOR_REQUEST = 1,
    FLOOR_REPLY,
    FLOOR_FORWARD,
    FLOOR_ACK,
    FLOOR_ECHO,
    FLOOR_ECHO_REPLY,
    FLOOR_BEGIN,
    FLOOR_BEGUN,
};

struct floor_frame {
    uint32_t magic; /* Set by floor_frame_send(), as is `last`. */
    uint8_t kind;   /* enum floor_frame_kind */
    uint8_t last;   /* True in the last fragment. */
    uint16_t mode;  /* enum floor_mode, in FLOOR_BEGIN. */
    uint64_t id;    /* Of the first record, of a round, of an echo or of a FLOOR_BEGIN. */
    uint32_t count; /* Records, or pages to write. */
    uint32_t bytes; /* Payload of all fragments together. */
};

_Static_assert(sizeof(struct floor_frame) == FLOOR_FRAME_BYTES_MIN, "the shortest frame is a head");

/* Send a frame with the first `frame->bytes` of `payload`, in as many fragments as the port needs.
 * A frame that the port drops is lost. */
void floor_frame_send(struct nic *nic,
                      struct nic_address to,
                      const struct floor_frame *frame,
                      const uint8_t *payload);

/* Returns false for a frame that is not the floor's. */
MUST_USE bool floor_frame_decode(const struct nic_frame *received, struct floor_frame *frame);

#endif

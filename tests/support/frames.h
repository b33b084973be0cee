/* frames.h: valid frames of every kind with random fields, for tests of the codec and for
 * corpora. */
#ifndef TESTS_SUPPORT_FRAMES_H
#define TESTS_SUPPORT_FRAMES_H

#include "engine/base/prng.h"
#include "engine/wire/wire.h"

#include <stdint.h>

extern const enum wire_kind frame_kinds[];
extern const uint32_t frame_kind_count;

/* Create a frame of this kind that wire_decode() accepts. Its payload is written to `payload`,
 * which has FRAME_BYTES_MAX bytes. */
void frame_random(struct prng *prng,
                  enum wire_kind kind,
                  struct wire_frame *frame,
                  uint8_t *payload);

/* Fill in a receiver that accepts the frame. */
void frame_receiver(const struct wire_frame *frame, struct wire_self *self);

/* Write head and payload. Returns the length of the frame. */
uint32_t frame_write(const struct wire_frame *frame, uint8_t *bytes);

/* Correct the length and the checksum after a change. Bytes that are not a frame stay unchanged. */
void frame_reseal(uint8_t *bytes, uint32_t frame_bytes);

bool frame_equal(const struct wire_frame *a, const struct wire_frame *b);

#endif

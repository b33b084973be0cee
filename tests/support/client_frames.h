/* client_frames.h: random contents of frames to and from clients, for frames.c. */
#ifndef TESTS_SUPPORT_CLIENT_FRAMES_H
#define TESTS_SUPPORT_CLIENT_FRAMES_H

#include "engine/base/prng.h"
#include "engine/wire/wire.h"

constexpr uint64_t NUMBER_LIMIT = 1ull << 63;

/* A random number from `low` to `high`, often a small one. */
uint64_t number_random(struct prng *prng, uint64_t low, uint64_t high);

void client_frame_random(struct prng *prng,
                         enum wire_kind kind,
                         struct wire_frame *frame,
                         uint8_t *payload);

#endif

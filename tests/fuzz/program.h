/* program.h: reads an input as a program of one-byte operations with arguments, for targets with a
 * state. One input is read at a time.
 *
 * Any bytes are a valid program. Arguments after the end of the input are zero, which always means
 * "no deviation".
 */
#ifndef TESTS_FUZZ_PROGRAM_H
#define TESTS_FUZZ_PROGRAM_H

#include "engine/base/prng.h"

#include <stddef.h>
#include <stdint.h>

void program_begin(const uint8_t *data, size_t size);
bool program_is_over(void);

/* The next bytes (8 at most) as a number, low byte first. */
uint64_t next_number(uint32_t bytes);

/* Copy the next bytes, `count` at most. Returns how many there were. */
uint32_t next_bytes(uint8_t *bytes, uint32_t count);

/* Returns `value` in most cases, as the next byte says, otherwise a number near it or any number.
 */
uint64_t tweak(uint64_t value);

/* Write correct magic, version, cluster, tag and reserved fields into a frame of at least a header.
 * frame_reseal() writes length and checksum. */
void frame_reseal_identity(uint8_t *frame, uint64_t cluster);

/* For a custom mutator. Half of the time libFuzzer's mutator runs; otherwise operations are
 * inserted after the first `head_bytes`, with random arguments that mostly mean "no deviation".
 * `frame_operation` has `frame_arguments` bytes of arguments, a length of two bytes, and a valid
 * frame of any kind. */
struct program_shape {
    uint8_t operation_count;
    uint8_t frame_operation;
    uint8_t frame_arguments;
    uint8_t head_bytes;
    uint8_t flag; /* A bit of the operation byte, set in 70 % of the operations. */
};
size_t program_mutate(const struct program_shape *shape,
                      uint8_t *data,
                      size_t size,
                      size_t max_size,
                      unsigned int seed);

#endif

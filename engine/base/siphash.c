/* siphash.c: see siphash.h. Like all formats of this project it assumes a little-endian CPU. */
#include "engine/base/siphash.h"

#include <string.h>

constexpr uint32_t WORD_ROUNDS = 2;
constexpr uint32_t FINAL_ROUNDS = 4;

static uint64_t rotate_left(uint64_t value, unsigned bits)
{
    return (value << bits) | (value >> (64 - bits));
}

static void mix(uint64_t state[4], uint32_t round_count)
{
    for (uint32_t i = 0; i < round_count; i++) {
        state[0] += state[1];
        state[2] += state[3];
        state[1] = rotate_left(state[1], 13) ^ state[0];
        state[3] = rotate_left(state[3], 16) ^ state[2];
        state[0] = rotate_left(state[0], 32);
        state[2] += state[1];
        state[0] += state[3];
        state[1] = rotate_left(state[1], 17) ^ state[2];
        state[3] = rotate_left(state[3], 21) ^ state[0];
        state[2] = rotate_left(state[2], 32);
    }
}

static void absorb(uint64_t state[4], uint64_t word)
{
    state[3] ^= word;
    mix(state, WORD_ROUNDS);
    state[0] ^= word;
}

uint64_t siphash(struct siphash_key key, const void *bytes, uint32_t byte_count)
{
    uint64_t state[4] = {key.words[0] ^ 0x736f6d6570736575u, key.words[1] ^ 0x646f72616e646f6du,
                         key.words[0] ^ 0x6c7967656e657261u, key.words[1] ^ 0x7465646279746573u};
    const uint8_t *from = bytes;
    uint64_t word;
    size_t rest_bytes = byte_count;
    for (; rest_bytes >= sizeof word; rest_bytes -= sizeof word, from += sizeof word) {
        memcpy(&word, from, sizeof word);
        absorb(state, word);
    }
    word = (uint64_t)byte_count << 56;
    memcpy(&word, from, rest_bytes);
    absorb(state, word);
    state[2] ^= 0xff;
    mix(state, FINAL_ROUNDS);
    return state[0] ^ state[1] ^ state[2] ^ state[3];
}

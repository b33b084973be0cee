/* record_payload.c: see record_payload.h. */
#include "bench/load/record_payload.h"

#include <string.h>

/* The id is stored scrambled, so that a system that compresses gains nothing from it. */
constexpr uint64_t SCRAMBLE = 0x9e3779b97f4a7c15;
constexpr uint64_t UNSCRAMBLE = 0xf1de83e19937733d;
static_assert(1 == SCRAMBLE * UNSCRAMBLE, "the factors are inverse modulo 2^64");

/* One register of SSE2 or NEON. */
typedef uint64_t word_pair [[gnu::vector_size(16)]];

/* Write `bytes` of the words first, first + step, first + 2 x step, and so on. */
static inline void fill_words(uint8_t *payload, uint32_t bytes, uint64_t first, uint64_t step)
{
    word_pair words = {first, first + step};
    uint8_t *end = payload + bytes;
    for (uint32_t blocks = bytes / (4 * sizeof(words)); blocks > 0; blocks--) {
#pragma GCC unroll 4
        for (uint32_t i = 0; i < 4; i++, payload += sizeof(words), words += 2 * step) {
            memcpy(payload, &words, sizeof(words));
        }
    }
    uint64_t word = words[0];
    for (; (size_t)(end - payload) >= sizeof(word); payload += sizeof(word), word += step) {
        memcpy(payload, &word, sizeof(word));
    }
    for (; payload < end; word >>= 8) {
        *payload++ = (uint8_t)word;
    }
}

/* Each word depends on seed, id and place, and a compressor finds no repeats. The words need not be
 * random, so only the first one and the step are mixed, as in splitmix64. */
static inline void fill(uint64_t seed, uint64_t id, uint8_t *payload, uint32_t bytes)
{
    uint64_t scrambled = (id + 1) * SCRAMBLE;
    uint64_t step = seed + scrambled;
    step = (step ^ step >> 30) * 0xbf58476d1ce4e5b9ull;
    step ^= step >> 27;
    fill_words(payload, bytes, step * 0x94d049bb133111ebull, step | 1);
    if (bytes >= RECORD_PAYLOAD_NUMBERED_BYTES) {
        memcpy(payload, &scrambled, sizeof(scrambled));
    }
}

void record_payload_fill(uint64_t seed, uint64_t id, uint8_t *payload, uint32_t bytes)
{
    fill(seed, id, payload, bytes);
}

void record_payload_fill_many(
    uint64_t seed, uint64_t first_id, uint32_t count, uint8_t *payloads, uint32_t bytes)
{
    for (uint64_t i = 0; i < count; i++) {
        fill(seed, first_id + i, payloads + i * bytes, bytes);
    }
}

uint64_t record_payload_id(uint64_t sequence, const uint8_t *payload, uint32_t bytes)
{
    if (bytes < RECORD_PAYLOAD_NUMBERED_BYTES) {
        return sequence - 1;
    }
    uint64_t word = 0;
    memcpy(&word, payload, sizeof(word));
    return word * UNSCRAMBLE - 1;
}

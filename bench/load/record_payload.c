/* record_payload.c: see record_payload.h. */
#include "bench/load/record_payload.h"

#include <string.h>

/* The id is stored scrambled, so that a system that compresses gains nothing from it. */
#define SCRAMBLE   0x9e3779b97f4a7c15ull
#define UNSCRAMBLE 0xf1de83e19937733dull
_Static_assert(1 == SCRAMBLE * UNSCRAMBLE, "the factors are inverse modulo 2^64");

void record_payload_fill(uint64_t seed, uint64_t id, uint8_t *payload, uint32_t bytes)
{
    /* Begins like splitmix64, and then needs one multiplication a word. The payloads of two records
     * must differ, but they need not be random. */
    uint64_t state = seed + id * 0x9e3779b97f4a7c15ull;
    state = (state ^ state >> 30) * 0xbf58476d1ce4e5b9ull;
    state = (state ^ state >> 27) * 0x94d049bb133111ebull;
    uint32_t at = 0;
    if (bytes >= RECORD_PAYLOAD_NUMBERED_BYTES) {
        uint64_t word = (id + 1) * SCRAMBLE;
        memcpy(payload, &word, sizeof(word));
        at = sizeof(word);
    }
    for (; at + 8 <= bytes; at += 8) {
        state += 0x9e3779b97f4a7c15ull;
        uint64_t word = (state ^ state >> 32) * 0xd6e8feb86659fd93ull;
        memcpy(payload + at, &word, 8);
    }
    if (at < bytes) {
        uint64_t word = (state ^ state >> 29) * 0xd6e8feb86659fd93ull;
        memcpy(payload + at, &word, bytes - at);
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

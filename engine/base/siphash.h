/* siphash.h: SipHash-2-4, a keyed hash whose results cannot be predicted without the key.
 *
 * Source: Aumasson and Bernstein, "SipHash: a fast short-input PRF" (2012).
 */
#ifndef ENGINE_BASE_SIPHASH_H
#define ENGINE_BASE_SIPHASH_H

#include <stdint.h>

/* The 16 bytes of a key, as two little-endian words. */
struct siphash_key {
    uint64_t words[2];
};

uint64_t siphash(struct siphash_key key, const void *bytes, uint32_t byte_count);

#endif

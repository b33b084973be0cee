/* crc.h: CRC-32C (Castagnoli), as in iSCSI and ext4. The CRC of "123456789" is 0xe3069283.
 *
 * ISA-L computes it for long input. A commit also needs some thirty CRCs of headers, which the
 * CPU's instruction finishes before the vector code of ISA-L has started.
 */
#ifndef ENGINE_BASE_CRC_H
#define ENGINE_BASE_CRC_H

#include "engine/base/assert.h"

#include <stdint.h>
#include <string.h>

#if defined(__SSE4_2__) && defined(__x86_64__)
#define CRC_INSTRUCTIONS
constexpr uint32_t CRC_SHORT_BYTES = 256;

/* crc32c() of fewer than CRC_SHORT_BYTES. Each bit of `count` selects a straight run of code, so
 * a constant count needs no branch. */
[[gnu::always_inline]] static inline uint32_t
crc32c_short(uint32_t seed, const uint8_t *at, uint64_t count)
{
    uint64_t state = ~seed;
#pragma GCC unroll 5
    for (uint32_t shift = 0; shift < 5; shift++) {
        const uint32_t part_bytes = CRC_SHORT_BYTES / 2 >> shift;
        if ((count & part_bytes) == 0) {
            continue;
        }
#pragma GCC unroll 16
        for (uint32_t i = 0; i < part_bytes / sizeof(uint64_t); i++, at += sizeof(uint64_t)) {
            uint64_t word;
            memcpy(&word, at, sizeof word);
            state = __builtin_ia32_crc32di(state, word);
        }
    }
    if ((count & sizeof(uint32_t)) != 0) {
        uint32_t word;
        memcpy(&word, at, sizeof word);
        state = __builtin_ia32_crc32si((uint32_t)state, word);
        at += sizeof word;
    }
    for (uint32_t i = 0; i < count % sizeof(uint32_t); i++) {
        state = __builtin_ia32_crc32qi((uint32_t)state, at[i]);
    }
    return ~(uint32_t)state;
}
#endif

/* crc32c() as a call. */
uint32_t crc32c_any(uint32_t seed, const void *bytes, uint64_t count);

/* The CRC-32C of `count` bytes. `seed` is 0, or the CRC of the bytes before them: the CRC of a
 * followed by b is crc32c(crc32c(0, a, a_bytes), b, b_bytes). */
[[gnu::always_inline]] static inline uint32_t
crc32c(uint32_t seed, const void *bytes, uint64_t count)
{
    ASSERT(bytes != nullptr || count == 0);
#ifdef CRC_INSTRUCTIONS
    if (__builtin_constant_p(count) && count < CRC_SHORT_BYTES) {
        return crc32c_short(seed, bytes, count);
    }
#endif
    return crc32c_any(seed, bytes, count);
}

constexpr uint32_t CRC_ZEROS_LIMIT = 4096;

/* The same as crc32c() of `count` zero bytes, without reading any. `count` is below the limit. */
uint32_t crc32c_zeros(uint32_t seed, uint32_t count);

#endif

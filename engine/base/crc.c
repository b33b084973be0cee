/* crc.c: see crc.h. */
#include "engine/base/crc.h"

#include "engine/base/assert.h"

#include <isa-l/crc.h>
#include <stddef.h>
#include <string.h>

#if defined(__SSE4_2__) && defined(__x86_64__)
#define CRC_INSTRUCTIONS
#include <wmmintrin.h>
#endif

/* ISA-L takes the length as an int, so longer input is passed in pieces. */
#define CRC_PIECE_BYTES (1u << 30)

/* A commit computes some thirty CRCs of headers. Below this size the CPU's instruction is faster
 * than a call of ISA-L, whose vector code takes time to start. */
#define CRC_SHORT_BYTES 256u

#ifdef CRC_INSTRUCTIONS
static uint32_t crc_short(uint32_t state, unsigned char *at, uint64_t count)
{
    uint64_t wide_state = state;
    for (; count >= sizeof(uint64_t); count -= sizeof(uint64_t), at += sizeof(uint64_t)) {
        uint64_t word;
        memcpy(&word, at, sizeof word);
        wide_state = __builtin_ia32_crc32di(wide_state, word);
    }
    state = (uint32_t)wide_state;
    if (count >= sizeof(uint32_t)) {
        uint32_t word;
        memcpy(&word, at, sizeof word);
        state = __builtin_ia32_crc32si(state, word);
        count -= sizeof word;
        at += sizeof word;
    }
    for (uint32_t i = 0; i < count; i++) {
        state = __builtin_ia32_crc32qi(state, at[i]);
    }
    return state;
}
#else
static uint32_t crc_short(uint32_t state, unsigned char *at, uint64_t count)
{
    return count == 0 ? state : crc32_iscsi(at, (int)count, state);
}
#endif

uint32_t crc32c(uint32_t seed, const void *bytes, uint64_t count)
{
    ASSERT(bytes != NULL || count == 0);
    /* crc32_iscsi() does not write, but its parameter is not const. */
    unsigned char *at = (unsigned char *)(uintptr_t)bytes;
    uint32_t state = ~seed;
    while (count > CRC_PIECE_BYTES) {
        state = crc32_iscsi(at, (int)CRC_PIECE_BYTES, state);
        at += CRC_PIECE_BYTES;
        count -= CRC_PIECE_BYTES;
    }
    return count < CRC_SHORT_BYTES ? ~crc_short(state, at, count)
                                   : ~crc32_iscsi(at, (int)count, state);
}

#ifdef CRC_INSTRUCTIONS
/* Appending n zero bits multiplies the state by x^n modulo the CRC's polynomial. The CPU multiplies
 * without carries, and its CRC instruction reduces the product, which multiplies by x^33 more. So
 * the factor for 2^k words of 64 bits is x^(64 * 2^k - 33), with its bits reflected. */
__attribute__((target("pclmul"))) static uint32_t append_zero_words(uint32_t state, uint32_t count)
{
    static const uint32_t factors[] = {0x00000001u, 0x493c7d27u, 0xba4fc28eu,
                                       0x9e4addf8u, 0x0d3b6092u, 0xb9e02b86u,
                                       0xdd7e3b0cu, 0x170076fau, 0xa51b6135u};
    _Static_assert(sizeof(uint64_t) << (sizeof factors / sizeof factors[0]) == CRC_ZEROS_LIMIT,
                   "a factor for each bit of the count");
    for (; count != 0; count &= count - 1) {
        __m128i factor = _mm_cvtsi64_si128(factors[__builtin_ctz(count)]);
        __m128i product = _mm_clmulepi64_si128(_mm_cvtsi64_si128(state), factor, 0);
        state = (uint32_t)__builtin_ia32_crc32di(0, (uint64_t)_mm_cvtsi128_si64(product));
    }
    return state;
}
#endif

uint32_t crc32c_zeros(uint32_t seed, uint32_t count)
{
    static const uint8_t zeros[CRC_ZEROS_LIMIT];
    ASSERT(count < CRC_ZEROS_LIMIT);
#ifdef CRC_INSTRUCTIONS
    if (LIKELY(__builtin_cpu_supports("pclmul"))) {
        seed = ~append_zero_words(~seed, count / (uint32_t)sizeof(uint64_t));
        count %= (uint32_t)sizeof(uint64_t);
    }
#endif
    return crc32c(seed, zeros, count);
}

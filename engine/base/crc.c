/* crc.c: see crc.h. */
#include "engine/base/crc.h"

#include "engine/base/assert.h"

#include <isa-l/crc.h>
#include <stddef.h>
#include <string.h>

/* ISA-L takes the length as an int, so longer input is passed in pieces. */
#define CRC_PIECE_BYTES (1u << 30)

/* A commit computes some thirty CRCs of headers. Below this size the CPU's instruction is faster
 * than a call of ISA-L, whose vector code takes time to start. */
#define CRC_SHORT_BYTES 256u

#if defined(__SSE4_2__) && defined(__x86_64__)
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

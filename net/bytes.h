/* bytes.h: big-endian integers at any address, and the Internet checksum. */
#ifndef NET_BYTES_H
#define NET_BYTES_H

#include "engine/base/assert.h"

#include <stdint.h>
#include <string.h>

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "loads and stores swap the bytes");

static inline uint16_t bytes_load16(const uint8_t *at)
{
    uint16_t swapped;
    memcpy(&swapped, at, sizeof swapped);
    return __builtin_bswap16(swapped);
}

static inline uint32_t bytes_load32(const uint8_t *at)
{
    uint32_t swapped;
    memcpy(&swapped, at, sizeof swapped);
    return __builtin_bswap32(swapped);
}

static inline void bytes_store16(uint8_t *at, uint32_t value)
{
    ASSERT(value <= UINT16_MAX);
    uint16_t swapped = __builtin_bswap16((uint16_t)value);
    memcpy(at, &swapped, sizeof swapped);
}

static inline void bytes_store32(uint8_t *at, uint32_t value)
{
    uint32_t swapped = __builtin_bswap32(value);
    memcpy(at, &swapped, sizeof swapped);
}

/* Reduce a sum of words of 16 or 32 bits to their one's complement sum in 16 bits. Adding a number
 * to itself with its halves swapped leaves that sum of the halves in the upper one. */
static inline uint32_t bytes_fold(uint64_t sum)
{
    uint32_t half = (uint32_t)((sum + (sum << 32 | sum >> 32)) >> 32);
    return (half + (half << 16 | half >> 16)) >> 16;
}

/* The one's complement sum of the Internet checksum (RFC 1071) over up to 64 KiB, in 16 bits. It is
 * 0xffff over bytes that contain their own valid checksum. */
static inline uint32_t bytes_sum(const uint8_t *at, uint32_t count)
{
    ASSERT(count <= UINT16_MAX);
    uint64_t sum = 0;
    uint32_t word = 0;
    for (uint32_t i = 0; i < count / sizeof word; i++, at += sizeof word) {
        memcpy(&word, at, sizeof word);
        sum += word;
    }
    word = 0;
    memcpy(&word, at, count % sizeof word);
    return __builtin_bswap16(
        (uint16_t)bytes_fold(sum + word)); /* Swapping commutes with the sum. */
}

/* Write the Internet checksum of `count` bytes to `offset`, which lies within them. */
static inline void bytes_checksum_write(uint8_t *at, uint32_t count, uint32_t offset)
{
    bytes_store16(at + offset, 0);
    bytes_store16(at + offset, ~bytes_sum(at, count) & UINT16_MAX);
}

#endif

/* put.h: writes words and numbers for each record, where printf() would cost more than the record.
 *
 * Each function returns the end of its text, and writes no NUL. The caller provides the room.
 */
#ifndef ENGINE_BASE_TEXT_PUT_H
#define ENGINE_BASE_TEXT_PUT_H

#include <stdint.h>
#include <string.h>

constexpr uint32_t PUT_DECIMAL_BYTES_MAX = 20;

static inline char *put_bytes(char *to, const void *bytes, size_t count)
{
    return (char *)memcpy(to, bytes, count) + count;
}

static inline char *put_word(char *to, const char *word)
{
    return put_bytes(to, word, strlen(word));
}

static inline char *put_decimal(char *to, uint64_t number)
{
    uint32_t count = 1;
    for (uint64_t power = 10; count < PUT_DECIMAL_BYTES_MAX && number >= power; power *= 10) {
        count++;
    }
    for (uint32_t i = count; i > 0; i--, number /= 10) {
        to[i - 1] = (char)('0' + number % 10);
    }
    return to + count;
}

/* The lowest `count` hexadecimal digits, in lower case. */
static inline char *put_hex(char *to, uint64_t number, uint32_t count)
{
    for (uint32_t i = count; i > 0; i--, number >>= 4) {
        to[i - 1] = "0123456789abcdef"[number & 15];
    }
    return to + count;
}

#endif

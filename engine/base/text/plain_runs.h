/* plain_runs.h: copies a text that has few bytes to translate, 16 bytes at a time.
 *
 * A byte is *plain* if it is printable ASCII, and neither a backslash nor the caller's quote. A
 * handler translates all others. Escaping and unescaping differ only in that handler.
 */
#ifndef ENGINE_BASE_TEXT_PLAIN_RUNS_H
#define ENGINE_BASE_TEXT_PLAIN_RUNS_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* A copy may overwrite this many bytes behind its result. */
constexpr uint32_t PLAIN_RUNS_BLOCK_BYTES = 16;

struct plain_runs {
    const uint8_t *at;
    const uint8_t *end;
    char *to;
};

/* Translate the bytes at `at`, and advance `at` and `to`. Returning false ends the copy. */
typedef bool plain_runs_handler(struct plain_runs *copy);

/* A bit for each byte of the block that is not plain. */
static inline uint32_t plain_runs_marks(const uint8_t *at, int8_t quote)
{
    int8_t block [[gnu::vector_size(16)]];
    static_assert(sizeof block == PLAIN_RUNS_BLOCK_BYTES);
    memcpy(&block, at, sizeof block);
    block = (block < ' ') | (block == 0x7f) | (block == '\\') | (block == quote);
    uint64_t halves[2];
    memcpy(halves, &block, sizeof halves);
    constexpr uint64_t BITS = 0x8040201008040201;
    constexpr uint64_t SUM = 0x0101010101010101;
    return (uint32_t)((halves[0] & BITS) * SUM >> 56 | (halves[1] & BITS) * SUM >> 56 << 8);
}

/* Returns false if the handler has ended the copy. It reads nothing from `end` on. */
[[gnu::always_inline]] static inline bool
plain_runs_copy(struct plain_runs *copy, int8_t quote, plain_runs_handler *handle)
{
    while (copy->end - copy->at >= 2 * (ptrdiff_t)PLAIN_RUNS_BLOCK_BYTES) {
        const uint8_t *block = copy->at;
        const uint8_t *block_end = block + PLAIN_RUNS_BLOCK_BYTES;
        const uint32_t marks = plain_runs_marks(block, quote);
        while (copy->at < block_end) {
            const uint32_t rest = marks >> (copy->at - block);
            memcpy(copy->to, copy->at, PLAIN_RUNS_BLOCK_BYTES);
            if (rest == 0) {
                copy->to += block_end - copy->at;
                copy->at = block_end;
                break;
            }
            copy->to += __builtin_ctz(rest);
            copy->at += __builtin_ctz(rest);
            if (!handle(copy)) {
                return false;
            }
        }
    }
    while (copy->at < copy->end) {
        const uint8_t byte = *copy->at;
        if (byte >= ' ' && byte < 0x7f && byte != '\\' && byte != (uint8_t)quote) {
            *copy->to++ = (char)*copy->at++;
        } else if (!handle(copy)) {
            return false;
        }
    }
    return true;
}

/* For a handler: copy one character of `count` bytes unchanged. */
static inline void plain_runs_keep(struct plain_runs *copy, uint32_t count)
{
    for (const uint8_t *end = copy->at + count; copy->at < end;) {
        *copy->to++ = (char)*copy->at++;
    }
}

#endif

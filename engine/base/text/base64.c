/* base64.c: see base64.h. */
#include "engine/base/text/base64.h"

#include <string.h>

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/* The value of each digit plus 1; 0: it is none. */
static const uint8_t ranks[256] = {
    ['A'] = 1,  2,  3,  4,  5,  6,  7,  8,  9,  10, 11,         12,         13,
    14,         15, 16, 17, 18, 19, 20, 21, 22, 23, 24,         25,         26,
    ['a'] = 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37,         38,         39,
    40,         41, 42, 43, 44, 45, 46, 47, 48, 49, 50,         51,         52,
    ['0'] = 53, 54, 55, 56, 57, 58, 59, 60, 61, 62, ['+'] = 63, ['/'] = 64,
};

static inline void encode_group(const uint8_t data[3], char text[4])
{
    const uint32_t group = (uint32_t)data[0] << 16 | (uint32_t)data[1] << 8 | data[2];
    text[0] = digits[group >> 18];
    text[1] = digits[group >> 12 & 63];
    text[2] = digits[group >> 6 & 63];
    text[3] = digits[group & 63];
}

size_t base64_encode(const uint8_t *data, size_t bytes, char *text)
{
    size_t count = 0;
    for (; bytes >= 3; bytes -= 3, data += 3, count += 4) {
        encode_group(data, text + count);
    }
    if (bytes == 0) {
        return count;
    }
    encode_group((const uint8_t[3]){data[0], bytes > 1 ? data[1] : 0}, text + count);
    memset(text + count + bytes + 1, '=', 3 - bytes);
    return count + 4;
}

/* Returns 24 bits. Another character than a digit also sets higher ones. */
static inline uint32_t decode_group(const uint8_t text[4], uint8_t data[3])
{
    const uint32_t group = (ranks[text[0]] - 1u) << 18 | (ranks[text[1]] - 1u) << 12 |
                           (ranks[text[2]] - 1u) << 6 | (ranks[text[3]] - 1u);
    data[0] = (uint8_t)(group >> 16);
    data[1] = (uint8_t)(group >> 8);
    data[2] = (uint8_t)group;
    return group;
}

bool base64_decode(uint8_t *text, size_t *count)
{
    size_t left = *count;
    while (left > 0 && text[left - 1] == '=') {
        left--;
    }
    uint32_t groups = 0;
    uint8_t *to = text;
    const uint8_t *at = text;
    for (; left >= 4; left -= 4, at += 4, to += 3) {
        groups |= decode_group(at, to);
    }
    if (left > 0) {
        uint8_t last[4] = {'A', 'A', 'A', 'A'};
        groups |= decode_group(memcpy(last, at, left), last);
        to = (uint8_t *)memcpy(to, last, left - 1) + left - 1;
    }
    *count = (size_t)(to - text);
    return groups >> 24 == 0 && left != 1;
}

/* base64.h: the Base64 encoding of RFC 4648, with padding. */
#ifndef ENGINE_BASE_TEXT_BASE64_H
#define ENGINE_BASE_TEXT_BASE64_H

#include <stddef.h>
#include <stdint.h>

/* Write four characters for every three bytes or fewer, without a NUL. Returns their number. */
static inline size_t base64_encode(const uint8_t *data, size_t bytes, char *text)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    for (size_t at = 0; at < bytes; at += 3) {
        size_t left = bytes - at;
        uint32_t group = 0;
        for (size_t i = 0; i < 3; i++) {
            group = group << 8 | (i < left ? data[at + i] : 0u);
        }
        for (size_t i = 0; i < 4; i++) {
            text[at / 3 * 4 + i] = (char)(i <= left ? digits[group >> (18 - 6 * i) & 63] : '=');
        }
    }
    return (bytes + 2) / 3 * 4;
}

#endif

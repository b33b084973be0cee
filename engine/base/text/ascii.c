/* ascii.c: see ascii.h. */
#include "engine/base/text/ascii.h"

#include <string.h>

/* Equivalent to '!'. The others follow in the order of ASCII. */
constexpr uint32_t FULL_WIDTH_FIRST = 0xff01;
constexpr uint32_t FULL_WIDTH_LAST = 0xff5e;

/* Ranges of code points, and the equivalent ASCII character. */
static const struct {
    uint32_t first;
    uint32_t last;
    char ascii;
} equivalents[] = {
    {0x09, 0x0d, ' '},     {0x85, 0x85, ' '},     {0xa0, 0xa0, ' '},     {0xb5, 0xb5, 'u'},
    {0x3bc, 0x3bc, 'u'},   {0x2000, 0x200f, ' '}, {0x2010, 0x2015, '-'}, {0x2018, 0x201b, '\''},
    {0x201c, 0x201f, '"'}, {0x2028, 0x2029, ' '}, {0x202f, 0x202f, ' '}, {0x205f, 0x2060, ' '},
    {0x2212, 0x2212, '-'}, {0x3000, 0x3000, ' '}, {0xfeff, 0xfeff, ' '},
};

/* The code point of a byte that is not UTF-8: Latin-1, with the quotes and dashes of
 * Windows-1252. */
static uint32_t windows_code_point(uint8_t byte)
{
    switch (byte) {
    case 0x91:
    case 0x92:
        return 0x2018;
    case 0x93:
    case 0x94:
        return 0x201c;
    case 0x96:
    case 0x97:
        return 0x2013;
    default:
        return byte;
    }
}

/* The first code point of `text`, and its length. */
static uint32_t code_point(const char *text, uint32_t text_bytes, uint32_t *bytes)
{
    const uint8_t first = (uint8_t)text[0];
    const uint32_t follow = first >= 0xf0 ? 3 : first >= 0xe0 ? 2 : first >= 0xc2 ? 1 : 0;
    *bytes = 1;
    if (first < 0x80) {
        return first;
    }
    if (follow == 0 || first > 0xf4 || follow >= text_bytes) {
        return windows_code_point(first);
    }
    uint32_t value = first & (0x3fu >> follow);
    for (uint32_t i = 1; i <= follow; i++) {
        if (((uint8_t)text[i] & 0xc0) != 0x80) {
            return windows_code_point(first);
        }
        value = value << 6 | ((uint8_t)text[i] & 0x3f);
    }
    *bytes = follow + 1;
    return value;
}

char ascii_character(const char *text, uint32_t text_bytes, uint32_t *bytes)
{
    ASSERT(text_bytes > 0);
    uint32_t value = code_point(text, text_bytes, bytes);
    if (value > ' ' && value < 0x7f) {
        return (char)value;
    }
    if (value >= FULL_WIDTH_FIRST && value <= FULL_WIDTH_LAST) {
        return (char)('!' + (value - FULL_WIDTH_FIRST));
    }
    for (uint32_t i = 0; i < sizeof equivalents / sizeof equivalents[0]; i++) {
        if (value >= equivalents[i].first && value <= equivalents[i].last) {
            return equivalents[i].ascii;
        }
    }
    return value == ' ' ? ' ' : ASCII_NONE;
}

bool ascii_text(const char *text, char *out, uint32_t out_bytes)
{
    ASSERT(out_bytes > 0);
    uint32_t at = 0;
    uint32_t end = 0; /* Of the result, without spaces at its end. */
    uint32_t bytes = 0;
    uint32_t text_bytes = (uint32_t)strlen(text);
    for (; text_bytes > 0; text += bytes, text_bytes -= bytes) {
        char c = ascii_character(text, text_bytes, &bytes);
        if (c == ' ' && at == 0) {
            continue;
        }
        if (c == ASCII_NONE || (c != ' ' && at + 1 >= out_bytes)) {
            return false;
        }
        if (at + 1 < out_bytes) {
            out[at++] = c;
        }
        end = c == ' ' ? end : at;
    }
    out[end] = '\0';
    return true;
}

bool ascii_is_word(const uint8_t *bytes, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (bytes[i] <= ' ' || bytes[i] > '~') {
            return false;
        }
    }
    return true;
}

/* ascii.h: converts numbers, units and keywords that people typed or pasted to ASCII.
 *
 * Web pages, word processors and input methods replace ASCII characters by similar ones: no-break
 * spaces, dashes, curved quotes, micro signs and full-width letters. Do not use this for names that
 * the user chose, such as paths.
 */
#ifndef ENGINE_BASE_TEXT_ASCII_H
#define ENGINE_BASE_TEXT_ASCII_H

#include "engine/base/assert.h"

#include <stdint.h>

constexpr int ASCII_NONE = '\x7f'; /* The character has no ASCII equivalent. */

/* The ASCII equivalent of the first character of `text`, or ASCII_NONE. Sets *bytes to the length
 * of that character in `text`, 1 to 4. Every kind of space, also a tab, becomes ' '. `text_bytes` >
 * 0. Bytes that are not UTF-8 are read as Windows-1252, which includes Latin-1. */
char ascii_character(const char *text, uint32_t text_bytes, uint32_t *bytes);

/* Convert all of `text`, without the spaces at its ends, into `out`. Returns false if a character
 * has no ASCII equivalent or if the result does not fit. */
MUST_USE bool ascii_text(const char *text, char *out, uint32_t out_bytes);

/* Whether all bytes are printable ASCII characters other than the space. */
bool ascii_is_word(const uint8_t *bytes, uint32_t count);

#endif

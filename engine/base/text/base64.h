/* base64.h: the Base64 encoding of RFC 4648. */
#ifndef ENGINE_BASE_TEXT_BASE64_H
#define ENGINE_BASE_TEXT_BASE64_H

#include <stddef.h>
#include <stdint.h>

/* Write four characters for every three bytes or fewer, without a NUL. Returns their number. */
size_t base64_encode(const uint8_t *data, size_t bytes, char *text);

/* Replace a text of `*count` characters by its bytes, and `*count` by their number. Any padding is
 * accepted, also none. Returns false if the text is not Base64. */
[[nodiscard]] bool base64_decode(uint8_t *text, size_t *count);

#endif

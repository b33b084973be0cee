/* payload.c: see payload.h. */
#define _DEFAULT_SOURCE /* fwrite_unlocked() */
#include "engine/tools/common/payload.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"
#include "engine/base/text/name.h"
#include "engine/base/text/plain_runs.h"
#include "engine/base/text/put.h"

#include <stdio.h>
#include <unistd.h>

constexpr uint32_t HEX_BYTES = 16; /* Per line. */
constexpr uint32_t PIPE_BYTES = 65536;

char payload_text[RECORD_JSON_BYTES_MAX];

void payload_print_until(const char *end)
{
    (void)fwrite_unlocked(payload_text, 1, (size_t)(end - payload_text), stdout);
}

static bool is_printable(uint8_t byte)
{
    return byte >= 0x20 && byte < 0x7f;
}

/* Doubles a backslash, and escapes what is no printable character. */
[[gnu::always_inline]] static inline bool escape_exactly(struct plain_runs *copy)
{
    const uint32_t count = name_character_bytes(copy->at, (size_t)(copy->end - copy->at));
    if (count == 0) {
        copy->to = put_hex(put_word(copy->to, "\\x"), *copy->at++, 2);
    } else if (*copy->at == '\\') {
        *copy->to++ = '\\';
    }
    plain_runs_keep(copy, count);
    return true;
}

[[gnu::always_inline]] static inline bool escape_for_terminal(struct plain_runs *copy)
{
    if (*copy->at != '\\' && *copy->at != '\t') {
        return escape_exactly(copy);
    }
    plain_runs_keep(copy, 1);
    return true;
}

[[gnu::always_inline]] static inline void
print_escaped(const uint8_t *bytes, uint32_t count, plain_runs_handler *escape)
{
    ASSERT(count <= LARGE_RECORD_BYTES_MAX);
    struct plain_runs copy = {bytes, bytes + count, payload_text};
    (void)plain_runs_copy(&copy, '\\', escape);
    payload_print_until(copy.to);
}

void payload_print_in_bulk(void)
{
    static char buffer[PIPE_BYTES];
    (void)setvbuf(stdout, buffer, _IOFBF, sizeof buffer);
}

void payload_print(const uint8_t *bytes, uint32_t count)
{
    if (isatty(STDOUT_FILENO) == 1) {
        print_escaped(bytes, count, escape_for_terminal);
    } else {
        (void)fwrite(bytes, 1, count, stdout);
    }
}

void payload_print_text(const uint8_t *bytes, uint32_t count)
{
    print_escaped(bytes, count, escape_exactly);
}

void payload_print_hex(const uint8_t *bytes, uint32_t count)
{
    for (uint32_t at = 0; at < count; at += HEX_BYTES) {
        const uint32_t shown = min_u32(count - at, HEX_BYTES);
        char *to = put_hex(put_word(payload_text, "    "), at,
                           at >> 20 != 0   ? 6
                           : at >> 16 != 0 ? 5
                                           : 4);
        to = put_word(to, " ");
        for (uint32_t i = 0; i < HEX_BYTES; i++) {
            to = i < shown ? put_hex(put_word(to, " "), bytes[at + i], 2) : put_word(to, "   ");
        }
        to = put_word(to, "  |");
        for (uint32_t i = 0; i < shown; i++) {
            *to++ = (char)(is_printable(bytes[at + i]) ? bytes[at + i] : '.');
        }
        payload_print_until(put_word(to, "|\n"));
    }
}

/* payload.c: see payload.h. */
#include "engine/tools/common/payload.h"

#include "engine/base/min_max.h"
#include "engine/base/text/name.h"

#include <stdio.h>
#include <unistd.h>

#define HEX_BYTES 16u /* Per line. */

static bool is_printable(uint8_t byte)
{
    return byte >= 0x20 && byte < 0x7f;
}

/* With `exact` double each backslash, and escape tabs like other control characters. */
static void print_escaped(const uint8_t *bytes, uint32_t count, bool exact)
{
    for (uint32_t i = 0; i < count; i++) {
        uint32_t character_bytes = name_character_bytes(bytes + i, count - i);
        if (exact && bytes[i] == '\\') {
            fputs("\\\\", stdout);
        } else if (character_bytes > 0) {
            (void)fwrite(bytes + i, 1, character_bytes, stdout);
            i += character_bytes - 1;
        } else if (!exact && bytes[i] == '\t') {
            putchar('\t');
        } else {
            printf("\\x%02x", bytes[i]);
        }
    }
}

void payload_print(const uint8_t *bytes, uint32_t count)
{
    if (isatty(STDOUT_FILENO) == 1) {
        print_escaped(bytes, count, false);
    } else {
        (void)fwrite(bytes, 1, count, stdout);
    }
}

void payload_print_text(const uint8_t *bytes, uint32_t count)
{
    print_escaped(bytes, count, true);
}

void payload_print_hex(const uint8_t *bytes, uint32_t count, const char *indent)
{
    for (uint32_t at = 0; at < count; at += HEX_BYTES) {
        uint32_t line = min_u32(count - at, HEX_BYTES);
        printf("%s%04x ", indent, at);
        for (uint32_t i = 0; i < HEX_BYTES; i++) {
            if (i < line) {
                printf(" %02x", bytes[at + i]);
            } else {
                fputs("   ", stdout);
            }
        }
        fputs("  |", stdout);
        for (uint32_t i = 0; i < line; i++) {
            putchar(is_printable(bytes[at + i]) ? bytes[at + i] : '.');
        }
        fputs("|\n", stdout);
    }
}

/* payload.c: see payload.h. */
#include "engine/tools/common/payload.h"

#include "engine/base/min_max.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define HEX_BYTES 16u /* Per line. */

static bool is_printable(uint8_t byte)
{
    return byte >= 0x20 && byte < 0x7f;
}

/* The length of the UTF-8 character that starts here with a byte of 0x80 or more; 0 for invalid
 * UTF-8 and for the control characters U+0080 to U+009F. */
static uint32_t utf8_bytes(const uint8_t *bytes, uint32_t left)
{
    uint32_t count = bytes[0] >= 0xf0 ? 4 : bytes[0] >= 0xe0 ? 3 : 2;
    if (count > left || (bytes[0] == 0xc2 && bytes[1] < 0xa0)) {
        return 0;
    }
    json_t *text = json_stringn((const char *)bytes, count); /* NULL for invalid UTF-8. */
    json_decref(text);
    return text != NULL ? count : 0;
}

/* With `exact` double each backslash, and escape tabs like other control characters. */
static void print_escaped(FILE *out, const uint8_t *bytes, uint32_t count, bool exact)
{
    for (uint32_t i = 0; i < count; i++) {
        uint32_t utf8 = bytes[i] >= 0x80 ? utf8_bytes(bytes + i, count - i) : 0;
        if (utf8 > 0) {
            (void)fwrite(bytes + i, 1, utf8, out);
            i += utf8 - 1;
        } else if (exact && bytes[i] == '\\') {
            fputs("\\\\", out);
        } else if (is_printable(bytes[i]) || (!exact && bytes[i] == '\t')) {
            fputc(bytes[i], out);
        } else {
            fprintf(out, "\\x%02x", bytes[i]);
        }
    }
}

void payload_print(const uint8_t *bytes, uint32_t count)
{
    if (isatty(STDOUT_FILENO) == 1) {
        print_escaped(stdout, bytes, count, false);
    } else {
        (void)fwrite(bytes, 1, count, stdout);
    }
}

void payload_print_name(FILE *out, const char *text)
{
    print_escaped(out, (const uint8_t *)text, (uint32_t)strlen(text), false);
}

void payload_print_text(const uint8_t *bytes, uint32_t count)
{
    print_escaped(stdout, bytes, count, true);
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

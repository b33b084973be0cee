/* payload.c: see payload.h. */
#include "engine/tools/common/payload.h"

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "engine/base/text/base64.h"

#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define HEX_BYTES 16u /* Per line. */

/* Set `key`, or if the bytes are not UTF-8, `key` with the suffix `_base64`. */
static void
set_bytes(json_t *object, const char *key, const uint8_t *bytes, uint32_t count, char *base64)
{
    json_t *data = json_stringn((const char *)bytes, count);
    if (data != NULL) {
        json_object_set_new(object, key, data);
        return;
    }
    char longer[32];
    (void)snprintf(longer, sizeof longer, "%s_base64", key);
    json_object_set_new(object, longer, json_stringn(base64, base64_encode(bytes, count, base64)));
}

void payload_json(json_t *object, const uint8_t *bytes, uint32_t count, char *base64)
{
    ASSERT(count <= RECORD_BYTES_MAX);
    set_bytes(object, "data", bytes, count, base64);
}

void payload_json_name(json_t *object, const uint8_t *bytes, uint32_t count)
{
    ASSERT(count <= PAYLOAD_NAME_MAX);
    char base64[(PAYLOAD_NAME_MAX + 2) / 3 * 4 + 1];
    set_bytes(object, "name", bytes, count, base64);
}

json_t *payload_readers(const struct reader_position *readers, uint32_t count)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < count; i++) {
        json_t *object = json_pack("{s:I}", "offset", (json_int_t)readers[i].offset);
        payload_json_name(object, readers[i].name, reader_name_bytes(&readers[i]));
        json_array_append_new(list, object);
    }
    return list;
}

json_t *payload_object(const struct payload_member *members)
{
    json_t *object = json_object();
    bool is_complete = true;
    for (; members->key != NULL; members++) {
        is_complete = json_object_set_new(object, members->key, members->value) == 0 && is_complete;
    }
    if (!is_complete) {
        json_decref(object);
    }
    return is_complete ? object : NULL;
}

json_t *payload_number(uint64_t number)
{
    return json_integer((json_int_t)number);
}

json_t *payload_number_if(bool is_known, uint64_t number)
{
    return is_known ? payload_number(number) : json_null();
}

json_t *payload_string(const char *text)
{
    return text != NULL ? json_string(text) : json_null();
}

json_t *payload_id(uint64_t id)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%016" PRIx64, id);
    return json_string(text);
}

json_t *payload_path(const char *name)
{
    json_t *text = json_string(name);
    return text != NULL ? text : json_null();
}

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

static void print_json_escaped(const char *text)
{
    for (const char *c = text; *c != '\0'; c++) {
        uint8_t next = (uint8_t)c[1];
        if (*c == 0x7f) {
            fputs("\\u007f", stdout);
        } else if ((uint8_t)*c == 0xc2 && next < 0xa0) {
            printf("\\u%04x", next);
            c++;
        } else {
            putchar(*c);
        }
    }
}

json_t *payload_add_name(json_t *object, const char *old_name, const char *name)
{
    (void)json_object_set(object, name, json_object_get(object, old_name));
    return object;
}

static uint32_t label = UINT32_MAX; /* The group of every object; UINT32_MAX: none. */

void payload_label_json(uint32_t group)
{
    label = group;
}

int payload_print_json(json_t *object, size_t flags)
{
    if (label != UINT32_MAX && object != NULL) {
        json_t *labelled = json_pack("{s:i}", "group", (int)label);
        (void)json_object_update_new(labelled, object);
        object = labelled;
        flags = JSON_COMPACT;
    }
    char *text = json_dumps(object, flags);
    json_decref(object);
    if (text == NULL) {
        return FAULT_INTERNAL;
    }
    if (isatty(STDOUT_FILENO) == 1) {
        print_json_escaped(text);
    } else {
        fputs(text, stdout);
    }
    putchar('\n');
    free(text);
    return 0;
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
        uint32_t line = count - at < HEX_BYTES ? count - at : HEX_BYTES;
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

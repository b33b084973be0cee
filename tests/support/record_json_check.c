/* record_json_check.c: see record_json_check.h. */
#include "tests/support/record_json_check.h"

#include "engine/base/assert.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

/* One bit at a time. Returns the number of bytes, or SIZE_MAX. */
static size_t decode_slowly(const char *text, size_t count, uint8_t *to)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    while (count > 0 && text[count - 1] == '=') {
        count--;
    }
    for (size_t bit = 0; bit < 6 * count; bit++) {
        const char *digit = memchr(digits, text[bit / 6], sizeof digits - 1);
        if (digit == nullptr) {
            return SIZE_MAX;
        }
        to[bit / 8] = (uint8_t)(to[bit / 8] << 1 | ((digit - digits) >> (5 - bit % 6) & 1));
    }
    return count % 4 == 1 ? SIZE_MAX : count * 3 / 4;
}

static void
compare(const json_t *object, const char *refusal, const struct record_json_parsed *record)
{
    static uint8_t decoded[RECORD_JSON_BYTES_MAX];
    const json_t *plain = json_object_get(object, "data");
    const json_t *encoded = json_object_get(object, "data_base64");
    const json_t *continues = json_object_get(object, "continues");
    const void *data = json_string_value(plain);
    size_t bytes = json_string_length(plain);
    if (json_is_string(encoded)) {
        data = decoded;
        bytes = decode_slowly(json_string_value(encoded), json_string_length(encoded), decoded);
    }
    const bool is_record = data != nullptr && bytes != SIZE_MAX &&
                           (plain == nullptr || encoded == nullptr) &&
                           (continues == nullptr || json_is_boolean(continues));
    ASSERT(is_record == (refusal == nullptr));
    ASSERT(!is_record || (record->bytes == bytes && memcmp(record->data, data, bytes) == 0 &&
                          record->continues == json_is_true(continues)));
}

const char *
record_json_check_line(const void *line, uint32_t bytes, struct record_json_parsed *record)
{
    static struct record_json_parser parser;
    static uint8_t data[RECORD_JSON_ROOM_BYTES];
    uint8_t *exact = malloc(bytes + (bytes == 0)); /* The sanitizers see a read behind it. */
    ASSERT(exact != nullptr);
    record->data = data;
    const char *refusal = record_json_parse(&parser, memcpy(exact, line, bytes), bytes, record);
    free(exact);
    json_error_t error = {};
    json_t *object = json_loadb(line, bytes, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, &error);
    const enum json_error_code code = json_error_code(&error);
    if (memchr(line, 0, bytes) != nullptr) {
        ASSERT(refusal != nullptr); /* jansson overlooks a NUL behind a number or a word. */
    } else if (code != json_error_numeric_overflow && code != json_error_null_byte_in_key &&
               code != json_error_stack_overflow) { /* These are limits of jansson. */
        compare(object, refusal, record);
    }
    json_decref(object);
    return refusal;
}

/* The commands also escape DEL and U+0080 to U+009F. */
static void compare_text(const json_t *string, const char *text, const char *end)
{
    char *dumped = json_dumps(string, JSON_ENCODE_ANY);
    ASSERT(dumped != nullptr);
    for (const uint8_t *at = (const uint8_t *)dumped; *at != 0; at++) {
        char wanted[8] = {(char)*at};
        if (*at == 0x7f || (*at == 0xc2 && at[1] < 0xa0)) {
            at += *at == 0xc2;
            (void)snprintf(wanted, sizeof wanted, "\\u%04x", *at);
        }
        ASSERT(memcmp(text, wanted, strlen(wanted)) == 0);
        text += strlen(wanted);
    }
    ASSERT(text == end);
    free(dumped);
}

void record_json_check_data(const uint8_t *data, uint32_t bytes)
{
    static char line[RECORD_JSON_BYTES_MAX] = "{";
    uint8_t *exact = malloc(bytes + (bytes == 0));
    ASSERT(exact != nullptr);
    char *end = record_json_put_data(line + 1, memcpy(exact, data, bytes), bytes);
    free(exact);
    json_t *string = json_stringn((const char *)data, bytes);
    const char *start = string != nullptr ? "{\"data\":" : "{\"data_base64\":";
    ASSERT(memcmp(line, start, strlen(start)) == 0);
    if (string != nullptr) {
        compare_text(string, line + strlen(start), end);
    } else {
        ASSERT((size_t)(end - line) == strlen(start) + (bytes + 2) / 3 * 4 + 2);
    }
    json_decref(string);
    *end++ = '}';
    struct record_json_parsed record;
    const char *refusal = record_json_check_line(line, (uint32_t)(end - line), &record);
    ASSERT(refusal == nullptr && record.bytes == bytes && memcmp(record.data, data, bytes) == 0);
}

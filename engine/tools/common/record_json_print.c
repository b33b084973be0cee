/* record_json_print.c: the printing half of record_json.h. */
#include "engine/tools/common/record_json.h"

#include "engine/base/assert.h"
#include "engine/base/text/base64.h"
#include "engine/base/text/date.h"
#include "engine/base/text/name.h"
#include "engine/base/text/put.h"

static char *put_control(char *to, uint8_t code)
{
    static const char letters[' '] = {
        ['\b'] = 'b', ['\f'] = 'f', ['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't'};
    if (code >= ' ') {
        return put_hex(put_word(to, "\\u"), code, 4);
    }
    if (letters[code] != 0) {
        return put_bytes(to, (const char[]){'\\', letters[code]}, 2);
    }
    to = put_hex(put_word(to, "\\u"), code >> 4, 3);
    *to++ = "0123456789ABCDEF"[code & 15];
    return to;
}

/* JSON allows DEL and U+0080 to U+009F unescaped, but a terminal would interpret them. */
[[gnu::always_inline]] static inline bool escape(struct plain_runs *copy)
{
    const uint8_t byte = *copy->at;
    if (LIKELY(byte == '"' || byte == '\\')) {
        *copy->to++ = '\\';
        *copy->to++ = (char)*copy->at++;
        return true;
    }
    const size_t left = (size_t)(copy->end - copy->at);
    if (byte < 0x80 || name_begins_with_c1(copy->at, left)) {
        copy->at += byte < 0x80 ? 1 : 2;
        copy->to = put_control(copy->to, copy->at[-1]);
        return true;
    }
    const uint32_t count = name_character_bytes(copy->at, left);
    plain_runs_keep(copy, count);
    return count > 0;
}

char *record_json_put_data(char *to, const uint8_t *bytes, uint32_t count)
{
    ASSERT(count <= LARGE_RECORD_BYTES_MAX);
    struct plain_runs copy = {bytes, bytes + count, put_word(to, "\"data\":\"")};
    if (!plain_runs_copy(&copy, '"', escape)) {
        copy.to = put_word(to, "\"data_base64\":\"");
        copy.to += base64_encode(bytes, count, copy.to);
    }
    return put_word(copy.to, "\"");
}

static void set_time(struct record_json_printer *printer, uint64_t time_ns)
{
    char date[DATE_TEXT_BYTES];
    char *to = put_word(put_word(printer->time, ",\"time\":\""), date_format(time_ns, date));
    to = put_decimal(put_word(to, "\",\"time_ns\":"), time_ns);
    printer->time_ns = time_ns;
    printer->time_bytes = (uint32_t)(to - printer->time);
    ASSERT(printer->time_bytes <= sizeof printer->time);
}

char *record_json_put_line(char *to,
                           struct record_json_printer *printer,
                           const struct thole_item *record,
                           uint64_t fingerprint)
{
    to = put_word(to, "{");
    if (printer->has_group) {
        to = put_word(put_decimal(put_word(to, "\"group\":"), printer->group), ",");
    }
    to = put_decimal(put_word(to, "\"offset\":"), record->offset);
    if (record->term != 0) {
        to = put_decimal(put_word(to, ",\"term\":"), record->term);
    }
    if (printer->has_sequences && record->session != 0) {
        to = put_decimal(put_word(to, ",\"sequence\":"), record->sequence);
    }
    if (record->time_ns != THOLE_NO_TIME) {
        if (record->time_ns != printer->time_ns) {
            set_time(printer, record->time_ns);
        }
        memcpy(to, printer->time, sizeof printer->time);
        to += printer->time_bytes;
    }
    if (fingerprint != THOLE_NO_FINGERPRINT) { /* A string, because parsers round such numbers. */
        to = put_word(put_hex(put_word(to, ",\"fingerprint\":\""), fingerprint, 16), "\"");
    }
    if (record->continues) {
        to = put_word(to, ",\"continues\":true");
    }
    return put_word(record_json_put_data(put_word(to, ","), record->data, record->bytes), "}\n");
}

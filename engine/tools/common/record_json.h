/* record_json.h: prints and parses the JSON of records, for all commands.
 *
 * A tree of jansson for each record costs twenty times as much as reading it, and the streaming
 * parser YAJL five times. The text is that of jansson, with all control characters escaped. Must
 * not know where records come from, or what becomes of them.
 */
#ifndef ENGINE_TOOLS_COMMON_RECORD_JSON_H
#define ENGINE_TOOLS_COMMON_RECORD_JSON_H

#include "engine/base/limits.h"
#include "engine/base/text/plain_runs.h"
#include "engine/client/thole.h"

/* The limit of a line. JSON writes a byte as up to six. */
constexpr uint32_t RECORD_JSON_BYTES_MAX = 7 * LARGE_RECORD_BYTES_MAX;

/* ---- Printing. `to` has RECORD_JSON_BYTES_MAX, and each function returns the text's end. ---- */

/* Write the member `data`, or `data_base64` if the bytes are not UTF-8. */
char *record_json_put_data(char *to, const uint8_t *bytes, uint32_t count);

/* It begins as zeros, apart from the caller's choices. */
struct record_json_printer {
    bool has_group;
    bool has_sequences;
    uint32_t group;
    uint64_t time_ns; /* The records of an entry share it, ... */
    char time[80];    /* ... and so the text of these members. */
    uint32_t time_bytes;
};

/* Write a line of `thole read --json`. A backup has no terms, so it leaves out a term of 0,
 * and likewise THOLE_NO_FINGERPRINT. */
char *record_json_put_line(char *to,
                           struct record_json_printer *printer,
                           const struct thole_item *record,
                           uint64_t fingerprint);

/* ---- Parsing. ---- */

constexpr uint32_t RECORD_JSON_DEPTH_MAX = 2048;

/* The room for a string of a line, before it is known to fit a record. */
constexpr uint32_t RECORD_JSON_ROOM_BYTES = RECORD_JSON_BYTES_MAX + PLAIN_RUNS_BLOCK_BYTES;

/* It needs no initial values. Large, but a line touches only a part in proportion to its length. */
struct record_json_parser {
    char refusal[192];
    struct record_json_level {
        uint64_t hashes; /* A bit for each key. */
        uint32_t first_key;
        uint8_t closer;
        bool may_repeat; /* Two keys have the same bit. */
    } levels[RECORD_JSON_DEPTH_MAX];
    struct record_json_key {
        uint32_t at; /* In `texts`. */
        uint32_t bytes;
    } keys[RECORD_JSON_BYTES_MAX / 4 + 1]; /* Of the open objects. */
    char texts[RECORD_JSON_ROOM_BYTES];
};

struct record_json_parsed {
    uint8_t *data; /* The caller sets it to RECORD_JSON_ROOM_BYTES. */
    size_t bytes;
    bool continues;
};

/* Parse a line of at most RECORD_JSON_BYTES_MAX: any object without a repeated key, with a string
 * in `data` or `data_base64`. Returns nullptr, or a refusal that continues the words "line N". */
[[nodiscard]] const char *record_json_parse(struct record_json_parser *parser,
                                            const uint8_t *line,
                                            uint32_t bytes,
                                            struct record_json_parsed *record);

#endif

/* record_json_parse.c: the parsing half of record_json.h. It follows RFC 8259.
 *
 * Each function that reads returns the place behind what it has read, or nullptr after a refusal.
 */
#define _GNU_SOURCE /* qsort_r() */
#include "engine/tools/common/record_json.h"

#include "engine/base/assert.h"
#include "engine/base/text/base64.h"
#include "engine/base/text/name.h"

#include <stdio.h>
#include <stdlib.h>

#define NOT_JSON "is not a JSON object as from `thole read --json`: "

enum member { MEMBER_OTHER, MEMBER_DATA, MEMBER_BASE64, MEMBER_CONTINUES };

struct parse {
    struct record_json_parser *parser;
    struct record_json_parsed *record;
    const uint8_t *end;
    const uint8_t *wrong_at;
    const char *wrong; /* It continues the words "byte N". */
    uint32_t depth;
    uint32_t key_count;
    uint32_t text_bytes; /* Of those keys. */
    enum member member;  /* Of the next value. */
    uint32_t present;    /* A bit for each member that the line has, ... */
    uint32_t typed;      /* ... and whose value has the right type. */
};

static inline const uint8_t *refuse(struct parse *parse, const uint8_t *at, const char *what)
{
    parse->wrong_at = at;
    parse->wrong = what;
    return nullptr;
}

/* The byte at `at`, or 0 at the end of the line. */
static inline uint8_t peek(const uint8_t *at, const uint8_t *end)
{
    return at < end ? *at : 0;
}

static inline const uint8_t *skip_space(const uint8_t *at, const uint8_t *end)
{
    if (LIKELY(peek(at, end) > ' ')) {
        return at;
    }
    while (at < end && (*at == ' ' || *at == '\t' || *at == '\r' || *at == '\n')) {
        at++;
    }
    return at;
}

/* ---- Strings. ---- */

/* The number of an escape \uXXXX at `at`, or UINT32_MAX. */
static uint32_t code_unit(const uint8_t *at, const uint8_t *end)
{
    if (end - at < 6 || at[0] != '\\' || at[1] != 'u') {
        return UINT32_MAX;
    }
    uint32_t unit = 0;
    for (const uint8_t *digit = at + 2; digit < at + 6; digit++) {
        const uint32_t decimal = *digit - (uint32_t)'0';
        const uint32_t letter = (*digit | 0x20u) - 'a';
        if (decimal >= 10 && letter >= 6) {
            return UINT32_MAX;
        }
        unit = unit << 4 | (decimal < 10 ? decimal : letter + 10);
    }
    return unit;
}

/* Returns the copy unchanged if the escape is wrong, or half of a surrogate pair. */
[[gnu::noinline]] static struct plain_runs unescape_code(struct plain_runs copy)
{
    uint32_t code = code_unit(copy.at, copy.end);
    if (code >> 10 == 0xd800 >> 10 && code_unit(copy.at + 6, copy.end) >> 10 == 0xdc00 >> 10) {
        copy.at += 6;
        code = 0x10000 + ((code & 0x3ff) << 10 | (code_unit(copy.at, copy.end) & 0x3ff));
    } else if (code == UINT32_MAX || code >> 11 == 0xd800 >> 11) {
        return copy;
    }
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    uint32_t following = (uint32_t)(code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    *copy.to++ = (char)(leads[following] | code >> 6 * following);
    while (following-- > 0) {
        *copy.to++ = (char)(0x80 | (code >> 6 * following & 0x3f));
    }
    copy.at += 6;
    return copy;
}

/* It stops at the closing quote, and at anything wrong. */
[[gnu::always_inline]] static inline bool unescape(struct plain_runs *copy)
{
    static const char meanings[256] = {['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['b'] = '\b',
                                       ['f'] = '\f', ['n'] = '\n',  ['r'] = '\r', ['t'] = '\t'};
    const uint8_t *at = copy->at;
    if (*at == '\\') {
        const char meaning = meanings[peek(at + 1, copy->end)];
        if (LIKELY(meaning != 0)) {
            *copy->to++ = meaning;
            copy->at += 2;
            return true;
        }
        *copy = unescape_code(*copy);
    } else if (*at >= 0x7f) {
        const size_t left = (size_t)(copy->end - at);
        plain_runs_keep(copy, *at == 0x7f                     ? 1
                              : name_begins_with_c1(at, left) ? 2
                                                              : name_character_bytes(at, left));
    }
    return copy->at != at;
}

/* Why a string stops at `at`. */
[[gnu::cold, gnu::noinline]] static const char *string_fault(const uint8_t *at, const uint8_t *end)
{
    if (peek(at, end) != '\\') {
        return peek(at, end) < ' ' ? "is a control character" : "is not UTF-8";
    }
    return code_unit(at, end) == UINT32_MAX ? "begins an unknown escape"
                                            : "begins half of a surrogate pair";
}

/* Decode the string whose quote is at `at`. */
[[gnu::always_inline]] static inline const uint8_t *
read_string(struct parse *parse, const uint8_t *at, char *to, size_t *bytes)
{
    struct plain_runs copy = {at + 1, parse->end, to};
    (void)plain_runs_copy(&copy, '"', unescape);
    *bytes = (size_t)(copy.to - to);
    return LIKELY(peek(copy.at, copy.end) == '"')
               ? copy.at + 1
               : refuse(parse, copy.at, string_fault(copy.at, copy.end));
}

/* ---- Other scalars. ---- */

static inline const uint8_t *read_digits(struct parse *parse, const uint8_t *at)
{
    constexpr uint64_t ONES = 0x0101010101010101;
    const uint8_t *first = at;
    for (uint64_t word; parse->end - at >= (ptrdiff_t)sizeof word; at += sizeof word) {
        memcpy(&word, at, sizeof word);
        word ^= '0' * ONES; /* A digit is below 10 then, and no sum with it carries. */
        const uint64_t others = (word | (word + (0x80 - 10) * ONES)) & 0x80 * ONES;
        if (others != 0) {
            at += __builtin_ctzll(others) / 8;
            break;
        }
    }
    while (at < parse->end && *at >= '0' && *at <= '9') {
        at++;
    }
    return at > first ? at : refuse(parse, at, "is no digit");
}

/* No number matters to a record, so it may have any size. */
static inline const uint8_t *read_number(struct parse *parse, const uint8_t *at)
{
    const uint8_t *end = parse->end;
    at += *at == '-';
    at = peek(at, end) == '0' ? at + 1 : read_digits(parse, at);
    if (at != nullptr && peek(at, end) == '.') {
        at = read_digits(parse, at + 1);
    }
    if (at != nullptr && (peek(at, end) | 0x20) == 'e') {
        at += peek(at + 1, end) == '+' || peek(at + 1, end) == '-' ? 2 : 1;
        at = read_digits(parse, at);
    }
    return at;
}

static inline bool has_word(const struct parse *parse, const uint8_t *at, const char *word)
{
    return (size_t)(parse->end - at) >= strlen(word) && memcmp(at, word, strlen(word)) == 0;
}

static inline const uint8_t *read_scalar(struct parse *parse, const uint8_t *at)
{
    const uint8_t first = peek(at, parse->end);
    if (first == '"') {
        const bool is_data = parse->member == MEMBER_DATA || parse->member == MEMBER_BASE64;
        size_t ignored;
        parse->typed |= (uint32_t)is_data << parse->member;
        return read_string(parse, at,
                           is_data ? (char *)parse->record->data
                                   : parse->parser->texts + parse->text_bytes,
                           is_data ? &parse->record->bytes : &ignored);
    }
    if (first == '-' || (first >= '0' && first <= '9')) {
        return read_number(parse, at);
    }
    if (has_word(parse, at, "true") || has_word(parse, at, "false")) {
        if (parse->member == MEMBER_CONTINUES) {
            parse->typed |= 1u << MEMBER_CONTINUES;
            parse->record->continues = first == 't';
        }
        return at + (first == 't' ? strlen("true") : strlen("false"));
    }
    return has_word(parse, at, "null") ? at + strlen("null") : refuse(parse, at, "begins no value");
}

/* ---- Objects and arrays. ---- */

static inline bool is_word(const char *text, size_t bytes, const char *word)
{
    return bytes == strlen(word) && memcmp(text, word, strlen(word)) == 0;
}

static inline enum member member_of(const char *key, size_t bytes)
{
    return is_word(key, bytes, "data")          ? MEMBER_DATA
           : is_word(key, bytes, "data_base64") ? MEMBER_BASE64
           : is_word(key, bytes, "continues")   ? MEMBER_CONTINUES
                                                : MEMBER_OTHER;
}

/* Read a key and its colon. The keys of `thole read --json` have different hashes. */
static inline const uint8_t *
read_key(struct parse *parse, struct record_json_level *level, const uint8_t *at)
{
    if (peek(at, parse->end) != '"') {
        return refuse(parse, at, "begins no key in double quotes");
    }
    char *key = parse->parser->texts + parse->text_bytes;
    size_t bytes;
    at = read_string(parse, at, key, &bytes);
    if (at == nullptr) {
        return nullptr;
    }
    at = skip_space(at, parse->end);
    if (peek(at, parse->end) != ':') {
        return refuse(parse, at, "is no colon");
    }
    const uint64_t hash = 1ull << (bytes == 0 ? 0 : 4 * bytes + (uint8_t)key[bytes / 2]) % 64;
    level->may_repeat |= (level->hashes & hash) != 0;
    level->hashes |= hash;
    parse->parser->keys[parse->key_count++] =
        (struct record_json_key){parse->text_bytes, (uint32_t)bytes};
    parse->text_bytes += (uint32_t)bytes;
    parse->member = parse->depth == 1 ? member_of(key, bytes) : MEMBER_OTHER;
    parse->present |= 1u << parse->member;
    return skip_space(at + 1, parse->end);
}

static int compare_keys(const void *left, const void *right, void *texts)
{
    const struct record_json_key *one = left;
    const struct record_json_key *other = right;
    if (one->bytes != other->bytes) {
        return one->bytes < other->bytes ? -1 : 1;
    }
    return memcmp((char *)texts + one->at, (char *)texts + other->at, one->bytes);
}

[[gnu::noinline]] static bool
has_repeated_key(struct record_json_parser *parser, uint32_t first, uint32_t end)
{
    struct record_json_key *keys = parser->keys;
    qsort_r(keys + first, end - first, sizeof *keys, compare_keys, parser->texts);
    while (first + 1 < end && compare_keys(&keys[first], &keys[first + 1], parser->texts) != 0) {
        first++;
    }
    return first + 1 < end;
}

/* Behind a value: close what ends there, and read the comma before the next value. */
static inline const uint8_t *read_closers(struct parse *parse, const uint8_t *at)
{
    for (at = skip_space(at, parse->end); parse->depth > 0; at = skip_space(at + 1, parse->end)) {
        const struct record_json_level *level = &parse->parser->levels[parse->depth - 1];
        if (peek(at, parse->end) == ',') {
            return skip_space(at + 1, parse->end);
        }
        if (peek(at, parse->end) != level->closer) {
            return refuse(parse, at, "is neither a comma nor the closing bracket");
        }
        if (level->may_repeat &&
            has_repeated_key(parse->parser, level->first_key, parse->key_count)) {
            return refuse(parse, at, "ends an object that has a key twice");
        }
        parse->key_count = level->first_key;
        parse->depth--;
    }
    return at;
}

static inline const uint8_t *read_opener(struct parse *parse, const uint8_t *at)
{
    if (parse->depth == RECORD_JSON_DEPTH_MAX) {
        return refuse(parse, at, "is within 2048 brackets, which is the limit");
    }
    const uint8_t closer = *at == '{' ? '}' : ']';
    parse->parser->levels[parse->depth++] =
        (struct record_json_level){.first_key = parse->key_count, .closer = closer};
    parse->member = MEMBER_OTHER;
    at = skip_space(at + 1, parse->end);
    return peek(at, parse->end) == closer ? read_closers(parse, at) : at;
}

static const uint8_t *read_object(struct parse *parse, const uint8_t *at)
{
    at = read_opener(parse, at);
    while (at != nullptr && parse->depth > 0) {
        struct record_json_level *level = &parse->parser->levels[parse->depth - 1];
        if (level->closer == '}' && (at = read_key(parse, level, at)) == nullptr) {
            break;
        }
        if (peek(at, parse->end) == '{' || peek(at, parse->end) == '[') {
            at = read_opener(parse, at);
        } else if ((at = read_scalar(parse, at)) != nullptr) {
            at = read_closers(parse, at);
        }
    }
    return at;
}

/* ---- The line. ---- */

static const char *check_members(const struct parse *parse)
{
    const uint32_t data = parse->present & (1u << MEMBER_DATA | 1u << MEMBER_BASE64);
    if ((data != 1u << MEMBER_DATA && data != 1u << MEMBER_BASE64) || (parse->typed & data) == 0) {
        return "needs a string in either `data` or `data_base64`";
    }
    if ((parse->present & ~parse->typed & 1u << MEMBER_CONTINUES) != 0) {
        return "has a `continues` that is neither true nor false";
    }
    if (data == 1u << MEMBER_BASE64 && !base64_decode(parse->record->data, &parse->record->bytes)) {
        return "has a `data_base64` that is not Base64";
    }
    return nullptr;
}

/* It has all steps inlined, so that their state stays in registers. */
[[gnu::flatten]] const char *record_json_parse(struct record_json_parser *parser,
                                               const uint8_t *line,
                                               uint32_t bytes,
                                               struct record_json_parsed *record)
{
    ASSERT(bytes <= RECORD_JSON_BYTES_MAX);
    struct parse parse = {parser, record, line + bytes};
    record->continues = false;
    const uint8_t *at = skip_space(line, parse.end);
    if (peek(at, parse.end) != '{') {
        return has_word(&parse, line, "\xff\xfe") || has_word(&parse, line, "\xfe\xff")
                   ? NOT_JSON "it is UTF-16. Convert the file with `iconv -f UTF-16 -t UTF-8`"
                   : NOT_JSON "it does not begin with `{`";
    }
    at = read_object(&parse, at);
    if (at != nullptr && at < parse.end) {
        at = refuse(&parse, at, "follows the object. Put each object on a line of its own");
    }
    if (at != nullptr) {
        return check_members(&parse);
    }
    if (parse.wrong_at == parse.end) {
        return NOT_JSON "it ends too early. An object needs one line, as from `jq -c`";
    }
    (void)snprintf(parser->refusal, sizeof parser->refusal, NOT_JSON "byte %td %s",
                   parse.wrong_at - line + 1, parse.wrong);
    return parser->refusal;
}

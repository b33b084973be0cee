/* text.c: see text.h. */
#include "engine/config/text.h"

#include "engine/base/min_max.h"
#include "engine/base/text/ascii.h"

#include <errno.h>
#include <string.h>

constexpr uint32_t SECRET_DIGITS_MIN = 32; /* Half of a secret. */

/* ---- Encodings. ---- */

static bool begins_with(const char *text, uint32_t text_bytes, const char *mark, uint32_t bytes)
{
    return text_bytes >= bytes && memcmp(text, mark, bytes) == 0;
}

const char *config_text_encoding(const char *text, uint32_t text_bytes)
{
    if (begins_with(text, text_bytes, "\xff\xfe\0\0", 4) ||
        begins_with(text, text_bytes, "\0\0\xfe\xff", 4)) {
        return "UTF-32";
    }
    if (begins_with(text, text_bytes, "\xff\xfe", 2) ||
        begins_with(text, text_bytes, "\xfe\xff", 2)) {
        return "UTF-16";
    }
    uint32_t zeros[2] = {0}; /* At even and at odd offsets. */
    for (uint32_t i = 0; i < text_bytes; i++) {
        zeros[i % 2] += text[i] == '\0';
    }
    /* In UTF-16 one of the two bytes of an ASCII character is 0, and most characters are ASCII. */
    if (text_bytes < 4 || zeros[0] + zeros[1] < text_bytes / 4 ||
        (zeros[0] > 0) == (zeros[1] > 0)) {
        return nullptr;
    }
    return zeros[1] > 0 ? "UTF-16LE" : "UTF-16BE";
}

int config_text_check_encoding(struct config_slice text, const char *path, struct fault *fault)
{
    const char *encoding = config_text_encoding(text.text, text.bytes);
    if (encoding == nullptr) {
        return 0;
    }
    fault_set(fault, FAULT_USAGE,
              "%.200s: this is %.6s text: save it as UTF-8, e.g. with `iconv -f %s -t UTF-8`", path,
              encoding, encoding);
    return -EINVAL;
}

bool config_text_has_secret(const char *value)
{
    for (const char *word = value; *word != '\0'; word += strspn(word, " \t")) {
        if (strspn(word, "0123456789abcdefABCDEF") >= SECRET_DIGITS_MIN) {
            return true;
        }
        word += strcspn(word, " \t");
    }
    return false;
}

/* ---- Parts of a line. ---- */

/* The part from offset `at` on. */
static struct config_slice from(struct config_slice slice, uint32_t at)
{
    ASSERT(at <= slice.bytes);
    return (struct config_slice){slice.text + at, slice.bytes - at};
}

/* Remove the spaces at both ends. */
static struct config_slice trim(struct config_slice slice)
{
    uint32_t first = slice.bytes;
    uint32_t end = 0;
    uint32_t bytes = 0;
    for (uint32_t at = 0; at < slice.bytes; at += bytes) {
        if (ascii_character(slice.text + at, slice.bytes - at, &bytes) != ' ') {
            first = first == slice.bytes ? at : first;
            end = at + bytes;
        }
    }
    return (struct config_slice){slice.text + first, end > first ? end - first : 0};
}

static bool is_blank_or_comment(struct config_slice slice)
{
    uint32_t bytes = 0;
    uint32_t at = 0;
    while (at < slice.bytes && ascii_character(slice.text + at, slice.bytes - at, &bytes) == ' ') {
        at += bytes;
    }
    return at == slice.bytes || slice.text[at] == ';' || slice.text[at] == '#';
}

/* Returns the offset of the first character that is equivalent to `a` or `b`, and sets its length.
 * Returns slice.bytes if there is none. */
static uint32_t find(struct config_slice slice, char a, char b, uint32_t *bytes)
{
    uint32_t at = 0;
    for (; at < slice.bytes; at += *bytes) {
        char c = ascii_character(slice.text + at, slice.bytes - at, bytes);
        if (c == a || c == b) {
            break;
        }
    }
    return min_u32(at, slice.bytes);
}

/* Get the text between quotes. The closing quote is the first one with nothing but a comment behind
 * it, so the value may contain quotes. Returns false if there is none. */
static bool read_quoted(struct config_slice value, char quote, struct config_slice *inside)
{
    uint32_t bytes = 0;
    (void)ascii_character(value.text, value.bytes, &bytes);
    struct config_slice rest = from(value, bytes);
    for (uint32_t at = 0; at < rest.bytes; at += bytes) {
        at += find(from(rest, at), quote, quote, &bytes);
        if (at < rest.bytes && is_blank_or_comment(from(rest, at + bytes))) {
            *inside = (struct config_slice){rest.text, at};
            return true;
        }
    }
    return false;
}

/* Get a value without quotes. It ends at a comment behind a space. */
static struct config_slice read_unquoted(struct config_slice value)
{
    bool spaced = true;
    uint32_t bytes = 0;
    uint32_t at = 0;
    for (; at < value.bytes; at += bytes) {
        if (spaced && (value.text[at] == ';' || value.text[at] == '#')) {
            break;
        }
        spaced = ascii_character(value.text + at, value.bytes - at, &bytes) == ' ';
    }
    return trim((struct config_slice){value.text, at});
}

/* isspace() of the C locale, which earlier programs used. */
static bool is_legacy_space(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static struct config_slice read_legacy(struct config_slice value)
{
    uint32_t end = 0;
    while (end < value.bytes &&
           !(value.text[end] == ';' && end > 0 && is_legacy_space(value.text[end - 1]))) {
        end++;
    }
    uint32_t first = 0;
    while (first < end && is_legacy_space(value.text[first])) {
        first++;
    }
    while (end > first && is_legacy_space(value.text[end - 1])) {
        end--;
    }
    return (struct config_slice){value.text + first, end - first};
}

/* ---- Lines. ---- */

static void read_section(struct config_slice text, struct config_line *line)
{
    uint32_t bytes = 0;
    (void)ascii_character(text.text, text.bytes, &bytes);
    struct config_slice inside = from(text, bytes);
    uint32_t end = find(inside, ']', ']', &bytes);
    if (end == inside.bytes) {
        line->error = "the section has no closing ]";
    } else if (!is_blank_or_comment(from(inside, end + bytes))) {
        line->error = "there is text behind the ] of the section";
    } else {
        line->kind = CONFIG_LINE_SECTION;
        line->name = trim((struct config_slice){inside.text, end});
    }
}

static void read_key(struct config_slice text, struct config_line *line)
{
    uint32_t bytes = 0;
    uint32_t end = find(text, '=', ':', &bytes);
    if (end == text.bytes) {
        line->error = "the line is neither `key = value` nor [section] nor a comment, which begins "
                      "with ; or #";
        return;
    }
    struct config_slice value = from(text, end + bytes);
    line->kind = CONFIG_LINE_KEY;
    line->name = trim((struct config_slice){text.text, end});
    line->legacy = read_legacy(value);
    value = trim(value);
    char quote = value.bytes == 0 ? ' ' : ascii_character(value.text, value.bytes, &bytes);
    if (quote != '"' && quote != '\'') {
        line->value = read_unquoted(value);
    } else if (!read_quoted(value, quote, &line->value)) {
        line->value = read_unquoted(value);
        line->error = "the value begins with a quote but does not end with one";
    }
}

bool config_text_next(struct config_text *text, struct config_line *line)
{
    while (text->rest.bytes > 0) {
        struct config_slice all = {text->rest.text, 0};
        while (all.bytes < text->rest.bytes && all.text[all.bytes] != '\n' &&
               all.text[all.bytes] != '\r') {
            all.bytes++;
        }
        struct config_slice rest = from(text->rest, all.bytes);
        bool windows = rest.bytes >= 2 && rest.text[0] == '\r' && rest.text[1] == '\n';
        text->rest = from(rest, windows ? 2 : rest.bytes > 0);
        text->line++;
        *line = (struct config_line){.kind = CONFIG_LINE_INVALID, .whole = all};
        if (all.bytes > 0 && memchr(all.text, '\0', all.bytes) != nullptr) {
            line->error = "a NUL byte: this is not a text file, or a crash has damaged it";
            return true;
        }
        if (is_blank_or_comment(all)) {
            continue;
        }
        all = trim(all);
        uint32_t bytes = 0;
        if (ascii_character(all.text, all.bytes, &bytes) == '[') {
            read_section(all, line);
        } else {
            read_key(all, line);
        }
        return true;
    }
    return false;
}

bool config_name_is(struct config_slice read, const char *name)
{
    uint32_t bytes = 0;
    bool gap = false; /* The last character was a separator between words. */
    for (uint32_t at = 0; at < read.bytes; at += bytes) {
        char c = ascii_character(read.text + at, read.bytes - at, &bytes);
        c = c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
        if (c == ' ' || c == '-' || c == '_') {
            if (!gap && *name != '_') {
                return false;
            }
            name += !gap;
            gap = true;
            continue;
        }
        if (*name == '\0' || c != *name) {
            return false;
        }
        gap = false;
        name++;
    }
    return *name == '\0';
}

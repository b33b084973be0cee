/* name.h: turns names and paths, which may hold any bytes, into text for people.
 *
 * No result has a control character (C0, DEL or C1) or a byte that is not UTF-8. Other text stays
 * as it is. A result lives until the end of the statement, unless the caller stores it:
 *
 *     printf("wrote %s: run `thole log ls %s`\n", name_shown(path).text, name_path(path).text);
 */
#ifndef ENGINE_BASE_TEXT_NAME_H
#define ENGINE_BASE_TEXT_NAME_H

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

constexpr uint32_t NAME_TEXT_BYTES = 4112; /* The longest path, with quotes. */

struct name_text {
    char text[NAME_TEXT_BYTES];
};

/* The length of the character at the start of `bytes`, or 0 for a control character and for a byte
 * that is not UTF-8. `left` > 0. */
uint32_t name_character_bytes(const uint8_t *bytes, size_t left);

/* Whether the first character is a control character of two bytes, U+0080 to U+009F. */
static inline bool name_begins_with_c1(const uint8_t *bytes, size_t left)
{
    return left >= 2 && bytes[0] == 0xc2 && bytes[1] >= 0x80 && bytes[1] < 0xa0;
}

/* ---- In a message: each byte of any other character becomes \xNN. A long text is truncated. */

struct name_text name_shown(const char *name);

/* Like snprintf() and vsnprintf(), for one line whose arguments may be names. */
[[gnu::format(printf, 3, 4)]] void
name_format(char *out, size_t out_bytes, const char *format, ...);
[[gnu::format(printf, 3, 0)]] void
name_format_line(char *out, size_t out_bytes, const char *format, va_list arguments);

/* ---- In an advised command: a word from which a shell makes exactly the name. It has no backtick.
 * A word that does not fit becomes NAME, because a part of it would name something else. Print it
 * with a plain %s for the same reason. */

/* For the value of a flag, and for a part of a word. */
struct name_text name_quoted(const char *name);

/* For a file or a folder: "./" precedes a path that begins with a hyphen. */
struct name_text name_path(const char *path);

/* For the last argument, behind all flags: "-- " precedes a name that begins with a hyphen. */
struct name_text name_last_argument(const char *name);

#endif

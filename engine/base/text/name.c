/* name.c: see name.h. */
#include "engine/base/text/name.h"

#include "engine/base/assert.h"

#include <stdio.h>
#include <string.h>

/* No shell gives these a meaning inside a word. */
#define PLAIN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+.,/:@"

/* Text that ends at the first piece for which it has no room. */
struct builder {
    char *text;
    size_t capacity_bytes;
    size_t used_bytes;
    bool is_truncated;
};

static struct builder builder_begin(char *text, size_t capacity_bytes)
{
    ASSERT(capacity_bytes > 0);
    text[0] = '\0';
    return (struct builder){.text = text, .capacity_bytes = capacity_bytes};
}

static void add_bytes(struct builder *builder, const char *bytes, size_t count)
{
    builder->is_truncated |= count >= builder->capacity_bytes - builder->used_bytes;
    if (!builder->is_truncated) {
        memcpy(builder->text + builder->used_bytes, bytes, count);
        builder->used_bytes += count;
        builder->text[builder->used_bytes] = '\0';
    }
}

static void add(struct builder *builder, const char *text)
{
    add_bytes(builder, text, strlen(text));
}

uint32_t name_character_bytes(const uint8_t *bytes, size_t left)
{
    static const uint32_t lowest[] = {[2] = 0xa0, [3] = 0x800, [4] = 0x10000}; /* By length. */
    ASSERT(left > 0);
    if (bytes[0] < 0xc2 || bytes[0] > 0xf4) {
        return bytes[0] >= ' ' && bytes[0] <= '~' ? 1 : 0;
    }
    const uint32_t count = bytes[0] >= 0xf0 ? 4 : bytes[0] >= 0xe0 ? 3 : 2;
    uint32_t value = bytes[0] & (0x7fu >> count);
    for (uint32_t i = 1; i < count; i++) {
        if (i >= left || (bytes[i] & 0xc0) != 0x80) {
            return 0;
        }
        value = value << 6 | (bytes[i] & 0x3fu);
    }
    const bool is_surrogate = value >= 0xd800 && value <= 0xdfff;
    return value >= lowest[count] && value <= 0x10ffff && !is_surrogate ? count : 0;
}

/* ---- In a message. ---- */

static void add_shown(struct builder *builder, const char *name)
{
    for (const char *end = name + strlen(name); name < end;) {
        const uint32_t count = name_character_bytes((const uint8_t *)name, (size_t)(end - name));
        if (count > 0) {
            add_bytes(builder, name, count);
        } else {
            char escape[sizeof "\\xff"];
            (void)snprintf(escape, sizeof escape, "\\x%02x", (uint8_t)*name);
            add(builder, escape);
        }
        name += count > 0 ? count : 1;
    }
}

struct name_text name_shown(const char *name)
{
    struct name_text shown;
    struct builder builder = builder_begin(shown.text, sizeof shown.text);
    add_shown(&builder, name);
    return shown;
}

void name_format_line(char *out, size_t out_bytes, const char *format, va_list arguments)
{
    char line[NAME_TEXT_BYTES];
    const int written = vsnprintf(line, sizeof line, format, arguments);
    struct builder builder = builder_begin(out, out_bytes);
    add_shown(&builder, written < 0 ? "" : line);
}

void name_format(char *out, size_t out_bytes, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    name_format_line(out, out_bytes, format, arguments);
    va_end(arguments);
}

/* ---- In an advised command. ---- */

/* Whether the name can stand between single quotes. A backtick would seem to end the command. */
static bool is_literal(const char *name, const char *end)
{
    uint32_t count = 1;
    for (; name < end && count > 0; name += count) {
        count =
            *name == '`' ? 0 : name_character_bytes((const uint8_t *)name, (size_t)(end - name));
    }
    return count > 0;
}

static void add_in_quotes(struct builder *builder, const char *name, const char *end)
{
    add(builder, "'");
    for (; name < end; name++) {
        add_bytes(builder, *name == '\'' ? "'\\''" : name, *name == '\'' ? 4 : 1);
    }
    add(builder, "'");
}

/* Debian's sh lacks $'...', but every shell has printf. */
static void add_through_printf(struct builder *builder, const char *name, const char *end)
{
    add(builder, "\"$(printf '");
    for (const char *at = name; at < end;) {
        const uint32_t count = name_character_bytes((const uint8_t *)at, (size_t)(end - at));
        const bool is_option = at == name && *at == '-';
        if (count > 1 || (strchr(" " PLAIN_CHARACTERS, *at) != nullptr && !is_option)) {
            add_bytes(builder, at, count);
        } else {
            char escape[sizeof "\\377"];
            (void)snprintf(escape, sizeof escape, "\\%03o", (uint8_t)*at);
            add(builder, escape);
        }
        at += count > 0 ? count : 1;
    }
    add(builder, "')\"");
}

static struct name_text quote(const char *name, const char *before_hyphen)
{
    struct name_text word;
    struct builder builder = builder_begin(word.text, sizeof word.text);
    const char *end = name + strlen(name);
    while (end > name && end[-1] == '\n') {
        end--;
    }
    add(&builder, name[0] == '-' ? before_hyphen : "");
    if (end > name && name + strspn(name, PLAIN_CHARACTERS) == end) {
        add_bytes(&builder, name, (size_t)(end - name));
    } else if (is_literal(name, end)) {
        add_in_quotes(&builder, name, end);
    } else {
        add_through_printf(&builder, name, end);
    }
    /* $(...) would drop line ends at the end. The third character of a shell's IFS is one. */
    for (; *end != '\0'; end++) {
        add(&builder, "\"${IFS#??}\"");
    }
    return builder.is_truncated ? (struct name_text){"NAME"} : word;
}

struct name_text name_quoted(const char *name)
{
    return quote(name, "");
}

struct name_text name_path(const char *path)
{
    return quote(path, "./");
}

struct name_text name_last_argument(const char *name)
{
    return quote(name, "-- ");
}

/* key_text.c: see key_text.h. */
#include "engine/keys/key_text.h"

#include "engine/base/text/ascii.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t WORDS_MAX = 4; /* One more than a valid line has. */

static_assert(KEY_NAME_MAX == 40, "KEY_NAME_FORM names it");

const char *const key_role_names[] = {
    [NIC_ROLE_NONE] = "none",   [NIC_ROLE_READER] = "reader", [NIC_ROLE_WRITER] = "writer",
    [NIC_ROLE_ADMIN] = "admin", [NIC_ROLE_NODE] = "node",     nullptr,
};

struct parse {
    struct config_slice rest;
    const char *source;
    struct seal_keys *keys;
    struct fault *fault;
    uint32_t line; /* The current one, and its words. */
    uint32_t word_count;
    struct config_slice words[WORDS_MAX];
    uint32_t key_lines[KEYS_MAX];
    uint32_t send_line; /* Of `send plain`, like the next two; 0: there is none. */
    uint32_t accept_line;
    uint32_t encrypt_line;
};

[[gnu::format(printf, 3, 4)]] static int
refuse(const struct parse *parse, uint32_t line, const char *format, ...);

static int refuse(const struct parse *parse, uint32_t line, const char *format, ...)
{
    char why[FAULT_TEXT_BYTES / 2];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(why, sizeof why, format, arguments);
    va_end(arguments);
    fault_set(parse->fault, FAULT_USAGE, "%.200s:%u: %s", parse->source, line, why);
    return -EINVAL;
}

/* ---- Words. ---- */

/* Remove the first character, and return its ASCII equivalent. */
static char take_character(struct config_slice *slice)
{
    uint32_t bytes = 0;
    char c = ascii_character(slice->text, slice->bytes, &bytes);
    *slice = (struct config_slice){slice->text + bytes, slice->bytes - bytes};
    return c;
}

/* Split the next line into words, up to its comment. */
static void read_words(struct parse *parse)
{
    struct config_slice *rest = &parse->rest;
    bool in_word = false;
    bool ignores = false;
    parse->line++;
    parse->word_count = 0;
    while (rest->bytes > 0 && rest->text[0] != '\n' && rest->text[0] != '\r') {
        const char *at = rest->text;
        char c = take_character(rest);
        bool begins = c != ' ' && !in_word;
        ignores |= c == '#' || c == ';' || (begins && parse->word_count == WORDS_MAX);
        in_word = c != ' ' && !ignores;
        if (in_word && begins) {
            parse->words[parse->word_count++] = (struct config_slice){at, 0};
        }
        if (in_word) {
            parse->words[parse->word_count - 1].bytes += (uint32_t)(rest->text - at);
        }
    }
    bool windows = rest->bytes >= 2 && rest->text[0] == '\r' && rest->text[1] == '\n';
    uint32_t end_bytes = windows ? 2 : rest->bytes > 0;
    *rest = (struct config_slice){rest->text + end_bytes, rest->bytes - end_bytes};
}

static bool has_word(const struct parse *parse, uint32_t number, const char *word)
{
    return number < parse->word_count && config_name_is(parse->words[number], word);
}

/* NIC_ROLE_NONE: the word is no role. */
static enum nic_role role_at(const struct parse *parse, uint32_t number)
{
    enum nic_role role = NIC_ROLE_NODE;
    while (role != NIC_ROLE_NONE && !has_word(parse, number, key_role_names[role])) {
        role--;
    }
    return role;
}

static bool is_name_character(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '-' || c == '@';
}

bool key_text_is_name(const char *name)
{
    uint32_t count = 0;
    while (is_name_character(name[count])) {
        count++;
    }
    return name[count] == '\0' && count >= 1 && count <= KEY_NAME_MAX;
}

static bool read_name(struct config_slice word, char name[KEY_NAME_MAX + 1])
{
    uint32_t count = 0;
    while (word.bytes > 0 && count < KEY_NAME_MAX) {
        name[count++] = take_character(&word);
    }
    name[count] = '\0';
    return word.bytes == 0 && key_text_is_name(name);
}

/* -1: no hexadecimal digit. */
static int digit_value(char c)
{
    if (c >= '0' && c <= '9') {
        return c - '0';
    }
    int lower = c | ('a' - 'A');
    return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

/* ---- Lines. ---- */

static int read_secret(const struct parse *parse, uint8_t secret[KEY_SECRET_BYTES])
{
    uint32_t count = 0;
    for (struct config_slice word = parse->words[2]; word.bytes > 0; count++) {
        int value = digit_value(take_character(&word));
        if (value < 0) {
            return refuse(parse, parse->line,
                          "character %u of the secret is not a hexadecimal digit: copy the line of "
                          "`thole key new` again",
                          count + 1);
        }
        if (count < KEY_DIGITS) {
            secret[count / 2] = (uint8_t)(count % 2 == 0 ? value << 4 : secret[count / 2] | value);
        }
    }
    if (count != KEY_DIGITS) {
        return refuse(parse, parse->line,
                      "the secret has %u digits instead of %u: copy the whole line of `thole key "
                      "new` again",
                      count, KEY_DIGITS);
    }
    return 0;
}

/* The bytes are volatile, so that the compiler loads no secret into a vector register. */
static bool is_same_secret(const volatile uint8_t *a, const volatile uint8_t *b)
{
    uint32_t same = 0;
    while (same < KEY_SECRET_BYTES && a[same] == b[same]) {
        same++;
    }
    return same == KEY_SECRET_BYTES;
}

static int read_key(struct parse *parse)
{
    struct seal_keys *keys = parse->keys;
    if (keys->count == KEYS_MAX) {
        return refuse(parse, parse->line, "more than %u keys: remove unused ones", KEYS_MAX);
    }
    struct seal_key *key = &keys->keys[keys->count];
    key->role = role_at(parse, 1);
    if (!read_name(parse->words[0], key->name)) {
        return refuse(parse, parse->line, "the first word must be a name: " KEY_NAME_FORM);
    }
    if (key->role == NIC_ROLE_NONE) {
        return refuse(parse, parse->line, "the second word must be a role: " KEY_ROLE_FORM);
    }
    int result = read_secret(parse, key->secret);
    for (uint32_t i = 0; i < keys->count && result == 0; i++) {
        if (is_same_secret(keys->keys[i].secret, key->secret)) {
            result = refuse(parse, parse->line,
                            "line %u has the same secret: remove one of the two, or make another "
                            "key with `thole key new`",
                            parse->key_lines[i]);
        }
    }
    parse->key_lines[keys->count++] = parse->line;
    return result;
}

static int read_accept(struct parse *parse)
{
    enum nic_role role = role_at(parse, 2);
    if (role == NIC_ROLE_NONE || parse->word_count != 3) {
        return refuse(parse, parse->line, "`accept plain` needs one role: " KEY_ROLE_FORM);
    }
    if (parse->accept_line != 0 && role != parse->keys->plain_role) {
        return refuse(parse, parse->line, "`accept plain` has another role in line %u",
                      parse->accept_line);
    }
    parse->keys->plain_role = role;
    parse->accept_line = parse->line;
    return 0;
}

static int read_encrypt(struct parse *parse)
{
    bool encrypts = parse->word_count == 1 || has_word(parse, 1, "on");
    if (!encrypts && !has_word(parse, 1, "off")) {
        return refuse(parse, parse->line,
                      "keys encrypt by default: write `encrypt off` to only authenticate, or "
                      "remove the line");
    }
    if (parse->encrypt_line != 0 && encrypts != parse->keys->encrypts) {
        return refuse(parse, parse->line, "line %u turns encryption %s: remove one of the two",
                      parse->encrypt_line, encrypts ? "off" : "on");
    }
    parse->keys->encrypts = encrypts;
    parse->encrypt_line = parse->line;
    return 0;
}

static int read_line(struct parse *parse)
{
    uint32_t count = parse->word_count;
    if (has_word(parse, 0, "encrypt") && (count <= 2 || has_word(parse, 1, "="))) {
        return read_encrypt(parse);
    }
    if (count == 2 && has_word(parse, 0, "send") && has_word(parse, 1, "plain")) {
        parse->keys->sends_plain = true;
        parse->send_line = parse->line;
    } else if (has_word(parse, 0, "accept") && has_word(parse, 1, "plain")) {
        return read_accept(parse);
    } else if (count == 3) {
        return read_key(parse);
    } else if (count != 0) {
        return refuse(
            parse, parse->line,
            "the line is none of `NAME ROLE SECRET`, `encrypt off`, `send plain`, `accept "
            "plain ROLE` and a comment, which begins with ; or #");
    }
    return 0;
}

int key_text_parse(struct config_slice text,
                   const char *source,
                   struct seal_keys *keys,
                   struct fault *fault)
{
    struct parse parse = {.rest = text, .source = source, .keys = keys, .fault = fault};
    memset(keys, 0, sizeof *keys);
    keys->encrypts = true;
    int result = config_text_check_encoding(text, source, fault);
    while (result == 0 && parse.rest.bytes > 0) {
        read_words(&parse);
        result = read_line(&parse);
    }
    if (result == 0 && keys->sends_plain && keys->plain_role != NIC_ROLE_NODE) {
        return refuse(&parse, parse.send_line,
                      "`send plain` needs `accept plain node`, because the other nodes send plain "
                      "frames too. To turn keys on, remove `send plain` first");
    }
    return result;
}

uint32_t key_text_write(const struct seal_key *key, char line[KEY_LINE_BYTES])
{
    static const char digits[] = "0123456789abcdef";
    int at = snprintf(line, KEY_LINE_BYTES, "%s %s ", key->name, key_role_names[key->role]);
    ASSERT(at > 0 && (uint32_t)at + KEY_DIGITS < KEY_LINE_BYTES);
    for (uint32_t i = 0; i < KEY_SECRET_BYTES; i++) {
        line[at++] = digits[key->secret[i] >> 4];
        line[at++] = digits[key->secret[i] & 15];
    }
    line[at++] = '\n';
    return (uint32_t)at;
}

/* text.h: splits a configuration file into sections, keys and values.
 *
 * Lines end with \n, \r\n or \r. A comment begins with ; or #, at the start of a line or behind a
 * space. A value may be in quotes, which are not a part of it. Spaces around names and values, and
 * byte order marks, are ignored. The results point into the file's text. This file must not know
 * which sections and keys there are.
 */
#ifndef ENGINE_CONFIG_TEXT_H
#define ENGINE_CONFIG_TEXT_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <stdint.h>

struct config_slice {
    const char *text; /* Not terminated. */
    uint32_t bytes;
};

struct config_text {
    struct config_slice rest;
    uint32_t line; /* The number of the last line that was read. */
};

enum config_line_kind { CONFIG_LINE_SECTION, CONFIG_LINE_KEY, CONFIG_LINE_INVALID };

struct config_line {
    enum config_line_kind kind;
    struct config_slice whole; /* Without the end of the line. */
    struct config_slice name;  /* Of a section or a key. */
    struct config_slice value;
    /* The value as programs up to commit 500b0a7 read it: quotes and # are parts of it. There are
     * logs in folders with such names. */
    struct config_slice legacy;
    const char *error; /* What is wrong with the line or with the value; nullptr: nothing. */
};

/* If the text is UTF-16 or UTF-32, which are not supported, returns iconv's name for the encoding.
 * It is recognised by its byte order mark or by its zero bytes. Otherwise returns nullptr. */
const char *config_text_encoding(const char *text, uint32_t text_bytes);

/* Refuse such a text, which `path` names. Returns 0, or -EINVAL with the fault set. */
MUST_USE int
config_text_check_encoding(struct config_slice text, const char *path, struct fault *fault);

/* Whether a value has a word that may be the secret of a key, so that no message must quote it. */
bool config_text_has_secret(const char *value);

/* Get the next line that is neither empty nor a comment. Returns false if there is none. */
MUST_USE bool config_text_next(struct config_text *text, struct config_line *line);

/* Whether a name in the file means `name`, which is in lower case with _ between its words. Letter
 * case does not matter, and spaces or - may replace a _. */
MUST_USE bool config_name_is(struct config_slice read, const char *name);

#endif

/* input.h: reads the files that a run left behind, and reports what is wrong with file and line.
 *
 * The files may have passed through an editor or another system: a byte order mark and \r\n are
 * accepted. This file must not know which files and keys a run has.
 */
#ifndef BENCH_COMPARE_INPUT_H
#define BENCH_COMPARE_INPUT_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

constexpr uint32_t INPUT_MIB_MAX = 64;

struct input {
    const char *path; /* The caller's. */
    char *text;       /* Without a byte order mark; terminated, and without another zero byte. */
    size_t bytes;
    size_t next;   /* Where input_line() continues. */
    uint32_t line; /* The number of the line that it returned last. */
};

enum input_type { INPUT_OBJECT, INPUT_ARRAY, INPUT_STRING, INPUT_BOOLEAN, INPUT_AMOUNT };

/* What one key of a JSON object must hold. An amount is a number that is not negative. */
struct input_rule {
    const char *keys; /* Nested keys are joined by points: "config.nodes". */
    enum input_type type;
    bool required; /* False: it may be null or missing. */
};

/* Read a whole text file or pipe. Returns 0, or -EINVAL with nothing to close. */
MUST_USE int input_open(struct input *input, const char *path, struct fault *fault);
void input_close(struct input *input);

/* The next line that is not blank, without the spaces at its ends; nullptr at the end. It changes
 * the input's text. */
char *input_line(struct input *input);

/* Parse the whole text, or the `line` that input_line() returned, as one JSON object. Returns a new
 * reference, or nullptr with `fault` set. */
json_t *input_object(const struct input *input, const char *line, struct fault *fault);

/* Check the object that was parsed last against a rule. Returns 0 or -EINVAL. */
MUST_USE int input_check(const struct input *input,
                         const json_t *object,
                         const struct input_rule *rule,
                         struct fault *fault);

/* The line on which nested keys stand; for a missing key that of its object. */
uint32_t input_line_of(const struct input *input, const char *keys);

/* The value at nested keys, as a borrowed reference; nullptr if it is missing or null. */
json_t *input_at(const json_t *object, const char *keys);

/* The number there, or 0; the string there, or `otherwise`. */
double input_number(const json_t *object, const char *keys);
const char *input_text(const json_t *object, const char *keys, const char *otherwise);

#endif

/* input.c: see input.h. */
#include "bench/compare/input.h"

#include "engine/config/text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define BLANKS          " \t\r"
constexpr uint32_t CHUNK_BYTES = 65536;
constexpr uint32_t KEY_BYTES = 64;

static uint32_t line_at(const struct input *input, const char *place)
{
    uint32_t line = 1;
    for (const char *c = input->text; c < place; c++) {
        line += *c == '\n';
    }
    return line;
}

/* Returns 0 or an errno; EFBIG as soon as the text exceeds the limit. */
static int read_all(struct input *input, FILE *file)
{
    size_t room_bytes = 0;
    size_t got_bytes = 0;
    while (got_bytes == room_bytes) {
        room_bytes = CHUNK_BYTES + input->bytes / 2; /* Each realloc() may copy the whole text. */
        char *text = realloc(input->text, input->bytes + room_bytes + 1);
        if (text == nullptr) {
            return ENOMEM;
        }
        input->text = text;
        got_bytes = fread(text + input->bytes, 1, room_bytes, file);
        input->bytes += got_bytes;
        text[input->bytes] = '\0';
        if (input->bytes > (size_t)INPUT_MIB_MAX << 20) {
            return EFBIG;
        }
    }
    return ferror(file) != 0 ? errno : 0;
}

static int check_text(struct input *input, struct fault *fault)
{
    const char *encoding = config_text_encoding(input->text, (uint32_t)input->bytes);
    if (encoding != nullptr) {
        fault_set(fault, FAULT_USAGE, "%s:1: the file is %s; convert it with", input->path,
                  encoding);
        fault_remedy(fault, "iconv -f %s -t UTF-8", encoding);
        return fault_errno(fault);
    }
    size_t text_bytes = strlen(input->text);
    if (text_bytes < input->bytes) {
        return fault_set(fault, FAULT_USAGE,
                         "%s:%u: a zero byte: the file is damaged, or is not text", input->path,
                         line_at(input, input->text + text_bytes));
    }
    size_t mark_bytes = strlen(BYTE_ORDER_MARK);
    if (strncmp(input->text, BYTE_ORDER_MARK, mark_bytes) == 0) {
        input->bytes -= mark_bytes;
        memmove(input->text, input->text + mark_bytes, input->bytes + 1);
    }
    return 0;
}

int input_open(struct input *input, const char *path, struct fault *fault)
{
    *input = (struct input){.path = path};
    FILE *file = fopen(path, "re");
    if (file == nullptr) {
        return fault_set(fault, FAULT_USAGE, "cannot open %s: %s", path, strerror(errno));
    }
    int error = read_all(input, file);
    (void)fclose(file);
    if (error == EFBIG) {
        fault_set(fault, FAULT_USAGE, "%s is larger than the limit of %u MiB", path, INPUT_MIB_MAX);
    } else if (error != 0) {
        fault_set(fault, FAULT_USAGE, "cannot read %s: %s", path, strerror(error));
    }
    if (error != 0 || check_text(input, fault) != 0) {
        input_close(input);
        return -EINVAL;
    }
    return 0;
}

void input_close(struct input *input)
{
    free(input->text);
    input->text = nullptr;
}

char *input_line(struct input *input)
{
    while (input->next < input->bytes) {
        char *line = input->text + input->next;
        size_t line_bytes = strcspn(line, "\n");
        input->next += line_bytes + 1;
        input->line++;
        while (line_bytes > 0 && strchr(BLANKS, line[line_bytes - 1]) != nullptr) {
            line_bytes--;
        }
        line[line_bytes] = '\0';
        if (line_bytes > 0) {
            return line + strspn(line, BLANKS);
        }
    }
    return nullptr;
}

json_t *input_object(const struct input *input, const char *line, struct fault *fault)
{
    json_error_t error;
    json_t *object = json_loads(line != nullptr ? line : input->text, JSON_DECODE_ANY, &error);
    if (object == nullptr) {
        fault_set(fault, FAULT_USAGE, "%s:%d: not valid JSON: %s", input->path,
                  line != nullptr ? (int)input->line : error.line, error.text);
        return nullptr;
    }
    if (!json_is_object(object)) {
        fault_set(fault, FAULT_USAGE, "%s:%u: not a JSON object, as `thole bench` writes it",
                  input->path, line != nullptr ? input->line : 1);
        json_decref(object);
        return nullptr;
    }
    return object;
}

static bool has_type(const json_t *value, enum input_type type)
{
    switch (type) {
    case INPUT_OBJECT:
        return json_is_object(value);
    case INPUT_ARRAY:
        return json_is_array(value);
    case INPUT_STRING:
        return json_is_string(value);
    case INPUT_BOOLEAN:
        return json_is_boolean(value);
    case INPUT_AMOUNT:
        return json_is_number(value) && json_number_value(value) >= 0 &&
               json_number_value(value) <= (double)INT64_MAX;
    }
    return false;
}

int input_check(const struct input *input,
                const json_t *object,
                const struct input_rule *rule,
                struct fault *fault)
{
    static const char *const types[] = {
        [INPUT_OBJECT] = "an object",
        [INPUT_ARRAY] = "an array",
        [INPUT_STRING] = "a string",
        [INPUT_BOOLEAN] = "true or false",
        [INPUT_AMOUNT] = "a number from 0 to 2^63",
    };
    const json_t *value = input_at(object, rule->keys);
    if (value == nullptr ? !rule->required : has_type(value, rule->type)) {
        return 0;
    }
    return fault_set(fault, FAULT_USAGE, "%s:%u: `%s` %s %s, as `thole bench` writes it",
                     input->path, input->line > 0 ? input->line : input_line_of(input, rule->keys),
                     rule->keys, value == nullptr ? "is missing; it must be" : "must be",
                     types[rule->type]);
}

/* jansson keeps no positions, so this searches the text for each key behind the previous one. */
uint32_t input_line_of(const struct input *input, const char *keys)
{
    const char *place = input->text;
    while (*keys != '\0') {
        char quoted[KEY_BYTES];
        size_t key_bytes = strcspn(keys, ".");
        (void)snprintf(quoted, sizeof(quoted), "\"%.*s\":", (int)key_bytes, keys);
        const char *found = strstr(place, quoted);
        if (found == nullptr) {
            break;
        }
        place = found;
        keys += key_bytes + (keys[key_bytes] == '.');
    }
    return line_at(input, place);
}

json_t *input_at(const json_t *object, const char *keys)
{
    json_t *value = nullptr;
    while (*keys != '\0') {
        size_t key_bytes = strcspn(keys, ".");
        value = json_object_getn(object, keys, key_bytes);
        object = value;
        keys += key_bytes + (keys[key_bytes] == '.');
    }
    return json_is_null(value) ? nullptr : value;
}

double input_number(const json_t *object, const char *keys)
{
    return json_number_value(input_at(object, keys));
}

const char *input_text(const json_t *object, const char *keys, const char *otherwise)
{
    const char *text = json_string_value(input_at(object, keys));
    return text != nullptr ? text : otherwise;
}

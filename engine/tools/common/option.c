/* option.c: see option.h. */
#include "engine/tools/common/option.h"

#include "engine/base/text/ascii.h"
#include "engine/base/text/name.h"
#include "engine/base/text/units.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

constexpr uint32_t VALUE_BYTES = 128; /* Of a number with its unit, or of a keyword. */
constexpr uint32_t TABLE_DEPTH_MAX = 4;

int option_refuse(struct fault *fault, const char *format, ...)
{
    char text[FAULT_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    return fault_set(fault, FAULT_USAGE, "%s", text);
}

void option_warn(const char *format, ...)
{
    va_list arguments;
    char line[NAME_TEXT_BYTES];
    va_start(arguments, format);
    name_format_line(line, sizeof line, format, arguments);
    va_end(arguments);
    fprintf(stderr, "warning: %s\n", line);
}

bool option_is_word(const char *text, const char *word)
{
    char plain[VALUE_BYTES];
    return ascii_text(text, plain, sizeof plain) && strcasecmp(plain, word) == 0;
}

static int store(const struct option_row *row, uint64_t number, void *member)
{
    static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the low bytes come first");
    ASSERT(row->bytes == sizeof number || number >> (8 * row->bytes) == 0);
    memcpy(member, &number, row->bytes);
    return 0;
}

/* ---- Quantities. ---- */

struct quantity {
    bool (*parse)(const char *text, uint64_t *number);
    const char *(*print)(uint64_t number, char *text);
    const char *form;
};

/* Whether a text that is not accepted would be with smaller numbers. */
static bool is_too_large(const struct quantity *quantity, const char *text)
{
    char smaller[VALUE_BYTES];
    uint32_t bytes = 0;
    while (*text != '\0' && bytes + 1 < sizeof smaller) {
        size_t digits = *text == '0' ? 0 : strspn(text, "0123456789");
        smaller[bytes++] = *text;
        text += digits > 0 ? digits : 1;
    }
    smaller[bytes] = '\0';
    uint64_t number = 0;
    return *text == '\0' && quantity->parse(smaller, &number);
}

static int read_quantity(const struct quantity *quantity,
                         const struct option_row *row,
                         const char *text,
                         void *member,
                         struct fault *fault)
{
    char limit[UNITS_TEXT_BYTES];
    uint64_t number = 0;
    bool is_negative = text[0] == '-';
    bool is_parsed = quantity->parse(text + is_negative, &number);
    if (!is_parsed && !is_too_large(quantity, text + is_negative)) {
        return option_refuse(fault, "is not %s", quantity->form);
    }
    if (is_negative || (is_parsed && number < row->min)) {
        return option_refuse(fault, "is below the lower limit, %s",
                             quantity->print(row->min, limit));
    }
    if (!is_parsed || number > row->max) {
        return option_refuse(fault, "is above the upper limit, %s",
                             quantity->print(row->max, limit));
    }
    return store(row, number, member);
}

static bool parse_number(const char *text, uint64_t *number)
{
    return units_parse_number(text, 0, UINT64_MAX, number);
}

static const char *print_number(uint64_t number, char *text)
{
    (void)snprintf(text, UNITS_TEXT_BYTES, "%" PRIu64, number);
    return text;
}

static const char *print_percent(uint64_t ppm, char *text)
{
    return print_number(ppm / 10000, text);
}

int option_read_number(const struct option_row *row,
                       const char *text,
                       void *member,
                       struct fault *fault)
{
    static const struct quantity number = {parse_number, print_number, "a whole number"};
    return read_quantity(&number, row, text, member, fault);
}

int option_read_duration(const struct option_row *row,
                         const char *text,
                         void *member,
                         struct fault *fault)
{
    static const struct quantity time = {units_parse_duration, units_exact_duration,
                                         "a time: " UNITS_DURATION_FORM};
    return read_quantity(&time, row, text, member, fault);
}

int option_read_size(const struct option_row *row,
                     const char *text,
                     void *member,
                     struct fault *fault)
{
    static const struct quantity size = {units_parse_size, units_exact_size,
                                         "a size: " UNITS_SIZE_FORM};
    return read_quantity(&size, row, text, member, fault);
}

int option_read_rate(const struct option_row *row,
                     const char *text,
                     void *member,
                     struct fault *fault)
{
    static const struct quantity rate = {units_parse_rate, units_format_rate,
                                         "a rate: " UNITS_RATE_FORM};
    return read_quantity(&rate, row, text, member, fault);
}

int option_read_percent(const struct option_row *row,
                        const char *text,
                        void *member,
                        struct fault *fault)
{
    static const struct quantity percent = {units_parse_percent, print_percent, UNITS_PERCENT_FORM};
    return read_quantity(&percent, row, text, member, fault);
}

/* ---- Other values. ---- */

int option_read_constant(const struct option_row *row,
                         const char *text,
                         void *member,
                         struct fault *fault)
{
    (void)text;
    (void)fault;
    return store(row, row->max, member);
}

int option_read_text(const struct option_row *row,
                     const char *text,
                     void *member,
                     struct fault *fault)
{
    ASSERT(row->bytes == sizeof text);
    if (strlen(text) < row->min || strlen(text) > row->max) {
        return option_refuse(fault, "does not have %" PRIu64 " to %" PRIu64 " bytes", row->min,
                             row->max);
    }
    *(const char **)member = text;
    return 0;
}

int option_read_texts(const struct option_row *row,
                      const char *text,
                      void *member,
                      struct fault *fault)
{
    struct option_texts *texts = member;
    const struct option_row one = {.min = row->min, .max = row->max, .bytes = sizeof text};
    for (uint32_t i = 0; i < texts->count; i++) {
        if (strcmp(texts->list[i], text) == 0) {
            return 0;
        }
    }
    const char **list = realloc(texts->list, (texts->count + 1) * sizeof *list);
    if (list == nullptr) {
        return option_refuse(fault, "does not fit into memory");
    }
    texts->list = list;
    return option_read_text(&one, text, &list[texts->count++], fault);
}

int option_read_choice(const struct option_row *row,
                       const char *text,
                       void *member,
                       struct fault *fault)
{
    char list[FAULT_TEXT_BYTES] = "";
    for (uint32_t i = 0; row->choices[i] != nullptr; i++) {
        if (option_is_word(text, row->choices[i])) {
            return store(row, i, member);
        }
        const char *before = i == 0 ? "" : row->choices[i + 1] == nullptr ? " or " : ", ";
        size_t bytes = strlen(list);
        (void)snprintf(list + bytes, sizeof list - bytes, "%s%s", before, row->choices[i]);
    }
    return option_refuse(fault, "is not %s", list);
}

int option_default_config(const struct option_row *row,
                          const char *text,
                          void *member,
                          struct fault *fault)
{
    (void)row;
    (void)text;
    const char **path = member;
    const char *from_environment = getenv(CONFIG_VARIABLE);
    if (*path != nullptr) {
        return 0;
    }
    if (from_environment != nullptr && from_environment[0] != '\0') {
        *path = from_environment;
    } else if (access(CONFIG_FILE_DEFAULT, F_OK) == 0) {
        *path = CONFIG_FILE_DEFAULT;
    } else {
        return option_refuse(fault, "no configuration: give -c FILE or set " CONFIG_VARIABLE
                                    "; there is no " CONFIG_FILE_DEFAULT " in this folder");
    }
    return 0;
}

/* ---- All rows of a command. ---- */

void option_list_init(struct option_list *list, const struct option_row *table)
{
    struct option_entry open[TABLE_DEPTH_MAX] = {{table, 0}}; /* The next row of each table. */
    uint32_t depth = table != nullptr;
    list->count = 0;
    while (depth > 0) {
        const struct option_entry entry = open[depth - 1];
        open[depth - 1].row++;
        ASSERT(depth < TABLE_DEPTH_MAX || entry.row->kind != OPTION_KIND_TABLE);
        ASSERT(list->count < OPTIONS_MAX);
        if (entry.row->kind == OPTION_KIND_TABLE) {
            open[depth++] = (struct option_entry){entry.row->table, entry.base + entry.row->at};
        } else if (entry.row->kind == OPTION_KIND_VALUE && entry.row->read == nullptr) {
            depth--; /* The end of a table. */
        } else {
            list->entries[list->count++] = entry;
        }
    }
}

const struct option_entry *option_find(const struct option_list *list, const char *name)
{
    for (uint32_t i = 0; i < list->count; i++) {
        const struct option_row *row = list->entries[i].row;
        if (row->name != nullptr && strcmp(row->name, name) == 0) {
            return &list->entries[i];
        }
    }
    return nullptr;
}

int option_apply(const struct option_entry *entry,
                 const char *text,
                 void *arguments,
                 struct fault *fault)
{
    const struct option_row *row = entry->row;
    char *base = (char *)arguments + entry->base;
    struct fault cause = {0};
    if (row->given_end != 0) {
        *(bool *)(base + row->given_end - sizeof(bool)) = true;
    }
    if (row->read(row, text, base + row->at, &cause) == 0) {
        return 0;
    }
    return option_refuse(fault, "%s%s: `%.100s` %s", row->name == nullptr ? "" : "--",
                         row->name == nullptr ? row->value : row->name, text == nullptr ? "" : text,
                         cause.text);
}

/* option.h: the table of a command's flags and arguments, and how their values are read.
 *
 * A row names a flag, and the member of the command's struct that gets its value:
 *
 *     {"wait", "TIME", "How long to wait (5s)", OPTION_DURATION(struct trim, wait_ns, 1, MAX_NS)},
 *     {"force", nullptr, "Do not ask", OPTION_SWITCH(struct trim, force), .letter = 'f'},
 *     {nullptr, "DATA", "the folder of a log", OPTION_TEXT(struct trim, data), .required = true},
 *
 * A row without a name is an argument; arguments are read in the order of their rows. Every kind of
 * value is read in one place, so all commands accept the same forms and give the same messages.
 * Must not know what a flag means, or how a command line is split (command.h).
 */
#ifndef ENGINE_TOOLS_COMMON_OPTION_H
#define ENGINE_TOOLS_COMMON_OPTION_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "engine/base/limits.h"

#include <stddef.h>
#include <stdint.h>

constexpr uint32_t OPTIONS_MAX = 80; /* Rows of one command, with those that it includes. */

struct option_row;

/* Store what `text` says in `member`. Returns 0, or option_refuse() with the rest of a sentence
 * that begins with the flag and the text, such as "is not an address". */
typedef int
option_reader(const struct option_row *row, const char *text, void *member, struct fault *fault);

enum option_kind {
    OPTION_KIND_VALUE,
    OPTION_KIND_WORDS,   /* All further arguments. */
    OPTION_KIND_REST,    /* What follows `--`, which is not parsed. */
    OPTION_KIND_TABLE,   /* The rows of another table. */
    OPTION_KIND_HEADING, /* Of the following flags, in the help text. */
};

struct option_row {
    const char *name;  /* Without dashes; nullptr: an argument. */
    const char *value; /* What the help text calls its value; nullptr: the flag has none. */
    const char *help;  /* Of a required argument: what a message says if it is missing. */
    char letter;
    bool required;
    /* The flag has no effect without the first of these flags, or with one of the others. */
    const char *needs;
    const char *void_with[2];
    uint64_t min; /* Of a number, or of the length of a text. */
    uint64_t max;
    const char *const *choices; /* Ends with nullptr. */
    option_reader *read;
    option_reader *if_absent; /* Called without a text if the flag was not given. */
    enum option_kind kind;
    const struct option_row *table;
    size_t at; /* Of the member. */
    size_t bytes;
    size_t given_end; /* Behind the bool of OPTION_GIVEN(); 0: there is none. */
};

/* Words of the command line. */
struct option_words {
    int count;
    char **list; /* Ends with nullptr. */
};

/* The distinct values of a flag that may be repeated. They last until the process ends. */
struct option_texts {
    uint32_t count;
    const char **list;
};

/* ---- What a row stores. A number goes into any integer or enum that holds `max`. ---- */

#define OPTION_READ(type, member, reader)                                                          \
    .read = (reader), .at = offsetof(type, member), .bytes = sizeof((type *)nullptr)->member
#define OPTION_WITHIN(type, member, reader, least, most)                                           \
    OPTION_READ(type, member, reader), .min = (least), .max = (most)

#define OPTION_SWITCH(type, member) OPTION_SET(type, member, true)
#define OPTION_SET(type, member, number)                                                           \
    OPTION_WITHIN(type, member, option_read_constant, 0, number)
#define OPTION_TEXT(type, member)       OPTION_WITHIN(type, member, option_read_text, 0, UINT64_MAX)
#define OPTION_NAME(type, member, most) OPTION_WITHIN(type, member, option_read_text, 1, most)
#define OPTION_NUMBER(type, member, ...)                                                           \
    OPTION_WITHIN(type, member, option_read_number, __VA_ARGS__)
#define OPTION_DURATION(type, member, ...)                                                         \
    OPTION_WITHIN(type, member, option_read_duration, __VA_ARGS__)
#define OPTION_SIZE(type, member, ...) OPTION_WITHIN(type, member, option_read_size, __VA_ARGS__)
#define OPTION_RATE(type, member, ...) OPTION_WITHIN(type, member, option_read_rate, __VA_ARGS__)
#define OPTION_PERCENT(type, member)   OPTION_WITHIN(type, member, option_read_percent, 0, 1000000)
#define OPTION_NODE(type, member)      OPTION_NUMBER(type, member, 1, NODE_ID_MAX)

/* The place of the word among `words`, in any letter case. */
#define OPTION_CHOICE(type, member, words)                                                         \
    OPTION_READ(type, member, option_read_choice), .choices = (words)

/* In addition to one of the above: set this bool if the flag is given. */
#define OPTION_GIVEN(type, member) .given_end = (offsetof(type, member) + sizeof(bool))

/* Into a struct option_texts. The limits are those of a text's length. */
#define OPTION_TEXTS(type, member, ...) OPTION_WITHIN(type, member, option_read_texts, __VA_ARGS__)

/* Into a struct option_words. */
#define OPTION_WORDS(type, member) .kind = OPTION_KIND_WORDS, .at = offsetof(type, member)

/* ---- Whole rows. ---- */

#define OPTION_REST(type, member) {.kind = OPTION_KIND_REST, .at = offsetof(type, member)}
#define OPTION_HEADING(text)      {.kind = OPTION_KIND_HEADING, .help = (text)}

/* The rows of a table that describes the struct in `member`, or else the same struct. */
#define OPTION_TABLE_IN(type, member, rows)                                                        \
    {.kind = OPTION_KIND_TABLE, .table = (rows), .at = offsetof(type, member)}
#define OPTION_TABLE(rows) {.kind = OPTION_KIND_TABLE, .table = (rows)}

#define OPTION_JSON(type, member)                                                                  \
    {"json", nullptr, "Print one JSON object", OPTION_SWITCH(type, member), .letter = 'j'}

/* Without `-c FILE` a command reads the configuration that this variable names, else the file of
 * this name in the current folder. */
#define CONFIG_VARIABLE     "THOLE_CONFIG"
#define CONFIG_FILE_DEFAULT "cluster.ini"
#define OPTION_CONFIG(type, member)                                                                \
    {"config",                                                                                     \
     "FILE",                                                                                       \
     "The cluster's configuration ($" CONFIG_VARIABLE ", else " CONFIG_FILE_DEFAULT ")",           \
     OPTION_TEXT(type, member),                                                                    \
     .letter = 'c',                                                                                \
     .if_absent = option_default_config}

option_reader option_read_constant, option_read_text, option_read_texts, option_read_number,
    option_read_duration, option_read_size, option_read_rate, option_read_percent,
    option_read_choice;

/* Set a path that is nullptr to the default configuration, if there is one. */
option_reader option_default_config;

/* Set a usage error, which may quote the fault's previous text. Returns -EINVAL. */
[[gnu::format(printf, 2, 3)]] int option_refuse(struct fault *fault, const char *format, ...);

/* Print a warning about the command line. */
[[gnu::format(printf, 1, 2)]] void option_warn(const char *format, ...);

/* Whether `text` is this word, in any letter case and with blanks around it. */
bool option_is_word(const char *text, const char *word);

/* ---- All rows of a command. ---- */

struct option_list {
    uint32_t count;
    struct option_entry {
        const struct option_row *row;
        size_t base; /* Where the struct that the row describes lies in that of the command. */
    } entries[OPTIONS_MAX];
};

/* List the rows of a table, which ends with {0} or is nullptr, and of those that it includes. */
void option_list_init(struct option_list *list, const struct option_row *table);

/* The flag of this name, or nullptr. */
const struct option_entry *option_find(const struct option_list *list, const char *name);

/* Store a value in the command's struct. Returns 0, or -EINVAL with a fault that names the flag and
 * quotes the text. */
MUST_USE int option_apply(const struct option_entry *entry,
                          const char *text,
                          void *arguments,
                          struct fault *fault);

#endif

/* workload.c: see workload.h. */
#include "bench/workloads/workload.h"

#include "engine/base/min_max.h"
#include "engine/base/text/ascii.h"
#include "engine/config/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t KEY_BYTES = 32;
constexpr uint32_t QUOTED_BYTES = 64; /* Of the file's text in a message. */
constexpr uint32_t OVERRIDDEN_MAX = 12;

static const unsigned char workload_latency[] = {
#embed "latency.ini" suffix(, '\0')
};

static const unsigned char workload_steady[] = {
#embed "steady.ini" suffix(, '\0')
};

static const unsigned char workload_throughput[] = {
#embed "throughput.ini" suffix(, '\0')
};

/* A flag on the command line overrides the key of its own name, and these. */
static const struct {
    const char *flag;
    const char *keys[OVERRIDDEN_MAX];
} overrides[] = {
    {"rate", {"rates", "closed", "clients"}},
    {"rates", {"rate", "closed", "clients"}},
    {"closed", {"rate", "rates", "outstanding"}},
    {"clients", {"rate", "rates", "outstanding"}},
    {"size", {"sizes"}},
    {"sizes", {"size"}},
    {"nodes", {"local", "replicas"}},
    {"replicas", {"local", "nodes"}},
    {"local", {"nodes", "replicas", "config", "processes", "target"}},
    {"processes", {"config", "net"}},
    {"target", {"config", "log-size", "retention", "net"}},
    {"config",
     {"local", "nodes", "replicas", "processes", "target", "durability", "log-size", "retention",
      "dir", "net"}},
};

struct reader {
    struct option_list options;
    struct flags *flags;
    uint32_t line;
    bool has_section;
    uint32_t value_bytes;
    char values[WORKLOAD_BYTES_MAX + 1];    /* Each ends with a NUL, in place of its newline. */
    char rewritten[WORKLOAD_BYTES_MAX + 2]; /* The current line with a `=` after its first word. */
};

/* ---- The text. ---- */

static int load_file(const char *path, struct config_slice *text, struct fault *fault)
{
    static char bytes[WORKLOAD_BYTES_MAX + 1];
    FILE *file = fopen(path, "rb");
    size_t count = file != nullptr ? fread(bytes, 1, sizeof(bytes), file) : 0;
    int error = file == nullptr || ferror(file) != 0 ? errno : 0;
    if (file != nullptr) {
        (void)fclose(file);
    }
    if (error != 0) {
        return option_refuse(fault,
                             "--workload: cannot read `%.200s`: %s; give a file, " WORKLOAD_NAMES,
                             path, strerror(error));
    }
    if (count > WORKLOAD_BYTES_MAX) {
        return option_refuse(fault, "%.200s: a workload has at most %u KiB: is it another file?",
                             path, WORKLOAD_BYTES_MAX / 1024);
    }
    *text = (struct config_slice){bytes, (uint32_t)count};
    const char *encoding = config_text_encoding(text->text, text->bytes);
    if (encoding != nullptr) {
        return option_refuse(fault,
                             "%.200s: the file is %s: save it as UTF-8, or convert it with `iconv "
                             "-f %s -t UTF-8`",
                             path, encoding, encoding);
    }
    return 0;
}

static int load_text(const char *workload, struct config_slice *text, struct fault *fault)
{
    const unsigned char *shipped = option_is_word(workload, "latency")      ? workload_latency
                                   : option_is_word(workload, "steady")     ? workload_steady
                                   : option_is_word(workload, "throughput") ? workload_throughput
                                                                            : nullptr;
    if (shipped == nullptr) {
        return load_file(workload, text, fault);
    }
    *text = (struct config_slice){(const char *)shipped, (uint32_t)strlen((const char *)shipped)};
    return 0;
}

/* ---- One line. ---- */

/* Count the bytes at the start that are `c` or an equivalent; if `negated`, those that are not. */
static uint32_t run_bytes(struct config_slice slice, char c, bool negated)
{
    uint32_t at = 0;
    uint32_t bytes = 0;
    while (at < slice.bytes &&
           (ascii_character(slice.text + at, slice.bytes - at, &bytes) == c) != negated) {
        at += bytes;
    }
    return at;
}

static struct config_slice skip(struct config_slice slice, char c)
{
    uint32_t bytes = run_bytes(slice, c, false);
    return (struct config_slice){slice.text + bytes, slice.bytes - bytes};
}

static const struct option_row *find_option(const struct reader *reader, struct config_slice name)
{
    name = skip(name, '-');
    for (uint32_t i = 0; i < reader->options.count; i++) {
        const struct option_row *row = reader->options.entries[i].row;
        if (row->name == nullptr) {
            continue;
        }
        char key[KEY_BYTES];
        (void)snprintf(key, sizeof(key), "%s", row->name);
        for (char *dash = strchr(key, '-'); dash != nullptr; dash = strchr(dash, '-')) {
            *dash = '_';
        }
        bool is_letter = name.bytes == 1 && row->letter != '\0' && name.text[0] == row->letter;
        if (is_letter || config_name_is(name, key)) {
            return row;
        }
    }
    return nullptr;
}

/* Read a line as on a command line: `closed`, or `--rate 20k`. */
static void read_as_typed(struct reader *reader, struct config_line *line)
{
    struct config_slice text = skip(line->whole, ' ');
    uint32_t word_bytes = run_bytes(text, ' ', true);
    memcpy(reader->rewritten, text.text, word_bytes);
    reader->rewritten[word_bytes] = '=';
    memcpy(reader->rewritten + word_bytes + 1, text.text + word_bytes, text.bytes - word_bytes);
    struct config_text one = {.rest = {reader->rewritten, text.bytes + 1}};
    bool found = config_text_next(&one, line);
    ASSERT(found);
}

static const char *keep_value(struct reader *reader, struct config_slice value)
{
    ASSERT(reader->value_bytes + value.bytes < sizeof(reader->values));
    char *kept = memcpy(reader->values + reader->value_bytes, value.text, value.bytes);
    kept[value.bytes] = '\0';
    reader->value_bytes += value.bytes + 1;
    return kept;
}

static int read_switch(const struct flag *flag, bool *is_on, struct fault *fault)
{
    static const char *const words[] = {"no", "yes", "false", "true", "off", "on", "0", "1"};
    for (uint32_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (option_is_word(flag->value, words[i])) {
            *is_on = i % 2 == 1;
            return 0;
        }
    }
    return option_refuse(fault, "%s: `%.64s` is neither yes nor no", flag->row->name, flag->value);
}

static int add_flag(struct reader *reader,
                    const struct option_row *option,
                    struct config_slice value,
                    struct fault *fault)
{
    struct flag flag = {option, keep_value(reader, value), reader->line};
    const struct flag *earlier = flags_find(reader->flags, option->name);
    if (strcmp(option->name, "workload") == 0) {
        return option_refuse(fault, "a workload cannot include another one: copy its lines");
    }
    if (earlier != nullptr && strcmp(option->name, "objective") != 0) {
        return option_refuse(fault, "line %u sets %s already: remove one of them", earlier->line,
                             option->name);
    }
    if (option->value != nullptr && value.bytes == 0) {
        return option_refuse(fault, "%s has no value: write `%s = %s`", option->name, option->name,
                             option->value);
    }
    bool is_on = true;
    if (option->value == nullptr && value.bytes > 0 && read_switch(&flag, &is_on, fault) != 0) {
        return fault_errno(fault);
    }
    flag.value = option->value != nullptr ? flag.value : nullptr;
    return is_on ? flags_add(reader->flags, flag, fault) : 0;
}

/* Add the flag of one line. */
static int read_line(struct reader *reader, struct config_line line, struct fault *fault)
{
    if (line.kind == CONFIG_LINE_SECTION) {
        bool is_second = reader->has_section;
        reader->has_section = true;
        return is_second ? option_refuse(fault, "a second section: a file has one workload") : 0;
    }
    struct config_line first = line;
    if (line.kind != CONFIG_LINE_KEY || find_option(reader, line.name) == nullptr) {
        read_as_typed(reader, &line);
    }
    if (line.kind != CONFIG_LINE_KEY) {
        return option_refuse(fault, "%s", first.error != nullptr ? first.error : line.error);
    }
    const struct option_row *option = find_option(reader, line.name);
    if (option == nullptr) {
        struct config_slice name = first.kind == CONFIG_LINE_KEY ? first.name : line.name;
        int bytes = (int)min_u32(name.bytes, QUOTED_BYTES);
        return option_refuse(fault, "`%.*s` is no flag of this command", bytes, name.text);
    }
    if (line.error != nullptr) {
        return option_refuse(fault, "%s", line.error);
    }
    return add_flag(reader, option, line.value, fault);
}

/* ---- The workload. ---- */

static int read_flags(struct reader *reader, struct fault *fault)
{
    const struct flags *flags = reader->flags;
    struct config_text text = {.rest = {"", 0}};
    if (load_text(flags->workload, &text.rest, fault) != 0) {
        return fault_errno(fault);
    }
    struct config_line line;
    while (config_text_next(&text, &line)) {
        reader->line = text.line;
        if (read_line(reader, line, fault) != 0) {
            return flags_locate(flags, text.line, fault);
        }
    }
    if (reader->value_bytes == 0) {
        return option_refuse(fault, "%.200s: the file sets nothing: write lines like `rate = 20k`",
                             flags->workload);
    }
    return 0;
}

/* Remove from the workload what a flag of the command line overrides. */
static void override(const struct reader *reader, const struct flag *flag)
{
    struct flags *workload = reader->flags;
    flags_remove(workload, flag->row->name);
    bool is_target = strcmp(flag->row->name, "target") == 0;
    if (is_target && option_is_word(flag->value, "thole")) {
        return;
    }
    for (uint32_t i = 0; i < sizeof(overrides) / sizeof(overrides[0]); i++) {
        const char *const *key = overrides[i].keys;
        for (; strcmp(flag->row->name, overrides[i].flag) == 0 && *key != nullptr; key++) {
            flags_remove(workload, *key);
        }
    }
    /* `local = 5` says where the replicas run, and how many. The number still applies. */
    const struct flag *local = flags_find(workload, "local");
    if (local != nullptr && (is_target || strcmp(flag->row->name, "processes") == 0)) {
        workload->list[local - workload->list].row = option_find(&reader->options, "nodes")->row;
    }
}

int workload_expand(struct flags *flags, const struct option_row *table, struct fault *fault)
{
    static struct flags merged;
    static struct reader reader = {.flags = &merged};
    const struct flag *given = flags_find(flags, "workload");
    if (given == nullptr) {
        return 0;
    }
    for (const struct flag *flag = flags->list; flag < given; flag++) {
        if (flag->row == given->row) {
            return option_refuse(fault, "--workload is given twice: a run has one workload");
        }
    }
    ASSERT(merged.workload == nullptr);
    merged.workload = given->value;
    option_list_init(&reader.options, table);
    flags_remove(flags, "workload");
    if (read_flags(&reader, fault) != 0) {
        return fault_errno(fault);
    }
    for (uint32_t i = 0; i < flags->count; i++) {
        override(&reader, &flags->list[i]);
    }
    for (uint32_t i = 0; i < flags->count; i++) {
        if (flags_add(&merged, flags->list[i], fault) != 0) {
            return fault_errno(fault);
        }
    }
    *flags = merged;
    return 0;
}

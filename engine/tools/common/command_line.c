/* command_line.c: the one parser of command lines. It gives a command's table to argp, which splits
 * the words and prints the help text. See command.h. */
#include "engine/tools/common/command.h"

#include <argp.h>
#include <stdlib.h>
#include <string.h>

/* A flag without a letter has this key plus its place in the list. */
constexpr int FIRST_KEY = 256;

constexpr uint32_t NAME_BYTES = 64; /* Of a command. */

static char **typed_words;

struct parser {
    const struct command *command;
    struct option_list list;
    bool given[OPTIONS_MAX];
    const char *texts[OPTIONS_MAX]; /* The latest values. */
    struct fault fault;
};

static int key_of(const struct option_list *list, uint32_t place)
{
    char letter = list->entries[place].row->letter;
    return letter != '\0' ? letter : FIRST_KEY + (int)place;
}

static struct option_words *words_of(const struct parser *parser, const struct option_entry *entry)
{
    return (struct option_words *)((char *)parser->command->arguments + entry->base +
                                   entry->row->at);
}

/* ---- Flags that are dropped. Released scripts may have them, so they are no errors. ---- */

/* Whether a flag names what a command acts on. A script repeats the other flags on purpose, to
 * override its own settings. A name means the same in every command. */
static bool names_target(const struct option_row *row)
{
    static const char *const names[] = {
        "address",    "before",   "config",        "cpu",       "dir",
        "expect",     "fault",    "fault-command", "floor-ns",  "from",
        "group",      "group-by", "heal-command",  "hosts",     "listen",
        "net",        "node",     "out",           "output",    "pcap",
        "restore-id", "session",  "since",         "slow-disk", "target",
        "to",         "until",    "workload",
    };
    bool is_target = strcmp(row->value, "LIST") == 0;
    for (uint32_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        is_target |= strcmp(row->name, names[i]) == 0;
    }
    return is_target;
}

/* Whether two switches set one member to different values. */
static bool contradict(const struct option_entry *a, const struct option_entry *b)
{
    return a->row->read == option_read_constant && b->row->read == option_read_constant &&
           a->base + a->row->at == b->base + b->row->at && a->row->max != b->row->max;
}

static void warn_overridden(const struct parser *parser, uint32_t place, const char *text)
{
    const struct option_entry *entries = parser->list.entries;
    const struct option_row *row = entries[place].row;
    const char *earlier = parser->texts[place];
    if (earlier != nullptr && strcmp(earlier, text) != 0 && names_target(row)) {
        option_warn("--%s was given more than once: only its last value counts", row->name);
    }
    for (uint32_t i = 0; i < parser->list.count; i++) {
        if (parser->given[i] && contradict(&entries[i], &entries[place])) {
            option_warn("--%s has no effect before --%s", entries[i].row->name, row->name);
        }
    }
}

/* Commands share tables, so this one may lack the flag. */
static bool is_given(const struct parser *parser, const char *name)
{
    const struct option_entry *entry = option_find(&parser->list, name);
    return entry != nullptr && parser->given[entry - parser->list.entries];
}

static void warn_without_effect(const struct parser *parser, const struct option_row *row)
{
    if (row->needs != nullptr && !is_given(parser, row->needs)) {
        option_warn("--%s has no effect without --%s", row->name, row->needs);
    }
    for (uint32_t i = 0; i < sizeof row->void_with / sizeof row->void_with[0]; i++) {
        if (row->void_with[i] != nullptr && is_given(parser, row->void_with[i])) {
            option_warn("--%s has no effect with --%s", row->name, row->void_with[i]);
        }
    }
}

/* ---- Parsing. ---- */

static int take_value(struct parser *parser, uint32_t place, const char *text)
{
    const struct command *command = parser->command;
    warn_overridden(parser, place, text);
    parser->given[place] = true;
    parser->texts[place] = text;
    return (command->collect != nullptr ? command->collect : option_apply)(
        &parser->list.entries[place], text, command->arguments, &parser->fault);
}

/* Argp has moved the arguments behind the flags, so they are adjacent. */
static int take_arguments(struct parser *parser, struct option_words words)
{
    bool expects_any = false;
    bool has_rest = false;
    for (uint32_t i = 0; i < parser->list.count && words.count > 0; i++) {
        const struct option_entry *entry = &parser->list.entries[i];
        has_rest = has_rest || entry->row->kind == OPTION_KIND_REST;
        if (entry->row->kind == OPTION_KIND_WORDS) {
            parser->given[i] = true;
            *words_of(parser, entry) = words;
            return 0;
        }
        if (entry->row->kind == OPTION_KIND_VALUE && entry->row->name == nullptr) {
            if (take_value(parser, i, words.list[0]) != 0) {
                return fault_errno(&parser->fault);
            }
            expects_any = true;
            words = (struct option_words){words.count - 1, words.list + 1};
        }
    }
    if (words.count == 0) {
        return 0;
    }
    return option_refuse(&parser->fault, "`%.100s`: %s", words.list[0],
                         !expects_any ? "no argument is expected"
                         : has_rest   ? "one argument too many; a command follows after `--`"
                                      : "one argument too many");
}

static int refuse_missing(const struct option_row *row, struct fault *fault)
{
    if (row->name != nullptr) {
        return option_refuse(fault, "--%s %s is required", row->name, row->value);
    }
    return option_refuse(fault, "%s is missing%s%s", row->value, row->help == nullptr ? "" : ": ",
                         row->help == nullptr ? "" : row->help);
}

static int finish(struct parser *parser)
{
    const struct command *command = parser->command;
    for (uint32_t i = 0; i < parser->list.count; i++) {
        if (parser->list.entries[i].row->required && !parser->given[i]) {
            return refuse_missing(parser->list.entries[i].row, &parser->fault);
        }
    }
    int code = command->check == nullptr ? 0 : command->check(command->arguments, &parser->fault);
    for (uint32_t i = 0; i < parser->list.count && code == 0; i++) {
        const struct option_entry *entry = &parser->list.entries[i];
        if (parser->given[i]) {
            warn_without_effect(parser, entry->row);
        } else if (entry->row->if_absent != nullptr) {
            void *member = (char *)command->arguments + entry->base + entry->row->at;
            code = entry->row->if_absent(entry->row, nullptr, member, &parser->fault);
        }
    }
    return code;
}

static error_t parse_key(int key, char *text, struct argp_state *state)
{
    struct parser *parser = state->input;
    int result = 0;
    if (key == ARGP_KEY_ARGS) {
        result = take_arguments(
            parser, (struct option_words){state->argc - state->next, state->argv + state->next});
        state->next = state->argc;
    } else if (key == ARGP_KEY_END) {
        result = finish(parser);
    } else if (key == 'h') {
        argp_state_help(state, stdout, ARGP_HELP_STD_HELP);
    } else {
        uint32_t place = 0;
        while (place < parser->list.count && key_of(&parser->list, place) != key) {
            place++;
        }
        if (place == parser->list.count) {
            return ARGP_ERR_UNKNOWN;
        }
        result = take_value(parser, place, text);
    }
    if (result != 0) {
        fprintf(stderr, "%s: %s\n", state->name, parser->fault.text);
        argp_state_help(state, stderr, ARGP_HELP_SEE);
        ASSERT(parser->fault.code != 0);
        exit(parser->fault.code);
    }
    return 0;
}

/* End argv at its first `--`, and return what follows. */
static struct option_words split_rest(int *argc, char **argv)
{
    for (int i = 1; i < *argc; i++) {
        if (strcmp(argv[i], "--") == 0) {
            struct option_words rest = {*argc - i - 1, argv + i + 1};
            argv[i] = nullptr;
            *argc = i;
            return rest;
        }
    }
    return (struct option_words){0, argv + *argc};
}

/* Copy the list, because argp reorders it. */
static void keep_typed_words(int argc, char **argv)
{
    static char name[NAME_BYTES];
    (void)snprintf(name, sizeof name, "%s", argv[0]);
    free(typed_words);
    typed_words = calloc((size_t)argc + sizeof name, sizeof *typed_words);
    if (typed_words == nullptr) {
        return;
    }
    uint32_t count = 0;
    char *rest = nullptr;
    for (char *word = strtok_r(name, " ", &rest); word != nullptr;
         word = strtok_r(nullptr, " ", &rest)) {
        typed_words[count++] = word;
    }
    memcpy(typed_words + count, argv + 1, (size_t)(argc - 1) * sizeof *typed_words);
}

char *const *command_typed_words(void)
{
    return typed_words;
}

int command_run(const struct command *command, int argc, char **argv)
{
    struct parser parser = {.command = command};
    struct argp_option flags[OPTIONS_MAX + 2] = {0};
    uint32_t count = 0;
    keep_typed_words(argc, argv);
    option_list_init(&parser.list, command->options);
    for (uint32_t i = 0; i < parser.list.count; i++) {
        const struct option_row *row = parser.list.entries[i].row;
        if (row->name != nullptr) {
            flags[count++] = (struct argp_option){
                row->name, key_of(&parser.list, i), row->value, 0, row->help, 0};
        } else if (row->kind == OPTION_KIND_HEADING) {
            flags[count++] = (struct argp_option){.doc = row->help};
        } else if (row->kind == OPTION_KIND_REST) {
            *words_of(&parser, &parser.list.entries[i]) = split_rest(&argc, argv);
        }
    }
    flags[count] = (struct argp_option){.key = 'h', .flags = OPTION_HIDDEN}; /* Argp has only -?. */
    const struct argp argp = {
        .options = flags, .parser = parse_key, .args_doc = command->usage, .doc = command->help};
    argp_err_exit_status = FAULT_USAGE;
    return argp_parse(&argp, argc, argv, 0, nullptr, &parser) == 0
               ? command->run(command->arguments)
               : FAULT_USAGE;
}

/* cmd_completion.c: `thole completion`: print a shell's completion script.
 *
 * The script is generated from the tables with which the program parses its options, so it always
 * matches the program. File names are completed for options whose value is called FILE or DIR in
 * these tables; for other values there are no proposals.
 */
#include "engine/tools/common/command.h"

#include <stdio.h>
#include <string.h>

/* ---- Options. ---- */

struct flags {
    uint32_t count;
    const struct option_row *rows[OPTIONS_MAX + 2];
};

/* The flags in the table of a command, and the two that the parser adds. */
static struct flags flags_of(const struct command *command)
{
    static const struct option_row help = {"help", nullptr, "Give this help list"};
    static const struct option_row usage = {"usage", nullptr, "Give a short usage message"};
    struct flags flags = {0};
    struct option_list list;
    option_list_init(&list, command->options);
    for (uint32_t i = 0; i < list.count; i++) {
        if (list.entries[i].row->name != nullptr) {
            flags.rows[flags.count++] = list.entries[i].row;
        }
    }
    flags.rows[flags.count++] = &help;
    flags.rows[flags.count++] = &usage;
    return flags;
}

static bool is_file(const struct option_row *flag)
{
    return flag->value != nullptr &&
           (strcmp(flag->value, "FILE") == 0 || strcmp(flag->value, "DIR") == 0);
}

/* ---- The scripts. Descriptions need quoting; names of commands and options do not. ---- */

/* Print text for use within single quotes: `quote` replaces a single quote, and a backslash
 * precedes each of the characters in `escaped`. */
static void print_quoted(const char *text, const char *escaped, const char *quote)
{
    for (; *text != '\0'; text++) {
        if (*text == '\'') {
            printf("%s", quote);
        } else if (strchr(escaped, *text) != nullptr) {
            printf("\\%c", *text);
        } else {
            putchar(*text);
        }
    }
}

/* For bash and zsh: set `command` to the one that is `typed`, and add the words that may follow to
 * `next`, which the statement `add_next` does. */
static void print_command_search(const char *add_next)
{
    printf("    for name in");
    for (uint32_t i = 0; command_at(i) != nullptr; i++) {
        printf(" '%s'", command_at(i)->name);
    }
    printf("; do\n"
           "        if [[ $typed == \"$name\" || $typed == \"$name \"* ]]; then\n"
           "            command=$name\n"
           "        elif [[ -z $typed || $name == \"$typed \"* ]]; then\n"
           "            rest=${name#\"$typed\"}\n"
           "            rest=${rest# }\n"
           "            %s\n"
           "        fi\n"
           "    done\n",
           add_next);
}

static void print_bash_command(const struct command *command)
{
    static const char *const titles[] = {"options", "files", "values"};
    const struct flags flags = flags_of(command);
    printf("    '%s')\n", command->name);
    for (uint32_t title = 0; title < 3; title++) {
        printf("        %s='", titles[title]);
        const char *space = "";
        for (uint32_t i = 0; i < flags.count; i++) {
            const struct option_row *flag = flags.rows[i];
            if (title > 0 && (flag->value == nullptr || is_file(flag) != (title == 1))) {
                continue;
            }
            printf("%s--%s", space, flag->name);
            space = " ";
            if (flag->letter != '\0') {
                printf(" -%c", flag->letter);
            }
        }
        printf("'\n");
    }
    printf("        ;;\n");
}

static void print_bash(void)
{
    printf("# bash completion of thole, made by `thole completion bash`.\n"
           "_thole()\n{\n"
           "    local current=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD - 1]}\n"
           "    local typed=\"${COMP_WORDS[*]:1:COMP_CWORD - 1}\"\n"
           "    local name rest command='' next='' options='' files='' values=''\n"
           "    COMPREPLY=()\n");
    print_command_search("next+=\" ${rest%% *}\"");
    printf("    case $command in\n"
           "    '') options=\"$next --help\" ;;\n");
    for (uint32_t i = 0; command_at(i) != nullptr; i++) {
        print_bash_command(command_at(i));
    }
    printf("    esac\n"
           "    # Without a proposal the shell completes file names.\n"
           "    if [[ \" $files \" == *\" $previous \"* ]]; then\n"
           "        return\n"
           "    elif [[ \" $values \" == *\" $previous \"* ]]; then\n"
           "        compopt +o default 2>/dev/null\n"
           "    elif [[ -z $command || $current == -* ]]; then\n"
           "        COMPREPLY=($(compgen -W \"$options\" -- \"$current\"))\n"
           "    fi\n"
           "}\n"
           "complete -o default -F _thole thole\n");
}

/* Print an argument of zsh's _arguments, which describes one option. */
static void
print_zsh_spec(const char *dashes, const char *name, char tie, const struct option_row *flag)
{
    printf(" \\\n            '%s%s", dashes, name);
    if (flag->value != nullptr) {
        putchar(tie);
    }
    putchar('[');
    print_quoted(flag->help, "[]:\\", "'\\''");
    putchar(']');
    if (flag->value != nullptr) {
        putchar(':');
        print_quoted(flag->value, ":\\", "'\\''");
        printf(":%s", is_file(flag) ? "_files" : "");
    }
    putchar('\'');
}

static void print_zsh_command(const struct command *command)
{
    const struct flags flags = flags_of(command);
    uint32_t words = strchr(command->name, ' ') == nullptr ? 1 : 2;
    printf("    '%s')\n"
           "        shift %u words\n"
           "        (( CURRENT -= %u ))\n"
           "        _arguments",
           command->name, words, words);
    for (uint32_t i = 0; i < flags.count; i++) {
        const struct option_row *flag = flags.rows[i];
        print_zsh_spec("--", flag->name, '=', flag);
        if (flag->letter != '\0') {
            print_zsh_spec("-", (const char[]){flag->letter, '\0'}, '+', flag);
        }
    }
    printf(" \\\n            '*:argument:_files'\n        ;;\n");
}

static void print_zsh(void)
{
    printf("#compdef thole\n"
           "# zsh completion of thole, made by `thole completion zsh`.\n"
           "_thole()\n{\n"
           "    local typed=\"${(j: :)words[2,CURRENT - 1]}\" name rest command=''\n"
           "    local -a next\n");
    print_command_search("next+=(${rest%% *})");
    printf("    case $command in\n"
           "    '')\n"
           "        compadd -- ${(u)next} --help\n"
           "        ;;\n");
    for (uint32_t i = 0; command_at(i) != nullptr; i++) {
        print_zsh_command(command_at(i));
    }
    printf("    esac\n"
           "}\n"
           "_thole \"$@\"\n");
}

static void print_fish_command(const struct command *command)
{
    const struct flags flags = flags_of(command);
    const char *last = strrchr(command->name, ' ');
    printf("complete -c thole -n '__thole_before \"%s\"' -f -a %s -d '", command->name,
           last == nullptr ? command->name : last + 1);
    print_quoted(command->summary, "\\", "\\'");
    printf("'\n");
    for (uint32_t i = 0; i < flags.count; i++) {
        const struct option_row *flag = flags.rows[i];
        printf("complete -c thole -n '__thole_within \"%s\"' -l %s", command->name, flag->name);
        if (flag->letter != '\0') {
            printf(" -s '%c'", flag->letter);
        }
        printf("%s -d '", flag->value == nullptr ? "" : is_file(flag) ? " -r -F" : " -x");
        print_quoted(flag->help, "\\", "\\'");
        printf("'\n");
    }
}

static void print_fish(void)
{
    printf("# fish completion of thole, made by `thole completion fish`.\n"
           "function __thole_typed\n"
           "    set -l words (commandline -opc)\n"
           "    set -e words[1]\n"
           "    string join ' ' -- $words\n"
           "end\n"
           "# Whether the typed words begin with this command ...\n"
           "function __thole_within\n"
           "    string match -q -- \"$argv[1] *\" (__thole_typed)' '\n"
           "end\n"
           "# ... or are all of its words but the last.\n"
           "function __thole_before\n"
           "    set -l before (string split -r -m 1 ' ' -- $argv[1])\n"
           "    set -e before[-1]\n"
           "    test \"$before\" = (__thole_typed | string collect --allow-empty)\n"
           "end\n"
           "complete -c thole -n '__thole_before help' -f -l help -d 'List the commands'\n");
    for (uint32_t i = 0; command_at(i) != nullptr; i++) {
        const char *name = command_at(i)->name;
        const char *space = strchr(name, ' ');
        if (space != nullptr) {
            printf("complete -c thole -n '__thole_before \"%.*s\"' -f -a %.*s\n",
                   (int)(space - name), name, (int)(space - name), name);
        }
        print_fish_command(command_at(i));
    }
}

/* ---- The command. ---- */

struct completion {
    uint32_t shell;
};

static const char *const shells[] = {"bash", "zsh", "fish", nullptr};

static const struct option_row completion_options[] = {
    {nullptr, "SHELL", "bash, zsh or fish", OPTION_CHOICE(struct completion, shell, shells),
     .required = true},
    {0},
};

static int completion_run(void *arguments)
{
    static void (*const printers[])(void) = {print_bash, print_zsh, print_fish};
    const struct completion *completion = arguments;
    printers[completion->shell]();
    return 0;
}

const struct command command_completion = {
    .name = "completion",
    .summary = "Print a shell's completion script",
    .usage = "bash|zsh|fish",
    .help =
        "Print the script that completes the commands and options of thole in a shell. `meson "
        "install` and the Debian package install these scripts."
        "\vExample:\n  thole completion bash > ~/.local/share/bash-completion/completions/thole",
    .options = completion_options,
    .arguments = &(struct completion){0},
    .run = completion_run,
};

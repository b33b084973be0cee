/* command.c: see command.h. */
#include "engine/tools/common/command.h"

#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/base/limits.h"
#include "engine/base/text/units.h"
#include "engine/tools/common/payload.h"

#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

void command_parse_arguments(const struct argp *argp, int argc, char **argv, void *arguments)
{
    if (argp_parse(argp, argc, argv, 0, NULL, arguments) != 0) {
        exit(FAULT_USAGE);
    }
}

int command_split_eal(int argc, char **argv, int *eal_argc, char ***eal_argv)
{
    ASSERT(argc > 0);
    *eal_argc = 0;
    *eal_argv = argv + argc;
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--") == 0) {
            *eal_argc = argc - i - 1;
            *eal_argv = argv + i + 1;
            return i;
        }
    }
    return argc;
}

void command_default_config(const struct argp_state *state, const char **path)
{
    if (*path != NULL) {
        return;
    }
    const char *from_environment = getenv(CONFIG_VARIABLE);
    if (from_environment != NULL && from_environment[0] != '\0') {
        *path = from_environment;
    } else if (access(CONFIG_FILE_DEFAULT, F_OK) == 0) {
        *path = CONFIG_FILE_DEFAULT;
    } else {
        argp_error(state, "no configuration: give -c FILE or set " CONFIG_VARIABLE
                          "; there is no " CONFIG_FILE_DEFAULT " in this folder");
    }
}

error_t command_parse_config(int key, char *value, struct argp_state *state, const char **path)
{
    switch (key) {
    case 'c':
        *path = value;
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "`%s`: no argument is expected", value);
        return 0;
    case ARGP_KEY_END:
        command_default_config(state, path);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

uint8_t command_parse_node(const struct argp_state *state, const char *value)
{
    uint64_t node = 0;
    if (!units_parse_number(value, 1, NODE_ID_MAX, &node)) {
        argp_error(state, "--node: `%s` is not a node's number, 1 to %u", value, NODE_ID_MAX);
    }
    return (uint8_t)node;
}

int command_fail(const struct fault *fault)
{
    ASSERT(fault->code != 0);
    ASSERT(fault->text[0] != '\0');
    fflush(stdout);
    fprintf(stderr, "thole: ");
    payload_print_name(stderr, fault->text); /* It may quote the user's input. */
    fprintf(stderr, "\n");
    return fault->code;
}

bool command_has_colors(FILE *stream)
{
    const char *no_color = getenv("NO_COLOR");
    if (no_color != NULL && no_color[0] != '\0') {
        return false;
    }
    /* messages_begin() replaces stderr by a stream without a descriptor. */
    return isatty(stream == stderr ? STDERR_FILENO : fileno(stream)) == 1;
}

uint32_t command_columns(FILE *stream)
{
    struct winsize window = {0};
    bool known = ioctl(fileno(stream), TIOCGWINSZ, &window) == 0 && window.ws_col > 0;
    return known ? window.ws_col : UINT32_MAX;
}

int command_watch(bool watch, bool json, int (*once)(void *context), void *context)
{
    int code = once(context);
    while (watch && fflush(stdout) == 0 && code != FAULT_INTERNAL) {
        clock_sleep_ns(CLOCK_NS_PER_S);
        if (!json) {
            printf(command_has_colors(stdout) ? "\033[H\033[2J" : "\n");
        }
        code = once(context);
    }
    return code;
}

/* cmd_version.c: `thole version`: the version of this program, and what it was built with. */
#include "engine/tools/common/command.h"
#include "engine/tools/common/payload.h"

static const struct argp_option version_options[] = {
    {"json", 'j', NULL, 0, "Print one JSON object", 0},
    {0},
};

static error_t version_parse(int key, char *value, struct argp_state *state)
{
    bool *json = state->input;
    switch (key) {
    case 'j':
        *json = true;
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "`%s`: no argument is expected", value);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp version_argp = {
    .options = version_options,
    .parser = version_parse,
    .doc = "Print the version of this program, and of what it was built with."
           "\vExample:\n  thole version --json",
};

static int version_run(int argc, char **argv)
{
    bool json = false;
    command_parse_arguments(&version_argp, argc, argv, &json);
    if (json) {
        return payload_print_json(json_pack("{s:s, s:s, s:s, s:s, s:s, s:s}", "version",
                                            build_version, "commit", build_commit, "dpdk",
                                            build_dpdk_version, "liburing", build_liburing_version,
                                            "build_type", build_type, "compiler", build_compiler),
                                  JSON_INDENT(2));
    }
    printf("thole %s\n", build_version);
    printf("commit    %s\n", build_commit);
    printf("DPDK      %s\n", build_dpdk_version);
    printf("liburing  %s\n", build_liburing_version);
    printf("build     %s, %s\n", build_type, build_compiler);
    return 0;
}

const struct command command_version = {
    .name = "version",
    .summary = "Print the version, and what the program was built with",
    .argp = &version_argp,
    .run = version_run,
};

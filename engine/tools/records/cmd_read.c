/* cmd_read.c: `thole read`: print committed records, from an offset on. */
#include "engine/tools/common/command.h"
#include "engine/tools/records/pull.h"

struct read_arguments {
    struct pull pull;
    bool has_count;
};

enum { KEY_COUNT = 256 };

static const struct argp_option read_options[] = {
    {"count", KEY_COUNT, "N", 0, "Print at most N records (all)", 0},
    {0},
};

static error_t read_parse(int key, char *value, struct argp_state *state)
{
    struct read_arguments *arguments = state->input;
    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->pull;
        return 0;
    case KEY_COUNT:
        arguments->pull.read.count = connect_parse_number(state, "--count", value);
        arguments->has_count = true;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp read_argp = {
    .options = read_options,
    .parser = read_parse,
    .children = pull_flags,
    .args_doc = "[-c FILE]",
    .doc =
        "Print committed records, each followed by a newline: from the log start or --from, to the "
        "last one that the node knows to be committed when the command begins, or --count records. "
        "A follower may know of fewer committed records than the leader, and a leader of fewer "
        "than its successor. With --linearizable every record is printed that was committed before "
        "the call: the leader confirms its leadership and says where the log ends, and a node "
        "given by --node is read up to there once it has these records. With --json each record is "
        "an object with offset, term, and data, or data_base64 if the bytes are not UTF-8."
        "\vExit codes: 0 printed; 1 --from is trimmed, or beyond the end of the log; 4 there is no "
        "leader, or no answer.\n\n"
        "Example:\n  thole read -c cluster.ini --from 100 --count 10 --json",
};

static int read_run(int argc, char **argv)
{
    static struct read_arguments arguments; /* Large. */
    struct pull *pull = &arguments.pull;
    struct thole_read *read = &pull->read;
    struct fault fault = {0};
    read->from = THOLE_START;
    command_parse_arguments(&read_argp, argc, argv, &arguments);
    if (pull_open(pull, &fault) != 0) {
        return command_fail(&fault);
    }
    bool from_is_valid = read->from == THOLE_START || read->from <= pull->view.end_offset;
    if (arguments.has_count && read->count == 0 && from_is_valid) {
        read->from = THOLE_END; /* For the library a count of 0 means no limit. */
    }
    int code = pull_records(pull, &fault);
    thole_close(pull->client);
    return code != 0 ? command_fail(&fault) : 0;
}

const struct command command_read = {
    .name = "read",
    .summary = "Print records of the log",
    .argp = &read_argp,
    .run_argv = read_run,
};

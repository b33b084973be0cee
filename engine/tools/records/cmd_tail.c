/* cmd_tail.c: `thole tail`: print the last records of the log, and with -f also new ones. */
#include "engine/tools/common/command.h"
#include "engine/tools/records/pull.h"

#include <inttypes.h>

#define TAIL_RECORDS 10u

struct tail_arguments {
    struct pull pull;
    uint64_t count;
    bool has_count;
};

static const struct argp_option tail_options[] = {
    {"count", 'n', "N", 0, "Print the last N records (10)", 0},
    {"follow", 'f', NULL, 0, "Continue with new records when they are committed", 0},
    {0},
};

static error_t tail_parse(int key, char *value, struct argp_state *state)
{
    struct tail_arguments *arguments = state->input;
    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->pull;
        return 0;
    case 'n':
        if (value[0] == '+') {
            argp_error(state, "-n: `%s`: to begin at an offset, give --from OFFSET", value);
        }
        arguments->count = connect_parse_number(state, "-n", value);
        arguments->has_count = true;
        return 0;
    case 'f':
        arguments->pull.read.follow = true;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp tail_argp = {
    .options = tail_options,
    .parser = tail_parse,
    .children = pull_flags,
    .args_doc = "[-c FILE]",
    .doc = "Print the last ten committed records, the last N with -n, or all from --from on, each "
           "followed by a newline. With both -n and --from, print at most N records and none "
           "before --from. With -f continue with new records until interrupted, also when nodes "
           "restart or the leader changes; no record is missing or repeated. -n 0 -f prints only "
           "new records. With --linearizable the command counts from an end that includes every "
           "record committed before the call; -f then adds records when the node knows that they "
           "are committed. With --json each record is an object with offset, term, and data, or "
           "data_base64 if the bytes are not UTF-8."
           "\vExit codes: 0 printed; 1 --from is trimmed, or beyond the end of the log, or with -f "
           "the nodes serve another log now; 4 there is no leader, or no answer.\n\n"
           "Example:\n  thole tail -c cluster.ini -n 3 -f",
};

/* The records to print: from --from on, the last -n, or those that are both. */
static void choose_range(struct tail_arguments *arguments)
{
    const struct fetch_view *view = &arguments->pull.view;
    struct thole_read *read = &arguments->pull.read;
    uint64_t start = view->start_offset;
    uint64_t kept = view->committed_offset > start ? view->committed_offset - start : 0;
    uint64_t count = arguments->has_count ? arguments->count : TAIL_RECORDS;
    count = count < kept ? count : kept;
    if (read->from == THOLE_START ||
        (arguments->has_count && read->from <= view->committed_offset - count)) {
        read->from = THOLE_END;
        read->last = count;
    } else if (read->follow && read->from > view->end_offset) {
        fprintf(stderr,
                "thole: the log ends at offset %" PRIu64
                ". Waiting for the record at offset %" PRIu64 "\n",
                view->end_offset, read->from);
    }
}

static int tail_run(int argc, char **argv)
{
    static struct tail_arguments arguments; /* Large. */
    struct fault fault = {0};
    arguments.pull.read.from = THOLE_START;
    command_parse_arguments(&tail_argp, argc, argv, &arguments);
    if (pull_open(&arguments.pull, &fault) != 0) {
        return command_fail(&fault);
    }
    choose_range(&arguments);
    int code = pull_records(&arguments.pull, &fault);
    thole_close(arguments.pull.client);
    return code != 0 ? command_fail(&fault) : 0;
}

const struct command command_tail = {
    .name = "tail",
    .summary = "Print the last records, and follow the log",
    .argp = &tail_argp,
    .run_argv = tail_run,
};

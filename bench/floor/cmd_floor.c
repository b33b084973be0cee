/* cmd_floor.c: `thole floor disk`, `floor net` and `floor all`: what the machine costs without the
 * engine.
 */
#include "bench/bench.h"
#include "bench/floor/floor_command.h"
#include "bench/floor/floor_frame.h"
#include "bench/options/options.h"

#include "engine/base/text/units.h"
#include "engine/config/config.h"

struct floor_arguments {
    const struct argp *argp; /* Of the command. */
    struct floor_options options;
    bool duration_given;
};

enum {
    KEY_FOLDER = 256,
    KEY_DURATION,
    KEY_IDLE,
    KEY_CPU,
    KEY_NET,
    KEY_SIZE,
    KEY_DEPTH,
    KEY_SERVE,
    KEY_TO,
    KEY_ADDRESS,
};

static const struct argp_option common_options[] = {
    {"duration", KEY_DURATION, "TIME", 0, "How long to measure each row (1s)", 0},
    {"idle", KEY_IDLE, "MODE", 0,
     "What a poll loop does without work: spin, yield or block (yield)", 0},
    {"cpu", KEY_CPU, "LIST", 0,
     "CPUs: the first for the disk's writer and the server, the last for the client (any)", 0},
    {"json", 'j', NULL, 0, "Print one JSON object", 0},
    {0},
};

static const struct argp_option disk_options[] = {
    {"dir", KEY_FOLDER, "DIR", 0, "Write in this folder (the current one)", 0},
    {0},
};

static const struct argp_option port_options[] = {
    {"net", KEY_NET, "SPEC", 0, "Ports (udp): " PORTS_FORM, 0},
    {"size", KEY_SIZE, "BYTES", 0, "Size of a frame (64, then 1400)", 0},
    {"depth", KEY_DEPTH, "N", 0, "Frames under way, 1 to 32 (1, then 32)", 0},
    {0},
};

static const struct argp_option end_options[] = {
    {"serve", KEY_SERVE, NULL, 0,
     "Run the server alone, at --address, until SIGTERM or for --duration; --net is then one port, "
     "as for a node",
     0},
    {"to", KEY_TO, "ADDRESS", 0, "Run the client alone, against the server at this address", 0},
    {"address", KEY_ADDRESS, "ADDRESS", 0,
     "Address of the server or client that runs here, such as 10.0.0.1:7000", 0},
    {0},
};

static struct nic_address
parse_address(struct argp_state *state, const char *flag, const char *value)
{
    struct nic_address address = {0};
    if (!config_parse_address(value, &address)) {
        argp_error(state, "--%s: `%s` is no address such as 10.0.0.1:7000", flag, value);
    }
    return address;
}

static enum idle_mode parse_idle(struct argp_state *state, const char *value, bool can_block)
{
    enum idle_mode mode = IDLE_AUTO;
    if (!idle_mode_parse(value, &mode) ||
        (mode != IDLE_SPIN && mode != IDLE_YIELD && (mode != IDLE_BLOCK || !can_block))) {
        argp_error(state, "--idle: `%s` is neither spin nor yield%s", value,
                   can_block ? " nor block" : "");
    }
    return mode;
}

static uint32_t parse_size(struct argp_state *state, const char *value)
{
    uint64_t bytes = 0;
    if (!units_parse_size(value, &bytes) || bytes < FLOOR_FRAME_BYTES_MIN ||
        bytes > FRAME_BYTES_MAX) {
        argp_error(state, "--size: `%s` is not a size from %u to %u", value, FLOOR_FRAME_BYTES_MIN,
                   FRAME_BYTES_MAX);
    }
    return (uint32_t)bytes;
}

/* The checks that need all flags. */
static void check_together(struct argp_state *state)
{
    struct floor_arguments *arguments = state->input;
    struct floor_options *options = &arguments->options;
    bool client = options->to.ipv4 != 0;
    if (options->serves && (client || options->frame_bytes != 0 || options->json)) {
        argp_error(state, "--serve cannot be given with --to, --size or --json");
    }
    if (options->serves && options->address.ipv4 == 0) {
        argp_error(state, "--serve needs --address A.B.C.D:PORT");
    }
    if (!options->serves && !client && options->address.ipv4 != 0) {
        argp_error(state, "--address needs --serve, or --to ADDRESS");
    }
    if (options->serves && !arguments->duration_given) {
        options->duration_ns = 0;
    }
}

/* Parses the flags of all three commands. Each command accepts only those in its own options. */
static error_t floor_parse(int key, char *value, struct argp_state *state)
{
    struct floor_arguments *arguments = state->input;
    struct floor_options *options = &arguments->options;
    int cpus[OPTIONS_CPUS_MAX] = {0};
    uint32_t cpu_count = 0;
    switch (key) {
    case KEY_FOLDER:
        options->folder = value;
        return 0;
    case KEY_DURATION:
        arguments->duration_given = true;
        if (!units_parse_duration(value, &options->duration_ns) || options->duration_ns == 0) {
            argp_error(state, "--duration: `%s` is not a time: %s", value, UNITS_DURATION_FORM);
        }
        return 0;
    case KEY_IDLE:
        options->idle = parse_idle(state, value, !options->disk);
        return 0;
    case KEY_CPU:
        cpu_count = options_cpus(state, value, cpus);
        options->first_cpu = cpus[0];
        options->last_cpu = cpus[cpu_count - 1];
        return 0;
    case 'j':
        options->json = true;
        return 0;
    case KEY_NET:
        options->spec = value;
        return 0;
    case KEY_SIZE:
        options->frame_bytes = parse_size(state, value);
        return 0;
    case KEY_DEPTH:
        options->depth = (uint32_t)options_number(state, "depth", value, 1, FLOOR_ECHOES_MAX);
        return 0;
    case KEY_SERVE:
        options->serves = true;
        return 0;
    case KEY_TO:
        options->to = parse_address(state, "to", value);
        return 0;
    case KEY_ADDRESS:
        options->address = parse_address(state, "address", value);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static error_t command_parse(int key, char *value, struct argp_state *state)
{
    const struct floor_arguments *arguments = state->input;
    switch (key) {
    case ARGP_KEY_INIT:
        for (uint32_t i = 0; arguments->argp->children[i].argp != NULL; i++) {
            state->child_inputs[i] = state->input;
        }
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "`%s`: no argument is expected", value);
        return 0;
    case ARGP_KEY_END:
        check_together(state);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp common_argp = {.options = common_options, .parser = floor_parse};
static const struct argp disk_argp = {.options = disk_options, .parser = floor_parse};
static const struct argp port_argp = {.options = port_options, .parser = floor_parse};
static const struct argp end_argp = {.options = end_options, .parser = floor_parse};

static const struct argp_child disk_children[] = {
    {&disk_argp, 0, NULL, 0}, {&common_argp, 0, NULL, 0}, {0}};
static const struct argp_child net_children[] = {
    {&port_argp, 0, NULL, 0}, {&end_argp, 0, NULL, 0}, {&common_argp, 0, NULL, 0}, {0}};
static const struct argp_child all_children[] = {
    {&disk_argp, 0, NULL, 0}, {&port_argp, 0, NULL, 0}, {&common_argp, 0, NULL, 0}, {0}};

static const struct argp floor_disk_argp = {
    .parser = command_parse,
    .doc =
        "Measure what a durable write costs on this filesystem. Every commit waits for such writes."
        "\vExample:\n  thole floor disk --json",
    .children = disk_children,
};

static const struct argp floor_net_argp = {
    .parser = command_parse,
    .args_doc = "[-- EAL ARGUMENTS]",
    .doc = "Measure round trips and frames a second over a port, with the nic code of a node but "
           "without Raft and disk. Server and client are in this process, or in two processes on "
           "this machine or on two."
           "\vExample:\n  thole floor net --net af_packet --idle spin --cpu 1,0",
    .children = net_children,
};

static const struct argp floor_all_argp = {
    .parser = command_parse,
    .args_doc = "[-- EAL ARGUMENTS]",
    .doc = "Measure what `floor disk` and `floor net` do, one after the other."
           "\vExample:\n  thole floor all --net af_packet --duration 200ms --json",
    .children = all_children,
};

/* ---- Running. ---- */

static int run(struct floor_options *options)
{
    static struct floor_result result; /* Too large for the stack. */
    struct fault fault = {0};
    options->interrupted = options_catch_interrupts();
    if (options->serves) {
        return floor_serve_echoes(options, &fault) == 0 ? 0 : command_fail(&fault);
    }
    int code = options->disk ? floor_measure_writes(options, &result.writes, &fault) : 0;
    if (options->net && code == 0 && *options->interrupted == 0) {
        code = floor_measure_echoes(options, &result, &fault);
    }
    if (*options->interrupted != 0) {
        fault_set(&fault, FAULT_FAILED, "interrupted");
        code = fault.code;
    }
    return code == 0 ? floor_print(options, &result) : command_fail(&fault);
}

static int parse_and_run(const struct argp *argp, int argc, char **argv, bool disk, bool net)
{
    struct floor_arguments arguments = {.argp = argp,
                                        .options = {.disk = disk,
                                                    .net = net,
                                                    .folder = ".",
                                                    .duration_ns = 1000000000,
                                                    .idle = IDLE_YIELD,
                                                    .first_cpu = -1,
                                                    .last_cpu = -1,
                                                    .spec = "udp"}};
    int eal_argc = 0;
    char **eal_argv = NULL;
    if (net) {
        argc = command_split_eal(argc, argv, &eal_argc, &eal_argv);
    }
    arguments.options.eal_argc = (uint32_t)eal_argc;
    arguments.options.eal_argv = eal_argv;
    if (argp_parse(argp, argc, argv, 0, NULL, &arguments) != 0) {
        return FAULT_USAGE;
    }
    return run(&arguments.options);
}

static int floor_disk_run(int argc, char **argv)
{
    return parse_and_run(&floor_disk_argp, argc, argv, true, false);
}

static int floor_net_run(int argc, char **argv)
{
    return parse_and_run(&floor_net_argp, argc, argv, false, true);
}

static int floor_all_run(int argc, char **argv)
{
    return parse_and_run(&floor_all_argp, argc, argv, true, true);
}

const struct command command_floor_disk = {
    .name = "floor disk",
    .summary = "What a durable write costs on this filesystem",
    .argp = &floor_disk_argp,
    .run_argv = floor_disk_run,
};

const struct command command_floor_net = {
    .name = "floor net",
    .summary = "What a round trip over a port costs",
    .argp = &floor_net_argp,
    .run_argv = floor_net_run,
};

const struct command command_floor_all = {
    .name = "floor all",
    .summary = "Both",
    .argp = &floor_all_argp,
    .run_argv = floor_all_run,
};

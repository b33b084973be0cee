/* cmd_failover.c: `thole bench failover`: the time without commits when the leader fails. */
#include "bench/bench.h"
#include "bench/failover/failover.h"
#include "bench/failover/summary.h"
#include "bench/options/options.h"
#include "bench/run/cluster_local.h"
#include "bench/run/out_folder.h"
#include "engine/base/clock.h"
#include "engine/base/text/units.h"

#include <errno.h>
#include <string.h>
#include <strings.h>

#define OUT_NAME        "failover.json"
#define NODES_MIN       3u
#define RATE_MIN        100u /* Below it the times between records would look like outages. */
#define AT_MAX_NS       (3600 * CLOCK_NS_PER_S)
#define ELECTION_MIN_NS 1000000u
#define ELECTION_MAX_NS (DISK_DEAD_NS / 2) /* As in the configuration. */
#define HEARTBEATS_MIN  10u                /* In the shortest election timeout; likewise. */

enum {
    KEY_FAULT = 256,
    KEY_AT,
    KEY_REPEAT,
    KEY_ELECTION,
    KEY_HEARTBEAT,
    KEY_NODES,
    KEY_RATE,
    KEY_SIZE,
    KEY_LOG_SIZE,
    KEY_IDLE,
    KEY_SEED,
    KEY_DIR,
    KEY_OUT
};

struct failover_arguments {
    struct failover_config config;
    bool heartbeat_given;
    const char *out; /* NULL: no file. */
    bool json;
};

static const struct argp_option failover_options[] = {
    {"fault", KEY_FAULT, "KIND", 0,
     "kill: SIGKILL; pause: SIGSTOP; cut: the leader runs, and its datagrams are dropped (kill)",
     0},
    {"at", KEY_AT, "TIME", 0, "How long the load runs before each fault (1s)", 0},
    {"repeat", KEY_REPEAT, "N", 0, "How often the leader fails (10)", 0},
    {"election", KEY_ELECTION, "RANGE", 0, "Shortest and longest election timeout (150ms-300ms)",
     0},
    {"heartbeat", KEY_HEARTBEAT, "TIME", 0,
     "Time between heartbeats (15ms, or a tenth of the shortest election timeout if that is less)",
     0},
    {"nodes", KEY_NODES, "N", 0, "Nodes, 3 to 7 (3)", 0},
    {"rate", KEY_RATE, "N", 0, "Records a second, 100 or more (10k)", 0},
    {"size", KEY_SIZE, "BYTES", 0, "Size of a record, 8 or more (256)", 0},
    {"log-size", KEY_LOG_SIZE, "BYTES", 0,
     "Size of each node's log; half of it must hold one repetition (256MiB)", 0},
    {"idle", KEY_IDLE, "MODE", 0, "Of the nodes: auto, spin, yield, block or sleep (auto)", 0},
    {"seed", KEY_SEED, "N", 0, "Seed of the schedule and the payloads (1)", 0},
    {"dir", KEY_DIR, "DIR", 0,
     "Keep the nodes' logs and messages in this folder (default: a temporary folder)", 0},
    {"out", KEY_OUT, "DIR", 0, "Write " OUT_NAME " there, with a timeline of each fault", 0},
    {"json", 'j', NULL, 0, "Print one JSON object", 0},
    {0},
};

/* ---- The flags. ---- */

static enum failover_kind parse_kind(struct argp_state *state, const char *value)
{
    for (enum failover_kind kind = 0; kind < FAILOVER_KIND_COUNT; kind++) {
        if (strcasecmp(value, failover_kind_name(kind)) == 0) {
            return kind;
        }
    }
    argp_error(state, "--fault: `%s` is not kill, pause or cut", value);
    return FAILOVER_KILL;
}

static void parse_time(struct argp_state *state, int key, const char *value)
{
    struct failover_arguments *arguments = state->input;
    struct failover_config *config = &arguments->config;
    struct node_processes_config *nodes = &config->nodes;
    if (key == KEY_AT) {
        if (!units_parse_duration(value, &config->at_ns) || config->at_ns > AT_MAX_NS) {
            argp_error(state, "--at: `%s` is not a time up to 1h: " UNITS_DURATION_FORM, value);
        }
    } else if (key == KEY_HEARTBEAT) {
        arguments->heartbeat_given = true;
        if (!units_parse_duration(value, &nodes->heartbeat_ns) || nodes->heartbeat_ns == 0) {
            argp_error(state, "--heartbeat: `%s` is not a time above 0: " UNITS_DURATION_FORM,
                       value);
        }
    } else if (!units_parse_range(value, &nodes->election_min_ns, &nodes->election_max_ns) ||
               nodes->election_min_ns == nodes->election_max_ns ||
               nodes->election_min_ns < ELECTION_MIN_NS ||
               nodes->election_max_ns > ELECTION_MAX_NS) {
        argp_error(state, "--election: `%s` is not a range within 1ms-5s: " UNITS_RANGE_FORM,
                   value);
    }
}

static void parse_amount(struct argp_state *state, int key, const char *value)
{
    struct failover_config *config = &((struct failover_arguments *)state->input)->config;
    uint64_t bytes = 0;
    if (key == KEY_RATE) {
        if (!units_parse_rate(value, &config->rate_per_s) || config->rate_per_s < RATE_MIN ||
            (double)config->rate_per_s > LOAD_RATE_MAX) {
            argp_error(state, "--rate: `%s` is not a rate from 100 to 100M, such as 10k", value);
        }
    } else if (key == KEY_SIZE) {
        if (!units_parse_size(value, &bytes) || bytes < LEDGER_RECORD_BYTES_MIN ||
            bytes > RECORD_BYTES_MAX) {
            argp_error(state, "--size: `%s` is not a size from %u to %u bytes", value,
                       LEDGER_RECORD_BYTES_MIN, RECORD_BYTES_MAX);
        }
        config->record_bytes = (uint32_t)bytes;
    } else if (!units_parse_size(value, &config->nodes.log_bytes)) {
        argp_error(state, "--log-size: `%s` is not a size: " UNITS_SIZE_FORM, value);
    }
}

/* Derive what follows from several flags, and check it. */
static void complete_flags(struct argp_state *state)
{
    struct failover_arguments *arguments = state->input;
    struct failover_config *config = &arguments->config;
    struct node_processes_config *nodes = &config->nodes;
    char text[UNITS_TEXT_BYTES];
    uint64_t heartbeat_max_ns = nodes->election_min_ns / HEARTBEATS_MIN;
    if (nodes->heartbeat_ns > heartbeat_max_ns) {
        if (arguments->heartbeat_given) {
            argp_error(state,
                       "--heartbeat must be at most a tenth of the shortest election timeout: %s",
                       units_exact_duration(heartbeat_max_ns, text));
        }
        nodes->heartbeat_ns = heartbeat_max_ns;
    }
    nodes->log_bytes &= ~(uint64_t)(PAGE_BYTES - 1);
    uint64_t retention_max = cluster_retention_max(nodes->log_bytes);
    uint64_t half = nodes->log_bytes / 2;
    nodes->retention_bytes = half < retention_max ? half : retention_max;
    /* A lower limit: each commit also fills up its last page. */
    double load_s = (double)(config->at_ns + 3 * nodes->election_max_ns) / (double)CLOCK_NS_PER_S;
    double bytes = load_s * (double)config->rate_per_s * record_body_bytes(config->record_bytes);
    if (bytes > (double)nodes->retention_bytes) {
        argp_error(state,
                   "one repetition appends %s or more, which the log does not keep: give a "
                   "--log-size above twice that, or a lower --rate, --size or --at",
                   units_format_size((uint64_t)bytes, text));
    }
}

static error_t failover_parse(int key, char *value, struct argp_state *state)
{
    struct failover_arguments *arguments = state->input;
    struct failover_config *config = &arguments->config;
    switch (key) {
    case KEY_FAULT:
        config->kind = parse_kind(state, value);
        return 0;
    case KEY_AT:
    case KEY_ELECTION:
    case KEY_HEARTBEAT:
        parse_time(state, key, value);
        return 0;
    case KEY_RATE:
    case KEY_SIZE:
    case KEY_LOG_SIZE:
        parse_amount(state, key, value);
        return 0;
    case KEY_REPEAT:
        config->repetition_count =
            (uint32_t)options_number(state, "repeat", value, 1, FAILOVER_REPETITIONS_MAX);
        return 0;
    case KEY_NODES:
        config->nodes.node_count =
            (uint32_t)options_number(state, "nodes", value, NODES_MIN, VOTERS_MAX);
        return 0;
    case KEY_IDLE:
        if (!idle_mode_parse(value, &config->nodes.idle)) {
            argp_error(state, "--idle: `%s` is not auto, spin, yield, block or sleep", value);
        }
        return 0;
    case KEY_SEED:
        config->seed = options_number(state, "seed", value, 0, INT64_MAX);
        return 0;
    case KEY_DIR:
        config->nodes.folder = value;
        return 0;
    case KEY_OUT:
        arguments->out = value;
        return 0;
    case 'j':
        arguments->json = true;
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "`%s`: no argument is expected", value);
        return 0;
    case ARGP_KEY_END:
        complete_flags(state);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp failover_argp = {
    .options = failover_options,
    .parser = failover_parse,
    .doc = "Start a cluster of processes on this machine, and let its leader fail under load. "
           "Print the time without commits that a client sees, and verify that no log has lost, "
           "duplicated or reordered an acknowledged record.\n\n"
           "The exit code is 1 if a log has. The report also says whether the median is at most "
           "three times the longest election timeout."
           "\vExamples:\n  thole bench failover\n"
           "  thole bench failover --fault cut --election 10ms-20ms --repeat 20 --out cut",
};

static struct failover_config default_config(void)
{
    static struct config cluster; /* Too large for the stack. */
    config_default_local(&cluster, NODES_MIN);
    return (struct failover_config){
        .kind = FAILOVER_KILL,
        .at_ns = CLOCK_NS_PER_S,
        .repetition_count = 10,
        .rate_per_s = 10000,
        .record_bytes = 256,
        .seed = 1,
        .nodes = {.node_count = NODES_MIN,
                  .durable = true,
                  .log_bytes = cluster.size_bytes,
                  .election_min_ns = cluster.election_min_ns,
                  .election_max_ns = cluster.election_max_ns,
                  .heartbeat_ns = cluster.heartbeat_ns,
                  .idle = IDLE_AUTO},
    };
}

/* ---- The run. ---- */

static bool print_json(const struct summary *summary, bool with_timelines, FILE *out)
{
    json_t *object = summary_json(summary, with_timelines);
    int result = json_dumpf(object, out, JSON_INDENT(2) | JSON_REAL_PRECISION(9));
    json_decref(object);
    return result == 0 && fputc('\n', out) != EOF && fflush(out) == 0;
}

static int fail_to_write(const char *folder, struct fault *fault)
{
    fault_set(fault, FAULT_ENVIRONMENT, "--out: cannot write %.256s/" OUT_NAME ": %s", folder,
              strerror(errno));
    return FAULT_ENVIRONMENT;
}

/* Create the folder of --out before the run, so that no measurement is lost for want of it. */
static int prepare_out(const char *folder, char path[PATH_MAX], struct fault *fault)
{
    if (out_folder_prepare(folder, fault) != 0) {
        return fault->code;
    }
    (void)snprintf(path, PATH_MAX, "%s/" OUT_NAME, folder);
    return 0;
}

static bool write_out(const struct summary *summary, const char *path)
{
    FILE *file = fopen(path, "we");
    if (file == NULL) {
        return false;
    }
    bool printed = print_json(summary, true, file);
    return fclose(file) == 0 && printed;
}

/* The first errors in a log end the run, so that the logs in --dir still contain them. */
static void run_repetitions(struct failover *run, bool reports, struct summary *summary)
{
    if (reports) {
        summary_print_head(summary, stdout);
    }
    while (summary->count < run->config.repetition_count && summary_code(summary) == 0 &&
           failover_repeat(run, &summary->repetitions[summary->count], &summary->failure) == 0) {
        summary->count++;
        if (reports) {
            summary_print_last_row(summary, stdout);
        }
    }
}

static int failover_run(int argc, char **argv)
{
    static struct failover run;
    static struct summary summary;
    static struct failover_arguments arguments; /* The summary points to it. */
    struct fault fault = {0};
    char path[PATH_MAX];
    arguments.config = default_config();
    command_parse_arguments(&failover_argp, argc, argv, &arguments);
    if (arguments.out != NULL && prepare_out(arguments.out, path, &fault) != 0) {
        return command_fail(&fault);
    }
    arguments.config.nodes.interrupted = options_catch_interrupts();
    (void)signal(SIGPIPE, SIG_IGN); /* A closed stdout must not prevent the clean-up. */
    if (failover_open(&run, &arguments.config, &fault) != 0) {
        failover_close(&run);
        return command_fail(&fault);
    }
    summary.config = &arguments.config;
    result_machine(&summary.machine, run.nodes.folder.path);
    run_repetitions(&run, !arguments.json, &summary);
    failover_close(&run);
    int code = summary_code(&summary);
    if (!arguments.json) {
        summary_print_end(&summary, stdout);
    } else if (!print_json(&summary, false, stdout)) {
        code = FAULT_INTERNAL;
    }
    if (summary.failure.code != 0) {
        (void)command_fail(&summary.failure);
    }
    if (arguments.out != NULL && !write_out(&summary, path)) {
        int failed = fail_to_write(arguments.out, &fault);
        (void)command_fail(&fault);
        return code != 0 ? code : failed;
    }
    return code;
}

const struct command command_bench_failover = {
    .name = "bench failover",
    .summary = "Time without commits when the leader fails",
    .argp = &failover_argp,
    .run_argv = failover_run,
};

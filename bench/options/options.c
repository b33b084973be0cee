/* options.c: parse the flags of `demo` and `bench run`, and print the result of a run. */
#include "bench/options/options.h"

#include "bench/run/cluster_local.h"
#include "bench/run/log_size.h"
#include "bench/run/out_folder.h"
#include "engine/base/assert.h"
#include "engine/base/text/units.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/payload.h"

#include <libgen.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

#define NAME_BYTES 64u /* Of a command. */

enum option_key {
    KEY_NODES = 256,
    KEY_RATE,
    KEY_SIZE,
    KEY_DURATION,
    KEY_WARMUP,
    KEY_DURABILITY,
    KEY_IDLE,
    KEY_CPU,
    KEY_LOG_SIZE,
    KEY_RETENTION,
    KEY_OUTSTANDING,
    KEY_ARRIVALS,
    KEY_DIR,
    KEY_OUT,
    KEY_SEED,
    KEY_NO_FLOOR,
    KEY_NET,
    KEY_STRICT,
};

const struct argp_option options_table[] = {
    {"nodes", KEY_NODES, "N", 0, "Replicas, " OPTIONS_NODES " (3)", 0},
    {"rate", KEY_RATE, "N|max", 0, "Records a second (50k); max: a closed loop of --outstanding",
     0},
    {"size", KEY_SIZE, "BYTES", 0, "Size of a record (256)", 0},
    {"duration", KEY_DURATION, "TIME", 0, "How long to send load; the floor takes more time (5s)",
     0},
    {"warmup", KEY_WARMUP, "TIME", 0, "How long to send load before it is measured (1s)", 0},
    {"durability", KEY_DURABILITY, "MODE", 0,
     "dsync: acknowledged when on stable storage at a quorum; memory: NOT durable (dsync)", 0},
    {"idle", KEY_IDLE, "MODE", 0, "auto, spin, yield, block or sleep (auto)", 0},
    {"cpu", KEY_CPU, "LIST", 0, "CPUs: the first for the replicas, the last for the client", 0},
    {"log-size", KEY_LOG_SIZE, "BYTES", 0,
     "Size of each replica's log (256MiB; up to 4GiB if the load then fits)", 0},
    {"retention", KEY_RETENTION, "BYTES", 0, "How much log to keep (half of --log-size)", 0},
    {"outstanding", KEY_OUTSTANDING, "N", 0, "Most records under way (1024)", 0},
    {"arrivals", KEY_ARRIVALS, "KIND", 0, "Open loop: poisson or uniform (poisson)", 0},
    {"net", KEY_NET, "SPEC", 0, "Ports (ring): " PORTS_FORM, 0},
    {"dir", KEY_DIR, "DIR", 0, "Keep the logs in this folder (default: a temporary folder)", 0},
    {"out", KEY_OUT, "DIR", 0,
     "Keep result, intervals, histograms and machine there, for `thole report`", 0},
    {"seed", KEY_SEED, "N", 0, "Seed of all random numbers (1)", 0},
    {"no-floor", KEY_NO_FLOOR, NULL, 0, "Do not measure the floor", 0},
    {"strict", KEY_STRICT, NULL, 0,
     "Exit with 1 also when pauses of the machine make the latencies untrusted", 0},
    {"verbose", 'v', NULL, 0, "Print the allocated memory too, to stderr", 0},
    {"json", 'j', NULL, 0, "Print one JSON object", 0},
    {0},
};

/* ---- Flags. ---- */

void options_defaults(struct options *options)
{
    *options = (struct options){
        .nodes = 3,
        .rate_per_s = 50000,
        .size_bytes = 256,
        .duration_ns = 5000000000ull,
        .warmup_ns = 1000000000ull,
        .idle = IDLE_AUTO,
        .log_bytes = LOG_SIZE_MIN_BYTES,
        .outstanding = 1024,
        .clients = 1,
        .seed = 1,
    };
}

static int set_rate(struct options *options, const struct flag *flag, struct fault *fault)
{
    uint64_t rate = 0;
    if (options_read_rate(flag, &rate, fault) != 0) {
        return fault->code;
    }
    options->rate_given = true;
    options->rate_max = rate == UNITS_RATE_MAX;
    options->rate_per_s = options->rate_max ? options->rate_per_s : (double)rate;
    return 0;
}

/* Set a flag whose value needs no check. */
static void set_plain(struct options *options, const struct flag *flag)
{
    switch (flag->key) {
    case KEY_NET:
        options->net_given = flag->value;
        return;
    case KEY_DIR:
        options->folder = flag->value;
        return;
    case KEY_OUT:
        options->out = flag->value;
        return;
    case KEY_NO_FLOOR:
        options->no_floor = true;
        return;
    case KEY_STRICT:
        options->strict = true;
        return;
    case 'v':
        options->verbose = true;
        return;
    default:
        ASSERT(flag->key == 'j');
        options->json = true;
    }
}

int options_set(struct options *options, const struct flag *flag, struct fault *fault)
{
    int key = flag->key;
    if (key == KEY_NODES || key == KEY_DURABILITY || key == KEY_LOG_SIZE || key == KEY_RETENTION ||
        key == KEY_DIR) {
        options->local_flag = flag->name;
    }
    switch (key) {
    case KEY_NODES:
        options->nodes_given = true;
        return options_read_count(flag, 1, VOTERS_MAX, &options->nodes, fault);
    case KEY_RATE:
        return set_rate(options, flag, fault);
    case KEY_SIZE:
        return options_read_record_size(flag, &options->size_bytes, fault);
    case KEY_DURATION:
        return options_read_time(flag, &options->duration_ns, fault);
    case KEY_WARMUP:
        return options_read_time(flag, &options->warmup_ns, fault);
    case KEY_DURABILITY:
        return options_read_choice(flag, "dsync", "memory", &options->memory, fault);
    case KEY_ARRIVALS:
        return options_read_choice(flag, "poisson", "uniform", &options->uniform, fault);
    case KEY_IDLE:
        return options_read_idle(flag->value, &options->idle, fault);
    case KEY_CPU:
        return options_read_cpus(flag->value, options->cpus, &options->cpu_count, fault);
    case KEY_LOG_SIZE:
        options->log_size_given = true;
        return options_read_bytes(flag, &options->log_bytes, fault);
    case KEY_RETENTION:
        options->retention_given = true;
        return options_read_bytes(flag, &options->retention_bytes, fault);
    case KEY_OUTSTANDING:
        options->outstanding_given = true;
        return options_read_count(flag, 1, LOAD_OUTSTANDING_MAX, &options->outstanding, fault);
    case KEY_SEED:
        return options_read_number(flag, 0, INT64_MAX, &options->seed, fault);
    default:
        set_plain(options, flag);
        return 0;
    }
}

/* Return one node's share of the free space below the logs' folder, which may not exist yet. */
static uint64_t free_bytes_of_node(const struct options *options)
{
    char path[PATH_MAX];
    struct statvfs space;
    (void)snprintf(path, sizeof(path), "%s", options->folder != NULL ? options->folder : ".");
    bool known = statvfs(path, &space) == 0 || statvfs(dirname(path), &space) == 0;
    return known ? (uint64_t)space.f_bavail * space.f_frsize / options->nodes : 0;
}

int options_finish(struct options *options, struct fault *fault)
{
    if (options->closed && (options->rate_given || options->outstanding_given)) {
        return options_refuse(fault, "--closed cannot be combined with --rate or --outstanding: "
                                     "give --clients instead");
    }
    if (options->duration_ns == 0) {
        return options_refuse(fault, "--duration: give more than 0");
    }
    if (!options->log_size_given && !options->memory) {
        struct load_config load = options_load(options);
        options->log_bytes = log_size_for(&load, options->size_bytes, free_bytes_of_node(options));
    }
    options->log_bytes &= ~(uint64_t)(PAGE_BYTES - 1);
    uint64_t retention_max = cluster_retention_max(options->log_bytes);
    if (!options->retention_given) {
        uint64_t half = options->log_bytes / 2;
        options->retention_bytes = half < retention_max ? half : retention_max;
    }
    if (retention_max > 0 && options->retention_bytes > retention_max) {
        char most[UNITS_TEXT_BYTES];
        return options_refuse(
            fault, "--retention is above %s, what a log of this size can keep and not fill",
            units_format_size(retention_max, most));
    }
    return 0;
}

/* ---- For argp. ---- */

void options_fail(const struct argp_state *state, const struct fault *fault)
{
    fprintf(stderr, "%s: ", state->name);
    payload_print_name(stderr, fault->text); /* It may quote a file. */
    fputc('\n', stderr);
    argp_state_help(state, stderr, ARGP_HELP_SEE);
    exit(fault->code);
}

uint64_t options_number(
    struct argp_state *state, const char *flag, const char *value, uint64_t min, uint64_t max)
{
    struct fault fault = {0};
    uint64_t number = min;
    if (options_read_number(&(struct flag){.name = flag, .value = value}, min, max, &number,
                            &fault) != 0) {
        options_fail(state, &fault);
    }
    return number;
}

uint32_t options_cpus(struct argp_state *state, const char *value, int cpus[OPTIONS_CPUS_MAX])
{
    struct fault fault = {0};
    uint32_t count = 0;
    if (options_read_cpus(value, cpus, &count, &fault) != 0) {
        options_fail(state, &fault);
    }
    return count;
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    const struct argp_option *option = flags_option_by_key(&options_argp, key);
    struct fault fault = {0};
    int code = 0;
    if (option != NULL) {
        struct flag flag = {.name = option->name, .key = key, .value = value};
        code = options_set(state->input, &flag, &fault);
    } else if (key == ARGP_KEY_ARG) {
        code = options_refuse(&fault, "`%.64s`: no argument is expected", value);
    } else if (key == ARGP_KEY_END) {
        code = options_finish(state->input, &fault);
    } else {
        return ARGP_ERR_UNKNOWN;
    }
    if (code != 0) {
        options_fail(state, &fault);
    }
    return 0;
}

const struct argp options_argp = {.options = options_table, .parser = parse_option};

int options_parse(
    struct options *options, const struct argp *argp, void *input, int argc, char **argv)
{
    options_defaults(options);
    options->command_line = options_command_line(argc, argv);
    int eal_argc = 0;
    char **eal_argv = NULL;
    argc = command_split_eal(argc, argv, &eal_argc, &eal_argv);
    options->eal_argc = (uint32_t)eal_argc;
    options->eal_argv = eal_argv;
    return argp_parse(argp, argc, argv, 0, NULL, input) == 0 ? 0 : FAULT_USAGE;
}

struct load_config options_load(const struct options *options)
{
    bool closed = options->closed || options->rate_max;
    return (struct load_config){
        .closed = closed,
        .uniform = options->uniform,
        .rate_per_s = closed ? 0 : options->rate_per_s,
        .outstanding_max = options->closed ? options->clients : options->outstanding,
        .seed = options->seed,
        .duration_ns = options->duration_ns,
    };
}

static volatile sig_atomic_t interrupted;

static void interrupt(int signal_number)
{
    (void)signal_number;
    interrupted = 1;
}

const volatile sig_atomic_t *options_catch_interrupts(void)
{
    struct sigaction action = {.sa_handler = interrupt, .sa_flags = SA_RESTART};
    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
    struct sigaction hangup;
    if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) { /* Not nohup. */
        (void)sigaction(SIGHUP, &action, NULL);
    }
    return &interrupted;
}

/* ---- The result. ---- */

char *const *options_command_line(int argc, char **argv)
{
    static char name[NAME_BYTES];
    static char **words;
    ASSERT(words == NULL);
    words = calloc((size_t)argc + sizeof(name), sizeof(*words));
    if (words == NULL) {
        return NULL;
    }
    (void)snprintf(name, sizeof(name), "%s", argv[0]);
    uint32_t count = 0;
    char *rest = NULL;
    for (char *word = strtok_r(name, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest)) {
        words[count++] = word;
    }
    memcpy(words + count, argv + 1, (size_t)(argc - 1) * sizeof(*words));
    return words;
}

int options_prepare(const struct options *options)
{
    struct fault fault = {0};
    if (options->out != NULL && out_folder_begin(options->out, &fault) != 0) {
        return command_fail(&fault);
    }
    return 0;
}

int options_print(const struct options *options, const char *command, struct result *result)
{
    struct fault fault = {0};
    struct result_config *config = &result->config;
    struct load_config load = options_load(options);
    config->command = command;
    config->command_line = options->command_line;
    config->name = options->name;
    config->size_bytes = options->size_bytes;
    config->closed = load.closed;
    config->rate_max = options->rate_max;
    config->arrivals = options->uniform ? "uniform" : "poisson";
    config->rate_per_s = load.rate_per_s;
    config->outstanding = load.outstanding_max;
    config->duration_s = (double)options->duration_ns / 1e9;
    config->warmup_s = (double)options->warmup_ns / 1e9;
    config->seed = options->seed;
    if (interrupted != 0) {
        result_invalid(result, "interrupted");
    }
    result->strict = options->strict;
    result_judge(result);
    if (options->out != NULL && out_folder_write(options->out, result, &fault) != 0) {
        return command_fail(&fault);
    }
    if (options->json) {
        return result_print_json(result, stdout);
    }
    return result_print_report(result, stdout, command_has_colors(stdout));
}

/* options_bench.c: see options_bench.h. */
#include "bench/options/options_bench.h"

#include "bench/workloads/workload.h"
#include "engine/config/config.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

enum {
    KEY_WORKLOAD = 512,
    KEY_LOCAL,
    KEY_CLOSED,
    KEY_FLOOR_NS,
    KEY_FLOOR_NET,
    KEY_FLOOR_ADDRESS,
    KEY_TARGET,
    KEY_PROCESSES,
    KEY_NAME,
    KEY_READERS,
    KEY_CATCH_UP,
    KEY_SLOW_DISK,
};

_Static_assert(OPTIONS_READERS_MAX == 8 && OPTIONS_NAME_BYTES_MAX == 80, "the help names them");

const struct argp_option options_bench_table[] = {
    {"workload", KEY_WORKLOAD, "FILE", 0,
     "Take flags from this file, or from a built-in workload: " WORKLOAD_NAMES
     ". The command line overrides them",
     0},
    {"local", KEY_LOCAL, "N", 0, "Replicas in this process, " OPTIONS_NODES " (3)", 0},
    {"config", 'c', "FILE", 0, "Measure the running cluster of this configuration", 0},
    {"processes", KEY_PROCESSES, NULL, 0,
     "Start each of the --nodes as a process of its own, over udp, as the other targets run", 0},
    {"target", KEY_TARGET, "SYSTEM", 0,
     "The system to start and measure: thole, etcd, redis, libraft, or exec:COMMAND for a program "
     "that speaks the line protocol (thole)",
     0},
    {"name", KEY_NAME, "TEXT", 0,
     "Name of the run in `thole report` and `thole compare`, up to 80 bytes", 0},
    {"readers", KEY_READERS, "N", 0,
     "Up to 8 readers that follow the end of the log, as `thole tail -f` does; implies "
     "--processes without -c (0)",
     0},
    {"catch-up", KEY_CATCH_UP, NULL, 0,
     "Add a reader that catches up from the start of the log under load; implies --processes "
     "without -c",
     0},
    {"slow-disk", KEY_SLOW_DISK, "SPEC", 0,
     "With replicas in this process: stall one disk at a time. 5ms,share=0.5 stalls it for 5 ms "
     "before 0.5 % of its writes",
     0},
    {"closed", KEY_CLOSED, NULL, 0, "A closed loop: each client waits for its answer", 0},
    {"floor-ns", KEY_FLOOR_NS, "PATHS", 0,
     "With -c: network namespaces in which to measure the floor, one for each node, separated by "
     "commas",
     0},
    {"floor-net", KEY_FLOOR_NET, "SPEC", 0,
     "With -c: the floor's port in these namespaces, such as af_packet:eth1 (udp)", 0},
    {"floor-address", KEY_FLOOR_ADDRESS, "A.B.C.D", 0,
     "With -c: address of the first such port; the other ports have the addresses after it", 0},
    {0},
};

/* ---- Collecting. ---- */

error_t options_bench_collect(int key, char *value, struct argp_state *state)
{
    struct options_bench_parser *parser = state->input;
    const struct argp_option *option = flags_option_by_key(parser->argp, key);
    struct fault fault = {0};
    if (option == NULL) {
        return ARGP_ERR_UNKNOWN;
    }
    if (flags_add(&parser->flags, (struct flag){option->name, key, value, 0}, &fault) != 0) {
        options_fail(state, &fault);
    }
    return 0;
}

error_t options_bench_parse(int key, char *value, struct argp_state *state)
{
    struct options_bench_parser *parser = state->input;
    struct fault fault = {0};
    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = parser;
        state->child_inputs[1] = parser;
        return 0;
    case ARGP_KEY_ARG:
        options_refuse(&fault, "`%.64s`: no argument is expected", value);
        options_fail(state, &fault);
    case ARGP_KEY_END:
        if (workload_expand(&parser->flags, parser->argp, &fault) != 0 ||
            parser->interpret(&parser->flags, parser->context, &fault) != 0) {
            options_fail(state, &fault);
        }
        return 0;
    default:
        return options_bench_collect(key, value, state);
    }
}

/* ---- One flag. ---- */

static int set_namespaces(struct options *options, const char *value, struct fault *fault)
{
    static char paths[VOTERS_MAX * PATH_MAX];
    char *rest = NULL;
    if (strlen(value) >= sizeof(paths)) {
        return options_refuse(fault, "--floor-ns: the paths are too long");
    }
    (void)snprintf(paths, sizeof(paths), "%s", value);
    options->floor_namespace_count = 0;
    for (char *path = strtok_r(paths, ",", &rest); path != NULL;
         path = strtok_r(NULL, ",", &rest)) {
        if (options->floor_namespace_count == VOTERS_MAX) {
            return options_refuse(fault, "--floor-ns: more than %u paths", VOTERS_MAX);
        }
        options->floor_namespaces[options->floor_namespace_count++] = path;
    }
    return 0;
}

static int set_floor_net(struct options *options, const char *value, struct fault *fault)
{
    options->floor_net_given = true;
    if (!nic_spec_parse(value, &options->floor_net) || options->floor_net.kind == NIC_RING) {
        return options_refuse(
            fault,
            "--floor-net: `%.64s` is not a port between processes, such as udp or af_packet:eth1",
            value);
    }
    return 0;
}

static int set_floor_address(struct options *options, const char *value, struct fault *fault)
{
    struct nic_address address;
    char text[32];
    (void)snprintf(text, sizeof(text), "%.20s:1", value);
    if (!config_parse_address(text, &address)) {
        return options_refuse(fault, "--floor-address: `%.64s` is no address such as 10.0.0.201",
                              value);
    }
    options->floor_ipv4 = address.ipv4;
    return 0;
}

static int set_name(struct options *options, const char *value, struct fault *fault)
{
    size_t bytes = strlen(value);
    if (bytes == 0 || bytes > OPTIONS_NAME_BYTES_MAX) {
        return options_refuse(fault, "--name: give 1 to %u bytes, not %zu", OPTIONS_NAME_BYTES_MAX,
                              bytes);
    }
    json_t *text = json_string(value); /* NULL for invalid UTF-8. */
    if (text == NULL) {
        return options_refuse(fault, "--name: `%s` is not UTF-8: convert it, or use ASCII", value);
    }
    json_decref(text);
    options->name = value;
    return 0;
}

static int set_flag(struct options *options, const struct flag *flag, struct fault *fault)
{
    switch (flag->key) {
    case KEY_LOCAL:
        return options_read_count(flag, 1, VOTERS_MAX, &options->local, fault);
    case 'c':
        options->config_path = flag->value;
        return 0;
    case KEY_TARGET:
        options->target = options_is_word(flag->value, "thole") ? NULL : flag->value;
        return 0;
    case KEY_PROCESSES:
        options->processes = true;
        return 0;
    case KEY_NAME:
        return set_name(options, flag->value, fault);
    case KEY_READERS:
        return options_read_count(flag, 0, OPTIONS_READERS_MAX, &options->tail_readers, fault);
    case KEY_CATCH_UP:
        options->catch_up_reader = true;
        return 0;
    case KEY_SLOW_DISK:
        options->slow_disk = flag->value;
        return 0;
    case KEY_CLOSED:
        options->closed = true;
        return 0;
    case OPTIONS_KEY_CLIENTS:
        return options_read_count(flag, 1, LOAD_OUTSTANDING_MAX, &options->clients, fault);
    case KEY_FLOOR_NS:
        return set_namespaces(options, flag->value, fault);
    case KEY_FLOOR_NET:
        return set_floor_net(options, flag->value, fault);
    case KEY_FLOOR_ADDRESS:
        return set_floor_address(options, flag->value, fault);
    default:
        return options_set(options, flag, fault);
    }
}

/* ---- Combinations. ---- */

/* Return the flag that asks for readers, or NULL. */
static const char *reader_flag(const struct options *options)
{
    return options->tail_readers > 0 ? "readers" : options->catch_up_reader ? "catch-up" : NULL;
}

/* Return the flag because of which the run starts servers as processes, or NULL. */
static const char *process_flag(const struct options *options)
{
    return options->target != NULL        ? "target"
           : options->processes           ? "processes"
           : options->config_path == NULL ? reader_flag(options)
                                          : NULL;
}

/* Return a flag that moves the floor, or NULL. */
static const char *floor_flag(const struct options *options)
{
    return options->floor_namespace_count > 0 ? "floor-ns"
           : options->floor_net_given         ? "floor-net"
           : options->floor_ipv4 != 0         ? "floor-address"
                                              : NULL;
}

bool options_bench_starts_nodes(const struct options *options)
{
    return options->target == NULL && process_flag(options) != NULL;
}

static int
check_target(const struct options *options, const struct flags *flags, struct fault *fault)
{
    static const char *const names[] = {"log-size", "retention", "net", "slow-disk"};
    const char *name = reader_flag(options);
    for (uint32_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        name = flags_find(flags, names[i]) != NULL ? names[i] : name;
    }
    if (name != NULL) {
        return options_refuse(fault, "--%s is for thole, not for another --target: leave it out",
                              name);
    }
    uint32_t outstanding = options_load(options).outstanding_max;
    uint32_t outstanding_max = floor_outstanding_max(outstanding, options->size_bytes);
    if (outstanding > outstanding_max && (options->closed || options->outstanding_given)) {
        return options_refuse(fault,
                              "--%s: another --target gets at most %u records of %u bytes at once: "
                              "give fewer, or a smaller --size",
                              options->closed ? "clients" : "outstanding", outstanding_max,
                              options->size_bytes);
    }
    if (options->eal_argc > 0) {
        return options_refuse(fault, "arguments after `--` are for DPDK, which another --target "
                                     "does not use: leave them out");
    }
    return 0;
}

/* Check the flags that say where the servers run. */
static int check_place(const struct options *options, struct fault *fault)
{
    const char *starts = process_flag(options);
    bool is_running = options->config_path != NULL;
    if (is_running && options->local != 0) {
        return options_refuse(fault, "-c measures a running cluster, and --local one in this "
                                     "process: give one of them");
    }
    if (is_running && starts != NULL) {
        return options_refuse(
            fault, "-c measures a running cluster, and --%s starts a new one: give one of them",
            starts);
    }
    if (options->local != 0 && starts != NULL) {
        return options_refuse(fault,
                              "--local runs replicas in this process, and --%s needs processes of "
                              "their own: give --nodes %u instead",
                              starts, options->local);
    }
    if (is_running && options->local_flag != NULL) {
        return options_refuse(fault, "--%s: with -c the configuration decides this",
                              options->local_flag);
    }
    if (starts != NULL && floor_flag(options) != NULL) {
        return options_refuse(
            fault, "--%s is for -c, and --%s starts servers on 127.0.0.1: give one of them",
            floor_flag(options), starts);
    }
    if (options->slow_disk != NULL && (is_running || starts != NULL)) {
        return options_refuse(fault,
                              "--slow-disk needs replicas in this process: start nodes with `thole "
                              "start --slow-disk`, and measure them with -c alone");
    }
    if (options->slow_disk != NULL && options->memory) {
        return options_refuse(fault, "--slow-disk: --durability memory uses no disk: give one of "
                                     "them");
    }
    return 0;
}

static int check_together(struct options *options, const struct flags *flags, struct fault *fault)
{
    if (options_finish(options, fault) != 0 ||
        (options->target != NULL && check_target(options, flags, fault) != 0) ||
        check_place(options, fault) != 0) {
        return fault->code;
    }
    if (flags_find(flags, "clients") != NULL && !options->closed) {
        return options_refuse(fault, "--clients needs --closed");
    }
    if (options->local != 0 && options->nodes_given && options->nodes != options->local) {
        return options_refuse(fault, "--local %u and --nodes %u mean the same: give one of them",
                              options->local, options->nodes);
    }
    options->nodes = options->local != 0 ? options->local : options->nodes;
    return 0;
}

int options_bench_apply(struct options *options, const struct flags *flags, struct fault *fault)
{
    for (uint32_t i = 0; i < flags->count; i++) {
        if (set_flag(options, &flags->list[i], fault) != 0) {
            return flags_locate(flags, &flags->list[i], fault);
        }
    }
    return check_together(options, flags, fault) == 0 ? 0 : flags_locate_named(flags, fault);
}

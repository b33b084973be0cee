/* options_bench.c: see options_bench.h. */
#include "bench/options/options_bench.h"

#include "bench/floor/floor.h"
#include "bench/options/generator.h"
#include "bench/verify/own_records.h"
#include "bench/workloads/workload.h"
#include "engine/config/config.h"
#include "net/address.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

static_assert(OPTIONS_READERS_MAX == 8 && OPTIONS_NAME_BYTES_MAX == 80, "the help names them");
static_assert(LOAD_WRITERS_MAX == 2048, "the help names it");

/* ---- One flag. ---- */

/* The member is the whole struct options. */
static int
read_namespaces(const struct option_row *row, const char *text, void *member, struct fault *fault)
{
    static char paths[VOTERS_MAX * PATH_MAX];
    struct options *options = member;
    char *rest = nullptr;
    (void)row;
    if (strlen(text) >= sizeof(paths)) {
        return option_refuse(fault, "is too long");
    }
    (void)snprintf(paths, sizeof(paths), "%s", text);
    options->floor_namespace_count = 0;
    for (char *path = strtok_r(paths, ",", &rest); path != nullptr;
         path = strtok_r(nullptr, ",", &rest)) {
        if (options->floor_namespace_count == VOTERS_MAX) {
            return option_refuse(fault, "has more than %u paths", VOTERS_MAX);
        }
        options->floor_namespaces[options->floor_namespace_count++] = path;
    }
    return 0;
}

int options_read_port(const struct option_row *row,
                      const char *text,
                      void *member,
                      struct fault *fault)
{
    struct nic_spec *spec = member;
    (void)row;
    if (!nic_spec_parse(text, spec) || spec->kind == NIC_RING) {
        return option_refuse(fault,
                             "is not a port between processes, such as udp or af_packet:eth1");
    }
    return 0;
}

static int
read_ipv4(const struct option_row *row, const char *text, void *ipv4, struct fault *fault)
{
    struct nic_address address;
    (void)row;
    if (!nic_address_parse(text, &address) || !ip_is_set(address.ip) || address.port != 0) {
        return option_refuse(fault, "is no address such as 10.0.0.201");
    }
    if (ip_is_v6(address.ip)) {
        return option_refuse(fault, "is an IPv6 address, but a DPDK port has only IPv4");
    }
    *(uint32_t *)ipv4 = ip_to_v4(address.ip);
    return 0;
}

static int
read_name(const struct option_row *row, const char *text, void *name, struct fault *fault)
{
    json_t *string = json_string(text); /* nullptr for invalid UTF-8. */
    if (string == nullptr) {
        return option_refuse(fault, "is not UTF-8: convert it, or use ASCII");
    }
    json_decref(string);
    return option_read_text(row, text, name, fault);
}

static int
read_target(const struct option_row *row, const char *text, void *target, struct fault *fault)
{
    (void)row;
    (void)fault;
    *(const char **)target = option_is_word(text, "thole") ? nullptr : text;
    return 0;
}

static const char *const ack_names[] = {[false] = "durable", [true] = "early", nullptr};

const struct option_row options_system_table[] = {
    {"workload", "FILE",
     "Take flags from this file, or from a built-in workload: " WORKLOAD_NAMES
     ". The command line overrides them",
     OPTION_TEXT(struct options, flags.workload)},
    {"local", "N", "Replicas in this process, " OPTIONS_NODES " (3)",
     OPTION_NUMBER(struct options, local, 1, VOTERS_MAX)},
    {"config", "FILE", "Measure the running cluster of this configuration",
     OPTION_TEXT(struct options, config_path), .letter = 'c'},
    {"force", nullptr, OWN_RECORDS_FORCE_HELP, OPTION_SWITCH(struct options, force)},
    {"processes", nullptr,
     "Start each of the --nodes as a process of its own, over udp, as the other targets run",
     OPTION_SWITCH(struct options, processes)},
    {"target", "SYSTEM",
     "The system to start and measure: thole, etcd, redis, valkey, nats, libraft, or exec:COMMAND "
     "for a program that speaks the line protocol (thole)",
     OPTION_READ(struct options, target, read_target)},
    {"name", "TEXT", "Name of the run in `thole report` and `thole compare`, up to 80 bytes",
     OPTION_WITHIN(struct options, name, read_name, 1, OPTIONS_NAME_BYTES_MAX)},
    {"ack", "MODE",
     "durable; or early: also acknowledged when all voters have the record in memory (durable)",
     OPTION_CHOICE(struct options, early, ack_names)},
    {"readers", "N",
     "Up to 8 readers that follow the end of the log, as `thole tail -f` does; implies "
     "--processes without -c (0)",
     OPTION_NUMBER(struct options, tail_readers, 0, OPTIONS_READERS_MAX)},
    {"catch-up", nullptr,
     "Add a reader that catches up from the start of the log under load; implies --processes "
     "without -c",
     OPTION_SWITCH(struct options, catch_up_reader)},
    {"slow-disk", "SPEC",
     "With replicas in this process: stall one disk at a time. 5ms,share=0.5 stalls it for 5 ms "
     "before 0.5 % of its writes",
     OPTION_TEXT(struct options, slow_disk)},
    {"group", "G", "With -c: measure only this group (all groups)",
     OPTION_NUMBER(struct options, group, 0, GROUPS_MAX - 1),
     OPTION_GIVEN(struct options, group_given)},
    {"address", "A.B.C.D", "With -c and a DPDK port as --net: the generator's address on that port",
     OPTION_READ(struct options, own_ipv4, read_ipv4)},
    {"closed", nullptr, "A closed loop: each client waits for its answer",
     OPTION_SWITCH(struct options, closed)},
    {"floor-servers", "LIST",
     "With -c: measure the floor through the `thole floor serve` beside each "
     "node: " FLOOR_ADDRESSES_FORM,
     OPTION_READ(struct options, floor_servers, floor_addresses_read), .void_with = {"no-floor"}},
    {"floor-ns", "PATHS",
     "With -c: network namespaces in which to measure the floor, one for each node, separated by "
     "commas",
     .read = read_namespaces, .void_with = {"no-floor"}},
    {"floor-net", "SPEC",
     "With -c: the floor's port in these namespaces, such as af_packet:eth1 (udp)",
     OPTION_READ(struct options, floor_net, options_read_port),
     OPTION_GIVEN(struct options, floor_net_given), .void_with = {"no-floor"}},
    {"floor-address", "A.B.C.D",
     "With -c: address of the first such port; the other ports have the addresses after it",
     OPTION_READ(struct options, floor_ipv4, read_ipv4), .void_with = {"no-floor"}},
    {0},
};

const struct option_row options_run_table[] = {
    {"clients", "N",
     "Records in flight in the closed loop. They share the ports and sessions of the --writers, "
     "and a writer packs many into one request (as many as --writers)",
     OPTION_NUMBER(struct options, clients, 1, LOAD_OUTSTANDING_MAX)},
    {"writers", "N",
     "Divide the load among up to 2048 clients of the library, each with its own UDP port and "
     "session, or connections to another --target; more than one implies --processes without -c "
     "(1)",
     OPTION_NUMBER(struct options, writers, 1, LOAD_WRITERS_MAX)},
    {"groups", "N",
     "Raft groups, each with the whole load and a client thread of its own. --cpu then takes N "
     "CPUs in place of each one (1; with -c, all groups)",
     OPTION_NUMBER(struct options, groups, 1, GROUPS_MAX)},
    {"generator", "I/N",
     "With -c: this is generator I of N, which get different seeds. `thole report` adds their "
     "results",
     OPTION_READ(struct options, generator, generator_read_number)},
    {"start-at", "WHEN",
     "Begin the measured load at this time, such as 14:05:00 or 2026-12-28T14:05:00Z. Warm-up and "
     "floor come before it",
     OPTION_READ(struct options, generator.start_date_ns, generator_read_start)},
    OPTION_TABLE(options_system_table),
    OPTION_TABLE(options_demo_table),
    {0},
};

/* ---- Combinations. ---- */

/* Return the flag that asks for readers, or nullptr. */
static const char *reader_flag(const struct options *options)
{
    return options->tail_readers > 0 ? "readers" : options->catch_up_reader ? "catch-up" : nullptr;
}

/* Return the flag that asks for further clients of thole, which need sockets, or nullptr. */
static const char *socket_flag(const struct options *options)
{
    return options->writers > 1 ? "writers" : reader_flag(options);
}

/* Return the flag because of which the run starts servers as processes, or nullptr. */
static const char *process_flag(const struct options *options)
{
    return options->target != nullptr        ? "target"
           : options->processes              ? "processes"
           : options->config_path == nullptr ? socket_flag(options)
                                             : nullptr;
}

/* Return a flag that moves the floor, or nullptr. */
static const char *floor_flag(const struct options *options)
{
    return options->floor_namespace_count > 0 ? "floor-ns"
           : options->floor_net_given         ? "floor-net"
           : options->floor_ipv4 != 0         ? "floor-address"
                                              : nullptr;
}

bool options_bench_starts_nodes(const struct options *options)
{
    return options->target == nullptr && process_flag(options) != nullptr;
}

/* Return the last of these flags that was given, or else `otherwise`. */
static const char *
find_given(const struct options *options, const char *const *flags, const char *otherwise)
{
    for (; *flags != nullptr; flags++) {
        otherwise = options_has(options, *flags) ? *flags : otherwise;
    }
    return otherwise;
}

static int check_target(const struct options *options, struct fault *fault)
{
    static const char *const of_thole[] = {"log-size",  "retention", "net",
                                           "slow-disk", "groups",    nullptr};
    const struct flags *flags = &options->flags;
    const char *name = find_given(options, of_thole, reader_flag(options));
    if (name != nullptr) {
        return flags_refuse(flags, name, "target", fault,
                            "--%s is for thole, not for another --target: leave it out", name);
    }
    if (options->size_bytes > RECORD_BYTES_MAX) {
        return flags_refuse(flags, "size", "target", fault,
                            "--size: another --target gets records of at most %u bytes",
                            RECORD_BYTES_MAX);
    }
    uint32_t outstanding = options_load(options).outstanding_max;
    uint32_t outstanding_max = floor_outstanding_max(outstanding, options->size_bytes);
    name = options->closed ? "clients" : "outstanding";
    if (outstanding > outstanding_max && options_has(options, name)) {
        return flags_refuse(flags, name, "size", fault,
                            "--%s: another --target gets at most %u records of %u bytes at once: "
                            "give fewer, or a smaller --size",
                            name, outstanding_max, options->size_bytes);
    }
    if (options->eal.count > 0) {
        return flags_refuse(flags, "target", nullptr, fault,
                            "arguments after `--` are for DPDK, which another --target "
                            "does not use: leave them out");
    }
    return 0;
}

/* Check the flags that say where the servers run. */
static int check_place(const struct options *options, struct fault *fault)
{
    static const char *const of_new_nodes[] = {"nodes",     "durability", "log-size",
                                               "retention", "dir",        nullptr};
    const struct flags *flags = &options->flags;
    const char *configured = find_given(options, of_new_nodes, nullptr);
    const char *starts = process_flag(options);
    bool is_running = options->config_path != nullptr;
    if (is_running && options->local != 0) {
        return flags_refuse(flags, "config", "local", fault,
                            "-c measures a running cluster, and --local one in this "
                            "process: give one of them");
    }
    if (is_running && starts != nullptr) {
        return flags_refuse(
            flags, "config", starts, fault,
            "-c measures a running cluster, and --%s starts a new one: give one of them", starts);
    }
    if (options->local != 0 && starts != nullptr) {
        return flags_refuse(flags, "local", starts, fault,
                            "--local runs replicas in this process, and --%s needs processes of "
                            "their own: give --nodes %u instead",
                            starts, options->local);
    }
    if (is_running && configured != nullptr) {
        return flags_refuse(flags, configured, "config", fault,
                            "--%s: with -c the configuration decides this", configured);
    }
    if (floor_addresses_are_given(&options->floor_servers) &&
        (!is_running || floor_flag(options) != nullptr)) {
        return flags_refuse(
            flags, "floor-servers", floor_flag(options), fault,
            "--floor-servers needs -c, and replaces --floor-ns, --floor-net and --floor-address");
    }
    if (starts != nullptr && floor_flag(options) != nullptr) {
        return flags_refuse(
            flags, floor_flag(options), starts, fault,
            "--%s is for -c, and --%s starts servers on 127.0.0.1: give one of them",
            floor_flag(options), starts);
    }
    if (options->slow_disk != nullptr && (is_running || starts != nullptr)) {
        return flags_refuse(flags, "slow-disk", is_running ? "config" : starts, fault,
                            "--slow-disk needs replicas in this process: start nodes with `thole "
                            "start --slow-disk`, and measure them with -c alone");
    }
    if (options->force && !is_running) {
        return flags_refuse(flags, "force", nullptr, fault,
                            "--force is for the log of a running cluster: give -c FILE too");
    }
    if (options->own_ipv4 != 0 && !is_running) {
        return flags_refuse(flags, "address", nullptr, fault,
                            "--address is for the port of a generator: give -c FILE and --net too");
    }
    if (options->slow_disk != nullptr && options->memory) {
        return flags_refuse(flags, "slow-disk", "durability", fault,
                            "--slow-disk: --durability memory uses no disk: give one of "
                            "them");
    }
    return 0;
}

static int check_groups(const struct options *options, struct fault *fault)
{
    const struct flags *flags = &options->flags;
    if (options->group_given && options->config_path == nullptr) {
        return flags_refuse(flags, "group", nullptr, fault,
                            "--group chooses a group of a running cluster: give -c FILE too, or "
                            "--groups N for new groups");
    }
    if (options->generator.count > 1 && reader_flag(options) != nullptr) {
        return flags_refuse(flags, "generator", reader_flag(options), fault,
                            "--%s follows the records of one generator: give one of them",
                            reader_flag(options));
    }
    if (options->group_given && options->groups > 0) {
        return flags_refuse(flags, "group", "groups", fault,
                            "--group measures one group, and --groups several: give one of them");
    }
    return options->groups > 0 ? options_check_cpus(&options->cpus, options->groups, fault) : 0;
}

static int check_writers(const struct options *options, struct fault *fault)
{
    const struct flags *flags = &options->flags;
    const char *limit = options->closed ? "clients" : "outstanding";
    struct nic_spec spec;
    if (options_load(options).outstanding_max < options->writers) {
        return flags_refuse(flags, "writers", limit, fault,
                            "--%s counts the records of all %u writers together: give at least as "
                            "many, or leave it out",
                            limit, options->writers);
    }
    if (options->target == nullptr && options->size_bytes < RECORD_PAYLOAD_NUMBERED_BYTES) {
        return flags_refuse(flags, "writers", "size", fault,
                            "--writers: each record names its writer, so that it can be verified: "
                            "give a --size of %u or more",
                            RECORD_PAYLOAD_NUMBERED_BYTES);
    }
    bool is_udp = options->net_given == nullptr ||
                  (nic_spec_parse(options->net_given, &spec) && spec.kind == NIC_UDP);
    if (options->config_path == nullptr && (!is_udp || options->eal.count > 0)) {
        return flags_refuse(
            flags, "writers", "net", fault,
            "--writers on a DPDK port needs running nodes: start them and give -c, or leave out "
            "--net and arguments for DPDK");
    }
    return options_check_writer_count(options, options->groups, fault);
}

/* Return a window that does not limit an open loop. thole's writers have windows of their own, so
 * more records would only wait in the library. Nothing like that is known of another system. */
static uint32_t open_loop_outstanding(const struct options *options)
{
    uint32_t count_max = options->target != nullptr
                             ? floor_outstanding_max(LOAD_OUTSTANDING_MAX, options->size_bytes)
                             : options->writers * options_saturating_outstanding(options);
    double due_count = (double)options->rate_per_s * (double)options->duration_ns / 1e9;
    uint32_t count = options->outstanding;
    while (2 * count <= count_max && 2 * count <= LOAD_OUTSTANDING_MAX && count < due_count) {
        count *= 2;
    }
    return count;
}

int options_bench_apply(struct options *options, struct fault *fault)
{
    const struct flags *flags = &options->flags;
    if (options_apply(options, fault) != 0 ||
        (options->target != nullptr && check_target(options, fault) != 0) ||
        check_place(options, fault) != 0 || check_groups(options, fault) != 0 ||
        (options->writers > 1 && check_writers(options, fault) != 0) ||
        generator_check(options, fault) != 0) {
        return fault_errno(fault);
    }
    if (options_has(options, "clients") && !options->closed) {
        return flags_refuse(flags, "clients", nullptr, fault, "--clients needs --closed");
    }
    if (options->local != 0 && options_has(options, "nodes") && options->nodes != options->local) {
        return flags_refuse(flags, "local", "nodes", fault,
                            "--local %u and --nodes %u mean the same: give one of them",
                            options->local, options->nodes);
    }
    if (!options_load(options).closed && !options_has(options, "outstanding") &&
        options->size_bytes <= RECORD_BYTES_MAX) {
        options->outstanding = open_loop_outstanding(options);
    }
    options->nodes = options->local != 0 ? options->local : options->nodes;
    return 0;
}

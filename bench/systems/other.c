/* other.c: `bench run --target` for a system other than thole.
 *
 *     start | the phases of bench/run/run.h | proof of durability | count | stop
 *
 * The servers start before this thread becomes the client, so that they inherit neither its CPU nor
 * its short time slices.
 */
#define _GNU_SOURCE /* CPU sets. */
#include "bench/systems/systems.h"

#include "bench/ports/ports.h"
#include "bench/processes/run_folder.h"
#include "bench/targets/proof.h"
#include "bench/targets/tcp_meter.h"
#include "engine/base/text/ascii.h"
#include "engine/config/config.h"
#include "engine/node/polling_thread.h"

#include <netinet/in.h>
#include <sched.h>
#include <string.h>
#include <strings.h>

struct target_kind {
    const char *name;
    target_open *open;
    const char *client; /* For the result. */
    bool may_lose;      /* As in struct target_sender. */
};

struct other {
    const struct target_kind *kind;
    const char *argument; /* What follows the colon in --target; nullptr: no colon. */
    struct run_folder folder;
    struct ports ports; /* One, to the floor. */
    struct target_sender sender;
    struct tcp_sample before; /* The measured load, as the next. */
    struct tcp_sample after;
};

/* ---- The system of --target. ---- */

#define KNOWN_SYSTEMS "thole, etcd, redis, libraft, nats, valkey, or exec:COMMAND"

static const struct target_kind kinds[] = {
    {"etcd", target_open_etcd, "own process, tcp"},
    {"redis", target_open_redis, "own process, tcp"},
    {"valkey", target_open_redis, "own process, tcp"},
    {"libraft", target_open_libraft, "own process, tcp"},
    {"nats", target_open_nats, "own process, tcp", .may_lose = true},
    {"exec", target_open_exec, "own process, pipes", .may_lose = true},
};

static const struct target_kind *find_kind(const char *text, size_t bytes)
{
    char typed[TARGET_TEXT_BYTES];
    char name[TARGET_TEXT_BYTES];
    (void)snprintf(typed, sizeof(typed), "%.*s", (int)bytes, text);
    if (!ascii_text(typed, name, sizeof(name))) {
        return nullptr;
    }
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (strcasecmp(name, kinds[i].name) == 0) {
            return &kinds[i];
        }
    }
    return nullptr;
}

static int choose_target(struct run *run, struct fault *fault)
{
    struct other *own = run->state;
    const char *text = run->options.target;
    size_t name_bytes = strcspn(text, ":");
    own->kind = find_kind(text, name_bytes);
    own->argument = text[name_bytes] == ':' ? text + name_bytes + 1 : nullptr;
    if (own->kind == nullptr) {
        return fault_set(fault, FAULT_USAGE, "--target: `%.64s` is unknown; give " KNOWN_SYSTEMS,
                         text);
    }
    if (own->argument != nullptr && own->kind->open != target_open_exec) {
        own->argument += strspn(own->argument, " \t");
        if (own->argument[0] == '\0') {
            return fault_set(fault, FAULT_USAGE,
                             "--target: nothing follows the colon in `%.64s`: give `%s` alone",
                             text, own->kind->name);
        }
    }
    return 0;
}

/* ---- Around each load. ---- */

static void before_load(struct run *run, bool measured)
{
    struct other *own = run->state;
    if (measured) {
        own->sender.servers.suspended = 0;
        tcp_meter_sample(&own->before, own->sender.target);
    }
}

static int after_load(struct run *run, bool measured, struct fault *fault)
{
    struct other *own = run->state;
    if (measured) {
        tcp_meter_sample(&own->after, own->sender.target);
    }
    return servers_check_last(&own->sender.servers, fault);
}

static uint32_t write_pages(struct run *run)
{
    return (run->options.size_bytes + PAGE_BYTES - 1) / PAGE_BYTES;
}

/* ---- Opening. ---- */

/* The servers and the floor inherit the CPUs of --cpu but the last, which is the client's. */
static int choose_server_cpus(const struct options *options, struct fault *fault)
{
    cpu_set_t cpus;
    CPU_ZERO(&cpus);
    for (uint32_t i = 0; i + 1 < options->cpus.count; i++) {
        CPU_SET((size_t)options->cpus.list[i], &cpus);
    }
    if (options->cpus.count > 1 && sched_setaffinity(0, sizeof(cpus), &cpus) != 0) {
        return fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot run on CPU %d: it does not exist or is not allowed to this process; "
            "choose another with --cpu",
            options->cpus.list[0]);
    }
    return 0;
}

static int open_target(struct run *run, struct fault *fault)
{
    struct other *own = run->state;
    const struct options *options = &run->options;
    own->sender.payload_seed = run->payload_seed;
    own->sender.may_lose = own->kind->may_lose;
    own->sender.config = (struct target_config){
        .folder = own->folder.path,
        .system = own->kind->name,
        .argument = own->argument,
        .node_count = options->nodes,
        .record_bytes = options->size_bytes,
        .outstanding_max = options_load(options).outstanding_max,
        .writer_count = options->writers,
        .storage = options->memory  ? TARGET_MEMORY
                   : options->early ? TARGET_EARLY
                                    : TARGET_DURABLE,
        .interrupted = run->interrupted,
    };
    if (options->writers > 1) {
        port_set_raise_descriptor_limit();
    }
    if (choose_server_cpus(options, fault) != 0 ||
        target_sender_open(&own->sender, own->kind->open, &run->sender, fault) != 0) {
        return fault_errno(fault);
    }
    const struct servers *servers = &own->sender.servers;
    if (options_has(options, "nodes") && servers->count != options->nodes) {
        return fault_set(fault, FAULT_FAILED,
                         "--nodes is %u, but the number of servers of %.64s is %u", options->nodes,
                         servers->system, servers->count);
    }
    return 0;
}

/* The floor is that of a running cluster, with one process for each server and UDP over loopback.
 * So it is the same for every system. */
static int open_floor(struct run *run, struct nic_address *leader, struct fault *fault)
{
    struct other *own = run->state;
    struct floor_run *floor = &run->floor;
    struct nic_address address = {IP_V4(INADDR_LOOPBACK),
                                  1}; /* The kernel chooses the real ports. */
    struct floor_nodes_config nodes = {
        .floor = {.node_count = own->sender.target->server_count,
                  .durable = own->sender.config.storage == TARGET_DURABLE},
        .loop = {.idle = run->placement.idle, .common_cpu = run->placement.common_cpu}};
    for (uint32_t i = 0; i < nodes.floor.node_count; i++) {
        nodes.floor.ids[i] = (uint8_t)(i + 1);
        nodes.floor.addresses[i] = address;
        nodes.nodes[i].folder = own->folder.path;
        nodes.nodes[i].cpu = -1;
    }
    if (run->options.no_floor) {
        floor_run_give_up(floor, "not asked for");
    } else {
        floor_run_fork(floor, nodes);
    }
    *leader = floor_run_exists(floor) ? floor->servers.addresses[0] : address;
    struct ports_one port = {.peers = leader,
                             .peer_count = 1,
                             .frame_bytes_min = WIRE_HEAD_BYTES_MAX + FRAGMENT_BYTES_MIN};
    return ports_open_one(&own->ports, &port, fault);
}

static int open_client(struct run *run, struct fault *fault)
{
    struct other *own = run->state;
    const struct options *options = &run->options;
    bool pins = options->cpus.count > 0;
    run->placement.common_cpu =
        pins ? -1 : polling_thread_common_cpu(run->result.machine.device.interrupt_cpu);
    run->placement.beside_nodes = true;
    static struct config floor = {.node_count = 1}; /* Where the writers' sockets send to. */
    if (open_floor(run, &floor.nodes[0].address, fault) != 0 ||
        run_open_client(run, own->ports.nics[0], fault) != 0 ||
        port_set_grow(&run->ports, options->writers, options->idle == IDLE_BLOCK, &floor, fault) !=
            0) {
        return fault_errno(fault);
    }
    if (options->verbose) {
        fprintf(stderr, "client:\n");
        mem_print(&run->mem, stderr);
    }
    cost_meter_init(&run->meter, own->sender.target->servers, own->sender.target->server_count,
                    own->folder.path);
    return 0;
}

/* ---- The result. ---- */

static int count_records(struct run *run, struct fault *fault)
{
    struct other *own = run->state;
    struct result_count count = {.acked = own->sender.acked, .sent = own->sender.sent};
    if (*run->interrupted != 0) {
        return 0;
    }
    if (own->sender.target->ops->count(own->sender.target, &count.held, fault) != 0) {
        return fault_errno(fault);
    }
    if (count.held != TARGET_COUNT_UNKNOWN) {
        result_verify_count(&run->result, count);
    }
    return servers_check(&own->sender.servers, fault);
}

static void fill_config(const struct run *run, struct result_config *config)
{
    struct other *own = run->state;
    const struct target *facts = own->sender.target;
    config->target = own->sender.servers.system;
    config->target_version = facts->version[0] != '\0' ? facts->version : nullptr;
    config->target_settings = facts->settings[0] != '\0' ? facts->settings : nullptr;
    config->nodes = facts->server_count;
    config->is_local = own->kind->open != target_open_exec;
    config->net = config->is_local ? "tcp" : nullptr;
    config->mtu = config->net != nullptr ? ports_loopback_mtu() : 0;
    config->client = own->kind->client;
}

static void describe(struct run *run)
{
    struct other *own = run->state;
    struct result *result = &run->result;
    struct fault fault = {0};
    result->cost = cost_meter_result(&run->meter, 0);
    result->cost.wire_bytes = tcp_meter_growth(&own->before, &own->after);
    fill_config(run, &result->config);
    if (own->sender.servers.suspended != 0) { /* Before the proof, which stops the servers too. */
        result_invalid(result,
                       "a follower (pid %ld) did not take part in the whole load: it was suspended",
                       (long)own->sender.servers.suspended);
    }
    (void)snprintf(result->durability_text, RESULT_TEXT_BYTES,
                   "not proved, because the run failed");
    if (result->failure.code == 0 &&
        (proof_run(&own->sender, result, &fault) != 0 || count_records(run, &fault) != 0)) {
        result_fail(result, &fault);
    }
}

static int start(struct groups *groups, struct fault *fault)
{
    if (groups_open(groups, 1, fault) != 0) {
        return fault_errno(fault);
    }
    struct run *run = groups->list;
    struct other *own = run->state;
    if (choose_target(run, fault) != 0 ||
        run_folder_open(&own->folder, run->options.folder, fault) != 0) {
        return fault_errno(fault);
    }
    result_machine(&run->result.machine, own->folder.path);
    return open_target(run, fault);
}

static void close_target(struct run *run)
{
    struct other *own = run->state;
    if (own->sender.target != nullptr) {
        own->sender.target->ops->close(own->sender.target);
    }
    run_folder_close(&own->folder);
    json_decref(run->result.durability_proof);
    ports_close(&own->ports);
}

const struct system system_other = {
    .state_bytes = sizeof(struct other),
    .start = start,
    .open = open_client,
    .before_load = before_load,
    .after_load = after_load,
    .write_pages = write_pages,
    .describe = describe,
    .close = close_target,
};

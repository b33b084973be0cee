/* other.c: `bench run --target` for a system other than thole.
 *
 *     start | the phases of bench/run/phases.h | proof of durability | count | stop
 *
 * The servers start before this thread becomes the client, so that they inherit neither its CPU nor
 * its short time slices.
 */
#define _GNU_SOURCE /* CPU sets. */
#include "bench/options/options_bench.h"

#include "bench/ports/ports.h"
#include "bench/processes/run_folder.h"
#include "bench/run/phases.h"
#include "bench/targets/proof.h"
#include "bench/targets/tcp_meter.h"
#include "engine/base/text/ascii.h"
#include "engine/config/config.h"
#include "engine/node/polling_thread.h"
#include "engine/tools/common/command.h"

#include <sched.h>
#include <string.h>
#include <strings.h>

/* The port only completes the address: the kernel chooses those of the floor. */
#define LOOPBACK "127.0.0.1:1"

struct system_run {
    const struct options *options;
    const volatile sig_atomic_t *interrupted;
    const struct target_kind *kind;
    const char *argument; /* What follows the colon in --target; NULL: no colon. */
    struct run_folder folder;
    struct target *target; /* NULL: not open. */
    struct target facts;   /* A copy of it, which the result needs after the servers have ended. */
    struct servers servers;
    struct ports ports; /* One, to the floor. */
    struct phases phases;
    struct target_sender sender;
    struct tcp_meter wire;
    struct result result;
};

/* ---- The system of --target. ---- */

#define KNOWN_SYSTEMS "thole, etcd, redis, libraft, or exec:COMMAND"

static const struct target_kind *const kinds[] = {&target_etcd, &target_redis, &target_libraft,
                                                  &target_exec};

static const struct target_kind *find_kind(const char *text, size_t bytes)
{
    char typed[TARGET_TEXT_BYTES];
    char name[TARGET_TEXT_BYTES];
    (void)snprintf(typed, sizeof(typed), "%.*s", (int)bytes, text);
    if (!ascii_text(typed, name, sizeof(name))) {
        return NULL;
    }
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (strcasecmp(name, kinds[i]->name) == 0) {
            return kinds[i];
        }
    }
    return NULL;
}

static int choose_target(struct system_run *run, struct fault *fault)
{
    const char *text = run->options->target;
    size_t name_bytes = strcspn(text, ":");
    run->kind = find_kind(text, name_bytes);
    run->argument = text[name_bytes] == ':' ? text + name_bytes + 1 : NULL;
    if (run->kind == NULL) {
        return fault_set(fault, FAULT_USAGE, "--target: `%.64s` is unknown; give " KNOWN_SYSTEMS,
                         text);
    }
    if (run->argument != NULL && run->kind != &target_exec) {
        run->argument += strspn(run->argument, " \t");
        if (run->argument[0] == '\0') {
            return fault_set(fault, FAULT_USAGE,
                             "--target: nothing follows the colon in `%.64s`: give `%s` alone",
                             text, run->kind->name);
        }
    }
    return 0;
}

/* ---- Around each load. ---- */

static void before_load(void *context, uint64_t length_ns, bool measured)
{
    struct system_run *run = context;
    (void)length_ns;
    if (measured) {
        tcp_meter_resume(&run->wire, run->target);
    }
}

static int after_load(void *context, bool measured, struct fault *fault)
{
    struct system_run *run = context;
    if (measured) {
        tcp_meter_stop(&run->wire, run->target);
    }
    return servers_check(&run->servers, fault);
}

static uint32_t write_pages(void *context)
{
    const struct system_run *run = context;
    uint32_t pages = (run->options->size_bytes + PAGE_BYTES - 1) / PAGE_BYTES;
    return pages > 0 ? pages : 1;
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

static int open_target(struct system_run *run, struct fault *fault)
{
    const struct options *options = run->options;
    const struct target_kind *kind = run->kind;
    struct target *target = NULL;
    struct target_config config = {
        .folder = run->folder.path,
        .argument = run->argument,
        .node_count = options->nodes,
        .record_bytes = options->size_bytes,
        .outstanding_max = options_load(options).outstanding_max,
        .durable = !options->memory,
        .interrupted = run->interrupted,
    };
    if (choose_server_cpus(options, fault) != 0 || kind->open(&target, &config, fault) != 0) {
        return fault->code;
    }
    run->target = target;
    run->facts = *target;
    const char *name = run->facts.name[0] != '\0' ? run->facts.name : kind->name;
    servers_init(&run->servers, target, name);
    if (options_has(options, "nodes") && target->server_count != options->nodes) {
        return fault_set(fault, FAULT_FAILED,
                         "--nodes is %u, but the number of servers of %.64s is %u", options->nodes,
                         name, target->server_count);
    }
    return 0;
}

/* The floor is that of a running cluster, with one process for each server and UDP over loopback.
 * So it is the same for every system. */
static int
open_floor(struct system_run *run, const struct driver_config *driver, struct fault *fault)
{
    struct floor_run *floor = &run->phases.floor;
    struct nic_address address;
    bool parsed = config_parse_address(LOOPBACK, &address);
    ASSERT(parsed);
    struct floor_nodes_config nodes = {.node_count = run->target->server_count,
                                       .durable = !run->options->memory,
                                       .idle = driver->idle,
                                       .common_cpu = driver->common_cpu};
    for (uint32_t i = 0; i < nodes.node_count; i++) {
        nodes.nodes[i].id = (uint8_t)(i + 1);
        nodes.nodes[i].address = address;
        nodes.nodes[i].folder = run->folder.path;
        nodes.nodes[i].cpu = -1;
    }
    if (run->options->no_floor) {
        floor_run_give_up(floor, "not asked for");
    } else {
        floor_run_fork(floor, &nodes, 0);
    }
    address = floor_run_exists(floor) ? floor->servers.addresses[0] : address;
    struct ports_one port = {.peers = &address,
                             .peer_count = 1,
                             .frame_bytes_min = WIRE_HEAD_BYTES_MAX + FRAGMENT_BYTES_MIN};
    return ports_open_one(&run->ports, &port, fault) != 0 ? (int)fault->code : 0;
}

static int open_client(struct system_run *run, struct fault *fault)
{
    const struct options *options = run->options;
    int interrupt_cpu = run->result.machine.device.interrupt_cpu;
    bool pins = options->cpus.count > 0;
    struct phases_config phases = {
        .driver = {.idle = options->idle,
                   .cpu = options_client_cpu(&options->cpus),
                   .common_cpu = pins ? -1 : polling_thread_common_cpu(interrupt_cpu),
                   .beside_nodes = true,
                   .interrupted = run->interrupted},
        .load = options_load(options),
        .warmup_ns = options->warmup_ns,
        .record_bytes = options->size_bytes,
    };
    if (open_floor(run, &phases.driver, fault) != 0) {
        return fault->code;
    }
    phases.nic = run->ports.nics[0];
    if (phases_open(&run->phases, &phases, fault) != 0) {
        return fault->code;
    }
    if (options->verbose) {
        fprintf(stderr, "client:\n");
        mem_print(&run->phases.mem, stderr);
    }
    run->sender.kind = run->kind;
    run->sender.target = run->target;
    run->sender.servers = &run->servers;
    run->sender.payload_seed = options->seed;
    run->sender.record_bytes = options->size_bytes;
    run->sender.interrupted = run->interrupted;
    return 0;
}

/* ---- The phases. ---- */

static int measure(struct system_run *run, struct fault *fault)
{
    struct phases_system system = {.context = run,
                                   .sender = target_sender_for_load(&run->sender),
                                   .before_load = before_load,
                                   .after_load = after_load,
                                   .write_pages = write_pages};
    cost_meter_init(&run->phases.meter, run->target->servers, run->target->server_count,
                    run->folder.path);
    if (phases_run(&run->phases, &system, 0, fault) != 0) {
        return fault->code;
    }
    phases_result(&run->phases, &run->result);
    run->result.cost = cost_meter_result(&run->phases.meter, 0);
    run->result.cost.wire_bytes = tcp_meter_result(&run->wire);
    return 0;
}

static int prove_durability(struct system_run *run, struct fault *fault)
{
    struct proof proof;
    struct proof_config config = {.folder = run->folder.path,
                                  .device = &run->result.machine.device,
                                  .durable = !run->options->memory};
    if (proof_run(&proof, &run->sender, &config, fault) != 0) {
        return fault->code;
    }
    proof_result(&proof, &run->result);
    return 0;
}

static int count_records(struct system_run *run, struct fault *fault)
{
    const struct target_kind *kind = run->kind;
    struct result_count count = {.acked = run->sender.acked, .sent = run->sender.sent};
    if (kind->count == NULL || *run->interrupted != 0) {
        return 0;
    }
    if (kind->count(run->target, &count.held, fault) != 0) {
        return fault->code;
    }
    if (count.held != TARGET_COUNT_UNKNOWN) {
        result_verify_count(&run->result, count);
    }
    return servers_check(&run->servers, fault);
}

static void fill_config(const struct system_run *run, struct result_config *config)
{
    const struct target *facts = &run->facts;
    config->target = run->servers.system;
    config->target_version = facts->version[0] != '\0' ? facts->version : NULL;
    config->target_settings = facts->settings[0] != '\0' ? facts->settings : NULL;
    config->nodes = facts->server_count;
    config->net = run->kind == &target_exec ? NULL : "tcp";
    config->mtu = config->net != NULL ? ports_loopback_mtu() : 0;
    config->client = run->kind == &target_exec ? "own process, pipes" : "own process, tcp";
}

static int execute(struct system_run *run, struct fault *fault)
{
    if (run_folder_open(&run->folder, run->options->folder, fault) != 0) {
        return fault->code;
    }
    result_machine(&run->result.machine, run->folder.path);
    if (open_target(run, fault) != 0 || open_client(run, fault) != 0 || measure(run, fault) != 0 ||
        prove_durability(run, fault) != 0 || count_records(run, fault) != 0) {
        return fault->code;
    }
    fill_config(run, &run->result.config);
    return 0;
}

static void do_nothing(int signal_number)
{
    (void)signal_number;
}

int target_run(const struct options *options)
{
    static struct system_run run; /* Too large for the stack. */
    struct fault fault = {0};
    run.options = options;
    if (choose_target(&run, &fault) != 0) {
        return command_fail(&fault);
    }
    run.interrupted = options_catch_interrupts();
    /* A write to a server that has ended must fail, and not end this process. */
    struct sigaction survive = {.sa_handler = do_nothing, .sa_flags = SA_RESTART};
    struct sigaction before;
    (void)sigaction(SIGPIPE, &survive, &before);
    int code = execute(&run, &fault);
    /* First, because the floor's processes keep the target's connections open. */
    floor_run_close(&run.phases.floor);
    if (run.target != NULL) {
        run.kind->close(run.target);
    }
    run_folder_close(&run.folder);
    (void)sigaction(SIGPIPE, &before, NULL);
    code = code == 0 ? options_print(options, "bench run", &run.result) : command_fail(&fault);
    json_decref(run.result.durability_proof);
    phases_close(&run.phases);
    ports_close(&run.ports);
    return code;
}

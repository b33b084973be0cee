/* running.c: one benchmark run against the running nodes of a cluster.
 *
 * This process is the client, and sends over a kernel socket or a DPDK port. It can neither stop
 * the nodes nor read their memory: it queries their status, measures the floor in processes of its
 * own (bench/floor/floor_nodes.h), and verifies the records as bench/verify/verify_logs.h says.
 */
#define _GNU_SOURCE /* CPU sets. */
#include "bench/options/options.h"

#include "bench/run/groups.h"
#include "bench/run/phases.h"
#include "bench/systems/client_sender.h"
#include "bench/systems/cost_cluster.h"
#include "engine/base/clock.h"
#include "engine/node/polling_thread.h"
#include "engine/tools/cluster/cluster.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/command_net.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/groups.h"

#include <errno.h>
#include <inttypes.h>
#include <sched.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define GENERATOR_UDP_PORT 7000u /* Of group 0 on a DPDK port. */

struct run_cluster {
    const struct options *options;
    struct result *result;
    struct config cluster; /* Of one group. */
    struct phases_system system;
    int common_cpu; /* idle_share_cpu(); -1: none. */
    const volatile sig_atomic_t *interrupted;
    uint64_t payload_seed;
    struct phases phases;
    struct client_sender sender;
    struct ports ports;        /* One. */
    struct verifier *verifier; /* NULL: the logs are in memory. */
    struct readers *readers;   /* NULL: there are none. */
    struct cost_cluster cost;
    char client_text[RESULT_TEXT_BYTES];
    uint8_t leader; /* At the start. */
    uint64_t term;  /* Of that leader. */

    /* Once the verifier is open, its thread uses the rest. */
    struct cluster_view nodes;
    bool query_is_open;
    raft_set slowed; /* Nodes that reported a disk slowed on request. */
    raft_set posix;  /* Nodes that reported a disk without io_uring. */
    bool durable;    /* No node has said otherwise. */
};

static void note_disks(struct run_cluster *run, const struct node_answer answers[NODES_MAX])
{
    const struct config *cluster = &run->cluster;
    run->slowed |= health_slowed(cluster, answers);
    run->posix |= health_posix(cluster, answers);
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        run->durable = run->durable && (!answers[i].reachable || answers[i].status.durable);
    }
}

static void get_status(void *context, uint64_t timeout_ns, struct node_answer answers[NODES_MAX])
{
    struct run_cluster *run = context;
    run->nodes.status_timeout_ns = timeout_ns;
    cluster_look(&run->nodes, plan_listed);
    run->nodes.status_timeout_ns = ASK_TIMEOUT_NS;
    memcpy(answers, run->nodes.answers, run->cluster.node_count * sizeof answers[0]);
    note_disks(run, answers);
}

static bool may_begin(struct cluster_view *nodes, void *context)
{
    struct run_cluster *run = context;
    note_disks(run, nodes->answers);
    return nodes->health.available || *run->interrupted != 0;
}

/* Wait until a leader accepts appends. */
static int find_leader(struct run_cluster *run, struct fault *fault)
{
    const struct health *health = &run->nodes.health;
    cluster_wait_healthy(
        &run->nodes,
        &(struct health_wait){.timeout_ns = SENDER_PATIENCE_NS, .ends = may_begin, .context = run});
    if (run->nodes.denied.code != 0) {
        *fault = run->nodes.denied;
        return fault->code;
    }
    if (!health->available && *run->interrupted == 0) {
        char line[HEALTH_LINE_BYTES];
        return fault_set(fault, FAULT_UNAVAILABLE, "no node takes appends: %s",
                         health_line(health, line));
    }
    run->term = health->term;
    run->leader = health->available ? health->leader : run->cluster.nodes[0].id;
    return 0;
}

/* ---- The floor. ---- */

/* Whether a process here can do what this node does in the floor. `fault` says why not. */
static bool can_stand_in(const struct run_cluster *run, uint32_t number, struct fault *fault)
{
    const struct options *options = run->options;
    const struct config_node *node = &run->cluster.nodes[number];
    struct stat status;
    if (options->floor_namespaces[number] == NULL && !ports_address_is_local(node->address)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "node %u is on another machine (--floor-servers), or in another network "
                  "namespace (--floor-ns)",
                  node->id);
        return false;
    }
    if (!options->floor_net_given && strcmp(node->spec, "udp") != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "node %u has the port `%s`: its floor needs one of the same kind "
                  "(--floor-servers or --floor-net)",
                  node->id, node->spec);
        return false;
    }
    if (run->cluster.durability != CONFIG_MEMORY &&
        (stat(node->data, &status) != 0 || !S_ISDIR(status.st_mode))) {
        fault_set(fault, FAULT_ENVIRONMENT, "the data of node %u is no folder here", node->id);
        return false;
    }
    return true;
}

/* Start one process for each node. */
static void fork_floor(struct run_cluster *run)
{
    const struct options *options = run->options;
    const struct config *cluster = &run->cluster;
    struct floor_nodes_config floor = {.cluster = cluster->cluster,
                                       .node_count = cluster->node_count,
                                       .net = options->floor_net_given ? &options->floor_net : NULL,
                                       .durable = cluster->durability == CONFIG_DSYNC,
                                       .idle = options->idle,
                                       .common_cpu = run->common_cpu};
    struct fault fault = {0};
    uint32_t leader = 0;
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        const struct config_node *node = &cluster->nodes[i];
        if (!can_stand_in(run, i, &fault)) {
            floor_run_give_up(&run->phases.floor, fault.text);
            return;
        }
        leader = node->id == run->leader ? i : leader;
        floor.nodes[i].id = node->id;
        floor.nodes[i].address = node->address;
        if (options->floor_net_given && options->floor_net.kind != NIC_UDP) {
            floor.nodes[i].address.ipv4 = options->floor_ipv4 + i;
        }
        floor.nodes[i].namespace = options->floor_namespaces[i];
        floor.nodes[i].folder = node->data;
        floor.nodes[i].cpu = options->cpus.count > 1 ? options->cpus.list[i] : -1;
    }
    floor_run_fork(&run->phases.floor, &floor, leader);
}

static bool wants_own_floor(const struct options *options)
{
    return !options->no_floor && !floor_addresses_are_given(&options->floor_servers);
}

static int start_floor(struct run_cluster *run, struct fault *fault)
{
    const struct options *options = run->options;
    if (options->no_floor) {
        floor_run_give_up(&run->phases.floor, "not asked for");
    } else if (floor_addresses_are_given(&options->floor_servers)) {
        return floor_run_use_servers(&run->phases.floor, &options->floor_servers,
                                     options->config_path, run->leader, fault);
    } else {
        fork_floor(run);
    }
    return 0;
}

/* ---- Around each load. ---- */

static void before_load(void *context, uint64_t length_ns, bool measured)
{
    struct run_cluster *run = context;
    if (measured) {
        run->sender.has_commit = false;
        cost_cluster_resume(&run->cost);
    }
    if (run->verifier != NULL) {
        verifier_watch(run->verifier, length_ns);
    }
    if (measured && run->readers != NULL) {
        readers_measure(run->readers, &run->phases.load);
    }
}

static int after_load(void *context, bool measured, struct fault *fault)
{
    struct run_cluster *run = context;
    const struct load_counts *counts = &run->phases.load.counts;
    if (measured && counts->acked == 0 && counts->unanswered > 0 && *run->interrupted == 0) {
        return fault_set(fault, FAULT_UNAVAILABLE,
                         "node %u leads, but none of %" PRIu64 " records was answered", run->leader,
                         counts->unanswered);
    }
    if (run->readers != NULL && readers_settle(run->readers, fault) != 0) {
        return fault->code;
    }
    if (measured) {
        cost_cluster_stop(&run->cost);
    }
    if (run->verifier != NULL) {
        verifier_read_all(run->verifier);
    }
    return 0;
}

static uint32_t write_pages(void *context)
{
    struct run_cluster *run = context;
    uint32_t pages = cost_cluster_write_pages(&run->cost, run->leader);
    if (pages == 0 && run->verifier != NULL) { /* An older node does not count its writes. */
        pages = verifier_write_pages(run->verifier);
    }
    return pages > 0 ? pages : 1;
}

/* ---- Opening. The other threads start before this one is pinned, to keep off its CPU. ---- */

static int open_verifier(struct run_cluster *run, struct fault *fault)
{
    const struct config *cluster = &run->cluster;
    struct verify_logs_config logs = {
        .verify = {.node_count = cluster->node_count,
                   .cluster = cluster->cluster,
                   .payload_seed = run->payload_seed,
                   .record_bytes = run->options->size_bytes,
                   .has_writers = run->options->writers > 1,
                   .shared = true},
        .retention_bytes = cluster->retention_bytes,
        .cluster = cluster,
        .leader = run->leader,
        .status = get_status,
        .context = run,
        .interrupted = run->interrupted,
    };
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        const struct config_node *node = &cluster->nodes[i];
        logs.nodes[i].id = node->id;
        if (!ports_address_is_local(node->address) || node->data[0] == '\0' ||
            !data_log_path(node->data, logs.nodes[i].path, PATH_MAX)) {
            logs.nodes[i].path[0] = '\0';
        }
    }
    return cluster->durability != CONFIG_MEMORY ? verifier_open(&run->verifier, &logs, fault) : 0;
}

static int open_readers(struct run_cluster *run, struct fault *fault)
{
    const struct options *options = run->options;
    if (options->tail_readers == 0 && !options->catch_up_reader) {
        return 0;
    }
    struct readers_config readers = {
        .cluster = &run->cluster,
        .leader = run->leader,
        .tail_count = options->tail_readers,
        .catch_up = options->catch_up_reader,
        .payload_seed = run->payload_seed,
        .record_bytes = options->size_bytes,
        .duration_ns = options->duration_ns,
        .interrupted = run->interrupted,
    };
    return readers_open(&run->readers, &readers, fault);
}

static int open_client(struct run_cluster *run, struct sender *sender, struct fault *fault)
{
    const struct options *options = run->options;
    struct client_sender_config client = {
        .ports = &run->phases.ports,
        .payload_seed = run->payload_seed,
        .record_bytes = options->size_bytes,
        .verifier = run->verifier,
        .readers = run->readers,
    };
    if (log_client_open_port(&run->ports, &run->cluster, &client.port, fault) != 0) {
        return fault->code;
    }
    struct phases_config phases = {
        .driver = {.idle = options->idle,
                   .cpu = options_client_cpu(&options->cpus),
                   .common_cpu = run->common_cpu,
                   .beside_nodes = ports_address_is_local(run->cluster.nodes[0].address),
                   .interrupted = run->interrupted},
        .load = options_load(options),
        .warmup_ns = options->warmup_ns,
        .record_bytes = options->size_bytes,
        .nic = run->ports.nics[0],
        .team = options->team,
        .group = options->group,
    };
    if (phases_open(&run->phases, &phases, fault) != 0 ||
        port_set_grow(&run->phases.ports, options->writers, &run->cluster, fault) != 0 ||
        cost_cluster_open(&run->cost, &run->cluster, &run->phases.ports, fault) != 0 ||
        client_sender_open(&run->sender, &client, &run->phases.load, sender, fault) != 0) {
        return fault->code;
    }
    client_sender_set_leader(&run->sender, run->leader);
    cost_meter_init(&run->phases.meter, NULL, 0, NULL);
    return 0;
}

static struct cost_leader lasting_leader(struct run_cluster *run)
{
    const struct health *health = &run->nodes.health;
    cluster_wait_healthy(&run->nodes, &(struct health_wait){.timeout_ns = 0});
    note_disks(run, run->nodes.answers);
    return (struct cost_leader){run->leader,
                                health->leader == run->leader && health->term == run->term};
}

static void fill_result(struct run_cluster *run, struct result *result)
{
    const struct config *cluster = &run->cluster;
    phases_result(&run->phases, result);
    result->cluster =
        (struct result_cluster){.id = cluster->cluster, .node_count = cluster->node_count};
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        result->cluster.addresses[i] = cluster->nodes[i].address;
    }
    if (run->verifier != NULL) {
        verifier_finish(run->verifier, result);
    }
    if (run->readers != NULL) {
        readers_finish(run->readers, result);
    }
    result->cost = cost_meter_result(&run->phases.meter, COST_NO_LEADER);
    cost_cluster_result(&run->cost, lasting_leader(run), result);
    if (!run->options->no_floor) {
        floor_run_describe(&run->phases.floor, result);
    }
    result->config.durable = cluster->durability == CONFIG_DSYNC && run->durable;
    result->cluster.path = run->options->config_path;
    result->config.nodes = cluster->node_count;
    result->config.net = cluster->nodes[0].spec;
    (void)snprintf(run->client_text, sizeof(run->client_text), "own process, %s",
                   nic_kind_name(run->ports.spec.kind));
    result->config.client = run->client_text;
    result->config.log_bytes = cluster->size_bytes;
    result->config.retention_bytes = cluster->retention_bytes;
    result->config.mtu = ports_mtu(&run->ports);
    result->config.frames = port_keys_mode(run->ports.keyed[0]);
    result->config.leader = run->leader;
    result->config.slowed = run->slowed;
    result->config.posix = run->posix;
}

static int open_run(void *context, struct fault *fault)
{
    struct run_cluster *run = context;
    run->system = (struct phases_system){.context = run,
                                         .before_load = before_load,
                                         .after_load = after_load,
                                         .write_pages = write_pages};
    if (open_verifier(run, fault) != 0 || open_readers(run, fault) != 0 ||
        open_client(run, &run->system.sender, fault) != 0) {
        return fault->code;
    }
    if (run->options->verbose) {
        (void)client_sender_print_memory(&run->sender, &run->phases.mem, stderr);
    }
    return 0;
}

static int measure(void *context, struct fault *fault)
{
    struct run_cluster *run = context;
    ports_enter_thread(&run->ports);
    if (phases_run(&run->phases, &run->system, 0, fault) != 0) {
        return fault->code;
    }
    fill_result(run, run->result);
    run->result->first_offset = run->sender.first_offset;
    groups_mark_shared(run->options, &run->result->cost);
    run->result->cost.disk_bytes.shared = false; /* The nodes count them for each group. */
    return 0;
}

static void close_run(void *context)
{
    struct run_cluster *run = context;
    readers_close(run->readers);
    verifier_close(run->verifier);
    cost_cluster_close(&run->cost);
    client_sender_close(&run->sender);
    phases_close(&run->phases);
    ports_close(&run->ports);
    if (run->query_is_open) {
        cluster_close(&run->nodes);
    }
}

/* ---- The command. ---- */

/* Check the flags that depend on the configuration. */
static int
check_options(const struct options *options, const struct config *cluster, struct fault *fault)
{
    if (options->cpus.count > 1 && options->cpus.count != cluster->node_count + 1) {
        return fault_set(
            fault, FAULT_USAGE,
            "--cpu: give one CPU, the client's, or one for the floor of each of the %u nodes "
            "and the client's last",
            cluster->node_count);
    }
    if (options->floor_namespace_count > 0 &&
        options->floor_namespace_count != cluster->node_count) {
        return fault_set(fault, FAULT_USAGE, "--floor-ns: give one path for each of the %u nodes",
                         cluster->node_count);
    }
    if (options->floor_net_given && options->floor_net.kind != NIC_UDP &&
        (options->floor_ipv4 == 0 || options->floor_namespace_count == 0)) {
        return fault_set(
            fault, FAULT_USAGE,
            "--floor-net: a port other than udp needs --floor-address, and --floor-ns with a "
            "network namespace for each node");
    }
    return 0;
}

/* Loops that spin on too few CPUs wait for the scheduler, also those of the floor. The figures do
 * not show that, so the user gets a warning. */
static void warn_if_crowded(const struct options *options, const struct config *cluster)
{
    cpu_set_t allowed;
    CPU_ZERO(&allowed);
    if (options->idle != IDLE_SPIN || sched_getaffinity(0, sizeof(allowed), &allowed) != 0) {
        return;
    }
    uint32_t sides = options->no_floor ? 1 : 2;
    uint32_t loops = (sides * cluster->node_count + 1) * options->groups;
    if (ports_address_is_local(cluster->nodes[0].address) &&
        loops > (uint32_t)CPU_COUNT(&allowed)) {
        fprintf(
            stderr,
            "%u spinning processes (nodes, floor and client) share %d CPUs, so the latencies are "
            "those of the scheduler: start the nodes and this run with --idle auto\n",
            loops, CPU_COUNT(&allowed));
    }
}

/* Return a data folder of the cluster on this machine, whose disk the result describes. */
static const char *local_folder(const struct config *cluster)
{
    struct stat status;
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        const struct config_node *node = &cluster->nodes[i];
        if (node->data[0] != '\0' && stat(node->data, &status) == 0 &&
            ports_address_is_local(node->address)) {
            return node->data;
        }
    }
    return ".";
}

/* Find the voters and the leader of one group. */
static int ask_nodes(struct run_cluster *run, const char *path, struct fault *fault)
{
    if (cluster_keep_voters(&run->cluster, fault) != 0 ||
        config_check_voters(&run->cluster, path, fault) != 0 ||
        check_options(run->options, &run->cluster, fault) != 0) {
        return fault->code;
    }
    run->query_is_open = cluster_open(&run->nodes, &run->cluster, NULL, fault) == 0;
    return run->query_is_open ? find_leader(run, fault) : fault->code;
}

static int ask_all_groups(struct groups *groups, const char *path, struct fault *fault)
{
    for (uint32_t i = 0; i < groups->count; i++) {
        if (ask_nodes(groups->list[i].run, path, fault) != 0) {
            return team_name_fault(groups->count, i, fault);
        }
    }
    return 0;
}

/* The floor needs the answers before it forks, and its processes cannot start DPDK after this one
 * has. So a child asks through the DPDK port first. */
static int ask_in_child(struct groups *groups, const char *path, struct fault *fault)
{
    struct {
        struct fault fault;
        struct config voters[GROUPS_MAX];
        uint8_t leaders[GROUPS_MAX];
    } *answers =
        mmap(NULL, sizeof *answers, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ASSERT(answers != MAP_FAILED);
    fault_set(&answers->fault, FAULT_INTERNAL, "the process that asks the nodes has failed");
    pid_t child = fork();
    if (child == 0) {
        (void)ask_all_groups(groups, path, fault);
        for (uint32_t i = 0; i < groups->count; i++) {
            struct run_cluster *run = groups->list[i].run;
            answers->voters[i] = run->cluster;
            answers->leaders[i] = run->leader;
            close_run(run);
        }
        answers->fault = *fault;
        _exit(0);
    }
    while (child > 0 && waitpid(child, NULL, 0) < 0 && errno == EINTR) {
    }
    *fault = answers->fault;
    for (uint32_t i = 0; i < groups->count && fault->code == 0; i++) {
        struct run_cluster *run = groups->list[i].run;
        run->cluster = answers->voters[i];
        run->leader = answers->leaders[i];
    }
    return fault->code;
}

/* Start the floor of one group. That forks, so it comes before threads. */
static int prepare_run(struct run_cluster *run, const struct nic_spec *spec, struct fault *fault)
{
    const struct options *options = run->options;
    const struct config *cluster = &run->cluster;
    result_machine(&run->result->machine, local_folder(cluster));
    int interrupt_cpu = run->result->machine.device.interrupt_cpu;
    bool may_share = options->cpus.count == 0 && options->groups == 1;
    run->common_cpu = may_share ? polling_thread_common_cpu(interrupt_cpu) : -1;
    if (options->group == 0) {
        warn_if_crowded(options, cluster);
    }
    run->payload_seed = random_id(); /* No record of an earlier run looks like one of this. */
    if (nic_kind_is_link(spec->kind) && wants_own_floor(options)) {
        floor_run_give_up(&run->phases.floor, "a link reaches only the node at its other end");
        return 0;
    }
    return start_floor(run, fault);
}

/* Read the generator's own port. */
static int
parse_port(const struct options *options, struct client_port_config *port, struct fault *fault)
{
    const char *text = options->net_given != NULL ? options->net_given : "udp";
    struct nic_spec *spec = &port->spec;
    bool lacks_address = nic_spec_parse(text, spec) && options->own_ipv4 == 0;
    if (strcmp(text, "ring") == 0) {
        return fault_set(fault, FAULT_USAGE,
                         "--net ring: a running cluster is measured over one port; give --net "
                         "udp, or a DPDK port such as af_xdp:eth1");
    }
    port->ipv4 = options->own_ipv4;
    if (client_port_parse(text, "--net", port, fault) != 0) {
        return !lacks_address
                   ? fault->code
                   : fault_set(
                         fault, FAULT_USAGE,
                         "--net %.64s needs --address: a free address in the nodes' network, which "
                         "no kernel has",
                         text);
    }
    if (spec->kind == NIC_UDP && options->eal.count > 0) {
        return fault_set(fault, FAULT_USAGE,
                         "arguments after `--` are for DPDK, which the port udp does not use");
    }
    if (spec->kind == NIC_UDP && options->own_ipv4 != 0) {
        return fault_set(fault, FAULT_USAGE,
                         "--address is for a DPDK port: give one with --net, or leave it out");
    }
    return 0;
}

/* Let all clients of this process use the DPDK port. Each group has a queue, except on a link. */
static void choose_port(const struct groups *groups, struct client_port_config *port)
{
    port->queue_count = nic_kind_is_link(port->spec.kind) ? 1 : groups->count;
    for (uint32_t i = 0; i < port->queue_count; i++) {
        port->udp_ports[i] = (uint16_t)(GENERATOR_UDP_PORT + i * GROUP_PORT_STEP);
    }
    port->frame_bytes_min = WIRE_HEAD_BYTES_MAX + FRAGMENT_BYTES_MIN;
    port->eal_argc = (uint32_t)groups->options->eal.count;
    port->eal_argv = groups->options->eal.list;
    command_net_choose(port);
}

/* Give each queue to the load of its group. Other ports are opened with their clients. */
static int open_queues(struct groups *groups, struct client_port_config port, struct fault *fault)
{
    port.owns_queue = true;
    for (port.queue = 0; port.queue < port.queue_count; port.queue++) {
        struct nic *channel = NULL;
        if (shared_port_open(&channel, &port, fault) != 0) {
            return fault->code;
        }
        ports_adopt_channel(&((struct run_cluster *)groups->list[port.queue].run)->ports, channel);
    }
    return 0;
}

static int
execute(struct groups *groups, const struct config *whole, const char *path, struct fault *fault)
{
    struct client_port_config port = {0};
    if (parse_port(groups->options, &port, fault) != 0) {
        return fault->code;
    }
    for (uint32_t i = 0; i < groups->count; i++) {
        struct run_cluster *run = groups->list[i].run;
        config_group(whole, groups->options->group + i, &run->cluster);
        run->options = &groups->list[i].options;
        run->result = &groups->list[i].result;
        run->interrupted = run->options->team->interrupted;
        run->durable = true;
    }
    if (port.spec.kind != NIC_UDP) {
        choose_port(groups, &port);
    }
    bool forks_first = port.spec.kind != NIC_UDP && !nic_kind_is_link(port.spec.kind) &&
                       wants_own_floor(groups->options);
    if (forks_first
            ? ask_in_child(groups, path, fault) != 0
            : open_queues(groups, port, fault) != 0 || ask_all_groups(groups, path, fault) != 0) {
        return fault->code;
    }
    for (uint32_t i = 0; i < groups->count; i++) {
        if (prepare_run(groups->list[i].run, &port.spec, fault) != 0) {
            return team_name_fault(groups->count, i, fault);
        }
    }
    if (forks_first &&
        (open_queues(groups, port, fault) != 0 || ask_all_groups(groups, path, fault) != 0)) {
        return fault->code;
    }
    return groups_measure(groups, (struct team_work){open_run, measure}, fault);
}

int options_run_cluster(const struct options *options, const char *path)
{
    static struct config whole; /* Too large for the stack. */
    struct fault fault = {0};
    if (config_load(&whole, path, &fault) != 0) {
        return command_fail(&fault);
    }
    uint32_t count = options->group_given  ? 1
                     : options->groups > 0 ? options->groups
                                           : whole.group_count;
    if (options->group + count > whole.group_count) {
        fault_set(&fault, FAULT_USAGE, "--%s %u: %.200s has %u group%s; give at most %u",
                  options->group_given ? "group" : "groups",
                  options->group_given ? options->group : count, path, whole.group_count,
                  whole.group_count == 1 ? "" : "s", whole.group_count - options->group_given);
        return command_fail(&fault);
    }
    if (options_check_writer_count(options, count, &fault) != 0) {
        return command_fail(&fault);
    }
    struct groups groups;
    bool has_run = groups_open(&groups, options, count, sizeof(struct run_cluster), &fault) == 0 &&
                   execute(&groups, &whole, path, &fault) == 0;
    int code = has_run ? groups_print(&groups, "bench run") : command_fail(&fault);
    groups_close(&groups, close_run);
    return code;
}

/* running.c: the system of nodes that run in other processes.
 *
 * This process is the client, and sends over a kernel socket or a DPDK port. It can neither stop
 * the nodes nor read their memory: it queries their status, measures the floor in processes of its
 * own (bench/floor/floor_nodes.h), and verifies the records as bench/verify/verify_logs.h says.
 */
#define _GNU_SOURCE /* CPU sets. */
#include "bench/systems/systems.h"

#include "bench/systems/client_sender.h"
#include "bench/systems/cost_cluster.h"
#include "engine/base/clock.h"
#include "engine/node/polling_thread.h"
#include "engine/tools/cluster/cluster.h"
#include "engine/tools/common/command_net.h"
#include "engine/tools/common/create_log.h"

#include <errno.h>
#include <inttypes.h>
#include <sched.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr uint32_t GENERATOR_UDP_PORT = 7000; /* Of group 0 on a DPDK port. */
constexpr uint32_t STUCK_NS = 2'000'000'000;  /* Of a node that lags and gains nothing. */
constexpr uint32_t NAP_NS = 5'000'000;

struct running {
    struct config cluster; /* Of one group. */
    struct client_sender sender;
    struct ports ports; /* One. */
    struct cost_cluster cost;
    char client_text[RESULT_TEXT_BYTES];
    uint8_t leader; /* At the start of the measured load. */
    uint64_t term;  /* Of that leader. */

    /* During a load and its verification, the verifier's thread uses the rest. */
    struct cluster_view nodes;
    raft_set stuck;  /* Nodes that do not get the records of the load. */
    raft_set slowed; /* Nodes that reported a disk slowed on request. */
    raft_set posix;  /* Nodes that reported a disk without io_uring. */
    bool durable;    /* No node has said otherwise. */
};

static void note_disks(struct run *run, const struct node_answer answers[NODES_MAX])
{
    struct running *own = run->state;
    const struct config *cluster = &own->cluster;
    own->slowed |= health_slowed(cluster, answers);
    own->posix |= health_posix(cluster, answers);
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        own->durable = own->durable && (!answers[i].reachable || answers[i].status.durable);
    }
}

static void get_status(void *context, uint64_t timeout_ns, struct node_answer answers[NODES_MAX])
{
    struct run *run = context;
    struct running *own = run->state;
    own->nodes.status_timeout_ns = timeout_ns;
    cluster_look(&own->nodes, plan_listed);
    own->nodes.status_timeout_ns = ASK_TIMEOUT_NS;
    memcpy(answers, own->nodes.answers, own->cluster.node_count * sizeof answers[0]);
    note_disks(run, answers);
}

static bool may_begin(struct cluster_view *nodes, void *context)
{
    struct run *run = context;
    note_disks(run, nodes->answers);
    return nodes->health.available || *run->interrupted != 0;
}

/* Wait until a leader accepts appends. */
static int find_leader(struct run *run, struct fault *fault)
{
    struct running *own = run->state;
    const struct health *health = &own->nodes.health;
    cluster_wait_healthy(
        &own->nodes,
        &(struct health_wait){.timeout_ns = SENDER_PATIENCE_NS, .ends = may_begin, .context = run});
    if (own->nodes.denied.code != 0) {
        *fault = own->nodes.denied;
        return fault_errno(fault);
    }
    if (!health->available && *run->interrupted == 0) {
        char line[HEALTH_LINE_BYTES];
        return fault_set(fault, FAULT_UNAVAILABLE, "no node takes appends: %s",
                         health_line(health, line));
    }
    own->term = health->term;
    own->leader = health->available ? health->leader : own->cluster.nodes[0].id;
    return 0;
}

/* ---- The floor. ---- */

/* Check that a process here can do what this node does in the floor. */
static int check_stand_in(const struct run *run, uint32_t number, struct fault *fault)
{
    struct running *own = run->state;
    const struct options *options = &run->options;
    const struct config_node *node = &own->cluster.nodes[number];
    struct stat status;
    if (options->floor_namespaces[number] == nullptr && !ports_address_is_local(node->address)) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "node %u is on another machine (--floor-servers), or in another network "
                         "namespace (--floor-ns)",
                         node->id);
    }
    if (!options->floor_net_given && strcmp(node->spec, "udp") != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "node %u has the port `%s`: its floor needs one of the same kind "
                         "(--floor-servers or --floor-net)",
                         node->id, node->spec);
    }
    if (own->cluster.durability != CONFIG_MEMORY &&
        (stat(node->data, &status) != 0 || !S_ISDIR(status.st_mode))) {
        return fault_set(fault, FAULT_ENVIRONMENT, "the data of node %u is no folder here",
                         node->id);
    }
    return 0;
}

/* Start one process for each node. */
static void fork_floor(struct run *run)
{
    struct running *own = run->state;
    const struct options *options = &run->options;
    const struct config *cluster = &own->cluster;
    struct floor_nodes_config config = {
        .floor = floor_config_of(cluster, own->leader),
        .net = options->floor_net_given ? &options->floor_net : nullptr,
        .loop = {.idle = options->idle, .common_cpu = run->placement.common_cpu}};
    struct fault fault = {0};
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        if (check_stand_in(run, i, &fault) != 0) {
            floor_run_give_up(&run->floor, fault.text);
            return;
        }
        if (options->floor_net_given && options->floor_net.kind != NIC_UDP) {
            config.floor.addresses[i].ip = ip_from_v4(options->floor_ipv4 + i);
        }
        config.nodes[i].namespace = options->floor_namespaces[i];
        config.nodes[i].folder = cluster->nodes[i].data;
        config.nodes[i].cpu = options->cpus.count > 1 ? options->cpus.list[i] : -1;
    }
    floor_run_fork(&run->floor, config);
}

/* ---- Around each load. ---- */

static void look(struct run *run)
{
    struct running *own = run->state;
    cluster_wait_healthy(&own->nodes, &(struct health_wait){.timeout_ns = 0});
    note_disks(run, own->nodes.answers);
}

static void before_load(struct run *run, bool measured)
{
    struct running *own = run->state;
    if (!measured) {
        return;
    }
    look(run);
    if (own->nodes.health.available) {
        own->leader = own->nodes.health.leader;
        own->term = own->nodes.health.term;
    }
    own->sender.committed = (struct offset_span){0};
    cost_cluster_resume(&own->cost);
}

static int after_load(struct run *run, bool measured, struct fault *fault)
{
    struct running *own = run->state;
    const struct load_counts *counts = &run->load.counts;
    if (measured) {
        processes_note_move(run);
        cost_cluster_stop(&own->cost);
    }
    if (measured && counts->acked == 0 && counts->unanswered > 0 && *run->interrupted == 0) {
        return fault_set(fault, FAULT_UNAVAILABLE,
                         "node %u leads, but none of %" PRIu64 " records was answered", own->leader,
                         counts->unanswered);
    }
    return 0;
}

/* Whether a node that answers has the records of the load, or is getting them. */
static bool follows(struct run *run, uint32_t place)
{
    struct running *own = run->state;
    const struct node_answer *answer = &own->nodes.answers[place];
    uint64_t end_offset = own->sender.committed.end;
    uint64_t first_index = answer->status.durable_index;
    for (uint64_t waited_ns = 0; waited_ns < STUCK_NS;) {
        if (answer->status.end_offset >= end_offset || answer->status.durable_index > first_index) {
            return true;
        }
        clock_sleep_ns(NAP_NS);
        look(run);
        waited_ns +=
            answer->reachable ? NAP_NS : ASK_TIMEOUT_NS; /* Without pauses of the machine. */
    }
    return false;
}

/* Find out whether the leader has changed, and whether a node has stayed behind. */
static void call_roll(struct run *run, bool measured)
{
    struct running *own = run->state;
    if (!measured) {
        return;
    }
    look(run);
    const struct health *health = &own->nodes.health;
    run->result.elections = health->term > own->term ? health->term - own->term : 0;
    bool all_answer = true; /* Otherwise the verdict is clear, and each look would be slow. */
    for (uint32_t i = 0; i < own->cluster.node_count; i++) {
        all_answer = all_answer && own->nodes.answers[i].reachable;
    }
    for (uint32_t i = 0; i < own->cluster.node_count && all_answer; i++) {
        uint8_t id = own->cluster.nodes[i].id;
        if (!set_has(own->slowed, id) && !follows(run, i)) {
            own->stuck |= set_of(id);
        }
    }
}

static uint32_t write_pages(struct run *run)
{
    struct running *own = run->state;
    return cost_cluster_write_pages(&own->cost, own->leader);
}

/* ---- Opening. The other threads start before this one is pinned, to keep off its CPU. ---- */

static int open_verifier(struct run *run, struct fault *fault)
{
    struct running *own = run->state;
    const struct config *cluster = &own->cluster;
    struct verify_logs_config logs = {
        .verify = {.node_count = cluster->node_count,
                   .cluster = cluster->cluster,
                   .payload_seed = run->payload_seed,
                   .record_bytes = run->options.size_bytes,
                   .has_writers = run->options.writers > 1,
                   .shared = true},
        .retention_bytes = cluster->retention_bytes,
        .cluster = cluster,
        .leader = own->leader,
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

static int open_readers(struct run *run, struct fault *fault)
{
    struct running *own = run->state;
    const struct options *options = &run->options;
    if (options->tail_readers == 0 && !options->catch_up_reader) {
        return 0;
    }
    struct readers_config readers = {
        .cluster = &own->cluster,
        .leader = own->leader,
        .tail_count = options->tail_readers,
        .catch_up = options->catch_up_reader,
        .payload_seed = run->payload_seed,
        .record_bytes = options->size_bytes,
        .duration_ns = options->duration_ns,
        .interrupted = run->interrupted,
    };
    return readers_open(&run->readers, &readers, fault);
}

static int open_client(struct run *run, struct fault *fault)
{
    struct running *own = run->state;
    const struct options *options = &run->options;
    if (open_verifier(run, fault) != 0 || open_readers(run, fault) != 0 ||
        log_client_open_port(&own->ports, &own->cluster, &own->sender.port, fault) != 0 ||
        run_open_client(run, own->ports.nics[0], fault) != 0 ||
        port_set_grow(&run->ports, options->writers, options->idle == IDLE_BLOCK, &own->cluster,
                      fault) != 0 ||
        cost_cluster_open(&own->cost, &own->cluster, &run->ports, fault) != 0 ||
        client_sender_open(&own->sender, run, fault) != 0) {
        return fault_errno(fault);
    }
    client_sender_set_leader(&own->sender, own->leader);
    if (options->verbose) {
        (void)client_sender_print_memory(&own->sender);
    }
    ports_enter_thread(&own->ports);
    return 0;
}

static void describe(struct run *run)
{
    struct running *own = run->state;
    struct result *result = &run->result;
    const struct config *cluster = &own->cluster;
    processes_check(result);
    result->first_offset = own->sender.committed.first;
    result->config.leader = own->leader;
    client_sender_describe(&own->sender);
    result->cost = cost_meter_result(&run->meter, COST_NO_LEADER);
    cost_cluster_result(&own->cost, result);
    for (uint32_t i = 0; i < result->nodes.count; i++) {
        if (set_has(own->stuck, result->nodes.list[i].id)) {
            result->nodes.list[i].absence = "does not get the records";
        }
    }
    if (run->groups->count > 1) { /* A node counts the CPU time and flushes of all its groups. */
        result->cost.leader_cpu_ns.known = result->cost.follower_cpu_ns.known = false;
        result->cost.servers_cpu_ns.shared = result->cost.flushes.shared = true;
    }
    if (!run->options.no_floor) {
        floor_run_describe(&run->floor, result);
    }
    result->config.durable = cluster->durability == CONFIG_DSYNC && own->durable;
    result->cluster.path = run->options.config_path;
    uint32_t leader = answers_slot_of(cluster, own->leader) % cluster->node_count;
    result->config.net = cluster->nodes[leader].spec;
    result->config.target_version = result->nodes.list[leader].facts[NODE_VERSION];
    (void)snprintf(own->client_text, sizeof(own->client_text), "own process, %s",
                   nic_kind_name(own->ports.spec.kind));
    result->config.client = own->client_text;
    result->config.log_bytes = cluster->size_bytes;
    result->config.retention_bytes = cluster->retention_bytes;
    result->config.mtu = ports_mtu(&own->ports);
    const struct xdp_mode xdp = ports_xdp_mode(&own->ports);
    if (xdp.is_generic) {
        result_lacks(result, "native XDP for the client, whose port is generic: %s", xdp.cause);
    }
    result->config.slowed = own->slowed;
    result->config.posix = own->posix;
}

static void close_group(struct run *run)
{
    struct running *own = run->state;
    cost_cluster_close(&own->cost);
    client_sender_close(&own->sender);
    ports_close(&own->ports);
    if (own->nodes.library != nullptr) {
        cluster_close(&own->nodes);
    }
}

/* ---- The start. ---- */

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

/* A client's file may have only addresses, or be outdated. So the nodes say how they run. */
static void learn_settings(struct run *run)
{
    struct running *own = run->state;
    static struct report reports[NODES_MAX]; /* Too large for the stack. */
    struct config *cluster = &own->cluster;
    raft_set answering = 0;
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        answering |= own->nodes.answers[i].reachable ? set_of(cluster->nodes[i].id) : 0;
    }
    cost_cluster_read_reports(&own->nodes, answering, reports);
    cluster->durability = own->durable ? CONFIG_DSYNC : CONFIG_MEMORY;
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        struct config_node *node = &cluster->nodes[i];
        const char *port = report_text(&reports[i], REPORT_port_spec);
        if (strcmp(port, REPORT_NONE) != 0 && strncmp(node->spec, port, strlen(port)) != 0) {
            (void)snprintf(node->spec, sizeof node->spec, "%s", port);
        }
        if (node->id == own->leader) {
            cluster->retention_bytes =
                report_number_or(&reports[i], REPORT_log_retention_bytes, cluster->retention_bytes);
        }
        if (node->id == own->leader && node->data[0] == '\0') {
            cluster->size_bytes =
                report_number_or(&reports[i], REPORT_log_ring_bytes, cluster->size_bytes);
        }
    }
}

/* Find the voters and the leader of one group. */
static int ask_nodes(struct run *run, const char *path, struct fault *fault)
{
    struct running *own = run->state;
    if (cluster_keep_voters(&own->cluster, fault) != 0 ||
        config_check_voters(&own->cluster, path, fault) != 0 ||
        check_options(&run->options, &own->cluster, fault) != 0 ||
        cluster_open(&own->nodes, &own->cluster, nullptr, fault) != 0 ||
        find_leader(run, fault) != 0) {
        return fault_errno(fault);
    }
    learn_settings(run);
    return 0;
}

static int ask_all_groups(struct groups *groups, const char *path, struct fault *fault)
{
    for (uint32_t i = 0; i < groups->count; i++) {
        if (ask_nodes(&groups->list[i], path, fault) != 0) {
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
        mmap(nullptr, sizeof *answers, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ASSERT(answers != MAP_FAILED);
    fault_set(&answers->fault, FAULT_INTERNAL, "the process that asks the nodes has failed");
    pid_t child = fork();
    if (child == 0) {
        (void)ask_all_groups(groups, path, fault);
        for (uint32_t i = 0; i < groups->count; i++) {
            struct run *run = &groups->list[i];
            struct running *own = run->state;
            answers->voters[i] = own->cluster;
            answers->leaders[i] = own->leader;
            close_group(run);
        }
        answers->fault = *fault;
        _exit(0);
    }
    while (child > 0 && waitpid(child, nullptr, 0) < 0 && errno == EINTR) {
    }
    *fault = answers->fault;
    for (uint32_t i = 0; i < groups->count && fault->code == 0; i++) {
        struct running *own = groups->list[i].state;
        own->cluster = answers->voters[i];
        own->leader = answers->leaders[i];
    }
    return fault_errno(fault);
}

/* Start the floor of one group. That forks, so it comes before threads. */
static int prepare_run(struct run *run, const struct nic_spec *spec, struct fault *fault)
{
    struct running *own = run->state;
    const struct options *options = &run->options;
    const struct config *cluster = &own->cluster;
    result_machine(&run->result.machine, local_folder(cluster));
    int interrupt_cpu = run->result.machine.device.interrupt_cpu;
    bool may_share = options->cpus.count == 0 && options->groups == 1;
    run->placement.common_cpu = may_share ? polling_thread_common_cpu(interrupt_cpu) : -1;
    run->placement.beside_nodes = ports_address_is_local(cluster->nodes[0].address);
    if (options->group == 0) {
        warn_if_crowded(options, cluster);
    }
    run->payload_seed = random_id(); /* No record of an earlier run looks like one of this. */
    if (options->no_floor) {
        floor_run_give_up(&run->floor, "not asked for");
    } else if (floor_addresses_are_given(&options->floor_servers)) {
        return floor_run_use_servers(&run->floor, &options->floor_servers, options->config_path,
                                     own->leader, fault);
    } else if (nic_kind_is_direct(spec->kind)) {
        floor_run_give_up(&run->floor, "a link reaches only the node at its other end");
    } else {
        fork_floor(run);
    }
    return 0;
}

/* Read the generator's own port. */
static int
parse_port(const struct options *options, struct client_port_config *port, struct fault *fault)
{
    const char *text = options->net_given != nullptr ? options->net_given : "udp";
    struct nic_spec *spec = &port->spec;
    bool lacks_address = nic_spec_parse(text, spec) && options->own_ipv4 == 0;
    if (strcmp(text, "ring") == 0) {
        return fault_set(fault, FAULT_USAGE,
                         "--net ring: a running cluster is measured over one port; give --net "
                         "udp, or a DPDK port such as af_xdp:eth1");
    }
    port->ipv4 = options->own_ipv4;
    if (client_port_parse(text, "--net", port, fault) != 0) {
        if (lacks_address) {
            fault_set(fault, FAULT_USAGE,
                      "--net %.64s needs --address: a free address in the nodes' network, which "
                      "no kernel has",
                      text);
        }
        return fault_errno(fault);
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

/* Give each queue to the load of its group, and ask the nodes. Other ports are opened with their
 * clients. */
static int connect_groups(struct groups *groups,
                          struct client_port_config port,
                          const char *path,
                          struct fault *fault)
{
    port.owns_queue = true;
    for (port.queue = 0; port.queue < port.queue_count; port.queue++) {
        struct nic *channel = nullptr;
        if (shared_port_open(&channel, &port, fault) != 0) {
            return fault_errno(fault);
        }
        ports_adopt_channel(&((struct running *)groups->list[port.queue].state)->ports, channel);
    }
    return ask_all_groups(groups, path, fault);
}

/* The groups share the nodes' disks and CPUs, so those that get no load count too. A link does not
 * reach them. */
static int
check_records(struct groups *groups, const struct config *whole, bool is_link, struct fault *fault)
{
    const struct options *options = groups->options;
    struct own_records found[GROUPS_MAX];
    uint64_t measured = UINT64_MAX >> (64 - groups->count) << options->group;
    if (own_records_check(whole, options->force || is_link ? measured : UINT64_MAX, options->force,
                          found, fault) != 0) {
        return fault_errno(fault);
    }
    for (uint32_t i = 0; i < groups->count; i++) {
        ((struct running *)groups->list[i].state)->sender.own = found[options->group + i];
    }
    return 0;
}

static int find_groups(struct groups *groups,
                       const struct config *whole,
                       const char *path,
                       struct fault *fault)
{
    struct client_port_config port = {0};
    if (parse_port(groups->options, &port, fault) != 0) {
        return fault_errno(fault);
    }
    for (uint32_t i = 0; i < groups->count; i++) {
        struct run *run = &groups->list[i];
        struct running *own = run->state;
        config_group(whole, groups->options->group + i, &own->cluster);
        run->options.generator.cluster = whole->cluster;
        own->durable = true;
    }
    if (port.spec.kind != NIC_UDP) {
        choose_port(groups, &port);
    }
    bool forks_first = port.spec.kind != NIC_UDP && !nic_kind_is_direct(port.spec.kind) &&
                       !groups->options->no_floor &&
                       !floor_addresses_are_given(&groups->options->floor_servers);
    if ((forks_first ? ask_in_child(groups, path, fault)
                     : connect_groups(groups, port, path, fault)) != 0) {
        return fault_errno(fault);
    }
    for (uint32_t i = 0; i < groups->count; i++) {
        if (prepare_run(&groups->list[i], &port.spec, fault) != 0) {
            return team_name_fault(groups->count, i, fault);
        }
    }
    if (forks_first && connect_groups(groups, port, path, fault) != 0) {
        return fault_errno(fault);
    }
    return groups->options->config_path != nullptr
               ? check_records(groups, whole, nic_kind_is_link(port.spec.kind), fault)
               : 0;
}

static int start(struct groups *groups, struct fault *fault)
{
    static struct config whole; /* Too large for the stack. */
    const char *path = groups->options->config_path;
    if ((path == nullptr && processes_start(groups, &path, fault) != 0) ||
        config_load(&whole, path, fault) != 0) {
        return fault_errno(fault);
    }
    const struct options *options = groups->options;
    uint32_t count = options->group_given  ? 1
                     : options->groups > 0 ? options->groups
                                           : whole.group_count;
    if (options->group + count > whole.group_count) {
        return fault_set(fault, FAULT_USAGE, "--%s %u: %.200s has %u group%s; give at most %u",
                         options->group_given ? "group" : "groups",
                         options->group_given ? options->group : count, path, whole.group_count,
                         whole.group_count == 1 ? "" : "s",
                         whole.group_count - options->group_given);
    }
    if (options_check_writer_count(options, count, fault) != 0 ||
        groups_open(groups, count, fault) != 0) {
        return fault_errno(fault);
    }
    return find_groups(groups, &whole, path, fault);
}

const struct system system_nodes = {
    .state_bytes = sizeof(struct running),
    .start = start,
    .open = open_client,
    .before_load = before_load,
    .after_load = after_load,
    .rest = call_roll,
    .write_pages = write_pages,
    .describe = describe,
    .close = close_group,
    .stop = processes_stop,
};

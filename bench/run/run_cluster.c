/* run_cluster.c: see run_cluster.h. */
#include "bench/run/run_cluster.h"

#include "bench/load/client_sender.h"
#include "bench/run/cost_cluster.h"
#include "bench/run/phases.h"
#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/tools/cluster/health.h"
#include "engine/tools/cluster/query.h"
#include "engine/tools/common/create_log.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define LEADER_NAP_NS 50000000u

struct run_cluster {
    struct run_cluster_config config;
    const volatile sig_atomic_t *interrupted;
    uint64_t payload_seed;
    struct phases phases;
    struct client_sender sender;
    struct ports ports;        /* One. */
    struct verifier *verifier; /* NULL: the logs are in memory. */
    struct readers *readers;   /* NULL: there are none. */
    struct cost_cluster cost;
    uint8_t leader; /* At the start. */
    uint64_t term;  /* Of that leader. */

    /* Once the verifier is open, its thread uses the rest. */
    struct query query;
    bool query_is_open;
    raft_set slowed; /* Nodes that reported a disk slowed on request. */
    raft_set posix;  /* Nodes that reported a disk without io_uring. */
    bool durable;    /* No node has said otherwise. */
};

static void get_status(void *context, uint64_t timeout_ns, struct query_answer answers[NODES_MAX])
{
    struct run_cluster *run = context;
    const struct config *cluster = run->config.cluster;
    query_status(&run->query, timeout_ns, answers);
    run->slowed |= health_slowed(cluster, answers);
    run->posix |= health_posix(cluster, answers);
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        run->durable = run->durable && (!answers[i].reachable || answers[i].status.durable);
    }
}

/* Wait until a leader accepts appends. */
static int find_leader(struct run_cluster *run, struct fault *fault)
{
    static struct health health; /* Too large for the stack. */
    uint64_t begin_ns = clock_now_ns();
    do {
        struct query_answer answers[NODES_MAX];
        get_status(run, QUERY_TIMEOUT_NS, answers);
        health_judge(&health, run->config.cluster, answers);
        if (!health.available) {
            clock_sleep_ns(LEADER_NAP_NS);
        }
    } while (!health.available && clock_now_ns() - begin_ns < SENDER_PATIENCE_NS &&
             *run->interrupted == 0);
    if (!health.available && *run->interrupted == 0) {
        char line[HEALTH_LINE_BYTES];
        fault_set(fault, FAULT_UNAVAILABLE, "no node takes appends: %s",
                  health_line(&health, line));
        return fault->code;
    }
    run->term = health.term;
    run->leader = health.available ? health.leader : run->config.cluster->nodes[0].id;
    return 0;
}

/* ---- The floor. ---- */

/* Whether a process here can do what this node does in the floor. `fault` says why not. */
static bool
can_stand_in(const struct run_cluster_config *config, uint32_t number, struct fault *fault)
{
    const struct config_node *node = &config->cluster->nodes[number];
    struct stat status;
    if (config->floor_namespaces[number] == NULL && !ports_address_is_local(node->address)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "node %u is on another machine, or in another network namespace (--floor-ns)",
                  node->id);
        return false;
    }
    if (config->floor_net == NULL && strcmp(node->spec, "udp") != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "node %u has the port `%s`: its floor needs one of the same kind (--floor-net)",
                  node->id, node->spec);
        return false;
    }
    if (config->cluster->durability != CONFIG_MEMORY &&
        (stat(node->data, &status) != 0 || !S_ISDIR(status.st_mode))) {
        fault_set(fault, FAULT_ENVIRONMENT, "the data of node %u is no folder here", node->id);
        return false;
    }
    return true;
}

/* Start one process for each node. The leader's is node 1 of the floor. */
static void start_floor(struct run_cluster *run)
{
    const struct run_cluster_config *config = &run->config;
    const struct config *cluster = config->cluster;
    if (!config->floors) {
        floor_run_give_up(&run->phases.floor, "not asked for");
        return;
    }
    struct floor_nodes_config floor = {.node_count = cluster->node_count,
                                       .net = config->floor_net,
                                       .durable = cluster->durability == CONFIG_DSYNC,
                                       .idle = config->idle,
                                       .common_cpu = config->common_cpu};
    struct fault fault = {0};
    uint32_t next = 1;
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        const struct config_node *node = &cluster->nodes[i];
        if (!can_stand_in(config, i, &fault)) {
            floor_run_give_up(&run->phases.floor, fault.text);
            return;
        }
        uint32_t number = node->id == run->leader ? 0 : next++;
        ASSERT(number < cluster->node_count);
        floor.nodes[number].address = node->address;
        if (config->floor_net != NULL && config->floor_net->kind != NIC_UDP) {
            floor.nodes[number].address.ipv4 = config->floor_ipv4 + i;
        }
        floor.nodes[number].namespace = config->floor_namespaces[i];
        floor.nodes[number].folder = node->data;
        floor.nodes[number].cpu = config->floor_cpus[i];
    }
    floor_run_fork(&run->phases.floor, &floor);
}

/* ---- Around each load. ---- */

static void before_load(void *context, uint64_t length_ns, bool measured)
{
    struct run_cluster *run = context;
    if (measured) {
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
        fault_set(fault, FAULT_UNAVAILABLE,
                  "node %u leads, but none of %" PRIu64 " records was answered", run->leader,
                  counts->unanswered);
        return fault->code;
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
    const struct run_cluster *run = context;
    return run->verifier != NULL ? verifier_write_pages(run->verifier) : 1;
}

/* ---- Opening. The other threads start before this one is pinned, to keep off its CPU. ---- */

static int open_verifier(struct run_cluster *run, struct fault *fault)
{
    const struct config *cluster = run->config.cluster;
    struct verify_logs_config logs = {
        .verify = {.node_count = cluster->node_count,
                   .cluster = cluster->cluster,
                   .payload_seed = run->payload_seed,
                   .record_bytes = run->config.record_bytes,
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
    const struct run_cluster_config *config = &run->config;
    if (config->tail_readers == 0 && !config->catch_up_reader) {
        return 0;
    }
    struct readers_config readers = {
        .cluster = config->cluster,
        .leader = run->leader,
        .tail_count = config->tail_readers,
        .catch_up = config->catch_up_reader,
        .payload_seed = run->payload_seed,
        .record_bytes = config->record_bytes,
        .duration_ns = config->load.duration_ns,
        .interrupted = run->interrupted,
    };
    return readers_open(&run->readers, &readers, fault);
}

static int open_client(struct run_cluster *run, struct sender *sender, struct fault *fault)
{
    const struct run_cluster_config *config = &run->config;
    struct client_sender_config client = {
        .payload_seed = run->payload_seed,
        .record_bytes = config->record_bytes,
        .verifier = run->verifier,
        .readers = run->readers,
    };
    if (log_client_open_port(&run->ports, config->cluster, &client.port, fault) != 0) {
        return fault->code;
    }
    struct phases_config phases = {
        .driver = {.idle = config->idle,
                   .cpu = config->client_cpu,
                   .common_cpu = config->common_cpu,
                   .beside_nodes = ports_address_is_local(config->cluster->nodes[0].address),
                   .interrupted = run->interrupted},
        .load = config->load,
        .warmup_ns = config->warmup_ns,
        .record_bytes = config->record_bytes,
        .nic = run->ports.nics[0],
    };
    if (phases_open(&run->phases, &phases, fault) != 0 ||
        cost_cluster_open(&run->cost, config->cluster, phases.nic, config->floor_namespaces,
                          fault) != 0 ||
        client_sender_open(&run->sender, &client, &run->phases.load, sender, fault) != 0) {
        return fault->code;
    }
    client_sender_set_leader(&run->sender, run->leader);
    cost_meter_init(&run->phases.meter, run->cost.pids, run->cost.server_count, run->cost.folder);
    return 0;
}

static void print_memory(const struct run_cluster *run)
{
    fprintf(stderr, "client:\n");
    mem_print(&run->phases.mem, stderr);
    fprintf(stderr, "library:\n");
    mem_print(client_sender_memory(&run->sender), stderr);
    if (run->verifier != NULL) {
        fprintf(stderr, "verifier:\n");
        mem_print(verifier_memory(run->verifier), stderr);
    }
}

/* The place of the node that has led during the whole run, or COST_NO_LEADER. */
static uint32_t lasting_leader(struct run_cluster *run)
{
    static struct health health; /* Too large for the stack. */
    struct query_answer answers[NODES_MAX];
    get_status(run, QUERY_TIMEOUT_NS, answers);
    health_judge(&health, run->config.cluster, answers);
    return health.leader == run->leader && health.term == run->term
               ? cost_cluster_place(&run->cost, run->leader)
               : COST_NO_LEADER;
}

static void fill_result(struct run_cluster *run, struct result *result)
{
    const struct config *cluster = run->config.cluster;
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
    result->cost = cost_meter_result(&run->phases.meter, lasting_leader(run));
    result->cost.wire_bytes = run->cost.wire_bytes;
    result->config.durable = cluster->durability == CONFIG_DSYNC && run->durable;
    result->config.mtu = ports_mtu(&run->ports);
    result->config.leader = run->leader;
    result->config.slowed = run->slowed;
    result->config.posix = run->posix;
}

struct run_cluster *run_cluster_open(void)
{
    struct run_cluster *run = aligned_alloc(_Alignof(struct run_cluster), sizeof(*run));
    return run != NULL ? memset(run, 0, sizeof(*run)) : NULL;
}

int run_cluster_execute(struct run_cluster *run,
                        const struct run_cluster_config *config,
                        const volatile sig_atomic_t *interrupted,
                        struct result *result,
                        struct fault *fault)
{
    ASSERT(config->load.duration_ns > 0);
    run->config = *config;
    run->interrupted = interrupted;
    run->payload_seed = random_id(); /* No record of an earlier run looks like one of this. */
    run->durable = true;
    run->query_is_open = query_open(&run->query, config->cluster, fault) == 0;
    if (!run->query_is_open || find_leader(run, fault) != 0) {
        return fault->code;
    }
    start_floor(run); /* It forks, so it comes before files and threads. */
    struct phases_system system = {.context = run,
                                   .before_load = before_load,
                                   .after_load = after_load,
                                   .write_pages = write_pages};
    if (open_verifier(run, fault) != 0 || open_readers(run, fault) != 0 ||
        open_client(run, &system.sender, fault) != 0) {
        return fault->code;
    }
    if (config->verbose) {
        print_memory(run);
    }
    if (phases_run(&run->phases, &system, 0, fault) != 0) {
        return fault->code;
    }
    fill_result(run, result);
    return 0;
}

void run_cluster_close(struct run_cluster *run)
{
    readers_close(run->readers);
    verifier_close(run->verifier);
    cost_cluster_close(&run->cost);
    client_sender_close(&run->sender);
    phases_close(&run->phases);
    ports_close(&run->ports);
    if (run->query_is_open) {
        query_close(&run->query);
    }
    free(run);
}

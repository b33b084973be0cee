/* run_cluster.c: see run_cluster.h.
 *
 * Invariant: the client has nothing under way while files are read, records are read back or the
 * floor is measured.
 */
#define _DEFAULT_SOURCE /* nanosleep */
#include "bench/run_cluster.h"

#include "bench/check_cluster.h"
#include "bench/cost_cluster.h"
#include "bench/floor_nodes.h"
#include "bench/ports.h"
#include "bench/slice.h"
#include "engine/admin/create_log.h"
#include "engine/admin/health.h"
#include "engine/admin/query.h"
#include "engine/base/assert.h"
#include "engine/base/clock.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#define LEADER_WAIT_NS 10000000000ull /* Longest wait for a leader. */
#define LEADER_NAP_NS  50000000

struct run_cluster {
    struct run_cluster_config config;
    struct slice slice;
    struct ports ports; /* One. */
    struct check_cluster check;
    struct cost_cluster cost;
    bool measures;           /* The warm-up is over. */
    struct readers *readers; /* NULL: there are none. */
    struct floor_nodes floor;
    char floors_why[RESULT_TEXT_BYTES]; /* Why there is no floor; empty: there is one. */
    uint8_t leader;
    bool has_one_leader; /* Throughout the measured load. */
    raft_set slowed;     /* Nodes that reported a disk slowed on request. */
    raft_set posix;      /* Nodes that reported a disk without io_uring. */
};

static bool is_full(void *context)
{
    struct run_cluster *run = context;
    return check_cluster_is_full(&run->check, client_next_sequence(run->slice.client));
}

/* Wait until a leader accepts appends. */
static int find_leader(struct run_cluster *run, struct fault *fault)
{
    static struct health health; /* Too large for the stack. */
    struct query query;
    if (query_open(&query, run->config.cluster, fault) != 0) {
        return fault->code;
    }
    uint64_t begin_ns = clock_now_ns();
    do {
        struct query_answer answers[NODES_MAX];
        query_status(&query, QUERY_TIMEOUT_NS, answers);
        health_judge(&health, run->config.cluster, answers);
        run->slowed |= health.slowed;
        run->posix |= health.posix;
        if (!health.available) {
            struct timespec nap = {.tv_nsec = LEADER_NAP_NS};
            (void)nanosleep(&nap, NULL);
        }
    } while (!health.available && clock_now_ns() - begin_ns < LEADER_WAIT_NS &&
             !slice_is_interrupted(&run->slice));
    query_close(&query);
    if (!health.available && !slice_is_interrupted(&run->slice)) {
        char line[HEALTH_LINE_BYTES];
        fault_set(fault, FAULT_UNAVAILABLE, "no node takes appends: %s",
                  health_line(&health, line));
        return fault->code;
    }
    run->leader = health.available ? health.leader : run->config.cluster->nodes[0].id;
    return 0;
}

/* ---- The floor. ---- */

static void give_up_floor(struct run_cluster *run, const char *why)
{
    snprintf(run->floors_why, sizeof(run->floors_why), "%.*s", (int)sizeof(run->floors_why) - 1,
             why);
    floor_nodes_stop(&run->floor);
}

/* Whether a process here can do what this node does in the floor. `fault` says why not. */
static bool
can_stand_in(const struct run_cluster_config *config, uint32_t number, struct fault *fault)
{
    const struct config_node *node = &config->cluster->nodes[number];
    struct stat status;
    if (config->floor_namespaces[number] == NULL && !check_address_is_local(node->address)) {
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
        give_up_floor(run, "not asked for");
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
            give_up_floor(run, fault.text);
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
    if (floor_nodes_start(&run->floor, &floor, &fault) != 0) {
        give_up_floor(run, fault.text);
    }
}

static bool begin_floor(void *context, enum floor_mode mode, uint32_t write_pages)
{
    struct run_cluster *run = context;
    return slice_begin_floor(&run->slice, mode, write_pages);
}

static void floor_slice(void *context)
{
    struct run_cluster *run = context;
    if (run->floors_why[0] == '\0' &&
        (!slice_floor(&run->slice, check_cluster_write_pages(&run->check)) ||
         !floor_nodes_are_alive(&run->floor))) {
        give_up_floor(run, "a process of the floor stopped answering");
    }
}

/* ---- The load. ---- */

/* A slice without any answer is an error only if there is no leader either. */
static int load_slice(void *context, uint64_t length_ns, struct fault *fault)
{
    struct run_cluster *run = context;
    struct load_counts before = run->slice.load.counts;
    if (run->measures) {
        cost_cluster_resume(&run->cost);
    }
    slice_load(&run->slice, length_ns);
    if (run->readers != NULL && readers_settle(run->readers, &run->slice.load, fault) != 0) {
        return fault->code;
    }
    if (run->measures) {
        cost_cluster_stop(&run->cost);
    }
    check_cluster_read(&run->check, client_next_sequence(run->slice.client));
    run->slice.verify = check_cluster_verify(&run->check);
    const struct load_counts *counts = &run->slice.load.counts;
    uint64_t unanswered = counts->unanswered - before.unanswered;
    if (unanswered > 0 && unanswered == counts->sent - before.sent) {
        if (find_leader(run, fault) != 0) {
            return fault->code;
        }
        client_set_leader(run->slice.client, run->leader);
    }
    return 0;
}

static int run_slices(struct run_cluster *run, struct fault *fault)
{
    struct load *load = &run->slice.load;
    if (slice_run(&run->slice, run->config.warmup_ns, false, fault) != 0) {
        return fault->code;
    }
    load_forget(load);
    run->measures = true;
    cost_meter_init(&run->slice.meter, run->cost.pids, run->cost.server_count, run->cost.folder);
    if (run->readers != NULL) {
        readers_measure(run->readers, load);
    }
    uint64_t leader_changes = client_counters(run->slice.client)->leader_changes;
    if (slice_run(&run->slice, run->config.load.duration_ns, true, fault) != 0) {
        return fault->code;
    }
    run->has_one_leader = client_counters(run->slice.client)->leader_changes == leader_changes;
    if (load->counts.acked == 0 && load->counts.unanswered > 0) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "node %u leads, but none of %" PRIu64 " records was answered", run->leader,
                  load->counts.unanswered);
        return fault->code;
    }
    return 0;
}

/* ---- Opening. ---- */

static int open_client(struct run_cluster *run, uint64_t payload_seed, struct fault *fault)
{
    const struct run_cluster_config *config = &run->config;
    const struct config *cluster = config->cluster;
    struct nic_address addresses[VOTERS_MAX];
    struct ports_one port = {
        .peers = addresses,
        .peer_count = cluster->node_count,
        .frame_bytes_min = WIRE_HEAD_BYTES_MAX + FRAGMENT_BYTES_MIN,
    };
    struct slice_config slice = {
        .client = {.cluster = cluster->cluster,
                   .node_count = cluster->node_count,
                   .read_timeout_ns = CLIENT_READ_TIMEOUT_NS,
                   .payload_seed = payload_seed},
        .load = config->load,
        .record_bytes = config->record_bytes,
        .idle = config->idle,
        .cpu = config->client_cpu,
        .common_cpu = config->common_cpu,
        .more_bytes = check_cluster_memory_bytes(cluster->node_count),
    };
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        addresses[i] = cluster->nodes[i].address;
        slice.client.nodes[i] = (struct client_node){cluster->nodes[i].id, addresses[i]};
    }
    if (ports_open_one(&run->ports, &port, fault) != 0 ||
        slice_open(&run->slice, &slice, run->ports.nics[0], fault) != 0) {
        return fault->code;
    }
    client_set_leader(run->slice.client, run->leader);
    run->slice.pauses.beside_nodes = check_address_is_local(addresses[0]);
    if (run->floors_why[0] == '\0') {
        run->slice.floor_client.leader = floor_nodes_leader(&run->floor);
    }
    return 0;
}

static int open_check(struct run_cluster *run, uint64_t payload_seed, struct fault *fault)
{
    struct check_cluster_config config = {
        .cluster = run->config.cluster,
        .client = run->slice.client,
        .payload_seed = payload_seed,
        .record_bytes = run->config.record_bytes,
        .interrupted = run->slice.owner.interrupted,
    };
    if (check_cluster_open(&run->check, &run->slice.mem, &config, fault) != 0) {
        return fault->code;
    }
    run->slice.verify = check_cluster_verify(&run->check);
    return 0;
}

/* The readers' threads start before this thread is pinned, so that they do not share its CPU. */
static int open_readers(struct run_cluster *run, uint64_t payload_seed, struct fault *fault)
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
        .payload_seed = payload_seed,
        .record_bytes = config->record_bytes,
        .duration_ns = config->load.duration_ns,
        .interrupted = run->slice.owner.interrupted,
    };
    return readers_open(&run->readers, &readers, fault);
}

static void fill_result(struct run_cluster *run, struct result *result)
{
    bool floors = run->floors_why[0] == '\0';
    slice_result(&run->slice, floors ? floor_nodes_measured(&run->floor) : NULL, result);
    snprintf(result->floors_why, sizeof(result->floors_why), "%s", run->floors_why);
    check_cluster_finish(&run->check, result);
    if (run->readers != NULL) {
        readers_finish(run->readers, result);
    }
    uint32_t leader = cost_cluster_place(&run->cost, client_leader(run->slice.client));
    result->cost =
        cost_meter_result(&run->slice.meter, run->has_one_leader ? leader : COST_NO_LEADER);
    result->cost.wire_bytes = run->cost.wire_bytes;
    result->config.leader = run->leader;
    result->config.slowed = run->slowed | run->check.slowed;
    result->config.posix = run->posix | run->check.posix;
}

struct run_cluster *run_cluster_open(void)
{
    return calloc(1, sizeof(struct run_cluster));
}

int run_cluster_execute(struct run_cluster *run,
                        const struct run_cluster_config *config,
                        const volatile sig_atomic_t *interrupted,
                        struct result *result,
                        struct fault *fault)
{
    ASSERT(config->load.duration_ns > 0);
    uint64_t payload_seed = random_id(); /* No record of an earlier run looks like one of this. */
    run->config = *config;
    run->slice.owner = (struct slice_owner){.context = run,
                                            .interrupted = interrupted,
                                            .load = load_slice,
                                            .is_full = is_full,
                                            .floor = floor_slice,
                                            .begin_floor = begin_floor};
    if (find_leader(run, fault) != 0) {
        return fault->code;
    }
    start_floor(run); /* It forks, so it comes before anything stays open. */
    if (open_readers(run, payload_seed, fault) != 0 || open_client(run, payload_seed, fault) != 0 ||
        open_check(run, payload_seed, fault) != 0 ||
        cost_cluster_open(&run->cost, config->cluster, run->ports.nics[0], config->floor_namespaces,
                          fault) != 0) {
        return fault->code;
    }
    run->slice.readers = run->readers;
    if (config->verbose) {
        fprintf(stderr, "client and verifier:\n");
        mem_print(&run->slice.mem, stderr);
    }
    if (slice_start(&run->slice, 0, fault) != 0 || run_slices(run, fault) != 0) {
        return fault->code;
    }
    fill_result(run, result);
    return 0;
}

void run_cluster_close(struct run_cluster *run)
{
    readers_close(run->readers);
    floor_nodes_stop(&run->floor);
    cost_cluster_close(&run->cost);
    check_cluster_close(&run->check);
    slice_close(&run->slice);
    ports_close(&run->ports);
    free(run);
}

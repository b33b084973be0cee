/* node.c: start and stop a node. See node.h.
 *
 * Invariant: a device is in `struct node` only while it is open, so close_all() works after any
 * failure. From its first submit on the disk belongs to the poll loop's thread, which closes it.
 */
#include "engine/node/internal.h"

#include "engine/base/clock.h"
#include "engine/config/host_watch.h"
#include "engine/node/polling_thread.h"
#include "engine/wire/wire.h"
#include "net/dpdk/nic_dpdk.h"
#include "net/dpdk/nic_dpdk_capture.h"
#include "net/udp/nic_socket.h"
#include "storage/kernel/disk_survey.h"

#include <string.h>

#define NODE_LOG_MEMORY_BYTES (4u * 1024u * 1024u)
#define FAILED_WAKE_NS        10000000u

_Static_assert(NODE_LOG_MEMORY_BYTES >= LOG_MEMORY_MIN, "the log's slots fit");
_Static_assert(NODE_LOG_MEMORY_BYTES <= LOG_MEMORY_MAX, "the log's slots are bounded");

/* ---- The task of the poll loop, on its thread. ---- */

static int task_open(void *context, uint64_t now_ns, struct fault *fault)
{
    struct node *node = context;
    int result = replica_open(node->replica, now_ns, fault);
    if (result == 0) {
        node_report_open(node, now_ns);
    }
    return result;
}

static uint32_t task_poll(void *context, uint64_t now_ns)
{
    struct node *node = context;
    uint32_t work = replica_poll(node->replica, now_ns);
    peer_hosts_poll(&node->peer_hosts, node->replica, now_ns);
    node_report_poll(node, now_ns, work);
    return work;
}

static bool task_is_working(const void *context)
{
    const struct node *node = context;
    return replica_is_working(node->replica);
}

/* A replica that failed has no timers, but the loop must still wake up to notice a stop. */
static uint64_t task_deadline_ns(const void *context)
{
    const struct node *node = context;
    bool failed = atomic_load_explicit(&node->failure, memory_order_relaxed) != 0;
    bool repairing = atomic_load_explicit(&node->repairing, memory_order_relaxed);
    uint64_t deadline_ns =
        failed ? clock_now_ns() + FAILED_WAKE_NS : replica_deadline_ns(node->replica);
    return repairing && node->report_ns < deadline_ns ? node->report_ns : deadline_ns;
}

static void task_stop(void *context)
{
    struct node *node = context;
    replica_stop(node->replica);
}

static bool task_is_stopped(const void *context)
{
    const struct node *node = context;
    return replica_is_stopped(node->replica);
}

static void task_close(void *context)
{
    struct node *node = context;
    node_disk_close(node);
}

/* ---- Start and stop. ---- */

static void fill_replica_config(const struct node_config *config, struct replica_config *replica)
{
    const struct config *cluster = config->cluster;
    *replica = (struct replica_config){
        .cluster = cluster->cluster,
        .group = NODE_GROUP,
        .self = config->self->id,
        .node_count = cluster->node_count,
        .election_min_ns = cluster->election_min_ns,
        .election_max_ns = cluster->election_max_ns,
        .heartbeat_ns = cluster->heartbeat_ns,
        .catchup_bytes_per_s = cluster->catchup_bytes_per_s,
        .scrub_bytes_per_s = cluster->scrub_bytes_per_s,
        .scrub_every_ns = cluster->scrub_every_ns,
        .disk_stall_ns = cluster->disk_stall_ns,
        .log_memory_bytes = NODE_LOG_MEMORY_BYTES,
        .retention_bytes = cluster->retention_bytes,
        .seed = config->seed,
        .accept = config->accept,
    };
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        replica->nodes[i] =
            (struct replica_node){.id = cluster->nodes[i].id, .address = cluster->nodes[i].address};
    }
}

/* Host names enter the replicated configuration as typed. */
static void add_address_texts(struct node *node, struct replica_config *replica)
{
    const struct config *cluster = node->config.cluster;
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        const struct config_node *listed = &cluster->nodes[i];
        if (listed->host[0] != '\0') {
            (void)snprintf(node->address_texts[i], MEMBER_ADDRESS_BYTES, "%s:%u", listed->host,
                           listed->port);
            replica->nodes[i].text = node->address_texts[i];
        }
    }
}

static uint64_t memory_bytes(const struct node_config *config, const struct replica_config *replica)
{
    return replica_memory_bytes(replica) + nic_socket_memory_bytes(NIC_RUN_BUFFERS) +
           node_disk_memory_bytes(config) + 4ull * PAGE_BYTES;
}

uint64_t node_memory_bytes(const struct config *cluster, const struct config_node *self)
{
    struct node_config config = {.cluster = cluster, .self = self};
    struct replica_config replica;
    fill_replica_config(&config, &replica);
    return memory_bytes(&config, &replica);
}

uint32_t node_frame_bytes_min(void)
{
    return wire_head_bytes(WIRE_ENTRY) + FRAGMENT_BYTES_MIN;
}

static int open_memory(struct node *node, const struct replica_config *replica, struct fault *fault)
{
    const struct config *cluster = node->config.cluster;
    bool durable = cluster->durability == CONFIG_DSYNC;
    uint64_t bytes = memory_bytes(&node->config, replica);
    int result = mem_open_huge(&node->mem, bytes);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory for node %u: it needs %llu MiB%s",
                  node->config.self->id, (unsigned long long)(bytes >> 20),
                  durable ? "" : ", its log included: lower `[storage] size`");
    }
    return result;
}

/* The CPU that all poll loops share while CPU time is limited: that of the disk's interrupts. */
static int common_cpu(const struct node *node)
{
    if (node->config.cpu >= 0) {
        return -1; /* The user chose a CPU. */
    }
    struct disk_device device = {.interrupt_cpu = -1};
    if (node->config.cluster->durability == CONFIG_DSYNC) {
        disk_device_read(&device, node->config.log_path);
    }
    return polling_thread_common_cpu(device.interrupt_cpu);
}

void node_watch(struct node *node)
{
    if (UNLIKELY(disk_is_stuck(node->opened_disk, &node->disk_watch, clock_now_ns()))) {
        node->config.stuck(&node->config);
    }
}

/* Called on the thread of node_start() and node_stop() while they wait for the poll loop. */
static void watch_loop(void *context)
{
    struct node *node = context;
    struct disk *disk = node->opened_disk;
    node_watch(node);
    if (!node->started &&
        node->config.opening(atomic_load_explicit(&disk->transfer_bytes, memory_order_relaxed))) {
        disk_cancel(disk);
    }
}

static int start_loop(struct node *node, struct fault *fault)
{
    node->opened_disk = node->disk;
    struct poll_loop_config config = {
        .cpu = node->config.cpu,
        .idle = node->config.idle,
        .common_cpu = common_cpu(node),
        .mem = &node->mem,
        .enter = node_has_eal(node) ? nic_dpdk_thread_enter : NULL,
        .leave = node_has_eal(node) ? nic_dpdk_thread_leave : NULL,
        .waiting = watch_loop,
        .waiting_context = node,
    };
    struct poll_loop_set set = {
        .task_count = 1,
        .tasks = {{
            .context = node,
            .open = task_open,
            .poll = task_poll,
            .is_working = task_is_working,
            .deadline_ns = task_deadline_ns,
            .stop = task_stop,
            .is_stopped = task_is_stopped,
            .close = task_close,
        }},
        .fd_count = 1,
        .fds = {nic_wait_fd(node->nic)},
    };
    /* A memory disk has no descriptor. It completes at the next poll, so no loop waits for it. */
    if (disk_wait_fd(node->disk) >= 0) {
        set.fds[set.fd_count++] = disk_wait_fd(node->disk);
    }
    poll_loop_init(&node->loop, &config);
    uint32_t number = poll_loop_add_set(&node->loop, &set);
    int result = poll_loop_start(&node->loop, fault);
    if (result == 0) {
        node->started = true;
        poll_loop_select(&node->loop, number);
    }
    return result;
}

static void close_all(struct node *node)
{
    ASSERT(node->capture == NULL);
    bool closed = node->disk == NULL || disk_close_unless_busy(node->disk);
    node->disk = closed ? NULL : node->disk;
    if (node->nic != NULL) {
        nic_close(node->nic);
        node->nic = NULL;
    }
    if (node_has_eal(node)) {
        nic_dpdk_stop();
    }
    if (node->mem.base != NULL && closed) {
        mem_close(&node->mem);
    }
}

int node_start(struct node *node, const struct node_config *config, FILE *out, struct fault *fault)
{
    ASSERT(config->self != NULL);
    ASSERT(config->cluster->durability == CONFIG_MEMORY || config->log_path != NULL);
    memset(node, 0, sizeof *node);
    node->config = *config;
    node->out = out;
    node->peer_hosts = (struct peer_hosts){.config = config->cluster, .out = out};
    struct replica_config replica;
    fill_replica_config(config, &replica);
    add_address_texts(node, &replica);
    node_port_prefer_memory(node);
    int result = host_watch_start(config->cluster, config->self, out, fault);
    if (result == 0) {
        result = open_memory(node, &replica, fault);
    }
    /* The disk comes first: its lock finds a second process that runs this node. */
    if (result == 0) {
        result = node_disk_open(node, fault);
    }
    if (result == 0) {
        result = node_port_open(node, fault);
    }
    if (result == 0 && config->pcap != NULL) {
        result = nic_dpdk_capture_open(&node->capture, node->nic, config->pcap, fault);
    }
    if (result == 0) {
        node_port_describe(node);
        replica.facts = node->facts;
        replica.fact_count = node->fact_count;
        node->replica = replica_create(&node->mem, &replica, node->nic, node->disk);
        if (config->verbose) {
            mem_print(&node->mem, out);
        }
        node_port_print(node, out);
        node_disk_print(node, out);
        result = start_loop(node, fault);
    }
    if (result != 0) {
        node_capture_close(node, out);
        close_all(node);
    }
    return result;
}

/* Print the port's counters that are not 0, on one line. */
static void print_counters(const struct node *node, FILE *out)
{
    const struct nic_counters *counters = &node->nic->counters;
    uint64_t values[sizeof(*counters) / sizeof(uint64_t)];
    memcpy(values, counters, sizeof values);
    fprintf(out, "port counted:");
    for (uint32_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        if (values[i] > 0) {
            fprintf(out, " %s %llu", nic_counter_names[i], (unsigned long long)values[i]);
        }
    }
    fprintf(out, "\n");
}

void node_stop(struct node *node, FILE *counters_out)
{
    ASSERT(node->started);
    if (node_is_repairing(node)) {
        disk_cancel(node->opened_disk); /* The loop's thread may be reading the whole log. */
    }
    poll_loop_stop(&node->loop);
    print_counters(node, counters_out);
    node_capture_close(node, counters_out);
    node->started = false;
    close_all(node);
}

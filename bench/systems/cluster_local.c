/* cluster_local.c: see cluster_local.h.
 *
 * Invariant: every member that is set was opened or created, so cluster_local_close() works after
 * any failure.
 */
#define _GNU_SOURCE /* gettid() */
#include "bench/systems/cluster_local.h"

#include "bench/options/log_size.h"
#include "engine/base/assert.h"
#include "engine/config/config.h"
#include "engine/tools/common/create_log.h"
#include "engine/wire/wire.h"
#include "storage/disks/disk_memory.h"
#include "storage/disks/disk_uring.h"
#include "storage/kernel/disk_survey.h"
#include "storage/layout/format.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define PUBLISH_NS       100000u    /* Between two reports of a replica's progress. */
#define SLOW_TURN_NS     250000000u /* Then the next disk is the slow one. */
#define CLOSE_NAP_NS     1000000
#define CLOSE_NAPS_MAX   2000u
#define FLOOR_FILE_BYTES (16u * 1024u * 1024u)

/* ---- The tasks of the poll loop. ---- */

/* Slow this node's disk during its turn. At the end of a turn the disk releases what it holds. */
static void take_slow_turn(struct cluster_node *node, uint64_t now_ns)
{
    const struct cluster_slow_disk *slow = &node->config->slow_disk;
    uint64_t turn = now_ns / SLOW_TURN_NS;
    uint64_t delay_ns = turn % node->config->node_count == node->number ? slow->delay_ns : 0;
    if (delay_ns != atomic_load_explicit(&node->slow.delay_ns, memory_order_relaxed)) {
        uint64_t generation = atomic_load_explicit(&node->slow.generation, memory_order_relaxed);
        disk_slow_set(&node->slow, delay_ns, slow->share,
                      (slow->seed * VOTERS_MAX + node->number) << 32 | generation);
    }
}

static uint32_t node_poll(void *context, uint64_t now_ns)
{
    struct cluster_node *node = context;
    node->polled_ns = now_ns;
    uint32_t work = replica_poll(node->replica, now_ns);
    struct cluster_progress *progress = &node->progress;
    if (now_ns - node->published_ns >= PUBLISH_NS) {
        take_slow_turn(node, now_ns);
        struct replica_status status;
        replica_status(node->replica, &status);
        atomic_store_explicit(&progress->durable_index, status.durable_index, memory_order_relaxed);
        atomic_store_explicit(&progress->commit_index, status.commit_index, memory_order_relaxed);
        atomic_store_explicit(&progress->end_offset, status.log_end_offset, memory_order_release);
        atomic_store_explicit(&progress->failed, status.failed, memory_order_relaxed);
        atomic_store_explicit(&progress->leads,
                              status.role == RAFT_LEADER && status.accepts_proposals,
                              memory_order_relaxed);
        node->published_ns = now_ns;
    }
    return work;
}

static int node_open(void *context, uint64_t now_ns, struct fault *fault)
{
    struct cluster_node *node = context;
    node->thread = gettid();
    node->published_ns = now_ns;
    return replica_open(node->replica, now_ns, fault);
}

static uint64_t node_outstanding(const void *context)
{
    const struct cluster_node *node = context;
    return replica_outstanding(node->replica);
}

static bool node_is_working(const void *context)
{
    const struct cluster_node *node = context;
    return replica_is_working(node->replica);
}

static bool node_leads(const void *context)
{
    const struct cluster_node *node = context;
    return atomic_load_explicit(&node->progress.leads, memory_order_relaxed) != 0;
}

static uint64_t node_deadline_ns(const void *context)
{
    const struct cluster_node *node = context;
    return port_keys_deadline_ns(node->nic, node->polled_ns, replica_deadline_ns(node->replica));
}

static void node_stop(void *context)
{
    struct cluster_node *node = context;
    replica_stop(node->replica);
}

static bool node_is_stopped(const void *context)
{
    const struct cluster_node *node = context;
    return replica_is_stopped(node->replica);
}

/* Wait for the requests in flight, and close the disk on the thread that owns it. A disk that hangs
 * stays open until the process ends. */
static void node_close(void *context)
{
    struct cluster_node *node = context;
    struct disk_done done[DISK_QUEUE_MAX];
    for (uint32_t i = 0; i < CLOSE_NAPS_MAX && node->disk->in_flight > 0; i++) {
        struct timespec nap = {.tv_nsec = CLOSE_NAP_NS};
        (void)nanosleep(&nap, NULL);
        (void)disk_poll(node->disk, done, DISK_QUEUE_MAX);
    }
    (void)disk_close_unless_busy(node->disk);
    node->disk = NULL;
}

/* ---- Opening. ---- */

static struct replica_config replica_config(const struct cluster_local *cluster, uint32_t number)
{
    struct config defaults;
    config_default_local(&defaults, cluster->config.node_count);
    struct replica_config config = replica_config_of(&defaults, cluster->addresses[number].id);
    config.cluster = cluster->cluster;
    config.group = CLUSTER_GROUP;
    config.stopped_ns = &cluster->loop.clocks[0].stopped_ns; /* The replicas are the first set. */
    config.log_memory_bytes = cluster->config.log_memory_bytes;
    config.retention_bytes = cluster->config.retention_bytes;
    config.seed = cluster->config.seed * NODES_MAX + number;
    memcpy(config.nodes, cluster->addresses,
           cluster->config.node_count * sizeof(cluster->addresses[0]));
    return config;
}

/* A port has slots for all frames of the load that may be under way, and as many for frames of the
 * replicas. A frame without a slot would be lost, and its records never answered. */
static uint32_t slots_for(uint32_t frames_max)
{
    ASSERT(frames_max <= CLUSTER_FRAMES_MAX);
    uint32_t slots = NIC_RING_SLOTS;
    while (slots < CLUSTER_SLOTS_MAX && slots < 2 * frames_max) {
        slots *= 2;
    }
    ASSERT(slots >= 2 * frames_max);
    return slots;
}

static int open_ports(struct cluster_local *cluster, struct fault *fault)
{
    const struct cluster_local_config *config = &cluster->config;
    struct ports_config ports = {
        .spec = config->net,
        .node_count = config->node_count,
        .set_count = config->group_count,
        .slots = slots_for(config->frames_max),
        .frame_bytes_min = wire_head_bytes(WIRE_ENTRY) + FRAGMENT_BYTES_MIN,
        .eal_argc = config->eal_argc,
        .eal_argv = config->eal_argv,
    };
    int result = ports_open(&cluster->ports, &ports, fault);
    for (uint32_t i = 0; i <= config->node_count; i++) {
        cluster->addresses[i].id = (uint8_t)(i < config->node_count ? i + 1 : 0);
        cluster->addresses[i].address = cluster->ports.addresses[i];
        const struct port_owner owner = {cluster->cluster, cluster->addresses[i].id};
        if (result == 0) {
            result = ports_give_keys(&cluster->ports, i, key_file_path(NULL), owner, fault);
        }
    }
    return result;
}

/* Give the node a store id, and return how to format its log. */
static struct format_config choose_format(struct cluster_local *cluster, uint32_t number)
{
    cluster->nodes[number].store = random_id();
    return (struct format_config){
        .cluster = cluster->cluster,
        .store = cluster->nodes[number].store,
        .node = cluster->addresses[number].id,
        .segment_bytes = log_size_segment_bytes(cluster->config.log_bytes),
    };
}

/* Create a formatted log file, and a file for the floor beside it. */
static int create_files(struct cluster_local *cluster, uint32_t number, struct fault *fault)
{
    struct cluster_node *node = &cluster->nodes[number];
    int length =
        snprintf(node->folder, sizeof(node->folder), "%s/n%u", cluster->config.folder, number + 1);
    bool fits = length > 0 && (size_t)length < sizeof(node->folder);
    length = snprintf(node->floor_path, sizeof(node->floor_path), "%s/n%u/floor",
                      cluster->config.folder, number + 1);
    fits = fits && length > 0 && (size_t)length < sizeof(node->floor_path);
    if (!fits || !data_log_path(node->folder, node->path, sizeof(node->path))) {
        fault_set(fault, FAULT_ENVIRONMENT, "the name of the folder %.64s... is too long",
                  cluster->config.folder);
        return -ENAMETOOLONG;
    }
    struct format_config format = choose_format(cluster, number);
    (void)unlink(node->floor_path); /* A killed run may have left it. */
    int result = create_log(node->folder, cluster->config.log_bytes, &format, false, fault);
    node->created = result == 0;
    bool fit = geometry_fit(&node->geometry, cluster->config.log_bytes, format.segment_bytes,
                            WRITE_WINDOW_BYTES);
    ASSERT(fit || result != 0);
    if (result == 0 && cluster->config.floors) {
        result = disk_file_create(node->floor_path, FLOOR_FILE_BYTES, fault);
    }
    return result;
}

static int open_disk(struct cluster_local *cluster, uint32_t number, struct fault *fault)
{
    struct cluster_node *node = &cluster->nodes[number];
    if (cluster->config.durable) {
        struct disk_uring_config disk = {.path = node->path,
                                         .access = DISK_ACCESS_WRITE,
                                         .region = node->mem.base,
                                         .region_bytes = node->mem.bytes};
        return disk_uring_open(&node->disk, &node->mem, &disk, fault);
    }
    node->disk = disk_memory_open(&node->mem, cluster->config.log_bytes);
    struct format_config format = choose_format(cluster, number);
    uint8_t *page = mem_alloc(&node->mem, "format: one page", 1, PAGE_BYTES, PAGE_BYTES);
    return storage_format(node->disk, &format, page, &node->geometry, fault);
}

static int slow_down_disk(struct cluster_node *node, struct fault *fault)
{
    struct disk_slow_config config = {.below = node->disk, .settings = &node->slow};
    struct disk *slow = NULL;
    disk_slow_set(&node->slow, 0, 0, 0);
    int result = disk_slow_open(&slow, &node->mem, &config, fault);
    node->disk = result == 0 ? slow : node->disk;
    return result;
}

static int open_node(struct cluster_local *cluster, uint32_t number, struct fault *fault)
{
    struct cluster_node *node = &cluster->nodes[number];
    struct replica_config replica = replica_config(cluster, number);
    uint64_t bytes = replica_memory_bytes(&replica) + disk_slow_memory_bytes() + 4 * PAGE_BYTES;
    bytes += cluster->config.durable ? disk_uring_memory_bytes()
                                     : disk_memory_memory_bytes(cluster->config.log_bytes);
    if (number == 0) {
        bytes += floor_memory_bytes(); /* For the whole floor. */
    }
    int result = mem_open_huge(&node->mem, bytes);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "no memory for a replica: %" PRIu64 " MiB are needed for each; lower --log-size",
                  bytes >> 20);
        return result;
    }
    node->config = &cluster->config;
    node->number = number;
    result = open_disk(cluster, number, fault);
    if (result == 0 && cluster->config.slow_disk.delay_ns > 0) {
        result = slow_down_disk(node, fault);
    }
    if (result != 0) {
        return result;
    }
    node->nic = cluster->ports.keyed[number];
    node->replica = replica_create(&node->mem, &replica, node->nic, node->disk);
    return 0;
}

static void add_sets(struct cluster_local *cluster)
{
    struct poll_loop_set replicas = {0};
    struct poll_loop_set floors = {0};
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        struct cluster_node *node = &cluster->nodes[i];
        replicas.tasks[replicas.task_count++] = (struct poll_loop_task){
            .context = node,
            .open = node_open,
            .poll = node_poll,
            .is_working = node_is_working,
            .outstanding = node_outstanding,
            .deadline_ns = node_deadline_ns,
            .leads = node_leads,
            .stop = node_stop,
            .is_stopped = node_is_stopped,
            .close = node_close,
        };
        replicas.fds[replicas.fd_count++] = nic_wait_fd(cluster->ports.nics[i]);
        replicas.fds[replicas.fd_count++] = disk_wait_fd(node->disk);
        cluster->floor.nodes[i].path = node->floor_path;
        floors.tasks[floors.task_count++] = floor_task(&cluster->floor.nodes[i]);
        floors.fds[floors.fd_count++] = nic_wait_fd(cluster->ports.nics[i]);
    }
    cluster->replicas_set = poll_loop_add_set(&cluster->loop, &replicas);
    if (cluster->config.floors) {
        cluster->floor_set = poll_loop_add_set(&cluster->loop, &floors);
    }
}

static void print_memory(const struct cluster_local *cluster, FILE *out)
{
    uint32_t node_count = cluster->config.node_count;
    fprintf(out, "replica 1, with the floor of all:\n");
    mem_print(&cluster->nodes[0].mem, out);
    if (node_count > 1) {
        fprintf(out, "each of %u other replicas:\n", node_count - 1);
        mem_print(&cluster->nodes[1].mem, out);
    }
    fprintf(out, "%-32s %10u x %10" PRIu64 " = %14" PRIu64 "\n", "ports: rings and buffers",
            node_count + 1, cluster->ports.bytes / (node_count + 1), cluster->ports.bytes);
}

uint64_t cluster_local_memory_bytes(const struct cluster_local *cluster)
{
    uint64_t bytes = cluster->ports.bytes;
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        bytes += cluster->nodes[i].mem.bytes;
    }
    return bytes;
}

static int start_loop(struct cluster_local *cluster, FILE *memory_out, struct fault *fault)
{
    struct floor_config floor = {
        .node_count = cluster->config.node_count,
        .durable = cluster->config.durable,
    };
    for (uint32_t i = 0; i < floor.node_count; i++) {
        floor.nics[i] = cluster->ports.nics[i];
        floor.addresses[i] = cluster->addresses[i].address;
    }
    floor_init(&cluster->floor, &cluster->nodes[0].mem, &floor);
    struct poll_loop_config loop = {
        .cpu = cluster->config.cpu,
        .idle = cluster->config.idle,
        .shares_cpu = cluster->config.shares_cpu,
        .common_cpu = cluster->config.common_cpu,
        .exclusive_core = cluster->config.exclusive_core,
    };
    ports_prepare_loop(&cluster->ports, &loop);
    poll_loop_init(&cluster->loop, &loop);
    add_sets(cluster);
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        mem_seal(&cluster->nodes[i].mem);
    }
    if (memory_out != NULL) {
        print_memory(cluster, memory_out);
    }
    int result = poll_loop_start(&cluster->loop, fault);
    cluster->started = result == 0;
    return result;
}

int cluster_local_open(struct cluster_local *cluster,
                       const struct cluster_local_config *config,
                       FILE *memory_out,
                       struct fault *fault)
{
    ASSERT(config->node_count >= 1);
    ASSERT(config->node_count <= VOTERS_MAX);
    ASSERT(!config->durable || config->folder != NULL);
    *cluster = (struct cluster_local){.config = *config, .cluster = random_id()};
    int result = config->durable ? disk_durability_check(config->folder, false, fault) : 0;
    for (uint32_t i = 0; i < config->node_count; i++) {
        cluster->addresses[i].id = (uint8_t)(i + 1);
        if (config->durable && result == 0) {
            result = create_files(cluster, i, fault);
        }
    }
    if (result == 0) {
        result = open_ports(cluster, fault);
    }
    for (uint32_t i = 0; i < config->node_count && result == 0; i++) {
        result = open_node(cluster, i, fault);
    }
    return result == 0 ? start_loop(cluster, memory_out, fault) : result;
}

int cluster_local_leader(struct cluster_local *cluster)
{
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        if (atomic_load_explicit(&cluster->nodes[i].progress.leads, memory_order_relaxed) != 0) {
            return (int)i;
        }
    }
    return -1;
}

bool cluster_local_is_registered(const struct cluster_local *cluster)
{
    bool registered = cluster->config.durable;
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        registered = registered && cluster->nodes[i].disk->registered;
    }
    return registered;
}

void cluster_local_close(struct cluster_local *cluster, bool remove)
{
    if (cluster->started) {
        poll_loop_stop(&cluster->loop);
        cluster->started = false;
    }
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        struct cluster_node *node = &cluster->nodes[i];
        if (node->disk != NULL) {
            disk_close(node->disk);
            node->disk = NULL;
        }
        if (node->created) {
            (void)unlink(node->floor_path);
        }
        if (node->created && remove) {
            (void)unlink(node->path);
            (void)rmdir(node->folder);
        }
        if (node->mem.base != NULL) {
            mem_close(&node->mem);
        }
    }
    ports_close(&cluster->ports);
}

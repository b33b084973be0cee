/* cluster_local.c: see cluster_local.h.
 *
 * Invariant: every member that is set was opened or created, so cluster_local_close() works after
 * any failure.
 */
#define _GNU_SOURCE /* gettid() */
#include "bench/systems/cluster_local.h"

#include "bench/options/log_size.h"
#include "engine/base/clock.h"
#include "engine/config/config.h"
#include "engine/os/quota.h"
#include "engine/tools/common/create_log.h"
#include "engine/wire/wire.h"
#include "storage/disks/disk_memory.h"
#include "storage/disks/disk_posix.h"
#include "storage/disks/disk_uring.h"
#include "storage/kernel/disk_survey.h"
#include "storage/layout/format.h"

#include <inttypes.h>
#include <unistd.h>

constexpr uint32_t PUBLISH_NS = 100'000;       /* Between two reports of a replica's progress. */
constexpr uint32_t SLOW_TURN_NS = 250'000'000; /* Then the next disk is the slow one. */
constexpr int CLOSE_NAP_NS = 1'000'000;
constexpr uint32_t CLOSE_NAPS_MAX = 2000;
constexpr uint32_t LOG_MEMORY_BYTES = 4u * 1024u * 1024u;
constexpr uint32_t FLOOR_FILE_BYTES = 16u * 1024u * 1024u;

/* ---- The tasks of the poll loop. ---- */

/* Slow this node's disk during its turn. At the end of a turn the disk releases what it holds. */
static void take_slow_turn(struct cluster_node *node, uint64_t now_ns)
{
    const struct slow_disk *slow = &node->cluster->slow_disk;
    uint64_t turn = now_ns / SLOW_TURN_NS;
    uint64_t delay_ns = turn % node->cluster->node_count == node->number ? slow->delay_ns : 0;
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
        clock_sleep_ns(CLOSE_NAP_NS);
        (void)disk_poll(node->disk, done, DISK_QUEUE_MAX);
    }
    (void)disk_close_unless_busy(node->disk);
    node->disk = nullptr;
}

/* ---- Opening. ---- */

static struct replica_config replica_config(const struct cluster_local *cluster, uint32_t number)
{
    struct config defaults;
    config_default_local(&defaults, cluster->node_count);
    struct replica_config config = replica_config_of(&defaults, (uint8_t)(number + 1));
    config.cluster = cluster->cluster;
    config.stopped_ns = &cluster->loop.clocks[CLUSTER_REPLICAS_SET].stopped_ns;
    config.log_memory_bytes = LOG_MEMORY_BYTES;
    config.retention_bytes = cluster->options->retention_bytes;
    if (!cluster->options->memory && cluster->slow_disk.delay_ns == 0) {
        struct disk_device device;
        disk_device_read(&device, cluster->folder);
        config.disk_flushes = device.durability.means == DURABILITY_FLUSH;
    }
    config.seed = cluster->options->seed * NODES_MAX + number;
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        config.nodes[i] = (struct replica_node){(uint8_t)(i + 1), cluster->ports.addresses[i]};
    }
    return config;
}

/* A port has slots for all frames of the load that may be in flight, and as many for frames of the
 * replicas. A frame without a slot would be lost, and its records never answered. */
static uint32_t slots_for(const struct options *options)
{
    uint32_t frames_max =
        floor_frames_max(options_load(options).outstanding_max, options->size_bytes);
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
    struct ports_config ports = {
        .spec = cluster->net,
        .node_count = cluster->node_count,
        .set_count = cluster->options->groups,
        .slots = slots_for(cluster->options),
        .frame_bytes_min = wire_head_bytes(WIRE_ENTRY) + FRAGMENT_BYTES_MIN,
        .eal = cluster->options->eal,
    };
    int result = ports_open(&cluster->ports, &ports, fault);
    return result == 0 ? ports_give_all_keys(&cluster->ports, cluster->cluster, fault) : result;
}

static struct format_config choose_format(const struct cluster_local *cluster, uint32_t number)
{
    return (struct format_config){
        .cluster = cluster->cluster,
        .store = random_id(),
        .node = (uint8_t)(number + 1),
        .segment_bytes = log_size_segment_bytes(cluster->options->log_bytes),
    };
}

/* Create a formatted log file, and a file for the floor beside it. */
static int create_files(struct cluster_local *cluster, uint32_t number, struct fault *fault)
{
    struct cluster_node *node = &cluster->nodes[number];
    char folder[PATH_MAX];
    if (snprintf(folder, PATH_MAX, "%s/n%u", cluster->folder, number + 1) >= PATH_MAX ||
        snprintf(node->floor_path, PATH_MAX, "%s/floor", folder) >= PATH_MAX ||
        !data_log_path(folder, node->path, PATH_MAX)) {
        node->floor_path[0] = '\0'; /* A truncated path must not be removed. */
        return fault_set(fault, FAULT_ENVIRONMENT, "the name of the folder %.64s... is too long",
                         cluster->folder);
    }
    struct format_config format = choose_format(cluster, number);
    (void)unlink(node->floor_path); /* A killed run may have left it. */
    int result = create_log(folder, cluster->options->log_bytes, &format, false, fault);
    if (result == 0 && !cluster->options->no_floor) {
        result = disk_file_create(node->floor_path, FLOOR_FILE_BYTES, fault);
    }
    return result;
}

static uint64_t disk_bytes_of_memory(const struct options *options)
{
    if (options->memory) {
        return disk_memory_memory_bytes(options->log_bytes);
    }
    return options->posix ? disk_posix_memory_bytes() : disk_uring_memory_bytes();
}

static int open_disk(struct cluster_local *cluster, uint32_t number, struct fault *fault)
{
    struct cluster_node *node = &cluster->nodes[number];
    if (cluster->options->posix) {
        struct disk_posix_config disk = {.path = node->path, .access = DISK_ACCESS_WRITE};
        return disk_posix_open(&node->disk, &node->mem, &disk, fault);
    }
    if (!cluster->options->memory) {
        struct disk_uring_config disk = {.path = node->path,
                                         .access = DISK_ACCESS_WRITE,
                                         .region = node->mem.base,
                                         .region_bytes = node->mem.bytes};
        return disk_uring_open(&node->disk, &node->mem, &disk, fault);
    }
    node->disk = disk_memory_open(&node->mem, cluster->options->log_bytes);
    struct format_config format = choose_format(cluster, number);
    uint8_t *page = mem_alloc(&node->mem, "format: one page", 1, PAGE_BYTES, PAGE_BYTES);
    return storage_format(node->disk, &format, page, &(struct geometry){0}, fault);
}

static int slow_down_disk(struct cluster_node *node, struct fault *fault)
{
    struct disk_slow_config config = {.below = node->disk, .settings = &node->slow};
    struct disk *slow = nullptr;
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
    bytes += disk_bytes_of_memory(cluster->options);
    if (number == 0) {
        bytes += floor_memory_bytes(); /* For the whole floor. */
    }
    if (quota_memory_check(bytes, fault) != 0) {
        return fault_errno(fault);
    }
    if (mem_open_huge(&node->mem, bytes) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "no memory for a replica: %" PRIu64
                         " MiB are needed for each; lower --log-size",
                         bytes >> 20);
    }
    node->cluster = cluster;
    node->number = number;
    if (open_disk(cluster, number, fault) != 0 ||
        (cluster->slow_disk.delay_ns > 0 && slow_down_disk(node, fault) != 0)) {
        return fault_errno(fault);
    }
    node->nic = cluster->ports.keyed[number];
    node->replica = replica_create(&node->mem, &replica, node->nic, node->disk);
    return 0;
}

static void add_sets(struct cluster_local *cluster)
{
    struct poll_loop_set replicas = {0};
    struct poll_loop_set floors = {0};
    for (uint32_t i = 0; i < cluster->node_count; i++) {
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
    uint32_t number = poll_loop_add_set(&cluster->loop, &replicas);
    ASSERT(number == CLUSTER_REPLICAS_SET);
    if (!cluster->options->no_floor) {
        cluster->floor_set = poll_loop_add_set(&cluster->loop, &floors);
    }
}

static void print_memory(const struct cluster_local *cluster, FILE *out)
{
    uint32_t node_count = cluster->node_count;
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
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        bytes += cluster->nodes[i].mem.bytes;
    }
    return bytes;
}

static int start_loop(struct cluster_local *cluster, struct fault *fault)
{
    struct floor_config floor = {
        .node_count = cluster->node_count,
        .durable = !cluster->options->memory,
    };
    for (uint32_t i = 0; i < floor.node_count; i++) {
        floor.nics[i] = cluster->ports.nics[i];
        floor.addresses[i] = cluster->ports.addresses[i];
    }
    floor_init(&cluster->floor, &cluster->nodes[0].mem, &floor);
    ports_prepare_loop(&cluster->ports, &cluster->placement);
    poll_loop_init(&cluster->loop, &cluster->placement);
    add_sets(cluster);
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        mem_freeze(&cluster->nodes[i].mem);
    }
    if (cluster->options->verbose) {
        print_memory(cluster, stderr);
    }
    int result = poll_loop_start(&cluster->loop, fault);
    cluster->started = result == 0;
    return result;
}

int cluster_local_open(struct cluster_local *cluster, struct fault *fault)
{
    bool durable = !cluster->options->memory;
    cluster->node_count = cluster->options->nodes;
    ASSERT(cluster->node_count >= 1);
    ASSERT(cluster->node_count <= VOTERS_MAX);
    cluster->cluster = random_id();
    int result = durable ? disk_durability_check(cluster->folder, false, fault) : 0;
    for (uint32_t i = 0; i < cluster->node_count && durable && result == 0; i++) {
        result = create_files(cluster, i, fault);
    }
    if (result == 0) {
        result = open_ports(cluster, fault);
    }
    for (uint32_t i = 0; i < cluster->node_count && result == 0; i++) {
        result = open_node(cluster, i, fault);
    }
    return result == 0 ? start_loop(cluster, fault) : result;
}

uint8_t cluster_local_leader(struct cluster_local *cluster)
{
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        if (atomic_load_explicit(&cluster->nodes[i].progress.leads, memory_order_relaxed) != 0) {
            return (uint8_t)(i + 1);
        }
    }
    return 0;
}

void cluster_local_close(struct cluster_local *cluster)
{
    if (cluster->started) {
        poll_loop_stop(&cluster->loop);
        cluster->started = false;
    }
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        struct cluster_node *node = &cluster->nodes[i];
        if (node->disk != nullptr) {
            disk_close(node->disk);
            node->disk = nullptr;
        }
        (void)unlink(node->floor_path);
        mem_close(&node->mem);
    }
    ports_close(&cluster->ports);
}

/* node.c: start and stop one group of a node. See node.h.
 *
 * Invariant: a device is in `struct node` only while it is open, so node_close() works after any
 * failure. From its first submit on the disk belongs to the poll loop's thread, which closes it.
 */
#include "engine/node/internal.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/node/polling_thread.h"
#include "engine/os/huge_pages.h"
#include "engine/wire/wire.h"
#include "net/dpdk/nic_dpdk.h"
#include "net/dpdk/nic_dpdk_port.h"
#include "net/udp/nic_socket.h"
#include "storage/kernel/disk_survey.h"

#include <string.h>

constexpr uint32_t NODE_LOG_MEMORY_BYTES = 4u * 1024u * 1024u;
constexpr uint32_t FAILED_WAKE_NS = 10'000'000;
constexpr uint32_t CHORES_NS = 50'000'000;

static_assert(NODE_LOG_MEMORY_BYTES >= LOG_MEMORY_MIN, "the log's slots fit");
static_assert(NODE_LOG_MEMORY_BYTES <= LOG_MEMORY_MAX, "the log's slots are bounded");

/* ---- The task of the poll loop, on its thread. ---- */

static int task_open(void *context, uint64_t now_ns, struct fault *fault)
{
    struct node *node = context;
    int result = replica_open(node->replica, now_ns, fault);
    if (result == 0) {
        node_report_open(node, now_ns);
        atomic_store_explicit(&node->was_opened, true, memory_order_release);
    } else {
        node_report_failure(node, result, fault);
    }
    return result;
}

[[gnu::noinline]] static void do_chores(struct node *node, uint64_t now_ns)
{
    uint64_t hosts_ns = peer_hosts_poll(&node->peer_hosts, node->replica, now_ns);
    node->chores_ns = min_u64(now_ns + CHORES_NS, hosts_ns);
    if (!atomic_load_explicit(&node->repairing, memory_order_relaxed)) {
        permission_poll(&node->permission, node->replica, now_ns);
    }
    node_report_changes(node, now_ns);
    node_port_report_arp(node);
    lifeline_exchange(&node->lifeline, node->replica, now_ns);
}

static uint32_t task_poll(void *context, uint64_t now_ns)
{
    struct node *node = context;
    if (UNLIKELY(key_watch_poll(&node->keyed, now_ns, node->out))) {
        replica_add_protection(node->replica, node->keyed.required_protection);
    }
    uint32_t work = replica_poll(node->replica, now_ns);
    lifeline_poll(&node->lifeline, node->replica, now_ns);
    node_report_poll(node, now_ns, work);
    if (UNLIKELY(now_ns >= node->chores_ns)) {
        do_chores(node, now_ns);
    }
    return work;
}

/* The loop's time stood still while the log was opened. */
static int64_t wall_offset_ns(void *context)
{
    const struct node *node = context;
    return clock_wall_offset_ns() + (int64_t)node->loop.clocks[0].stopped_ns;
}

static uint64_t task_outstanding(const void *context)
{
    const struct node *node = context;
    return replica_outstanding(node->replica);
}

static uint64_t task_commit_ns(const void *context)
{
    const struct node *node = context;
    return replica_commit_ns(node->replica);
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
        failed ? clock_now_ns() + FAILED_WAKE_NS
               : key_watch_deadline_ns(&node->keyed, replica_deadline_ns(node->replica));
    return repairing && node->report_ns < deadline_ns ? node->report_ns : deadline_ns;
}

/* A group that stops alone has no others to agree with. */
static bool task_prepare_stop(void *context)
{
    struct node *node = context;
    bool serves =
        node_was_opened(node) && !atomic_load(&node->repairing) && atomic_load(&node->failure) == 0;
    return node->config.file->group_count == 1 || !serves ||
           !atomic_load(&node->shared->is_ending) ||
           succession_poll(&node->succession, node->replica, clock_now_ns());
}

static void task_stop(void *context)
{
    struct node *node = context;
    node->is_stopping = true;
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
    if (node->is_stopping &&
        node_was_opened(node)) { /* A stop is often over before the next chores. */
        node_report_changes(node, node->chores_ns);
    }
    lifeline_stop(&node->lifeline);
    node_end_overload(node);
    node_disk_close(node);
}

/* ---- Start and stop. ---- */

static void fill_replica_config(const struct node_config *config, struct replica_config *replica)
{
    *replica = replica_config_of(config->cluster, config->self->id);
    replica->log_memory_bytes = NODE_LOG_MEMORY_BYTES;
    replica->seed = config->seed;
    replica->accept = config->accept;
    replica->needs_permission = config->permission_path != nullptr;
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
    bool listens_on_all = ip_is_any(config_listen_address(config->self, NIC_UDP).ip);
    return replica_memory_bytes(replica) + nic_socket_memory_bytes(NIC_RUN_BUFFERS) +
           (listens_on_all ? nic_socket_sources_bytes() : 0) + node_disk_memory_bytes(config) +
           4ull * PAGE_BYTES;
}

uint64_t node_memory_bytes(const struct config *cluster, const struct config_node *self)
{
    struct node_config config = {.cluster = cluster, .self = self};
    struct replica_config replica;
    fill_replica_config(&config, &replica);
    return memory_bytes(&config, &replica);
}

/* Huge pages have a limit of their own. */
uint64_t node_resident_bytes(const struct config *cluster,
                             const struct config_node *self,
                             enum nic_kind kind)
{
    uint64_t port_bytes = nic_dpdk_port_pinned_bytes(kind);
    bool has_huge_pages =
        port_bytes > 0 && huge_pages_check(port_bytes, -1, &(struct fault){0}) == 0;
    return node_memory_bytes(cluster, self) + (has_huge_pages ? 0 : port_bytes) +
           (key_file_path(cluster) != nullptr ? seal_clients_memory_bytes() : 0);
}

uint32_t node_frame_bytes_min(void)
{
    return wire_head_bytes(WIRE_ENTRY) + FRAGMENT_BYTES_MIN;
}

static struct replica_host open_stats(struct node *node)
{
    const struct node_config *config = &node->config;
    struct node_stats_config stats = {
        .version = config->version,
        .commit = config->commit,
        .device = config->cluster->durability == CONFIG_DSYNC ? &node->device : nullptr,
        .idle = config->idle,
        .loop = &node->loop,
        .disk = node->disk,
        .replica = &node->replica,
        .lifeline = &node->lifeline.state,
        .begun_count = &node->shared->begun_count,
        .stopped_groups = &node->shared->stopped,
    };
    const struct replica_host host = node_stats_init(&node->stats, &stats);
    node_port_describe(node, &node->stats.report);
    lifeline_describe(config->self, &node->stats.report);
    if (config->file->group_count > 1) {
        report_set(&node->stats.report, REPORT_group, config->group);
        report_set(&node->stats.report, REPORT_groups_stopped, 0);
        report_set(&node->stats.report, REPORT_groups_stopped_high, 0);
    }
    return host;
}

/* On the loop's thread: the kernel takes the pages from the NUMA node of its CPU. A node with one
 * group, or without a CPU of its own, prefers that of the NIC. */
static int open_memory(void *context, struct fault *fault)
{
    struct node *node = context;
    if (node->loop_count == 1 || node->config.cpu < 0) {
        node_port_prefer_memory(node);
    }
    struct replica_config replica;
    fill_replica_config(&node->config, &replica);
    bool durable = node->config.cluster->durability == CONFIG_DSYNC;
    uint64_t bytes = memory_bytes(&node->config, &replica);
    int result = mem_open_huge(&node->mem, bytes);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory for node %u: it needs %llu MiB%s",
                  node->config.self->id, (unsigned long long)(bytes >> 20),
                  durable ? "" : ", its log included: lower `[storage] size`");
    }
    return result;
}

/* Decide whether the loop has its CPU for itself, and where it moves if CPU time is limited. */
static void place_loop(const struct node *node, struct poll_loop_config *loop)
{
    const struct node_config *config = &node->config;
    bool durable = config->cluster->durability == CONFIG_DSYNC;
    loop->exclusive_core =
        poll_loop_cpu_is_own(config->cpu, config->shares_cpu, durable ? &node->device : nullptr);
    bool may_move = config->cpu < 0 && node->loop_count == 1;
    loop->common_cpu = may_move ? polling_thread_common_cpu(node->device.interrupt_cpu) : -1;
    if (config->cpu >= 0 && config->idle == IDLE_AUTO) {
        fprintf(node->out, "CPU %d: %s\n", config->cpu,
                loop->exclusive_core ? "the poll loop spins while no other thread needs this CPU"
                : config->shares_cpu
                    ? "the poll loop yields, because groups share this CPU"
                    : "the poll loop yields, because the disk may interrupt this CPU");
    }
}

int node_create(struct node *node,
                const struct node_config *config,
                uint32_t loop_count,
                struct fault *fault)
{
    ASSERT(config->self != nullptr);
    ASSERT(config->cluster->durability == CONFIG_MEMORY || config->log_path != nullptr);
    node->config = *config;
    node->loop_count = loop_count;
    node->out = config->out;
    node->permission = (struct permission){.path = config->permission_path, .out = config->out};
    permission_look(&node->permission);
    node->device.interrupt_cpu = -1;
    struct peer_hosts *hosts = &node->peer_hosts;
    *hosts = (struct peer_hosts){.config = config->cluster, .out = config->out};
    int result = host_watch_start(&hosts->watch, config->cluster, config->self, config->out, fault);
    if (result != 0) {
        return result;
    }
    struct poll_loop_config loop = {
        .cpu = config->cpu,
        .idle = config->idle,
        .mem = &node->mem,
        .prepare = open_memory,
        .prepare_context = node,
        .enter = node_has_eal(node) ? nic_dpdk_thread_enter : nullptr,
        .leave = node_has_eal(node) ? nic_dpdk_thread_leave : nullptr,
    };
    poll_loop_init(&node->loop, &loop);
    result = poll_loop_create(&node->loop, fault);
    node->has_thread = result == 0;
    return result;
}

static int start_lifeline(struct node *node)
{
    const struct node_config *config = &node->config;
    const struct lifeline_config lifeline = {
        .cluster = config->cluster,
        .self = config->self,
        .address = config_listen_address(config->self, config->spec->kind),
        .out = node->out,
    };
    return lifeline_start(&node->lifeline, &lifeline);
}

static void open_loop(struct node *node)
{
    node->opened_disk = node->disk;
    node->disk->is_patient = node->loop_count > 1; /* Otherwise its service restarts the process. */
    struct poll_loop_set set = {
        .task_count = 1,
        .tasks = {{
            .context = node,
            .open = task_open,
            .poll = task_poll,
            .is_working = task_is_working,
            .outstanding = task_outstanding,
            .commit_ns = task_commit_ns,
            .deadline_ns = task_deadline_ns,
            .prepare_stop = task_prepare_stop,
            .stop = task_stop,
            .is_stopped = task_is_stopped,
            .close = task_close,
        }},
        .fd_count = 1,
        .avoids_waste = true,
        .fds = {nic_wait_fd(node->nic)},
    };
    if (node_port_second_fd(node) >= 0) {
        set.fds[set.fd_count++] = node_port_second_fd(node);
    }
    int lifeline_fd = start_lifeline(node);
    if (lifeline_fd >= 0) {
        set.fds[set.fd_count++] = lifeline_fd;
    }
    /* A memory disk has no descriptor. It completes at the next poll, so no loop waits for it. */
    if (disk_wait_fd(node->disk) >= 0) {
        set.fds[set.fd_count++] = disk_wait_fd(node->disk);
    }
    poll_loop_open(&node->loop, poll_loop_add_set(&node->loop, &set));
}

void node_run(struct node *node)
{
    place_loop(node, &node->loop.config);
    struct replica_config replica;
    fill_replica_config(&node->config, &replica);
    add_address_texts(node, &replica);
    replica.group_count = node->config.file->group_count;
    replica.disk_flushes = /* The delays of a slow disk overlap. */
        node->config.slow == nullptr && node->device.durability.means == DURABILITY_FLUSH;
    /* A packet socket repeats for ever what a veth refuses. */
    replica.host = open_stats(node);
    replica.iterations = &node->loop.usage.iterations;
    replica.stopped_ns = &node->loop.clocks[0].stopped_ns;
    replica.wall_clock = (struct replica_wall_clock){wall_offset_ns, node};
    replica.lacked_protection = seal_is_layer(node->keyed.nic) ? 0 : PROTECTION_KEYS;
    node->replica = replica_create(&node->mem, &replica, node->keyed.nic, node->disk);
    replica_add_protection(node->replica, node->keyed.required_protection);
    if (node->config.verbose) {
        mem_print(&node->mem, node->out);
    }
    node_port_print(node, node->out);
    node_disk_print(node, node->out);
    open_loop(node);
}

void node_leave(struct node *node)
{
    bool reads_log = !node_was_opened(node) || atomic_load(&node->repairing);
    if (node->opened_disk != nullptr && reads_log) {
        disk_cancel(node->opened_disk); /* The loop's thread may be reading the whole log. */
    }
    poll_loop_leave(&node->loop);
}

void node_close(struct node *node)
{
    lifeline_stop(&node->lifeline);
    node_port_close(node);
    if (node_is_opening(node)) {
        return; /* That thread may still use the memory. */
    }
    bool closed = node->disk == nullptr || disk_close_unless_busy(node->disk);
    node->disk = closed ? nullptr : node->disk;
    if (node->mem.base != nullptr && closed) {
        mem_close(&node->mem);
    }
}

/* ---- For the main thread. ---- */

bool node_was_opened(const struct node *node)
{
    return atomic_load_explicit(&node->was_opened, memory_order_acquire);
}

uint64_t node_read_bytes(const struct node *node)
{
    const struct disk *disk = node->opened_disk;
    return disk != nullptr ? atomic_load_explicit(&disk->transfer_bytes, memory_order_relaxed) : 0;
}

void node_name_group(const struct node_config *config, struct fault *fault)
{
    if (config->file->group_count > 1) {
        const struct fault own = *fault;
        fault_set(fault, own.code, "group %u: %s", config->group, own.text);
        memcpy(fault->remedy, own.remedy, sizeof fault->remedy);
    }
}

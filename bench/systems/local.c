/* local.c: the system of replicas in this process. Each group has one thread for its replicas.
 *
 * The replicas run during each load. They stop while the floor is measured on the same thread.
 *
 * Invariant: the client's thread reads a replica (status, profile) only while the replicas are
 * stopped, and it stops them only when the client has nothing in flight.
 */
#define _GNU_SOURCE /* CPU affinity. */
#include "bench/systems/systems.h"

#include "bench/systems/client_sender.h"
#include "bench/systems/cluster_local.h"
#include "engine/base/min_max.h"
#include "engine/node/polling_thread.h"
#include "engine/os/file.h"

#include <errno.h>
#include <inttypes.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr uint64_t ELECTION_WAIT_NS = 10'000'000'000; /* Longest wait for a first leader. */
constexpr uint32_t NAP_NS = 1'000'000;
#define FOLDER_NAME "thole-demo-XXXXXX"

/* What has grown since the start of the process. */
struct totals {
    struct replica_write_profile writes;
    uint64_t term;
    uint64_t wire_bytes;
    struct cost_count watcher_cpu_ns;
    struct cost_count verifier_cpu_ns;
};

struct local {
    struct cluster_local cluster;
    struct client_sender sender;
    struct histogram *stages; /* STAGE_COUNT of them. */
    struct totals before;     /* The last load, as the next. */
    struct totals after;
};

static char folder[PATH_MAX] = "."; /* Of all groups. */
static bool is_temporary;

/* The replicas are stopped. */
static struct totals totals_of(struct run *run)
{
    struct local *local = run->state;
    struct totals sum = {
        .watcher_cpu_ns = cost_thread_ns(run->driver.watcher.thread),
        .verifier_cpu_ns = run->verifier != nullptr ? verifier_cpu_ns(run->verifier)
                                                    : (struct cost_count){.known = true},
    };
    for (uint32_t i = 0; i < local->cluster.node_count; i++) {
        struct replica_write_profile one = replica_write_profile(local->cluster.nodes[i].replica);
        struct replica_status status;
        replica_status(local->cluster.nodes[i].replica, &status);
        sum.term = max_u64(status.term, sum.term);
        sum.writes.writes += one.writes;
        sum.writes.pages += one.pages;
        sum.writes.padding_bytes += one.padding_bytes;
        sum.writes.in_flight_sum += one.in_flight_sum;
    }
    for (uint32_t i = 0; i < local->cluster.ports.count; i++) {
        sum.wire_bytes += local->cluster.ports.nics[i]->counters.rx_bytes;
    }
    return sum;
}

/* A replica whose disk failed ends the run, even if the others still have a quorum. */
static int check_replicas(struct run *run, struct fault *fault)
{
    struct local *local = run->state;
    for (uint32_t i = 0; i < local->cluster.node_count; i++) {
        int failed = atomic_load(&local->cluster.nodes[i].progress.failed);
        if (failed != 0) {
            return fault_set(fault, FAULT_INTERNAL, "replica %u stopped: its disk failed: %s",
                             i + 1, strerror(-failed));
        }
    }
    return 0;
}

/* ---- Around each load. ---- */

static void before_load(struct run *run, bool measured)
{
    struct local *local = run->state;
    for (uint32_t i = 0; i < run->options.nodes; i++) {
        replica_trace_stages(local->cluster.nodes[i].replica, measured);
    }
    local->before = totals_of(run);
    cluster_local_run_replicas(&local->cluster);
}

static int after_load(struct run *run, bool measured, struct fault *fault)
{
    struct local *local = run->state;
    cluster_local_pause(&local->cluster);
    local->after = totals_of(run);
    run->result.elections = measured ? local->after.term - local->before.term : 0;
    cluster_local_run_replicas(&local->cluster); /* The followers must learn the last commit. */
    return check_replicas(run, fault);
}

static void rest(struct run *run, bool measured)
{
    (void)measured;
    cluster_local_pause(&((struct local *)run->state)->cluster);
}

static uint32_t write_pages(struct run *run)
{
    const struct local *local = run->state;
    uint64_t writes = local->after.writes.writes - local->before.writes.writes;
    uint64_t pages = local->after.writes.pages - local->before.writes.pages;
    return writes > 0 ? (uint32_t)((pages + writes / 2) / writes) : 0;
}

/* ---- The client. ---- */

static int find_leader(struct run *run, struct fault *fault)
{
    struct local *local = run->state;
    uint64_t begin_ns = clock_now_ns();
    uint8_t leader = 0;
    while (leader == 0 && clock_now_ns() - begin_ns < ELECTION_WAIT_NS && *run->interrupted == 0) {
        clock_sleep_ns(NAP_NS);
        leader = cluster_local_leader(&local->cluster);
    }
    cluster_local_pause(&local->cluster);
    if (*run->interrupted != 0) {
        return 0; /* The run has no load, and its result says so. */
    }
    if (leader == 0) {
        if (check_replicas(run, fault) == 0) {
            fault_set(fault, FAULT_UNAVAILABLE,
                      "no leader was elected within 10 s: is the machine overloaded, or was this "
                      "process stopped? `thole floor disk` shows how slow the disk is");
        }
        return fault_errno(fault);
    }
    client_sender_set_leader(&local->sender, leader);
    return 0;
}

static void get_status(void *context, uint64_t timeout_ns, struct node_answer answers[NODES_MAX])
{
    struct local *local = context;
    (void)timeout_ns;
    for (uint32_t i = 0; i < local->cluster.node_count; i++) {
        struct cluster_progress *progress = &local->cluster.nodes[i].progress;
        answers[i].reachable = atomic_load(&progress->failed) == 0;
        answers[i].status.end_offset = atomic_load(&progress->end_offset);
        answers[i].status.commit_index = atomic_load(&progress->commit_index);
        answers[i].status.durable_index = atomic_load(&progress->durable_index);
    }
}

static int open_verifier(struct run *run, struct fault *fault)
{
    struct local *local = run->state;
    struct verify_logs_config logs = {
        .verify = {.node_count = run->options.nodes,
                   .cluster = local->cluster.cluster,
                   .payload_seed = run->payload_seed,
                   .record_bytes = run->options.size_bytes},
        .retention_bytes = run->options.retention_bytes,
        .status = get_status,
        .context = local,
        .interrupted = run->interrupted,
    };
    for (uint32_t i = 0; i < run->options.nodes; i++) {
        logs.nodes[i].id = (uint8_t)(i + 1);
        memcpy(logs.nodes[i].path, local->cluster.nodes[i].path, PATH_MAX);
    }
    return run->options.memory ? 0 : verifier_open(&run->verifier, &logs, fault);
}

static void print_memory(const struct run *run)
{
    struct local *local = run->state;
    uint64_t total_bytes =
        cluster_local_memory_bytes(&local->cluster) + sizeof(*run) + sizeof(*local);
    total_bytes += client_sender_print_memory(&local->sender);
    fprintf(stderr, "%-32s %10s   %10s   %14" PRIu64 "\n", "memory of the whole run", "", "",
            total_bytes);
}

static int open_client(struct run *run, struct fault *fault)
{
    struct local *local = run->state;
    struct cluster_local *cluster = &local->cluster;
    uint32_t node_count = run->options.nodes;
    struct thole_port *port = &local->sender.port;
    local->sender.check = check_replicas;
    *port = (struct thole_port){.nic = cluster->ports.keyed[node_count],
                                .cluster = cluster->cluster,
                                .node_count = node_count};
    for (uint32_t i = 0; i < node_count; i++) {
        port->nodes[i] = (struct client_node){(uint8_t)(i + 1), cluster->ports.addresses[i]};
    }
    run->more_bytes = STAGE_COUNT * sizeof(struct histogram);
    if (run_open_client(run, cluster->ports.nics[node_count], fault) != 0 ||
        client_sender_open(&local->sender, run, fault) != 0) {
        return fault_errno(fault);
    }
    local->stages = mem_alloc(&run->mem, "stages", STAGE_COUNT, sizeof(struct histogram), 64);
    cost_meter_init(&run->meter, &(pid_t){getpid()}, 1, run->options.memory ? nullptr : folder);
    if (run->options.verbose) {
        print_memory(run);
    }
    ports_enter_thread(&cluster->ports);
    return find_leader(run, fault);
}

/* ---- The result. ---- */

/* The CPU time that the benchmark's own threads took for one group. */
static struct cost_count own_cpu_ns(const struct run *run)
{
    struct local *local = run->state;
    struct cost_count own_ns = run->meter.sum.client_cpu_ns;
    cost_add_growth(&own_ns, local->before.watcher_cpu_ns, local->after.watcher_cpu_ns);
    cost_add_growth(&own_ns, local->before.verifier_cpu_ns, local->after.verifier_cpu_ns);
    return own_ns;
}

/* The replicas share one thread, so leader and followers cannot be told apart. Those of all groups
 * together have the CPU time of this process, with the kernel's workers for io_uring, less that of
 * the benchmark's own threads. */
static struct result_cost measured_cost(const struct run *run, const struct groups *groups)
{
    struct local *local = run->state;
    struct result_cost cost = cost_meter_result(&run->meter, COST_NO_LEADER);
    struct cost_count process_ns = cost.servers_cpu_ns;
    struct cost_count own_ns = {.known = true};
    for (uint32_t i = 0; i < groups->count; i++) {
        cost_add_growth(&own_ns, (struct cost_count){.known = true}, own_cpu_ns(&groups->list[i]));
    }
    cost.servers_cpu_ns.value = 0;
    cost_add_growth(&cost.servers_cpu_ns, own_ns, process_ns);
    cost.servers_cpu_ns.shared = cost.disk_bytes.shared = cost.flushes.shared = groups->count > 1;
    cost.wire_bytes = (struct cost_count){true, local->after.wire_bytes - local->before.wire_bytes};
    return cost;
}

static void fill_config(const struct cluster_local *cluster, struct result_config *config)
{
    const struct options *options = cluster->options;
    bool exclusive = cluster->placement.exclusive_core;
    config->net = cluster->net->text;
    if (options->idle == IDLE_AUTO) {
        config->idle = exclusive ? "auto (spin)" : "auto (yield)";
        config->idle_words = exclusive ? "auto (spin or nap)" : "auto (yield or nap)";
    }
    config->client = "own thread, port of its own";
    config->log_bytes = options->log_bytes;
    config->retention_bytes = options->retention_bytes;
    config->replicas_cpu = cluster->placement.cpu;
    config->slow_delay_ns = cluster->slow_disk.delay_ns;
    config->slow_share = cluster->slow_disk.share;
    for (uint8_t id = 1; cluster->slow_disk.delay_ns > 0 && id <= options->nodes; id++) {
        config->slowed |= (raft_set)1 << id;
    }
}

static void describe(struct run *run)
{
    struct result *result = &run->result;
    struct local *local = run->state;
    struct cluster_local *cluster = &local->cluster;
    client_sender_describe(&local->sender);
    fill_config(cluster, &result->config);
    result->cost = measured_cost(run, run->groups);
    result->config.mtu = ports_mtu(&cluster->ports);
    const struct xdp_mode xdp = ports_xdp_mode(&cluster->ports);
    if (xdp.is_generic) {
        result_lacks(result, "native XDP for the client, whose port is generic: %s", xdp.cause);
    }
    result->config.durable = result->config.registered = !run->options.memory;
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        struct replica *replica = cluster->nodes[i].replica;
        const struct histogram *stages = replica_stages(replica);
        struct replica_status status;
        replica_status(replica, &status);
        result->config.registered = result->config.registered && cluster->nodes[i].disk->registered;
        result->config.posix |= (raft_set)cluster->nodes[i].disk->posix << (i + 1);
        result->config.durable = result->config.durable && status.durable;
        for (uint32_t j = 0; j < STAGE_COUNT; j++) {
            histogram_add(&local->stages[j], &stages[j]);
        }
    }
    const struct idle *idle = &run->driver.idle;
    result->in_process = true;
    result->stages = local->stages;
    result->config.shares_cpu = idle_is_sharing(idle);
    result->knows_move = true;
    result->has_moved = result->config.shares_cpu;
    result->config.client_cpu = result->config.shares_cpu ? idle->common_cpu : run->placement.cpu;
    uint64_t in_flight_sum = local->after.writes.in_flight_sum - local->before.writes.in_flight_sum;
    result->writes = local->after.writes.writes - local->before.writes.writes;
    result->write_pages = local->after.writes.pages - local->before.writes.pages;
    result->padding_bytes = (struct cost_count){true, local->after.writes.padding_bytes -
                                                          local->before.writes.padding_bytes};
    result->writes_in_flight =
        result->writes > 0 ? (double)in_flight_sum / (double)result->writes : 0;
}

/* ---- The replicas. ---- */

/* List up to `count_max` of the allowed CPUs, with `last_cpu` (-1: none) after all others. */
static uint32_t list_cpus(int last_cpu, uint32_t count_max, int *cpus)
{
    cpu_set_t allowed;
    uint32_t count = 0;
    if (sched_getaffinity(0, sizeof(allowed), &allowed) != 0) {
        return 0;
    }
    for (int cpu = 0; cpu < CPU_SETSIZE && count < count_max; cpu++) {
        if (CPU_ISSET((size_t)cpu, &allowed) && cpu != last_cpu) {
            cpus[count++] = cpu;
        }
    }
    if (last_cpu >= 0 && CPU_ISSET((size_t)last_cpu, &allowed) && count < count_max) {
        cpus[count++] = last_cpu;
    }
    return count;
}

/* Without --cpu, choose two of the allowed CPUs. If there are only two, the replicas get the one of
 * the disk's interrupts, where a loop that yields is fastest (docs/operating/cpu.md). */
static void choose_cpus(const struct options *options,
                        const struct disk_device *disk,
                        struct poll_loop_config *cluster,
                        struct driver_config *client)
{
    int interrupt_cpu = disk != nullptr ? disk->interrupt_cpu : -1;
    int chosen[2];
    uint32_t count = list_cpus(interrupt_cpu, 2, chosen);
    *cluster = (struct poll_loop_config){.cpu = -1, .idle = options->idle, .common_cpu = -1};
    if (options->cpus.count > 0) {
        cluster->cpu = options->cpus.list[0];
        client->cpu = options_client_cpu(&options->cpus);
        cluster->shares_cpu = cluster->cpu == client->cpu;
        bool is_shared = cluster->shares_cpu || client->cpu < 0;
        cluster->exclusive_core = poll_loop_cpu_is_own(cluster->cpu, is_shared, disk);
        client->exclusive_cpu = poll_loop_cpu_is_own(client->cpu, is_shared, disk);
    } else if (count > 0) {
        client->cpu = chosen[0];
        cluster->cpu = chosen[count - 1];
        cluster->shares_cpu = count == 1;
        cluster->common_cpu = polling_thread_common_cpu(interrupt_cpu);
    }
}

/* Without --cpu, each group gets two of the allowed CPUs if there are enough, and otherwise one. */
static void spread_groups(struct options *options)
{
    int cpus[2 * GROUPS_MAX];
    uint32_t count = list_cpus(-1, 2 * options->groups, cpus);
    if (options->cpus.count > 0 || options->groups == 1 || count == 0) {
        return;
    }
    options->cpus.list[options->cpus.count++] = cpus[options->group % count];
    if (count == 2 * options->groups) {
        options->cpus.list[options->cpus.count++] = cpus[options->groups + options->group];
    }
}

static void remove_folder(void)
{
    if (is_temporary) {
        (void)!folder_remove_all(folder);
    }
    is_temporary = false;
}

/* Create the folder of the logs: that of --dir, or a temporary one. */
static int create_folder(const struct options *options, struct fault *fault)
{
    bool created = false;
    if (options->folder != nullptr) {
        snprintf(folder, sizeof(folder), "%s", options->folder);
        created = mkdir(folder, 0755) == 0 || errno == EEXIST;
    } else {
        snprintf(folder, sizeof(folder), FOLDER_NAME);
        created = is_temporary = mkdtemp(folder) != nullptr;
        (void)atexit(remove_folder); /* DPDK may end the process at its start. */
    }
    if (!created) {
        return fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot make the folder %s: %s; run where you may write, or name one with --dir",
            folder, strerror(errno));
    }
    return 0;
}

static int
parse_slow_disk(const struct options *options, struct slow_disk *slow, struct fault *fault)
{
    if (options->slow_disk != nullptr &&
        (!slow_disk_parse(options->slow_disk, slow) || slow->path[0] != '\0')) {
        return fault_set(fault, FAULT_USAGE,
                         "--slow-disk: `%.64s` is not TIME[,share=PERCENT][,seed=N], such as "
                         "5ms,share=0.5",
                         options->slow_disk);
    }
    slow->seed = slow->seed != 0 ? slow->seed : options->seed;
    return 0;
}

/* Open the replicas and the verifier of one group. */
static int start_group(struct run *run, const struct ports_spec *net, struct fault *fault)
{
    struct cluster_local *cluster = &((struct local *)run->state)->cluster;
    struct options *options = &run->options;
    cluster->options = options;
    cluster->net = net;
    memcpy(cluster->folder, folder, PATH_MAX);
    if (options->groups > 1 && !options->memory) {
        (void)snprintf(cluster->folder, PATH_MAX, "%.4000s/group%u", folder, options->group);
        (void)mkdir(cluster->folder, 0755); /* If this fails, so does the creation of a log. */
    }
    result_machine(&run->result.machine, folder);
    spread_groups(options);
    choose_cpus(options, options->memory ? nullptr : &run->result.machine.device,
                &cluster->placement, &run->placement);
    run->placement.common_cpu = cluster->placement.common_cpu;
    run->placement.shares_cpu = cluster->placement.cpu >= 0 && cluster->placement.shares_cpu;
    if (parse_slow_disk(options, &cluster->slow_disk, fault) != 0 ||
        cluster_local_open(cluster, fault) != 0) {
        return fault_errno(fault);
    }
    run->replicas_thread = cluster->nodes[0].thread;
    run->floor.servers = options->no_floor ? (struct floor_config){0} : cluster->floor.config;
    if (options->posix) {
        (void)snprintf(run->floor.why, sizeof(run->floor.why), "it needs io_uring");
    }
    run->floor.loop = &cluster->loop;
    run->floor.loop_set = cluster->floor_set;
    return open_verifier(run, fault);
}

static int start(struct groups *groups, struct fault *fault)
{
    static struct ports_spec net;
    const struct options *options = groups->options;
    const char *text = options->net_given != nullptr ? options->net_given : "ring";
    if (!ports_spec_parse(text, &net)) {
        return fault_set(fault, FAULT_USAGE, "--net: `%.64s` is none of %s", text, PORTS_FORM);
    }
    if ((!options->memory && create_folder(options, fault) != 0) ||
        groups_open(groups, options->groups > 0 ? options->groups : 1, fault) != 0) {
        return fault_errno(fault);
    }
    for (uint32_t i = 0; i < groups->count; i++) {
        if (start_group(&groups->list[i], &net, fault) != 0) {
            return fault_errno(fault);
        }
    }
    for (uint32_t i = 0; i < groups->count; i++) { /* All groups elect at the same time. */
        cluster_local_run_replicas(&((struct local *)groups->list[i].state)->cluster);
    }
    return 0;
}

static void close_group(struct run *run)
{
    struct local *local = run->state;
    client_sender_close(&local->sender);
    cluster_local_close(&local->cluster);
}

const struct system system_local = {
    .state_bytes = sizeof(struct local),
    .start = start,
    .open = open_client,
    .before_load = before_load,
    .after_load = after_load,
    .rest = rest,
    .write_pages = write_pages,
    .describe = describe,
    .close = close_group,
    .stop = remove_folder,
};

/* local.c: one benchmark run over replicas in this process.
 *
 * The replicas run during each load (bench/run/phases.h). They stop while the floor is measured on
 * the same threads. Each group has such a run: one thread for its replicas, and one for its client.
 *
 * Invariant: the client's thread reads a replica (status, profile) only while the replicas are
 * stopped, and it stops them only when the client has nothing under way.
 */
#define _GNU_SOURCE /* CPU affinity. */
#include "bench/options/options.h"

#include "bench/run/groups.h"
#include "bench/run/phases.h"
#include "bench/systems/client_sender.h"
#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/node/polling_thread.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/slow_disk.h"

#include <errno.h>
#include <inttypes.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ELECTION_WAIT_NS 10000000000u /* Longest wait for a first leader. */
#define NAP_NS           1000000u
#define LOG_MEMORY_BYTES (4u * 1024u * 1024u)
#define FOLDER_NAME      "thole-demo-XXXXXX"

struct run_config {
    struct cluster_local_config cluster;
    struct load_config load;
    uint32_t record_bytes;
    uint64_t warmup_ns;
    int client_cpu;        /* -1: not pinned. */
    bool client_exclusive; /* poll_loop_cpu_is_own() */
    const volatile sig_atomic_t *interrupted;
    bool keep_files;
    bool verbose; /* Print the allocated memory to stderr. */
};

/* What has grown since the start of the process. */
struct totals {
    struct replica_write_profile writes;
    uint64_t wire_bytes;
    struct cost_count watcher_cpu_ns;
    struct cost_count verifier_cpu_ns;
};

struct run {
    struct group_run *group;
    struct run_config config;
    char folder[PATH_MAX];
    struct phases_system system;
    struct cluster_local cluster;
    struct phases phases;
    struct client_sender sender;
    struct verifier *verifier; /* NULL: the logs are in memory. */
    struct histogram *stages;  /* STAGE_COUNT of them. */
    struct totals before;      /* The last load, as the next. */
    struct totals after;
};

/* The replicas are stopped. */
static struct totals totals_of(struct run *run)
{
    struct totals sum = {
        .watcher_cpu_ns = cost_thread_ns(run->phases.driver.watcher.thread),
        .verifier_cpu_ns = run->verifier != NULL ? verifier_cpu_ns(run->verifier)
                                                 : (struct cost_count){.known = true},
    };
    for (uint32_t i = 0; i < run->config.cluster.node_count; i++) {
        struct replica_write_profile one = replica_write_profile(run->cluster.nodes[i].replica);
        sum.writes.writes += one.writes;
        sum.writes.pages += one.pages;
        sum.writes.in_flight_sum += one.in_flight_sum;
    }
    for (uint32_t i = 0; i < run->cluster.ports.count; i++) {
        sum.wire_bytes += run->cluster.ports.nics[i]->counters.rx_bytes;
    }
    return sum;
}

/* A replica whose disk failed ends the run, even if the others still have a quorum. */
static int check_replicas(void *context, struct fault *fault)
{
    struct run *run = context;
    for (uint32_t i = 0; i < run->config.cluster.node_count; i++) {
        int failed = atomic_load(&run->cluster.nodes[i].progress.failed);
        if (failed != 0) {
            return fault_set(fault, FAULT_INTERNAL, "replica %u stopped: its disk failed: %s",
                             i + 1, strerror(-failed));
        }
    }
    return 0;
}

/* ---- Around each load. ---- */

static void before_load(void *context, uint64_t length_ns, bool measured)
{
    struct run *run = context;
    for (uint32_t i = 0; i < run->config.cluster.node_count; i++) {
        replica_trace_stages(run->cluster.nodes[i].replica, measured);
    }
    if (run->verifier != NULL) {
        verifier_watch(run->verifier, length_ns);
    }
    run->before = totals_of(run);
    cluster_local_run_replicas(&run->cluster);
}

static int after_load(void *context, bool measured, struct fault *fault)
{
    struct run *run = context;
    (void)measured;
    cluster_local_pause(&run->cluster);
    run->after = totals_of(run);
    if (run->verifier != NULL) { /* The followers must run to learn the last commit. */
        cluster_local_run_replicas(&run->cluster);
        verifier_read_all(run->verifier);
        cluster_local_pause(&run->cluster);
    }
    return check_replicas(run, fault);
}

static uint32_t write_pages(void *context)
{
    const struct run *run = context;
    uint64_t writes = run->after.writes.writes - run->before.writes.writes;
    uint64_t pages = run->after.writes.pages - run->before.writes.pages;
    uint64_t mean = writes > 0 ? (pages + writes / 2) / writes : 1;
    return mean < 1 ? 1 : mean > ENTRY_PAGES_MAX ? ENTRY_PAGES_MAX : (uint32_t)mean;
}

/* ---- Opening. ---- */

static int find_leader(struct run *run, struct fault *fault)
{
    const struct driver *driver = &run->phases.driver;
    uint64_t begin_ns = clock_now_ns();
    int leader = -1;
    cluster_local_run_replicas(&run->cluster);
    while (leader < 0 && clock_now_ns() - begin_ns < ELECTION_WAIT_NS &&
           !driver_is_interrupted(driver)) {
        clock_sleep_ns(NAP_NS);
        leader = cluster_local_leader(&run->cluster);
    }
    cluster_local_pause(&run->cluster);
    if (driver_is_interrupted(driver)) {
        return 0; /* The run has no load, and its result says so. */
    }
    if (leader < 0) {
        if (check_replicas(run, fault) == 0) {
            fault_set(fault, FAULT_UNAVAILABLE,
                      "no leader was elected within 10 s: is the machine overloaded, or was this "
                      "process stopped? `thole floor disk` shows how slow the disk is");
        }
        return fault->code;
    }
    client_sender_set_leader(&run->sender, run->cluster.addresses[leader].id);
    return 0;
}

static void get_status(void *context, uint64_t timeout_ns, struct node_answer answers[NODES_MAX])
{
    struct run *run = context;
    (void)timeout_ns;
    for (uint32_t i = 0; i < run->config.cluster.node_count; i++) {
        struct cluster_progress *progress = &run->cluster.nodes[i].progress;
        answers[i].reachable = atomic_load(&progress->failed) == 0;
        answers[i].status.end_offset = atomic_load(&progress->end_offset);
        answers[i].status.commit_index = atomic_load(&progress->commit_index);
        answers[i].status.durable_index = atomic_load(&progress->durable_index);
    }
}

static int open_verifier(struct run *run, struct fault *fault)
{
    const struct run_config *config = &run->config;
    struct verify_logs_config logs = {
        .verify = {.node_count = config->cluster.node_count,
                   .cluster = run->cluster.cluster,
                   .payload_seed = config->load.seed,
                   .record_bytes = config->record_bytes},
        .retention_bytes = config->cluster.retention_bytes,
        .status = get_status,
        .context = run,
        .interrupted = config->interrupted,
    };
    for (uint32_t i = 0; i < config->cluster.node_count; i++) {
        logs.nodes[i].id = run->cluster.addresses[i].id;
        memcpy(logs.nodes[i].path, run->cluster.nodes[i].path, PATH_MAX);
    }
    return config->cluster.durable ? verifier_open(&run->verifier, &logs, fault) : 0;
}

static int open_client(void *context, struct fault *fault)
{
    struct run *run = context;
    struct sender *sender = &run->system.sender;
    const struct run_config *config = &run->config;
    uint32_t node_count = config->cluster.node_count;
    struct client_sender_config client = {
        .port = {.nic = run->cluster.ports.keyed[node_count],
                 .cluster = run->cluster.cluster,
                 .group = CLUSTER_GROUP,
                 .node_count = node_count},
        .ports = &run->phases.ports,
        .payload_seed = config->load.seed,
        .record_bytes = config->record_bytes,
        .verifier = run->verifier,
        .check = check_replicas,
        .context = run,
    };
    for (uint32_t i = 0; i < node_count; i++) {
        client.port.nodes[i].id = run->cluster.addresses[i].id;
        client.port.nodes[i].address = run->cluster.addresses[i].address;
    }
    struct phases_config phases = {
        .driver = {.idle = config->cluster.idle,
                   .cpu = config->client_cpu,
                   .common_cpu = config->cluster.common_cpu,
                   .exclusive_cpu = config->client_exclusive,
                   .shares_cpu =
                       config->client_cpu >= 0 && config->client_cpu == config->cluster.cpu,
                   .interrupted = config->interrupted},
        .load = config->load,
        .warmup_ns = config->warmup_ns,
        .record_bytes = config->record_bytes,
        .nic = run->cluster.ports.nics[node_count],
        .more_bytes = STAGE_COUNT * sizeof(struct histogram),
        .team = run->group->options.team,
        .group = run->group->options.group,
    };
    run->phases.floor.local = config->cluster.floors ? &run->cluster : NULL;
    if (phases_open(&run->phases, &phases, fault) != 0 ||
        client_sender_open(&run->sender, &client, &run->phases.load, sender, fault) != 0) {
        return fault->code;
    }
    struct mem *mem = &run->phases.mem;
    run->stages = mem_alloc(mem, "stages", STAGE_COUNT, sizeof(struct histogram), 64);
    pid_t process = getpid();
    cost_meter_init(&run->phases.meter, &process, 1,
                    config->cluster.durable ? config->cluster.folder : NULL);
    return 0;
}

static void print_memory(const struct run *run)
{
    uint64_t total_bytes = cluster_local_memory_bytes(&run->cluster) + sizeof(struct run);
    total_bytes += client_sender_print_memory(&run->sender, &run->phases.mem, stderr);
    fprintf(stderr, "%-32s %10s   %10s   %14" PRIu64 "\n", "memory of the whole run", "", "",
            total_bytes);
}

/* ---- The result. ---- */

/* The CPU time that the benchmark's own threads took for one group. */
static struct cost_count own_cpu_ns(const struct run *run)
{
    struct cost_count own_ns = run->phases.meter.sum.client_cpu_ns;
    cost_add_growth(&own_ns, run->before.watcher_cpu_ns, run->after.watcher_cpu_ns);
    cost_add_growth(&own_ns, run->before.verifier_cpu_ns, run->after.verifier_cpu_ns);
    return own_ns;
}

/* The replicas share one thread, so leader and followers cannot be told apart. Those of all groups
 * together have the CPU time of this process, with the kernel's workers for io_uring, less that of
 * the benchmark's own threads. */
static struct result_cost measured_cost(const struct run *run, const struct groups *groups)
{
    struct result_cost cost = cost_meter_result(&run->phases.meter, COST_NO_LEADER);
    struct cost_count process_ns = cost.servers_cpu_ns;
    struct cost_count own_ns = {.known = true};
    for (uint32_t i = 0; i < groups->count; i++) {
        cost_add_growth(&own_ns, (struct cost_count){.known = true},
                        own_cpu_ns(groups->list[i].run));
    }
    cost.servers_cpu_ns.value = 0;
    cost_add_growth(&cost.servers_cpu_ns, own_ns, process_ns);
    cost.servers_cpu_ns.shared = cost.disk_bytes.shared = cost.flushes.shared = groups->count > 1;
    cost.wire_bytes = (struct cost_count){true, run->after.wire_bytes - run->before.wire_bytes};
    return cost;
}

static void fill_result(struct run *run, struct result *result)
{
    struct cluster_local *cluster = &run->cluster;
    uint32_t node_count = run->config.cluster.node_count;
    phases_result(&run->phases, result);
    result->cluster = (struct result_cluster){.id = cluster->cluster, .node_count = node_count};
    result->config.mtu = ports_mtu(&cluster->ports);
    result->config.frames = port_keys_mode(cluster->ports.keyed[node_count]);
    result->config.durable = run->config.cluster.durable;
    for (uint32_t i = 0; i < node_count; i++) {
        struct replica *replica = cluster->nodes[i].replica;
        const struct histogram *stages = replica_stages(replica);
        struct replica_status status;
        replica_status(replica, &status);
        result->cluster.addresses[i] = cluster->addresses[i].address;
        result->config.durable = result->config.durable && status.durable;
        for (uint32_t j = 0; j < STAGE_COUNT; j++) {
            histogram_add(&run->stages[j], &stages[j]);
        }
    }
    const struct idle *idle = &run->phases.driver.idle;
    result->in_process = true;
    result->stages = run->stages;
    result->config.registered = cluster_local_is_registered(cluster);
    result->config.shares_cpu = idle_is_sharing(idle);
    result->config.client_cpu =
        result->config.shares_cpu ? idle->common_cpu : run->config.client_cpu;
    uint64_t in_flight_sum = run->after.writes.in_flight_sum - run->before.writes.in_flight_sum;
    result->writes = run->after.writes.writes - run->before.writes.writes;
    result->write_pages = run->after.writes.pages - run->before.writes.pages;
    result->writes_in_flight =
        result->writes > 0 ? (double)in_flight_sum / (double)result->writes : 0;
    if (run->verifier != NULL) {
        verifier_finish(run->verifier, result);
    }
}

static int measure(void *context, struct fault *fault)
{
    struct run *run = context;
    if (run->config.verbose) {
        flockfile(stderr);
        print_memory(run);
        funlockfile(stderr);
    }
    ports_enter_thread(&run->cluster.ports);
    if (find_leader(run, fault) != 0 ||
        phases_run(&run->phases, &run->system, run->cluster.nodes[0].thread, fault) != 0) {
        return fault->code;
    }
    fill_result(run, &run->group->result);
    return 0;
}

static void close_run(void *context)
{
    struct run *run = context;
    verifier_close(run->verifier);
    client_sender_close(&run->sender);
    phases_close(&run->phases);
    if (run->cluster.config.node_count > 0) {
        cluster_local_close(&run->cluster, !run->config.keep_files);
    }
    if (run->folder[0] != '\0' && !run->config.keep_files) {
        (void)rmdir(run->folder);
    }
}

/* ---- The command. ---- */

/* Without --cpu, choose two of the allowed CPUs. If there are only two, the replicas get the one of
 * the disk's interrupts, where a loop that yields is fastest (docs/operating/cpu.md). */
static void
choose_cpus(const struct options *options, const struct disk_device *disk, struct run_config *run)
{
    int interrupt_cpu = disk != NULL ? disk->interrupt_cpu : -1;
    struct cluster_local_config *cluster = &run->cluster;
    cpu_set_t allowed;
    int chosen[2] = {-1, -1};
    uint32_t count = 0;
    cluster->cpu = -1;
    run->client_cpu = -1;
    cluster->common_cpu = -1;
    if (options->cpus.count > 0) {
        cluster->cpu = options->cpus.list[0];
        run->client_cpu = options_client_cpu(&options->cpus);
        cluster->shares_cpu = cluster->cpu == run->client_cpu;
        bool is_shared = cluster->shares_cpu || run->client_cpu < 0;
        cluster->exclusive_core = poll_loop_cpu_is_own(cluster->cpu, is_shared, disk);
        run->client_exclusive = poll_loop_cpu_is_own(run->client_cpu, is_shared, disk);
        return;
    }
    if (sched_getaffinity(0, sizeof(allowed), &allowed) != 0) {
        return;
    }
    for (int cpu = 0; cpu < CPU_SETSIZE && count < 2; cpu++) {
        if (CPU_ISSET((size_t)cpu, &allowed) && cpu != interrupt_cpu) {
            chosen[count++] = cpu;
        }
    }
    if (interrupt_cpu >= 0 && CPU_ISSET((size_t)interrupt_cpu, &allowed) && count < 2) {
        chosen[count++] = interrupt_cpu;
    }
    ASSERT(count > 0);
    run->client_cpu = chosen[0];
    cluster->cpu = chosen[count - 1];
    cluster->shares_cpu = count == 1;
    cluster->common_cpu = polling_thread_common_cpu(interrupt_cpu);
}

/* Without --cpu, each group gets two of the allowed CPUs if there are enough, and otherwise one. */
static void spread_groups(struct options *options)
{
    cpu_set_t allowed;
    int cpus[2 * GROUPS_MAX];
    uint32_t count = 0;
    if (options->cpus.count > 0 || options->groups == 1 ||
        sched_getaffinity(0, sizeof(allowed), &allowed) != 0) {
        return;
    }
    for (int cpu = 0; cpu < CPU_SETSIZE && count < 2 * options->groups; cpu++) {
        if (CPU_ISSET((size_t)cpu, &allowed)) {
            cpus[count++] = cpu;
        }
    }
    ASSERT(count > 0);
    options->cpus.list[options->cpus.count++] = cpus[options->group % count];
    if (count == 2 * options->groups) {
        options->cpus.list[options->cpus.count++] = cpus[options->groups + options->group];
    }
}

/* Create the folder of the logs: that of --dir, or a temporary one. */
static int
create_folder(const struct options *options, char *folder, size_t bytes, struct fault *fault)
{
    bool created = false;
    if (options->folder != NULL) {
        snprintf(folder, bytes, "%s", options->folder);
        created = mkdir(folder, 0755) == 0 || errno == EEXIST;
    } else {
        snprintf(folder, bytes, FOLDER_NAME);
        created = mkdtemp(folder) != NULL;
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
parse_slow_disk(const struct options *options, struct cluster_slow_disk *slow, struct fault *fault)
{
    struct slow_disk parsed;
    *slow = (struct cluster_slow_disk){0};
    if (options->slow_disk == NULL) {
        return 0;
    }
    if (!slow_disk_parse(options->slow_disk, &parsed) || parsed.path[0] != '\0') {
        return fault_set(fault, FAULT_USAGE,
                         "--slow-disk: `%.64s` is not TIME[,share=PERCENT][,seed=N], such as "
                         "5ms,share=0.5",
                         options->slow_disk);
    }
    *slow = (struct cluster_slow_disk){.delay_ns = parsed.delay_ns,
                                       .share = parsed.share,
                                       .seed = parsed.seed != 0 ? parsed.seed : options->seed};
    return 0;
}

static struct run_config run_config(const struct options *options, const char *folder)
{
    struct load_config load = options_load(options);
    return (struct run_config){
        .cluster = {.node_count = options->nodes,
                    .durable = !options->memory,
                    .floors = !options->no_floor,
                    .folder = folder,
                    .log_bytes = options->log_bytes,
                    .retention_bytes = options->retention_bytes,
                    .log_memory_bytes = LOG_MEMORY_BYTES,
                    .net = &options->net,
                    .group_count = options->groups,
                    .frames_max = floor_frames_max(load.outstanding_max, options->size_bytes),
                    .idle = options->idle,
                    .seed = options->seed,
                    .eal_argc = (uint32_t)options->eal.count,
                    .eal_argv = options->eal.list},
        .load = load,
        .record_bytes = options->size_bytes,
        .warmup_ns = options->warmup_ns,
        .interrupted = options->team->interrupted,
        .keep_files = options->folder != NULL,
        .verbose = options->verbose,
    };
}

static void fill_config(const struct options *options,
                        const struct cluster_local_config *cluster,
                        struct result_config *config)
{
    bool exclusive = cluster->exclusive_core;
    config->nodes = options->nodes;
    config->net = options->net.text;
    if (options->idle == IDLE_AUTO) {
        config->idle = exclusive ? "auto (spin)" : "auto (yield)";
        config->idle_words = exclusive ? "auto (spin or nap)" : "auto (yield or nap)";
    }
    config->client = "own thread, port of its own";
    config->log_bytes = options->log_bytes;
    config->retention_bytes = options->retention_bytes;
    config->replicas_cpu = cluster->cpu;
    config->slow_delay_ns = cluster->slow_disk.delay_ns;
    config->slow_share = cluster->slow_disk.share;
    for (uint8_t id = 1; cluster->slow_disk.delay_ns > 0 && id <= options->nodes; id++) {
        config->slowed |= (raft_set)1 << id;
    }
}

/* Open the replicas and the verifier of one group, on the main thread. */
static int open_run(struct group_run *group, const char *folder, struct fault *fault)
{
    struct run *run = group->run;
    struct options *options = &group->options;
    struct result_machine *machine = &group->result.machine;
    run->group = group;
    run->system = (struct phases_system){.context = run,
                                         .before_load = before_load,
                                         .after_load = after_load,
                                         .write_pages = write_pages};
    if (options->groups > 1 && !options->memory) {
        (void)snprintf(run->folder, sizeof(run->folder), "%.4000s/group%u", folder, options->group);
        (void)mkdir(run->folder, 0755); /* If this fails, so does the creation of a log. */
    }
    run->config = run_config(options, run->folder[0] != '\0' ? run->folder : folder);
    result_machine(machine, folder);
    spread_groups(options);
    choose_cpus(options, options->memory ? NULL : &machine->device, &run->config);
    if (parse_slow_disk(options, &run->config.cluster.slow_disk, fault) != 0 ||
        cluster_local_open(&run->cluster, &run->config.cluster, options->verbose ? stderr : NULL,
                           fault) != 0) {
        return fault->code;
    }
    return open_verifier(run, fault);
}

static int execute(struct groups *groups, const char *folder, struct fault *fault)
{
    for (uint32_t i = 0; i < groups->count; i++) {
        if (open_run(&groups->list[i], folder, fault) != 0) {
            return fault->code;
        }
    }
    if (groups_measure(groups, (struct team_work){open_client, measure}, fault) != 0) {
        return fault->code;
    }
    for (uint32_t i = 0; i < groups->count; i++) {
        struct group_run *group = &groups->list[i];
        const struct run *run = group->run;
        group->result.cost = measured_cost(run, groups);
        fill_config(&group->options, &run->config.cluster, &group->result.config);
    }
    return 0;
}

int options_run(struct options *options, const char *command)
{
    const char *net = options->net_given != NULL ? options->net_given : "ring";
    struct fault fault = {0};
    if (!ports_spec_parse(net, &options->net)) {
        fault_set(&fault, FAULT_USAGE, "--net: `%.64s` is none of %s", net, PORTS_FORM);
        return command_fail(&fault);
    }
    char folder[PATH_MAX] = ".";
    if (!options->memory && create_folder(options, folder, sizeof(folder), &fault) != 0) {
        return command_fail(&fault);
    }
    struct groups groups;
    uint32_t count = options->groups > 0 ? options->groups : 1;
    bool has_run = groups_open(&groups, options, count, sizeof(struct run), &fault) == 0 &&
                   execute(&groups, folder, &fault) == 0;
    int code = has_run ? groups_print(&groups, command) : command_fail(&fault);
    groups_close(&groups, close_run);
    if (!options->memory && options->folder == NULL) {
        (void)rmdir(folder);
    }
    return code;
}

/* run.c: see run.h.
 *
 * Invariant: this thread reads a replica (status, profile, trim bound) only while the replicas are
 * stopped, and it stops them only when the client has nothing under way.
 */
#define _DEFAULT_SOURCE /* nanosleep */
#include "bench/run.h"

#include "bench/slice.h"
#include "bench/verify.h"
#include "engine/base/assert.h"
#include "engine/base/clock.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define UNREAD_PART      4u           /* A quarter of the log may be written and not verified. */
#define ELECTION_WAIT_NS 10000000000u /* Longest wait for a first leader. */
#define SETTLE_WAIT_NS   10000000000u /* Longest wait until followers know the last commit. */
#define NAP_NS           1000000

struct run {
    struct run_config config;
    struct cluster_local cluster;
    struct slice slice;
    struct verify verify;
    bool verifies;
    struct histogram *stages;             /* STAGE_COUNT of them. */
    struct replica_write_profile profile; /* At the end of the warm-up. */
    /* Since then, during the slices of load: */
    uint64_t wire_bytes;
    struct cost_count watcher_cpu_ns;
};

static void nap(void)
{
    struct timespec time = {.tv_nsec = NAP_NS};
    (void)nanosleep(&time, NULL);
}

static bool is_full(void *context)
{
    struct run *run = context;
    if (!run->verifies) {
        return false;
    }
    uint64_t written = cluster_local_commit_position(&run->cluster);
    uint64_t read = verify_position(&run->verify);
    uint64_t unread = written > read ? written - read : 0;
    return unread > run->cluster.nodes[0].geometry.ring_bytes / UNREAD_PART ||
           verify_is_filling(&run->verify);
}

/* Read what has become durable and committed, and let the replicas trim up to there. */
static void verify_logs(struct run *run)
{
    if (!run->verifies) {
        return;
    }
    for (uint32_t i = 0; i < run->config.cluster.node_count; i++) {
        struct replica_status status;
        replica_status(run->cluster.nodes[i].replica, &status);
        uint64_t end = status.log_durable_position < status.commit_position
                           ? status.log_durable_position
                           : status.commit_position;
        verify_scan(&run->verify, i, status.log_start_position, end);
    }
    for (uint32_t i = 0; i < run->config.cluster.node_count; i++) {
        replica_hold_trim(run->cluster.nodes[i].replica, verify_position(&run->verify));
    }
}

/* A replica whose disk failed ends the run, even if the others still have a quorum. */
static int check_replicas(struct run *run, struct fault *fault)
{
    for (uint32_t i = 0; i < run->config.cluster.node_count; i++) {
        struct replica_status status;
        replica_status(run->cluster.nodes[i].replica, &status);
        if (status.failed != 0) {
            fault_set(fault, FAULT_INTERNAL, "replica %u stopped: its disk failed: %s", i + 1,
                      strerror(-status.failed));
            return fault->code;
        }
    }
    return 0;
}

/* Return the bytes that all ports have received. The replicas are stopped. */
static uint64_t received_bytes(const struct run *run)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < run->cluster.ports.count; i++) {
        bytes += run->cluster.ports.nics[i]->counters.rx_bytes;
    }
    return bytes;
}

static struct cost_count watcher_cpu_ns(const struct run *run)
{
    clockid_t clock;
    bool found = pthread_getcpuclockid(run->slice.watcher.thread, &clock) == 0;
    return found ? cost_clock_ns(clock) : (struct cost_count){.known = false};
}

static int load_slice(void *context, uint64_t length_ns, struct fault *fault)
{
    struct run *run = context;
    uint64_t before_bytes = received_bytes(run);
    struct cost_count before_ns = watcher_cpu_ns(run);
    cluster_local_run_replicas(&run->cluster);
    slice_load(&run->slice, length_ns);
    cluster_local_pause(&run->cluster);
    cost_add_growth(&run->watcher_cpu_ns, before_ns, watcher_cpu_ns(run));
    run->wire_bytes += received_bytes(run) - before_bytes;
    verify_logs(run);
    return check_replicas(run, fault);
}

/* Return the log writes of all replicas since the end of the warm-up. */
static struct replica_write_profile write_profile(struct run *run)
{
    struct replica_write_profile sum = {0};
    for (uint32_t i = 0; i < run->config.cluster.node_count; i++) {
        struct replica_write_profile one = replica_write_profile(run->cluster.nodes[i].replica);
        sum.writes += one.writes;
        sum.pages += one.pages;
        sum.in_flight_sum += one.in_flight_sum;
    }
    sum.writes -= run->profile.writes;
    sum.pages -= run->profile.pages;
    sum.in_flight_sum -= run->profile.in_flight_sum;
    return sum;
}

static bool begin_floor(void *context, enum floor_mode mode, uint32_t write_pages)
{
    struct run *run = context;
    cluster_local_pause(&run->cluster);
    floor_begin(&run->cluster.floor, mode, write_pages);
    cluster_local_run_floor(&run->cluster);
    return true;
}

/* The floor's writes are as large as the mean write of the logs. */
static void floor_slice(void *context)
{
    struct run *run = context;
    struct replica_write_profile sum = write_profile(run);
    uint64_t mean = sum.writes > 0 ? (sum.pages + sum.writes / 2) / sum.writes : 1;
    mean = mean < 1 ? 1 : mean > ENTRY_PAGES_MAX ? ENTRY_PAGES_MAX : mean;
    bool measured = slice_floor(&run->slice, (uint32_t)mean);
    ASSERT(measured);
    cluster_local_pause(&run->cluster);
}

static int find_leader(struct run *run, struct fault *fault)
{
    uint64_t begin_ns = clock_now_ns();
    int leader = -1;
    cluster_local_run_replicas(&run->cluster);
    while (leader < 0 && clock_now_ns() - begin_ns < ELECTION_WAIT_NS &&
           !slice_is_interrupted(&run->slice)) {
        nap();
        leader = cluster_local_leader(&run->cluster);
    }
    cluster_local_pause(&run->cluster);
    if (slice_is_interrupted(&run->slice)) {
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
    client_set_leader(run->slice.client, (uint8_t)(leader + 1));
    return 0;
}

/* Wait until the followers know the last commit, so that every file can be read to its end. */
static void settle(struct run *run)
{
    uint64_t begin_ns = clock_now_ns();
    cluster_local_run_replicas(&run->cluster);
    while (!cluster_local_is_even(&run->cluster, begin_ns) &&
           clock_now_ns() - begin_ns < SETTLE_WAIT_NS) {
        nap();
    }
    cluster_local_pause(&run->cluster);
}

static int run_slices(struct run *run, struct fault *fault)
{
    if (find_leader(run, fault) != 0 ||
        slice_run(&run->slice, run->config.warmup_ns, false, fault) != 0) {
        return fault->code;
    }
    load_forget(&run->slice.load);
    run->profile = write_profile(run);
    run->wire_bytes = 0;
    run->watcher_cpu_ns = (struct cost_count){.known = true};
    pid_t process = getpid();
    cost_meter_init(&run->slice.meter, &process, 1,
                    run->config.cluster.durable ? run->config.cluster.folder : NULL);
    for (uint32_t i = 0; i < run->config.cluster.node_count; i++) {
        replica_trace_stages(run->cluster.nodes[i].replica, true);
    }
    if (slice_run(&run->slice, run->config.load.duration_ns, run->config.cluster.floors, fault) !=
        0) {
        return fault->code;
    }
    settle(run);
    verify_logs(run);
    return check_replicas(run, fault);
}

/* ---- Opening. ---- */

static int open_slice(struct run *run, struct fault *fault)
{
    const struct run_config *config = &run->config;
    uint32_t node_count = config->cluster.node_count;
    struct slice_config slice = {
        .client = {.cluster = run->cluster.cluster,
                   .group = CLUSTER_GROUP,
                   .node_count = node_count,
                   .payload_seed = config->load.seed},
        .load = config->load,
        .record_bytes = config->record_bytes,
        .idle = config->cluster.idle,
        .cpu = config->client_cpu,
        .common_cpu = config->cluster.common_cpu,
        .exclusive_cpu = config->client_exclusive,
        .shares_cpu = config->client_cpu >= 0 && config->client_cpu == config->cluster.cpu,
        .more_bytes = verify_memory_bytes(node_count) + STAGE_COUNT * sizeof(struct histogram),
    };
    for (uint32_t i = 0; i < node_count; i++) {
        slice.client.nodes[i].id = run->cluster.addresses[i].id;
        slice.client.nodes[i].address = run->cluster.addresses[i].address;
    }
    if (slice_open(&run->slice, &slice, run->cluster.ports.nics[node_count], fault) != 0) {
        return fault->code;
    }
    run->slice.floor_client.leader = run->cluster.addresses[0].address;
    run->stages = mem_alloc(&run->slice.mem, "stages", STAGE_COUNT, sizeof(struct histogram), 64);
    return 0;
}

static int open_verify(struct run *run, struct fault *fault)
{
    if (!run->config.cluster.durable) {
        return 0;
    }
    struct verify_log logs[VOTERS_MAX];
    uint32_t node_count = run->config.cluster.node_count;
    for (uint32_t i = 0; i < node_count; i++) {
        struct cluster_node *node = &run->cluster.nodes[i];
        logs[i] = (struct verify_log){
            .path = node->path, .store = node->store, .geometry = node->geometry};
        replica_hold_trim(node->replica, 0);
    }
    struct verify_config config = {
        .node_count = node_count,
        .cluster = run->cluster.cluster,
        .payload_seed = run->config.load.seed,
        .record_bytes = run->config.record_bytes,
    };
    if (verify_open(&run->verify, &run->slice.mem, &config, logs, fault) != 0) {
        return fault->code;
    }
    run->slice.verify = &run->verify;
    run->verifies = true;
    return 0;
}

static void print_memory(const struct run *run)
{
    uint64_t total_bytes =
        cluster_local_memory_bytes(&run->cluster) + run->slice.mem.bytes + sizeof(struct run);
    fprintf(stderr, "client and verifier:\n");
    mem_print(&run->slice.mem, stderr);
    fprintf(stderr, "%-32s %10s   %10s   %14" PRIu64 "\n", "memory of the whole run", "", "",
            total_bytes);
}

struct run *run_open(void)
{
    return calloc(1, sizeof(struct run));
}

/* ---- The result. ---- */

/* The replicas share one thread, so leader and followers cannot be told apart. Together they have
 * the CPU time of this process, with the kernel's workers for io_uring, less that of the
 * benchmark's own threads. */
static struct result_cost measured_cost(const struct run *run)
{
    struct result_cost cost = cost_meter_result(&run->slice.meter, COST_NO_LEADER);
    struct cost_count process_ns = cost.servers_cpu_ns;
    struct cost_count own_ns = {cost.client_cpu_ns.known && run->watcher_cpu_ns.known,
                                cost.client_cpu_ns.value + run->watcher_cpu_ns.value};
    cost.servers_cpu_ns.value = 0;
    cost_add_growth(&cost.servers_cpu_ns, own_ns, process_ns);
    cost.wire_bytes = (struct cost_count){true, run->wire_bytes};
    return cost;
}

static void fill_result(struct run *run, struct result *result)
{
    struct cluster_local *cluster = &run->cluster;
    uint32_t node_count = run->config.cluster.node_count;
    slice_result(&run->slice, run->config.cluster.floors ? cluster->floor.config.measured : NULL,
                 result);
    result->config.durable = run->config.cluster.durable;
    for (uint32_t i = 0; i < node_count; i++) {
        struct replica *replica = cluster->nodes[i].replica;
        const struct histogram *stages = replica_stages(replica);
        struct replica_status status;
        replica_status(replica, &status);
        result->config.durable = result->config.durable && status.durable;
        for (uint32_t j = 0; j < STAGE_COUNT; j++) {
            histogram_add(&run->stages[j], &stages[j]);
        }
    }
    result->stages = run->stages;
    result->config.registered = cluster_local_is_registered(cluster);
    result->config.shares_cpu = idle_is_sharing(&run->slice.idle);
    result->config.client_cpu =
        result->config.shares_cpu ? run->slice.idle.common_cpu : run->config.client_cpu;
    struct replica_write_profile sum = write_profile(run);
    result->writes = sum.writes;
    result->write_pages = sum.pages;
    result->writes_in_flight = sum.writes > 0 ? (double)sum.in_flight_sum / (double)sum.writes : 0;
    result->cost = measured_cost(run);
    result->verified = run->verifies;
    result->verify_by = "log files";
    if (run->verifies) {
        result->verify = verify_finish(&run->verify);
    }
}

int run_execute(struct run *run,
                const struct run_config *config,
                const volatile sig_atomic_t *interrupted,
                struct result *result,
                struct fault *fault)
{
    ASSERT(config->load.duration_ns > 0);
    run->config = *config;
    run->slice.owner = (struct slice_owner){.context = run,
                                            .interrupted = interrupted,
                                            .load = load_slice,
                                            .is_full = is_full,
                                            .floor = floor_slice,
                                            .begin_floor = begin_floor};
    FILE *memory_out = config->verbose ? stderr : NULL;
    if (cluster_local_open(&run->cluster, &config->cluster, memory_out, fault) != 0 ||
        open_slice(run, fault) != 0 || open_verify(run, fault) != 0) {
        return fault->code;
    }
    if (config->verbose) {
        print_memory(run);
    }
    if (slice_start(&run->slice, run->cluster.nodes[0].thread, fault) != 0 ||
        run_slices(run, fault) != 0) {
        return fault->code;
    }
    fill_result(run, result);
    return 0;
}

void run_close(struct run *run)
{
    if (run->verifies) {
        verify_close(&run->verify);
    }
    slice_close(&run->slice);
    if (run->cluster.config.node_count > 0) {
        cluster_local_close(&run->cluster, !run->config.keep_files);
    }
    free(run);
}

/* of_clients.c: events that the network or other clients cause. */
#include "tests/sim/latency/latency.h"

#include "engine/base/time/units.h"

constexpr uint64_t MEASURE_NS = 300 * NS_PER_MS;
constexpr uint32_t LOSS_PPM = 1000;
constexpr uint32_t PAUSE_COUNT = 50;
constexpr uint32_t BULK_WRITERS = 16;
constexpr uint32_t FAILOVERS = 20;
constexpr uint32_t FAILOVER_WRITERS = 16;
constexpr uint32_t TAIL_READERS = 100;
/* The wire, the iterations of both nodes, and the frames that the leader sends first. */
constexpr uint64_t HOP_NS = 10 * NS_PER_US;

static struct application *start_lone_writer(struct sim *sim, uint64_t pause_ns)
{
    return application_start(sim, &(struct application_config){.kind = APPLICATION_WRITER,
                                                               .record_bytes = 100,
                                                               .pause_ns = pause_ns});
}

static uint64_t median_ns(const struct application *application)
{
    return histogram_percentile(application->latency, 50);
}

/* ---- Lost frames, and frames that only seem lost. ---- */

static void frames_are_lost(struct sim *sim)
{
    struct application *writer = start_lone_writer(sim, 0);
    latency_begin(sim);
    sim->swarm.loss_ppm = LOSS_PPM;
    latency_run(sim, 2 * MEASURE_NS);
    latency_expect_ns(sim, "the writer's p99.9", latency_tail_ns(writer), 300 * NS_PER_US);
}

static void frames_are_lost_beside_a_dead_node(struct sim *sim)
{
    latency_kill(sim, latency_follower(sim, 1));
    frames_are_lost(sim);
}

/* The counts are for one pause of up to 16 ms. A commit needs one frame of the writer. */
static void host_pauses(struct sim *sim)
{
    struct application *writer = start_lone_writer(sim, 0);
    latency_begin(sim);
    const struct replica_counters *leader =
        replica_counters(sim->nodes[latency_leader(sim)].replica);
    uint64_t frames = writer->nic.nic.counters.tx_frames;
    uint64_t polls = leader->polls_sent;
    for (uint32_t i = 0; i < PAUSE_COUNT; i++) {
        for (uint32_t k = 0; k < sim->swarm.node_count; k++) {
            latency_pause(sim, k, prng_below(&sim->random_mode, 16 * NS_PER_MS));
        }
        latency_run(sim, 20 * NS_PER_MS);
    }
    frames = writer->nic.nic.counters.tx_frames - frames - writer->count;
    latency_expect_max(sim, "further frames of the writer", frames / PAUSE_COUNT, 8);
    latency_expect_max(sim, "polls of the leader", (leader->polls_sent - polls) / PAUSE_COUNT, 8);
}

static void disks_become_slow(struct sim *sim)
{
    struct application *writer = start_lone_writer(sim, 0);
    latency_run(sim, 20 * NS_PER_MS);
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        sim->swarm.hardware.write_ns[i] = 10 * NS_PER_MS;
    }
    latency_begin(sim);
    uint64_t frames = writer->nic.nic.counters.tx_frames;
    latency_run(sim, 2000 * NS_PER_MS);
    latency_expect_max(sim, "frames of the writer for 100 commits",
                       (writer->nic.nic.counters.tx_frames - frames) * 100 / writer->count, 115);
}

/* ---- Readers. ---- */

static void prepare_slow_links(struct sim_swarm *swarm)
{
    swarm->hardware.link_bits_per_s = 10000000000;
    swarm->retention_bytes = 0;
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        swarm->segments[i] = 10;
    }
}

static void three_readers_replay(struct sim *sim)
{
    const uint32_t reader_count = 3;
    latency_fill(sim, 64 * MIB);
    struct application *writer = latency_writer(sim);
    latency_begin(sim);
    const struct application_config config = {.kind = APPLICATION_REPLAYER};
    struct application *reader = application_start(sim, &config);
    for (uint32_t i = 1; i < reader_count; i++) {
        reader = application_start(sim, &config);
    }
    latency_run(sim, 50 * NS_PER_MS);
    latency_expect_min(sim, "a reader's records of 1 KiB in 50 ms", reader->count,
                       25000 / reader_count);
    latency_run(sim, MEASURE_NS - 50 * NS_PER_MS);
    latency_expect_ns(sim, "the writer's p99.9", latency_tail_ns(writer), 150 * NS_PER_US);
}

/* Each follower in turn dies under the reader. */
static void reader_loses_its_source(struct sim *sim)
{
    latency_fill(sim, 64 * MIB);
    struct application *reader =
        application_start(sim, &(struct application_config){.kind = APPLICATION_REPLAYER});
    for (uint32_t distance = 1; distance <= 2; distance++) {
        uint32_t follower = latency_follower(sim, distance);
        latency_begin(sim);
        latency_kill(sim, follower);
        latency_run(sim, 100 * NS_PER_MS);
        latency_expect_min(sim, "the reader's records of 1 KiB in 100 ms", reader->count, 40000);
        latency_restart(sim, follower);
    }
}

/* In turn, each node is the only one with a fast link. */
static void reader_leaves_slow_sources(struct sim *sim)
{
    const uint64_t count = 16 * MIB / 1024;
    latency_fill(sim, 2 * count * 1024);
    for (uint32_t fast = 1; fast <= sim->swarm.node_count; fast++) {
        sim->swarm.hardware.slow_links = ~set_of((uint8_t)fast);
        uint64_t begin_ns = sim->now_ns;
        struct application *reader =
            application_start(sim, &(struct application_config){.kind = APPLICATION_REPLAYER});
        while (reader->count < count && sim->now_ns - begin_ns < 1000 * NS_PER_MS) {
            latency_run(sim, NS_PER_MS);
        }
        latency_expect_ns(sim, "the time for 16 MiB", sim->now_ns - begin_ns, 400 * NS_PER_MS);
        application_stop(reader);
        latency_run(sim, NS_PER_SEC); /* The slow links still have frames for this reader. */
    }
}

static struct application *start_tail(struct sim *sim, uint32_t number)
{
    return application_start(
        sim, &(struct application_config){.kind = APPLICATION_TAIL, .node = (uint8_t)(number + 1)});
}

static void reader_follows_a_follower(struct sim *sim)
{
    struct application *at_leader = start_tail(sim, latency_leader(sim));
    struct application *at_follower = start_tail(sim, latency_follower(sim, 1));
    (void)application_start(sim, &(struct application_config){.kind = APPLICATION_WRITER,
                                                              .record_bytes = 100,
                                                              .records_per_s = 2000});
    latency_begin(sim);
    latency_run(sim, 6000 * NS_PER_MS);
    uint64_t leader_ns = latency_tail_ns(at_leader);
    latency_expect_ns(sim, "p99.9 of a reader at the leader", leader_ns, 70 * NS_PER_US);
    latency_expect_ns(sim, "p99.9 of a reader at a follower", latency_tail_ns(at_follower),
                      leader_ns + HOP_NS);
}

static void many_readers_follow(struct sim *sim)
{
    struct application *reader = nullptr;
    for (uint32_t i = 0; i < TAIL_READERS; i++) {
        reader = start_tail(sim, latency_leader(sim));
    }
    struct application *writer = application_start(
        sim, &(struct application_config){
                 .kind = APPLICATION_WRITER, .record_bytes = 100, .records_per_s = 5000});
    latency_begin(sim);
    latency_run(sim, MEASURE_NS);
    latency_expect_ns(sim, "the longest wait of a reader", reader->latency->max, 300 * NS_PER_US);
    latency_expect_ns(sim, "the longest commit", writer->latency->max, 150 * NS_PER_US);
}

/* ---- Writers. ---- */

/* Another writer keeps the cluster busy, so that an OPEN would wait for a commit. */
static void writer_was_idle(struct sim *sim)
{
    struct application *busy = start_lone_writer(sim, 100 * NS_PER_US);
    struct application *unnamed = start_lone_writer(sim, 110 * NS_PER_MS);
    struct application *named =
        application_start(sim, &(struct application_config){.kind = APPLICATION_WRITER,
                                                            .session = "orders",
                                                            .record_bytes = 100,
                                                            .pause_ns = 130 * NS_PER_MS});
    latency_begin(sim);
    latency_run(sim, 1500 * NS_PER_MS);
    uint64_t usual_ns = median_ns(busy) + 2 * NS_PER_US;
    latency_expect_ns(sim, "p50 without a session name", median_ns(unnamed), usual_ns);
    latency_expect_ns(sim, "p50 with a session name", median_ns(named), usual_ns);
}

/* The time from the end of each election to the next commit of each writer. */
static void leader_dies(struct sim *sim)
{
    struct application *writers[FAILOVER_WRITERS];
    for (uint32_t i = 0; i < FAILOVER_WRITERS; i++) {
        writers[i] = start_lone_writer(sim, 20 * NS_PER_MS);
    }
    uint64_t waited_ns = 0;
    for (uint32_t round = 0; round < FAILOVERS; round++) {
        latency_run(sim, MEASURE_NS);
        uint32_t leader = latency_leader(sim);
        latency_kill(sim, leader);
        while (latency_leader(sim) == sim->swarm.node_count) {
            latency_run(sim, 100 * NS_PER_US);
        }
        applications_begin();
        for (uint32_t waiting = FAILOVER_WRITERS; waiting > 0;) {
            latency_run(sim, 100 * NS_PER_US);
            waited_ns += waiting * (100 * NS_PER_US);
            waiting = 0;
            for (uint32_t i = 0; i < FAILOVER_WRITERS; i++) {
                waiting += writers[i]->count == 0;
            }
        }
        latency_restart(sim, leader);
    }
    latency_expect_ns(sim, "a writer's mean wait after the election",
                      waited_ns / FAILOVERS / FAILOVER_WRITERS, 20 * NS_PER_MS);
}

/* The nodes return shortly before the lease ends, and losing the lock is a violation. */
static void lock_outlasts_an_outage(struct sim *sim)
{
    struct application *holder = application_start(
        sim, &(struct application_config){.kind = APPLICATION_LOCK, .lease_ns = 8000 * NS_PER_MS});
    latency_run(sim, 100 * NS_PER_MS);
    for (uint32_t round = 0; round < 5; round++) {
        for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
            latency_kill(sim, i);
        }
        latency_run(sim,
                    (uint64_t)thole_lock_left_ms(holder->client) * NS_PER_MS - 600 * NS_PER_MS);
        for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
            latency_restart(sim, i);
        }
        latency_run(sim, 1000 * NS_PER_MS);
    }
    latency_expect_min(sim, "the lock with a lease of 8 s is kept", holder->holds_lock, 1);
}

/* The disks are the limit, so the leader always holds requests. */
static void prepare_slow_disks(struct sim_swarm *swarm)
{
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        swarm->hardware.write_ns[i] = 10 * NS_PER_MS;
    }
}

/* A small request waits for the entries in flight, the open one and its own: three writes. */
static void batches_stream(struct sim *sim)
{
    const uint64_t write_ns = sim->swarm.hardware.write_ns[0];
    struct application *streams[BULK_WRITERS];
    struct application *holder = application_start(
        sim, &(struct application_config){.kind = APPLICATION_LOCK, .lease_ns = 200 * NS_PER_MS});
    latency_run(sim, 100 * NS_PER_MS);
    for (uint32_t i = 0; i < BULK_WRITERS; i++) {
        streams[i] = application_start(
            sim, &(struct application_config){.kind = APPLICATION_BULK,
                                              .record_bytes = i % 2 == 0 ? 8 : 4000,
                                              .batch_records = i % 2 == 0 ? 1024 : 16});
    }
    latency_run(sim, MEASURE_NS);
    latency_begin(sim);
    struct application *small = application_start(
        sim, &(struct application_config){
                 .kind = APPLICATION_WRITER, .record_bytes = 2000, .pause_ns = 7 * NS_PER_MS});
    latency_run(sim, 7 * write_ns);
    latency_expect_min(sim, "records of a new client after seven writes", small->count, 1);
    applications_begin();
    latency_run(sim, 2000 * NS_PER_MS);
    latency_expect_ns(sim, "the longest commit of a small request", small->latency->max,
                      3 * write_ns + NS_PER_MS);
    latency_expect_min(sim, "the lock with a lease of 200 ms is kept", holder->holds_lock, 1);
    uint64_t fewest = UINT64_MAX;
    uint64_t most = 0;
    for (uint32_t i = 0; i < BULK_WRITERS; i++) {
        uint64_t batches = streams[i]->count / streams[i]->config.batch_records;
        fewest = batches < fewest ? batches : fewest;
        most = batches > most ? batches : most;
    }
    latency_expect_min(sim, "batches of the slowest stream, in % of the fastest",
                       fewest * 100 / most, 90);
}

/* ---- The limit on nearly empty entries. ---- */

static void prepare_small_entries(struct sim_swarm *swarm)
{
    swarm->small_entries_per_s = 10000;
}

/* Measure the usual writer. Returns the bytes of log for one of its records. */
static uint64_t measure_log_bytes(struct sim *sim, uint64_t median_max_ns)
{
    struct application *writer = latency_writer(sim);
    latency_begin(sim);
    const struct replica *leader = sim->nodes[latency_leader(sim)].replica;
    uint64_t pages = replica_write_profile(leader).pages;
    latency_run(sim, 50 * NS_PER_MS);
    latency_expect_ns(sim, "the writer's p50", median_ns(writer), median_max_ns);
    uint64_t bytes = (replica_write_profile(leader).pages - pages) * PAGE_BYTES / writer->count;
    application_stop(writer);
    return bytes;
}

static void small_entries_are_unlimited(struct sim *sim)
{
    latency_expect_max(sim, "bytes of log for a record", measure_log_bytes(sim, 45 * NS_PER_US),
                       3800);
}

/* Only the deadline seals the entry of a lone writer. Half a page does not wait for it. */
static void small_entries_are_limited(struct sim *sim)
{
    latency_expect_max(sim, "bytes of log for a record", measure_log_bytes(sim, 100 * NS_PER_US),
                       900);
    struct application *lone = start_lone_writer(sim, 0);
    latency_begin(sim);
    latency_run(sim, 10 * NS_PER_MS);
    latency_expect_max(sim, "commits of a lone writer in 10 ms", lone->count, 101);
    latency_expect_ns(sim, "its longest commit", lone->latency->max, 110 * NS_PER_US);
    struct application *large =
        application_start(sim, &(struct application_config){.kind = APPLICATION_WRITER,
                                                            .record_bytes = PAGE_BYTES / 2});
    latency_begin(sim);
    latency_run(sim, 10 * NS_PER_MS);
    latency_expect_ns(sim, "the p50 of half a page", median_ns(large), 50 * NS_PER_US);
}

const struct latency_event latency_events_of_clients[] = {
    {"loss_with_all_nodes", frames_are_lost},
    {"loss_beside_a_dead_node", frames_are_lost_beside_a_dead_node},
    {"host_pauses", host_pauses},
    {"disks_become_slow", disks_become_slow},
    {"three_readers_replay", three_readers_replay, prepare_slow_links},
    {"reader_loses_its_source", reader_loses_its_source, prepare_slow_links},
    {"reader_leaves_slow_sources", reader_leaves_slow_sources, prepare_slow_links},
    {"reader_follows_a_follower", reader_follows_a_follower},
    {"many_readers_follow", many_readers_follow},
    {"writer_was_idle", writer_was_idle},
    {"leader_dies", leader_dies},
    {"lock_outlasts_an_outage", lock_outlasts_an_outage},
    {"batches_stream", batches_stream, prepare_slow_disks},
    {"small_entries_are_unlimited", small_entries_are_unlimited},
    {"small_entries_are_limited", small_entries_are_limited, prepare_small_entries},
    {0},
};

/* of_paths.c: single points among the worlds of of_worlds.c, with bounds of their own. */
#include "tests/sim/latency/latency.h"

#include "engine/base/time/units.h"

constexpr uint32_t BULK_RECORD_BYTES = 1024;

/* A round trip takes 1 ms between nodes, and 100 us from a client. */
static void prepare_zones(struct sim_swarm *swarm)
{
    swarm->delay_min_ns = 50 * NS_PER_US;
    swarm->hardware.zone_ns = 450 * NS_PER_US;
    latency_set_disks(swarm, 30 * NS_PER_US);
}

static void prepare_volumes(struct sim_swarm *swarm)
{
    prepare_zones(swarm);
    latency_set_disks(swarm, NS_PER_MS);
    swarm->hardware.read_ns = 600 * NS_PER_US;
    swarm->hardware.disk_bytes_per_s = 125000000;
    swarm->hardware.disk_requests_per_s = 3000;
}

static struct crowd start_bulk(struct sim *sim)
{
    const struct application_config config = {.kind = APPLICATION_BULK,
                                              .record_bytes = BULK_RECORD_BYTES};
    return crowd_start(sim, 4, config, 0);
}

static struct crowd start_writers(struct sim *sim, uint32_t count, uint32_t bytes, double rate)
{
    const struct application_config config = {
        .kind = APPLICATION_WRITER, .record_bytes = bytes, .records_per_s = rate / count};
    return crowd_start(sim, count, config, 0);
}

static uint64_t measure_megabytes_per_s(struct sim *sim, struct crowd bulk, uint64_t duration_ns)
{
    latency_begin(sim);
    latency_run(sim, duration_ns);
    return bulk.latency->count * BULK_RECORD_BYTES * NS_PER_US / duration_ns;
}

/* The writers without a commit since applications_begin(). */
static uint32_t count_waiting(struct crowd crowd)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < crowd.count; i++) {
        count += crowd.writers[i].count == 0;
    }
    return count;
}

/* ---- From the leader to its followers. ---- */

static void bulk_meets_loss(struct sim *sim)
{
    struct crowd bulk = start_bulk(sim);
    sim->swarm.loss_ppm = 10000;
    latency_expect_min(sim, "MB/s", measure_megabytes_per_s(sim, bulk, 100 * NS_PER_MS), 600);
    sim->swarm.loss_ppm = 50000;
    latency_run(sim, 100 * NS_PER_MS);
    latency_expect_min(sim, "MB/s with 5 % loss",
                       measure_megabytes_per_s(sim, bulk, 300 * NS_PER_MS), 38);
    sim->swarm.loss_ppm = 200000;
    latency_run(sim, NS_PER_SEC);
    (void)measure_megabytes_per_s(sim, bulk, NS_PER_SEC);
    latency_expect_min(sim, "records/s with 20 % loss", bulk.latency->count, 50);
    sim->swarm.loss_ppm = 0;
    applications_begin();
    latency_run(sim, 400 * NS_PER_MS);
    const char *what = "MB/s 0.4 s after the loss";
    /* A writer that the loss has starved repeats only once a second, and the rate needs three. */
    if (count_waiting(bulk) == 2) {
        latency_run(sim, BACKOFF_MAX_NS - 400 * NS_PER_MS);
        what = "MB/s after the backoff of two writers";
    }
    latency_expect_min(sim, what, measure_megabytes_per_s(sim, bulk, 20 * NS_PER_MS), 1000);
}

static void bulk_meets_a_short_ring(struct sim *sim)
{
    sim->swarm.hardware.link_bits_per_s = 10000000000;
    sim->swarm.hardware.ring_frames = 256;
    struct crowd bulk = start_bulk(sim);
    latency_expect_min(sim, "MB/s", measure_megabytes_per_s(sim, bulk, 60 * NS_PER_MS), 460);
    latency_expect_max(sim, "frames that the leader's port has dropped",
                       sim->nodes[latency_leader(sim)].nic.nic.counters.tx_dropped, 0);
}

static void light_load_meets_trouble(struct sim *sim)
{
    struct sim_hardware *hardware = &sim->swarm.hardware;
    const struct histogram *latency = start_writers(sim, 16, 256, 20000).latency;
    latency_begin(sim);
    hardware->cuts_nodes = true;
    latency_run(sim, 5 * NS_PER_MS);
    hardware->cuts_nodes = false;
    latency_run(sim, 50 * NS_PER_MS);
    latency_expect_ns(sim, "the longest commit with an outage of 5 ms", latency->max,
                      10 * NS_PER_MS);

    hardware->bottleneck =
        (struct sim_bottleneck){.packets_per_s = 36000, .frames = 256, .polices = true};
    latency_begin(sim);
    uint64_t position = latency_status(sim, 0).commit_position;
    latency_run(sim, 400 * NS_PER_MS);
    latency_expect_ns(sim, "p99 at 36,000 packets/s", histogram_percentile(latency, 99),
                      2 * NS_PER_MS);
    latency_expect_max(sim, "KB/s of log",
                       (latency_status(sim, 0).commit_position - position) / 400, 17000);

    hardware->bottleneck = (struct sim_bottleneck){0};
    hardware->far_ns[latency_follower(sim, 1)] = 15 * NS_PER_MS;
    latency_run(sim, 2 * NS_PER_SEC);
    latency_expect_max(sim, "KB that a follower lacks at a round trip of 31 ms",
                       latency_lag_bytes(sim, latency_follower(sim, 1)) / 1000, 400);
}

static void follower_returns_to_a_busy_disk(struct sim *sim)
{
    struct crowd bulk = start_bulk(sim);
    uint32_t follower = latency_follower(sim, 1);
    latency_begin(sim);
    latency_pause(sim, follower, 140 * NS_PER_MS);
    latency_run(sim, 1000 * NS_PER_MS);
    latency_expect_max(sim, "KB that the follower lacks after 1 s",
                       latency_lag_bytes(sim, follower) / 1000, 4000);
    latency_expect_min(sim, "MB/s afterwards", measure_megabytes_per_s(sim, bulk, 200 * NS_PER_MS),
                       110);

    /* The follower takes 10 MB/s, which the leader must read. */
    sim->swarm.hardware.write_ns[follower] = 400 * NS_PER_MS;
    latency_expect_min(sim, "MB/s beside a slow follower",
                       measure_megabytes_per_s(sim, bulk, 500 * NS_PER_MS), 100);
}

static void disks_slow_down(struct sim *sim)
{
    sim->swarm.hardware.disk_requests_per_s = 0;
    sim->swarm.hardware.disk_bytes_per_s = 500000000;
    struct crowd bulk = start_bulk(sim);
    const struct histogram *small = start_writers(sim, 1, 256, 1000).latency;
    latency_run(sim, 60 * NS_PER_MS);
    sim->swarm.hardware.disk_bytes_per_s = 60000000;
    latency_run(sim, 380 * NS_PER_MS);
    latency_expect_min(sim, "MB/s", measure_megabytes_per_s(sim, bulk, 900 * NS_PER_MS), 50);
    latency_expect_ns(sim, "the small writer's p99", histogram_percentile(small, 99),
                      10 * NS_PER_MS);
}

/* ---- Between clients and nodes. ---- */

static void disks_stall_again_and_again(struct sim *sim)
{
    sim->swarm.hardware.client_ns = 10 * NS_PER_MS;
    const struct histogram *latency = start_writers(sim, 1, 1024, 150).latency;
    latency_run(sim, NS_PER_SEC);
    sim->swarm.hardware.disk_quota = (struct sim_quota){300 * NS_PER_MS, 600 * NS_PER_MS};
    latency_run(sim, 12 * NS_PER_SEC);
    latency_expect_ns(sim, "the longest commit", latency->max, 600 * NS_PER_MS);
}

/* Run until each application has this many records, for at most 30 s. Returns the time. */
static uint64_t await_records(struct sim *sim, struct crowd crowd, uint64_t count)
{
    const uint64_t begin_ns = sim->now_ns;
    for (uint32_t i = 0; i < crowd.count; i++) {
        while (crowd.writers[i].count < count && sim->now_ns - begin_ns < 30 * NS_PER_SEC) {
            latency_run(sim, NS_PER_MS);
        }
    }
    return sim->now_ns - begin_ns;
}

static void large_writers_poll_seldom(struct sim *sim)
{
    const struct application_config config = {.kind = APPLICATION_WRITER,
                                              .record_bytes = 256 * 1024,
                                              .pause_ns = 100 * NS_PER_SEC,
                                              .poll_gap_ns = 150 * NS_PER_MS};
    struct crowd crowd = crowd_start(sim, 40, config, config.poll_gap_ns / 40);
    latency_expect_ns(sim, "all 40 have committed after", await_records(sim, crowd, 1),
                      6 * NS_PER_SEC);
}

static void large_record_travels_far(struct sim *sim)
{
    for (uint64_t trip_ns = 60 * NS_PER_MS; trip_ns <= 240 * NS_PER_MS; trip_ns *= 2) {
        sim->swarm.hardware.client_ns = trip_ns / 2;
        struct crowd writer = start_writers(sim, 1, 100, 0);
        writer.writers->config.pause_ns = 2 * NS_PER_MS;
        (void)await_records(sim, writer, 1);
        writer.writers->config.record_bytes = MIB;
        latency_expect_max(sim, "round trips for 1 MiB", await_records(sim, writer, 2) / trip_ns,
                           12);
        crowd_stop(writer);
    }
}

static void reader_has_a_slow_link(struct sim *sim)
{
    const uint32_t bytes = 600000;
    latency_fill_with(sim, bytes, bytes);
    sim->swarm.hardware.bottleneck = (struct sim_bottleneck){.bits_per_s = 2000000, .frames = 16};
    struct sim_nic *port = &sim->nodes[latency_follower(sim, 1)].nic;
    port->sent_bytes = 0;
    const struct application_config config = {
        .kind = APPLICATION_REPLAYER, .reads_large = true, .node = (uint8_t)(port->endpoint + 1)};
    latency_expect_ns(sim, "the time for 600 KB",
                      await_records(sim, crowd_start(sim, 1, config, 0), 1), 4 * NS_PER_SEC);
    latency_expect_max(sim, "bytes that the node sends for 100", port->sent_bytes * 100 / bytes,
                       150);
}

const struct latency_event latency_events_of_paths[] = {
    {"path_loses_bulk", bulk_meets_loss, prepare_zones},
    {"path_has_a_short_ring", bulk_meets_a_short_ring, prepare_zones},
    {"path_troubles_a_light_load", light_load_meets_trouble, prepare_zones},
    {"path_of_a_catch_up_has_a_busy_disk", follower_returns_to_a_busy_disk, prepare_volumes},
    {"path_has_disks_that_slow_down", disks_slow_down, prepare_volumes},
    {"path_has_disks_that_stall_again_and_again", disks_stall_again_and_again},
    {"path_has_large_writers_that_poll_seldom", large_writers_poll_seldom},
    {"path_of_a_large_record_is_long", large_record_travels_far},
    {"path_of_a_reader_is_slow", reader_has_a_slow_link},
    {0},
};

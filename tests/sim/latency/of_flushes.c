/* of_flushes.c: events on disks that follow each write with a flush, and merge their flushes.
 *
 * Times are in hundredths of a flush. A record that waits behind two entries takes three flushes.
 */
#include "tests/sim/latency/latency.h"

#include "engine/base/time/units.h"

constexpr uint32_t RECORD_BYTES = 256;

static void prepare(struct sim_swarm *swarm)
{
    swarm->disk_flushes = true;
    swarm->hardware.flush_ns = 2 * NS_PER_MS;
    swarm->hardware.client_ns = 10 * NS_PER_US;
    swarm->hardware.client_jitter_ns = 10 * NS_PER_US;
}

static void prepare_short_flush(struct sim_swarm *swarm)
{
    prepare(swarm);
    swarm->hardware.flush_ns = 200 * NS_PER_US;
}

/* A commit takes 3.5 flushes. */
static void prepare_short_flush_in_zones(struct sim_swarm *swarm)
{
    prepare_short_flush(swarm);
    swarm->hardware.zone_ns = 250 * NS_PER_US - swarm->delay_min_ns;
}

static void prepare_long_flush_with_five_nodes_and_keys(struct sim_swarm *swarm)
{
    prepare(swarm);
    swarm->hardware.flush_ns = 30 * NS_PER_MS;
    swarm->node_count = 5;
    swarm->hardware.handshake_ns = 100 * NS_PER_US;
}

static uint64_t flushes_ns(const struct sim *sim, uint64_t hundredths)
{
    return sim->swarm.hardware.flush_ns * hundredths / 100;
}

/* The writers begin at different times, so they first take turns. */
static struct crowd start(struct sim *sim, uint32_t count, struct application_config config)
{
    config.record_bytes = RECORD_BYTES;
    return crowd_start(sim, count, config, flushes_ns(sim, 37));
}

static struct crowd start_waiting(struct sim *sim, uint32_t count)
{
    return start(sim, count, (struct application_config){.kind = APPLICATION_WRITER});
}

/* Together they offer this many records in a flush. */
static struct crowd start_open(struct sim *sim, uint32_t count, double records, bool is_periodic)
{
    const double per_s = records * 1e9 / (double)sim->swarm.hardware.flush_ns / count;
    return start(sim, count,
                 (struct application_config){.kind = APPLICATION_WRITER,
                                             .records_per_s = per_s,
                                             .is_periodic = is_periodic});
}

static void measure(struct sim *sim, uint32_t flush_count)
{
    latency_run(sim, flushes_ns(sim, 6000));
    applications_begin();
    latency_run(sim, flushes_ns(sim, 100ull * flush_count));
}

static void
expect(struct sim *sim, const char *what, struct crowd crowd, double percent, uint64_t max)
{
    if (crowd.latency->count == 0) {
        sim_violation(sim, "no record has an outcome");
    }
    latency_expect_ns(sim, what, histogram_percentile(crowd.latency, percent),
                      flushes_ns(sim, max));
}

/* ---- Clients that wait. ---- */

static void clients_wait(struct sim *sim)
{
    const struct {
        const char *what;
        uint32_t count;
    } loads[] = {{"p50 of one client", 1},
                 {"p50 of 2 clients", 2},
                 {"p50 of 4 clients", 4},
                 {"p50 of 16 clients", 16},
                 {"p50 of 64 clients", 64}};
    for (uint32_t i = 0; i < sizeof loads / sizeof loads[0]; i++) {
        const struct crowd crowd = start_waiting(sim, loads[i].count);
        measure(sim, 60);
        /* A commit also takes up to 100 us of the paths, and of the bytes of its records. */
        expect(sim, loads[i].what, crowd, 50, 105 + 100 * 100 * NS_PER_US / flushes_ns(sim, 100));
        crowd_stop(crowd);
    }
}

static void threads_share_a_client(struct sim *sim)
{
    const struct crowd client =
        start(sim, 1, (struct application_config){.kind = APPLICATION_BULK, .pending_max = 64});
    measure(sim, 100);
    expect(sim, "p50 of 64 records in flight", client, 50, 135);
}

static void batches_vary(struct sim *sim)
{
    struct application_config config = {
        .kind = APPLICATION_WRITER, .batch_records = 15, .batch_spread = 10};
    const struct crowd lone = start(sim, 1, config);
    measure(sim, 200);
    expect(sim, "the longest commit of one writer of 15 to 25 records", lone, 100, 110);
    crowd_stop(lone);
    config.batch_records = 5;
    const struct crowd four = start(sim, 4, config);
    measure(sim, 200);
    expect(sim, "p50 of four writers of 5 to 15 records", four, 50, 125);
}

/* The others must not wait long for a client that has stopped, or for one that begins. */
static void clients_stop(struct sim *sim)
{
    const struct crowd crowd = start_waiting(sim, 16);
    measure(sim, 0);
    for (uint32_t i = 1; i < crowd.count; i++) {
        application_stop(&crowd.writers[i]);
        latency_run(sim, flushes_ns(sim, 500));
    }
    expect(sim, "p50 while they stop in turn", crowd, 50, 110);
    expect(sim, "the longest commit", crowd, 100, 160);
    applications_begin();
    latency_run(sim, flushes_ns(sim, 2000));
    expect(sim, "the longest commit of the last one", crowd, 100, 110);
}

static void clients_pause(struct sim *sim)
{
    const struct {
        const char *p50, *p99;
        uint64_t pause, p50_max;
    } loads[] = {{"p50 with pauses of a tenth of a flush", "p99", 10, 135},
                 {"p50 with pauses of 0.3 flushes", "p99", 30, 200},
                 {"p50 with pauses of one flush", "p99", 100, 270},
                 {"p50 with pauses of three flushes", "p99", 300, 265}};
    for (uint32_t i = 0; i < sizeof loads / sizeof loads[0]; i++) {
        const struct crowd crowd =
            start(sim, 16,
                  (struct application_config){.kind = APPLICATION_WRITER,
                                              .pause_ns = flushes_ns(sim, loads[i].pause),
                                              .varies_pause = true});
        measure(sim, 300);
        expect(sim, loads[i].p50, crowd, 50, loads[i].p50_max);
        expect(sim, loads[i].p99, crowd, 99, 310);
        crowd_stop(crowd);
    }
}

/* Clients that need most of a short flush to come back look like an open loop. */
static void clients_return_late(struct sim *sim)
{
    const struct crowd crowd = start(
        sim, 16,
        (struct application_config){.kind = APPLICATION_WRITER, .pause_ns = flushes_ns(sim, 60)});
    latency_run(sim, flushes_ns(sim, 30000));
    measure(sim, 300);
    expect(sim, "p50 with pauses of 0.6 flushes", crowd, 50, 150);
}

/* The path takes most of a commit, so near clients gain nothing if they wait for far ones. */
static void clients_are_near_and_far(struct sim *sim)
{
    const struct crowd near = start_waiting(sim, 4);
    (void)start(
        sim, 4,
        (struct application_config){.kind = APPLICATION_WRITER, .pause_ns = flushes_ns(sim, 230)});
    latency_run(sim, flushes_ns(sim, 30000));
    measure(sim, 2000);
    expect(sim, "p50 of the near clients", near, 50, 540);
}

/* No pause may meet the watermark page again and again. */
static void client_pauses(struct sim *sim)
{
    const struct {
        const char *what;
        uint64_t pause;
    } loads[] = {{"p90 with pauses of one flush", 100},
                 {"p90 with pauses of 10.5 flushes", 1050},
                 {"p90 with pauses of 21 flushes", 2100}};
    for (uint32_t i = 0; i < sizeof loads / sizeof loads[0]; i++) {
        const uint64_t pause_ns = flushes_ns(sim, loads[i].pause);
        const struct crowd client = start(
            sim, 1, (struct application_config){.kind = APPLICATION_WRITER, .pause_ns = pause_ns});
        measure(sim, (uint32_t)(loads[i].pause + 100) / 4);
        expect(sim, loads[i].what, client, 90, 110);
        crowd_stop(client);
    }
}

/* ---- Open loops. Their bounds are about 5 % above what a gate without gathering gives. ---- */

static void loops_are_open(struct sim *sim)
{
    const struct {
        const char *what;
        uint32_t count, flush_count;
        double records;
        bool is_periodic;
        uint64_t p99_max;
    } loads[] = {{"p99 of 0.3 records in a flush", 16, 3000, 0.3, false, 290},
                 {"p99 of 3 records in a flush", 16, 600, 3, false, 316},
                 {"the same at even intervals", 1, 600, 3, true, 350},
                 {"p99 of 40 records in a flush", 16, 300, 40, false, 350},
                 {"the same at even intervals", 4, 300, 40, true, 350}};
    for (uint32_t i = 0; i < sizeof loads / sizeof loads[0]; i++) {
        const struct crowd crowd =
            start_open(sim, loads[i].count, loads[i].records, loads[i].is_periodic);
        measure(sim, loads[i].flush_count);
        expect(sim, loads[i].what, crowd, 99, loads[i].p99_max);
        crowd_stop(crowd);
    }
}

/* Here the gate tries to gather from time to time. */
static void loops_are_open_on_short_flushes(struct sim *sim)
{
    const struct crowd sparse = start_open(sim, 16, 0.3, false);
    measure(sim, 20000);
    expect(sim, "p99 of 0.3 records in a flush", sparse, 99, 301);
    crowd_stop(sparse);
    const struct crowd dense = start_open(sim, 16, 3, false);
    measure(sim, 2000);
    expect(sim, "p50 of 3 records in a flush", dense, 50, 283);
    expect(sim, "their p99", dense, 99, 337);
    expect(sim, "their p99.9", dense, 99.9, 340);
}

static void loads_are_mixed(struct sim *sim)
{
    const struct crowd lone = start_waiting(sim, 1);
    const struct crowd rare = start_open(sim, 2, 0.05, false);
    measure(sim, 20000);
    expect(sim, "p99 of one waiting client", lone, 99, 210);
    expect(sim, "p90 of a rare writer beside it", rare, 90, 227);
    crowd_stop(rare);
    const struct crowd crowd = start_waiting(sim, 15);
    const struct crowd open = start_open(sim, 2, 1, false);
    measure(sim, 400);
    expect(sim, "p50 of 16 waiting clients", crowd, 50, 140);
    expect(sim, "p99 of an open loop beside them", open, 99, 330);
}

const struct latency_event latency_events_of_flushes[] = {
    {"flush_serves_waiting_clients", clients_wait, prepare},
    {"flush_is_short", clients_wait, prepare_short_flush},
    {"flush_is_long", clients_wait, prepare_long_flush_with_five_nodes_and_keys},
    {"flush_serves_threads_of_one_client", threads_share_a_client, prepare},
    {"flush_meets_batches_that_vary", batches_vary, prepare},
    {"flush_outlasts_clients_that_stop", clients_stop, prepare},
    {"flush_meets_clients_that_pause", clients_pause, prepare},
    {"flush_is_short_for_its_clients", clients_return_late, prepare_short_flush},
    {"flush_is_short_beside_the_path", clients_are_near_and_far, prepare_short_flush_in_zones},
    {"flush_meets_one_client_that_pauses", client_pauses, prepare},
    {"flush_meets_open_loops", loops_are_open, prepare},
    {"flush_is_short_for_open_loops", loops_are_open_on_short_flushes, prepare_short_flush},
    {"flush_meets_mixed_loads", loads_are_mixed, prepare},
    {0},
};

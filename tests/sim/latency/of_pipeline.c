/* of_pipeline.c: events in which the commit gate decides: long paths, and bulk writers. */
#include "tests/sim/latency/latency.h"

#include "engine/base/time/units.h"

constexpr uint32_t WRITERS = 16;
constexpr uint32_t BULK_RECORD_BYTES = 1024;

/* ---- A light load. ---- */

/* A round trip between two nodes takes 1 ms. */
static void prepare_zones(struct sim_swarm *swarm)
{
    swarm->hardware.zone_ns = 500 * NS_PER_US - swarm->delay_min_ns;
    latency_set_disks(swarm, 30 * NS_PER_US);
}

static void prepare_zones_with_small_entries(struct sim_swarm *swarm)
{
    prepare_zones(swarm);
    swarm->small_entries_per_s = 2000;
}

/* Measure 20,000 records a second, and check the bytes of log for each. */
static const struct histogram *measure_light_load(struct sim *sim, uint64_t log_bytes_max)
{
    const struct histogram *latency =
        crowd_start(sim, WRITERS,
                    (struct application_config){.kind = APPLICATION_WRITER,
                                                .record_bytes = 256,
                                                .records_per_s = 20000.0 / WRITERS},
                    0)
            .latency;
    latency_begin(sim);
    const struct replica *leader = sim->nodes[latency_leader(sim)].replica;
    uint64_t pages = replica_write_profile(leader).pages;
    latency_run(sim, 200 * NS_PER_MS);
    pages = replica_write_profile(leader).pages - pages;
    latency_expect_max(sim, "bytes of log for a record", pages * PAGE_BYTES / latency->count,
                       log_bytes_max);
    return latency;
}

static void zones_have_a_light_load(struct sim *sim)
{
    const struct histogram *latency = measure_light_load(sim, 2200);
    latency_expect_ns(sim, "p50", histogram_percentile(latency, 50), 1200 * NS_PER_US);
    latency_expect_ns(sim, "p99", histogram_percentile(latency, 99), 1400 * NS_PER_US);
}

static void zones_limit_small_entries(struct sim *sim)
{
    (void)measure_light_load(sim, 800);
}

/* ---- Bulk writers. ---- */

static struct crowd start_bulk(struct sim *sim)
{
    return crowd_start(
        sim, WRITERS,
        (struct application_config){.kind = APPLICATION_BULK, .record_bytes = BULK_RECORD_BYTES},
        0);
}

static void expect_bulk_rate(struct sim *sim, struct crowd bulk, uint64_t duration_ns, uint64_t min)
{
    latency_begin(sim);
    latency_run(sim, duration_ns);
    latency_expect_min(sim,
                       sim->swarm.hardware.write_ns[0] < NS_PER_MS ? "MB/s on fast disks"
                                                                   : "MB/s on slow disks",
                       bulk.latency->count * BULK_RECORD_BYTES * NS_PER_US / duration_ns, min);
}

/* A round trip takes 1.5 ms. */
static void prepare_far_zones(struct sim_swarm *swarm)
{
    swarm->hardware.zone_ns = 750 * NS_PER_US - swarm->delay_min_ns;
}

static void zones_have_a_bulk_load(struct sim *sim)
{
    expect_bulk_rate(sim, start_bulk(sim), 250 * NS_PER_MS, 950);
}

/* The depth must also follow disks that change their speed. */
static void bulk_writers_stream(struct sim *sim)
{
    uint64_t term = latency_status(sim, 0).term;
    struct crowd bulk = start_bulk(sim);
    const struct application_config config = {
        .kind = APPLICATION_WRITER, .record_bytes = 100, .records_per_s = 5000};
    struct crowd small = crowd_start(sim, WRITERS, config, 0);
    struct application *two_frames = application_start(
        sim, &(struct application_config){.kind = APPLICATION_WRITER, .record_bytes = 2000});
    expect_bulk_rate(sim, bulk, 400 * NS_PER_MS, 1200); /* For 32 samples above the p99.9. */
    latency_expect_ns(sim, "p99.9 of the small writers", latency_tail_ns(small.writers),
                      450 * NS_PER_US);
    latency_expect_ns(sim, "the longest commit of two frames", two_frames->latency->max,
                      450 * NS_PER_US);
    for (uint32_t i = 0; i < WRITERS; i++) {
        application_stop(&small.writers[i]);
    }
    latency_set_disks(&sim->swarm, 2 * NS_PER_MS);
    latency_run(sim, 20 * NS_PER_MS);
    expect_bulk_rate(sim, bulk, 50 * NS_PER_MS, 700);
    /* A leader whose disk is the last slow one would hand over, as it should. */
    sim->swarm.hardware.write_ns[latency_leader(sim)] = 10 * NS_PER_US;
    latency_run(sim, 3 * NS_PER_MS);
    latency_set_disks(&sim->swarm, 10 * NS_PER_US);
    latency_run(sim, 250 * NS_PER_MS);
    expect_bulk_rate(sim, bulk, 20 * NS_PER_MS, 1200);
    latency_expect_ns(sim, "the longest commit of two frames", two_frames->latency->max,
                      450 * NS_PER_US);
    latency_expect_max(sim, "elections", latency_status(sim, 0).term - term, 0);
}

static void leader_has_the_slowest_disk(struct sim *sim)
{
    uint64_t term = latency_status(sim, 0).term;
    latency_set_disks(&sim->swarm, 25 * NS_PER_MS);
    sim->swarm.hardware.write_ns[latency_leader(sim)] = 45 * NS_PER_MS;
    expect_bulk_rate(sim, start_bulk(sim), 1000 * NS_PER_MS, 20);
    latency_expect_max(sim, "elections", latency_status(sim, 0).term - term, 0);
}

/* Like a volume of a cloud. */
static void prepare_narrow_disks(struct sim_swarm *swarm)
{
    swarm->hardware.disk_bytes_per_s = 250000000;
    latency_set_disks(swarm, NS_PER_MS);
}

static void bulk_writers_fill_narrow_disks(struct sim *sim)
{
    expect_bulk_rate(sim, start_bulk(sim), 400 * NS_PER_MS, 215);
}

const struct latency_event latency_events_of_pipeline[] = {
    {"zones_have_a_light_load", zones_have_a_light_load, prepare_zones},
    {"zones_limit_small_entries", zones_limit_small_entries, prepare_zones_with_small_entries},
    {"zones_have_a_bulk_load", zones_have_a_bulk_load, prepare_far_zones},
    {"bulk_writers_stream", bulk_writers_stream},
    {"bulk_writers_fill_narrow_disks", bulk_writers_fill_narrow_disks, prepare_narrow_disks},
    {"leader_has_the_slowest_disk", leader_has_the_slowest_disk},
    {0},
};

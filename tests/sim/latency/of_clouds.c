/* of_clouds.c: the two sites with volumes at their usual figures, with bounds of their own. */
#include "tests/sim/latency/site.h"

#include "engine/base/time/units.h"

constexpr double MEGABYTE = 1e6;

static struct site site;

static void prepare_short_log(struct sim_swarm *swarm)
{
    site_prepare(swarm, 48 * MIB);
}

static void prepare_long_log(struct sim_swarm *swarm)
{
    site_prepare(swarm, 208 * MIB);
}

static void enter_site(struct sim *sim, enum site_kind kind)
{
    site = site_make(kind, nullptr);
    world_apply(&site.world, sim);
}

static uint64_t measure_megabytes_per_s(struct sim *sim, struct crowd crowd, uint64_t duration_ns)
{
    latency_begin(sim);
    latency_run(sim, duration_ns);
    return crowd.latency->count * SITE_RECORD_BYTES * NS_PER_US / duration_ns;
}

static uint64_t measure_reader(struct sim *sim)
{
    struct crowd reader =
        crowd_start(sim, 1, (struct application_config){.kind = APPLICATION_REPLAYER}, 0);
    return measure_megabytes_per_s(sim, reader, 50 * NS_PER_MS);
}

/* ---- Reads from a volume. ---- */

struct outage {
    double load;
    uint64_t away_ns;
    uint64_t back_max_ns;
    uint64_t tail_max_ns;
};

static void restart_follower(struct sim *sim, struct outage outage)
{
    struct crowd writers = site_start_writers(sim, &site, outage.load);
    uint32_t follower = latency_follower(sim, 1);
    latency_kill(sim, follower);
    latency_run(sim, outage.away_ns);
    latency_restart(sim, follower);
    applications_begin();
    latency_expect_ns(sim, "the follower is back after",
                      latency_await_catch_up(sim, follower, outage.back_max_ns),
                      outage.back_max_ns);
    latency_expect_ns(sim, "the writers' p99 meanwhile", histogram_percentile(writers.latency, 99),
                      outage.tail_max_ns);
}

static void catch_up_on_a_small_volume(struct sim *sim)
{
    enter_site(sim, SITE_SMALL_VOLUME);
    restart_follower(
        sim, (struct outage){40 * MEGABYTE, 4 * NS_PER_SEC, 8 * NS_PER_SEC, 12 * NS_PER_MS});
}

static void catch_up_on_a_large_volume(struct sim *sim)
{
    enter_site(sim, SITE_LARGE_VOLUME);
    restart_follower(
        sim, (struct outage){250 * MEGABYTE, 300 * NS_PER_MS, 2 * NS_PER_SEC, 8 * NS_PER_MS});
}

static void catch_up_beside_a_reader(struct sim *sim)
{
    latency_fill(sim, 16 * MIB);
    enter_site(sim, SITE_SMALL_VOLUME);
    (void)application_start(
        sim, &(struct application_config){.kind = APPLICATION_REPLAYER,
                                          .node = (uint8_t)(latency_leader(sim) + 1)});
    restart_follower(
        sim, (struct outage){40 * MEGABYTE, 400 * NS_PER_MS, 2 * NS_PER_SEC, 12 * NS_PER_MS});
}

/* The writers alone would fill the flow to that follower, so they must give way. */
static void catch_up_beside_bulk(struct sim *sim)
{
    enter_site(sim, SITE_LARGE_VOLUME);
    restart_follower(sim, (struct outage){0, 50 * NS_PER_MS, NS_PER_SEC, 200 * NS_PER_MS});
}

/* New entries alone use every request that the volume allows. */
static void catch_up_at_the_cap_of_requests(struct sim *sim)
{
    site = site_make(SITE_SMALL_VOLUME, nullptr);
    site.world.disk_requests_per_s = 1000;
    world_apply(&site.world, sim);
    restart_follower(
        sim, (struct outage){10 * MEGABYTE, 300 * NS_PER_MS, 200 * NS_PER_MS, 12 * NS_PER_MS});
}

static void late_reader(struct sim *sim)
{
    latency_fill(sim, 32 * MIB);
    enter_site(sim, SITE_LARGE_VOLUME);
    (void)site_start_writers(sim, &site, 260 * MEGABYTE);
    latency_expect_min(sim, "the reader's MB/s", measure_reader(sim), 480);
}

/* ---- Reordering and loss. ---- */

static uint64_t measure_bulk(struct sim *sim)
{
    enter_site(sim, SITE_LARGE_VOLUME);
    return measure_megabytes_per_s(sim, site_start_writers(sim, &site, 0), 100 * NS_PER_MS);
}

static void reordering_between_nodes(struct sim *sim)
{
    sim->swarm.hardware.node_jitter_ns = 50 * NS_PER_US;
    latency_expect_min(sim, "MB/s", measure_bulk(sim), 460);
}

static void reordering_everywhere(struct sim *sim)
{
    sim->swarm.hardware.node_jitter_ns = 10 * NS_PER_US;
    sim->swarm.hardware.client_jitter_ns = 10 * NS_PER_US;
    latency_expect_min(sim, "MB/s", measure_bulk(sim), 350);
}

/* The disks are fast, so that only the path counts. */
static void reordering_for_a_reader(struct sim *sim)
{
    latency_fill(sim, 44 * MIB);
    enter_site(sim, SITE_LARGE_VOLUME);
    sim->swarm.hardware.read_ns = 80 * NS_PER_US;
    sim->swarm.hardware.client_jitter_ns = 50 * NS_PER_US;
    latency_expect_min(sim, "the reader's MB/s", measure_reader(sim), 350);
}

/* Heartbeats pass, so the leader stays. */
static void heavy_loss_ends(struct sim *sim)
{
    const uint64_t max_ns = 2 * NS_PER_SEC;
    enter_site(sim, SITE_LARGE_VOLUME);
    struct crowd writers = site_start_writers(sim, &site, 2 * MEGABYTE);
    sim->swarm.hardware.cuts_nodes = true;
    sim->swarm.hardware.spared_bytes = 500;
    latency_run(sim, 5 * NS_PER_SEC);
    sim->swarm.hardware.cuts_nodes = false;
    latency_expect_ns(sim, "the writers are on time after",
                      site_await_writers(sim, &site, writers, max_ns), max_ns);
}

const struct latency_event latency_events_of_clouds[] = {
    {"cloud_catch_up_on_a_small_volume", catch_up_on_a_small_volume, prepare_long_log},
    {"cloud_catch_up_on_a_large_volume", catch_up_on_a_large_volume, prepare_long_log},
    {"cloud_catch_up_beside_a_reader", catch_up_beside_a_reader, prepare_long_log},
    {"cloud_catch_up_beside_bulk", catch_up_beside_bulk, prepare_long_log},
    {"cloud_catch_up_at_the_cap_of_requests", catch_up_at_the_cap_of_requests, prepare_short_log},
    {"cloud_late_reader", late_reader, prepare_long_log},
    {"cloud_reordering_between_nodes", reordering_between_nodes, prepare_short_log},
    {"cloud_reordering_everywhere", reordering_everywhere, prepare_short_log},
    {"cloud_reordering_for_a_reader", reordering_for_a_reader, prepare_short_log},
    {"cloud_heavy_loss_ends", heavy_loss_ends, prepare_short_log},
    {0},
};

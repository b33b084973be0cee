/* of_steady.c: latency and rate at each site while nothing fails. `bench/figures sites` shows them.
 *
 * The seed varies the figures of the site, except seed 0.
 */
#include "tests/sim/latency/site.h"

#include "engine/base/time/units.h"

constexpr uint32_t SAMPLE_COMMITS = 60;

static void sample(struct sim *sim, const struct site *site, struct crowd writers)
{
    applications_begin();
    latency_run(sim, SAMPLE_COMMITS * site_commit_ns(site));
    crowd_stop(writers);
    if (writers.latency->count == 0) {
        sim_violation(sim, "no record has an outcome");
    }
}

/* The writer pauses, so that no record waits for the write of the previous one. */
static uint64_t lone_p50_ns(struct sim *sim, const struct site *site, enum thole_ack ack)
{
    const struct application_config config = {.kind = APPLICATION_WRITER,
                                              .ack = ack,
                                              .record_bytes = SITE_RECORD_BYTES,
                                              .pause_ns = site_commit_ns(site)};
    const struct crowd writer = crowd_start(sim, 1, config, 0);
    sample(sim, site, writer);
    return histogram_percentile(writer.latency, 50);
}

static void play(struct sim *sim)
{
    const enum site_kind kind = (enum site_kind)(latency_chosen_event() - latency_events_of_steady);
    const struct site site = site_make(kind, sim->seed == 0 ? nullptr : &sim->random_mode);
    const uint64_t commit_ns = site_commit_ns(&site);
    const double limit = site_limit_bytes_per_s(&site);
    site_print(&site);
    world_apply(&site.world, sim);
    latency_expect_ns(sim, "a lone record, durable", lone_p50_ns(sim, &site, THOLE_ACK_DURABLE),
                      site_tail_ns(&site) / 2);
    latency_expect_ns(sim, "a lone record, early", lone_p50_ns(sim, &site, THOLE_ACK_EARLY),
                      commit_ns - site.world.write_ns);

    const struct crowd busy = site_start_writers(sim, &site, limit / 3);
    sample(sim, &site, busy);
    latency_expect_ns(sim, "busy, p50", histogram_percentile(busy.latency, 50), 2 * commit_ns);
    latency_expect_ns(sim, "busy, p99", histogram_percentile(busy.latency, 99),
                      site_tail_ns(&site));

    const struct crowd bulk = site_start_writers(sim, &site, 0);
    latency_run(sim, SAMPLE_COMMITS * commit_ns); /* The windows open. */
    sample(sim, &site, bulk);
    const uint64_t bytes = bulk.latency->count * SITE_RECORD_BYTES;
    latency_expect_min(sim, "highest rate, MB/s", bytes * NS_PER_US / (SAMPLE_COMMITS * commit_ns),
                       (uint64_t)(limit / 2 / 1e6));
}

static void prepare(struct sim_swarm *swarm)
{
    site_prepare(swarm, 48 * MIB);
    swarm->hardware.has_separate_caps = true;
}

const struct latency_event latency_events_of_steady[SITE_KINDS + 1] = {
    [SITE_RACK] = {"steady_rack", play, prepare},
    [SITE_LAB] = {"steady_lab", play, prepare},
    [SITE_SMALL_VOLUME] = {"steady_small_volume", play, prepare},
    [SITE_LARGE_VOLUME] = {"steady_large_volume", play, prepare},
};

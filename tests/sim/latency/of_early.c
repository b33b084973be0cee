/* of_early.c: what early writers and overlapping writes gain, and what they cost other writers. */
#include "tests/sim/latency/site.h"

#include "engine/base/time/units.h"

constexpr uint32_t RECORD_BYTES = 256;
constexpr uint32_t SAMPLE_COMMITS = 300;
constexpr uint32_t CROWD_WRITERS = 16;

static uint64_t commit_ns; /* About the time of a durable commit in this event. */

struct sample {
    uint64_t p50_ns;
    uint64_t count;
    uint64_t writes;
    uint64_t log_bytes;
};

static struct application_config in_flight(enum thole_ack ack, uint32_t count)
{
    return (struct application_config){
        .kind = APPLICATION_BULK, .ack = ack, .record_bytes = RECORD_BYTES, .pending_max = count};
}

/* One record in two commit times. */
static struct application_config light_load(enum thole_ack ack)
{
    return (struct application_config){.kind = APPLICATION_WRITER,
                                       .ack = ack,
                                       .record_bytes = RECORD_BYTES,
                                       .records_per_s = 0.5 * NS_PER_SEC / (double)commit_ns};
}

static struct sample measure(struct sim *sim, uint32_t count, struct application_config config)
{
    const struct replica *leader = sim->nodes[latency_leader(sim)].replica;
    struct crowd crowd = crowd_start(sim, count, config, 0);
    latency_run(sim, 100 * commit_ns);
    applications_begin();
    const struct replica_write_profile before = replica_write_profile(leader);
    latency_run(sim, SAMPLE_COMMITS * commit_ns);
    const struct replica_write_profile after = replica_write_profile(leader);
    crowd_stop(crowd);
    if (crowd.latency->count == 0) {
        sim_violation(sim, "no record has an outcome");
    }
    return (struct sample){histogram_percentile(crowd.latency, 50), crowd.latency->count,
                           after.writes - before.writes, (after.pages - before.pages) * PAGE_BYTES};
}

static void set_disks(struct sim *sim, uint64_t write_ns, uint64_t requests_per_s)
{
    latency_set_disks(&sim->swarm, write_ns);
    sim->swarm.hardware.disk_requests_per_s = requests_per_s;
    commit_ns = write_ns + (requests_per_s != 0 ? NS_PER_SEC / requests_per_s : 0);
}

/* A log in memory is a disk without any delay. */
static void judge_light_load(struct sim *sim)
{
    const struct sim_hardware hardware = sim->swarm.hardware;
    uint64_t early_ns = measure(sim, 1, light_load(THOLE_ACK_EARLY)).p50_ns;
    latency_set_disks(&sim->swarm, 0);
    sim->swarm.hardware.disk_requests_per_s = 0;
    sim->swarm.hardware.disk_bytes_per_s = UINT64_MAX;
    uint64_t memory_ns = measure(sim, 1, light_load(THOLE_ACK_DURABLE)).p50_ns;
    sim->swarm.hardware = hardware;
    latency_expect_ns(sim, "early p50 at a light load", early_ns, memory_ns + memory_ns / 10);
}

static void judge_lone_rate(struct sim *sim, uint64_t percent_min)
{
    uint64_t durable = measure(sim, 1, in_flight(THOLE_ACK_DURABLE, 1)).count;
    uint64_t early = measure(sim, 1, in_flight(THOLE_ACK_EARLY, 1)).count;
    latency_expect_min(sim, "a lone early writer's % of the durable rate", 100 * early / durable,
                       percent_min);
}

static void judge_neighbour(struct sim *sim)
{
    uint64_t alone_ns = measure(sim, 1, light_load(THOLE_ACK_DURABLE)).p50_ns;
    struct crowd early = crowd_start(sim, CROWD_WRITERS, in_flight(THOLE_ACK_EARLY, 1), 0);
    uint64_t beside_ns = measure(sim, 1, light_load(THOLE_ACK_DURABLE)).p50_ns;
    crowd_stop(early);
    latency_expect_max(sim, "durable p50 beside 16 early writers, in % of alone",
                       100 * beside_ns / alone_ns, 170);
}

/* ---- A fast network. ---- */

static void early_on_disks_of_250us(struct sim *sim)
{
    set_disks(sim, 250 * NS_PER_US, 0);
    judge_lone_rate(sim, 500);
    judge_light_load(sim);
}

static void early_on_a_capped_volume(struct sim *sim)
{
    set_disks(sim, NS_PER_MS, 3000);
    sim->swarm.hardware.disk_bytes_per_s = 125000000;
    judge_neighbour(sim);
    judge_lone_rate(sim, 300);
    judge_light_load(sim);
}

/* The gate must not take slower disks for a lasting queue, nor miss a queue after faster ones. */
static void early_while_disks_change(struct sim *sim)
{
    set_disks(sim, 250 * NS_PER_US, 0);
    struct crowd steady = crowd_start(sim, 1, in_flight(THOLE_ACK_EARLY, 1), 0);
    latency_run(sim, 100 * commit_ns);
    set_disks(sim, 4 * NS_PER_MS, 0);
    latency_expect_ns(sim, "early p50 on slower disks",
                      measure(sim, 1, in_flight(THOLE_ACK_EARLY, 1)).p50_ns, commit_ns / 5);
    set_disks(sim, NS_PER_MS, 3000);
    struct crowd early = crowd_start(sim, CROWD_WRITERS, in_flight(THOLE_ACK_EARLY, 1), 0);
    latency_run(sim, 1000 * commit_ns);
    latency_expect_ns(sim, "durable p50 on faster disks with a cap",
                      measure(sim, 1, light_load(THOLE_ACK_DURABLE)).p50_ns, commit_ns * 17 / 10);
    crowd_stop(early);
    crowd_stop(steady);
}

static void early_without_a_voter(struct sim *sim)
{
    set_disks(sim, 250 * NS_PER_US, 0);
    latency_kill(sim, latency_follower(sim, 1));
    judge_lone_rate(sim, 98);
    latency_expect_max(sim, "early replies",
                       replica_counters(sim->nodes[latency_leader(sim)].replica)->early_replies, 0);
}

static void prepare_small_entries(struct sim_swarm *swarm)
{
    swarm->small_entries_per_s = 2000;
}

static void early_with_small_entries(struct sim *sim)
{
    set_disks(sim, NS_PER_MS, 0);
    latency_expect_max(sim, "writes in 300 ms",
                       measure(sim, 4, in_flight(THOLE_ACK_EARLY, 1)).writes, 601);
}

/* ---- Overlapping writes. ---- */

static void overlap_on_disks_of_250us(struct sim *sim)
{
    set_disks(sim, 250 * NS_PER_US, 0);
    struct sample sample = measure(sim, 1, in_flight(THOLE_ACK_DURABLE, 64));
    latency_expect_ns(sim, "durable p50 of 64 in flight", sample.p50_ns, 370 * NS_PER_US);
    latency_expect_max(sim, "bytes of log for such a record", sample.log_bytes / sample.count, 480);
    struct application_config steady = light_load(THOLE_ACK_DURABLE);
    steady.records_per_s = 20000.0 / CROWD_WRITERS;
    sample = measure(sim, CROWD_WRITERS, steady);
    latency_expect_ns(sim, "durable p50 at 20,000 records/s", sample.p50_ns, 360 * NS_PER_US);
    latency_expect_max(sim, "bytes of log for a durable record", sample.log_bytes / sample.count,
                       1600);
    struct application_config busy = steady; /* Two entries in a commit time take 440 bytes. */
    busy.records_per_s = 100000.0 / CROWD_WRITERS;
    sample = measure(sim, CROWD_WRITERS, busy);
    latency_expect_max(sim, "the same at 100,000 records/s", sample.log_bytes / sample.count, 440);
    steady.ack = THOLE_ACK_EARLY;
    sample = measure(sim, CROWD_WRITERS, steady);
    latency_expect_max(sim, "bytes of log for an early record", sample.log_bytes / sample.count,
                       PAGE_BYTES);
}

/* This disk does one request at a time. A record waits for half a write, and then for two. The
 * network adds 0.06 of a write, and the entries that test the disk for overlap add 0.04. */
static void overlap_ends_on_a_serial_disk(struct sim *sim)
{
    set_disks(sim, 0, 1000);
    struct application_config steady = light_load(THOLE_ACK_DURABLE);
    steady.records_per_s = 1000;
    latency_expect_ns(sim, "durable p50", measure(sim, CROWD_WRITERS, steady).p50_ns,
                      commit_ns * 265 / 100);
}

/* ---- The sites. ---- */

static void judge_site(struct sim *sim, enum site_kind kind)
{
    const struct site site = site_make(kind, sim->seed == 0 ? nullptr : &sim->random_mode);
    const uint64_t network_ns = site.world.client_trip_ns + site.world.node_trip_ns;
    site_print(&site);
    world_apply(&site.world, sim);
    set_disks(sim, site.world.write_ns, site.world.disk_requests_per_s);
    commit_ns += network_ns;
    uint64_t lone_ns = measure(sim, 1, in_flight(THOLE_ACK_DURABLE, 1)).p50_ns;
    latency_expect_max(sim, "durable p50 of 64 in flight, in % of one",
                       100 * measure(sim, 1, in_flight(THOLE_ACK_DURABLE, 64)).p50_ns / lone_ns,
                       170);
    judge_neighbour(sim);
    judge_lone_rate(sim, 100 + 70 * site.world.write_ns / network_ns);
    judge_light_load(sim);
}

static void early_in_a_rack(struct sim *sim)
{
    judge_site(sim, SITE_RACK);
}

static void early_in_a_lab(struct sim *sim)
{
    judge_site(sim, SITE_LAB);
}

static void early_on_a_small_volume(struct sim *sim)
{
    judge_site(sim, SITE_SMALL_VOLUME);
}

static void early_on_a_large_volume(struct sim *sim)
{
    judge_site(sim, SITE_LARGE_VOLUME);
}

static void prepare(struct sim_swarm *swarm)
{
    site_prepare(swarm, 48 * MIB);
}

const struct latency_event latency_events_of_early[] = {
    {"early_on_disks_of_250us", early_on_disks_of_250us},
    {"early_on_a_capped_volume", early_on_a_capped_volume, prepare},
    {"early_while_disks_change", early_while_disks_change, prepare},
    {"early_without_a_voter", early_without_a_voter},
    {"early_with_small_entries", early_with_small_entries, prepare_small_entries},
    {"overlap_on_disks_of_250us", overlap_on_disks_of_250us},
    {"overlap_ends_on_a_serial_disk", overlap_ends_on_a_serial_disk, prepare},
    {"early_in_a_rack", early_in_a_rack, prepare},
    {"early_in_a_lab", early_in_a_lab, prepare},
    {"early_on_a_small_volume", early_on_a_small_volume, prepare},
    {"early_on_a_large_volume", early_on_a_large_volume, prepare},
    {0},
};

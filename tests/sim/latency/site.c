/* site.c: see site.h. The caps of the volumes and flows are those of AWS. Latencies are assumed. */
#include "tests/sim/latency/site.h"

#include "engine/base/time/units.h"
#include "tests/support/settings.h"

#include <math.h>
#include <stdio.h>

constexpr uint64_t SEGMENT_BYTES = 4 * MIB;
/* Beyond its retention, a log with the default segments always has this much room. */
constexpr uint32_t SPARE_BYTES = 2 * SEGMENT_BYTES_DEFAULT;
/* A commit may find this much of another flow before it, at the disk and again on the path. */
constexpr double FOREIGN_BYTES = 512.0 * 1024;

static const struct figures {
    double link_megabits_per_s;
    double flow_megabits_per_s; /* 0: no cap. */
    double queue_frames;
    double trip_us;
    double jitter_us;
    double write_us;
    double read_us;
    double disk_megabytes_per_s;
    double disk_requests_per_s; /* 0: no cap. */
} usual_figures[] = {
    [SITE_RACK] = {25000, 0, 1024, 20, 5, 20, 80, 2000, 0},
    [SITE_LAB] = {1000, 0, 340, 150, 50, 500, 150, 450, 0},
    [SITE_SMALL_VOLUME] = {12500, 5000, 1024, 1000, 50, 1000, 600, 125, 3000},
    [SITE_LARGE_VOLUME] = {12500, 5000, 1024, 1000, 50, 1000, 600, 1000, 16000},
};

static uint64_t vary(struct prng *prng, double usual)
{
    double exponent = prng == nullptr ? 0 : (double)prng_below(prng, 2001) / 1000 - 1;
    return (uint64_t)llround(usual * exp2(exponent));
}

struct site site_make(enum site_kind kind, struct prng *prng)
{
    const struct figures *usual = &usual_figures[kind];
    struct world world = {.node_count = SITE_NODES,
                          .writer_count = 8,
                          .reader_count = 1,
                          .record_bytes = SITE_RECORD_BYTES,
                          .ring_frames = 1024};
    world.link_bits_per_s = vary(prng, usual->link_megabits_per_s * 1e6);
    world.flow_bits_per_s = vary(prng, usual->flow_megabits_per_s * 1e6);
    world.bottleneck.bits_per_s = world.link_bits_per_s;
    world.bottleneck.frames = (uint32_t)vary(prng, usual->queue_frames);
    world.client_trip_ns = vary(prng, usual->trip_us * NS_PER_US);
    world.node_trip_ns = vary(prng, usual->trip_us * NS_PER_US);
    world.write_ns = vary(prng, usual->write_us * NS_PER_US);
    world.read_ns = vary(prng, usual->read_us * NS_PER_US);
    world.disk_bytes_per_s = vary(prng, usual->disk_megabytes_per_s * 1e6);
    world.disk_requests_per_s = vary(prng, usual->disk_requests_per_s);
    return (struct site){world, vary(prng, usual->jitter_us * NS_PER_US)};
}

void site_print(const struct site *site)
{
    const struct world *world = &site->world;
    printf(
        "    links of %lu Mbit/s, flow cap %lu, queues of %u; round trips of %lu us from clients, "
        "%lu between nodes, jitter %lu\n",
        world->link_bits_per_s / 1000000, world->flow_bits_per_s / 1000000,
        world->bottleneck.frames, world->client_trip_ns / NS_PER_US,
        world->node_trip_ns / NS_PER_US, site->jitter_ns / NS_PER_US);
    printf("    disks of %lu MB/s, IOPS cap %lu, writes of %lu us, reads of %lu; limit %.0f MB/s\n",
           world->disk_bytes_per_s / 1000000, world->disk_requests_per_s,
           world->write_ns / NS_PER_US, world->read_ns / NS_PER_US,
           site_limit_bytes_per_s(site) / 1e6);
}

void site_prepare(struct sim_swarm *swarm, uint64_t retention_bytes)
{
    swarm->node_count = SITE_NODES + 1;
    swarm->founder_count = SITE_NODES;
    swarm->segment_bytes = SEGMENT_BYTES;
    swarm->retention_bytes = retention_bytes;
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        swarm->segments[i] = (uint32_t)((retention_bytes + SPARE_BYTES) / SEGMENT_BYTES);
    }
    swarm->scrub_bytes_per_s = 0; /* A real log rests between its passes. */
    swarm->hardware.read_ns = 0;  /* world_apply() only raises it. */
    swarm->skips_invariants = true;
}

/* ---- Bounds. ---- */

static double payload_bytes_per_s(const struct world *world, uint64_t bits_per_s)
{
    return (double)bits_per_s / 8 * SITE_RECORD_BYTES / ideal_wire_bytes(world);
}

static double link_bytes_per_s(const struct world *world)
{
    return payload_bytes_per_s(world, world->link_bits_per_s);
}

static double flow_bytes_per_s(const struct world *world)
{
    double link = link_bytes_per_s(world);
    return world->flow_bits_per_s == 0
               ? link
               : fmin(link, payload_bytes_per_s(world, world->flow_bits_per_s));
}

static double disk_bytes_per_s(const struct world *world)
{
    return ideal_disk_records_per_s(world) * SITE_RECORD_BYTES;
}

double site_limit_bytes_per_s(const struct site *site)
{
    return fmin(ideal_of_writers(&site->world).records_per_s * SITE_RECORD_BYTES,
                flow_bytes_per_s(&site->world));
}

double site_reader_bytes_per_s(const struct site *site, double load)
{
    const struct world *world = &site->world;
    return fmin(
        payload_bytes_per_s(world, 8 * READ_BUFFER_BYTES * NS_PER_SEC / world->client_trip_ns),
        fmin(flow_bytes_per_s(world), disk_bytes_per_s(world) - load));
}

/* The leader's disk writes the load, and reads it again. */
double site_gain_bytes_per_s(const struct site *site, double load, uint32_t follower_count)
{
    const struct world *world = &site->world;
    double path =
        fmin(flow_bytes_per_s(world) - load, link_bytes_per_s(world) - follower_count * load);
    return fmin(CATCHUP_BYTES_PER_S, fmin(path, disk_bytes_per_s(world) - 2 * load));
}

/* Even a light load keeps UNCOMMITTED_MIN new entries on their way. */
double site_gain_entries_per_s(const struct site *site)
{
    const struct world *world = &site->world;
    if (world->disk_requests_per_s == 0) {
        return HUGE_VAL;
    }
    const double cap = (double)world->disk_requests_per_s;
    return cap - UNCOMMITTED_MIN /
                     ((double)(world->node_trip_ns + world->write_ns) / NS_PER_SEC + 1 / cap);
}

static double passage_ns(const struct world *world, double bytes, uint32_t hop_count)
{
    return bytes * NS_PER_SEC * (hop_count / flow_bytes_per_s(world) + 1 / disk_bytes_per_s(world));
}

uint64_t site_commit_ns(const struct site *site)
{
    const struct world *world = &site->world;
    return world->client_trip_ns + world->node_trip_ns + world->write_ns +
           (uint64_t)passage_ns(world, ENTRY_BYTES_MAX, 2);
}

/* A record may wait for one commit before its own begins. */
uint64_t site_tail_ns(const struct site *site)
{
    return 2 * site_commit_ns(site) + (uint64_t)passage_ns(&site->world, FOREIGN_BYTES, 1);
}

/* ---- Writers. ---- */

struct crowd site_start_writers(struct sim *sim, const struct site *site, double load)
{
    const uint32_t count = site->world.writer_count;
    const struct application_config config = {
        .kind = load == 0 ? APPLICATION_BULK : APPLICATION_WRITER,
        .record_bytes = SITE_RECORD_BYTES,
        .records_per_s = load / SITE_RECORD_BYTES / count,
        .pending_max = SITE_PENDING_BYTES / SITE_RECORD_BYTES / count,
        .timeout_ns = 100 * NS_PER_SEC,
    };
    struct crowd writers = crowd_start(sim, count, config, 0);
    latency_run(sim, 20 * site_commit_ns(site));
    applications_begin();
    return writers;
}

static bool is_any_late(struct crowd writers, uint64_t due_ns)
{
    bool is_late = false;
    for (uint32_t i = 0; i < writers.count; i++) {
        is_late |= application_is_late(&writers.writers[i], due_ns);
    }
    return is_late;
}

uint64_t site_await_writers(struct sim *sim,
                            const struct site *site,
                            struct crowd writers,
                            uint64_t duration_ns)
{
    const uint64_t begin_ns = sim->now_ns;
    while (sim->now_ns - begin_ns <= duration_ns &&
           is_any_late(writers, sim->now_ns - site_tail_ns(site))) {
        latency_run(sim, site_commit_ns(site));
    }
    return sim->now_ns - begin_ns;
}

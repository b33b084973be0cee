/* world.c: draws a world, and gives the simulator its hardware. See world.h. */
#include "tests/sim/latency/world.h"

#include "engine/base/min_max.h"
#include "engine/base/time/units.h"

#include <math.h>
#include <stdio.h>

constexpr uint64_t LINK_BITS_PER_S_MIN = UINT64_C(2000000);
constexpr uint64_t LINK_BITS_PER_S_MAX = UINT64_C(25000000000);
constexpr uint64_t TRIP_MIN_NS = 10 * NS_PER_US;
constexpr uint64_t TRIP_MAX_NS = 200 * NS_PER_MS;
constexpr uint32_t CLIENTS_MAX = 64;

/* A world in which one sample moves more is drawn again, because it would take many seconds. A
 * record costs the simulator about as much as RECORD_COST_BYTES of payload, and a poll twice that.
 */
constexpr double SAMPLE_BYTES_MAX = 40.0 * MIB;
constexpr uint32_t RECORD_COST_BYTES = 100;

/* Each order of magnitude is equally likely. */
static uint64_t draw_scale(struct prng *prng, uint64_t min, uint64_t max)
{
    double share = (double)prng_below(prng, 1001) / 1000;
    return (uint64_t)llround((double)min * pow((double)max / (double)min, share));
}

static bool one_of(struct prng *prng, uint64_t count)
{
    return prng_below(prng, count) == 0;
}

/* A queue or a policer holds from 64 frames, or 50 ms of a slow link, up to a quarter second. */
static void draw_network(struct world *world, struct prng *prng)
{
    uint64_t bits_per_s = draw_scale(prng, LINK_BITS_PER_S_MIN, LINK_BITS_PER_S_MAX);
    uint64_t frames_per_s = bits_per_s / 8 / (FRAME_BYTES_USUAL + SIM_PACKET_OVERHEAD_BYTES);
    uint64_t frames_min = min_u64(max_u64(frames_per_s / 20, 16), 64);
    world->bottleneck.bits_per_s = bits_per_s;
    world->bottleneck.frames =
        (uint32_t)draw_scale(prng, frames_min, min_u64(frames_per_s / 4, 4096));
    world->bottleneck.polices = one_of(prng, 4);
    bool is_own_link = !world->bottleneck.polices && one_of(prng, 2);
    world->link_bits_per_s =
        is_own_link ? bits_per_s : min_u64(10 * bits_per_s, LINK_BITS_PER_S_MAX);
    world->ring_frames = 256u << prng_below(prng, 4);
    world->loss_ppm = one_of(prng, 2) ? (uint32_t)draw_scale(prng, 100, 10000) : 0;
    world->client_trip_ns = draw_scale(prng, TRIP_MIN_NS, TRIP_MAX_NS);
    world->node_trip_ns = draw_scale(prng, TRIP_MIN_NS, TRIP_MAX_NS);
    world->far_trip_ns = one_of(prng, 4) ? draw_scale(prng, world->node_trip_ns, TRIP_MAX_NS) : 0;
}

static void draw_machines(struct world *world, struct prng *prng)
{
    world->node_count = one_of(prng, 4) ? 5 + 2 * (uint32_t)prng_below(prng, 2) : 3;
    if (one_of(prng, 3)) { /* The volume of a cloud. */
        world->write_ns = draw_scale(prng, 300 * NS_PER_US, 2 * NS_PER_MS);
        world->disk_bytes_per_s = draw_scale(prng, 125000000, 1000000000);
        world->disk_requests_per_s = draw_scale(prng, 3000, 16000);
    } else {
        world->write_ns = draw_scale(prng, 10 * NS_PER_US, 300 * NS_PER_US);
        world->disk_bytes_per_s = draw_scale(prng, 500000000, 2000000000);
    }
    world->read_ns = world->write_ns / 2;
    if (one_of(prng, 3)) {
        world->pauses.period_ns = draw_scale(prng, 10 * NS_PER_MS, NS_PER_SEC);
        world->pauses.run_ns = world->pauses.period_ns / 100 * prng_between(prng, 50, 95);
        world->pauses_disks = one_of(prng, 2);
    }
    world->disturbance = (enum world_disturbance)prng_below(prng, WORLD_FOLLOWER_PAUSES + 1);
}

static bool is_affordable(const struct world *world, struct ideal ideal, uint32_t count)
{
    double records = ideal.records_per_s * (double)ideal.sample_ns / NS_PER_SEC;
    double polls =
        world->poll_gap_ns == 0 ? 0 : count * (double)ideal.sample_ns / (double)world->poll_gap_ns;
    return records * world->record_bytes + (records + 2 * polls) * RECORD_COST_BYTES <=
           SAMPLE_BYTES_MAX;
}

struct world world_draw(struct prng *prng)
{
    struct world world;
    do {
        world = (struct world){0};
        draw_network(&world, prng);
        draw_machines(&world, prng);
        world.writer_count = (uint32_t)draw_scale(prng, 1, CLIENTS_MAX);
        world.reader_count = (uint32_t)draw_scale(prng, 1, CLIENTS_MAX);
        world.record_bytes = (uint32_t)draw_scale(prng, 32, MIB);
        world.poll_gap_ns = one_of(prng, 3) ? draw_scale(prng, 100 * NS_PER_US, NS_PER_SEC) : 0;
    } while (!is_affordable(&world, ideal_of_writers(&world), world.writer_count) ||
             !is_affordable(&world, ideal_of_readers(&world), world.reader_count));
    return world;
}

void world_print(const struct world *world)
{
    static const char *const disturbances[] = {"an outage", "a stall", "a follower's pause"};
    const struct sim_bottleneck *neck = &world->bottleneck;
    printf("    %u nodes, %u writers, %u readers, records of %u bytes, polls %lu us apart\n",
           world->node_count, world->writer_count, world->reader_count, world->record_bytes,
           world->poll_gap_ns / NS_PER_US);
    printf("    links of %lu Mbit/s with rings of %u, a %s of %u at %lu Mbit/s, loss %u ppm\n",
           world->link_bits_per_s / 1000000, world->ring_frames,
           neck->polices ? "policer" : "queue", neck->frames, neck->bits_per_s / 1000000,
           world->loss_ppm);
    printf("    round trips in us: clients %lu, nodes %lu, far follower %lu\n",
           world->client_trip_ns / NS_PER_US, world->node_trip_ns / NS_PER_US,
           world->far_trip_ns / NS_PER_US);
    printf("    disks of %lu us, %lu MB/s, IOPS cap %lu; %s pause for %lu of %lu ms; %s\n",
           world->write_ns / NS_PER_US, world->disk_bytes_per_s / 1000000,
           world->disk_requests_per_s, world->pauses_disks ? "disks" : "nodes",
           (world->pauses.period_ns - world->pauses.run_ns) / NS_PER_MS,
           world->pauses.period_ns / NS_PER_MS, disturbances[world->disturbance]);
}

void world_apply(const struct world *world, struct sim *sim)
{
    struct sim_swarm *swarm = &sim->swarm;
    struct sim_hardware *hardware = &swarm->hardware;
    swarm->loss_ppm = world->loss_ppm;
    hardware->link_bits_per_s = world->link_bits_per_s;
    hardware->ring_frames = world->ring_frames;
    hardware->bottleneck = world->bottleneck;
    hardware->client_ns = world->client_trip_ns / 2 - swarm->delay_min_ns;
    hardware->zone_ns = world->node_trip_ns / 2 - swarm->delay_min_ns;
    if (world->far_trip_ns != 0) {
        hardware->far_ns[latency_follower(sim, 2)] = (world->far_trip_ns - world->node_trip_ns) / 2;
    }
    hardware->disk_bytes_per_s = world->disk_bytes_per_s;
    hardware->disk_requests_per_s = world->disk_requests_per_s;
    hardware->read_ns = max_u64(hardware->read_ns, world->read_ns);
    hardware->flow_bits_per_s = world->flow_bits_per_s;
    latency_set_disks(swarm, world->write_ns);
    for (uint32_t i = 0; i < world->node_count; i++) {
        *(world->pauses_disks ? &hardware->disk_quota : &swarm->quotas[i]) = world->pauses;
    }
}

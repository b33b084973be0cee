/* of_worlds.c: the event that draws its world, and holds all three flows to the ideal there.
 *
 * The log is filled on fast hardware. Then the path changes, and first readers and then writers
 * fill it. Something disturbs it, and they fill it again. Last they offer 0.4 of the ideal.
 */
#include "tests/sim/latency/world.h"

#include "engine/base/min_max.h"
#include "engine/base/time/units.h"

#include <math.h>
#include <stdio.h>

constexpr uint32_t OFFERED_PERCENT = 40;
constexpr uint32_t WARM_SAMPLES = 2;
/* A state that the flows must reach may take this many samples. */
constexpr uint32_t PATIENT_SAMPLES = 12;
constexpr uint64_t REPLAYED_BYTES_MIN = 5 * MIB; /* More than the nodes keep in memory. */

static struct world world;

/* The operator has chosen timeouts that suit the path and outlast the disturbance. */
static void prepare_world(struct sim_swarm *swarm, struct prng *prng)
{
    world = world_draw(prng);
    const struct ideal ideal = ideal_of_writers(&world);
    uint64_t slowest_ns =
        max_u64(ideal.round_ns, max_u64(world.far_trip_ns, world.pauses.period_ns));
    swarm->node_count = world.node_count;
    swarm->election_min_ns = max_u64(swarm->election_min_ns, 10 * slowest_ns);
    swarm->election_max_ns = 2 * swarm->election_min_ns;
    swarm->heartbeat_ns = swarm->election_min_ns / 10;
    swarm->segment_bytes = 4 * MIB;
    swarm->retention_bytes = 48 * MIB;
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        swarm->segments[i] = 16;
    }
    swarm->disk_stall_ns = 5 * NS_PER_SEC;
    swarm->scrub_bytes_per_s = 0; /* It would take most of the CPU time of a slow world. */
}

/* ---- Measuring. ---- */

struct clients {
    struct crowd crowd;
    struct ideal ideal;
};

struct sample {
    uint64_t percent;        /* Of the ideal rate. */
    uint64_t sent_percent;   /* The bytes that the clients have sent, of those of their records. */
    uint64_t node_percent;   /* The same for the node that has sent most. */
    uint64_t stream_percent; /* And for that node, of the records that the followers have got. */
};

static uint64_t records_of(struct crowd crowd)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < crowd.count; i++) {
        count += crowd.writers[i].count;
    }
    return count;
}

static uint64_t records_of_followers(const struct sim *sim, uint32_t leader)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < world.node_count; i++) {
        count += i != leader ? latency_status(sim, i).log_end_offset : 0;
    }
    return count;
}

static struct sample measure(struct sim *sim, const struct clients *clients, uint64_t sample_count)
{
    const struct crowd crowd = clients->crowd;
    const uint64_t duration_ns = sample_count * clients->ideal.sample_ns;
    applications_begin();
    for (uint32_t i = 0; i < world.node_count; i++) {
        sim->nodes[i].nic.sent_bytes = 0;
    }
    const uint32_t leader = latency_leader(sim);
    uint64_t copies = records_of_followers(sim, leader);
    latency_run(sim, duration_ns);
    copies = max_u64(records_of_followers(sim, leader) - copies, 1);
    uint64_t sent_bytes = 0;
    uint64_t node_bytes = 0;
    for (uint32_t i = 0; i < crowd.count; i++) {
        sent_bytes += crowd.writers[i].nic.sent_bytes;
    }
    for (uint32_t i = 0; i < world.node_count; i++) {
        node_bytes = max_u64(sim->nodes[i].nic.sent_bytes, node_bytes);
    }
    double records = (double)records_of(crowd);
    double bytes = fmax(records, 1) * ideal_wire_bytes(&world);
    double rate = records * NS_PER_SEC / (double)duration_ns;
    return (struct sample){
        (uint64_t)(100 * rate / clients->ideal.records_per_s),
        (uint64_t)(100 * (double)sent_bytes / bytes), (uint64_t)(100 * (double)node_bytes / bytes),
        (uint64_t)(100 * (double)node_bytes / (double)copies / ideal_wire_bytes(&world))};
}

/* Run on until each client has got a record since the last measurement began. */
static uint64_t count_starved(struct sim *sim, const struct clients *clients)
{
    for (uint32_t waited = 0;; waited++) {
        uint64_t count = 0;
        for (uint32_t i = 0; i < clients->crowd.count; i++) {
            count += clients->crowd.writers[i].count == 0;
        }
        if (count == 0 || waited == PATIENT_SAMPLES) {
            return count;
        }
        latency_run(sim, clients->ideal.sample_ns);
    }
}

/* The clients poll at different times. Returns when they have connected and had time to settle. */
static struct clients
start(struct sim *sim, uint32_t count, struct application_config config, struct ideal ideal)
{
    printf("    the ideal %s get %.3f MB/s in rounds of %lu us; the limit: %s\n",
           config.kind == APPLICATION_BULK ? "writers" : "readers",
           ideal.records_per_s * world.record_bytes / 1e6, ideal.round_ns / NS_PER_US, ideal.limit);
    config.record_bytes = world.record_bytes;
    config.poll_gap_ns = world.poll_gap_ns;
    config.sleep_max_ns = max_u64(ideal.round_ns, NS_PER_MS);
    config.timeout_ns = 86400 * NS_PER_SEC;
    struct clients clients = {crowd_start(sim, count, config, world.poll_gap_ns / count), ideal};
    latency_run(sim, WARM_SAMPLES * ideal.sample_ns);
    return clients;
}

/* ---- The phases. ---- */

static void disturb(struct sim *sim, uint64_t duration_ns)
{
    switch (world.disturbance) {
    case WORLD_OUTAGE:
        sim->swarm.loss_ppm = 1000000;
        break;
    case WORLD_DISKS_STALL:
        for (uint32_t i = 0; i < world.node_count; i++) {
            sim->nodes[i].disk.stalled_until_ns = sim->now_ns + min_u64(duration_ns, NS_PER_SEC);
        }
        break;
    case WORLD_FOLLOWER_PAUSES:
        latency_pause(sim, latency_follower(sim, 1), duration_ns);
        break;
    }
    latency_run(sim, duration_ns);
    sim->swarm.loss_ppm = world.loss_ppm;
}

static void fill_the_path(struct sim *sim, const struct clients *writers)
{
    const struct sample full = measure(sim, writers, 2);
    latency_expect_min(sim, "the writers' % of the ideal", full.percent, OFFERED_PERCENT);
    latency_expect_max(sim, "bytes that they send for 100", full.sent_percent, 200);
    latency_expect_max(sim, "bytes that a follower is sent for 100", full.stream_percent, 200);
    latency_expect_max(sim, "writers that starve", count_starved(sim, writers), 0);

    disturb(sim, min_u64(2 * writers->ideal.sample_ns, sim->swarm.election_min_ns / 3));
    const uint64_t wanted = min_u64(full.percent, 100) * 8 / 10;
    uint64_t percent = 0;
    for (uint32_t i = 0; i < PATIENT_SAMPLES && percent < wanted; i++) {
        percent = measure(sim, writers, 1).percent;
    }
    latency_expect_min(sim, "their % after the disturbance", percent, wanted);
}

/* Whether the documented windows of a stream allow the growth of the log 2.5 times. */
static bool streams_suffice(const struct sim *sim, struct replica_status before, uint64_t since_ns)
{
    const struct replica_status now = latency_status(sim, latency_leader(sim));
    double windows = ideal_stream_windows_per_s(&world) * OFFERED_PERCENT / 100 *
                     (double)(sim->now_ns - since_ns) / NS_PER_SEC;
    return (double)(now.commit_index - before.commit_index) <= windows * STREAM_ENTRIES_MAX &&
           (double)(now.commit_position - before.commit_position) <=
               windows * (double)sim->swarm.log_memory_bytes;
}

/* Run for a sample. Returns how many followers then lack what was committed before it, although
 * they could have it. */
static uint64_t count_behind(struct sim *sim, uint64_t sample_ns)
{
    const struct replica_status before = latency_status(sim, latency_leader(sim));
    const uint64_t since_ns = sim->now_ns;
    latency_run(sim, sample_ns);
    uint64_t count = 0;
    for (uint32_t i = 0; i < world.node_count; i++) {
        bool is_excused =
            sim->swarm.hardware.far_ns[i] != 0 && !streams_suffice(sim, before, since_ns);
        count += !is_excused && latency_status(sim, i).durable_index < before.commit_index;
    }
    return count;
}

/* The writers keep up if each record commits before the end of the next sample. */
static void offer_a_load(struct sim *sim, const struct clients *writers)
{
    const struct crowd crowd = writers->crowd;
    const double rate = writers->ideal.records_per_s * OFFERED_PERCENT / 100;
    for (uint32_t i = 0; i < crowd.count; i++) {
        application_set_rate(&crowd.writers[i], rate / crowd.count);
    }
    uint64_t behind = 1;
    uint64_t late = 1;
    for (uint32_t i = 0; i < 2 * PATIENT_SAMPLES && (i < 4 || behind + late > 0); i++) {
        const uint64_t begin_ns = sim->now_ns;
        behind =
            count_behind(sim, max_u64(writers->ideal.sample_ns, behind * world.far_trip_ns * 2));
        late = 0;
        for (uint32_t k = 0; k < crowd.count; k++) {
            late += application_is_late(&crowd.writers[k], begin_ns);
        }
    }
    latency_expect_max(sim, "writers that do not keep up with 0.4 of the ideal", late, 0);
    latency_expect_max(sim, "followers that could catch up and do not", behind, 0);
}

/* A lone reader chooses its node. */
static void replay(struct sim *sim)
{
    const struct application_config config = {
        .kind = APPLICATION_REPLAYER,
        .reads_large = true,
        .node = world.reader_count == 1 ? 0 : (uint8_t)(latency_leader(sim) + 1)};
    const struct clients readers = start(sim, world.reader_count, config, ideal_of_readers(&world));
    const struct sample full = measure(sim, &readers, 2);
    latency_expect_min(sim, "the readers' % of the ideal", full.percent, OFFERED_PERCENT);
    latency_expect_max(sim, "bytes that they are sent for 100", full.node_percent, 200);
    latency_expect_max(sim, "readers that starve", count_starved(sim, &readers), 0);
    crowd_stop(readers.crowd);
    latency_run(sim, readers.ideal.sample_ns); /* The node uses up their credit. */
}

static void play_world(struct sim *sim)
{
    world_print(&world);
    const struct ideal reading = ideal_of_readers(&world);
    const double replayed = reading.records_per_s * (double)reading.sample_ns / NS_PER_SEC *
                            (WARM_SAMPLES + 2) / world.reader_count;
    latency_fill_with(sim,
                      min_u64(max_u64((uint64_t)replayed * world.record_bytes, REPLAYED_BYTES_MIN),
                              sim->swarm.retention_bytes),
                      world.record_bytes);
    world_apply(&world, sim);
    replay(sim);
    const struct ideal ideal = ideal_of_writers(&world);
    /* The queue of a writer holds what it can send in a sample, or it would take long to drain. */
    const double queued = ideal.records_per_s * (double)ideal.sample_ns / NS_PER_SEC;
    const struct application_config config = {
        .kind = APPLICATION_BULK, .pending_max = (uint32_t)(queued / world.writer_count)};
    const struct clients writers = start(sim, world.writer_count, config, ideal);
    fill_the_path(sim, &writers);
    offer_a_load(sim, &writers);
}

const struct latency_event latency_events_of_worlds[] = {
    {"drawn_world", play_world, .draw = prepare_world},
    {0},
};

/* of_crowds.c: events with thousands of writers, which overload the leader.
 *
 * A frame costs a node 2 us, as on a kernel socket, and its port holds 4,096. With 64 writers that
 * append records of 256 bytes, the leader is then always busy at FULL_RATE.
 */
#include "tests/sim/latency/latency.h"

#include "engine/base/time/units.h"

constexpr uint64_t FULL_RATE = UINT64_C(300000);
constexpr uint32_t RECORD_BYTES = 256;

static void prepare_sockets(struct sim_swarm *swarm)
{
    swarm->rx_frames = SIM_RX_MAX;
    swarm->delay_min_ns = 50 * NS_PER_US;
    swarm->hardware.frame_ns = 2 * NS_PER_US;
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        swarm->hardware.write_ns[i] = 100 * NS_PER_US;
        swarm->segments[i] = 15;
    }
    swarm->retention_bytes = 32 * MIB;
}

/* Each writer appends one record, and then waits for offer(). */
static struct crowd gather(struct sim *sim, uint32_t count, uint32_t record_bytes)
{
    const struct application_config config = {.kind = APPLICATION_WRITER,
                                              .has_own_name = count > SESSIONS_UNNAMED_MAX,
                                              .record_bytes = record_bytes,
                                              .pause_ns = 1000 * NS_PER_SEC,
                                              .records_max = count > 2000 ? 128 : 1024};
    struct crowd crowd = crowd_start(sim, count, config, 50 * NS_PER_US);
    while (crowd.latency->count < count) {
        latency_run(sim, NS_PER_MS);
    }
    return crowd;
}

static void offer(struct crowd crowd, uint64_t records_per_s)
{
    for (uint32_t i = 0; i < crowd.count; i++) {
        application_set_rate(&crowd.writers[i], (double)records_per_s / crowd.count);
    }
}

/* What a crowd has done in a time. */
struct sample {
    uint64_t records_per_s;
    uint64_t sent_bytes;
    uint64_t sent_frames;
    uint64_t starved; /* Writers without a commit. */
};

static struct sample measure(struct sim *sim, struct crowd crowd, uint64_t duration_ns)
{
    applications_begin();
    for (uint32_t i = 0; i < crowd.count; i++) {
        crowd.writers[i].nic.nic.counters.tx_frames = 0;
    }
    latency_run(sim, duration_ns);
    struct sample sample = {.records_per_s = crowd.latency->count * NS_PER_SEC / duration_ns};
    for (uint32_t i = 0; i < crowd.count; i++) {
        sample.sent_bytes += crowd.writers[i].nic.sent_bytes;
        sample.sent_frames += crowd.writers[i].nic.nic.counters.tx_frames;
        sample.starved += crowd.writers[i].count == 0;
    }
    return sample;
}

static uint64_t term_of(const struct sim *sim)
{
    return latency_status(sim, 0).term;
}

/* ---- More than the leader can take. ---- */

/* A lone record of 256 bytes takes 1.9 times its size on the wire, and one of 1 KiB 1.2 times. */
static void expect_little_traffic(struct sim *sim, struct crowd crowd, struct sample sample)
{
    uint64_t committed_bytes = crowd.latency->count * crowd.writers->config.record_bytes;
    latency_expect_max(sim, "bytes sent for 100 committed ones",
                       sample.sent_bytes * 100 / (committed_bytes + 1),
                       crowd.writers->config.record_bytes == RECORD_BYTES ? 350 : 250);
}

static void overload(struct sim *sim, uint32_t writer_count, uint64_t phase_ns)
{
    struct crowd crowd = gather(sim, writer_count, RECORD_BYTES);
    uint64_t term = term_of(sim);
    for (uint64_t rate = FULL_RATE; rate <= 2 * FULL_RATE; rate += FULL_RATE) {
        offer(crowd, rate);
        latency_run(sim, phase_ns);
        struct sample sample = measure(sim, crowd, phase_ns);
        latency_expect_min(sim, rate == FULL_RATE ? "records/s of 300,000" : "records/s of 600,000",
                           sample.records_per_s, FULL_RATE * 8 / 10);
        expect_little_traffic(sim, crowd, sample);
        latency_expect_max(sim, "% of the writers without a commit meanwhile",
                           sample.starved * 100 / writer_count, 30);
    }
    latency_expect_max(sim, "elections", term_of(sim) - term, 0);
}

static void crowd_of_64(struct sim *sim)
{
    overload(sim, 64, 50 * NS_PER_MS);
}

static void crowd_of_1000(struct sim *sim)
{
    overload(sim, 1000, 250 * NS_PER_MS);
}

static void crowd_of_10000(struct sim *sim)
{
    overload(sim, 10000, 500 * NS_PER_MS);
}

static void prepare_slow_disks(struct sim_swarm *swarm)
{
    prepare_sockets(swarm);
    swarm->hardware.disk_bytes_per_s = 25000000;
}

static void crowd_waits_for_disks(struct sim *sim)
{
    struct crowd crowd = gather(sim, 1000, 1024);
    offer(crowd, 50000);
    latency_run(sim, NS_PER_SEC);
    struct sample sample = measure(sim, crowd, 3 * NS_PER_SEC);
    latency_expect_min(sim, "records/s", sample.records_per_s, 21000);
    expect_little_traffic(sim, crowd, sample);
    latency_expect_max(sim, "writers without a commit in 3 s", sample.starved, 0);
    const struct replica *leader = sim->nodes[latency_leader(sim)].replica;
    latency_expect_min(sim, "requests that the leader has shed",
                       replica_counters(leader)->requests_shed, 1);
}

/* ---- The cause of an overload ends. ---- */

static void prepare_patient_nodes(struct sim_swarm *swarm)
{
    prepare_sockets(swarm);
    swarm->election_min_ns = 2 * NS_PER_SEC;
    swarm->election_max_ns = 3 * NS_PER_SEC;
    swarm->hardware.frame_ns = 12 * NS_PER_US; /* The load takes most of the leader's time. */
}

static void crowd_outlasts_a_pause(struct sim *sim)
{
    struct crowd crowd = gather(sim, 2000, 1024);
    offer(crowd, 8000);
    latency_run(sim, 2 * NS_PER_SEC);
    (void)measure(sim, crowd, NS_PER_SEC / 2);
    uint64_t usual_ns = histogram_percentile(crowd.latency, 99);
    latency_pause(sim, latency_follower(sim, 1), NS_PER_SEC);
    latency_pause(sim, latency_follower(sim, 2), NS_PER_SEC);
    latency_run(sim, 5 * NS_PER_SEC);
    latency_expect_min(sim, "records/s in the fifth second after it",
                       measure(sim, crowd, NS_PER_SEC).records_per_s, 7600);
    latency_expect_ns(sim, "their p99", histogram_percentile(crowd.latency, 99), usual_ns * 3 / 2);
}

/* Each node has an eighth of a core. */
static void prepare_slow_nodes(struct sim_swarm *swarm)
{
    prepare_sockets(swarm);
    swarm->hardware.frame_ns *= 8;
    swarm->hardware.handshake_ns = 8 * (100 * NS_PER_US);
}

static void crowd_outlasts_a_restart(struct sim *sim)
{
    const struct application_config config = {.kind = APPLICATION_WRITER,
                                              .record_bytes = RECORD_BYTES,
                                              .pause_ns = 4 * NS_PER_SEC,
                                              .records_max = 1,
                                              .timeout_ns = 60 * NS_PER_SEC};
    struct crowd crowd = crowd_start(sim, 3000, config, 8 * NS_PER_SEC / 3000);
    latency_expect_min(sim, "records/s before", measure(sim, crowd, 4 * NS_PER_SEC).records_per_s,
                       740);
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        latency_kill(sim, i);
    }
    latency_run(sim, 4 * NS_PER_SEC);
    latency_expect_max(sim, "frames of a writer in the fifth second without nodes",
                       measure(sim, crowd, NS_PER_SEC).sent_frames / crowd.count, 20);
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        latency_restart(sim, i);
    }
    struct sample sample = measure(sim, crowd, 5 * NS_PER_SEC);
    latency_expect_min(sim, "records/s in the 5 s after the restart", sample.records_per_s, 675);
    latency_expect_min(sim, "records/s in the next 4 s",
                       measure(sim, crowd, 4 * NS_PER_SEC).records_per_s, 700);
}

const struct latency_event latency_events_of_crowds[] = {
    {"crowd_of_64", crowd_of_64, prepare_sockets},
    {"crowd_of_1000_writers", crowd_of_1000, prepare_sockets},
    {"crowd_of_10000_writers", crowd_of_10000, prepare_sockets},
    {"crowd_waits_for_disks", crowd_waits_for_disks, prepare_slow_disks},
    {"crowd_outlasts_a_pause", crowd_outlasts_a_pause, prepare_patient_nodes},
    {"crowd_outlasts_a_restart", crowd_outlasts_a_restart, prepare_slow_nodes},
    {0},
};

/* of_failovers.c: events in which the leader is lost again and again, or only seems to be. */
#include "tests/sim/latency/latency.h"

#include "engine/base/time/units.h"

constexpr uint32_t FAILOVERS = 21;
constexpr uint64_t WRITE_NS = 200 * NS_PER_US;
/* Until the kernel closes the sockets of a killed process. */
constexpr uint64_t EXIT_NS = NS_PER_MS;
constexpr uint64_t OUTAGE_MAX_NS = 30 * NS_PER_SEC;
constexpr uint64_t TAIL_NS = 30 * NS_PER_MS;

typedef void leader_fault(struct sim *sim, uint32_t leader);

static void prepare(struct sim_swarm *swarm)
{
    swarm->segment_bytes = MIB;
    swarm->retention_bytes = 4 * MIB;
    swarm->scrub_bytes_per_s = 0;
    swarm->delay_min_ns = 25 * NS_PER_US;
    latency_set_disks(swarm, WRITE_NS);
}

static void prepare_five_with_keys(struct sim_swarm *swarm)
{
    prepare(swarm);
    swarm->node_count = 5;
    swarm->hardware.handshake_ns = 200 * NS_PER_US;
}

static void prepare_long_timeouts(struct sim_swarm *swarm)
{
    prepare(swarm);
    swarm->election_min_ns = 2 * NS_PER_SEC;
    swarm->election_max_ns = 3 * NS_PER_SEC;
    swarm->disk_stall_ns = 6 * NS_PER_SEC;
}

/* ---- Faults. ---- */

/* The close of the connection and the refusal of the next one cross the wire three times. */
static void give_evidence(struct sim *sim, uint32_t leader, uint32_t follower_count)
{
    for (uint32_t i = 1; i <= follower_count; i++) {
        node_give_evidence(&sim->nodes[(leader + i) % sim->swarm.node_count], leader,
                           EXIT_NS + 3 * sim->swarm.delay_min_ns +
                               prng_below(&sim->random_mode, 300 * NS_PER_US));
    }
}

static void kill_process(struct sim *sim, uint32_t leader)
{
    latency_kill(sim, leader);
    give_evidence(sim, leader, sim->swarm.node_count - 1);
}

static void stop_process(struct sim *sim, uint32_t leader)
{
    latency_stop(sim, leader, sim->swarm.election_min_ns);
}

static uint64_t term_of_leader(const struct sim *sim)
{
    return latency_status(sim, latency_follower(sim, 0)).term;
}

static bool has_committed_after(const struct sim *sim, uint64_t term)
{
    uint32_t leader = latency_leader(sim);
    const struct raft *raft =
        leader < sim->swarm.node_count ? replica_raft(sim->nodes[leader].replica) : nullptr;
    return raft != nullptr && raft_entry_term(raft, raft_commit_index(raft)) > term;
}

struct failover {
    uint32_t lost;
    uint64_t took_ns; /* Until the next leader's first commit. */
    bool was_split;
};

static struct failover fail_over(struct sim *sim, leader_fault *fault)
{
    const uint32_t leader = latency_leader(sim);
    const uint64_t term = term_of_leader(sim);
    const uint64_t begin_ns = sim->now_ns;
    fault(sim, leader);
    while (!has_committed_after(sim, term)) {
        if (sim->now_ns - begin_ns > OUTAGE_MAX_NS) {
            sim_violation(sim, "the nodes elect no leader");
        }
        sim_step(sim);
    }
    return (struct failover){leader, sim->now_ns - begin_ns, term_of_leader(sim) > term + 1};
}

static void bring_back(struct sim *sim, uint32_t number)
{
    latency_restart(sim, number);
    latency_run(sim, 20 * sim->swarm.delay_min_ns +
                         prng_between(&sim->random_mode, 150 * NS_PER_MS, 200 * NS_PER_MS));
}

/* ---- What clients see. ---- */

/* Of each failover: the longest delay of a record. */
static struct {
    struct histogram writer;
    struct histogram tail;
    uint64_t later_ns; /* The most by which the writer or the tail has outwaited an election. */
} delays;

static void measure_clients(struct sim *sim, leader_fault *fault)
{
    const struct application *writer = application_start(
        sim, &(struct application_config){
                 .kind = APPLICATION_WRITER, .record_bytes = 100, .records_per_s = 500});
    const struct application *tail =
        application_start(sim, &(struct application_config){.kind = APPLICATION_TAIL});
    histogram_reset(&delays.writer);
    histogram_reset(&delays.tail);
    delays.later_ns = 0;
    latency_run(sim, 200 * NS_PER_MS);
    for (uint32_t i = 0; i < FAILOVERS; i++) {
        applications_begin();
        const struct failover failover = fail_over(sim, fault);
        latency_run(sim, 250 * NS_PER_MS);
        bring_back(sim, failover.lost);
        if (tail->count < 50) {
            sim_violation(sim, "the clients have not followed the new leader");
        }
        histogram_record(&delays.writer, writer->latency->max);
        histogram_record(&delays.tail, tail->latency->max);
        uint64_t longest_ns = max_u64(writer->latency->max, tail->latency->max);
        delays.later_ns =
            max_u64(longest_ns - min_u64(failover.took_ns, longest_ns), delays.later_ns);
    }
}

static void expect_short_delays(struct sim *sim)
{
    latency_expect_ns(sim, "the longest commit, as a median",
                      histogram_percentile(&delays.writer, 50), 5 * NS_PER_MS);
    latency_expect_ns(sim, "the longest commit of all", delays.writer.max, 20 * NS_PER_MS);
    latency_expect_ns(sim, "the tail's longest delay, as a median",
                      histogram_percentile(&delays.tail, 50), TAIL_NS / 2);
    latency_expect_ns(sim, "the tail's longest delay of all", delays.tail.max, TAIL_NS);
}

static void process_dies(struct sim *sim)
{
    measure_clients(sim, kill_process);
    expect_short_delays(sim);
}

static void process_restarts(struct sim *sim)
{
    measure_clients(sim, stop_process);
    expect_short_delays(sim);
}

static void machine_dies(struct sim *sim)
{
    measure_clients(sim, latency_kill);
    latency_expect_ns(sim, "the longest commit, as a median",
                      histogram_percentile(&delays.writer, 50),
                      (sim->swarm.election_min_ns + sim->swarm.election_max_ns) / 2);
    latency_expect_ns(sim, "the clients follow the election within", delays.later_ns,
                      5 * NS_PER_MS);
}

/* The holder renews its lease after a quarter of it. Each fault comes just before that. */
static void lock_is_held(struct sim *sim)
{
    leader_fault *const faults[] = {kill_process, stop_process, latency_kill};
    const int lease_ms = 20000;
    const struct application *holder = application_start(
        sim, &(struct application_config){.kind = APPLICATION_LOCK,
                                          .lease_ns = (uint64_t)lease_ms * NS_PER_MS});
    uint64_t late_ns = 0;
    latency_run(sim, 200 * NS_PER_MS);
    for (uint32_t i = 0; i < FAILOVERS; i++) {
        const int renewal_ms = lease_ms / 4 * 3;
        latency_run(sim, (uint64_t)(thole_lock_left_ms(holder->client) - renewal_ms) * NS_PER_MS);
        const struct failover failover = fail_over(sim, faults[i % 3]);
        const uint64_t elected_ns = sim->now_ns;
        while (thole_lock_left_ms(holder->client) <= renewal_ms + 1) {
            sim_step(sim);
        }
        late_ns = max_u64(sim->now_ns - elected_ns, late_ns);
        bring_back(sim, failover.lost);
    }
    latency_expect_ns(sim, "the renewal follows the election within", late_ns, 10 * NS_PER_MS);
}

/* ---- Elections. ---- */

static uint32_t count_splits(struct sim *sim, leader_fault *fault)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < 100; i++) {
        const struct failover failover = fail_over(sim, fault);
        count += failover.was_split;
        bring_back(sim, failover.lost);
    }
    return count;
}

static void voters_are_far_apart(struct sim *sim)
{
    sim->swarm.delay_min_ns = 30 * NS_PER_MS;
    latency_run(sim, NS_PER_SEC);
    latency_expect_max(sim, "split votes after 100 dead machines", count_splits(sim, latency_kill),
                       2);
    latency_expect_max(sim, "split votes after 100 dead processes", count_splits(sim, kill_process),
                       2);
}

/* All hosts also stop for 16 ms in every 100, each at another time. */
static void leader_pauses(struct sim *sim)
{
    const uint64_t term = term_of_leader(sim);
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        sim->swarm.quotas[i] =
            (struct sim_quota){84 * NS_PER_MS, 100 * NS_PER_MS, 11 * NS_PER_MS * i};
    }
    for (uint32_t i = 0; i < 300; i++) {
        latency_pause(sim, latency_leader(sim), 100 * NS_PER_MS);
        latency_run(sim, prng_between(&sim->random_mode, 200 * NS_PER_MS, 300 * NS_PER_MS));
    }
    latency_expect_max(sim, "elections in 300 pauses of 100 ms", term_of_leader(sim) - term, 0);
}

static void evidence_is_wrong(struct sim *sim)
{
    const struct application *writer = application_start(
        sim, &(struct application_config){
                 .kind = APPLICATION_WRITER, .record_bytes = 100, .records_per_s = 500});
    const uint64_t term = term_of_leader(sim);
    latency_begin(sim);
    for (uint32_t i = 0; i < 100; i++) {
        give_evidence(sim, latency_leader(sim), sim->swarm.node_count / 2);
        latency_run(sim, 50 * NS_PER_MS);
    }
    latency_expect_max(sim, "elections", term_of_leader(sim) - term, 0);
    latency_expect_ns(sim, "the longest commit", writer->latency->max, 2 * NS_PER_MS);
}

/* The longest of some failovers in which this many followers have slow disks. */
static uint64_t elect_slowly(struct sim *sim, uint64_t write_ns, uint32_t slow_count)
{
    uint64_t longest_ns = 0;
    for (uint32_t i = 0; i < 10; i++) {
        for (uint32_t k = 1; k <= slow_count; k++) {
            sim->swarm.hardware.write_ns[latency_follower(sim, k)] = write_ns;
        }
        const struct failover failover = fail_over(sim, i % 2 == 0 ? kill_process : latency_kill);
        longest_ns = max_u64(failover.took_ns, longest_ns);
        latency_set_disks(&sim->swarm, WRITE_NS);
        latency_run(sim, 2 * write_ns);
        bring_back(sim, failover.lost);
    }
    return longest_ns;
}

static void disks_are_slow(struct sim *sim)
{
    const uint32_t all = sim->swarm.node_count - 1;
    latency_expect_ns(sim, "a failover if all writes take 200 ms",
                      elect_slowly(sim, 200 * NS_PER_MS, all), 3 * NS_PER_SEC);
    latency_expect_ns(sim, "a failover if half of them do",
                      elect_slowly(sim, 200 * NS_PER_MS, all / 2), 5 * NS_PER_SEC);
    latency_expect_ns(sim, "a failover if all writes take 950 ms",
                      elect_slowly(sim, 950 * NS_PER_MS, all), 12 * NS_PER_SEC);
    latency_expect_ns(sim, "a failover if half of them take that",
                      elect_slowly(sim, 950 * NS_PER_MS, all / 2), 15 * NS_PER_SEC);
}

const struct latency_event latency_events_of_failovers[] = {
    {"failover_after_a_kill", process_dies, prepare},
    {"failover_of_five_with_keys", process_dies, prepare_five_with_keys},
    {"failover_after_a_clean_stop", process_restarts, prepare},
    {"failover_after_a_power_loss", machine_dies, prepare},
    {"failover_with_long_timeouts", machine_dies, prepare_long_timeouts},
    {"failover_under_a_lock", lock_is_held, prepare_long_timeouts},
    {"failover_over_60_ms", voters_are_far_apart, prepare},
    {"failover_of_five_over_60_ms", voters_are_far_apart, prepare_five_with_keys},
    {"failover_on_slow_disks", disks_are_slow, prepare},
    {"failover_of_five_on_slow_disks", disks_are_slow, prepare_five_with_keys},
    {"no_failover_for_pauses", leader_pauses, prepare},
    {"no_failover_for_a_misled_minority", evidence_is_wrong, prepare_five_with_keys},
    {0},
};

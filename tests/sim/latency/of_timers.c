/* of_timers.c: events in which a leader stops or wakes at a bad moment, and the election timeouts
 * that the manual recommends. They run at the sites, with the usual figures. */
#include "tests/sim/latency/site.h"

#include "engine/base/min_max.h"
#include "engine/base/time/units.h"

#include <stdio.h>

constexpr uint32_t ROUNDS = 11;
constexpr uint64_t OUTAGE_MAX_NS = 30 * NS_PER_SEC;
/* An election between zones, and the first commit. */
constexpr uint64_t HANDOVER_NS = 20 * NS_PER_MS;

static struct site site;
static struct {
    struct application *writer;
    struct application *tail;
    struct application *holder;
} clients;

static void prepare(struct sim_swarm *swarm)
{
    swarm->segment_bytes = MIB;
    swarm->retention_bytes = 4 * MIB;
    swarm->scrub_bytes_per_s = 0;
}

static void prepare_five_with_keys(struct sim_swarm *swarm)
{
    prepare(swarm);
    swarm->node_count = 5;
    swarm->hardware.handshake_ns = 200 * NS_PER_US;
}

static void prepare_seven(struct sim_swarm *swarm)
{
    prepare(swarm);
    swarm->node_count = 7;
}

/* The heartbeat interval is the one that a node chooses by default. */
static void prepare_timeouts(struct sim_swarm *swarm, uint64_t shortest_ns)
{
    site_prepare(swarm, 48 * MIB);
    swarm->election_min_ns = shortest_ns;
    swarm->election_max_ns = shortest_ns + 10 * NS_PER_MS;
    swarm->heartbeat_ns = shortest_ns / 10;
}

static void prepare_20_ms(struct sim_swarm *swarm)
{
    prepare_timeouts(swarm, 20 * NS_PER_MS);
}

static void prepare_50_ms(struct sim_swarm *swarm)
{
    prepare_timeouts(swarm, 50 * NS_PER_MS);
}

/* ---- What the events share. ---- */

/* The loss of the lock is a violation. */
static void enter_site(struct sim *sim, enum site_kind kind, uint64_t lease_ns)
{
    site = site_make(kind, nullptr);
    world_apply(&site.world, sim);
    clients.writer = application_start(sim, &(struct application_config){.kind = APPLICATION_WRITER,
                                                                         .record_bytes = 100,
                                                                         .records_per_s = 1000});
    clients.tail = application_start(sim, &(struct application_config){.kind = APPLICATION_TAIL});
    clients.holder = application_start(
        sim, &(struct application_config){.kind = APPLICATION_LOCK, .lease_ns = lease_ns});
    latency_run(sim, 100 * NS_PER_MS);
    if (!clients.holder->holds_lock) {
        sim_violation(sim, "the program has not acquired its lock");
    }
}

static uint64_t term_of_leader(const struct sim *sim)
{
    return latency_status(sim, latency_follower(sim, 0)).term;
}

static bool is_renewal_due(void)
{
    return (uint64_t)thole_lock_left_ms(clients.holder->client) * NS_PER_MS <=
           clients.holder->config.lease_ns / 4 * 3;
}

static void await_step(struct sim *sim, uint64_t begin_ns)
{
    if (sim->now_ns - begin_ns > OUTAGE_MAX_NS) {
        sim_violation(sim, "the clients have not found a leader");
    }
    latency_run(sim, NS_PER_MS);
}

/* Run until the writer and the tail have all records that are due by now, and the lock is renewed.
 */
static void await_clients(struct sim *sim)
{
    const uint64_t begin_ns = sim->now_ns;
    do {
        await_step(sim, begin_ns);
    } while (application_is_late(clients.writer, begin_ns));
    const uint64_t offset = clients.writer->next_offset;
    while (clients.tail->next_offset < offset || is_renewal_due()) {
        await_step(sim, begin_ns);
    }
}

/* An election that began before the clients went on may still interrupt them. */
static void settle(struct sim *sim)
{
    await_clients(sim);
    latency_run(sim, prng_between(&sim->random_mode, 50 * NS_PER_MS, 70 * NS_PER_MS));
    while (sim_has_role(sim, RAFT_CANDIDATE) || latency_leader(sim) == sim->swarm.node_count) {
        await_clients(sim);
    }
    await_clients(sim);
}

static uint64_t excess_ns(const struct application *application, uint64_t expected_ns)
{
    return application->latency->max - min_u64(expected_ns, application->latency->max);
}

/* The longest waits of an event. */
struct waits {
    uint64_t writer_ns;
    uint64_t tail_ns;
    uint64_t holder_ns;
};

static void note_waits(struct waits *waits, uint64_t expected_ns)
{
    waits->writer_ns = max_u64(excess_ns(clients.writer, expected_ns), waits->writer_ns);
    waits->tail_ns = max_u64(excess_ns(clients.tail, expected_ns), waits->tail_ns);
    waits->holder_ns = max_u64(excess_ns(clients.holder, expected_ns), waits->holder_ns);
}

/* A tail may ask the new leader several round trips later than the writer. An idle holder may
 * notice only with its first timeout that the leader has changed. */
static void expect_waits(struct sim *sim, struct waits waits, uint64_t max_ns)
{
    latency_expect_ns(sim, "  the writer", waits.writer_ns, max_ns);
    latency_expect_ns(sim, "  the tail", waits.tail_ns, max_ns + 5 * NS_PER_MS);
    latency_expect_ns(sim, "  a renewal of the lock", waits.holder_ns,
                      max_u64(max_ns, CLIENT_RETRY_FIRST_NS + HANDOVER_NS));
}

/* ---- A planned stop during a stall of all disks. ---- */

static void stop_during_stalls(struct sim *sim, uint64_t stall_ns)
{
    struct waits waits = {0};
    for (uint32_t i = 0; i < ROUNDS; i++) {
        const uint32_t leader = latency_leader(sim);
        applications_begin();
        for (uint32_t k = 0; k < sim->swarm.node_count; k++) {
            sim->nodes[k].disk.stalled_until_ns = sim->now_ns + stall_ns;
        }
        latency_run(sim, 1 + prng_below(&sim->random_mode, stall_ns));
        latency_stop(sim, leader, OUTAGE_MAX_NS);
        for (uint32_t k = 0; k < sim->swarm.node_count; k++) { /* Its lifelines close. */
            node_give_evidence(&sim->nodes[k], leader, 2 * site.world.node_trip_ns);
        }
        settle(sim);
        latency_restart(sim, leader);
        settle(sim);
        note_waits(&waits, 0);
    }
    printf("    the longest waits, with stalls of %lu ms\n", stall_ns / NS_PER_MS);
    const uint64_t handshakes_ns = sim->swarm.hardware.handshake_ns != 0 ? 5 * NS_PER_MS : 0;
    expect_waits(sim, waits, stall_ns + HANDOVER_NS + handshakes_ns);
}

static void stop_meets_a_stall(struct sim *sim, enum site_kind kind)
{
    enter_site(sim, kind, 1200 * NS_PER_MS);
    stop_during_stalls(sim, 30 * NS_PER_MS);
    stop_during_stalls(sim, 100 * NS_PER_MS);
    stop_during_stalls(sim, 400 * NS_PER_MS);
}

static void stop_meets_a_stall_in_a_rack(struct sim *sim)
{
    stop_meets_a_stall(sim, SITE_RACK);
}

static void stop_meets_a_stall_in_zones(struct sim *sim)
{
    stop_meets_a_stall(sim, SITE_LARGE_VOLUME);
}

/* ---- A leader that wakes during the election. ---- */

/* Pause the leader until a follower has begun its pre-vote, and then for up to `span_ns` more.
 * Returns what the clients have waited beyond the pauses. */
static struct waits wake_during_elections(struct sim *sim, uint64_t span_ns)
{
    struct waits waits = {0};
    for (uint32_t i = 0; i < ROUNDS; i++) {
        const uint32_t leader = latency_leader(sim);
        const uint64_t begin_ns = sim->now_ns;
        applications_begin();
        latency_pause(sim, leader, OUTAGE_MAX_NS);
        while (!sim_has_role(sim, RAFT_PRE_CANDIDATE)) {
            sim_step(sim);
        }
        const uint64_t rest_ns = (i * span_ns + prng_below(&sim->random_mode, span_ns)) / ROUNDS;
        const uint64_t pause_ns = sim->now_ns + rest_ns - begin_ns;
        latency_pause(sim, leader, rest_ns);
        node_wake(sim, leader);
        latency_run(sim, span_ns);
        settle(sim);
        note_waits(&waits, pause_ns);
    }
    return waits;
}

/* Until the votes are durable: the pre-vote, the request, and two copies of each of two votes. */
static uint64_t election_ns(uint64_t trip_ns, uint64_t write_ns)
{
    return 2 * trip_ns + 4 * write_ns;
}

/* If the pre-candidate hears the leader before the grants, it gives up. Among more than three nodes
 * the leader may then need a voter that waits three heartbeats, and the writer backs off. */
static void leader_wakes(struct sim *sim)
{
    const uint64_t vain_ns = sim->swarm.node_count > 3 ? 4 * sim->swarm.heartbeat_ns : 0;
    enter_site(sim, SITE_LARGE_VOLUME, 1200 * NS_PER_MS);
    printf("    what an election adds to the pause\n");
    expect_waits(
        sim, wake_during_elections(sim, election_ns(site.world.node_trip_ns, site.world.write_ns)),
        HANDOVER_NS + vain_ns);
}

/* No write has shown the nodes yet how slow the disks are. */
static void leader_wakes_on_slow_disks(struct sim *sim)
{
    const uint64_t write_ns = 50 * NS_PER_MS;
    enter_site(sim, SITE_LARGE_VOLUME, 10 * NS_PER_SEC);
    latency_set_disks(&sim->swarm, write_ns);
    latency_expect_ns(sim, "an election adds to the writer's wait",
                      wake_during_elections(sim, 2 * write_ns).writer_ns, 14 * write_ns);
}

static void leader_wakes_far_away(struct sim *sim)
{
    const uint64_t trip_ns = 60 * NS_PER_MS;
    enter_site(sim, SITE_LARGE_VOLUME, 10 * NS_PER_SEC);
    sim->swarm.hardware.zone_ns = trip_ns / 2;
    latency_run(sim, NS_PER_SEC);
    latency_expect_ns(sim, "an election adds to the writer's wait",
                      wake_during_elections(sim, trip_ns).writer_ns, 6 * trip_ns);
}

static void leader_pauses_for_a_timeout(struct sim *sim)
{
    enter_site(sim, SITE_LARGE_VOLUME, 1200 * NS_PER_MS);
    struct waits waits = {0};
    uint64_t longest_ns = 0;
    for (uint32_t i = 0; i < 3 * ROUNDS; i++) {
        const uint64_t pause_ns =
            prng_between(&sim->random_mode, sim->swarm.election_min_ns, sim->swarm.election_max_ns);
        applications_begin();
        latency_pause(sim, latency_leader(sim), pause_ns);
        latency_run(sim, pause_ns);
        settle(sim);
        note_waits(&waits, pause_ns);
        longest_ns = max_u64(clients.writer->latency->max, longest_ns);
    }
    latency_expect_ns(sim, "the writer's longest wait", longest_ns,
                      sim->swarm.election_max_ns + HANDOVER_NS);
    printf("    what the clients wait beyond pauses of 150 to 300 ms\n");
    expect_waits(sim, waits, HANDOVER_NS);
}

/* ---- Short timeouts. ---- */

/* The median of the writer's longest waits. */
static uint64_t lose_machines(struct sim *sim)
{
    static struct histogram longest;
    histogram_reset(&longest);
    for (uint32_t i = 0; i < ROUNDS; i++) {
        const uint32_t leader = latency_leader(sim);
        applications_begin();
        latency_kill(sim, leader);
        latency_run(sim, sim->swarm.election_min_ns / 2);
        settle(sim);
        histogram_record(&longest, clients.writer->latency->max);
        latency_restart(sim, leader);
        settle(sim);
    }
    return histogram_percentile(&longest, 50);
}

/* Heartbeats share the path with the entries. */
static uint64_t count_elections_under_load(struct sim *sim)
{
    const uint64_t term = term_of_leader(sim);
    application_stop(clients.tail);
    struct crowd writers = crowd_start(
        sim, 4, (struct application_config){.kind = APPLICATION_BULK, .record_bytes = 1024}, 0);
    latency_run(sim, 2 * sim->swarm.election_max_ns);
    crowd_stop(writers);
    return term_of_leader(sim) - term;
}

/* An election may cost `cost_max_ns` beyond the time for which the leader is away. */
static void hold_short_timeouts(struct sim *sim, enum site_kind kind, uint64_t cost_max_ns)
{
    enter_site(sim, kind, 200 * NS_PER_MS);
    latency_expect_ns(sim, "the wait after a dead machine, as a median", lose_machines(sim),
                      sim->swarm.election_max_ns + cost_max_ns);
    const uint64_t span_ns = election_ns(site.world.node_trip_ns, site.world.write_ns);
    latency_expect_ns(sim, "a needless election adds at most",
                      wake_during_elections(sim, span_ns).writer_ns, cost_max_ns);
    latency_expect_max(sim, "elections at full load", count_elections_under_load(sim), 0);
}

static void in_a_rack(struct sim *sim)
{
    hold_short_timeouts(sim, SITE_RACK, 5 * NS_PER_MS);
}

static void in_a_lab(struct sim *sim)
{
    hold_short_timeouts(sim, SITE_LAB, 10 * NS_PER_MS);
}

static void on_small_volumes(struct sim *sim)
{
    hold_short_timeouts(sim, SITE_SMALL_VOLUME, HANDOVER_NS);
}

static void on_large_volumes(struct sim *sim)
{
    hold_short_timeouts(sim, SITE_LARGE_VOLUME, HANDOVER_NS);
}

/* The seven writes of an election outlast the timeout. */
static void on_slow_disks(struct sim *sim)
{
    const uint64_t write_ns = 10 * NS_PER_MS;
    enter_site(sim, SITE_LARGE_VOLUME, 1200 * NS_PER_MS);
    latency_set_disks(&sim->swarm, write_ns);
    latency_expect_ns(sim, "the wait after a dead machine, as a median", lose_machines(sim),
                      sim->swarm.election_max_ns + 12 * write_ns);
    latency_expect_ns(sim, "a needless election adds at most",
                      wake_during_elections(sim, 4 * write_ns).writer_ns, 20 * write_ns);
}

const struct latency_event latency_events_of_timers[] = {
    {"stop_meets_a_stall_in_a_rack", stop_meets_a_stall_in_a_rack, prepare},
    {"stop_meets_a_stall_in_zones", stop_meets_a_stall_in_zones, prepare},
    {"stop_meets_a_stall_of_five_with_keys", stop_meets_a_stall_in_zones, prepare_five_with_keys},
    {"leader_wakes_among_three", leader_wakes, prepare},
    {"leader_wakes_among_five_with_keys", leader_wakes, prepare_five_with_keys},
    {"leader_wakes_among_seven", leader_wakes, prepare_seven},
    {"leader_wakes_on_slow_disks", leader_wakes_on_slow_disks, prepare},
    {"leader_wakes_over_60_ms", leader_wakes_far_away, prepare},
    {"leader_wakes_after_a_timeout", leader_pauses_for_a_timeout, prepare},
    {"timeout_of_20_ms_in_a_rack", in_a_rack, prepare_20_ms},
    {"timeout_of_20_ms_in_a_lab", in_a_lab, prepare_20_ms},
    {"timeout_of_20_ms_on_small_volumes", on_small_volumes, prepare_20_ms},
    {"timeout_of_20_ms_on_large_volumes", on_large_volumes, prepare_20_ms},
    {"timeout_of_20_ms_on_slow_disks", on_slow_disks, prepare_20_ms},
    {"timeout_of_50_ms_in_a_rack", in_a_rack, prepare_50_ms},
    {"timeout_of_50_ms_in_a_lab", in_a_lab, prepare_50_ms},
    {"timeout_of_50_ms_on_small_volumes", on_small_volumes, prepare_50_ms},
    {"timeout_of_50_ms_on_large_volumes", on_large_volumes, prepare_50_ms},
    {0},
};

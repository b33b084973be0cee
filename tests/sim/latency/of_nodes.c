/* of_nodes.c: events that happen to a minority of the nodes, or to the leadership. */
#include "tests/sim/latency/latency.h"

#include "engine/base/time/units.h"

/* The bound of the usual writer's p99.9 beside an event. */
constexpr uint64_t TAIL_NS = 150 * NS_PER_US;
constexpr uint64_t MEASURE_NS = 300 * NS_PER_MS;
constexpr uint64_t CATCH_UP_NS = 1000 * NS_PER_MS;
constexpr uint32_t SESSION_COUNT = 16000;
constexpr uint64_t STOP_MAX_NS = 10 * NS_PER_MS;
constexpr uint64_t ASK_EVERY_NS = 20 * NS_PER_MS;
constexpr uint32_t LARGE_RECORD_BYTES = 60000;

static void expect_tail(struct sim *sim, const struct application *writer)
{
    latency_expect_ns(sim, "the writer's p99.9", latency_tail_ns(writer), TAIL_NS);
}

/* Records of 60,000 bytes, one at a time. */
static struct application *start_large_writer(struct sim *sim)
{
    return application_start(sim, &(struct application_config){.kind = APPLICATION_WRITER,
                                                               .record_bytes = LARGE_RECORD_BYTES});
}

static void nothing_happens(struct sim *sim)
{
    struct application *writer = latency_writer(sim);
    latency_begin(sim);
    latency_run(sim, MEASURE_NS);
    latency_expect_ns(sim, "the writer's p50", histogram_percentile(writer->latency, 50),
                      45 * NS_PER_US);
    latency_expect_ns(sim, "the writer's p99.9", latency_tail_ns(writer), 70 * NS_PER_US);
}

/* ---- A follower falls behind, and returns. ---- */

static void pause_and_await(struct sim *sim)
{
    uint32_t follower = latency_follower(sim, 1);
    latency_pause(sim, follower, 50 * NS_PER_MS);
    latency_run(sim, 50 * NS_PER_MS);
    latency_expect_ns(sim, "the follower is back after",
                      latency_await_catch_up(sim, follower, CATCH_UP_NS), CATCH_UP_NS);
}

/* The receive queue of a socket with Linux's usual rmem_max. */
static void prepare_short_queues(struct sim_swarm *swarm)
{
    swarm->rx_frames = 180;
}

static void follower_pauses_under_bulk(struct sim *sim)
{
    struct application *writer =
        application_start(sim, &(struct application_config){.kind = APPLICATION_WRITER,
                                                            .record_bytes = LARGE_RECORD_BYTES,
                                                            .records_per_s = 8000});
    latency_begin(sim);
    pause_and_await(sim);
    latency_expect_ns(sim, "the longest commit at 480 MB/s", writer->latency->max, 5 * NS_PER_MS);
}

/* The retention leaves the three segments that a log needs. */
static void prepare_tight_logs(struct sim_swarm *swarm)
{
    swarm->segment_bytes = MIB;
    swarm->retention_bytes = 29 * MIB;
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        swarm->segments[i] = 32;
    }
}

/* It lacks large entries that are trimmed, while small ones keep the start of the log moving. */
static void follower_returns(struct sim *sim)
{
    uint32_t follower = latency_follower(sim, 1);
    latency_kill(sim, follower);
    latency_fill(sim, 40 * MIB);
    struct application *writer = latency_writer(sim);
    latency_begin(sim);
    latency_restart(sim, follower);
    latency_expect_ns(sim, "the follower is back after",
                      latency_await_catch_up(sim, follower, CATCH_UP_NS), CATCH_UP_NS);
    latency_run(sim, 100 * NS_PER_MS);
    expect_tail(sim, writer);
}

/* Between its records the leader has nothing to commit, so the catch-up has no rate. */
static void follower_returns_beside_a_quiet_writer(struct sim *sim)
{
    uint32_t follower = latency_follower(sim, 1);
    latency_kill(sim, follower);
    latency_fill(sim, 60 * MIB);
    struct application *writer = application_start(
        sim, &(struct application_config){
                 .kind = APPLICATION_WRITER, .record_bytes = 100, .pause_ns = 5 * NS_PER_MS});
    latency_begin(sim);
    latency_restart(sim, follower);
    latency_expect_ns(sim, "the follower is back after",
                      latency_await_catch_up(sim, follower, CATCH_UP_NS), 300 * NS_PER_MS);
    latency_expect_ns(sim, "the longest commit", writer->latency->max, 500 * NS_PER_US);
}

static void prepare_slow_links(struct sim_swarm *swarm)
{
    swarm->hardware.link_bits_per_s = 10000000000;
}

/* ---- A follower hangs, or is slow. ---- */

static void hang_and_measure(struct sim *sim, uint32_t follower)
{
    latency_fill(sim, 40 * MIB);
    struct application *writer = start_large_writer(sim);
    latency_begin(sim);
    latency_pause(sim, follower, 1000 * NS_PER_MS);
    latency_run(sim, 100 * NS_PER_MS);
    latency_expect_min(sim, "records", writer->count, 500);
    latency_expect_ns(sim, "the longest commit", writer->latency->max, 5 * NS_PER_MS);
}

static void follower_hangs(struct sim *sim)
{
    hang_and_measure(sim, latency_follower(sim, 1));
}

static void prepare_one_small_log(struct sim_swarm *swarm)
{
    prepare_tight_logs(swarm);
    swarm->segments[0] = 8;
}

static void request_transfer(struct sim *sim, uint32_t leader, uint32_t number)
{
    enum raft_transfer outcome =
        replica_transfer(sim->nodes[leader].replica, (uint8_t)(number + 1));
    SIM_TRACE(sim, "transfer to node %u: outcome %d", number + 1, (int)outcome);
    node_wake(sim, leader);
}

/* Request a transfer as the command does, until the node leads or the time is over. */
static void transfer_to(struct sim *sim, uint32_t number, uint64_t duration_ns)
{
    uint64_t until_ns = sim->now_ns + duration_ns;
    while (latency_leader(sim) != number && sim->now_ns < until_ns) {
        uint32_t leader = latency_leader(sim);
        if (leader < sim->swarm.node_count) {
            request_transfer(sim, leader, number);
        }
        latency_run(sim, ASK_EVERY_NS);
    }
}

static void small_follower_hangs(struct sim *sim)
{
    transfer_to(sim, 1, MEASURE_NS);
    hang_and_measure(sim, 0);
}

static void follower_is_slow(struct sim *sim)
{
    struct application *writer = latency_writer(sim);
    sim->swarm.hardware.write_ns[latency_follower(sim, 1)] = 100 * NS_PER_MS;
    latency_begin(sim);
    latency_run(sim, MEASURE_NS);
    expect_tail(sim, writer);
}

static void prepare_seven_nodes(struct sim_swarm *swarm)
{
    swarm->node_count = 7;
    swarm->retention_age_ns = 3600000 * NS_PER_MS;
}

static void three_of_seven_die(struct sim *sim)
{
    struct application *writer = latency_writer(sim);
    uint64_t term = latency_status(sim, latency_leader(sim)).term;
    latency_begin(sim);
    for (uint32_t distance = 1; distance <= 3; distance++) {
        latency_kill(sim, latency_follower(sim, distance));
    }
    latency_run(sim, MEASURE_NS);
    expect_tail(sim, writer);
    application_stop(writer);
    latency_run(sim, 20000 * NS_PER_MS);
    latency_expect_max(sim, "elections in 20 s",
                       latency_status(sim, latency_leader(sim)).term - term, 0);
}

/* ---- The leadership moves, or does not. ---- */

static void transfer_to_a_dead_node(struct sim *sim)
{
    struct application *writer = application_start(
        sim, &(struct application_config){
                 .kind = APPLICATION_WRITER, .record_bytes = 100, .pause_ns = NS_PER_MS});
    uint32_t target = latency_follower(sim, 1);
    latency_begin(sim);
    latency_kill(sim, target); /* It has just answered, and has the whole log. */
    transfer_to(sim, target, 2 * MEASURE_NS);
    latency_expect_ns(sim, "the longest commit", writer->latency->max, TAIL_NS);
}

static void transfer_to_a_lagging_node(struct sim *sim)
{
    struct application *writer = latency_writer(sim);
    uint32_t target = latency_follower(sim, 1);
    latency_kill(sim, target);
    latency_run(sim, 100 * NS_PER_MS);
    latency_restart(sim, target);
    latency_begin(sim);
    transfer_to(sim, target, CATCH_UP_NS);
    latency_expect_min(sim, "the node leads in the end", latency_leader(sim) == target, 1);
    latency_expect_ns(sim, "the longest commit, with the election", writer->latency->max,
                      700 * NS_PER_US);
}

/* The target receives each entry at once, and lacks only a few. */
static void transfer_to_a_slow_node(struct sim *sim)
{
    struct application *writer = application_start(
        sim, &(struct application_config){
                 .kind = APPLICATION_WRITER, .record_bytes = 100, .pause_ns = 20 * NS_PER_MS});
    uint32_t target = latency_follower(sim, 1);
    sim->swarm.hardware.write_ns[target] = 100 * NS_PER_MS;
    latency_begin(sim);
    transfer_to(sim, target, CATCH_UP_NS);
    latency_expect_ns(sim, "the longest commit", writer->latency->max, TAIL_NS);
}

/* Each node leads and stops once, as in an upgrade, so later leaders have restarted. */
static void leader_stops(struct sim *sim)
{
    struct application *writer = application_start(
        sim, &(struct application_config){
                 .kind = APPLICATION_WRITER, .record_bytes = 100, .pause_ns = 90 * NS_PER_MS});
    latency_begin(sim);
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        uint32_t leader = latency_leader(sim);
        latency_stop(sim, leader, STOP_MAX_NS);
        latency_run(sim, 110 * NS_PER_MS);
        latency_restart(sim, leader);
        latency_run(sim, 50 * NS_PER_MS);
    }
    latency_expect_ns(sim, "the quiet writer's longest commit", writer->latency->max,
                      2 * NS_PER_MS);
}

static void leader_stops_beside_a_dead_node(struct sim *sim)
{
    struct application *writer = latency_writer(sim);
    latency_begin(sim);
    latency_kill(sim, latency_leader(sim) == 0 ? 1 : 0); /* It is the first among equals. */
    latency_stop(sim, latency_leader(sim), STOP_MAX_NS);
    latency_run(sim, 50 * NS_PER_MS);
    latency_expect_ns(sim, "the longest commit", writer->latency->max, 2 * NS_PER_MS);
}

static void prepare_five_nodes(struct sim_swarm *swarm)
{
    swarm->node_count = 5;
}

/* ---- The nodes' own work. ---- */

static void many_sessions(struct sim *sim)
{
    (void)application_start(sim, &(struct application_config){.kind = APPLICATION_FLOOD,
                                                              .session_count = SESSION_COUNT});
    latency_run(sim, 200 * NS_PER_MS);
    const struct replica *leader = sim->nodes[latency_leader(sim)].replica;
    struct replica_sessions sessions;
    replica_sessions(leader, &sessions);
    latency_expect_min(sim, "sessions", sessions.count, SESSION_COUNT);
    uint64_t checkpoints = replica_counters(leader)->checkpoints;
    struct application *writer = latency_writer(sim);
    latency_begin(sim);
    latency_run(sim, 1000 * NS_PER_MS);
    latency_expect_min(sim, "checkpoints", replica_counters(leader)->checkpoints - checkpoints, 1);
    latency_expect_ns(sim, "the longest iteration", sim->iteration_max_ns, 50 * NS_PER_US);
    expect_tail(sim, writer);
}

/* The room for a checkpoint grows with the number of segments. */
static void prepare_large_logs(struct sim_swarm *swarm)
{
    swarm->segment_bytes = 2 * MIB;
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        swarm->segments[i] = 64;
    }
}

const struct latency_event latency_events_of_nodes[] = {
    {"nothing_happens", nothing_happens},
    {"follower_pauses_under_bulk", follower_pauses_under_bulk, prepare_short_queues},
    {"follower_returns_to_a_trimmed_log", follower_returns, prepare_tight_logs},
    {"follower_returns_beside_a_quiet_writer", follower_returns_beside_a_quiet_writer,
     prepare_slow_links},
    {"follower_hangs_in_a_tight_log", follower_hangs, prepare_tight_logs},
    {"follower_hangs_with_a_small_log", small_follower_hangs, prepare_one_small_log},
    {"follower_is_slow", follower_is_slow},
    {"three_of_seven_die", three_of_seven_die, prepare_seven_nodes},
    {"transfer_to_a_dead_node", transfer_to_a_dead_node},
    {"transfer_to_a_lagging_node", transfer_to_a_lagging_node},
    {"transfer_to_a_slow_node", transfer_to_a_slow_node},
    {"leader_stops_for_an_upgrade", leader_stops},
    {"leader_stops_beside_a_dead_node", leader_stops_beside_a_dead_node, prepare_five_nodes},
    {"checkpoint_of_many_sessions", many_sessions, prepare_large_logs},
    {0},
};

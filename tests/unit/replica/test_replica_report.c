/* test_replica_report.c: what replicas report about their elections, commits and sessions. */
#include "engine/replica/status/overload.h"
#include "engine/wire/layout.h"
#include "tests/support/cmocka.h"
#include "tests/support/log_space.h"
#include "tests/support/replica_world.h"

constexpr uint32_t ROUND_ITERATIONS = 4; /* For a round of heartbeats and a reply. */

static uint64_t sum_of(struct world *w, enum report_item item)
{
    uint64_t sum = 0;
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        sum += report_number(world_ask_report(w, node), item);
    }
    return sum;
}

static bool
lose_apart(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    const struct world *w = context;
    struct nic_address apart = w->net.ports[w->apart].nic.self;
    return data[offsetof(struct header_layout, kind)] < WIRE_REQUEST &&
           (nic_address_equal(from, apart) || nic_address_equal(to, apart));
}

static bool
lose_entries(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)context;
    (void)from;
    (void)to;
    return data[offsetof(struct header_layout, kind)] == WIRE_ENTRY;
}

static uint32_t settled_leader(struct world *w)
{
    world_run_by(w, 2000, WORLD_MS);
    return world_wait_leader(w);
}

static void planned_elections_are_no_failovers(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    (void)settled_leader(w);
    assert_int_equal(sum_of(w, REPORT_raft_failovers), 0);
    world_restart(w, 0);
    world_begin_transfer(w, settled_leader(w), RAFT_NO_NODE);
    replica_stop(w->replica[settled_leader(w)]);
    (void)settled_leader(w);
    assert_int_equal(sum_of(w, REPORT_raft_elections_won), 3);
    assert_int_equal(sum_of(w, REPORT_raft_failovers), 0);
    assert_int_equal(sum_of(w, REPORT_raft_quorum_lost), 0);
    world_close(w);
}

static void isolated_leader_causes_a_lost_quorum_and_a_failover(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    w->apart = settled_leader(w);
    w->net.lose = lose_apart;
    w->net.context = w;
    assert_int_not_equal(settled_leader(w), w->apart);
    assert_int_equal(sum_of(w, REPORT_raft_failovers), 1);
    assert_int_equal(sum_of(w, REPORT_raft_quorum_lost), 1);
    world_close(w);
}

static void leader_reports_for_how_long_nothing_has_committed(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    uint32_t leader = settled_leader(w);
    for (uint32_t i = 0; i < 2; i++) {
        assert_int_equal(sum_of(w, REPORT_commit_stalled_ns), 0);
        w->net.lose = lose_entries;
        world_send_record(w, leader, i, 100);
        world_run_by(w, 1000, WORLD_MS);
        assert_in_range(sum_of(w, REPORT_commit_stalled_ns) / WORLD_MS, 990, 1001);
        w->net.lose = nullptr;
        assert_int_equal(settled_leader(w), leader);
    }
    w->net.lose = lose_entries; /* The first entry of a term has no records. */
    world_begin_transfer(w, leader, RAFT_NO_NODE);
    world_run_by(w, 1000, WORLD_MS);
    assert_in_range(sum_of(w, REPORT_commit_stalled_ns) / WORLD_MS, 900, 1001);
    assert_int_equal(sum_of(w, REPORT_commit_inherited), 0);
    world_close(w);
}

static void restarted_leader_reports_that_earlier_entries_are_not_yet_committed(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    world_send_record(w, settled_leader(w), 0, 100);
    (void)settled_leader(w);
    w->net.lose = lose_entries;
    world_restart(w, 0);
    world_run_by(w, 1000, WORLD_MS);
    assert_int_equal(sum_of(w, REPORT_commit_inherited), 1);
    w->net.lose = nullptr;
    (void)settled_leader(w);
    assert_int_equal(sum_of(w, REPORT_commit_inherited), 0);
    world_close(w);
}

/* For this long, the port of node 0 loses `lost` frames beside every 100 that it receives. */
static void lose_for(struct world *w, uint32_t ms, uint64_t lost)
{
    for (uint32_t i = 0; i < ms / 10; i++) {
        w->net.ports[0].nic.counters.rx_frames += 100;
        w->net.ports[0].nic.counters.rx_no_buffer += lost;
        world_run_by(w, 10, WORLD_MS);
    }
}

static void only_heavy_and_lasting_loss_is_an_overload(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    lose_for(w, 1000, 100000);
    lose_for(w, 3000, 2);
    assert_int_equal(sum_of(w, REPORT_replica_overloaded_ns), 0);
    lose_for(w, 1750, 20);
    assert_int_equal(sum_of(w, REPORT_overloaded), 1);
    lose_for(w, 2500, 0);
    assert_int_equal(sum_of(w, REPORT_overloaded), 0);
    assert_in_range(sum_of(w, REPORT_replica_overloaded_ns) / WORLD_MS, 2250, 2750);
    world_close(w);
}

static void pause_strains_one_interval_and_ends_an_overload(void **state)
{
    (void)state;
    struct overload overload = {0};
    struct overload_counts counts = {0};
    for (counts.shed = 1; counts.shed <= OVERLOAD_INTERVALS; counts.shed++) {
        overload_step(&overload, overload.due_ns, counts);
        assert_int_equal(overload.holds, counts.shed >= OVERLOAD_INTERVALS / 2);
    }
    overload_step(&overload, overload.due_ns + 100ull * OVERLOAD_INTERVAL_NS, counts);
    assert_false(overload.holds);
}

static void page_of_sessions_fits_into_the_smallest_frames(void **state)
{
    (void)state;
    struct world *w = world_open(ENTRY_FRAME_BYTES_MIN, 0);
    uint32_t leader = settled_leader(w);
    open_names(w, WIRE_SESSIONS_MAX);
    struct wire_frame request = {.header.kind = WIRE_SESSIONS};
    world_ask(w, leader, &request);
    world_run(w, ROUND_ITERATIONS);
    assert_int_equal(w->sessions_reply.named, WIRE_SESSIONS_MAX);
    assert_in_range(w->sessions_reply.count, 1, WIRE_SESSIONS_MAX - 1);
    world_close(w);
}

/* How many sessions the node lists; -1: it does not answer as a leader. */
static int list_sessions(struct world *w, uint32_t node)
{
    w->sessions_reply.leads = false;
    world_ask(w, node, &(struct wire_frame){.header.kind = WIRE_SESSIONS});
    world_run(w, ROUND_ITERATIONS);
    return w->sessions_reply.leads ? w->sessions_reply.count : -1;
}

static void session_is_listed_only_when_its_id_is_committed(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    uint32_t leader = settled_leader(w);
    open_names(w, 1);
    w->net.lose = lose_entries;
    open_names(w, 2);
    assert_int_equal(list_sessions(w, leader), 1);
    w->net.lose = nullptr;
    assert_int_equal(list_sessions(w, settled_leader(w)), 2);

    world_restart(w, 0); /* The next leader does not know what is committed. */
    w->net.lose = lose_entries;
    leader = world_wait_leader(w);
    assert_int_equal(list_sessions(w, leader), -1);
    assert_int_equal(settled_leader(w), leader);
    assert_int_equal(list_sessions(w, leader), -1); /* Time does not tell it either. */
    w->net.lose = nullptr;
    assert_int_equal(list_sessions(w, settled_leader(w)), 2);
    world_close(w);
}

static void isolated_leader_counts_sessions_but_lists_none(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    w->apart = settled_leader(w);
    open_names(w, 1);
    assert_int_equal(list_sessions(w, w->apart), 1);
    w->net.lose = lose_apart;
    w->net.context = w;
    assert_int_equal(list_sessions(w, w->apart), -1);
    struct wire_frame counts = {.header.kind = WIRE_SESSIONS, .sessions = {WIRE_SESSIONS_NONE}};
    world_ask(w, w->apart, &counts);
    world_run(w, 1);
    assert_int_equal(w->sessions_reply.named, 1);
    uint32_t successor = settled_leader(w);
    assert_false(w->sessions_reply.leads); /* The reply to the request that has waited. */
    assert_int_equal(list_sessions(w, successor), 1);
    world_close(w);
}

static uint8_t list_positions(struct world *w, uint32_t node)
{
    w->position_reply.outcome = WIRE_POSITION_IN_PROGRESS;
    world_ask(w, node, &(struct wire_frame){.header.kind = WIRE_POSITION});
    world_run(w, ROUND_ITERATIONS);
    return w->position_reply.outcome;
}

static void isolated_leader_lists_no_positions(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    w->apart = settled_leader(w);
    assert_int_equal(list_positions(w, w->apart), WIRE_POSITION_DONE);
    w->net.lose = lose_apart;
    w->net.context = w;
    assert_int_equal(list_positions(w, w->apart), WIRE_POSITION_IN_PROGRESS);
    const uint32_t successor = settled_leader(w);
    assert_int_equal(w->position_reply.outcome, WIRE_POSITION_NOT_LEADER);
    assert_int_equal(list_positions(w, successor), WIRE_POSITION_DONE);
    world_close(w);
}

static void concurrent_lists_share_a_round_and_get_one_reply_each(void **state)
{
    (void)state;
    enum { CLIENTS = 8 };
    struct world *w = world_open(8192, 0);
    uint32_t leader = settled_leader(w);
    open_names(w, 1);
    uint64_t rounds = sum_of(w, REPORT_raft_read_rounds);
    for (uint32_t i = 0; i < 2 * CLIENTS; i++) {
        struct wire_frame request = {.header = {.kind = WIRE_SESSIONS, .token = 1 + i % CLIENTS}};
        world_ask(w, leader, &request);
    }
    world_run(w, ROUND_ITERATIONS + 2 * CLIENTS);
    assert_int_equal(w->sessions_replies, CLIENTS);
    assert_int_equal(sum_of(w, REPORT_raft_read_rounds), rounds + 1);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(planned_elections_are_no_failovers),
        cmocka_unit_test(isolated_leader_causes_a_lost_quorum_and_a_failover),
        cmocka_unit_test(leader_reports_for_how_long_nothing_has_committed),
        cmocka_unit_test(restarted_leader_reports_that_earlier_entries_are_not_yet_committed),
        cmocka_unit_test(only_heavy_and_lasting_loss_is_an_overload),
        cmocka_unit_test(pause_strains_one_interval_and_ends_an_overload),
        cmocka_unit_test(page_of_sessions_fits_into_the_smallest_frames),
        cmocka_unit_test(session_is_listed_only_when_its_id_is_committed),
        cmocka_unit_test(isolated_leader_counts_sessions_but_lists_none),
        cmocka_unit_test(isolated_leader_lists_no_positions),
        cmocka_unit_test(concurrent_lists_share_a_round_and_get_one_reply_each),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_replica_flood.c: clients that never slow down keep the leader's only queue full. */
#include "engine/replica/shared/shared.h"
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"

constexpr uint32_t QUEUE_FRAMES = 256;
constexpr uint32_t STEP_NS = 200'000;

static uint32_t flooded;

/* The clients are so quick that they take whatever room an iteration makes in a long queue. */
static bool
is_crowded_out(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)data;
    const struct world *w = context;
    const struct loop_port *port = &w->net.ports[flooded];
    bool is_client = nic_address_equal(from, w->net.ports[WORLD_NODES].nic.self);
    return nic_address_equal(to, port->nic.self) &&
           port->head - port->tail >= QUEUE_FRAMES / (is_client ? 1 : 2);
}

/* The clients send twice what the node reads in one iteration. */
static void flood(struct world *w, uint64_t duration_ns)
{
    for (uint64_t until_ns = w->now_ns + duration_ns; w->now_ns < until_ns;) {
        for (uint32_t i = 0; i < 2 * RX_BURST_MAX; i++) {
            world_ask(w, flooded,
                      &(struct wire_frame){.header = {.kind = WIRE_STATUS, .token = 1}});
        }
        world_run_by(w, 1, STEP_NS);
    }
}

static void leader_keeps_its_quorum_and_serves_most_of_the_time(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    flooded = world_wait_leader(w);
    world_run(w, 1000);
    const struct replica *leader = w->replica[flooded];
    uint64_t term = raft_term(replica_raft(leader));
    w->net.lose = is_crowded_out;
    w->net.context = w;
    const uint64_t duration_ns = 1000ull * WORLD_MS;
    flood(w, duration_ns);
    assert_int_equal(world_leader(w), flooded);
    assert_int_equal(raft_term(replica_raft(leader)), term);
    uint64_t capacity = duration_ns / STEP_NS * RX_BURST_MAX;
    assert_in_range(w->status_replies, capacity * 2 / 3, capacity);

    world_run_by(w, 20, WORLD_MS);
    uint64_t shed = replica_counters(leader)->requests_shed;
    assert_true(shed > 0);
    flood(w, 10ull * WORLD_MS);
    assert_int_equal(replica_counters(leader)->requests_shed, shed);
    world_close(w);
}

static void port_counts_as_crowded_only_during_a_flood(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    flooded = world_wait_leader(w);
    const struct replica_context *context = &w->replica[flooded]->context;
    flood(w, STEP_NS);
    const uint64_t since_ns = w->now_ns;
    flood(w, STEP_NS);
    assert_int_equal(context->crowded_since_ns, since_ns);
    assert_true(context->crowded_until_ns > w->now_ns);
    world_run_by(w, 20, WORLD_MS);
    assert_true(context->crowded_until_ns < w->now_ns);
    assert_int_equal(context->crowded_since_ns, 0);
    world_close(w);
}

/* Queue full bursts in the leader's port, each with this many requests for one record. Returns the
 * entries that the leader has sealed when it has read them all. */
static uint64_t entries_after_bursts(struct world *w, uint32_t burst_count, uint32_t record_count)
{
    static uint64_t sequence;
    const uint32_t leader = world_wait_leader(w);
    world_run(w, 1000);
    const struct replica_counters *counters = replica_counters(w->replica[leader]);
    const uint64_t before = counters->entries_sealed;
    for (uint32_t i = 0; i < burst_count * RX_BURST_MAX; i++) {
        if (i % RX_BURST_MAX < record_count) {
            world_send_record(w, leader, ++sequence, 8);
        } else {
            world_ask(w, leader, &(struct wire_frame){.header = {.kind = WIRE_STATUS, .token = 1}});
        }
    }
    world_run(w, burst_count);
    return counters->entries_sealed - before;
}

static void requests_that_queue_in_the_port_share_one_entry(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    const struct replica_counters *counters = replica_counters(w->replica[world_wait_leader(w)]);
    for (uint32_t round = 0; round < 2; round++) {
        assert_int_equal(entries_after_bursts(w, 3, RX_BURST_MAX), 0);
        const uint64_t before = counters->entries_sealed;
        world_run(w, 1);
        assert_int_equal(counters->entries_sealed, before + 1);
    }
    world_close(w);
}

/* While commits flow the iterations are short, and those ask the gate only if they expect work. */
static void entry_leaves_at_once_if_the_port_held_only_full_bursts(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    const uint32_t leader = world_wait_leader(w);
    const struct replica_counters *counters = replica_counters(w->replica[leader]);
    uint64_t sequence = 0;
    for (uint32_t round = 0; round < 12; round++) {
        const uint32_t burst_count = 1 + round % 3;
        const uint64_t before = counters->entries_sealed;
        for (uint32_t i = 0; i < burst_count * RX_BURST_MAX; i++) {
            world_send_record(w, leader, ++sequence, 8);
        }
        world_run_by(w, burst_count + 1, 1);
        assert_int_equal(counters->entries_sealed, before + 1);
        world_run_by(w, 50, 1000);
    }
    world_close(w);
}

static void flood_of_other_frames_keeps_no_entry_open(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    assert_int_equal(entries_after_bursts(w, 2, RX_BURST_MAX / 2 - 1), 2);
    world_close(w);
}

static void entry_leaves_at_once_after_a_burst_that_has_emptied_the_port(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    const uint32_t leader = world_wait_leader(w);
    world_run(w, 1000);
    const struct replica_counters *counters = replica_counters(w->replica[leader]);
    const uint64_t before = counters->entries_sealed;
    for (uint32_t i = 1; i <= RX_BURST_MAX * 3 / 4; i++) {
        world_send_record(w, leader, i, 8);
    }
    world_run(w, 1);
    assert_int_equal(counters->entries_sealed, before + 1);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(leader_keeps_its_quorum_and_serves_most_of_the_time),
        cmocka_unit_test(port_counts_as_crowded_only_during_a_flood),
        cmocka_unit_test(requests_that_queue_in_the_port_share_one_entry),
        cmocka_unit_test(entry_leaves_at_once_if_the_port_held_only_full_bursts),
        cmocka_unit_test(flood_of_other_frames_keeps_no_entry_open),
        cmocka_unit_test(entry_leaves_at_once_after_a_burst_that_has_emptied_the_port),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

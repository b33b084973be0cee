/* test_replica_space.c: full logs. The smallest log among the voters decides, a reserve stays free
 * for the entries of leaders, and a leader with a retention can always make room again. */
#include "engine/wire/layout.h"
#include "tests/support/log_space.h"

#include <stdlib.h>
#include <string.h>

static const uint64_t one_is_small[WORLD_NODES] = {WORLD_DISK_BYTES, SMALL_DISK_BYTES,
                                                   WORLD_DISK_BYTES};

static const uint64_t two_are_small[WORLD_NODES] = {WORLD_DISK_BYTES, SMALL_DISK_BYTES,
                                                    SMALL_DISK_BYTES};

static const uint64_t all_are_small[WORLD_NODES] = {SMALL_DISK_BYTES, SMALL_DISK_BYTES,
                                                    SMALL_DISK_BYTES};

static void smallest_log_among_the_voters_decides_when_clients_get_full(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, one_is_small);
    struct geometry small = geometry_of(SMALL_DISK_BYTES);
    assert_false(world_ask_status(w, world_wait_leader(w)).full);
    for (uint32_t round = 0; round < WORLD_NODES; round++) {
        (void)fill(w, 1000);
        uint64_t used = status_of(w, 0).log_durable_position;
        assert_true(used + LOG_RESERVE_BYTES + 2 * ENTRY_BYTES_MAX > small.ring_bytes);
        assert_true(used <= small.ring_bytes);
        check_in_step(w);
        struct wire_status_reply reply = world_ask_status(w, world_wait_leader(w));
        assert_true(reply.full);
        assert_int_equal(reply.smallest, 2);
        transfer_away(w); /* Every leader reports the same, also the node with the small log. */
    }
    world_close(w);
}

static bool
lose_sizes(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)context;
    (void)from;
    (void)to;
    return data[offsetof(struct header_layout, kind)] == WIRE_STATS_REPLY;
}

static void full_logs_count_before_a_new_leader_knows_their_sizes(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, two_are_small);
    (void)fill(w, 1000);
    w->net.lose = lose_sizes;
    world_restart(w, 0);
    while (world_wait_leader(w) != 0) {
        transfer_away(w);
    }
    assert_int_equal(fill(w, 10), 0);
    world_close(w);
}

static bool lose_acks_to_first(void *context,
                               struct nic_address from,
                               struct nic_address to,
                               const uint8_t *data)
{
    const struct world *w = context;
    (void)from;
    return data[offsetof(struct header_layout, kind)] == WIRE_ACK &&
           nic_address_equal(to, w->net.ports[0].nic.self);
}

static void new_leader_accepts_no_record_before_a_quorum_reports_its_space(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, two_are_small);
    if (world_wait_leader(w) == 0) {
        transfer_away(w);
    }
    (void)fill(w, 1000);
    check_in_step(w);
    const uint64_t end_offset = status_of(w, 0).log_end_offset;
    w->net.lose = lose_acks_to_first;
    w->net.context = w;
    world_begin_transfer(w, world_wait_leader(w), 1);
    world_run(w, 100);
    world_send_record(w, 0, 2000, 100);
    world_run(w, 10);
    w->net.lose = nullptr;
    check_in_step(w);
    assert_int_equal(world_leader(w), 0);
    assert_int_equal(status_of(w, 0).log_end_offset, end_offset);
    world_close(w);
}

static void leader_that_stops_before_any_report_of_space_hands_over(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    if (world_wait_leader(w) == 0) {
        transfer_away(w);
    }
    (void)fill(w, 1);
    check_in_step(w);
    w->net.lose = lose_acks_to_first;
    w->net.context = w;
    world_begin_transfer(w, world_wait_leader(w), 1);
    world_run(w, 100);
    assert_true(raft_is_leader(replica_raft(w->replica[0])));
    replica_stop(w->replica[0]);
    w->net.lose = nullptr;
    world_run(w, 1000);
    assert_in_range(world_leader(w), 1, WORLD_NODES - 1);
    world_close(w);
}

/* Node 2 gets no entries, and the node `apart` gets nothing. */
static bool keep_second_behind(void *context,
                               struct nic_address from,
                               struct nic_address to,
                               const uint8_t *data)
{
    const struct world *w = context;
    (void)from;
    bool is_entry = data[offsetof(struct header_layout, kind)] == WIRE_ENTRY;
    return (is_entry && nic_address_equal(to, w->net.ports[1].nic.self)) ||
           (w->apart < WORLD_NODES && nic_address_equal(to, w->net.ports[w->apart].nic.self));
}

static void records_wait_if_they_would_use_the_reserve_of_a_lagging_quorum(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, two_are_small);
    while (world_wait_leader(w) != 0) {
        transfer_away(w);
    }
    check_in_step(w);
    w->apart = WORLD_NODES;
    w->net.lose = keep_second_behind;
    w->net.context = w;
    for (uint32_t i = 0; i < STREAM_ENTRIES_MAX; i++) {
        world_send_record(w, 0, i, 100);
        world_run(w, 20);
    }
    (void)fill(w, 1000);
    w->apart = 2;
    world_run_by(w, (uint32_t)(w->config[0].election_max_ns / WORLD_MS) + 2, WORLD_MS);
    assert_int_equal(fill_until(w, 1, WIRE_BUSY), 0);
    isolate(w, 2);
    world_run_by(w, 2000, WORLD_MS);
    assert_int_equal(fill(w, 1), 0);
    world_close(w);
}

static void retention_larger_than_the_smallest_log_is_shortened(void **state)
{
    (void)state;
    struct geometry small = geometry_of(SMALL_DISK_BYTES);
    /* Larger than the small log by far, and by less than a segment. */
    const uint64_t retentions[] = {10ull << 20, geometry_retention_max(&small) + 5 * PAGE_BYTES,
                                   small.ring_bytes - LOG_RESERVE_BYTES - 2 * ENTRY_BYTES_MAX};
    for (uint32_t i = 0; i < sizeof retentions / sizeof retentions[0]; i++) {
        struct world *w = world_open_sizes(8192, retentions[i], one_is_small);
        assert_int_equal(fill(w, 400), 400);
        check_in_step(w);
        uint64_t start = status_of(w, 0).log_start_position;
        assert_true(start > 0);
        /* No more was trimmed than necessary: about two segments of the small log are free. */
        uint64_t kept = status_of(w, 0).log_durable_position - start;
        assert_true(kept <= small.ring_bytes);
        assert_true(kept + 2 * ENTRY_BYTES_MAX > geometry_retention_max(&small));
        world_close(w);
    }
}

static void hanging_disk_blocks_appends_no_longer_than_an_election(void **state)
{
    (void)state;
    struct geometry geometry = geometry_of(WORLD_DISK_BYTES);
    struct world *w = world_open(8192, geometry_retention_max(&geometry));
    assert_int_equal(fill(w, 200), 200); /* Little more than the retention fits. */
    uint32_t leader = world_wait_leader(w);
    uint32_t hanging = (leader + 1) % WORLD_NODES;
    uint64_t patience_ns = 3 * w->config[leader].election_max_ns;
    uint64_t accepted_ns = w->now_ns;
    w->disk[hanging].held = true;
    for (uint32_t accepted = 0; accepted < 60;) {
        uint32_t more = fill_until(w, 1, WIRE_BUSY);
        accepted += more;
        accepted_ns = more > 0 ? w->now_ns : accepted_ns;
        assert_true(w->now_ns - accepted_ns < patience_ns);
        world_run_by(w, 5, WORLD_MS);
    }
    w->disk[hanging].held = false;
    world_run_by(w, 1000, WORLD_MS);
    check_in_step(w); /* The node with that disk catches up. */
    assert_int_equal(world_leader(w), leader);
    world_close(w);
}

static void entries_that_a_member_lacks_are_kept_while_there_is_room(void **state)
{
    (void)state;
    struct geometry geometry = geometry_of(WORLD_DISK_BYTES);
    struct world *w = world_open(8192, SEGMENT_BYTES_MIN);
    isolate_second(w);
    uint64_t missed = status_of(w, 1).log_durable_position;
    while (status_of(w, 0).log_durable_position < geometry_retention_max(&geometry)) {
        assert_int_equal(fill(w, 1), 1);
        assert_true(status_of(w, 0).log_start_position <= missed);
    }
    isolate(w, WORLD_NODES);
    world_run_by(w, 1000, WORLD_MS);
    check_in_step(w);
    assert_true(status_of(w, 0).log_start_position > missed);
    /* A member that stays down does not block the others. */
    isolate_second(w);
    assert_int_equal(fill(w, 300), 300);
    world_close(w);
}

static void only_a_leader_reports_full_and_names_no_smallest_of_equal_logs(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, all_are_small);
    (void)fill(w, 1000);
    check_in_step(w);
    uint32_t leader = world_wait_leader(w);
    struct wire_status_reply reply = world_ask_status(w, leader);
    assert_true(reply.full);
    assert_int_equal(reply.smallest, 0);
    assert_false(world_ask_status(w, (leader + 1) % WORLD_NODES).full);
    world_close(w);
}

static void voter_with_a_small_log_and_a_hanging_disk_delays_no_record(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 10ull << 20, one_is_small);
    while (world_wait_leader(w) == 1) {
        transfer_away(w);
    }
    check_in_step(w); /* Now the leader knows the sizes of the logs. */
    (void)fill(w, 100);
    check_in_step(w);
    w->disk[1].held = true;
    assert_int_equal(fill(w, 400), 400);
    w->disk[1].held = false;
    check_in_step(w);
    assert_int_equal(fill(w, 400), 400);
    world_close(w);
}

/* This is the largest retention that a configuration allows. */
static void a_retention_is_kept_where_it_fits(void **state)
{
    (void)state;
    struct geometry geometry = geometry_of(WORLD_DISK_BYTES);
    uint64_t retention = geometry_retention_max(&geometry);
    struct world *w = world_open(8192, retention);
    for (uint32_t i = 0; i < 600; i++) {
        assert_int_equal(fill(w, 1), 1);
        struct replica_status status = status_of(w, world_wait_leader(w));
        uint64_t kept = status.log_durable_position - status.log_start_position;
        assert_true(status.log_start_position == 0 || kept + ENTRY_BYTES_MAX > retention);
    }
    assert_true(status_of(w, 0).log_start_position > 0);
    world_close(w);
}

/* The log has room for the retention even while a node is late to move its start. */
static void a_slow_voter_does_not_shorten_the_retention(void **state)
{
    (void)state;
    struct geometry small = geometry_of(SMALL_DISK_BYTES);
    const uint64_t retention = geometry_retention_max(&small);
    struct world *w = world_open_sizes(8192, retention, all_are_small);
    uint32_t leader = world_wait_leader(w);
    uint32_t slow = (leader + 1) % WORLD_NODES;
    for (uint32_t sequence = 0; sequence < 1500; sequence++) {
        world_send_record(w, leader, sequence, LARGE_RECORD);
        w->disk[slow].held = sequence % 16 != 0;
        for (uint32_t i = 0; i < 20; i++) {
            world_run(w, 1);
            struct replica_status status = status_of(w, leader);
            uint64_t kept = status.commit_position - status.log_start_position;
            assert_true(status.log_start_position == 0 || kept + ENTRY_BYTES_MAX > retention);
        }
    }
    assert_int_equal(world_leader(w), leader);
    assert_true(status_of(w, leader).log_start_position > retention);
    world_close(w);
}

static void a_full_log_has_room_for_elections(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    (void)fill(w, 1000);
    for (uint32_t i = 0; i < 30; i++) {
        transfer_away(w);
    }
    check_in_step(w);
    assert_int_equal(fill(w, 1), 0); /* The cluster still answers, and the log is still full. */
    world_close(w);
}

/* Restart until new leaders find no room for their no-op. */
static void use_up(struct world *w)
{
    uint64_t before = 0;
    for (uint32_t same = 0; same < 20;) {
        world_restart(w, 0);
        world_run_by(w, 1000, WORLD_MS);
        uint64_t used = status_of(w, 0).log_durable_position;
        same = used == before ? same + 1 : 0;
        before = used;
    }
}

static void use_up_and_trim(const uint64_t disk_bytes[WORLD_NODES])
{
    struct world *w = world_open_sizes(8192, 0, disk_bytes);
    (void)fill(w, 1000);
    uint64_t full = status_of(w, 0).log_durable_position;
    use_up(w);
    assert_int_equal(world_leader(w) < WORLD_NODES, 0); /* No leader accepts appends. */
    assert_true(status_of(w, 0).log_durable_position > full);
    world_restart(w, 4ull << 20);
    world_run_by(w, 2000, WORLD_MS);
    assert_int_equal(fill(w, 300), 300);
    check_in_step(w);
    assert_true(status_of(w, 0).log_start_position > 0);
    world_close(w);
}

static void any_number_of_elections_leaves_room_for_a_leader_that_trims(void **state)
{
    (void)state;
    use_up_and_trim(all_are_small);
    use_up_and_trim(two_are_small); /* The third log has room. */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(smallest_log_among_the_voters_decides_when_clients_get_full),
        cmocka_unit_test(full_logs_count_before_a_new_leader_knows_their_sizes),
        cmocka_unit_test(new_leader_accepts_no_record_before_a_quorum_reports_its_space),
        cmocka_unit_test(leader_that_stops_before_any_report_of_space_hands_over),
        cmocka_unit_test(records_wait_if_they_would_use_the_reserve_of_a_lagging_quorum),
        cmocka_unit_test(retention_larger_than_the_smallest_log_is_shortened),
        cmocka_unit_test(hanging_disk_blocks_appends_no_longer_than_an_election),
        cmocka_unit_test(entries_that_a_member_lacks_are_kept_while_there_is_room),
        cmocka_unit_test(only_a_leader_reports_full_and_names_no_smallest_of_equal_logs),
        cmocka_unit_test(voter_with_a_small_log_and_a_hanging_disk_delays_no_record),
        cmocka_unit_test(a_retention_is_kept_where_it_fits),
        cmocka_unit_test(a_slow_voter_does_not_shorten_the_retention),
        cmocka_unit_test(a_full_log_has_room_for_elections),
        cmocka_unit_test(any_number_of_elections_leaves_room_for_a_leader_that_trims),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

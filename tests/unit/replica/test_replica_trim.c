/* test_replica_trim.c: an operator trims a log that has no retention. */
#include "engine/wire/layout.h"
#include "tests/support/log_space.h"

static const uint64_t small_disks[WORLD_NODES] = {SMALL_DISK_BYTES, SMALL_DISK_BYTES,
                                                  SMALL_DISK_BYTES};

/* Send a request about positions to the leader, also to one that accepts no proposals. */
static struct wire_position_reply ask_position(struct world *w, struct wire_position request)
{
    struct wire_frame frame = {.header = {.kind = WIRE_POSITION, .token = 1}, .position = request};
    w->position_reply.outcome = WIRE_POSITION_IN_PROGRESS;
    for (uint32_t i = 0; i < 150 && w->position_reply.outcome == WIRE_POSITION_IN_PROGRESS; i++) {
        if (status_of(w, i % WORLD_NODES).role == RAFT_LEADER) {
            world_ask(w, i % WORLD_NODES, &frame);
        }
        world_run_by(w, 10, WORLD_MS);
    }
    assert_int_equal(w->position_reply.outcome, WIRE_POSITION_DONE);
    return w->position_reply;
}

static void store_position(struct world *w)
{
    (void)ask_position(w,
                       (struct wire_position){.action = WIRE_POSITION_SET, .reader = {0, {'a'}}});
}

static uint32_t count_positions(struct world *w)
{
    return ask_position(w, (struct wire_position){WIRE_POSITION_LIST}).count;
}

static void trim_removes_whole_segments_below_the_offset_on_all_nodes(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, small_disks);
    assert_int_equal(fill(w, 30), 30);
    assert_int_equal(trim_before(w, 31), WIRE_TRIM_BEYOND_END);
    for (uint64_t before = 0; before <= 30; before++) {
        assert_int_equal(trim_before(w, before), WIRE_TRIM_DONE);
        uint64_t start = w->trim_reply.start_offset;
        assert_in_range(before, start, start + SEGMENT_BYTES_MIN / LARGE_RECORD);
        for (uint32_t i = 0; i < WORLD_NODES; i++) {
            assert_int_equal(status_of(w, i).log_start_offset, start);
        }
    }
    uint64_t committed = world_commit_index(w, 0);
    assert_int_equal(trim_before(w, 5), WIRE_TRIM_DONE);
    assert_int_equal(world_commit_index(w, 0), committed);
    world_close(w);
}

/* The follower reports the space of a full log until it has followed the trim. Its disk hangs. */
static void follower_that_returns_after_a_trim_does_not_make_the_log_full(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, small_disks);
    uint32_t count = fill(w, 1000);
    isolate_second(w);
    assert_int_equal(trim_before(w, count), WIRE_TRIM_DONE);
    world_run_by(w, 3000, WORLD_MS);
    w->disk[1].held = true;
    isolate(w, WORLD_NODES);
    world_run_by(w, 50, WORLD_MS);
    assert_int_equal(fill(w, count / 2), count / 2);
    w->disk[1].held = false;
    check_in_step(w);
    world_close(w);
}

/* L2 */
static void trim_frees_a_full_log_that_has_no_room_for_another_leader(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, small_disks);
    open_names(w, 200);
    store_position(w);
    uint32_t count = fill(w, 1000);
    for (uint32_t i = 0; world_leader(w) < WORLD_NODES; i++) {
        assert_true(i < 1000);
        world_begin_transfer(w, world_leader(w), RAFT_NO_NODE);
        world_run_by(w, 50, WORLD_MS);
    }
    assert_int_equal(count_positions(w), 1);
    assert_int_equal(trim_before(w, count), WIRE_TRIM_DONE);
    assert_true(fill_until(w, 1000, WIRE_BUSY) > count / 2);
    world_run_by(w, 3000, WORLD_MS);
    assert_int_equal(fill(w, 1), 0); /* No further trim is expected. */
    world_close(w);
}

static void trim_to_the_end_finishes_and_keeps_all_sessions(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    open_names(w, 2000);
    assert_int_equal(trim_before(w, 0), WIRE_TRIM_DONE);
    assert_true(status_of(w, 0).log_start_position > 0);
    world_restart(w, 0);
    check_in_step(w);
    struct replica_sessions sessions;
    replica_sessions(w->replica[0], &sessions);
    assert_int_equal(sessions.count, 2000);
    world_close(w);
}

static void follower_with_larger_segments_trims_to_its_own_boundary(void **state)
{
    (void)state;
    static const uint64_t segments[WORLD_NODES] = {0, 1u << 20, 0};
    struct world *w = world_open_segments(0, small_disks, segments);
    while (world_wait_leader(w) == 1) {
        transfer_away(w);
    }
    assert_int_equal(fill(w, 30), 30);
    assert_int_equal(trim_before(w, 28), WIRE_TRIM_DONE);
    assert_in_range(status_of(w, 1).log_start_offset, 1, status_of(w, 0).log_start_offset - 1);
    world_close(w);
}

static void trim_commits_with_a_follower_whose_smaller_log_is_full(void **state)
{
    (void)state;
    static const uint64_t disks[WORLD_NODES] = {WORLD_DISK_BYTES, SMALL_DISK_BYTES,
                                                WORLD_DISK_BYTES};
    struct world *w = world_open_sizes(8192, 0, disks);
    isolate_second(w);
    store_position(w);
    uint32_t count = fill(w, 1000);
    isolate(w, world_wait_leader(w));
    world_run_by(w, 2000, WORLD_MS);
    assert_int_equal(count_positions(w), 1);
    assert_int_equal(trim_before(w, count - 5), WIRE_TRIM_DONE);
    assert_int_equal(fill(w, 10), 10);
    assert_true(status_of(w, 1).log_start_offset <= count - 5);
    world_close(w);
}

/* The no-ops of the large logs fill the small one to its last page. Then that node leads. */
static struct world *open_with_a_filled_leader(void)
{
    static const uint64_t disks[WORLD_NODES] = {WORLD_DISK_BYTES, SMALL_DISK_BYTES,
                                                WORLD_DISK_BYTES};
    struct world *w = world_open_sizes(8192, 0, disks);
    uint64_t ring_bytes = geometry_of(SMALL_DISK_BYTES).ring_bytes;
    open_names(w, 200);
    (void)fill(w, 1000);
    for (uint32_t i = 0; status_of(w, 1).log_durable_position < ring_bytes; i++) {
        assert_true(i < 1000);
        uint32_t leader = world_wait_leader(w);
        world_begin_transfer(w, leader, leader == 0 ? 3 : 1);
        world_run_by(w, 50, WORLD_MS);
    }
    world_begin_transfer(w, world_wait_leader(w), 2);
    world_run_by(w, 50, WORLD_MS);
    assert_int_equal(status_of(w, 1).role, RAFT_LEADER);
    assert_int_equal(status_of(w, 1).log_start_position, 0);
    return w;
}

/* With the short trim the leader discards everything that it is asked to trim. */
static void leader_that_filled_its_log_as_a_follower_trims(void **state)
{
    (void)state;
    for (uint64_t before = 6; before <= 40; before += 34) {
        struct world *w = open_with_a_filled_leader();
        assert_int_equal(trim_before(w, before), WIRE_TRIM_DONE);
        assert_true(status_of(w, 1).log_start_offset <= before);
        check_in_step(w);
        assert_int_equal(status_of(w, 0).log_start_position, status_of(w, 1).log_start_position);
        assert_int_equal(trim_before(w, 40), WIRE_TRIM_DONE);
        assert_int_equal(fill(w, 10), 10);
        world_restart(w, 0);
        while (world_wait_leader(w) != 1) {
            transfer_away(w);
        }
        check_in_step(w);
        struct replica_sessions sessions;
        replica_sessions(w->replica[1], &sessions);
        assert_int_equal(sessions.count, 200);
        world_close(w);
    }
}

static void trim_below_one_that_has_just_committed_reports_the_new_start(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, small_disks);
    assert_int_equal(fill(w, 30), 30);
    uint32_t leader = world_wait_leader(w);
    uint64_t commit_index = status_of(w, leader).commit_index;
    struct wire_frame frame = {.header = {.kind = WIRE_TRIM, .token = 1}, .trim = {20}};
    world_ask(w, leader, &frame);
    while (status_of(w, leader).commit_index == commit_index) {
        world_run(w, 1);
    }
    assert_int_equal(status_of(w, leader).log_start_offset, 0);
    frame.trim.before = 10;
    world_ask(w, leader, &frame);
    world_run(w, 10);
    assert_int_equal(w->trim_reply.outcome, WIRE_TRIM_IN_PROGRESS);
    assert_int_equal(trim_before(w, 10), WIRE_TRIM_DONE);
    assert_in_range(w->trim_reply.start_offset, 11, 20);
    world_close(w);
}

/* The nodes get each other's reports, but cannot elect a leader. */
static bool
lose_votes(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)context;
    (void)from;
    (void)to;
    return data[offsetof(struct header_layout, kind)] == WIRE_PRE_VOTE;
}

/* It may be the last node that has all sessions, and so the last one that can lead. */
static void voter_with_a_full_log_discards_nothing_while_no_node_leads(void **state)
{
    (void)state;
    const uint64_t disks[WORLD_NODES] = {WORLD_DISK_BYTES, SMALL_DISK_BYTES, WORLD_DISK_BYTES};
    struct world *w = world_open_sizes(8192, 0, disks);
    isolate_second(w);
    uint32_t count = fill(w, 1000);
    isolate(w, WORLD_NODES);
    world_run_by(w, 3000, WORLD_MS); /* Node 2 fills its log. */
    isolate_second(w);
    assert_int_equal(trim_before(w, count), WIRE_TRIM_DONE);
    w->net.lose = lose_votes;
    world_restart(w, 0);
    world_run_by(w, 1000, WORLD_MS);
    assert_true(status_of(w, 0).log_start_position > 0);
    assert_int_equal(status_of(w, 1).log_start_position, 0);
    w->net.lose = nullptr;
    world_run_by(w, 3000, WORLD_MS);
    check_in_step(w);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(trim_removes_whole_segments_below_the_offset_on_all_nodes),
        cmocka_unit_test(trim_below_one_that_has_just_committed_reports_the_new_start),
        cmocka_unit_test(follower_that_returns_after_a_trim_does_not_make_the_log_full),
        cmocka_unit_test(trim_frees_a_full_log_that_has_no_room_for_another_leader),
        cmocka_unit_test(trim_to_the_end_finishes_and_keeps_all_sessions),
        cmocka_unit_test(follower_with_larger_segments_trims_to_its_own_boundary),
        cmocka_unit_test(trim_commits_with_a_follower_whose_smaller_log_is_full),
        cmocka_unit_test(leader_that_filled_its_log_as_a_follower_trims),
        cmocka_unit_test(voter_with_a_full_log_discards_nothing_while_no_node_leads),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

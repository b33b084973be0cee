/* test_replica_full_log.c: a full log accepts what frees it, whatever has used its reserve. */
#include "engine/base/time/units.h"
#include "engine/replica/space/space.h"
#include "engine/wire/layout.h"
#include "tests/support/log_space.h"

static const uint64_t small_disks[WORLD_NODES] = {SMALL_DISK_BYTES, SMALL_DISK_BYTES,
                                                  SMALL_DISK_BYTES};

constexpr uint32_t BUSY_READER = 0; /* It stores its position as often as the log allows. */

static struct world *open_with_age(uint64_t age_ns)
{
    struct world *w = world_open_sizes(8192, 0, small_disks);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        w->retention_age_ns[i] = age_ns;
    }
    world_restart(w, 0);
    return w;
}

static enum wire_position_outcome
change(struct world *w, enum wire_position_action action, uint32_t reader, uint64_t offset)
{
    return change_position(w, action, (struct reader_position){offset, {(uint8_t)('0' + reader)}});
}

/* Store readers at offset 0, and fill the log. Returns its end. */
static uint64_t fill_before_readers(struct world *w, uint32_t reader_count)
{
    (void)world_wait_leader(w);
    for (uint32_t reader = 0; reader < reader_count; reader++) {
        assert_int_equal(change(w, WIRE_POSITION_SET, reader, 0), WIRE_POSITION_DONE);
    }
    return fill(w, 1000);
}

/* The reader leaves the first segment, and also tries to return to it. */
static void use_room_for_positions(struct world *w, uint64_t end)
{
    enum wire_position_outcome outcome = WIRE_POSITION_DONE;
    for (uint32_t i = 0; outcome == WIRE_POSITION_DONE; i++) {
        assert_true(i < 200);
        outcome = i % 2 == 0 ? change(w, WIRE_POSITION_SET, BUSY_READER, end)
                             : change(w, WIRE_POSITION_REWIND, BUSY_READER, 0);
    }
    assert_int_equal(outcome, WIRE_POSITION_FULL);
}

static bool
lose_entries(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)context, (void)from, (void)to;
    return data[offsetof(struct header_layout, kind)] == WIRE_ENTRY;
}

static bool
lose_all(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)context, (void)from, (void)to, (void)data;
    return true;
}

/* No heartbeat in flight brings a node the commit index that it had. */
static void restart_without_frames(struct world *w)
{
    w->net.lose = lose_all;
    world_run(w, 3);
    world_restart(w, 0);
    w->net.lose = nullptr;
}

static void trim_and_append(struct world *w, uint64_t before)
{
    struct wire_frame frame = {.header = {.kind = WIRE_TRIM, .token = 1}, .trim = {before}};
    w->trim_reply.outcome = WIRE_TRIM_IN_PROGRESS;
    for (uint32_t i = 0; i < 1000 && w->trim_reply.outcome == WIRE_TRIM_IN_PROGRESS; i++) {
        ask_leader(w, &frame);
    }
    assert_int_equal(w->trim_reply.outcome, WIRE_TRIM_DONE);
    assert_int_equal(fill(w, 10), 10);
}

static void advance_readers(struct world *w, uint32_t reader_count, uint64_t end)
{
    for (uint32_t reader = 0; reader < reader_count; reader++) {
        assert_int_equal(change(w, WIRE_POSITION_SET, reader, end), WIRE_POSITION_DONE);
    }
}

/* Every other reader is forgotten. */
static void release_readers(struct world *w, uint32_t reader_count, uint64_t end)
{
    for (uint32_t reader = 0; reader < reader_count; reader++) {
        enum wire_position_outcome outcome = reader % 2 == 0
                                                 ? change(w, WIRE_POSITION_SET, reader, end)
                                                 : change(w, WIRE_POSITION_REMOVE, reader, 0);
        assert_int_equal(outcome, WIRE_POSITION_DONE);
    }
}

static void each_reader_can_leave_the_first_segment_after_a_busy_reader(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, small_disks);
    uint64_t end = fill_before_readers(w, READERS_MAX);
    use_room_for_positions(w, end);
    assert_int_equal(change(w, WIRE_POSITION_SET, 2, 1), WIRE_POSITION_FULL);
    release_readers(w, READERS_MAX, end);
    trim_and_append(w, end);
    world_close(w);
}

static void each_reader_can_leave_it_after_any_number_of_elections(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, small_disks);
    open_names(w, 200);
    uint64_t end = fill_before_readers(w, READERS_MAX);
    use_room_for_positions(w, end);
    use_room_for_elections(w);
    release_readers(w, READERS_MAX, end);
    trim_and_append(w, end);
    world_close(w);
}

/* A restart forgets every commit that no entry carries. */
static void full_log_serves_a_new_archiver_after_any_number_of_restarts(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, small_disks);
    open_names(w, 3);
    const struct reader_position archiver = {fill(w, 1000), "archive"};
    for (uint32_t i = 0; i == 0 || world_leader(w) < WORLD_NODES; i++) {
        assert_true(i < 100);
        restart_without_frames(w);
        world_run_by(w, 150, 5 * WORLD_MS);
    }
    check_serves_reads(w, archiver.offset);
    const struct reader_position steps[] = {archiver, reader_mark(&archiver, MARK_HOLD)};
    for (uint32_t i = 0; i < 8; i++) {
        assert_int_equal(change_position(w, WIRE_POSITION_SET, steps[i % 2]), WIRE_POSITION_DONE);
        restart_without_frames(w);
        check_serves_reads(w, archiver.offset);
    }
    trim_and_append(w, archiver.offset);
    world_close(w);
}

/* Its records may be committed, but it cannot find out without the others. */
static void leader_that_cannot_commit_its_records_serves_no_read(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, small_disks);
    assert_int_equal(fill(w, 3), 3);
    restart_without_frames(w);
    w->net.lose = lose_entries;
    struct wire_frame read = {.header = {.kind = WIRE_READ, .token = 1}, .read.linearizable = true};
    for (uint32_t i = 0; i < 500; i++) {
        ask_leader(w, &read);
        assert_true(w->read_replies == 0 || w->read_reply.status != WIRE_OK);
    }
    assert_true(w->read_replies > 0);
    world_close(w);
}

static void leader_without_room_for_its_term_refuses_other_positions(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, small_disks);
    (void)fill_before_readers(w, 1);
    use_room_for_elections(w);
    assert_int_equal(change(w, WIRE_POSITION_SET, BUSY_READER, 1), WIRE_POSITION_FULL);
    assert_int_equal(change(w, WIRE_POSITION_SET, BUSY_READER, 0), WIRE_POSITION_DONE);
    world_close(w);
}

static void each_reader_can_leave_it_in_a_log_with_an_age(void **state)
{
    (void)state;
    struct world *w = open_with_age(3600 * NS_PER_SEC);
    uint64_t end = fill_before_readers(w, READERS_MAX);
    use_room_for_positions(w, end);
    use_room_for_elections(w);
    release_readers(w, READERS_MAX, end);
    trim_and_append(w, end);
    world_close(w);
}

/* The last reader may need a linearizable read before it can go on. */
static void pages_that_readers_have_used_keep_no_leader_from_its_term(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, small_disks);
    uint64_t end = fill_before_readers(w, READERS_MAX);
    use_room_for_positions(w, end);
    advance_readers(w, READERS_MAX - 1, end);
    for (uint32_t i = 0; i < 2; i++) {
        transfer_away(w);
    }
    use_room_for_elections(w);
    check_serves_reads(w, end);
    assert_int_equal(change(w, WIRE_POSITION_SET, READERS_MAX - 1, end), WIRE_POSITION_DONE);
    trim_and_append(w, end);
    world_close(w);
}

/* Otherwise a change of leader would set the clock back to the last release. */
static void pages_that_readers_have_used_do_not_stop_the_retention_clock(void **state)
{
    (void)state;
    struct world *w = open_with_age(40 * NS_PER_SEC);
    uint64_t end = fill_before_readers(w, READERS_MAX);
    use_room_for_positions(w, end);
    advance_readers(w, READERS_MAX, end);
    uint32_t leader = world_wait_leader(w);
    uint64_t position = status_of(w, leader).log_durable_position;
    world_run_by(w, 1200, 5 * WORLD_MS);
    assert_int_equal(status_of(w, leader).log_durable_position, position + PAGE_BYTES);
    world_close(w);
}

/* Elections use the room of a quorum, so they can fill a smaller log beyond its readers' pages. */
static void leader_with_the_smallest_log_leaves_a_release_to_another_one(void **state)
{
    (void)state;
    static const uint64_t disks[WORLD_NODES] = {SMALL_DISK_BYTES, SMALL_DISK_BYTES + (1u << 20),
                                                SMALL_DISK_BYTES + (1u << 20)};
    const uint64_t ring_bytes = geometry_of(SMALL_DISK_BYTES).ring_bytes;
    struct world *w = world_open_sizes(8192, 0, disks);
    uint64_t end = fill_before_readers(w, 2);
    while (status_of(w, 0).log_durable_position + 4ull * PAGE_BYTES < ring_bytes) {
        uint32_t leader = world_wait_leader(w);
        world_begin_transfer(w, leader, leader == 1 ? 3 : 2);
        world_run_by(w, 10, WORLD_MS);
    }
    world_begin_transfer(w, world_wait_leader(w), 1);
    world_run_by(w, 500, WORLD_MS);
    assert_int_equal(status_of(w, 0).role, RAFT_LEADER);
    assert_int_equal(change(w, WIRE_POSITION_SET, 1, 1), WIRE_POSITION_FULL);
    assert_int_equal(status_of(w, 0).role, RAFT_LEADER);
    release_readers(w, 2, end);
    trim_and_append(w, end);
    world_run_by(w, 300, 5 * WORLD_MS);
    check_in_step(w);
    assert_int_equal(replica_fitness(w->replica[0]), FITNESS_FIT);
    world_close(w);
}

/* A trim within that segment would free nothing on node 2. */
static void reader_must_leave_the_largest_first_segment_of_any_member(void **state)
{
    (void)state;
    static const uint64_t segments[WORLD_NODES] = {0, 1u << 20, 0};
    struct world *w = world_open_segments(0, small_disks, segments);
    while (world_wait_leader(w) == 1) {
        transfer_away(w);
    }
    uint64_t end = fill_before_readers(w, 2);
    use_room_for_positions(w, end);
    assert_int_equal(change(w, WIRE_POSITION_SET, 1, 10), WIRE_POSITION_FULL);
    assert_int_equal(change(w, WIRE_POSITION_SET, 1, 20), WIRE_POSITION_DONE);
    world_close(w);
}

/* Node 1 trims one of its small segments, which frees nothing on the others. Node 2 then leads with
 * a larger log, and must leave node 3 its reserve. */
static void trim_by_smaller_segments_gives_a_voter_no_room_that_it_lacks(void **state)
{
    (void)state;
    static const uint64_t disks[WORLD_NODES] = {WORLD_DISK_BYTES, WORLD_DISK_BYTES,
                                                SMALL_DISK_BYTES};
    static const uint64_t segments[WORLD_NODES] = {0, 1u << 20, 1u << 20};
    struct world *w = world_open_segments(0, disks, segments);
    world_begin_transfer(w, world_wait_leader(w), 1);
    world_run_by(w, 100, WORLD_MS);
    assert_int_equal(fill(w, 15), 15);
    trim_and_append(w, 14);
    assert_int_equal(status_of(w, 2).log_start_offset, 0);
    world_begin_transfer(w, 0, 2);
    world_run_by(w, 100, WORLD_MS);
    assert_int_equal(world_leader(w), 1);

    (void)fill(w, 1000);
    const uint64_t end_position = status_of(w, 1).log_durable_position;
    assert_true(end_position + LOG_RESERVE_BYTES <= replica_own_space(w->replica[2]));
    world_close(w);
}

static void busy_reader_can_be_forgotten(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, small_disks);
    uint64_t end = fill_before_readers(w, 2);
    use_room_for_positions(w, end);
    assert_int_equal(change(w, WIRE_POSITION_SET, BUSY_READER, end), WIRE_POSITION_DONE);
    assert_int_equal(change(w, WIRE_POSITION_REMOVE, BUSY_READER, 0), WIRE_POSITION_DONE);
    world_close(w);
}

static void new_retention_frees_a_log_without_any_reserve(void **state)
{
    (void)state;
    for (uint32_t is_age = 0; is_age < 2; is_age++) {
        struct world *w = world_open_sizes(8192, 0, small_disks);
        use_room_for_positions(w, fill_before_readers(w, READERS_MAX));
        use_room_for_elections(w);
        for (uint32_t i = 0; i < WORLD_NODES; i++) {
            w->retention_age_ns[i] = is_age ? 2 * NS_PER_SEC : 0;
        }
        world_restart(w, is_age ? 0 : 1u << 20);
        world_run_by(w, 1000, 5 * WORLD_MS);
        assert_int_equal(fill(w, 10), 10);
        world_close(w);
    }
}

/* Their pages lie within the reserve that every log has. */
static void sixteen_readers_take_no_room_from_records(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, 0, small_disks);
    (void)fill_before_readers(w, 16);
    uint64_t free_bytes = geometry_of(SMALL_DISK_BYTES).ring_bytes -
                          status_of(w, world_wait_leader(w)).log_durable_position;
    assert_true(free_bytes < LOG_RESERVE_BYTES + ENTRY_BYTES_MAX);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_reader_can_leave_the_first_segment_after_a_busy_reader),
        cmocka_unit_test(each_reader_can_leave_it_after_any_number_of_elections),
        cmocka_unit_test(full_log_serves_a_new_archiver_after_any_number_of_restarts),
        cmocka_unit_test(leader_that_cannot_commit_its_records_serves_no_read),
        cmocka_unit_test(leader_without_room_for_its_term_refuses_other_positions),
        cmocka_unit_test(each_reader_can_leave_it_in_a_log_with_an_age),
        cmocka_unit_test(pages_that_readers_have_used_keep_no_leader_from_its_term),
        cmocka_unit_test(pages_that_readers_have_used_do_not_stop_the_retention_clock),
        cmocka_unit_test(leader_with_the_smallest_log_leaves_a_release_to_another_one),
        cmocka_unit_test(reader_must_leave_the_largest_first_segment_of_any_member),
        cmocka_unit_test(trim_by_smaller_segments_gives_a_voter_no_room_that_it_lacks),
        cmocka_unit_test(busy_reader_can_be_forgotten),
        cmocka_unit_test(new_retention_frees_a_log_without_any_reserve),
        cmocka_unit_test(sixteen_readers_take_no_room_from_records),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

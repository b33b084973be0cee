/* test_replica_hold.c: no retention passes a marked position, and no hold lasts for ever. */
#include "engine/base/time/units.h"
#include "engine/replica/space/space.h"
#include "tests/support/log_space.h"

constexpr uint64_t SHORT = 1ull << 20;
constexpr uint64_t AGE_NS = 2 * NS_PER_SEC;

static const uint64_t small_disks[WORLD_NODES] = {SMALL_DISK_BYTES, SMALL_DISK_BYTES,
                                                  SMALL_DISK_BYTES};

static struct reader_position archiver_at(uint64_t offset)
{
    struct reader_position archiver = {.offset = offset};
    memset(archiver.name, 'a', READER_NAME_MAX);
    return archiver;
}

static void pass(struct world *w, uint64_t duration_ns)
{
    world_run_by(w, (uint32_t)(duration_ns / (5ull * WORLD_MS)), 5ull * WORLD_MS);
}

static void store(struct world *w, uint64_t offset)
{
    assert_int_equal(change_position(w, WIRE_POSITION_SET, archiver_at(offset)),
                     WIRE_POSITION_DONE);
    world_run_by(w, 100, WORLD_MS);
}

static void mark(struct world *w, uint64_t offset)
{
    const struct reader_position archiver = archiver_at(offset);
    store(w, offset);
    assert_int_equal(change_position(w, WIRE_POSITION_SET, reader_mark(&archiver, MARK_HOLD)),
                     WIRE_POSITION_DONE);
}

static struct world *open_held(uint64_t retention_bytes, uint64_t age_ns)
{
    struct world *w = world_open_sizes(8192, 0, small_disks);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        w->retention_age_ns[i] = age_ns;
    }
    world_restart(w, retention_bytes);
    mark(w, 0);
    return w;
}

static uint64_t start_offset(struct world *w)
{
    return status_of(w, world_wait_leader(w)).log_start_offset;
}

static uint64_t fact(struct world *w, enum report_item item)
{
    return report_number_or(world_ask_report(w, world_wait_leader(w)), item, 0);
}

static void retention_uses_the_free_room_and_then_waits_for_the_archiver(void **state)
{
    (void)state;
    struct world *w = open_held(SHORT, 0);
    const uint64_t end = fill_until(w, 1000, WIRE_BUSY);
    assert_true(end * LARGE_RECORD > 3 * SHORT);
    assert_int_equal(w->position_reply.count, 1); /* The refusal names the archiver. */
    assert_int_equal(start_offset(w), 0);

    store(w, 20);
    assert_in_range(start_offset(w), 15, 20);
    assert_in_range(fill_until(w, 1000, WIRE_BUSY), 10, 20);
    world_close(w);
}

/* The leader times that wait at its heartbeats, so the position comes at three moments between two.
 */
static void report_of_a_wait_ends_as_soon_as_the_position_is_stored(void **state)
{
    (void)state;
    for (uint32_t delay_ms = 100; delay_ms < 115; delay_ms += 5) {
        struct world *w = open_held(SHORT, 0);
        const struct reader_position end = archiver_at(fill_until(w, 1000, WIRE_BUSY));
        world_run_by(w, delay_ms, WORLD_MS);
        assert_true(fact(w, REPORT_hold_waited_ns) > 0);
        assert_int_equal(change_position(w, WIRE_POSITION_SET, end), WIRE_POSITION_DONE);
        assert_int_equal(fact(w, REPORT_hold_waited_ns), 0);
        world_close(w);
    }
}

static void only_a_stalled_archiver_causes_full(void **state)
{
    (void)state;
    struct world *w = open_held(SHORT, 0);
    const uint64_t end = fill_until(w, 1000, WIRE_BUSY);
    for (uint64_t offset = 1; offset < 3; offset++) {
        pass(w, HOLD_STALL_NS / 4 * 3);
        assert_int_equal(fill_until(w, 1, WIRE_BUSY), 0);
        store(w, offset);
    }
    pass(w, HOLD_STALL_NS);
    assert_int_equal(fill(w, 1), 0);
    assert_true(fact(w, REPORT_hold_waited_ns) >= HOLD_STALL_NS);
    assert_int_equal(fact(w, REPORT_hold_overdue), 0);
    transfer_away(w);
    world_run_by(w, 100, WORLD_MS);
    assert_int_equal(fill_until(w, 1, WIRE_BUSY), 0);

    store(w, end);
    assert_int_equal(fact(w, REPORT_hold_waited_ns), 0);
    assert_int_equal(fill(w, 10), 10);
    world_close(w);
}

/* Raise the epoch of the session s0, as the holder of a lock does. A record follows at once. */
static enum wire_status renew_beside_a_writer(struct world *w, uint32_t epoch)
{
    const uint32_t leader = world_wait_leader(w);
    struct wire_frame open = {.header = {.kind = WIRE_OPEN, .token = 1, .from_store = 600 + epoch},
                              .open = {.epoch = epoch, .name_bytes = 2, .name = "s0"}};
    w->open_replies = w->answer_count = 0;
    world_ask(w, leader, &open);
    world_send_record(w, leader, 0, 8);
    world_run_by(w, 20, WORLD_MS);
    assert_int_equal(w->answer_count, 1);
    assert_int_equal(w->answers[0].status, WIRE_BUSY);
    assert_int_equal(w->open_replies, 1);
    return w->open_reply.status;
}

static void locks_are_renewed_while_writers_wait_for_the_archiver(void **state)
{
    (void)state;
    for (uint32_t is_age = 0; is_age < 2; is_age++) {
        struct world *w = open_held(is_age ? 0 : SHORT, is_age ? AGE_NS : 0);
        open_names(w, 1);
        assert_int_equal(fill(w, 30), 30);
        pass(w, is_age ? 2 * AGE_NS : 0);
        uint32_t epoch = 1;
        for (uint64_t offset = 10; offset <= 20; offset += 10) {
            (void)fill_until(w, 1000, WIRE_BUSY);
            const uint32_t first = epoch;
            while (renew_beside_a_writer(w, epoch) == WIRE_OK) {
                epoch++;
            }
            assert_in_range(epoch - first, 16, 100);
            store(w, offset);
            assert_in_range(start_offset(w), offset - 5, offset);
        }
        world_close(w);
    }
}

static void age_waits_for_the_archiver_and_reports_twice_the_age(void **state)
{
    (void)state;
    struct world *w = open_held(0, AGE_NS);
    assert_int_equal(fill(w, 30), 30);
    pass(w, AGE_NS / 2 * 3);
    assert_true(fact(w, REPORT_hold_waited_ns) > 0);
    assert_int_equal(fact(w, REPORT_hold_overdue), 0);
    pass(w, AGE_NS);
    assert_int_equal(fact(w, REPORT_hold_overdue), 1);
    const uint64_t end = 30 + fill_until(w, 1000, WIRE_BUSY);
    assert_int_equal(start_offset(w), 0);

    store(w, 10);
    assert_in_range(start_offset(w), 5, 10);
    store(w, end);
    assert_int_equal(fill(w, 10), 10);
    world_close(w);
}

static void held_log_serves_the_archiver_after_small_steps_and_any_elections(void **state)
{
    (void)state;
    for (uint32_t is_age = 0; is_age < 2; is_age++) {
        const uint64_t retention_bytes = is_age ? 0 : SHORT;
        struct world *w = open_held(retention_bytes, is_age ? AGE_NS : 0);
        assert_int_equal(fill(w, 5), 5);
        open_names(w, 200);
        const uint64_t end = 5 + fill_until(w, 1000, is_age ? WIRE_FULL : WIRE_BUSY);
        pass(w, AGE_NS);
        for (uint32_t i = 0; change_position(w, i % 2 ? WIRE_POSITION_REWIND : WIRE_POSITION_SET,
                                             archiver_at(1 - i % 2)) == WIRE_POSITION_DONE;
             i++) {
            assert_true(i < 200);
        }
        use_room_for_elections(w);
        world_restart(w, retention_bytes);
        check_serves_reads(w, end);
        for (uint64_t offset = 6; offset < 30; offset += 6) {
            store(w, offset);
            assert_in_range(start_offset(w), offset - 5, offset);
        }
        assert_int_equal(fill(w, 10), 10);
        world_close(w);
    }
}

static void forgetting_the_archiver_or_its_mark_frees_a_log_without_reserve(void **state)
{
    (void)state;
    const struct reader_position archiver = archiver_at(0);
    struct reader_position forgotten[] = {archiver, reader_mark(&archiver, MARK_HOLD)};
    for (uint32_t i = 0; i < 2; i++) {
        struct world *w = open_held(SHORT, 0);
        (void)fill_until(w, 1000, WIRE_BUSY);
        use_room_for_elections(w);
        forgotten[i].offset = 0;
        assert_int_equal(change_position(w, WIRE_POSITION_REMOVE, forgotten[i]),
                         WIRE_POSITION_DONE);
        store(w, 0); /* An ordinary reader of that name holds nothing. */
        assert_int_equal(w->position_reply.count, 1);
        assert_int_equal(fill(w, 150), 150);
        world_close(w);
    }
}

static void mark_needs_its_position_and_holds_no_other_one(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, SHORT, small_disks);
    struct reader_position other = archiver_at(0);
    other.name[READER_NAME_MAX - 1]++;
    assert_int_equal(change_position(w, WIRE_POSITION_SET, other), WIRE_POSITION_DONE);
    const struct reader_position archiver = archiver_at(10);
    assert_int_equal(change_position(w, WIRE_POSITION_SET, reader_mark(&archiver, MARK_HOLD)),
                     WIRE_POSITION_BEYOND_END);
    assert_int_equal(fill(w, 10), 10);
    mark(w, 10);
    assert_int_equal(fill(w, 40), 40);
    assert_in_range(start_offset(w), 5, 10);
    world_close(w);
}

/* The leader restates the sessions first, and keeps its goal meanwhile. */
static void mark_stops_a_trim_that_the_leader_has_chosen(void **state)
{
    (void)state;
    struct world *w = world_open_sizes(8192, SHORT, small_disks);
    open_names(w, 200);
    store(w, 0);
    const uint32_t leader = world_wait_leader(w);
    replica_hold_trim(w->replica[leader], 0);
    assert_int_equal(fill(w, 30), 30);
    replica_hold_trim(w->replica[leader], UINT64_MAX);
    const uint64_t index = status_of(w, leader).last_index;
    while (status_of(w, leader).last_index == index) {
        world_run(w, 1);
    }
    const struct reader_position archiver = archiver_at(0);
    struct wire_frame frame = {
        .header = {.kind = WIRE_POSITION, .token = 1},
        .position = {WIRE_POSITION_SET, .reader = reader_mark(&archiver, MARK_HOLD)}};
    world_ask(w, leader, &frame);
    check_in_step(w);
    assert_int_equal(start_offset(w), 0);
    world_close(w);
}

static void smallest_log_decides_and_discards_no_held_record(void **state)
{
    (void)state;
    static const uint64_t disks[WORLD_NODES] = {WORLD_DISK_BYTES, SMALL_DISK_BYTES,
                                                WORLD_DISK_BYTES};
    struct world *w = world_open_sizes(8192, SHORT, disks);
    mark(w, 0);
    isolate_second(w);
    const uint64_t end = fill(w, 150);
    isolate(w, WORLD_NODES);
    pass(w, AGE_NS);
    assert_int_equal(status_of(w, 1).log_start_offset, 0);
    assert_int_equal(fill_until(w, 1, WIRE_BUSY), 0);

    store(w, end);
    check_in_step(w);
    const uint32_t count = fill_until(w, 1000, WIRE_BUSY);
    assert_true(count * LARGE_RECORD < SMALL_DISK_BYTES);
    pass(w, AGE_NS);
    assert_int_equal(fill_until(w, 1, WIRE_BUSY), 0);
    world_close(w);
}

static void archiver_frees_a_full_follower_that_the_quorum_needs(void **state)
{
    (void)state;
    static const uint64_t disks[WORLD_NODES] = {WORLD_DISK_BYTES, SMALL_DISK_BYTES,
                                                WORLD_DISK_BYTES};
    struct world *w = world_open_sizes(8192, SHORT, disks);
    mark(w, 0);
    isolate_second(w);
    const uint64_t end = fill(w, 150);
    const uint32_t leader = world_wait_leader(w);
    isolate(w, 2 - leader);
    pass(w, AGE_NS);
    assert_int_equal(world_leader(w), leader);
    check_serves_reads(w, end);
    store(w, end);
    assert_int_equal(fill(w, 10), 10);
    world_close(w);
}

/* A new leader appends no table of positions before its no-op commits. */
static void archiver_frees_a_full_follower_that_a_new_leader_needs(void **)
{
    static const uint64_t disks[WORLD_NODES] = {WORLD_DISK_BYTES, SMALL_DISK_BYTES,
                                                WORLD_DISK_BYTES};
    struct world *w = world_open_sizes(8192, SHORT, disks);
    mark(w, 0);
    isolate_second(w);
    const uint64_t end = fill(w, 150);
    isolate(w, world_wait_leader(w));
    pass(w, AGE_NS);
    assert_int_equal(status_of(w, 1).log_start_offset, 0);
    store(w, end);
    assert_int_equal(fill(w, 10), 10);
    world_close(w);
}

/* Neither request changes the table of positions. */
static void refusal_or_rewind_withdraws_what_an_archiver_has_offered(void **)
{
    struct world *w = world_open_sizes(8192, 0, small_disks);
    mark(w, 0);
    const struct reader_position offer = archiver_at(fill(w, 30));
    struct replica *leader = w->replica[world_wait_leader(w)];
    const uint64_t held_index = replica_offered_index(leader);
    for (uint32_t rewinds = 0; rewinds < 2; rewinds++) {
        replica_note_position(leader, &offer);
        assert_int_not_equal(replica_offered_index(leader), held_index);
        assert_int_equal(change_position(w, rewinds ? WIRE_POSITION_REWIND : WIRE_POSITION_SET,
                                         archiver_at(rewinds ? 0 : offer.offset + 1)),
                         rewinds ? WIRE_POSITION_DONE : WIRE_POSITION_BEYOND_END);
        assert_int_equal(replica_offered_index(leader), held_index);
    }
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(retention_uses_the_free_room_and_then_waits_for_the_archiver),
        cmocka_unit_test(report_of_a_wait_ends_as_soon_as_the_position_is_stored),
        cmocka_unit_test(only_a_stalled_archiver_causes_full),
        cmocka_unit_test(locks_are_renewed_while_writers_wait_for_the_archiver),
        cmocka_unit_test(age_waits_for_the_archiver_and_reports_twice_the_age),
        cmocka_unit_test(held_log_serves_the_archiver_after_small_steps_and_any_elections),
        cmocka_unit_test(forgetting_the_archiver_or_its_mark_frees_a_log_without_reserve),
        cmocka_unit_test(mark_needs_its_position_and_holds_no_other_one),
        cmocka_unit_test(mark_stops_a_trim_that_the_leader_has_chosen),
        cmocka_unit_test(smallest_log_decides_and_discards_no_held_record),
        cmocka_unit_test(archiver_frees_a_full_follower_that_the_quorum_needs),
        cmocka_unit_test(archiver_frees_a_full_follower_that_a_new_leader_needs),
        cmocka_unit_test(refusal_or_rewind_withdraws_what_an_archiver_has_offered),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_retention.c: how much of the log a leader keeps, by positions and time alone. */
#include "engine/log/retention.h"

#include "engine/base/limits.h"
#include "engine/log/log_time.h"
#include "tests/support/cmocka.h"

constexpr uint32_t SEGMENT = 256u << 10;
constexpr uint32_t RING = 8u * SEGMENT;
constexpr uint32_t KEPT = 2u * SEGMENT;
constexpr uint32_t PATIENCE_NS = 300;

/* What a leader knows if the smallest log is a ring of `ring_bytes` that begins at `start`. */
static struct retention_view
view_at(uint64_t now_ns, uint64_t end_position, uint64_t start, uint64_t ring_bytes)
{
    return (struct retention_view){
        .end_position = end_position,
        .space_position = start + ring_bytes,
        .now_ns = now_ns,
    };
}

static struct retention begin(uint64_t kept_bytes)
{
    struct retention retention = {
        .kept_bytes = kept_bytes,
        .segment_bytes = SEGMENT,
        .own_ring_bytes = RING,
        .patience_ns = PATIENCE_NS,
    };
    struct retention_view view = view_at(0, 0, 0, RING);
    retention_begin(&retention, &view);
    return retention;
}

static void log_beyond_the_retention_is_trimmed(void **state)
{
    (void)state;
    struct retention retention = begin(KEPT);
    struct retention_view view = view_at(1, KEPT, 0, RING);
    assert_int_equal(retention_limit(&retention, &view), 0);
    view.end_position = 3 * SEGMENT;
    assert_int_equal(retention_limit(&retention, &view), SEGMENT);
    retention = begin(0);
    assert_int_equal(retention_limit(&retention, &view), 0);
}

static void voter_that_follows_a_trim_late_causes_no_other_trim(void **state)
{
    (void)state;
    struct retention retention = begin(5 * SEGMENT);
    struct retention_view view = view_at(2 * PATIENCE_NS, 7 * SEGMENT, 0, RING);
    uint64_t start = 2 * SEGMENT;
    assert_true(retention_limit(&retention, &view) >= SEGMENT);
    retention_trimmed(&retention, start, view.now_ns);
    /* The leader's log has moved, but one voter's still begins at 0. */
    view.start_position = start;
    view.now_ns += PATIENCE_NS - 1;
    assert_int_equal(retention_limit(&retention, &view), 0);
    view.space_position = start + RING;
    assert_int_equal(retention_limit(&retention, &view), 0);
}

static void smaller_log_loses_its_oldest_segment_earlier(void **state)
{
    (void)state;
    struct retention retention = begin(5 * SEGMENT);
    struct retention_view view = view_at(1, 3 * SEGMENT, 0, RING / 2);
    /* The voter may still follow a trim. */
    assert_int_equal(retention_limit(&retention, &view), 0);
    view.now_ns += PATIENCE_NS;
    assert_int_equal(retention_limit(&retention, &view), 2 * SEGMENT - PAGE_BYTES);
    /* The size is known now, so the next trim waits only until the voters have followed this
     * one. */
    retention_trimmed(&retention, SEGMENT, view.now_ns);
    view.start_position = SEGMENT;
    view.end_position = 4 * SEGMENT;
    assert_int_equal(retention_limit(&retention, &view), 0);
    view.space_position += SEGMENT;
    assert_int_equal(retention_limit(&retention, &view), 3 * SEGMENT - PAGE_BYTES);
}

/* It may begin far above this log. */
static void smaller_log_of_known_size_gets_all_the_room_that_it_needs_at_once(void **state)
{
    (void)state;
    struct retention retention = begin(6 * SEGMENT);
    struct retention_view view = view_at(1, 3 * SEGMENT / 2, 0, RING / 2);
    view.ring_bytes = RING / 2;
    assert_int_equal(retention_limit(&retention, &view), 0);
    view.end_position = 6 * SEGMENT;
    uint64_t limit = retention_limit(&retention, &view);
    /* Above it fit the log, one segment, the largest entry and the reserve. */
    assert_int_equal(limit, 6 * SEGMENT - PAGE_BYTES);
    retention_trimmed(&retention, 5 * SEGMENT, view.now_ns);
    assert_int_equal(retention_limit(&retention, &view), 0); /* Before any voter has followed. */
}

static void entries_that_a_member_lacks_are_kept_while_there_is_room(void **state)
{
    (void)state;
    struct retention retention = begin(KEPT);
    struct retention_view view = view_at(1, 5 * SEGMENT, 0, RING);
    uint64_t limit = retention_limit(&retention, &view);
    assert_int_equal(limit, 3 * SEGMENT);
    assert_int_equal(retention_held(&retention, &view, limit, 4 * SEGMENT), limit);
    assert_int_equal(retention_held(&retention, &view, limit, SEGMENT), SEGMENT);
    view.end_position = RING;
    limit = retention_limit(&retention, &view);
    uint64_t held = retention_held(&retention, &view, limit, SEGMENT);
    assert_int_equal(held, 2 * SEGMENT + ENTRY_BYTES_MAX + LOG_RESERVE_BYTES);
}

static void record_from_just_before_a_step_of_the_clock_ages_at_most_twice_as_fast(void **state)
{
    (void)state;
    static struct log log = {.next_offset = 1, .last_wall_ns = 1000, .last_time_ns = 1000};
    struct log_time time = {0};
    log_time_advance(&time, &log, 1, 1000);
    const uint64_t created_ns = 1090;
    log.last_wall_ns = log_time_next(&time, &log, created_ns);
    time.offset_ns = 1000000;
    for (uint64_t now_ns = 1100; now_ns <= 1500; now_ns += 100) {
        log_time_advance(&time, &log, 1, now_ns);
        assert_true(time.retention_ns - log.last_wall_ns <= 2 * (now_ns - created_ns));
    }
    assert_int_equal(time.retention_ns, 1100 + 2 * 400);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(record_from_just_before_a_step_of_the_clock_ages_at_most_twice_as_fast),
        cmocka_unit_test(log_beyond_the_retention_is_trimmed),
        cmocka_unit_test(voter_that_follows_a_trim_late_causes_no_other_trim),
        cmocka_unit_test(smaller_log_loses_its_oldest_segment_earlier),
        cmocka_unit_test(smaller_log_of_known_size_gets_all_the_room_that_it_needs_at_once),
        cmocka_unit_test(entries_that_a_member_lacks_are_kept_while_there_is_room),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

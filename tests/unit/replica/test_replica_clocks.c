/* test_replica_clocks.c: the times that replicas stamp, and what an age trims, with wrong clocks.
 */
#include "engine/base/level.h"
#include "tests/support/stored_log.h"

#include <string.h>

constexpr int64_t SECOND = INT64_C(1000000000);
constexpr int64_t YEAR = SECOND * 86400 * 365;
constexpr uint32_t AGE_S = 8;

static void note_time(void *time_ns, uint8_t node, const uint8_t *entry)
{
    (void)node;
    if (entry_header_of(entry)->record_count > 0) {
        *(uint64_t *)time_ns = entry_header_of(entry)->time_ns;
    }
}

/* Append a record as soon as a leader accepts it, and return its time. */
static uint64_t stamp(struct world *w)
{
    uint64_t time_ns = UINT64_MAX;
    struct replica *leader = w->replica[world_wait_leader(w)];
    replica_on_apply(leader, note_time, &time_ns);
    for (uint32_t i = 0; fill_until(w, 1, WIRE_BUSY) == 0; i++) {
        assert_true(i < 200); /* Less than three heartbeats. */
    }
    replica_on_apply(leader, nullptr, nullptr);
    return time_ns;
}

static void assert_stamps(struct world *w, int64_t error_ns)
{
    uint64_t date_ns = (uint64_t)(WORLD_DATE_NS + error_ns);
    uint64_t before_ns = date_ns + w->now_ns;
    uint64_t time_ns = stamp(w);
    assert_in_range(time_ns, before_ns - 3 * WORLD_MS, date_ns + w->now_ns);
}

static void pass_seconds(struct world *w, uint32_t seconds)
{
    world_run_by(w, seconds * 1000, WORLD_MS);
}

static void set_clocks(struct world *w, int64_t error_ns)
{
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        w->clock_errors_ns[i] = error_ns;
    }
}

static void one_wrong_clock_changes_no_time_under_any_leader(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    for (uint32_t turn = 0; turn < 2 * WORLD_NODES; turn++) {
        set_clocks(w, 0);
        pass_seconds(w, 1);
        w->clock_errors_ns[turn / 2] = turn % 2 == 0 ? YEAR : -YEAR;
        for (uint32_t i = 0; i < WORLD_NODES; i++) {
            uint32_t leader = world_wait_leader(w);
            pass_seconds(w, 1);
            assert_stamps(w, 0);
            world_run_by(w, 50, WORLD_MS);
            world_begin_transfer(w, leader, (uint8_t)((leader + 1) % WORLD_NODES + 1));
            (void)world_other_leader(w, leader);
            assert_stamps(w, 0);
        }
    }
    world_close(w);
}

static void new_leader_waits_briefly_for_a_third_clock_if_two_differ(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    assert_stamps(w, 0);
    w->clock_errors_ns[0] = -YEAR;
    isolate(w, 2);
    world_restart(w, 0);
    uint32_t leader = world_wait_leader(w);
    world_run(w, 10);
    world_send_record(w, leader, 1, 8);
    world_run(w, 10);
    assert_int_equal(w->answers[w->answer_count - 1].status, WIRE_BUSY);
    isolate(w, WORLD_NODES);
    assert_stamps(w, 0);
    w->clock_errors_ns[0] = YEAR;
    isolate(w, 2);
    world_restart(w, 0);
    assert_stamps(w, 0);
    world_close(w);
}

static void times_stand_still_until_the_clocks_catch_up(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    set_clocks(w, 5 * SECOND);
    assert_stamps(w, 5 * SECOND);
    set_clocks(w, 0);
    pass_seconds(w, 1);
    uint64_t time_ns = stamp(w);
    world_restart(w, 0);
    pass_seconds(w, 1);
    assert_int_equal(stamp(w), time_ns);
    pass_seconds(w, 5);
    assert_stamps(w, 0);
    world_close(w);
}

static void set_age(struct world *w, uint32_t node_count)
{
    for (uint32_t i = 0; i < node_count; i++) {
        w->retention_age_ns[i] = AGE_S * SECOND;
    }
    world_restart(w, 0);
}

static uint64_t start_offset(struct world *w)
{
    return status_of(w, world_wait_leader(w)).log_start_offset;
}

static void stored_records_without_a_time_age_from_the_raise_on(void **state)
{
    (void)state;
    struct world *w =
        world_open_stored((struct stored_log){.level = LEVEL_TIME - 1, .record_count = 10});
    set_age(w, WORLD_NODES);
    assert_stamps(w, 0);
    pass_seconds(w, AGE_S - 1);
    assert_int_equal(start_offset(w), 0);
    pass_seconds(w, 2);
    assert_true(start_offset(w) > 0);
    world_close(w);
}

static struct world *open_small_logs(void)
{
    static const uint64_t disks[WORLD_NODES] = {SMALL_DISK_BYTES, SMALL_DISK_BYTES,
                                                SMALL_DISK_BYTES};
    return world_open_sizes(8192, 0, disks);
}

static void store_positions_until_full(struct world *w)
{
    struct wire_frame frame = {.header = {.kind = WIRE_POSITION, .token = 1},
                               .position = {WIRE_POSITION_SET, .reader = {0, {'a'}}}};
    while (w->position_reply.outcome != WIRE_POSITION_FULL) {
        assert_true(++frame.position.reader.offset < 100);
        world_ask(w, world_wait_leader(w), &frame);
        world_run(w, 20);
    }
}

static void full_log_keeps_its_retention_clock_across_positions_and_restarts(void **state)
{
    (void)state;
    struct world *w = open_small_logs();
    set_age(w, WORLD_NODES);
    assert_true(fill(w, 150) < 150);
    store_positions_until_full(w);
    for (uint32_t passed_s = 0; passed_s <= AGE_S; passed_s += 2) {
        world_restart(w, 0);
        pass_seconds(w, 2);
    }
    assert_true(start_offset(w) > 0);
    world_close(w);
}

static void age_counts_when_all_voters_have_it_and_frees_a_full_log(void **state)
{
    (void)state;
    struct world *w = open_small_logs();
    set_age(w, WORLD_NODES - 1);
    assert_true(fill(w, 150) < 150);
    pass_seconds(w, AGE_S + 1);
    assert_int_equal(start_offset(w), 0);
    set_age(w, WORLD_NODES);
    pass_seconds(w, AGE_S);
    assert_int_equal(fill(w, 40), 40);
    world_close(w);
}

/* The log is idle, and each leader has only two seconds. */
static void step_of_all_clocks_at_most_halves_the_age_across_restarts(void **state)
{
    (void)state;
    for (int64_t step_ns = 0; step_ns <= YEAR; step_ns += YEAR) {
        struct world *w = world_open(8192, 0);
        set_age(w, WORLD_NODES);
        (void)world_wait_leader(w);
        uint64_t before_ns = w->now_ns;
        assert_int_equal(fill(w, 10), 10);
        set_clocks(w, step_ns);
        for (uint32_t i = 1; i < 20 * AGE_S && start_offset(w) == 0; i++) {
            if (i % 20 == 0) {
                world_restart(w, 0);
            }
            world_run_by(w, 100, WORLD_MS);
        }
        uint64_t least_ns = (uint64_t)SECOND * (step_ns == 0 ? AGE_S : AGE_S / 2);
        assert_in_range(w->now_ns - before_ns, least_ns, least_ns + 2 * SECOND);
        world_close(w);
    }
}

static void records_behind_a_step_of_years_still_expire(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    set_clocks(w, -50 * YEAR);
    set_age(w, WORLD_NODES);
    assert_stamps(w, -50 * YEAR);
    set_clocks(w, 0);
    pass_seconds(w, 1);
    assert_int_equal(fill(w, 10), 10);
    pass_seconds(w, AGE_S - 1);
    assert_int_equal(start_offset(w), 0);
    pass_seconds(w, AGE_S + 2);
    assert_true(start_offset(w) > 1);
    world_close(w);
}

static void append_small(struct world *w)
{
    uint32_t leader = world_wait_leader(w);
    world_send_record(w, leader, w->answer_count + 1, 8);
    world_run(w, 40);
    assert_int_equal(w->answers[w->answer_count - 1].status, WIRE_OK);
}

static void restart(struct world *w)
{
    world_restart(w, w->config[0].retention_bytes);
}

/* Append a record each second, disturb the cluster every five, and check the lifetime of each. */
static void check_lifetimes(struct world *w, uint32_t count, void (*disturb)(struct world *))
{
    uint64_t appended_ns[2 * AGE_S] = {0};
    uint64_t first = start_offset(w);
    for (uint32_t second = 0, gone = 0; gone < count; second++) {
        if (second < count) {
            appended_ns[second] = w->now_ns;
            append_small(w);
        }
        if (second % 5 == 4) {
            disturb(w);
        }
        world_run_by(w, 200, 5 * WORLD_MS);
        assert_true(w->now_ns - appended_ns[gone] < 2 * AGE_S * SECOND);
        for (; first + gone < start_offset(w); gone++) {
            assert_true(w->now_ns - appended_ns[gone] >= AGE_S * SECOND);
        }
    }
}

static void few_records_expire_between_the_age_and_twice_the_age(void **state)
{
    (void)state;
    struct world *w = open_small_logs();
    set_age(w, WORLD_NODES);
    pass_seconds(w, 1);
    check_lifetimes(w, 1, restart);
    check_lifetimes(w, AGE_S, restart);
    check_lifetimes(w, 2 * AGE_S, transfer_away);
    world_close(w);
}

static void empty_log_stays_idle_and_its_retention_clock_does_not_lag(void **state)
{
    (void)state;
    struct world *w = open_small_logs();
    set_age(w, WORLD_NODES);
    pass_seconds(w, 1);
    check_lifetimes(w, 1, transfer_away);
    uint64_t commit_index = status_of(w, world_wait_leader(w)).commit_index;
    world_run_by(w, 3 * AGE_S * 200, 5 * WORLD_MS);
    assert_int_equal(status_of(w, world_wait_leader(w)).commit_index, commit_index);
    restart(w);
    pass_seconds(w, 1);
    check_lifetimes(w, 1, restart);
    world_close(w);
}

static void filling_segments_causes_no_trim_by_size(void **state)
{
    (void)state;
    struct world *w = open_small_logs();
    set_age(w, WORLD_NODES);
    world_restart(w, SEGMENT_BYTES_MIN);
    pass_seconds(w, 1);
    check_lifetimes(w, AGE_S, transfer_away);
    world_close(w);
}

/* The segments of node 2 are four times as large as the others, and it does not lead. */
static struct world *open_mixed_segments(void)
{
    static const uint64_t disks[WORLD_NODES] = {24u << 20, 24u << 20, 24u << 20};
    static const uint64_t segments[WORLD_NODES] = {0, 4 * SEGMENT_BYTES_MIN, 0};
    struct world *w = world_open_segments(0, disks, segments);
    set_age(w, WORLD_NODES);
    isolate_second(w);
    isolate(w, WORLD_NODES);
    pass_seconds(w, 1);
    return w;
}

static void follower_with_larger_segments_expires_with_its_leader(void **state)
{
    (void)state;
    struct world *w = open_mixed_segments();
    for (uint64_t count = 1; count <= 2; count++) {
        append_small(w);
        pass_seconds(w, AGE_S - 1);
        assert_int_equal(start_offset(w), count - 1);
        pass_seconds(w, AGE_S / 2 + 2);
        assert_int_equal(status_of(w, 1).log_start_offset, count);
    }
    world_close(w);
}

static void follower_with_larger_segments_expires_what_its_leader_has_trimmed(void **state)
{
    (void)state;
    struct world *w = open_mixed_segments();
    uint64_t count = 0;
    while (status_of(w, 1).log_durable_position < SEGMENT_BYTES_MIN) {
        assert_int_equal(fill(w, 1), 1);
        count++;
    }
    struct wire_frame trim = {.header = {.kind = WIRE_TRIM, .token = 1}, .trim = {count}};
    world_ask(w, world_wait_leader(w), &trim);
    pass_seconds(w, 1);
    assert_int_equal(start_offset(w), count);
    assert_int_equal(status_of(w, 1).log_start_offset, 0);
    pass_seconds(w, AGE_S + 1);
    assert_int_equal(status_of(w, 1).log_start_offset, count);
    uint64_t commit_index = status_of(w, 1).commit_index;
    pass_seconds(w, AGE_S + 1);
    assert_int_equal(status_of(w, 1).commit_index, commit_index);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_wrong_clock_changes_no_time_under_any_leader),
        cmocka_unit_test(new_leader_waits_briefly_for_a_third_clock_if_two_differ),
        cmocka_unit_test(times_stand_still_until_the_clocks_catch_up),
        cmocka_unit_test(stored_records_without_a_time_age_from_the_raise_on),
        cmocka_unit_test(full_log_keeps_its_retention_clock_across_positions_and_restarts),
        cmocka_unit_test(age_counts_when_all_voters_have_it_and_frees_a_full_log),
        cmocka_unit_test(step_of_all_clocks_at_most_halves_the_age_across_restarts),
        cmocka_unit_test(records_behind_a_step_of_years_still_expire),
        cmocka_unit_test(few_records_expire_between_the_age_and_twice_the_age),
        cmocka_unit_test(empty_log_stays_idle_and_its_retention_clock_does_not_lag),
        cmocka_unit_test(filling_segments_causes_no_trim_by_size),
        cmocka_unit_test(follower_with_larger_segments_expires_with_its_leader),
        cmocka_unit_test(follower_with_larger_segments_expires_what_its_leader_has_trimmed),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

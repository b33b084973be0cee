/* test_stream_window.c: a stream's window, its repairs, and what the leader names as its limit. */
#include "engine/base/time/units.h"
#include "tests/support/cmocka.h"
#include "tests/support/stream_pair.h"

constexpr uint32_t SMALL_BYTES = 100;

static struct pair pair;

static int setup(void **state)
{
    (void)state;
    pair_open(&pair, FRAME_BYTES_USUAL);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    pair_close(&pair);
    return 0;
}

/* Deliver the no-op, and then append entries. */
static void begin(uint32_t count, uint32_t record_bytes)
{
    pair_run(&pair, 1, NS_PER_US);
    for (uint32_t i = 0; i < count; i++) {
        pair_propose(&pair, record_bytes);
    }
}

/* Send, lose the first of each `period` frames, and let the follower report that. Returns how many
 * were lost. */
static uint32_t send_and_lose(uint32_t period)
{
    const uint32_t sent = pair_send(&pair);
    uint32_t lost = 0;
    for (uint32_t i = 0; i + 1 < sent; i += period, lost++) {
        *pair_frame(&pair, i) = *pair_frame(&pair, i + 1);
    }
    pair_receive(&pair);
    pair.now_ns += STREAM_GAP_NS;
    pair_ack(&pair);
    return lost;
}

static void gaps_of_all_entries_are_repaired_once_and_in_one_round_trip(void **state)
{
    (void)state;
    begin(6, RECORD_BYTES_MAX);
    const uint32_t lost = send_and_lose(42);
    assert_true(lost > 6);
    assert_int_equal(pair_send(&pair), lost);
    pair_ack(&pair); /* It reports the same gaps, because the repairs are on their way. */
    assert_int_equal(pair_send(&pair), 0);
    pair_receive(&pair);
    pair_assert_same(&pair);
    assert_int_equal(pair.out.flight.window.bytes, STREAM_WINDOW_FIRST_BYTES);
}

static void heavy_loss_halves_the_window_once_and_paces_the_repairs(void **state)
{
    (void)state;
    begin(6, RECORD_BYTES_MAX);
    const uint32_t lost = send_and_lose(2);
    assert_int_equal(pair.out.flight.window.bytes, STREAM_WINDOW_FIRST_BYTES / 2);
    assert_in_range(pair_send(&pair), 1, lost / 2);
    pair_run(&pair, 100, 10 * NS_PER_US);
    pair_assert_same(&pair);
    assert_int_equal(pair.leader.counters.fragments_repaired, lost);
}

constexpr uint32_t HELD_FRAMES = 20;

static struct loop_frame held[HELD_FRAMES];

/* Send an entry, and deliver all of it but HELD_FRAMES. */
static void send_and_hold(void)
{
    pair_propose(&pair, RECORD_BYTES_MAX);
    assert_true(pair_send(&pair) > HELD_FRAMES);
    for (uint32_t i = 0; i < HELD_FRAMES; i++) {
        held[i] = *pair_frame(&pair, i);
    }
    pair.net.ports[1].tail += HELD_FRAMES;
    pair_receive(&pair);
}

/* The held frames arrive, and retransmissions do not. */
static void deliver_held(void)
{
    pair.net.ports[1].head = pair.net.ports[1].tail + HELD_FRAMES;
    for (uint32_t i = 0; i < HELD_FRAMES; i++) {
        *pair_frame(&pair, i) = held[i];
    }
    pair_receive(&pair);
    if (stream_in_ack_due(&pair.in, &pair.follower.context)) {
        pair_ack(&pair);
    }
}

/* Frames count as lost and are repeated, but arrive after `late_ns`, before their copies. */
static void meet_late_frames(uint64_t late_ns)
{
    begin(0, 0);
    pair.follower.disk_held = true; /* So no ACK is due for another reason. */
    send_and_hold();
    pair_run(&pair, 1, STREAM_GAP_NS);
    assert_int_equal(pair.out.flight.window.bytes, STREAM_WINDOW_FIRST_BYTES / 2);
    assert_true(pair_send(&pair) > 0);
    pair.now_ns += late_ns - STREAM_GAP_NS;
    deliver_held();
    pair.leader.counters.fragments_repaired = 0;
}

static void late_frames_restore_the_window(void **state)
{
    (void)state;
    meet_late_frames(50 * NS_PER_US);
    assert_int_equal(pair.out.flight.window.bytes, STREAM_WINDOW_FIRST_BYTES);
    assert_false(window_is_paced(&pair.out.flight.window));
}

static void follower_waits_as_long_as_frames_were_late(void **state)
{
    (void)state;
    meet_late_frames(50 * NS_PER_US);
    send_and_hold();
    assert_int_equal(stream_in_deadline_ns(&pair.in), pair.now_ns + 100 * NS_PER_US);
    pair_run(&pair, 9, 10 * NS_PER_US);
    deliver_held();
    assert_int_equal(pair.leader.counters.fragments_repaired, 0);
    send_and_hold(); /* These are lost. */
    pair_run(&pair, 24, 10 * NS_PER_US);
    assert_int_equal(pair.leader.counters.fragments_repaired, HELD_FRAMES);
    pair_assert_same(&pair);
}

/* Append an entry of a few frames. The path loses all that the leader sends before its last. */
static void send_only_the_last_frame(void)
{
    pair_propose(&pair, 2 * FRAME_BYTES_USUAL);
    pair.net.ports[1].tail += pair_send(&pair) - 1;
    pair_receive(&pair);
}

static void frame_that_outlasts_the_patience_doubles_it(void **state)
{
    (void)state;
    meet_late_frames(50 * NS_PER_US);
    send_and_hold();
    pair.now_ns += 100 * NS_PER_US;
    send_only_the_last_frame();
    deliver_held();
    assert_int_equal(pair.in.reordering.peak_ns, 200 * NS_PER_US);
}

static void second_gap_is_reported_while_the_first_is_open(void **state)
{
    (void)state;
    begin(0, 0);
    for (uint32_t i = 0; i < 2; i++) {
        send_only_the_last_frame();
        pair.now_ns += STREAM_GAP_NS;
        assert_int_equal(stream_in_deadline_ns(&pair.in), pair.now_ns);
        pair_ack(&pair);
        assert_int_equal(stream_in_deadline_ns(&pair.in), UINT64_MAX);
    }
}

static void frames_that_share_a_number_can_be_late(void **state)
{
    (void)state;
    begin(1, RECORD_BYTES_MAX);
    (void)pair_send(&pair);
    held[0] = *pair_frame(&pair, 0);
    *pair_frame(&pair, 0) = *pair_frame(&pair, 1);
    *pair_frame(&pair, 1) = held[0];
    pair_receive(&pair);
    assert_int_equal(reordering_window_ns(&pair.in.reordering, pair.now_ns), REORDERING_MIN_NS);
}

static void repaired_loss_is_not_taken_back(void **state)
{
    (void)state;
    begin(0, 0);
    pair.follower.disk_held = true;
    send_and_hold();
    pair_run(&pair, 1, STREAM_GAP_NS);
    while (pair.leader.counters.fragments_repaired < HELD_FRAMES) {
        pair.now_ns += NS_PER_US;
        assert_true(pair_send(&pair) > 0);
    }
    pair_receive(&pair);
    pair_ack(&pair);
    assert_true(window_is_paced(&pair.out.flight.window));
}

static void polls_end_a_patience_that_exceeds_the_round_trip(void **state)
{
    (void)state;
    begin(0, 0);
    pair.in.reordering = (struct reordering){20 * NS_PER_MS, pair.now_ns};
    send_and_hold();
    pair_run(&pair, 50, 100 * NS_PER_US);
    pair_assert_same(&pair);
    send_only_the_last_frame(); /* Those polls do not count for the next gap. */
    pair_ack(&pair);
    assert_int_equal(stream_in_deadline_ns(&pair.in), pair.now_ns + 20 * NS_PER_MS);
}

static void repairs_do_not_pass_for_late_frames(void **state)
{
    (void)state;
    begin(6, RECORD_BYTES_MAX);
    (void)send_and_lose(2);
    pair_run(&pair, 100, 10 * NS_PER_US);
    pair_assert_same(&pair);
    assert_int_equal(reordering_window_ns(&pair.in.reordering, pair.now_ns), 0);
    assert_true(window_is_paced(&pair.out.flight.window));
}

static void lost_polls_do_not_close_the_window_for_good(void **state)
{
    (void)state;
    begin(1, SMALL_BYTES);
    pair.follower.disk_held = true;
    pair_run(&pair, 1, NS_PER_US);
    pair.out.flight.window.bytes = WINDOW_BYTES_MIN;
    pair.drops_all = true;
    pair_run(&pair, 200, NS_PER_MS);
    assert_true(pair.leader.counters.polls_sent > WINDOW_BYTES_MIN / FRAME_BYTES_USUAL);
    pair.drops_all = false;
    pair_durable(&pair, &pair.follower);
    pair_propose(&pair, RECORD_BYTES_MAX);
    pair_run(&pair, 100, NS_PER_MS);
    pair_assert_same(&pair);
}

static void narrow_path_does_not_pass_for_congestion(void **state)
{
    (void)state;
    begin(8, RECORD_BYTES_MAX);
    pair.path_bytes_max = ENTRY_FRAME_BYTES_MIN;
    for (uint32_t i = 0; i < 1000 && pair.leader.counters.frames_shrunk == 0; i++) {
        pair_run(&pair, 1, 100 * NS_PER_US);
    }
    assert_int_equal(pair.leader.counters.frames_shrunk, 1);
    pair_run(&pair, 100, 100 * NS_PER_US);
    pair_assert_same(&pair);
}

static void leader_names_what_holds_a_stream_back(void **state)
{
    (void)state;
    begin(70, RECORD_BYTES_MAX); /* Half of them leave the leader's memory. */
    for (uint32_t i = 0; i < 1000; i++) {
        pair.now_ns += NS_PER_MS;
        (void)pair_send(&pair); /* Its disk reads nothing. */
    }
    assert_int_equal(stream_out_limit(&pair.out), STREAM_LIMIT_LEADER);
    pair.drops_all = true;
    pair_run(&pair, 1000, NS_PER_MS);
    assert_int_equal(stream_out_limit(&pair.out), STREAM_LIMIT_PATH);
    pair.drops_all = false;
    pair.follower.disk_held = true;
    pair_run(&pair, 2000, NS_PER_MS);
    assert_int_equal(stream_out_limit(&pair.out), STREAM_LIMIT_FOLLOWER);
    pair_durable(&pair, &pair.follower);
    pair_run(&pair, 200, NS_PER_MS);
    assert_int_equal(stream_out_limit(&pair.out), STREAM_LIMIT_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(gaps_of_all_entries_are_repaired_once_and_in_one_round_trip,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(heavy_loss_halves_the_window_once_and_paces_the_repairs,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(late_frames_restore_the_window, setup, teardown),
        cmocka_unit_test_setup_teardown(follower_waits_as_long_as_frames_were_late, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(polls_end_a_patience_that_exceeds_the_round_trip, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(repairs_do_not_pass_for_late_frames, setup, teardown),
        cmocka_unit_test_setup_teardown(lost_polls_do_not_close_the_window_for_good, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(narrow_path_does_not_pass_for_congestion, setup, teardown),
        cmocka_unit_test_setup_teardown(leader_names_what_holds_a_stream_back, setup, teardown),
        cmocka_unit_test_setup_teardown(second_gap_is_reported_while_the_first_is_open, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(frames_that_share_a_number_can_be_late, setup, teardown),
        cmocka_unit_test_setup_teardown(repaired_loss_is_not_taken_back, setup, teardown),
        cmocka_unit_test_setup_teardown(frame_that_outlasts_the_patience_doubles_it, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

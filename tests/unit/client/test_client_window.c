/* test_client_window.c: the window against a model of a path, the round trip, and the backoff.
 *
 * The path is one link with an unbounded queue, and then a fixed delay. All times are the model's.
 */
#include "engine/client/protocol/send_control.h"

#include "engine/base/flow/round_trip.h"
#include "engine/base/limits.h"
#include "engine/base/prng.h"
#include "engine/base/time/units.h"
#include "tests/support/cmocka.h"

#include <stdio.h>

constexpr uint32_t SEED = 31;
constexpr uint32_t KIB = 1024;
constexpr uint32_t MIB = 1024u * KIB;
constexpr uint32_t FRAME_BYTES = KIB;
constexpr uint64_t FRAME_NS = 40 * NS_PER_US; /* The link carries 25 frames in a millisecond. */
constexpr uint32_t BYTES_MIN = 4 * KIB;
constexpr uint32_t BYTES_MAX = 16 * MIB;
constexpr uint32_t FRAMES_MAX = BYTES_MAX / FRAME_BYTES;

struct flight {
    uint64_t sent_ns;
    uint64_t due_ns; /* When the sender learns of its arrival or loss. */
};

static struct path {
    struct send_control control;
    struct prng prng;
    uint64_t delay_ns;
    uint32_t loss_ppm;
    uint32_t offered_frames; /* The sender never has more to keep in flight. */
    uint64_t now_ns;
    uint64_t link_free_ns;
    uint32_t head;
    uint32_t tail;
    struct flight flights[FRAMES_MAX];
} path;

/* What happened during one run(). */
struct outcome {
    uint64_t used_percent; /* Of the link's rate. */
    uint64_t longest_ns;   /* Of the round trips. */
    uint32_t largest_bytes;
    uint32_t shrink_count;
};

static void path_init(uint64_t delay_ns, uint32_t bytes_max)
{
    path = (struct path){.delay_ns = delay_ns, .offered_frames = FRAMES_MAX, .now_ns = NS_PER_MS};
    prng_init(&path.prng, SEED);
    send_control_init(&path.control, BYTES_MIN, bytes_max, SEED);
}

static void send_frames(void)
{
    while (path.tail - path.head < path.offered_frames) {
        if ((path.tail - path.head + 1) * FRAME_BYTES > path.control.window.bytes) {
            window_note_limited(&path.control.window);
            return;
        }
        uint64_t begin_ns = path.link_free_ns > path.now_ns ? path.link_free_ns : path.now_ns;
        path.link_free_ns = begin_ns + FRAME_NS;
        path.flights[path.tail++ % FRAMES_MAX] =
            (struct flight){path.now_ns, path.link_free_ns + path.delay_ns};
        window_sent(&path.control.window, 1, FRAME_BYTES);
    }
}

static struct outcome run(uint64_t duration_ns)
{
    struct outcome outcome = {0};
    uint64_t begin_ns = path.now_ns;
    uint64_t answered = 0;
    while (path.now_ns < begin_ns + duration_ns) {
        send_frames();
        const struct flight flight = path.flights[path.head++ % FRAMES_MAX];
        path.now_ns = flight.due_ns > path.now_ns ? flight.due_ns : path.now_ns;
        if (prng_chance(&path.prng, path.loss_ppm)) {
            outcome.shrink_count +=
                window_lost(&path.control.window, 1, flight.sent_ns, path.now_ns);
            continue;
        }
        uint32_t before = path.control.window.bytes;
        window_answered(&path.control.window, flight.sent_ns, path.now_ns);
        uint32_t bytes = path.control.window.bytes;
        assert_in_range(bytes, BYTES_MIN, path.control.window.limits.bytes_max);
        uint64_t took_ns = path.now_ns - flight.sent_ns;
        outcome.longest_ns = took_ns > outcome.longest_ns ? took_ns : outcome.longest_ns;
        outcome.largest_bytes = bytes > outcome.largest_bytes ? bytes : outcome.largest_bytes;
        outcome.shrink_count += bytes < before;
        answered++;
    }
    uint64_t elapsed_ns = path.now_ns - begin_ns;
    outcome.used_percent = elapsed_ns == 0 ? 0 : 100 * answered * FRAME_NS / elapsed_ns;
    return outcome;
}

/* The link is busy, and round trips stay within twice the time at which the window shrinks. */
static void assert_full_with_a_short_queue(void)
{
    const struct outcome outcome = run(10000 * NS_PER_MS);
    assert_in_range(outcome.used_percent, 99, 100);
    assert_in_range(outcome.longest_ns, path.delay_ns, 2 * (4 * path.delay_ns + WINDOW_QUEUE_NS));
}

static void first_window_lies_within_its_bounds(void **state)
{
    (void)state;
    struct send_control control;
    send_control_init(&control, BYTES_MIN, BYTES_MAX, SEED);
    assert_int_equal(control.window.bytes, WINDOW_FIRST_BYTES);
    send_control_init(&control, BYTES_MIN, BYTES_MIN, SEED);
    assert_int_equal(control.window.bytes, BYTES_MIN);
    send_control_init(&control, MIB, BYTES_MAX, SEED);
    assert_int_equal(control.window.bytes, MIB);
    expect_assert_failure(send_control_init(&control, 0, BYTES_MAX, SEED));
    expect_assert_failure(send_control_init(&control, BYTES_MAX, BYTES_MIN, SEED));
}

static void window_fills_a_long_pipe_within_a_few_round_trips(void **state)
{
    (void)state;
    path_init(50 * NS_PER_MS, 4 * MIB); /* The pipe holds 20 first windows. */
    assert_in_range(run(2 * path.delay_ns).used_percent, 0, 10);
    (void)run(8 * path.delay_ns);
    assert_full_with_a_short_queue();
}

static void queue_of_a_long_path_stays_below_three_round_trips(void **state)
{
    (void)state;
    path_init(80 * NS_PER_MS, BYTES_MAX); /* A sender may take the queue of others for its base. */
    (void)run(5000 * NS_PER_MS);
    assert_in_range(run(10000 * NS_PER_MS).longest_ns, path.delay_ns, 4 * path.delay_ns);
}

static void window_keeps_the_queue_of_a_short_pipe_short(void **state)
{
    (void)state;
    path_init(NS_PER_MS, BYTES_MAX); /* The largest window would queue for 650 ms. */
    (void)run(1000 * NS_PER_MS);
    assert_full_with_a_short_queue();
}

static void window_does_not_grow_while_it_holds_nothing_back(void **state)
{
    (void)state;
    path_init(20 * NS_PER_MS, BYTES_MAX);
    path.offered_frames = WINDOW_FIRST_BYTES / FRAME_BYTES + 1;
    const struct outcome outcome = run(1000 * NS_PER_MS);
    assert_int_equal(outcome.largest_bytes, 2 * WINDOW_FIRST_BYTES);
    assert_int_equal(outcome.shrink_count, 0);
}

static void loss_of_one_percent_does_not_shrink_the_window(void **state)
{
    (void)state;
    path_init(20 * NS_PER_MS, MIB); /* Too small for a queue that would shrink it. */
    path.loss_ppm = 10000;
    assert_int_equal(run(10000 * NS_PER_MS).shrink_count, 0);
    assert_int_equal(path.control.window.bytes, MIB);
}

static void loss_of_ten_percent_shrinks_the_window_while_it_lasts(void **state)
{
    (void)state;
    path_init(20 * NS_PER_MS, MIB);
    (void)run(1000 * NS_PER_MS);
    assert_int_equal(path.control.window.bytes, MIB);
    path.loss_ppm = 100000;
    (void)run(1000 * NS_PER_MS);
    assert_in_range(run(10000 * NS_PER_MS).largest_bytes, BYTES_MIN, MIB / 8);
    path.loss_ppm = 0;
    (void)run(2000 * NS_PER_MS);
    assert_int_equal(path.control.window.bytes, MIB);
}

static void window_follows_a_lasting_change_of_the_delay(void **state)
{
    (void)state;
    path_init(NS_PER_MS, BYTES_MAX);
    (void)run(1000 * NS_PER_MS);
    path.delay_ns = 40 * NS_PER_MS; /* At first it looks like a queue. */
    assert_int_not_equal(run(100 * path.delay_ns).shrink_count, 0);
    assert_full_with_a_short_queue();

    /* A queue hides that the delay has fallen, until the sender pauses. */
    path.delay_ns = NS_PER_MS;
    path.offered_frames = 1;
    (void)run(1000 * NS_PER_MS);
    path.offered_frames = FRAMES_MAX;
    (void)run(3000 * NS_PER_MS);
    assert_full_with_a_short_queue();
}

static void congestion_halves_the_window_once_for_all_that_was_in_flight(void **state)
{
    (void)state;
    struct send_control control;
    send_control_init(&control, BYTES_MIN, BYTES_MAX, SEED);
    window_refused(&control.window, 1 * NS_PER_MS, 3 * NS_PER_MS);
    window_refused(&control.window, 2 * NS_PER_MS, 4 * NS_PER_MS);
    assert_int_equal(control.window.bytes, WINDOW_FIRST_BYTES / 2);
    for (uint64_t i = 0; i < 10; i++) {
        window_refused(&control.window, (5 + 2 * i) * NS_PER_MS, (6 + 2 * i) * NS_PER_MS);
        uint32_t bytes = WINDOW_FIRST_BYTES / 4 >> i;
        assert_int_equal(control.window.bytes, bytes > BYTES_MIN ? bytes : BYTES_MIN);
    }
}

static void window_grows_by_an_eighth_after_it_has_shrunk(void **state)
{
    (void)state;
    struct send_control control;
    send_control_init(&control, KIB, BYTES_MAX, SEED);
    window_refused(&control.window, 1 * NS_PER_MS, 3 * NS_PER_MS);
    window_note_limited(&control.window);
    window_answered(&control.window, 2 * NS_PER_MS,
                    4 * NS_PER_MS); /* It was sent before this round. */
    assert_int_equal(control.window.bytes, WINDOW_FIRST_BYTES / 2);
    window_answered(&control.window, 3 * NS_PER_MS, 5 * NS_PER_MS);
    assert_int_equal(control.window.bytes, WINDOW_FIRST_BYTES / 2 + WINDOW_FIRST_BYTES / 16);
}

static void window_does_not_double_while_round_trips_rise(void **state)
{
    (void)state;
    struct send_control control;
    send_control_init(&control, KIB, BYTES_MAX, SEED);
    window_note_limited(&control.window);
    window_answered(&control.window, 0, 20 * NS_PER_MS);
    assert_int_equal(control.window.bytes, 2 * WINDOW_FIRST_BYTES);
    window_note_limited(&control.window);
    window_answered(&control.window, 1 * NS_PER_MS, 40 * NS_PER_MS);
    window_answered(&control.window, 20 * NS_PER_MS, 80 * NS_PER_MS);
    assert_int_equal(control.window.bytes, 2 * WINDOW_FIRST_BYTES + WINDOW_FIRST_BYTES / 4);
}

/* ---- The round trip. ---- */

static void add_round_trips(struct round_trip *trip, uint64_t took_ns, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        round_trip_add(trip, took_ns);
    }
}

static void age_of_a_first_request_does_not_set_the_slowest_pace(void **state)
{
    (void)state;
    path_init(NS_PER_MS, BYTES_MAX);
    struct window *window = &path.control.window;
    round_trip_add(&path.control.trip, NS_PER_MS);
    for (uint64_t now_ns = NS_PER_SEC; now_ns < 20 * NS_PER_SEC; now_ns += NS_PER_SEC) {
        send_control_bound_rtt(&path.control, now_ns);
        window_sent(window, 40, 0);
        assert_true(window_lost(window, 39, now_ns, now_ns));
    }
    assert_int_equal(window->state, WINDOW_THROTTLED);
    assert_int_equal(window->period_ns, 50 * NS_PER_MS);
}

static void timeout_follows_the_formula_of_tcp(void **state)
{
    (void)state;
    struct round_trip trip = {0};
    assert_int_equal(round_trip_timeout_ns(&trip, NS_PER_MS), CLIENT_RETRY_FIRST_NS);
    round_trip_add(&trip, 8 * NS_PER_MS);
    assert_int_equal(round_trip_timeout_ns(&trip, NS_PER_MS), 8 * NS_PER_MS + 4 * (4 * NS_PER_MS));
    round_trip_add(&trip, 16 * NS_PER_MS);
    assert_int_equal(round_trip_timeout_ns(&trip, NS_PER_MS), 9 * NS_PER_MS + 4 * (5 * NS_PER_MS));
    assert_int_equal(round_trip_timeout_ns(&trip, 30 * NS_PER_MS), 30 * NS_PER_MS);
}

static void timeout_lies_above_jitter_and_follows_a_change(void **state)
{
    (void)state;
    static const uint64_t delays_ns[] = {NS_PER_MS, 40 * NS_PER_MS, 200 * NS_PER_US};
    struct prng prng;
    prng_init(&prng, SEED);
    struct round_trip trip = {0};
    for (uint32_t i = 0; i < sizeof delays_ns / sizeof delays_ns[0]; i++) {
        uint32_t overdue = 0;
        for (uint32_t k = 0; k < 1000; k++) {
            uint64_t took_ns = prng_between(&prng, delays_ns[i], 2 * delays_ns[i]);
            overdue += took_ns > round_trip_timeout_ns(&trip, NS_PER_US);
            round_trip_add(&trip, took_ns);
        }
        assert_in_range(overdue, 0, 10);
        assert_in_range(round_trip_timeout_ns(&trip, NS_PER_US), delays_ns[i], 4 * delays_ns[i]);
    }
}

static void pause_of_the_client_is_soon_forgotten(void **state)
{
    (void)state;
    struct round_trip trip = {0};
    add_round_trips(&trip, NS_PER_MS, 10);
    round_trip_add(&trip, 3600000 * NS_PER_MS);
    assert_int_equal(round_trip_timeout_ns(&trip, NS_PER_MS), CLIENT_RETRY_MAX_NS);
    add_round_trips(&trip, NS_PER_MS, 50);
    assert_in_range(round_trip_timeout_ns(&trip, NS_PER_MS), NS_PER_MS, 2 * NS_PER_MS);
}

/* ---- The backoff, and the delay. ---- */

static void backoff_follows_the_time_without_progress(void **state)
{
    (void)state;
    struct backoff backoff = {.seed = SEED};
    uint64_t now_ns = NS_PER_MS;
    while (now_ns < 60000 * NS_PER_MS) {
        uint64_t waited_ns = now_ns - NS_PER_MS;
        uint64_t most_ns = waited_ns < 19 * NS_PER_MS ? waited_ns + NS_PER_MS : 20 * NS_PER_MS;
        most_ns = waited_ns > 160 * NS_PER_MS ? waited_ns / 8 : most_ns;
        most_ns =
            waited_ns > 500 * NS_PER_MS ? waited_ns * waited_ns / (4000 * NS_PER_MS) : most_ns;
        most_ns = waited_ns > 2000 * NS_PER_MS ? 1000 * NS_PER_MS : most_ns;
        uint64_t next_ns = backoff_next_ns(&backoff, now_ns, NS_PER_MS);
        assert_in_range(next_ns - now_ns, (most_ns + NS_PER_MS) / 2, most_ns);
        now_ns = next_ns;
    }
    struct backoff rested = backoff;
    assert_int_equal(backoff_next_ns(&rested, now_ns + 10000 * NS_PER_MS, NS_PER_MS),
                     now_ns + 10001 * NS_PER_MS);
    backoff_stay_short(&backoff, now_ns);
    assert_in_range(backoff_next_ns(&backoff, now_ns, NS_PER_MS) - now_ns, 10 * NS_PER_MS,
                    20 * NS_PER_MS);
    backoff_end(&backoff);
    assert_int_equal(backoff_next_ns(&backoff, now_ns, NS_PER_MS), now_ns + NS_PER_MS);
}

static void clients_that_fail_together_repeat_apart(void **state)
{
    (void)state;
    uint32_t counts[10] = {0};
    for (uint64_t seed = 0; seed < 1000; seed++) {
        const struct backoff backoff = {
            .seed = seed, .since_ns = NS_PER_MS, .latest_ns = 2001 * NS_PER_MS};
        counts[(backoff_due_ns(&backoff, 2001 * NS_PER_MS, 0) - 2501 * NS_PER_MS - 1) /
               (50 * NS_PER_MS)]++;
    }
    for (uint32_t i = 0; i < 10; i++) {
        assert_in_range(counts[i], 60, 140);
    }
}

static struct send_control control_after_a_wait(bool was_crowded)
{
    struct send_control control;
    send_control_init(&control, BYTES_MIN, BYTES_MIN, SEED);
    backoff_fail(&control.backoff, 100 * NS_PER_MS);
    send_control_progress(&control, was_crowded, 200 * NS_PER_MS);
    return control;
}

static void delay_outlasts_one_answer_but_not_many_or_a_long_time(void **state)
{
    (void)state;
    struct send_control control = control_after_a_wait(true);
    assert_int_equal(send_control_gap_ns(&control, 1, true),
                     0); /* A mere pause spaces no full request. */
    control.was_refused = true;
    assert_int_equal(send_control_gap_ns(&control, 1, true), 200 * NS_PER_MS);
    assert_in_range(send_control_overdue_ns(&control, 200 * NS_PER_MS, NS_PER_MS), 300 * NS_PER_MS,
                    400 * NS_PER_MS);
    assert_int_equal(send_control_delay_ns(&control, 1000 * NS_PER_MS), 0);
    for (uint64_t i = 0; i < 50; i++) {
        send_control_progress(&control, true, (200 + i) * NS_PER_MS);
        assert_true(i > 0 || send_control_gap_ns(&control, 1, true) > 150 * NS_PER_MS);
    }
    assert_int_equal(send_control_gap_ns(&control, 1, true), 0);
}

static void failover_leaves_no_delay(void **state)
{
    (void)state;
    const struct send_control control = control_after_a_wait(false);
    assert_int_equal(send_control_delay_ns(&control, 200 * NS_PER_MS), 0);
}

static void timeouts_of_one_request_halve_the_window_once_and_for_one_round(void **state)
{
    (void)state;
    struct send_control control;
    send_control_init(&control, KIB, BYTES_MAX, SEED);
    for (uint64_t i = 2; i < 10; i++) {
        window_timed_out(&control.window, NS_PER_MS, i * NS_PER_MS);
    }
    assert_int_equal(control.window.bytes, WINDOW_FIRST_BYTES / 2);
    window_note_limited(&control.window);
    window_answered(&control.window, 10 * NS_PER_MS, 11 * NS_PER_MS);
    assert_int_equal(control.window.bytes, WINDOW_FIRST_BYTES);
}

static void timeout_exceeds_a_long_round_trip(void **state)
{
    (void)state;
    struct round_trip trip = {0};
    add_round_trips(&trip, 600 * NS_PER_MS, 40);
    assert_in_range(round_trip_timeout_ns(&trip, NS_PER_MS), 700 * NS_PER_MS, 900 * NS_PER_MS);
}

/* The wait for the next READ, after the reply to an expired one has taken `took_ns`. */
static uint64_t patience_after_late_reply_ns(struct round_trip *trip, uint64_t took_ns)
{
    struct expired expired = {.token = 7, .sent_ns = 1};
    expired_answer(&expired, trip, 7, 1 + took_ns);
    return round_trip_patience_ns(trip, CLIENT_READ_TIMEOUT_NS);
}

static void one_late_reply_may_be_a_pause_but_two_show_a_long_path(void **state)
{
    (void)state;
    struct round_trip trip = {0};
    round_trip_add(&trip, 100000);
    assert_int_equal(patience_after_late_reply_ns(&trip, ROUND_TRIP_MAX_NS), 1200000000);
    assert_true(patience_after_late_reply_ns(&trip, ROUND_TRIP_MAX_NS) > ROUND_TRIP_MAX_NS);
}

int main(void)
{
    printf("seed %u\n", SEED);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(first_window_lies_within_its_bounds),
        cmocka_unit_test(window_fills_a_long_pipe_within_a_few_round_trips),
        cmocka_unit_test(queue_of_a_long_path_stays_below_three_round_trips),
        cmocka_unit_test(window_keeps_the_queue_of_a_short_pipe_short),
        cmocka_unit_test(window_does_not_grow_while_it_holds_nothing_back),
        cmocka_unit_test(loss_of_one_percent_does_not_shrink_the_window),
        cmocka_unit_test(loss_of_ten_percent_shrinks_the_window_while_it_lasts),
        cmocka_unit_test(window_follows_a_lasting_change_of_the_delay),
        cmocka_unit_test(congestion_halves_the_window_once_for_all_that_was_in_flight),
        cmocka_unit_test(window_grows_by_an_eighth_after_it_has_shrunk),
        cmocka_unit_test(window_does_not_double_while_round_trips_rise),
        cmocka_unit_test(age_of_a_first_request_does_not_set_the_slowest_pace),
        cmocka_unit_test(timeout_follows_the_formula_of_tcp),
        cmocka_unit_test(timeout_lies_above_jitter_and_follows_a_change),
        cmocka_unit_test(pause_of_the_client_is_soon_forgotten),
        cmocka_unit_test(backoff_follows_the_time_without_progress),
        cmocka_unit_test(clients_that_fail_together_repeat_apart),
        cmocka_unit_test(delay_outlasts_one_answer_but_not_many_or_a_long_time),
        cmocka_unit_test(failover_leaves_no_delay),
        cmocka_unit_test(timeouts_of_one_request_halve_the_window_once_and_for_one_round),
        cmocka_unit_test(timeout_exceeds_a_long_round_trip),
        cmocka_unit_test(one_late_reply_may_be_a_pause_but_two_show_a_long_path),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_base_window.c: the states of a window, its pacer, and the reordering window, rule by rule.
 * test_client_window.c runs the window against a model of a path. */
#include "engine/base/flow/reordering.h"
#include "engine/base/flow/window.h"
#include "engine/base/time/units.h"
#include "tests/support/cmocka.h"

constexpr uint32_t KIB = 1024;
constexpr uint32_t MIB = 1024u * KIB;
constexpr uint32_t FRAME_BYTES = KIB;
constexpr uint32_t BYTES_MIN = 4 * KIB;
constexpr uint32_t BYTES_MAX = 16 * MIB;

struct sender {
    struct window window;
    uint64_t rtt_ns;
    uint64_t now_ns;
};

static void pass_rounds(struct sender *sender, uint32_t count, bool is_limited)
{
    for (uint32_t i = 0; i < count; i++) {
        if (is_limited) {
            window_note_limited(&sender->window);
        }
        sender->now_ns += sender->rtt_ns;
        window_answered(&sender->window, sender->now_ns - sender->rtt_ns, sender->now_ns);
    }
}

static struct sender begin(uint32_t bytes, uint64_t rtt_ns)
{
    struct sender sender = {.rtt_ns = rtt_ns};
    window_init(&sender.window, (struct window_limits){BYTES_MIN, bytes, BYTES_MAX});
    pass_rounds(&sender, 1, false);
    return sender;
}

static bool lose(struct sender *sender, uint32_t lost, uint32_t sent)
{
    window_sent(&sender->window, sent, FRAME_BYTES);
    sender->now_ns = max_u64(sender->now_ns, window_due_ns(&sender->window));
    return window_lost(&sender->window, lost, sender->now_ns, sender->now_ns);
}

static uint32_t percent_after_round(struct sender *sender)
{
    const uint64_t before = sender->window.bytes;
    pass_rounds(sender, 1, true);
    return (uint32_t)((100ull * sender->window.bytes + before / 4) / before);
}

/* ---- Slow start and congestion avoidance. ---- */

static void window_doubles_again_after_twelve_cautious_rounds(void **state)
{
    (void)state;
    struct sender sender = begin(128 * KIB, NS_PER_MS);
    window_refused(&sender.window, sender.now_ns, sender.now_ns);
    pass_rounds(&sender, 11, true);
    assert_int_equal(sender.window.state, WINDOW_AVOIDANCE);
    assert_int_equal(percent_after_round(&sender), 112);
    assert_int_equal(sender.window.state, WINDOW_SLOW_START);
    assert_int_equal(percent_after_round(&sender), 200);
}

static void small_window_grows_by_the_smallest_window(void **state)
{
    (void)state;
    struct sender sender = begin(BYTES_MIN, NS_PER_MS);
    window_refused(&sender.window, sender.now_ns, sender.now_ns);
    assert_int_equal(percent_after_round(&sender), 200);
    assert_int_equal(percent_after_round(&sender), 150);
}

static void queue_takes_a_quarter_unless_the_owner_excuses_it(void **state)
{
    (void)state;
    struct sender sender = begin(MIB, NS_PER_MS);
    sender.rtt_ns = 20 * NS_PER_MS;
    assert_int_equal(percent_after_round(&sender), 75);
    window_excuse_delay(&sender.window);
    assert_int_equal(percent_after_round(&sender), 112);
}

/* ---- Heavy loss. ---- */

static void loss_is_heavy_from_eight_frames_and_above_five_percent(void **state)
{
    (void)state;
    struct sender sender = begin(MIB, NS_PER_MS);
    assert_false(lose(&sender, 7, 7));
    assert_false(lose(&sender, 3, 193));
    assert_true(lose(&sender, 1, 1));
    assert_int_equal(sender.window.state, WINDOW_PACED);
    assert_int_equal(sender.window.bytes, MIB / 2);
    assert_false(window_lost(&sender.window, 100, sender.now_ns - 1, sender.now_ns));
}

static void paced_window_grows_by_an_eighth_and_later_by_a_quarter(void **state)
{
    (void)state;
    struct sender sender = begin(128 * KIB, NS_PER_MS);
    assert_true(lose(&sender, 8, 100));
    pass_rounds(&sender, 11, true);
    assert_int_equal(percent_after_round(&sender), 112);
    assert_int_equal(percent_after_round(&sender), 125);
}

static void pacing_outlasts_a_refusal_and_ends_after_128_rounds(void **state)
{
    (void)state;
    struct sender sender = begin(MIB, NS_PER_MS);
    assert_true(lose(&sender, 8, 100));
    window_refused(&sender.window, sender.now_ns, sender.now_ns);
    pass_rounds(&sender, 127, false);
    assert_int_equal(window_burst(&sender.window, FRAME_BYTES, sender.now_ns), 17);
    pass_rounds(&sender, 1, false);
    assert_false(window_is_paced(&sender.window));
    assert_int_equal(sender.window.bytes, MIB / 4);
}

static void congestion_explains_losses_only_after_a_paced_round_has_passed(void **state)
{
    (void)state;
    struct sender sender = begin(MIB, NS_PER_MS);
    assert_true(lose(&sender, 8, 100));
    assert_int_equal(window_losses_explained(&sender.window), 0);
    pass_rounds(&sender, 1, true);
    assert_true(lose(&sender, 8, 100));
    assert_int_equal(window_losses_explained(&sender.window), PATH_LOSSES_MAX);
}

/* The smallest window, paced, after the answer to a request of this many frames. */
static uint32_t window_after_request(uint32_t frames)
{
    struct window window;
    window_init(&window, (struct window_limits){BYTES_MIN, BYTES_MIN, BYTES_MAX});
    assert_true(window_lost(&window, 8, 1, 2));
    window_sent(&window, frames, FRAME_BYTES);
    window_note_limited(&window);
    window_answered(&window, NS_PER_MS, 2 * NS_PER_MS);
    return window.bytes;
}

static void paced_window_grows_for_each_window_of_a_long_request(void **state)
{
    (void)state;
    assert_int_equal(window_after_request(4), 5 * KIB);
    assert_in_range(window_after_request(60), 10 * KIB, 14 * KIB);
}

/* The percentage that heavy loss leaves of a window that has halved from `bytes` and then grown. */
static uint32_t percent_after_second_loss(uint32_t bytes)
{
    struct window window;
    window_init(&window, (struct window_limits){BYTES_MIN, bytes, BYTES_MAX});
    assert_true(window_lost(&window, 8, 1, NS_PER_MS));
    window_note_limited(&window);
    window_answered(&window, NS_PER_MS, 2 * NS_PER_MS);
    const uint32_t grown = window.bytes;
    window_sent(&window, 50, FRAME_BYTES);
    assert_true(window_lost(&window, 8, 2 * NS_PER_MS, 3 * NS_PER_MS));
    return 100 * window.bytes / grown;
}

static void window_halves_if_a_quarter_is_less_than_its_loss(void **state)
{
    (void)state;
    assert_int_equal(percent_after_second_loss(128 * KIB), 75);
    assert_int_equal(percent_after_second_loss(64 * KIB), 50);
}

static void pause_before_heavy_loss_does_not_set_the_pace(void **state)
{
    (void)state;
    struct window window;
    window_init(&window, (struct window_limits){BYTES_MIN, BYTES_MIN, BYTES_MAX});
    window_answered(&window, 0, NS_PER_MS);
    window_answered(&window, NS_PER_MS, NS_PER_SEC);
    assert_true(window_lost(&window, 8, NS_PER_SEC, NS_PER_SEC));
    assert_true(window_burst(&window, FRAME_BYTES, NS_PER_SEC) > 0);
    window_sent(&window, 1, FRAME_BYTES);
    assert_in_range(window_due_ns(&window) - NS_PER_SEC, 1, NS_PER_MS);
}

/* The frames that a paced sender may send if it comes so late. */
static uint32_t burst_after(struct window *window, uint64_t late_ns)
{
    window_sent(window, 16, FRAME_BYTES);
    assert_int_equal(window_burst(window, FRAME_BYTES, window_due_ns(window) - 1), 0);
    return window_burst(window, FRAME_BYTES, window_due_ns(window) + late_ns);
}

static void paced_sender_makes_up_for_late_polls_but_not_for_one_pause(void **state)
{
    (void)state;
    struct window window;
    window_init(&window, (struct window_limits){BYTES_MIN, MIB, BYTES_MAX});
    window_answered(&window, 0, 50 * NS_PER_MS);
    assert_true(window_lost(&window, 8, 1, 50 * NS_PER_MS));
    const uint32_t usual = burst_after(&window, 0);
    assert_int_equal(burst_after(&window, 30 * NS_PER_MS), usual);
    assert_true(burst_after(&window, 30 * NS_PER_MS) > 10 * usual);
    window.state = WINDOW_THROTTLED;
    assert_int_equal(burst_after(&window, 0), 1);
}

static uint32_t percent_after_loss(uint32_t clean_rounds)
{
    struct sender sender = begin(MIB, NS_PER_MS);
    assert_true(lose(&sender, 8, 100));
    pass_rounds(&sender, clean_rounds, false);
    assert_true(lose(&sender, 8, 100));
    return 100 * sender.window.bytes / (MIB / 2);
}

static void loss_takes_only_a_quarter_during_cautious_growth(void **state)
{
    (void)state;
    assert_int_equal(percent_after_loss(0), 50);
    assert_int_equal(percent_after_loss(12), 75);
    assert_int_equal(percent_after_loss(13), 50);
}

static void pacer_sends_a_window_in_quarters_and_ends_before_the_round(void **state)
{
    (void)state;
    struct sender sender = begin(32 * KIB, NS_PER_MS);
    assert_true(lose(&sender, 8, 100));
    assert_int_equal(window_burst(&sender.window, FRAME_BYTES, sender.now_ns), 4 + 1);
    window_sent(&sender.window, 16, FRAME_BYTES);
    assert_int_equal((window_due_ns(&sender.window) - sender.now_ns) / NS_PER_US, 800);
    assert_int_equal(burst_after(&sender.window, NS_PER_SEC), 16 + 4 + 1);
}

/* ---- Throttling. ---- */

static struct sender throttled(uint64_t rtt_ns)
{
    struct sender sender = begin(MIB, rtt_ns);
    for (uint32_t i = 0; i < 20; i++) {
        assert_true(lose(&sender, 8, 8));
    }
    assert_int_equal(sender.window.state, WINDOW_THROTTLED);
    return sender;
}

static void only_a_loss_above_forty_percent_throttles(void **state)
{
    (void)state;
    struct sender sender = begin(BYTES_MIN, NS_PER_MS);
    assert_true(lose(&sender, 8, 8));
    assert_true(lose(&sender, 8, 20));
    assert_int_equal(sender.window.period_ns, NS_PER_MS);
    assert_true(lose(&sender, 8, 19));
    assert_int_equal(sender.window.period_ns, 8 * NS_PER_MS);
    assert_true(lose(&sender, 8, 8));
    assert_int_equal(sender.window.period_ns, 16 * NS_PER_MS);
}

static void slowest_rate_is_one_window_in_50_ms_or_four_round_trips(void **state)
{
    (void)state;
    assert_int_equal(throttled(NS_PER_MS).window.period_ns, 50 * NS_PER_MS);
    assert_int_equal(throttled(100 * NS_PER_MS).window.period_ns, 400 * NS_PER_MS);
}

static void clean_answers_end_the_slowest_rate_within_half_a_second(void **state)
{
    (void)state;
    struct sender sender = throttled(NS_PER_MS);
    const uint64_t end_ns = sender.now_ns + 500 * NS_PER_MS;
    while (sender.window.state == WINDOW_THROTTLED) {
        assert_true(window_burst(&sender.window, FRAME_BYTES, sender.now_ns) > 0);
        window_sent(&sender.window, 1, BYTES_MIN);
        assert_int_equal(window_burst(&sender.window, FRAME_BYTES, sender.now_ns), 0);
        assert_false(lose(&sender, 0, 0));
        pass_rounds(&sender, 1, false);
        sender.now_ns = max_u64(window_due_ns(&sender.window), sender.now_ns);
        assert_true(sender.now_ns < end_ns);
    }
    assert_int_equal(sender.window.state, WINDOW_PACED);
}

static void throttled_rate_stays_while_frames_are_lost(void **state)
{
    (void)state;
    struct sender sender = throttled(NS_PER_MS);
    for (uint32_t i = 0; i < 7; i++) {
        assert_false(lose(&sender, 1, 60));
        pass_rounds(&sender, 8, true);
    }
    assert_int_equal(sender.window.period_ns, 50 * NS_PER_MS);
}

static void one_prompt_answer_ends_the_period_of_a_long_path(void **state)
{
    (void)state;
    struct sender sender = throttled(100 * NS_PER_MS);
    sender.rtt_ns = NS_PER_MS;
    pass_rounds(&sender, 1, false);
    assert_int_equal(sender.window.period_ns, 50 * NS_PER_MS);
}

static void stalled_commits_do_not_set_the_pace(void **state)
{
    (void)state;
    struct sender sender = begin(BYTES_MIN, 2 * NS_PER_SEC);
    window_bound_rtt(&sender.window, NS_PER_MS);
    assert_int_equal(sender.window.period_ns, 50 * NS_PER_MS);
    pass_rounds(&sender, 10, true);
    assert_int_equal(sender.window.period_ns, 50 * NS_PER_MS);
}

/* ---- Late frames. ---- */

static void shrink_is_undone_when_the_remaining_loss_is_not_heavy(void **state)
{
    (void)state;
    struct sender sender = begin(MIB, NS_PER_MS);
    assert_true(lose(&sender, 10, 100));
    assert_false(window_lost(&sender.window, 5, 0, sender.now_ns));
    window_found(&sender.window, 7);
    assert_int_equal(sender.window.bytes, MIB / 2);
    window_found(&sender.window, 1);
    assert_int_equal(sender.window.bytes, MIB);
    assert_int_equal(sender.window.state, WINDOW_SLOW_START);
}

static void shrink_is_final_after_a_round(void **state)
{
    (void)state;
    struct sender sender = begin(MIB, NS_PER_MS);
    assert_true(lose(&sender, 8, 100));
    pass_rounds(&sender, 1, false);
    window_found(&sender.window, 8);
    assert_int_equal(sender.window.bytes, MIB / 2);
}

static void late_frames_do_not_add_up_to_heavy_loss(void **state)
{
    (void)state;
    struct sender sender = begin(MIB, NS_PER_MS);
    assert_false(lose(&sender, 7, 10));
    window_found(&sender.window, 7);
    assert_false(lose(&sender, 7, 10));
}

static uint64_t patience_after_us(struct reordering *reordering, uint64_t late_us, uint64_t rtt_us)
{
    reordering_add(reordering, NS_PER_SEC - late_us * NS_PER_US,
                   &(struct round_trip){rtt_us * NS_PER_US}, NS_PER_SEC);
    return reordering_window_ns(reordering, NS_PER_SEC) / NS_PER_US;
}

static void reordering_window_follows_the_latest_frames_within_a_round_trip(void **state)
{
    (void)state;
    struct reordering reordering = {0};
    assert_int_equal(reordering_window_ns(&reordering, NS_PER_SEC), 0);
    assert_int_equal(patience_after_us(&reordering, 0, 50), 20);
    assert_int_equal(patience_after_us(&reordering, 100, 50), 200);
    assert_int_equal(patience_after_us(&reordering, 30, 50), 200);
    assert_int_equal(patience_after_us(&reordering, 16000, 50), 1000);
    assert_int_equal(patience_after_us(&reordering, 16000, 4000), 4000);
    assert_int_equal(reordering_window_ns(&reordering, 2 * NS_PER_SEC), NS_PER_MS);
    assert_int_equal(reordering_window_ns(&reordering, 6 * NS_PER_SEC), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(window_doubles_again_after_twelve_cautious_rounds),
        cmocka_unit_test(small_window_grows_by_the_smallest_window),
        cmocka_unit_test(queue_takes_a_quarter_unless_the_owner_excuses_it),
        cmocka_unit_test(loss_is_heavy_from_eight_frames_and_above_five_percent),
        cmocka_unit_test(paced_window_grows_by_an_eighth_and_later_by_a_quarter),
        cmocka_unit_test(pacing_outlasts_a_refusal_and_ends_after_128_rounds),
        cmocka_unit_test(congestion_explains_losses_only_after_a_paced_round_has_passed),
        cmocka_unit_test(paced_window_grows_for_each_window_of_a_long_request),
        cmocka_unit_test(window_halves_if_a_quarter_is_less_than_its_loss),
        cmocka_unit_test(pause_before_heavy_loss_does_not_set_the_pace),
        cmocka_unit_test(paced_sender_makes_up_for_late_polls_but_not_for_one_pause),
        cmocka_unit_test(loss_takes_only_a_quarter_during_cautious_growth),
        cmocka_unit_test(pacer_sends_a_window_in_quarters_and_ends_before_the_round),
        cmocka_unit_test(only_a_loss_above_forty_percent_throttles),
        cmocka_unit_test(slowest_rate_is_one_window_in_50_ms_or_four_round_trips),
        cmocka_unit_test(clean_answers_end_the_slowest_rate_within_half_a_second),
        cmocka_unit_test(throttled_rate_stays_while_frames_are_lost),
        cmocka_unit_test(one_prompt_answer_ends_the_period_of_a_long_path),
        cmocka_unit_test(stalled_commits_do_not_set_the_pace),
        cmocka_unit_test(shrink_is_undone_when_the_remaining_loss_is_not_heavy),
        cmocka_unit_test(shrink_is_final_after_a_round),
        cmocka_unit_test(late_frames_do_not_add_up_to_heavy_loss),
        cmocka_unit_test(reordering_window_follows_the_latest_frames_within_a_round_trip),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

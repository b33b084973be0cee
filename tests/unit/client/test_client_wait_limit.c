/* test_client_wait_limit.c: a limit counts waiting time, but only a part of an absence. */
#include "engine/client/protocol/wait_limit.h"

#include "engine/base/prng.h"
#include "tests/support/cmocka.h"

constexpr uint32_t LIMIT_NS = 1'600'000'000;
constexpr uint32_t STEP_NS = LIMIT_NS / WAIT_STEPS;
constexpr uint64_t START_NS = 5'000'000'000;
constexpr uint64_t ABSENCE_NS = 100ull * LIMIT_NS;

static struct wait_limit begin(void)
{
    struct wait_limit limit;
    wait_limit_begin(&limit, LIMIT_NS, START_NS);
    return limit;
}

/* The real time until the limit passes if the client alternates between polling for `present_ns`
 * and being absent for `absent_ns`. */
static uint64_t real_ns_with_pauses(uint64_t present_ns, uint64_t absent_ns)
{
    struct wait_limit limit = begin();
    uint64_t now_ns = START_NS;
    uint64_t pause_ns = now_ns + present_ns;
    while (!wait_limit_is_over(&limit, 0)) {
        now_ns = wait_limit_deadline_ns(&limit, 0);
        if (now_ns >= pause_ns) {
            now_ns = pause_ns + absent_ns;
            pause_ns = now_ns + present_ns;
        }
        wait_limit_poll(&limit, now_ns);
    }
    return now_ns - START_NS;
}

static void regular_polls_count_completely(void **state)
{
    (void)state;
    assert_int_equal(real_ns_with_pauses(UINT32_MAX, 0), LIMIT_NS);
}

static void polls_that_are_late_by_half_a_step_count_completely(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        struct wait_limit limit = begin();
        uint64_t now_ns = START_NS;
        while (!wait_limit_is_over(&limit, 0)) {
            now_ns = wait_limit_deadline_ns(&limit, 0) + prng_below(&prng, STEP_NS / 2);
            wait_limit_poll(&limit, now_ns);
            assert_int_equal(limit.waited_ns, now_ns - START_NS);
        }
        assert_in_range(now_ns - START_NS, LIMIT_NS, LIMIT_NS + STEP_NS / 2);
    }
}

static void absence_counts_as_one_step(void **state)
{
    (void)state;
    struct wait_limit limit = begin();
    wait_limit_poll(&limit, START_NS + 1000);
    wait_limit_poll(&limit, START_NS + 1000 + ABSENCE_NS);
    assert_int_equal(limit.waited_ns, 1000 + STEP_NS);
    assert_false(wait_limit_is_over(&limit, 0));
    assert_int_equal(wait_limit_deadline_ns(&limit, 0), limit.polled_ns + STEP_NS / 2);
}

static void absence_after_replies_does_not_count(void **state)
{
    (void)state;
    struct wait_limit limit = begin();
    uint64_t now_ns = START_NS;
    for (uint32_t i = 0; i < 10 * WAIT_STEPS; i++) {
        wait_limit_allow_absence(&limit);
        wait_limit_poll(&limit, now_ns += ABSENCE_NS);
    }
    assert_int_equal(limit.waited_ns, 0);
    wait_limit_allow_absence(&limit);
    wait_limit_poll(&limit, now_ns += 1000); /* The caller polls between two steps of work. */
    wait_limit_poll(&limit, now_ns += ABSENCE_NS);
    assert_int_equal(limit.waited_ns, 1000);
    wait_limit_poll(&limit, now_ns + ABSENCE_NS); /* There was no reply since the last absence. */
    assert_int_equal(limit.waited_ns, 1000 + STEP_NS);
}

/* For example a guest, a container with a CPU quota, or a client that is stopped often. */
static void limit_passes_in_bounded_time_on_a_machine_that_pauses(void **state)
{
    (void)state;
    const uint64_t ms = 1000000;
    assert_int_equal(real_ns_with_pauses(84 * ms, 16 * ms), LIMIT_NS);
    assert_in_range(real_ns_with_pauses(15 * ms, 85 * ms), LIMIT_NS, LIMIT_NS + 100 * ms);
    assert_in_range(real_ns_with_pauses(150 * ms, 850 * ms), LIMIT_NS, 10ull * LIMIT_NS);
    assert_in_range(real_ns_with_pauses(1, ABSENCE_NS), LIMIT_NS, (WAIT_STEPS + 1) * ABSENCE_NS);
}

static void wait_that_begins_during_an_absence_lasts_for_the_whole_limit(void **state)
{
    (void)state;
    for (uint32_t excused = 0; excused < 2; excused++) {
        struct wait_limit limit = begin();
        if (excused == 1) {
            wait_limit_allow_absence(&limit);
        }
        uint64_t now_ns = START_NS + ABSENCE_NS;
        uint64_t mark = wait_limit_mark(&limit, now_ns);
        wait_limit_poll(&limit, now_ns);
        while (!wait_limit_is_over(&limit, mark)) {
            now_ns = wait_limit_deadline_ns(&limit, mark);
            wait_limit_poll(&limit, now_ns);
        }
        assert_int_equal(now_ns, START_NS + ABSENCE_NS + LIMIT_NS);
        assert_int_equal(wait_limit_deadline_ns(&limit, mark), UINT64_MAX);
    }
}

static void infinite_limit_never_passes(void **state)
{
    (void)state;
    struct wait_limit limit;
    wait_limit_begin(&limit, UINT64_MAX, START_NS);
    wait_limit_poll(&limit, START_NS + ABSENCE_NS);
    assert_false(wait_limit_is_over(&limit, 0));
    assert_true(wait_limit_deadline_ns(&limit, 0) > START_NS + 1000 * ABSENCE_NS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(regular_polls_count_completely),
        cmocka_unit_test(polls_that_are_late_by_half_a_step_count_completely),
        cmocka_unit_test(absence_counts_as_one_step),
        cmocka_unit_test(absence_after_replies_does_not_count),
        cmocka_unit_test(limit_passes_in_bounded_time_on_a_machine_that_pauses),
        cmocka_unit_test(wait_that_begins_during_an_absence_lasts_for_the_whole_limit),
        cmocka_unit_test(infinite_limit_never_passes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_lag_trend.c: the verdict on a follower's lag, in virtual time. */
#include "engine/tools/health/lag_trend.h"

#include "engine/base/time/units.h"
#include "tests/support/cmocka.h"

constexpr uint32_t SAMPLE_MS = 10;
constexpr uint32_t FIRST = 1'000'000'000; /* The leader's index and offset at the first sample. */
constexpr uint64_t VERDICT_MS = LAG_PERIODS * (LAG_PERIOD_NS / NS_PER_MS + SAMPLE_MS);

/* Rates are in entries a millisecond. */
struct course {
    uint64_t lag;
    uint64_t leader_rate;
    uint64_t follower_rate;
    uint64_t write_ms;    /* The follower's position moves only so often; 0: all the time. */
    uint64_t old_records; /* Further records in each entry that the follower gets. */
};

static uint32_t took_ms;

static enum lag_verdict follow(struct course course)
{
    struct lag_trend trend = {0};
    for (took_ms = 0; took_ms <= VERDICT_MS; took_ms += SAMPLE_MS) {
        uint64_t written_ms = took_ms - (course.write_ms == 0 ? 0 : took_ms % course.write_ms);
        uint64_t leader = FIRST + course.leader_rate * took_ms;
        uint64_t got = course.follower_rate * written_ms;
        uint64_t records = 1 + course.old_records;
        const struct lag_sample sample = {
            .at_ns = (uint64_t)took_ms * NS_PER_MS,
            .in[LAG_ENTRIES] = {leader, FIRST - course.lag + got},
            .in[LAG_RECORDS] = {leader, FIRST - course.lag * records + got * records},
        };
        enum lag_verdict verdict = lag_trend_add(&trend, &sample);
        if (verdict != LAG_UNKNOWN) {
            return verdict;
        }
    }
    return LAG_UNKNOWN;
}

static void lag_that_stays_or_grows_persists(void **state)
{
    (void)state;
    assert_int_equal(follow((struct course){15000, 100, 100}), LAG_PERSISTS);
    assert_int_equal(follow((struct course){15000, 100, 90}), LAG_PERSISTS);
    assert_int_equal(follow((struct course){15000, 0, 0}), LAG_PERSISTS);
    for (uint64_t write_ms = 1; write_ms <= 200; write_ms++) {
        assert_int_equal(follow((struct course){15000, 100, 90, write_ms}), LAG_PERSISTS);
    }
    assert_int_equal(follow((struct course){15000, 100, 100, 150}), LAG_PERSISTS);
}

static void follower_that_keeps_up_passes_at_once(void **state)
{
    (void)state;
    assert_int_equal(follow((struct course){LAG_FEW_ENTRIES, 100, 100}), LAG_PASSES);
    assert_int_equal(took_ms, 0);
    assert_int_equal(follow((struct course){100 * SAMPLE_MS, 100, 100}), LAG_PASSES);
    assert_int_equal(took_ms, SAMPLE_MS);
}

static void follower_that_gains_passes(void **state)
{
    (void)state;
    assert_int_equal(follow((struct course){15000, 0, 1}), LAG_PASSES);
    assert_true(took_ms < VERDICT_MS / 2);
    assert_int_equal(follow((struct course){150000, 1000, 1001}), LAG_PASSES);
    assert_int_equal(follow((struct course){15000, 100, 10, .old_records = 20}), LAG_PASSES);
    for (uint64_t write_ms = 1; write_ms <= 200; write_ms++) {
        assert_int_equal(follow((struct course){150000, 100, 110, write_ms}), LAG_PASSES);
    }
}

static void two_samples_show_only_a_gain_above_the_noise(void **state)
{
    (void)state;
    const struct lag_pair before = {5000, 100};
    uint64_t elapsed_ns = 20ull * LAG_NOISE_NS;
    assert_true(lag_has_shrunk(before, (struct lag_pair){6000, 1151}, elapsed_ns));
    assert_false(lag_has_shrunk(before, (struct lag_pair){6000, 1150}, elapsed_ns));
    assert_false(lag_has_shrunk(before, before, elapsed_ns));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lag_that_stays_or_grows_persists),
        cmocka_unit_test(follower_that_keeps_up_passes_at_once),
        cmocka_unit_test(follower_that_gains_passes),
        cmocka_unit_test(two_samples_show_only_a_gain_above_the_noise),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_cpu_sharing.c: when the poll loops share one CPU, and for how long. */
#include "engine/node/cpu_sharing.h"
#include "tests/support/cmocka.h"

constexpr uint64_t START_NS = 1'000'000'000'000;
constexpr uint64_t PERIOD_NS = 100'000'000; /* The period in which a host limits CPU time. */
constexpr uint64_t MINUTE_NS = 60'000'000'000;

static struct cpu_sharing sharing;

/* Simulate a machine. If its host limits CPU time, it pauses the machine once a period while the
 * loops run on different CPUs. Returns the number of pauses. */
static uint32_t run(bool limits, uint64_t *now_ns, uint64_t length_ns)
{
    uint32_t pauses = 0;
    for (uint64_t end_ns = *now_ns + length_ns; *now_ns < end_ns; *now_ns += PERIOD_NS) {
        cpu_sharing_load(&sharing, *now_ns, 2);
        cpu_sharing_step(&sharing, *now_ns);
        if (limits && !sharing.together) {
            cpu_sharing_pause(&sharing, *now_ns);
            pauses++;
        }
    }
    return pauses;
}

static void single_pauses_change_nothing(void **state)
{
    (void)state;
    cpu_sharing_init(&sharing, false);
    for (uint64_t i = 0; i < 1000; i++) {
        cpu_sharing_pause(&sharing, START_NS + i * CPU_SHARING_PAUSES_NS * 2 / 3);
        assert_false(sharing.limited);
    }
}

static void the_loops_separate_less_and_less_often_under_a_limit(void **state)
{
    (void)state;
    cpu_sharing_init(&sharing, false);
    uint64_t now_ns = START_NS;
    assert_int_equal(run(true, &now_ns, MINUTE_NS), CPU_SHARING_PAUSES);
    assert_true(sharing.together);
    assert_true(run(true, &now_ns, 60 * MINUTE_NS) <= 6 * CPU_SHARING_PAUSES);
    assert_int_equal(sharing.stay_ns, CPU_SHARING_STAY_MAX_NS);
    assert_true(run(true, &now_ns, 600 * MINUTE_NS) <= 10 * CPU_SHARING_PAUSES);
}

static void the_loops_separate_when_the_limit_is_gone(void **state)
{
    (void)state;
    cpu_sharing_init(&sharing, false);
    uint64_t now_ns = START_NS;
    (void)run(true, &now_ns, (CPU_SHARING_PAUSES + 1) * PERIOD_NS);
    assert_true(sharing.together);
    (void)run(false, &now_ns, CPU_SHARING_STAY_MIN_NS);
    assert_false(sharing.together);
}

static void under_a_quota_the_loops_never_separate(void **state)
{
    (void)state;
    cpu_sharing_init(&sharing, true);
    uint64_t now_ns = START_NS;
    (void)run(false, &now_ns, 600 * MINUTE_NS);
    assert_true(sharing.together);
}

static void the_loops_share_a_cpu_only_under_a_concurrent_load(void **state)
{
    (void)state;
    cpu_sharing_init(&sharing, true);
    static const struct {
        uint64_t after_ns;
        uint32_t outstanding;
        bool together;
    } steps[] = {
        {0, 1, false},
        {0, 2, true},
        {CPU_SHARING_CONCURRENT_NS - 1, 1, true},
        {CPU_SHARING_CONCURRENT_NS, 1, false},
    };
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        cpu_sharing_load(&sharing, START_NS + steps[i].after_ns, steps[i].outstanding);
        cpu_sharing_step(&sharing, START_NS + steps[i].after_ns);
        assert_int_equal(sharing.together, steps[i].together);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(single_pauses_change_nothing),
        cmocka_unit_test(the_loops_separate_less_and_less_often_under_a_limit),
        cmocka_unit_test(the_loops_separate_when_the_limit_is_gone),
        cmocka_unit_test(under_a_quota_the_loops_never_separate),
        cmocka_unit_test(the_loops_share_a_cpu_only_under_a_concurrent_load),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_cpu_budget.c: the CPU budget of a process under a quota. */
#include "engine/base/time/units.h"
#include "engine/node/cpu_budget.h"
#include "tests/support/cmocka.h"

constexpr uint64_t START_NS = 1'000'000'000'000;

static struct cpu_budget budget;

static void a_quota_limits_the_budget_unless_it_allows_all_cpus(void **state)
{
    (void)state;
    cpu_budget_init(&budget, 2, CPU_BUDGET_NONE);
    assert_false(cpu_budget_is_limited(&budget));
    cpu_budget_init(&budget, 2, 2300);
    assert_false(cpu_budget_is_limited(&budget));
    cpu_budget_init(&budget, 2, 1700);
    assert_true(cpu_budget_is_limited(&budget));
    assert_int_equal(budget.millicpus, 1530);
    cpu_budget_init(&budget, 2, 2100); /* Kernel threads get a part of the quota. */
    assert_true(cpu_budget_is_limited(&budget));
    cpu_budget_init(&budget, 1, 1700);
    assert_false(cpu_budget_is_limited(&budget));
}

static void using_too_much_exceeds_the_budget_and_idling_restores_it(void **state)
{
    (void)state;
    cpu_budget_init(&budget, 2, 1000); /* 0.9 of a CPU. */
    cpu_budget_account(&budget, START_NS, 5000 * NS_PER_MS);
    assert_false(cpu_budget_is_overdrawn(&budget));
    cpu_budget_account(&budget, START_NS + NS_PER_MS, 5001 * NS_PER_MS);
    assert_true(cpu_budget_is_overdrawn(&budget));
    assert_int_equal(budget.left_ns, -100000);
    cpu_budget_account(&budget, START_NS + 2 * NS_PER_MS, 5001 * NS_PER_MS);
    assert_false(cpu_budget_is_overdrawn(&budget));
    assert_int_equal(budget.left_ns, 800000);
}

static void the_budget_is_bounded_in_both_directions(void **state)
{
    (void)state;
    cpu_budget_init(&budget, 2, 1000);
    uint64_t now_ns = START_NS;
    uint64_t used_ns = 0;
    cpu_budget_account(&budget, now_ns, used_ns);
    for (uint32_t i = 0; i < 1000; i++) {
        now_ns += NS_PER_MS;
        used_ns += 2 * NS_PER_MS;
        cpu_budget_account(&budget, now_ns, used_ns);
    }
    assert_int_equal(budget.left_ns, -CPU_BUDGET_BURST_NS);
    for (uint32_t i = 0; i < 1000; i++) {
        now_ns += NS_PER_MS;
        cpu_budget_account(&budget, now_ns, used_ns);
    }
    assert_int_equal(budget.left_ns, CPU_BUDGET_BURST_NS);
    now_ns += 3600 * 1000 * NS_PER_MS; /* The loop was blocked, so nothing was accounted for. */
    cpu_budget_account(&budget, now_ns, used_ns + 60 * 1000 * NS_PER_MS);
    assert_int_equal(budget.left_ns, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_quota_limits_the_budget_unless_it_allows_all_cpus),
        cmocka_unit_test(using_too_much_exceeds_the_budget_and_idling_restores_it),
        cmocka_unit_test(the_budget_is_bounded_in_both_directions),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

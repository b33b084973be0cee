/* test_bench_cost.c: the meter counts only its spans, and does not guess what it cannot read. */
#include "bench/result/cost.h"
#include "tests/support/cmocka.h"

#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

constexpr uint64_t WORK_NS = 10'000'000;

static uint64_t own_cpu_ns(void)
{
    return cost_clock_ns(CLOCK_THREAD_CPUTIME_ID).value;
}

static void work(void)
{
    uint64_t end_ns = own_cpu_ns() + WORK_NS;
    while (own_cpu_ns() < end_ns) {
    }
}

static void time_between_spans_is_not_counted(void **state)
{
    (void)state;
    struct cost_meter meter;
    pid_t servers[] = {getpid(), getpid(), getpid()};
    uint64_t begin_ns = own_cpu_ns();
    cost_meter_init(&meter, servers, 3, nullptr);
    for (uint32_t i = 0; i < 2; i++) {
        cost_meter_resume(&meter);
        work();
        cost_meter_stop(&meter);
        work();
    }
    uint64_t most_ns = own_cpu_ns() - begin_ns - 2 * WORK_NS;
    struct result_cost cost = cost_meter_result(&meter, 1);
    assert_in_range(cost.client_cpu_ns.value, 2 * WORK_NS, most_ns);
    assert_in_range(cost.leader_cpu_ns.value, 2 * WORK_NS, most_ns);
    assert_in_range(cost.follower_cpu_ns.value, 2 * WORK_NS, most_ns);
    assert_in_range(cost.servers_cpu_ns.value, 6 * WORK_NS, 3 * most_ns);
    assert_false(cost.flushes.known);
    assert_false(cost_meter_result(&meter, COST_NO_LEADER).leader_cpu_ns.known);
    assert_false(cost_meter_result(&meter, COST_NO_LEADER).follower_cpu_ns.known);
}

static void server_that_ends_makes_its_sums_unknown(void **state)
{
    (void)state;
    struct cost_meter meter;
    pid_t servers[] = {getpid(), fork()};
    if (servers[1] == 0) {
        _exit(0);
    }
    cost_meter_init(&meter, servers, 2, nullptr);
    cost_meter_resume(&meter);
    assert_int_equal(waitpid(servers[1], nullptr, 0), servers[1]);
    cost_meter_stop(&meter);
    struct result_cost cost = cost_meter_result(&meter, 0);
    assert_true(cost.leader_cpu_ns.known);
    assert_false(cost.follower_cpu_ns.known);
    assert_false(cost.servers_cpu_ns.known);
    assert_false(cost.disk_bytes.known);
}

static void count_that_falls_stays_unknown(void **state)
{
    (void)state;
    struct cost_count sum = {.known = true};
    cost_add_growth(&sum, (struct cost_count){true, 5}, (struct cost_count){true, 12});
    assert_int_equal(sum.value, 7);
    cost_add_growth(&sum, (struct cost_count){true, 12}, (struct cost_count){true, 3});
    cost_add_growth(&sum, (struct cost_count){true, 3}, (struct cost_count){true, 4});
    assert_false(sum.known);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(time_between_spans_is_not_counted),
        cmocka_unit_test(server_that_ends_makes_its_sums_unknown),
        cmocka_unit_test(count_that_falls_stays_unknown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

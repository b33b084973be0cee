/* test_polling_thread.c: on which CPU a polling thread runs, and what the kernel counts of it. */
#define _GNU_SOURCE /* CPU sets */
#include "engine/node/polling_thread.h"
#include "tests/support/cmocka.h"

#include <sched.h>

static cpu_set_t allowed(void)
{
    cpu_set_t set;
    CPU_ZERO(&set);
    assert_int_equal(sched_getaffinity(0, sizeof(set), &set), 0);
    return set;
}

/* The number of CPUs that the wrapped call allows this thread; 0: call the kernel. */
static uint32_t cpu_count;

/* NOLINTBEGIN(readability-identifier-naming) */
int __real_sched_getaffinity(pid_t thread, size_t bytes, cpu_set_t *set);
int __wrap_sched_getaffinity(pid_t thread, size_t bytes, cpu_set_t *set);
int __wrap_sched_getaffinity(pid_t thread, size_t bytes, cpu_set_t *set)
{
    if (cpu_count == 0) {
        return __real_sched_getaffinity(thread, bytes, set);
    }
    CPU_ZERO(set);
    for (uint32_t i = 0; i < cpu_count; i++) {
        CPU_SET(2 * i + 1, set);
    }
    return 0;
}
/* NOLINTEND(readability-identifier-naming) */

static void a_common_cpu_exists_only_among_two_allowed_ones(void **state)
{
    (void)state;
    for (cpu_count = 4; cpu_count > 0; cpu_count--) {
        assert_int_equal(polling_thread_common_cpu(-1), cpu_count == 2 ? 3 : -1);
        assert_int_equal(polling_thread_common_cpu(1), cpu_count == 2 ? 1 : -1);
    }
}

static void the_common_cpu_is_an_allowed_one(void **state)
{
    (void)state;
    cpu_set_t set = allowed();
    int cpu = polling_thread_common_cpu(-1);
    assert_int_equal(cpu >= 0, CPU_COUNT(&set) == 2);
    for (int i = 0; cpu >= 0 && i < CPU_SETSIZE; i++) {
        bool may_run = CPU_ISSET((size_t)i, &set);
        assert_int_equal(polling_thread_common_cpu(i), may_run ? i : cpu);
    }
    if (cpu >= 0) {
        assert_int_equal(polling_thread_common_cpu(CPU_SETSIZE), cpu);
    }
}

static void a_thread_moves_to_the_common_cpu_and_back(void **state)
{
    (void)state;
    cpu_set_t before = allowed();
    int cpu = polling_thread_common_cpu(-1);
    if (cpu < 0) {
        print_message("this thread may not run on exactly two CPUs\n");
        skip();
    }
    polling_thread_init();
    for (uint32_t i = 0; i < 2; i++) {
        assert_true(polling_thread_move(cpu));
        cpu_set_t there = allowed();
        assert_int_equal(CPU_COUNT(&there), 1);
        assert_true(CPU_ISSET((size_t)cpu, &there));
        assert_int_equal(polling_thread_common_cpu(cpu), -1);
        assert_true(polling_thread_move(-1));
        cpu_set_t after = allowed();
        assert_true(CPU_EQUAL(&after, &before));
    }
}

static void put_on(int cpu)
{
    cpu_set_t set;
    CPU_ZERO(&set);
    CPU_SET((size_t)cpu, &set);
    assert_int_equal(sched_setaffinity(0, sizeof(set), &set), 0);
}

static void a_thread_stays_where_the_user_puts_it(void **state)
{
    (void)state;
    cpu_set_t before = allowed();
    int cpu = polling_thread_common_cpu(-1);
    if (cpu < 0) {
        print_message("this thread may not run on exactly two CPUs\n");
        skip();
    }
    int other = 0;
    while (other == cpu || !CPU_ISSET((size_t)other, &before)) {
        other++;
    }
    for (uint32_t i = 0; i < 2; i++) {
        polling_thread_init();
        bool moved = i == 0;
        assert_true(!moved || polling_thread_move(cpu));
        put_on(other);
        assert_int_equal(polling_thread_move(moved ? -1 : cpu), false);
        assert_int_equal(polling_thread_move(cpu), false);
        assert_true(polling_thread_move(-1));
        cpu_set_t after = allowed();
        assert_int_equal(CPU_COUNT(&after), 1);
        assert_true(CPU_ISSET((size_t)other, &after));
        assert_int_equal(sched_setaffinity(0, sizeof(before), &before), 0);
    }
}

static void a_cpu_that_does_not_exist_is_refused(void **state)
{
    (void)state;
    cpu_set_t before = allowed();
    assert_false(polling_thread_move(CPU_SETSIZE - 1));
    cpu_set_t after = allowed();
    assert_true(CPU_EQUAL(&after, &before));
}

static void the_kernel_counts_how_long_a_thread_waits(void **state)
{
    (void)state;
    uint64_t first_ns = 0;
    uint64_t second_ns = 0;
    polling_thread_init();
    assert_true(polling_thread_waited(&first_ns));
    assert_int_equal(sched_yield(), 0);
    assert_true(polling_thread_waited(&second_ns));
    assert_true(second_ns >= first_ns);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_common_cpu_exists_only_among_two_allowed_ones),
        cmocka_unit_test(the_common_cpu_is_an_allowed_one),
        cmocka_unit_test(a_thread_moves_to_the_common_cpu_and_back),
        cmocka_unit_test(a_thread_stays_where_the_user_puts_it),
        cmocka_unit_test(a_cpu_that_does_not_exist_is_refused),
        cmocka_unit_test(the_kernel_counts_how_long_a_thread_waits),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

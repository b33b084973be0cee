/* test_poll_loop.c: the poll loop: one set runs at a time, its clock stops with it, and every task
 * ends cleanly. Threads are real; the tests check orders and counts, no durations. */
#define _GNU_SOURCE /* sched_getcpu() */
#include "engine/base/clock.h"
#include "engine/node/poll_loop.h"
#include "tests/support/cmocka.h"

#include <errno.h>
#include <sched.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

constexpr uint64_t PAUSE_NS = 200'000'000;

/* A task that counts its calls. The loop's thread writes; the test reads only while the set does
 * not run, or after the thread has ended. */
struct probe {
    pthread_t opened_on;
    uint32_t opens;
    uint32_t closes;
    uint32_t stops;
    uint32_t polls_to_stop; /* How many polls it needs after stop(). */
    uint32_t more_work;     /* What a poll reports beyond 1. */
    int open_result;
    bool wrong_thread;
    bool clock_fell;
    bool closed_early; /* It was closed before it had stopped. */
    uint64_t opened_ns;
    uint64_t last_ns;
    uint64_t lag_ns; /* How far its clock was behind the machine's at the latest poll. */
    _Atomic uint64_t polls;
};

static struct probe probes[4];
static struct poll_loop loop;
static _Atomic uint32_t entered;
static _Atomic uint32_t left;

static int probe_open(void *context, uint64_t now_ns, struct fault *fault)
{
    struct probe *probe = context;
    probe->opened_on = pthread_self();
    probe->opens++;
    probe->opened_ns = now_ns;
    probe->last_ns = now_ns;
    if (probe->open_result != 0) {
        fault_set(fault, FAULT_FAILED, "this task does not open");
    }
    return probe->open_result;
}

static uint32_t probe_poll(void *context, uint64_t now_ns)
{
    struct probe *probe = context;
    probe->wrong_thread |= !pthread_equal(probe->opened_on, pthread_self());
    probe->clock_fell |= now_ns < probe->last_ns;
    probe->lag_ns = clock_now_ns() - now_ns;
    probe->last_ns = now_ns;
    if (probe->stops > 0 && probe->polls_to_stop > 0) {
        probe->polls_to_stop--;
    }
    atomic_fetch_add(&probe->polls, 1);
    return 1 + probe->more_work;
}

static bool probe_is_working(const void *context)
{
    (void)context;
    return false;
}

static uint64_t probe_deadline_ns(const void *context)
{
    (void)context;
    return UINT64_MAX;
}

static void probe_stop(void *context)
{
    struct probe *probe = context;
    probe->stops++;
}

static bool probe_is_stopped(const void *context)
{
    const struct probe *probe = context;
    return probe->stops > 0 && probe->polls_to_stop == 0;
}

static void probe_close(void *context)
{
    struct probe *probe = context;
    probe->closes++;
    probe->closed_early = probe->opens > 0 && !probe_is_stopped(probe);
}

static void enter(void)
{
    atomic_fetch_add(&entered, 1);
}

static void leave(void)
{
    atomic_fetch_add(&left, 1);
}

static struct poll_loop_task task_of(struct probe *probe)
{
    return (struct poll_loop_task){.context = probe,
                                   .open = probe_open,
                                   .poll = probe_poll,
                                   .is_working = probe_is_working,
                                   .deadline_ns = probe_deadline_ns,
                                   .stop = probe_stop,
                                   .is_stopped = probe_is_stopped,
                                   .close = probe_close};
}

/* Two sets of two tasks. */
static int setup(void **state)
{
    (void)state;
    memset(probes, 0, sizeof probes);
    atomic_store(&entered, 0);
    atomic_store(&left, 0);
    struct poll_loop_config config = {
        .cpu = -1, .idle = IDLE_YIELD, .common_cpu = -1, .enter = enter, .leave = leave};
    poll_loop_init(&loop, &config);
    for (uint32_t i = 0; i < 2; i++) {
        struct poll_loop_set set = {
            .task_count = 2, .tasks = {task_of(&probes[2 * i]), task_of(&probes[2 * i + 1])}};
        assert_int_equal(poll_loop_add_set(&loop, &set), i);
    }
    return 0;
}

static void start(void)
{
    struct fault fault = {0};
    assert_int_equal(poll_loop_start(&loop, &fault), 0);
}

static void nap(uint64_t ns)
{
    struct timespec time = {.tv_nsec = (long)ns};
    (void)nanosleep(&time, nullptr);
}

/* Wait until each task of the set was polled `count` more times. */
static void wait_polls(uint32_t set, uint64_t count)
{
    for (uint32_t i = 2 * set; i < 2 * set + 2; i++) {
        uint64_t wanted = atomic_load(&probes[i].polls) + count;
        while (atomic_load(&probes[i].polls) < wanted) {
            nap(100000);
        }
    }
}

static void every_task_is_opened_and_none_is_polled_before_a_set_is_selected(void **state)
{
    (void)state;
    start();
    nap(2000000);
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(probes[i].opens, 1);
        assert_int_equal(atomic_load(&probes[i].polls), 0);
        assert_false(pthread_equal(probes[i].opened_on, pthread_self()));
    }
    assert_int_equal(atomic_load(&entered), 1);
    poll_loop_stop(&loop);
    assert_int_equal(atomic_load(&left), 1);
}

static void one_set_runs_at_a_time_and_all_its_tasks_in_turn(void **state)
{
    (void)state;
    start();
    for (uint32_t round = 0; round < 6; round++) {
        uint32_t runs = round % 2;
        uint32_t idle = 1 - runs;
        poll_loop_select(&loop, runs);
        uint64_t before = atomic_load(&probes[2 * idle].polls);
        wait_polls(runs, 10);
        assert_int_equal(atomic_load(&probes[2 * idle].polls), before);
        assert_int_equal(atomic_load(&probes[2 * idle + 1].polls), before);
        poll_loop_select(&loop, POLL_LOOP_NONE);
        assert_int_equal(atomic_load(&probes[2 * runs].polls),
                         atomic_load(&probes[2 * runs + 1].polls));
    }
    poll_loop_stop(&loop);
    for (uint32_t i = 0; i < 4; i++) {
        assert_false(probes[i].wrong_thread);
    }
}

static uint64_t outstanding;

static uint64_t probe_outstanding(const void *context)
{
    (void)context;
    return outstanding;
}

static void loop_yields_between_tasks_only_to_a_concurrent_load(void **state)
{
    for (uint32_t i = 0; i < 4; i++) {
        (void)setup(state);
        loop.config.shares_cpu = i % 2 == 1;
        outstanding = 1 + i / 2;
        loop.sets[0].tasks[0].outstanding = probe_outstanding;
        start();
        poll_loop_select(&loop, 0);
        wait_polls(0, 10);
        poll_loop_select(&loop, POLL_LOOP_NONE);
        /* One yield after each poll of the first task. Both tasks always report work, so the idle
         * policy adds none. */
        bool yields = loop.config.shares_cpu && outstanding > 1;
        assert_int_equal(loop.idles[0].yield_count, yields ? atomic_load(&probes[0].polls) : 0);
        poll_loop_stop(&loop);
    }
}

static bool probe_leads(const void *context)
{
    return context == &probes[1];
}

/* How often the leader is polled in an iteration in which each of three tasks does `work`. */
static uint64_t leader_polls_with(uint32_t work)
{
    (void)setup(nullptr);
    struct poll_loop_set *set = &loop.sets[0];
    set->task_count = 3;
    for (uint32_t i = 0; i < set->task_count; i++) {
        probes[i].more_work = work - 1;
        set->tasks[i] = task_of(&probes[i]);
        set->tasks[i].leads = probe_leads;
    }
    loop.set_count = 1;
    start();
    poll_loop_select(&loop, 0);
    wait_polls(0, 10);
    poll_loop_stop(&loop);
    uint64_t iterations = atomic_load(&probes[0].polls);
    assert_int_equal(atomic_load(&probes[2].polls), iterations);
    assert_int_equal(atomic_load(&probes[1].polls) % iterations, 0);
    for (uint32_t i = 0; i < set->task_count; i++) {
        assert_false(probes[i].clock_fell);
    }
    return atomic_load(&probes[1].polls) / iterations;
}

static void leader_is_polled_after_each_follower_that_did_little_work(void **state)
{
    (void)state;
    assert_int_equal(leader_polls_with(POLL_LOOP_LIGHT_WORK), 2);
    assert_int_equal(leader_polls_with(POLL_LOOP_LIGHT_WORK + 1), 1);
}

static void every_set_may_move_to_the_common_cpu(void **state)
{
    (void)state;
    loop.config.idle = IDLE_AUTO;
    loop.config.common_cpu = sched_getcpu();
    start();
    for (uint32_t i = 0; i < 2; i++) {
        assert_int_equal(loop.idles[i].common_cpu, loop.config.common_cpu);
    }
    poll_loop_stop(&loop);
}

static void a_loop_that_ended_leaves_no_descriptor_open(void **state)
{
    (void)state;
    int before = dup(STDOUT_FILENO);
    assert_int_equal(close(before), 0);
    start();
    poll_loop_stop(&loop);
    int after = dup(STDOUT_FILENO);
    assert_int_equal(close(after), 0);
    assert_int_equal(after, before);
}

static void clock_of_a_set_stops_while_the_set_does_not_run(void **state)
{
    (void)state;
    start();
    poll_loop_select(&loop, 0);
    wait_polls(0, 100);
    poll_loop_select(&loop, POLL_LOOP_NONE);
    nap(PAUSE_NS);
    poll_loop_select(&loop, 0);
    wait_polls(0, 100);
    poll_loop_select(&loop, 1);
    nap(PAUSE_NS);
    poll_loop_select(&loop, 0);
    wait_polls(0, 100);
    poll_loop_stop(&loop);
    for (uint32_t i = 0; i < 2; i++) {
        assert_true(probes[i].lag_ns >= 2 * PAUSE_NS);
        assert_false(probes[i].clock_fell);
        assert_true(probes[i].last_ns > probes[i].opened_ns);
    }
}

static void task_is_polled_until_it_has_stopped_and_then_closed(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 4; i++) {
        probes[i].polls_to_stop = 10 * (i + 1);
    }
    start();
    poll_loop_select(&loop, 0); /* The other set never runs, but must stop, too. */
    wait_polls(0, 1);
    poll_loop_stop(&loop);
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(probes[i].stops, 1);
        assert_int_equal(probes[i].polls_to_stop, 0);
        assert_int_equal(probes[i].closes, 1);
        assert_false(probes[i].closed_early);
    }
    assert_true(atomic_load(&probes[3].polls) >= 40);
    assert_int_equal(atomic_load(&left), 1);
}

static void start_fails_with_the_fault_of_a_task_that_does_not_open(void **state)
{
    (void)state;
    probes[1].open_result = -ENODEV;
    struct fault fault = {0};
    assert_int_equal(poll_loop_start(&loop, &fault), -ENODEV);
    assert_string_equal(fault.text, "this task does not open");
    assert_int_equal(fault.code, FAULT_FAILED);
    assert_int_equal(probes[0].opens, 1);
    assert_int_equal(probes[2].opens, 0);
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(probes[i].closes, 1);
        assert_int_equal(atomic_load(&probes[i].polls), 0);
    }
    assert_int_equal(atomic_load(&left), 1);
}

static void cpu_that_does_not_exist_is_refused_by_its_number(void **state)
{
    (void)state;
    loop.config.cpu = 100000;
    struct fault fault = {0};
    assert_int_equal(poll_loop_start(&loop, &fault), -EINVAL);
    assert_int_equal(fault.code, FAULT_ENVIRONMENT);
    assert_non_null(strstr(fault.text, "CPU 100000"));
    assert_int_equal(probes[0].opens, 0);
}

static void memory_is_sealed_once_everything_is_open(void **state)
{
    (void)state;
    struct mem mem;
    assert_int_equal(mem_open(&mem, 1u << 20), 0);
    loop.config.mem = &mem;
    start();
    expect_assert_failure((void)mem_alloc(&mem, "late", 1, 64, 64));
    poll_loop_stop(&loop);
    mem_close(&mem);
}

static void a_cpu_is_own_only_if_no_other_loop_and_no_disk_may_use_it(void **state)
{
    (void)state;
    assert_true(poll_loop_cpu_is_own(0, false, nullptr));
    assert_false(poll_loop_cpu_is_own(0, true, nullptr));
    assert_false(poll_loop_cpu_is_own(-1, false, nullptr));
    static const struct disk_device disks[] = {
        {.queue_count = 1, .interrupt_cpu = 1},
        {.queue_count = 1, .interrupt_cpu = 0},
        {.queue_count = 1, .interrupt_cpu = -1},
        {.queue_count = 2, .interrupt_cpu = 1},
        {.queue_count = 0, .interrupt_cpu = 1},
        {.queue_count = 1, .interrupt_cpu = 1, .is_stacked = true},
    };
    for (size_t i = 0; i < sizeof disks / sizeof disks[0]; i++) {
        assert_int_equal(poll_loop_cpu_is_own(0, false, &disks[i]), i == 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(every_task_is_opened_and_none_is_polled_before_a_set_is_selected,
                               setup),
        cmocka_unit_test_setup(one_set_runs_at_a_time_and_all_its_tasks_in_turn, setup),
        cmocka_unit_test_setup(loop_yields_between_tasks_only_to_a_concurrent_load, setup),
        cmocka_unit_test(leader_is_polled_after_each_follower_that_did_little_work),
        cmocka_unit_test_setup(every_set_may_move_to_the_common_cpu, setup),
        cmocka_unit_test_setup(a_loop_that_ended_leaves_no_descriptor_open, setup),
        cmocka_unit_test_setup(clock_of_a_set_stops_while_the_set_does_not_run, setup),
        cmocka_unit_test_setup(task_is_polled_until_it_has_stopped_and_then_closed, setup),
        cmocka_unit_test_setup(start_fails_with_the_fault_of_a_task_that_does_not_open, setup),
        cmocka_unit_test_setup(cpu_that_does_not_exist_is_refused_by_its_number, setup),
        cmocka_unit_test_setup(memory_is_sealed_once_everything_is_open, setup),
        cmocka_unit_test(a_cpu_is_own_only_if_no_other_loop_and_no_disk_may_use_it),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

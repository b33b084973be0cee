/* test_bench_watcher.c: the watcher with real threads. */
#define _GNU_SOURCE /* CPU sets */
#include "bench/load/watcher.h"
#include "bench/result/pauses.h"
#include "engine/base/clock.h"
#include "tests/support/cmocka.h"

#include <pthread.h>
#include <sched.h>
#include <time.h>

constexpr uint64_t WORK_NS = 20'000'000;
constexpr uint32_t GAPS_MAX = 500;
constexpr int NAP_NS = 1'000'000;
constexpr uint32_t NAPS_MAX = 10000;

static struct mem mem;
static struct watcher watcher;
static struct pauses pauses;
static struct histogram histograms[3];

static uint64_t ran_ns(void)
{
    struct timespec time;
    assert_int_equal(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time), 0);
    return (uint64_t)time.tv_sec * NS_PER_SEC + (uint64_t)time.tv_nsec;
}

static void collect_samples(void)
{
    struct pauses_sample sample;
    while (watcher_next(&watcher, UINT64_MAX, &sample)) {
        pauses_sample(&pauses, &sample);
    }
}

/* Whether at least half of one iteration's work is outside the pauses. */
static bool work_counts_as_work(void)
{
    struct fault fault = {0};
    assert_int_equal(mem_open(&mem, watcher_memory_bytes() + pauses_memory_bytes()), 0);
    struct intervals intervals;
    intervals_init(&intervals, &mem, 0);
    struct pauses_effect effect = {.intervals = &intervals,
                                   .delay_measured = &histograms[0],
                                   .delay_corrected = &histograms[1],
                                   .response_measured = &histograms[2]};
    watcher_init(&watcher, &mem);
    pauses_init(&pauses, &mem);
    assert_int_equal(watcher_start(&watcher, 0, &fault), 0);
    uint64_t begin_ns = clock_now_ns();
    pauses_begin(&pauses, &effect, begin_ns);
    for (uint64_t before_ns = ran_ns(); ran_ns() - before_ns < WORK_NS;) {
    }
    uint64_t end_ns = clock_now_ns();
    pauses_gap(&pauses, begin_ns, end_ns);
    for (uint32_t i = 0; i < NAPS_MAX && !pauses_are_settled(&pauses); i++) {
        struct timespec nap = {.tv_nsec = NAP_NS};
        (void)nanosleep(&nap, nullptr);
        collect_samples();
    }
    assert_true(pauses_are_settled(&pauses));
    pauses_end(&pauses, clock_now_ns());
    watcher_stop(&watcher);
    mem_close(&mem);
    return end_ns - begin_ns >= effect.sum.total_ns + WORK_NS / 2;
}

/* A real pause of the host may cover an iteration, so the test waits for one that it does not
 * cover. A watcher that takes work for a pause never reports one. */
static void work_of_the_sender_is_no_pause(void **state)
{
    (void)state;
    for (uint32_t i = 0; !work_counts_as_work(); i++) {
        assert_true(i < GAPS_MAX);
    }
}

static void watcher_moves_with_the_sender(void **state)
{
    (void)state;
    struct fault fault = {0};
    assert_int_equal(mem_open(&mem, watcher_memory_bytes()), 0);
    watcher_init(&watcher, &mem);
    assert_int_equal(watcher_start(&watcher, 0, &fault), 0);
    cpu_set_t before;
    assert_int_equal(sched_getaffinity(0, sizeof(before), &before), 0);
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    assert_int_equal(sched_setaffinity(0, sizeof(one), &one), 0);
    watcher_follow(&watcher);
    cpu_set_t found;
    assert_int_equal(pthread_getaffinity_np(watcher.thread, sizeof(found), &found), 0);
    assert_true(CPU_EQUAL(&found, &one));
    assert_int_equal(sched_setaffinity(0, sizeof(before), &before), 0);
    watcher_stop(&watcher);
    mem_close(&mem);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(work_of_the_sender_is_no_pause),
        cmocka_unit_test(watcher_moves_with_the_sender),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

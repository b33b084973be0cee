/* test_bench_intervals.c: the interval to which a load assigns each answer and each pause. */
#include "bench/load/load.h"
#include "bench/result/result.h"
#include "bench/result/warmup.h"
#include "engine/base/time/units.h"
#include "tests/support/cmocka.h"

#include <string.h>

static struct mem mem;
static struct load load;

static void send_nowhere(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns)
{
    (void)context;
    (void)first_sequence;
    (void)count;
    (void)now_ns;
}

/* A closed loop of one client for a second, in intervals of 10 ms. */
static int open_load(void **state)
{
    (void)state;
    struct load_config config = {.closed = true, .outstanding_max = 1, .duration_ns = NS_PER_SEC};
    assert_int_equal(mem_open(&mem, load_memory_bytes(&config)), 0);
    load_init(&load, &mem, &config);
    return 0;
}

static int close_load(void **state)
{
    (void)state;
    mem_close(&mem);
    return 0;
}

static void send_at(uint64_t now_ns)
{
    assert_int_equal(load_step(&load, now_ns, send_nowhere, nullptr), 1);
}

static void answer_at(uint64_t now_ns)
{
    load_answered(&load, load.next_sequence - 1, 1, WIRE_OK, now_ns);
}

static void stop_at(uint64_t now_ns)
{
    load_stop(&load, now_ns);
    load_finish(&load, now_ns);
}

static void every_duration_has_between_48_and_120_intervals(void **state)
{
    (void)state;
    for (uint64_t duration_ns = NS_PER_MS; duration_ns < UINT64_MAX / 2;
         duration_ns += duration_ns / 7) {
        uint64_t length_ns = intervals_length_ns(duration_ns);
        assert_in_range((duration_ns + length_ns - 1) / length_ns, 48, INTERVALS_MAX);
    }
    assert_int_equal(intervals_length_ns(10 * NS_PER_SEC), 100 * NS_PER_MS);
    assert_int_equal(intervals_memory_bytes(NS_PER_MS), intervals_memory_bytes(86400 * NS_PER_SEC));
}

static void record_belongs_to_the_interval_of_its_answer(void **state)
{
    (void)state;
    load_begin(&load, NS_PER_SEC, LOAD_ENDLESS);
    send_at(NS_PER_SEC + 5 * NS_PER_MS);
    answer_at(NS_PER_SEC + 32 * NS_PER_MS);
    stop_at(NS_PER_SEC + 45 * NS_PER_MS);
    assert_int_equal(load.intervals.count, 5);
    for (uint32_t i = 0; i < 5; i++) {
        assert_int_equal(load.intervals.slots[i].counts.acked, i == 3);
        assert_int_equal(intervals_lasted_ns(&load.intervals, i),
                         i < 4 ? 10 * NS_PER_MS : 5 * NS_PER_MS);
    }
    assert_int_equal(load.intervals.slots[3].max_ns, 27 * NS_PER_MS);
}

static void intervals_go_on_until_the_last_answer(void **state)
{
    (void)state;
    load_begin(&load, 0, 20 * NS_PER_MS);
    send_at(19 * NS_PER_MS);
    answer_at(77 * NS_PER_MS);
    load_finish(&load, 77 * NS_PER_MS);
    assert_int_equal(load.intervals.count, 8);
    assert_int_equal(load.intervals.slots[7].max_ns, 58 * NS_PER_MS);
    assert_int_equal(load.counts.acked_in_run, 0);
}

static void short_last_interval_joins_the_one_before(void **state)
{
    (void)state;
    load_begin(&load, 0, 20 * NS_PER_MS);
    send_at(11 * NS_PER_MS);
    load_answered(&load, 0, 1, WIRE_FULL, 12 * NS_PER_MS);
    send_at(19 * NS_PER_MS);
    load_finish(&load, 21 * NS_PER_MS);
    assert_int_equal(load.intervals.count, 2);
    assert_int_equal(intervals_lasted_ns(&load.intervals, 1), 11 * NS_PER_MS);
    assert_int_equal(load.intervals.slots[1].counts.refused, 1);
    assert_int_equal(load.intervals.slots[1].counts.unanswered, 1);
    assert_int_equal(load.intervals.slots[1].counters[histogram_counter(2 * NS_PER_MS)], 1);
}

static void intervals_begin_after_the_warm_up(void **state)
{
    (void)state;
    load_begin(&load, 0, LOAD_ENDLESS);
    send_at(0);
    answer_at(3 * NS_PER_MS);
    stop_at(1505 * NS_PER_MS);
    load_forget(&load);
    load_begin(&load, 2 * NS_PER_SEC, LOAD_ENDLESS);
    send_at(2 * NS_PER_SEC + 8 * NS_PER_MS);
    answer_at(2 * NS_PER_SEC + 9 * NS_PER_MS);
    stop_at(2 * NS_PER_SEC + 10 * NS_PER_MS);
    assert_int_equal(load.intervals.count, 1);
    assert_int_equal(load.intervals.slots[0].counts.acked, 1);
    assert_int_equal(load.intervals.slots[0].max_ns, NS_PER_MS);
}

static void last_interval_holds_what_exceeds_the_duration(void **state)
{
    (void)state;
    load_begin(&load, 0, LOAD_ENDLESS);
    send_at(0);
    answer_at(100 * NS_PER_SEC);
    stop_at(100 * NS_PER_SEC);
    assert_int_equal(load.intervals.count, INTERVALS_SLOTS_MAX);
    assert_int_equal(intervals_lasted_ns(&load.intervals, INTERVALS_SLOTS_MAX - 1),
                     100 * NS_PER_SEC - 10 * NS_PER_MS * (INTERVALS_SLOTS_MAX - 1));
    assert_int_equal(load.intervals.slots[INTERVALS_SLOTS_MAX - 1].counters[HISTOGRAM_COUNTERS - 1],
                     1);
}

static void pause_counts_once_and_its_time_is_divided(void **state)
{
    (void)state;
    static const uint64_t expected_ns[] = {0, 3 * NS_PER_MS, 10 * NS_PER_MS, 4 * NS_PER_MS, 0};
    load_begin(&load, 0, LOAD_ENDLESS);
    intervals_add_pause(&load.intervals, 17 * NS_PER_MS, 34 * NS_PER_MS, 1);
    for (uint32_t i = 0; i < 5; i++) {
        assert_int_equal(load.intervals.slots[i].pause_count, i == 1);
        assert_int_equal(load.intervals.slots[i].pause_ns, expected_ns[i]);
    }
}

/* A load whose responses take these times in its five parts. With `tail` only every 50th does. */
static double falling_percentile(const uint32_t parts_us[5], bool tail)
{
    load_begin(&load, 0, NS_PER_SEC);
    for (uint64_t now_ns = 0, i = 0; now_ns < NS_PER_SEC; i++) {
        send_at(now_ns);
        now_ns += (tail && i % 50 != 0 ? 50 : parts_us[now_ns * 5 / NS_PER_SEC]) * NS_PER_US;
        answer_at(now_ns);
    }
    stop_at(NS_PER_SEC + 4 * NS_PER_MS);
    return warmup_find_fall(&load.intervals).percentile;
}

static void falling_latency_shows_a_short_warm_up_but_noise_and_stalls_do_not(void **state)
{
    (void)state;
    assert_true(falling_percentile((uint32_t[]){2000, 1500, 900, 950, 800}, false) == 50);
    assert_true(falling_percentile((uint32_t[]){3000, 800, 800, 800, 800}, false) == 0);
    assert_true(falling_percentile((uint32_t[]){2000, 1500, 800, 1900, 800}, false) == 0);
    assert_true(falling_percentile((uint32_t[]){1000, 950, 900, 850, 800}, false) == 0);
    assert_true(falling_percentile((uint32_t[]){3000, 2000, 1000, 500, 300}, true) == 99);

    static struct result result;
    load_result(&load, &result);
    result_judge_latencies(&result);
    assert_true(result.warmup_too_short && strstr(result.latency_why, "--warmup") != nullptr);
    intervals_add_pause(&load.intervals, 0, 400 * NS_PER_MS, 1);
    assert_true(warmup_find_fall(&load.intervals).percentile == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_duration_has_between_48_and_120_intervals),
        cmocka_unit_test_setup_teardown(record_belongs_to_the_interval_of_its_answer, open_load,
                                        close_load),
        cmocka_unit_test_setup_teardown(short_last_interval_joins_the_one_before, open_load,
                                        close_load),
        cmocka_unit_test_setup_teardown(intervals_go_on_until_the_last_answer, open_load,
                                        close_load),
        cmocka_unit_test_setup_teardown(intervals_begin_after_the_warm_up, open_load, close_load),
        cmocka_unit_test_setup_teardown(last_interval_holds_what_exceeds_the_duration, open_load,
                                        close_load),
        cmocka_unit_test_setup_teardown(pause_counts_once_and_its_time_is_divided, open_load,
                                        close_load),
        cmocka_unit_test_setup_teardown(
            falling_latency_shows_a_short_warm_up_but_noise_and_stalls_do_not, open_load,
            close_load),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_bench_pauses.c: which gaps are pauses, and the latencies without pauses. */
#include "bench/load/load.h"
#include "bench/load/watcher.h"
#include "bench/result/pauses.h"
#include "engine/base/limits.h"
#include "engine/base/time/units.h"
#include "tests/support/cmocka.h"

#include <string.h>

constexpr uint64_t TICK_NS = 2 * NS_PER_MS;

static struct mem mem;
static struct pauses pauses;
static struct load load;
static uint64_t sampled_ns;

/* Open a load of one record each millisecond, and watch it from time 0 on. */
static void open_load(bool shared_cpu)
{
    struct load_config config = {.uniform = true, .rate_per_s = 1000, .outstanding_max = 64};
    assert_int_equal(mem_open(&mem, load_memory_bytes(&config) + pauses_memory_bytes()), 0);
    load_init(&load, &mem, &config);
    pauses_init(&pauses, &mem);
    pauses.shared_cpu = shared_cpu;
    load.pauses = &pauses;
    sampled_ns = 0;
    load_begin(&load, 0, LOAD_ENDLESS);
    pauses_begin(&pauses, &load.effect, 0);
}

static int setup(void **state)
{
    (void)state;
    open_load(false);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    mem_close(&mem);
    return 0;
}

/* Return a sample that ends at `woke_ns`. The timer was due one tick after the last sample. */
static struct pauses_sample sample_at(uint64_t woke_ns)
{
    struct pauses_sample sample = {.due_ns = sampled_ns + TICK_NS, .woke_ns = woke_ns};
    sampled_ns = woke_ns;
    return sample;
}

static void add_punctual_sample(uint64_t woke_ns)
{
    struct pauses_sample sample = sample_at(woke_ns);
    sample.due_ns = woke_ns;
    pauses_sample(&pauses, &sample);
}

static void send_nothing(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns)
{
    (void)context;
    (void)first_sequence;
    (void)count;
    (void)now_ns;
}

static void gap_without_a_reason_is_no_pause(void **state)
{
    (void)state;
    add_punctual_sample(2 * NS_PER_MS);
    pauses_gap(&pauses, 2 * NS_PER_MS, 18 * NS_PER_MS);
    for (uint64_t ms = 4; ms <= 18; ms += 2) {
        add_punctual_sample(ms * NS_PER_MS);
    }
    assert_true(pauses_are_settled(&pauses));
    assert_int_equal(load.effect.sum.count, 0);
}

static void gap_with_a_late_timer_is_a_pause(void **state)
{
    (void)state;
    add_punctual_sample(2 * NS_PER_MS);
    pauses_gap(&pauses, 3 * NS_PER_MS, 19 * NS_PER_MS);
    struct pauses_sample sample = sample_at(19 * NS_PER_MS);
    pauses_sample(&pauses, &sample);
    assert_int_equal(load.effect.sum.count, 1);
    assert_int_equal(load.effect.sum.longest_ns, 16 * NS_PER_MS);
    assert_int_equal(load.effect.sum.total_ns, 16 * NS_PER_MS);
}

static void late_timer_explains_twice_its_delay(void **state)
{
    (void)state;
    pauses_gap(&pauses, 500000, 2 * NS_PER_MS + 300000);
    struct pauses_sample sample = sample_at(2 * NS_PER_MS + 300000);
    pauses_sample(&pauses, &sample);
    assert_int_equal(load.effect.sum.count, 1);
    assert_int_equal(load.effect.sum.total_ns, 600000);
}

static void watcher_that_waited_for_a_cpu_proves_no_pause(void **state)
{
    (void)state;
    pauses_gap(&pauses, 1 * NS_PER_MS, 9 * NS_PER_MS);
    struct pauses_sample sample = sample_at(9 * NS_PER_MS);
    sample.waited_ns = sample.woke_ns - sample.due_ns;
    sample.threads[PAUSES_SENDER].ran_ns = 9 * NS_PER_MS;
    pauses_sample(&pauses, &sample);
    assert_int_equal(load.effect.sum.count, 0);
}

static void time_that_the_host_stole_while_the_watcher_waited_is_a_pause(void **state)
{
    (void)state;
    pauses_gap(&pauses, 2 * NS_PER_MS, 18 * NS_PER_MS);
    struct pauses_sample sample = sample_at(18 * NS_PER_MS);
    sample.waited_ns = 16 * NS_PER_MS;
    sample.threads[PAUSES_SENDER].ran_ns = 2 * NS_PER_MS;
    pauses_sample(&pauses, &sample);
    assert_int_equal(load.effect.sum.count, 1);
    assert_int_equal(load.effect.sum.total_ns, 16 * NS_PER_MS);
}

static void sample_is_held_back_until_the_sender_has_read_its_clock(void **state)
{
    (void)state;
    struct watcher watcher;
    struct mem samples;
    assert_int_equal(mem_open(&samples, watcher_memory_bytes()), 0);
    watcher_init(&watcher, &samples);
    struct pauses_sample sample = sample_at(18 * NS_PER_MS);
    assert_true(ring_push(&watcher.samples, &sample));
    struct pauses_sample found = {0};
    assert_false(watcher_next(&watcher, 2 * NS_PER_MS, &found));
    assert_true(watcher_next(&watcher, 18 * NS_PER_MS, &found));
    assert_int_equal(found.woke_ns, 18 * NS_PER_MS);
    assert_false(watcher_next(&watcher, UINT64_MAX, &found));
    mem_close(&samples);
}

static void wait_for_a_cpu_is_a_pause_as_long_as_the_kernel_counted(void **state)
{
    (void)state;
    pauses_gap(&pauses, 1 * NS_PER_MS,
               7 * NS_PER_MS); /* The sender worked for two of these 6 ms. */
    add_punctual_sample(3 * NS_PER_MS);
    add_punctual_sample(5 * NS_PER_MS);
    struct pauses_sample sample = sample_at(7 * NS_PER_MS);
    sample.threads[PAUSES_SENDER].waited_ns = 4 * NS_PER_MS;
    pauses_sample(&pauses, &sample);
    assert_int_equal(load.effect.sum.count, 1);
    assert_int_equal(load.effect.sum.total_ns, 4 * NS_PER_MS);
}

static void wait_explains_only_one_gap(void **state)
{
    (void)state;
    pauses_gap(&pauses, 1 * NS_PER_MS, 5 * NS_PER_MS);
    pauses_gap(&pauses, 5 * NS_PER_MS, 9 * NS_PER_MS);
    struct pauses_sample sample = sample_at(9 * NS_PER_MS);
    sample.waited_ns = sample.woke_ns - sample.due_ns;
    sample.threads[PAUSES_SENDER].ran_ns = 5 * NS_PER_MS;
    sample.threads[PAUSES_SENDER].waited_ns = 4 * NS_PER_MS;
    pauses_sample(&pauses, &sample);
    assert_int_equal(load.effect.sum.count, 1);
    assert_int_equal(load.effect.sum.total_ns, 4 * NS_PER_MS);
}

static void wait_explains_the_longest_gap_first(void **state)
{
    (void)state;
    for (uint64_t i = 1; i <= 10; i++) {
        pauses_gap(&pauses, i * 100000, i * 100000 + 90000);
    }
    pauses_gap(&pauses, 1200000, 1900000);
    struct pauses_sample sample = sample_at(2 * NS_PER_MS);
    sample.threads[PAUSES_SENDER].waited_ns = 600000;
    pauses_sample(&pauses, &sample);
    assert_int_equal(load.effect.sum.count, 1);
    assert_int_equal(load.effect.sum.longest_ns, 600000);
}

static void threads_that_wait_for_each_other_are_not_paused(void **state)
{
    (void)state;
    teardown(state);
    open_load(true);
    pauses_gap(&pauses, 1 * NS_PER_MS, 5 * NS_PER_MS);
    struct pauses_sample sample = sample_at(5 * NS_PER_MS);
    sample.waited_ns = sample.woke_ns - sample.due_ns;
    sample.threads[PAUSES_SENDER].waited_ns = 4 * NS_PER_MS;
    sample.threads[PAUSES_SENDER].ran_ns = 1 * NS_PER_MS;
    sample.threads[PAUSES_REPLICAS].ran_ns = 4 * NS_PER_MS;
    pauses_sample(&pauses, &sample);
    assert_int_equal(load.effect.sum.count, 0);
}

static void simultaneous_waits_of_both_threads_are_one_pause(void **state)
{
    (void)state;
    pauses_gap(&pauses, 1 * NS_PER_MS, 9 * NS_PER_MS);
    struct pauses_sample sample = sample_at(9 * NS_PER_MS);
    sample.waited_ns = sample.woke_ns - sample.due_ns;
    sample.threads[PAUSES_SENDER].waited_ns = 7 * NS_PER_MS;
    sample.threads[PAUSES_REPLICAS].waited_ns = 8 * NS_PER_MS;
    pauses_sample(&pauses, &sample);
    assert_int_equal(load.effect.sum.count, 1);
    assert_int_equal(load.effect.sum.total_ns, 8 * NS_PER_MS);
}

static void many_short_waits_of_the_replicas_are_no_pause(void **state)
{
    (void)state;
    struct pauses_sample sample = sample_at(2 * NS_PER_MS);
    sample.threads[PAUSES_REPLICAS].waited_ns = 1500000;
    sample.threads[PAUSES_REPLICAS].turns = 30;
    pauses_sample(&pauses, &sample);
    assert_int_equal(load.effect.sum.count, 0);
    sample = sample_at(4 * NS_PER_MS);
    sample.threads[PAUSES_REPLICAS].waited_ns = 1500000;
    sample.threads[PAUSES_REPLICAS].turns = 2;
    pauses_sample(&pauses, &sample);
    assert_int_equal(load.effect.sum.count, 1);
}

static void overlapping_pauses_count_once_in_the_total(void **state)
{
    (void)state;
    pauses_gap(&pauses, 1 * NS_PER_MS, 3 * NS_PER_MS); /* The sender pauses twice, 2 ms each, */
    struct pauses_sample sample = sample_at(3 * NS_PER_MS);
    sample.threads[PAUSES_SENDER].waited_ns = 2 * NS_PER_MS;
    pauses_sample(&pauses, &sample);
    pauses_gap(&pauses, 6 * NS_PER_MS, 8 * NS_PER_MS);
    sample = sample_at(8 * NS_PER_MS);
    sample.due_ns = sample.woke_ns;
    sample.threads[PAUSES_SENDER].waited_ns = 2 * NS_PER_MS;
    pauses_sample(&pauses, &sample);
    sample = sample_at(10 * NS_PER_MS); /* during a pause of the replicas from 0 to 10 ms. */
    sample.due_ns = sample.woke_ns;
    sample.threads[PAUSES_REPLICAS].waited_ns = 10 * NS_PER_MS;
    pauses_sample(&pauses, &sample);
    assert_int_equal(load.effect.sum.count, 2);
    assert_int_equal(load.effect.sum.longest_ns, 10 * NS_PER_MS);
    assert_int_equal(load.effect.sum.total_ns, 10 * NS_PER_MS);
}

/* Records are due at 0, 1, 2 ... ms. The sender has a gap until 20.5 ms, and then sends 20 records.
 */
static void stall_and_send(void)
{
    assert_int_equal(load_step(&load, 0, send_nothing, nullptr), 1);
    pauses_gap(&pauses, 500000, 20 * NS_PER_MS + 500000);
    assert_int_equal(load_step(&load, 20 * NS_PER_MS + 500000, send_nothing, nullptr), 20);
    load_answered(&load, 0, 21, WIRE_OK, 21 * NS_PER_MS);
    assert_false(pauses_are_settled(&pauses));
}

static void finish(void)
{
    add_punctual_sample(sampled_ns + TICK_NS);
    assert_true(pauses_are_settled(&pauses));
    pauses_end(&pauses, sampled_ns);
    load_remove_pauses(&load);
}

static void delay_excludes_a_pause(void **state)
{
    (void)state;
    stall_and_send();
    struct pauses_sample sample = sample_at(20 * NS_PER_MS + 500000);
    pauses_sample(&pauses, &sample);
    finish();
    assert_int_equal(load.delay->count, 21);
    assert_int_equal(load.delay->max, 0);
    assert_int_equal(load.response->count, 21); /* Responses include the pause. */
    assert_true(load.response->max >= 20 * NS_PER_MS);
    assert_int_equal(load.outside->count, 1); /* The last was due only 0.5 ms before its end. */
    assert_int_equal(load.outside->max, 500000);
}

static void delay_includes_the_work_of_the_sender(void **state)
{
    (void)state;
    stall_and_send();
    for (uint64_t ms = 2; ms <= 20; ms += 2) {
        add_punctual_sample(ms * NS_PER_MS);
    }
    finish();
    assert_int_equal(load.delay->count, 21);
    assert_int_equal(load.delay->max, 19 * NS_PER_MS + 500000);
    assert_int_equal(load.outside->count, 21);
}

static void delay_excludes_only_the_paused_part(void **state)
{
    (void)state;
    stall_and_send();
    for (uint64_t ms = 2; ms <= 18; ms += 2) {
        add_punctual_sample(ms * NS_PER_MS);
    }
    struct pauses_sample sample = sample_at(20 * NS_PER_MS + 500000);
    sample.waited_ns = sample.woke_ns - sample.due_ns;
    sample.threads[PAUSES_SENDER].waited_ns = 5 * NS_PER_MS;
    pauses_sample(&pauses, &sample);
    finish();
    assert_in_range(load.delay->max, 14 * NS_PER_MS + 490000,
                    14 * NS_PER_MS + 510000); /* Due at 1 ms. */
}

static void short_wait_is_excluded_from_the_delay_but_is_no_pause(void **state)
{
    (void)state;
    assert_int_equal(load_step(&load, 0, send_nothing, nullptr), 1);
    pauses_gap(&pauses, NS_PER_MS - 50000, NS_PER_MS + 100000);
    assert_int_equal(load_step(&load, NS_PER_MS + 100000, send_nothing, nullptr), 1);
    load_answered(&load, 0, 2, WIRE_OK, 2 * NS_PER_MS);
    struct pauses_sample sample = sample_at(2 * NS_PER_MS);
    sample.threads[PAUSES_SENDER].waited_ns = 150000;
    pauses_sample(&pauses, &sample);
    finish();
    assert_int_equal(load.delay->max, 0);
    assert_int_equal(load.effect.sum.count, 0);
    assert_int_equal(load.outside->count, 2);
}

static void delay_includes_a_pause_of_the_replicas_alone(void **state)
{
    (void)state;
    stall_and_send();
    struct pauses_sample sample = sample_at(20 * NS_PER_MS + 500000);
    sample.due_ns = sample.woke_ns;
    sample.threads[PAUSES_REPLICAS].waited_ns = 15 * NS_PER_MS;
    pauses_sample(&pauses, &sample);
    finish();
    assert_int_equal(load.effect.sum.count, 1);
    assert_int_equal(load.delay->max, 19 * NS_PER_MS + 500000);
    assert_int_equal(load.outside->max, 6 * NS_PER_MS); /* 15 of the 21 ms. */
}

static void pause_explains_only_its_own_length_of_a_longer_stall(void **state)
{
    (void)state;
    assert_int_equal(load_step(&load, 0, send_nothing, nullptr), 1);
    add_punctual_sample(400 * NS_PER_MS);
    pauses_gap(&pauses, 400 * NS_PER_MS, 420 * NS_PER_MS);
    struct pauses_sample sample = sample_at(420 * NS_PER_MS);
    sample.threads[PAUSES_REPLICAS].waited_ns = 20 * NS_PER_MS; /* The same pause. */
    pauses_sample(&pauses, &sample);
    load_answered(&load, 0, 1, WIRE_OK, 8000 * NS_PER_MS);
    add_punctual_sample(8000 * NS_PER_MS);
    finish();
    assert_int_equal(load.effect.sum.total_ns, 20 * NS_PER_MS);
    assert_int_equal(load.outside->count, 1);
    assert_int_equal(load.outside->max, 7980 * NS_PER_MS);
}

static void oldest_record_is_judged_early_when_too_many_wait(void **state)
{
    (void)state;
    for (uint64_t i = 0; i <= PAUSES_RECORDS_MAX; i++) {
        pauses_answered(&pauses, i, NS_PER_MS + i, 1);
    }
    assert_int_equal(pauses.record_tail - pauses.record_head, PAUSES_RECORDS_MAX);
    pauses_end(&pauses, 2 * NS_PER_MS);
    assert_true(pauses_are_settled(&pauses));
    assert_int_equal(load.effect.response_measured->count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(gap_without_a_reason_is_no_pause, setup, teardown),
        cmocka_unit_test_setup_teardown(gap_with_a_late_timer_is_a_pause, setup, teardown),
        cmocka_unit_test_setup_teardown(late_timer_explains_twice_its_delay, setup, teardown),
        cmocka_unit_test_setup_teardown(watcher_that_waited_for_a_cpu_proves_no_pause, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            time_that_the_host_stole_while_the_watcher_waited_is_a_pause, setup, teardown),
        cmocka_unit_test_setup_teardown(sample_is_held_back_until_the_sender_has_read_its_clock,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(wait_for_a_cpu_is_a_pause_as_long_as_the_kernel_counted,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(wait_explains_only_one_gap, setup, teardown),
        cmocka_unit_test_setup_teardown(wait_explains_the_longest_gap_first, setup, teardown),
        cmocka_unit_test_setup_teardown(threads_that_wait_for_each_other_are_not_paused, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(simultaneous_waits_of_both_threads_are_one_pause, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(many_short_waits_of_the_replicas_are_no_pause, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(overlapping_pauses_count_once_in_the_total, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(delay_excludes_a_pause, setup, teardown),
        cmocka_unit_test_setup_teardown(delay_includes_the_work_of_the_sender, setup, teardown),
        cmocka_unit_test_setup_teardown(delay_excludes_only_the_paused_part, setup, teardown),
        cmocka_unit_test_setup_teardown(short_wait_is_excluded_from_the_delay_but_is_no_pause,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(delay_includes_a_pause_of_the_replicas_alone, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(pause_explains_only_its_own_length_of_a_longer_stall, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(oldest_record_is_judged_early_when_too_many_wait, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_bench_load.c: the schedule of the load, its records in flight, and its counts. */
#include "bench/load/load.h"
#include "bench/load/offset_span.h"
#include "bench/load/turns.h"
#include "bench/options/log_size.h"
#include "engine/base/time/units.h"
#include "tests/support/cmocka.h"

#include <math.h>

struct sent {
    uint64_t first;
    uint64_t count;
    uint64_t calls;
};

static void count_send(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns)
{
    (void)now_ns;
    struct sent *sent = context;
    if (sent->calls == 0) {
        sent->first = first_sequence;
    }
    assert_int_equal(first_sequence, sent->first + sent->count);
    sent->count += count;
    sent->calls++;
}

static struct mem mem;
static struct load load;

static void open_load(struct load_config config)
{
    assert_int_equal(mem_open(&mem, load_memory_bytes(&config)), 0);
    load_init(&load, &mem, &config);
}

static int close_load(void **state)
{
    (void)state;
    mem_close(&mem);
    return 0;
}

static void open_loop_sends_records_when_they_are_due(void **state)
{
    (void)state;
    open_load((struct load_config){.uniform = true, .rate_per_s = 1000, .outstanding_max = 64});
    struct sent sent = {0};
    load_begin(&load, 5 * NS_PER_MS, LOAD_ENDLESS);
    assert_int_equal(load_step(&load, 5 * NS_PER_MS, count_send, &sent),
                     1); /* The first is due at once. */
    assert_int_equal(load_step(&load, 5 * NS_PER_MS + NS_PER_MS - 1, count_send, &sent), 0);
    assert_int_equal(load_deadline_ns(&load), 6 * NS_PER_MS);
    assert_int_equal(load_step(&load, 8 * NS_PER_MS, count_send, &sent), 3);
}

static void response_counts_from_the_due_time_and_service_from_the_send(void **state)
{
    (void)state;
    open_load((struct load_config){.uniform = true, .rate_per_s = 1000, .outstanding_max = 64});
    struct sent sent = {0};
    load_begin(&load, 0, LOAD_ENDLESS);
    assert_int_equal(load_step(&load, 4 * NS_PER_MS, count_send, &sent), 5);
    load_answered(&load, 0, 5, WIRE_OK, 6 * NS_PER_MS);
    assert_int_equal(load.response->max, 6 * NS_PER_MS);
    assert_int_equal(load.service->max, 2 * NS_PER_MS);
    assert_int_equal(load.delay->max, 4 * NS_PER_MS);
    assert_int_equal(load.counts.acked, 5);
    assert_int_equal(load.outstanding, 0);
}

static void delay_excludes_the_wait_for_room(void **state)
{
    (void)state;
    open_load((struct load_config){.uniform = true, .rate_per_s = 1000, .outstanding_max = 2});
    struct sent sent = {0};
    load_begin(&load, 0, LOAD_ENDLESS);
    assert_int_equal(load_step(&load, 1 * NS_PER_MS, count_send, &sent), 2);
    assert_int_equal(load_step(&load, 9 * NS_PER_MS, count_send, &sent), 0);
    assert_int_equal(load_deadline_ns(&load), UINT64_MAX);
    load_answered(&load, 0, 2, WIRE_OK, 10 * NS_PER_MS);
    assert_int_equal(load_step(&load, 10 * NS_PER_MS, count_send, &sent), 2);
    assert_int_equal(load.delay->max, 1 * NS_PER_MS);
    load_answered(&load, 2, 2, WIRE_OK, 11 * NS_PER_MS);
    assert_int_equal(load.response->max,
                     10 * NS_PER_MS); /* Due at 1 ms: the wait is in the response. */
}

static void record_without_an_answer_holds_up_no_other_one(void **state)
{
    (void)state;
    open_load((struct load_config){.uniform = true, .rate_per_s = 1000, .outstanding_max = 8});
    struct sent sent = {0};
    load_begin(&load, 0, LOAD_ENDLESS);
    for (uint64_t i = 0; i < 1000; i++) {
        assert_int_equal(load_step(&load, i * NS_PER_MS, count_send, &sent), 1);
        load_answered(&load, i, i % 200 != 3, WIRE_OK, i * NS_PER_MS);
    }
    assert_int_equal(load_oldest(&load)->sequence, 3);
    for (uint64_t i = 0; i < 1010; i++) {
        assert_int_equal(load_find(&load, i) != nullptr, i % 200 == 3 && i < 1000);
    }
    load_answered(&load, 403, 1, WIRE_OK, 1000 * NS_PER_MS);
    assert_int_equal(load.response->max, 597 * NS_PER_MS);
}

static void rate_far_above_the_capacity_is_counted_whole(void **state)
{
    (void)state;
    open_load((struct load_config){.rate_per_s = LOAD_RATE_MAX, .outstanding_max = 1});
    load_begin(&load, 0, 60000 * NS_PER_MS);
    load_finish(&load, 60000 * NS_PER_MS);
    assert_int_equal(load.counts.scheduled, 6000000000ull);
    assert_int_equal(load.response->count, load.counts.unsent);
    assert_in_range(histogram_percentile(load.response, 50), 29900 * NS_PER_MS, 30100 * NS_PER_MS);
}

static void bursts_are_due_together_and_keep_the_rate(void **state)
{
    (void)state;
    for (uint32_t whole = 0; whole <= 1; whole++) {
        open_load((struct load_config){.uniform = true,
                                       .burst = 40,
                                       .whole_bursts = whole,
                                       .rate_per_s = 1000,
                                       .outstanding_max = 256});
        struct sent sent = {0};
        load_begin(&load, 0, 100 * NS_PER_MS);
        assert_int_equal(load_step(&load, 0, count_send, &sent), 40);
        assert_int_equal(load_step(&load, 40 * NS_PER_MS - 1, count_send, &sent), 0);
        assert_int_equal(load_step(&load, 41 * NS_PER_MS, count_send, &sent), 40);
        assert_int_equal(load_find(&load, 79)->due_ns, 40 * NS_PER_MS);
        assert_int_equal(load_step(&load, 80 * NS_PER_MS, count_send, &sent), whole ? 40 : 20);
        assert_int_equal(load_deadline_ns(&load), UINT64_MAX);
        (void)close_load(nullptr);
    }
}

/* The system serves one record after the other, so the waiting records rise and fall. */
static bool backlog_of_bursts_grows(uint32_t burst, uint64_t service_ns)
{
    open_load((struct load_config){
        .uniform = true, .burst = burst, .rate_per_s = 10000, .outstanding_max = 16384});
    struct sent sent = {0};
    load_begin(&load, 0, NS_PER_SEC);
    for (uint64_t now_ns = 0; load.counts.acked < 10000; now_ns += service_ns) {
        if (load.outstanding > 0) {
            load_answered(&load, load_oldest(&load)->sequence, 1, WIRE_OK, now_ns);
        }
        (void)load_step(&load, now_ns, count_send, &sent);
    }
    bool grows = backlog_grows(&load.backlog, 10000);
    (void)close_load(nullptr);
    return grows;
}

static void a_backlog_grows_only_if_bursts_exceed_the_capacity(void **state)
{
    (void)state;
    for (uint32_t burst = 100; burst < 5000; burst += 190) {
        assert_false(backlog_of_bursts_grows(burst, 95 * NS_PER_US));
        assert_true(backlog_of_bursts_grows(burst, 130 * NS_PER_US));
    }
}

static void poisson_gaps_are_exponential_in_a_schedule_with_an_end(void **state)
{
    (void)state;
    open_load((struct load_config){.rate_per_s = 1000, .outstanding_max = 20000, .seed = 5});
    struct sent sent = {0};
    load_begin(&load, 0, 20000 * NS_PER_MS);
    assert_in_range(load_step(&load, 10000 * NS_PER_MS, count_send, &sent), 9650, 10350);
    (void)load_step(&load, 20000 * NS_PER_MS, count_send, &sent);
    assert_int_equal(sent.count, 20000);
    for (uint32_t means = 1; means <= 3; means++) {
        double longer = 0;
        for (uint64_t i = 1; i < sent.count; i++) {
            longer +=
                load_find(&load, i)->due_ns - load_find(&load, i - 1)->due_ns > means * NS_PER_MS;
        }
        assert_true(fabs(longer / 20000 - exp(-(double)means)) < 0.015);
    }
}

static void step_in_the_delay_is_no_growing_backlog(void **state)
{
    (void)state;
    struct backlog backlog;
    backlog_begin(&backlog, 0, 10000 * NS_PER_MS);
    for (uint64_t ms = 0; ms < 10000; ms++) {
        backlog_record(&backlog, ms * NS_PER_MS, (ms + (ms < 6100 ? 10 : 900)) * NS_PER_MS, 1);
    }
    assert_false(backlog_grows(&backlog, 1000));
}

/* One of two queues is overloaded, and the other keeps its records fast. */
static void backlog_grows_although_half_of_the_records_are_fast(void **state)
{
    (void)state;
    struct backlog backlog;
    backlog_begin(&backlog, 0, 3000 * NS_PER_MS);
    for (uint64_t ms = 0; ms < 3000; ms++) {
        backlog_record(&backlog, ms * NS_PER_MS, (ms % 2 == 0 ? ms + 1 : ms * 3 / 2) * NS_PER_MS,
                       1);
    }
    assert_true(backlog_grows(&backlog, 1000));
}

static void log_holds_the_load_if_limit_and_disk_allow_it(void **state)
{
    (void)state;
    struct load_config config = {.rate_per_s = 1000, .duration_ns = 5000 * NS_PER_MS};
    assert_int_equal(log_size_for(&config, 256, UINT64_MAX), LOG_SIZE_MIN_BYTES);
    config.duration_ns = 100000 * NS_PER_MS;
    uint64_t bytes = log_size_for(&config, 256, UINT64_MAX);
    assert_in_range(bytes, 100000ull * PAGE_BYTES, 2 * 100000ull * PAGE_BYTES);
    assert_int_equal(log_size_for(&config, 256, 2 * bytes - 1), LOG_SIZE_MIN_BYTES);
    config.duration_ns = 1000000 * NS_PER_MS;
    assert_int_equal(log_size_for(&config, 256, UINT64_MAX), LOG_SIZE_MIN_BYTES);
}

static void records_that_were_due_and_never_sent_count_as_scheduled(void **state)
{
    (void)state;
    open_load((struct load_config){.uniform = true, .rate_per_s = 1000, .outstanding_max = 4});
    struct sent sent = {0};
    load_begin(&load, 0, LOAD_ENDLESS);
    assert_int_equal(load_step(&load, 100 * NS_PER_MS, count_send, &sent), 4);
    load_stop(&load, 100 * NS_PER_MS);
    load_finish(&load, 300 * NS_PER_MS);
    assert_int_equal(load.counts.unsent, 96);
    assert_int_equal(load.response->count, 100);
    assert_int_equal(load.response->max, 300 * NS_PER_MS);
    assert_in_range(histogram_percentile(load.response, 0), 201 * NS_PER_MS, 202 * NS_PER_MS);
    assert_int_equal(load.counts.unanswered, 4);
    assert_int_equal(load.counts.scheduled, 100);
    assert_int_equal(load.counts.sent, 4);
}

static void refused_and_late_answers_have_counts_of_their_own(void **state)
{
    (void)state;
    open_load((struct load_config){.closed = true, .outstanding_max = 4});
    struct sent sent = {0};
    load_begin(&load, 0, LOAD_ENDLESS);
    assert_int_equal(load_step(&load, 1, count_send, &sent), 4);
    load_answered(&load, 0, 1, WIRE_BUSY, 2);
    load_answered(&load, 1, 2, WIRE_OK, 2);
    load_unanswered(&load, 3, 1, 3);
    load_answered(&load, 3, 1, WIRE_OK, 3);
    load_answered(&load, 70, 1, WIRE_OK, 3);
    assert_int_equal(load.counts.refused[WIRE_BUSY], 1);
    assert_int_equal(load.counts.acked, 2);
    assert_int_equal(load.counts.unanswered, 1);
    assert_int_equal(load.counts.late, 2);
    assert_int_equal(load_step(&load, 4, count_send, &sent), 4); /* Each client sends again. */
}

static void poisson_arrivals_keep_the_rate_and_repeat_with_their_seed(void **state)
{
    (void)state;
    uint64_t counts[2];
    for (uint32_t i = 0; i < 2; i++) {
        open_load((struct load_config){.rate_per_s = 100000, .outstanding_max = 65536, .seed = 42});
        struct sent sent = {0};
        load_begin(&load, 0, LOAD_ENDLESS);
        counts[i] = load_step(&load, 500 * NS_PER_MS, count_send, &sent);
        mem_close(&mem);
    }
    assert_int_equal(counts[0], counts[1]);
    assert_in_range(counts[0], 48000, 52000); /* 50,000 +- 9 standard deviations. */
    open_load((struct load_config){.closed = true, .outstanding_max = 1});
}

static void closed_loop_counts_answers_to_any_ranges_exactly(void **state)
{
    (void)state;
    enum { RECORDS = 40000, IN_FLIGHT = 200 };
    static bool answered[RECORDS + 2 * IN_FLIGHT];
    open_load((struct load_config){.closed = true, .outstanding_max = IN_FLIGHT});
    struct prng prng;
    prng_init(&prng, 1);
    struct sent sent = {0};
    struct load_counts expected = {0};
    load_begin(&load, 0, LOAD_ENDLESS);
    for (uint64_t now_ns = 0, oldest = 0; load.next_sequence < RECORDS; now_ns++) {
        (void)load_step(&load, now_ns, count_send, &sent);
        while (answered[oldest]) {
            oldest++;
        }
        assert_int_equal(load_oldest(&load)->sequence, oldest);
        uint64_t first =
            oldest + (now_ns % 8 == 7 ? 0 : prng_below(&prng, load.next_sequence - oldest));
        uint32_t count = (uint32_t)prng_below(&prng, IN_FLIGHT / 2);
        for (uint64_t i = first; i < first + count; i++) {
            bool is_open = i < load.next_sequence && !answered[i];
            assert_int_equal(load_find(&load, i) != nullptr, is_open);
            answered[i] |= is_open;
            expected.acked += is_open;
            expected.late += !is_open;
        }
        load_answered(&load, first, count, WIRE_OK, now_ns);
        assert_int_equal(load.outstanding, load.next_sequence - expected.acked);
    }
    assert_int_equal(load.counts.late, expected.late);
    assert_int_equal(load.response->count, expected.acked);
    assert_int_equal(load.service->count, expected.acked);
    assert_int_equal(load.delay->count, load.next_sequence);
}

static void assert_turn(struct turns *turns, struct turn expected, bool is_blocked)
{
    struct turn turn = turns_begin(turns);
    assert_memory_equal(&turn, &expected, sizeof(turn));
    turn.record_count = is_blocked ? 0 : turn.record_count;
    turns_end(turns, turn, is_blocked);
}

static void closed_loop_continues_with_the_writer_that_was_answered(void **state)
{
    (void)state;
    struct turns turns;
    turns_init(&turns, &(struct load_config){.closed = true, .outstanding_max = 7}, 3);
    assert_turn(&turns, (struct turn){0, 2}, false);
    assert_turn(&turns, (struct turn){1, 2}, false);
    assert_turn(&turns, (struct turn){2, 3}, false);
    assert_false(turns_has_next(&turns));
    turns_answered(&turns, (struct turn){2, 1});
    turns_answered(&turns, (struct turn){2, 1});
    assert_turn(&turns, (struct turn){2, 2}, true);
    assert_false(turns_has_next(&turns));
    turns_answered(&turns, (struct turn){2, 1});
    assert_turn(&turns, (struct turn){2, 3}, false);
}

static void open_loop_gives_each_writer_one_record_in_turn(void **state)
{
    (void)state;
    struct turns turns;
    turns_init(&turns, &(struct load_config){.outstanding_max = 3 * LOAD_WRITERS_MAX},
               LOAD_WRITERS_MAX);
    for (uint32_t i = 0; i < 3 * LOAD_WRITERS_MAX; i++) {
        assert_turn(&turns, (struct turn){i % LOAD_WRITERS_MAX, 1}, false);
    }
    assert_false(turns_has_next(&turns));
}

static void span_of_offsets_is_the_same_in_any_order_of_outcomes(void **state)
{
    (void)state;
    static const uint64_t firsts[] = {0, 10, 50};
    for (uint32_t shift = 0; shift < 3; shift++) {
        struct offset_span span = {0};
        for (uint32_t i = 0; i < 3; i++) {
            offset_span_add(&span, firsts[(shift + i) % 3], 10);
        }
        assert_int_equal(span.first, 0);
        assert_int_equal(span.end, 60);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(span_of_offsets_is_the_same_in_any_order_of_outcomes),
        cmocka_unit_test_teardown(open_loop_sends_records_when_they_are_due, close_load),
        cmocka_unit_test_teardown(response_counts_from_the_due_time_and_service_from_the_send,
                                  close_load),
        cmocka_unit_test_teardown(delay_excludes_the_wait_for_room, close_load),
        cmocka_unit_test_teardown(record_without_an_answer_holds_up_no_other_one, close_load),
        cmocka_unit_test_teardown(rate_far_above_the_capacity_is_counted_whole, close_load),
        cmocka_unit_test_teardown(closed_loop_counts_answers_to_any_ranges_exactly, close_load),
        cmocka_unit_test(closed_loop_continues_with_the_writer_that_was_answered),
        cmocka_unit_test(open_loop_gives_each_writer_one_record_in_turn),
        cmocka_unit_test(bursts_are_due_together_and_keep_the_rate),
        cmocka_unit_test(a_backlog_grows_only_if_bursts_exceed_the_capacity),
        cmocka_unit_test_teardown(poisson_gaps_are_exponential_in_a_schedule_with_an_end,
                                  close_load),
        cmocka_unit_test(step_in_the_delay_is_no_growing_backlog),
        cmocka_unit_test(backlog_grows_although_half_of_the_records_are_fast),
        cmocka_unit_test(log_holds_the_load_if_limit_and_disk_allow_it),
        cmocka_unit_test_teardown(records_that_were_due_and_never_sent_count_as_scheduled,
                                  close_load),
        cmocka_unit_test_teardown(refused_and_late_answers_have_counts_of_their_own, close_load),
        cmocka_unit_test_teardown(poisson_arrivals_keep_the_rate_and_repeat_with_their_seed,
                                  close_load),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

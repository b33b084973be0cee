/* test_bench_ledger.c: the verification of a failover run finds each kind of wrong log, and the
 * outage is the right one of the times between acknowledgements. */
#include "bench/failover/ledger.h"
#include "bench/failover/outage.h"
#include "engine/base/time/units.h"

#include "tests/support/cmocka.h"

#include <stdlib.h>

constexpr uint32_t RECORD_BYTES = 24;
constexpr uint64_t END = UINT64_MAX;

static struct ledger ledger;
static struct verify checked;
static struct mem mem;

static void begin_log(void)
{
    struct verify_config config = {
        .node_count = 1, .payload_seed = 7, .record_bytes = RECORD_BYTES};
    if (mem.base != nullptr) {
        mem_close(&mem);
    }
    assert_int_equal(mem_open(&mem, verify_memory_bytes(&config)), 0);
    verify_init(&checked, &mem, &config, nullptr);
}

/* Acknowledge records at these times. Each has its number as its offset. */
static void acknowledge(const uint64_t *times_ms)
{
    for (; *times_ms != END; times_ms++) {
        struct ledger_record record = {ledger.first_number + ledger.count, 99 * NS_PER_MS,
                                       *times_ms * NS_PER_MS};
        assert_true(ledger_acknowledge(&ledger, record));
    }
}

static int with_four_records(void **state)
{
    (void)state;
    free(ledger.records);
    ledger = (struct ledger){0};
    begin_log();
    acknowledge((const uint64_t[]){100, 150, 151, 152, END});
    return 0;
}

/* Pass a record to the check, with one byte changed by `flip`. */
static void check_record(uint64_t number, uint64_t offset, uint8_t flip)
{
    uint8_t payload[RECORD_BYTES];
    record_payload_fill(7, number, payload, RECORD_BYTES);
    payload[RECORD_BYTES - 1] ^= flip;
    struct thole_item record = {.offset = offset, .data = payload, .bytes = RECORD_BYTES};
    ledger_check_record(&ledger, &checked, &record);
}

/* The next log is a new one, unless this one is correct. */
static void assert_errors(struct verify_result expected)
{
    struct verify_result errors = ledger_check_end(&ledger, &checked);
    struct verify_result sum = {0};
    ledger_errors_add(&sum, &errors);
    assert_memory_equal(&sum, &expected, sizeof sum);
    if (verify_has_bad_records(&errors)) {
        begin_log();
    }
}

/* Check a log that has the records with these numbers. */
static void assert_log(const uint64_t *numbers, struct verify_result expected)
{
    for (uint64_t offset = ledger.first_number; *numbers != END; offset++) {
        check_record(*numbers++, offset, 0);
    }
    assert_errors(expected);
}

static void each_log_is_checked_on_its_own(void **state)
{
    (void)state;
    assert_log((const uint64_t[]){0, 1, 2, 3, END}, (struct verify_result){0});
    begin_log();
    assert_log((const uint64_t[]){END}, (struct verify_result){.lost = 4});
    assert_log((const uint64_t[]){0, 1, 2, 3, END}, (struct verify_result){0});
}

static void a_missing_record_is_lost(void **state)
{
    (void)state;
    assert_log((const uint64_t[]){0, 1, 2, END}, (struct verify_result){.lost = 1});
    assert_log((const uint64_t[]){0, 2, 3, END}, (struct verify_result){.lost = 3, .moved = 2});
}

static void a_second_copy_is_duplicated(void **state)
{
    (void)state;
    assert_log((const uint64_t[]){0, 1, 2, 3, 1, END}, (struct verify_result){.duplicated = 1});
}

static void a_record_of_an_earlier_repetition_is_duplicated(void **state)
{
    (void)state;
    assert_log((const uint64_t[]){0, 1, 2, 3, END}, (struct verify_result){0});
    ledger_next_repetition(&ledger);
    acknowledge((const uint64_t[]){200, 201, END});
    assert_log((const uint64_t[]){4, 5, 3, END}, (struct verify_result){.duplicated = 1});
}

static void swapped_records_are_out_of_order(void **state)
{
    (void)state;
    assert_log((const uint64_t[]){0, 2, 1, 3, END},
               (struct verify_result){.lost = 2, .out_of_order = 1, .moved = 2});
}

static void a_payload_that_was_never_sent_is_damaged(void **state)
{
    (void)state;
    for (uint64_t number = 0; number < 4; number++) {
        check_record(number, number, number == 2);
    }
    assert_errors((struct verify_result){.damaged = 1});
}

static void a_record_without_an_offset_must_be_there_too(void **state)
{
    (void)state;
    ledger.records[3].offset = THOLE_NO_OFFSET;
    assert_log((const uint64_t[]){0, 1, 2, END}, (struct verify_result){.lost = 1});
    assert_log((const uint64_t[]){0, 1, 2, 3, END}, (struct verify_result){0});
}

static void the_longest_outage_may_come_before_or_after_the_failover(void **state)
{
    (void)state;
    const struct outage_cause cause = {153 * NS_PER_MS, 4};
    acknowledge((const uint64_t[]){180, 300, END});
    assert_int_equal(outage_longest(&ledger, &cause).length_ns, 120 * NS_PER_MS);
    assert_int_equal(outage_longest(&ledger, &cause).start_ns, 27 * NS_PER_MS);
    ledger.records[5].sent_ns = 299 * NS_PER_MS; /* While no record waits, there is no outage. */
    assert_int_equal(outage_longest(&ledger, &cause).length_ns, 50 * NS_PER_MS);
}

static void outside_pauses_the_failover_is_the_longest_outage_again(void **state)
{
    (void)state;
    static struct pauses_list pauses;
    struct outage_cause cause = {153 * NS_PER_MS, 4};
    acknowledge((const uint64_t[]){280, 2300, END});
    pauses_list_add(&pauses, (struct pauses_span){110 * NS_PER_MS, 140 * NS_PER_MS});
    pauses_list_add(&pauses, (struct pauses_span){200 * NS_PER_MS, 208 * NS_PER_MS});
    pauses_list_add(&pauses, (struct pauses_span){290 * NS_PER_MS, 2310 * NS_PER_MS});
    assert_int_equal(outage_longest(&ledger, &cause).length_ns, 2020 * NS_PER_MS);
    outage_remove_pauses(&ledger, &cause, &pauses);
    assert_int_equal(outage_longest(&ledger, &cause).length_ns, 120 * NS_PER_MS);
    assert_int_equal(outage_longest(&ledger, &cause).start_ns, -(int64_t)NS_PER_MS);
}

static void a_full_list_of_pauses_keeps_the_longest(void **state)
{
    (void)state;
    static struct pauses_list pauses;
    for (uint64_t i = 0; i < 3 * PAUSES_LISTED_MAX; i++) {
        uint64_t length_ns = i % PAUSES_LISTED_MAX == 7 ? 50 : 1;
        pauses_list_add(&pauses, (struct pauses_span){100 * i, 100 * i + length_ns});
    }
    assert_int_equal(pauses_list_overlap_ns(&pauses, (struct pauses_span){0, UINT64_MAX}),
                     PAUSES_LISTED_MAX + 3 * 49);
    assert_int_equal(pauses_list_overlap_ns(&pauses, (struct pauses_span){720, 760}), 30);
}

static void late_answers_of_the_old_leader_do_not_end_the_outage(void **state)
{
    (void)state;
    acknowledge((const uint64_t[]){154, 184, 185, 300, END});
    struct outage outage = outage_find(&ledger, &(struct outage_cause){153 * NS_PER_MS, 6});
    assert_int_equal(outage.length_ns,
                     30 * NS_PER_MS); /* Not the 50 ms before or the 115 ms after it. */
    assert_int_equal(outage.start_ns, 1 * NS_PER_MS);
}

static void the_outage_begins_with_the_last_acknowledgement(void **state)
{
    (void)state;
    acknowledge((const uint64_t[]){180, END});
    struct outage outage = outage_find(&ledger, &(struct outage_cause){155 * NS_PER_MS, 4});
    assert_int_equal(outage.length_ns, 28 * NS_PER_MS);
    assert_true(outage.start_ns == -3 * (int64_t)NS_PER_MS);
}

static void the_timeline_widens_its_steps_to_fit(void **state)
{
    (void)state;
    struct outage_timeline timeline;
    acknowledge((const uint64_t[]){1153, END});
    outage_count(&ledger, &(struct outage_cause){153 * NS_PER_MS, 4}, 10 * NS_PER_MS, &timeline);
    assert_int_equal(timeline.step_ns, 4 * NS_PER_MS);
    assert_true(timeline.start_ns == -8 * (int64_t)NS_PER_MS);
    assert_int_equal(timeline.step_count, 253);
    for (uint32_t i = 0; i < timeline.step_count; i++) {
        assert_int_equal(timeline.acked[i], i == 1 ? 3 : i == 252);
    }
}

static void the_timeline_reaches_back_to_an_outage_before_the_fault(void **state)
{
    (void)state;
    struct outage_timeline timeline;
    acknowledge((const uint64_t[]){160, END});
    outage_count(&ledger, &(struct outage_cause){153 * NS_PER_MS, 4}, 2 * NS_PER_MS, &timeline);
    assert_int_equal(timeline.step_ns, 1 * NS_PER_MS);
    assert_true(timeline.start_ns == -53 * (int64_t)NS_PER_MS); /* It lasts from 100 to 150. */
    assert_int_equal(timeline.step_count, 61);
    for (uint32_t i = 0; i < timeline.step_count; i++) {
        assert_int_equal(timeline.acked[i], i == 0 || (i >= 50 && i <= 52) || i == 60);
    }
}

static void the_timeline_has_the_whole_outage_and_every_record_with_any_step(void **state)
{
    (void)state;
    const struct outage_cause cause = {153 * NS_PER_MS, 4};
    acknowledge((const uint64_t[]){154, 155, END});
    struct ledger_record *last = &ledger.records[5];
    for (uint64_t end_ms = 155; end_ms < 40000; end_ms++) {
        struct outage_timeline timeline;
        last->sent_ns = last->acked_ns = end_ms * NS_PER_MS;
        outage_count(&ledger, &cause, 2 * NS_PER_MS, &timeline);
        assert_true(timeline.start_ns <= -53 * (int64_t)NS_PER_MS);
        assert_in_range(timeline.step_count, 1, OUTAGE_STEPS_MAX);
        uint64_t acked = 0;
        for (uint32_t i = 0; i < timeline.step_count; i++) {
            acked += timeline.acked[i];
        }
        assert_int_equal(acked, ledger.count);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(each_log_is_checked_on_its_own, with_four_records),
        cmocka_unit_test_setup(a_missing_record_is_lost, with_four_records),
        cmocka_unit_test_setup(a_second_copy_is_duplicated, with_four_records),
        cmocka_unit_test_setup(a_record_of_an_earlier_repetition_is_duplicated, with_four_records),
        cmocka_unit_test_setup(swapped_records_are_out_of_order, with_four_records),
        cmocka_unit_test_setup(a_payload_that_was_never_sent_is_damaged, with_four_records),
        cmocka_unit_test_setup(late_answers_of_the_old_leader_do_not_end_the_outage,
                               with_four_records),
        cmocka_unit_test_setup(outside_pauses_the_failover_is_the_longest_outage_again,
                               with_four_records),
        cmocka_unit_test(a_full_list_of_pauses_keeps_the_longest),
        cmocka_unit_test_setup(the_outage_begins_with_the_last_acknowledgement, with_four_records),
        cmocka_unit_test_setup(a_record_without_an_offset_must_be_there_too, with_four_records),
        cmocka_unit_test_setup(the_longest_outage_may_come_before_or_after_the_failover,
                               with_four_records),
        cmocka_unit_test_setup(the_timeline_widens_its_steps_to_fit, with_four_records),
        cmocka_unit_test_setup(the_timeline_reaches_back_to_an_outage_before_the_fault,
                               with_four_records),
        cmocka_unit_test_setup(the_timeline_has_the_whole_outage_and_every_record_with_any_step,
                               with_four_records),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

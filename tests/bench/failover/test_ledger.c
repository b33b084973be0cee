/* test_ledger.c: the verification of a failover run finds each kind of wrong log, and the outage is
 * the right one of the times between acknowledgements. */
#include "bench/failover/ledger.h"
#include "bench/failover/outage.h"

#include "tests/support/cmocka.h"

#include <string.h>

#define RECORD_BYTES 24u
#define MS           1000000ull
#define END          UINT64_MAX

static struct ledger ledger;

/* Acknowledge records at these times. Each has its number as its offset. */
static void acknowledge(const uint64_t *times_ms)
{
    for (; *times_ms != END; times_ms++) {
        assert_true(
            ledger_acknowledge(&ledger, ledger.first_number + ledger.count, *times_ms * MS));
    }
}

static int with_four_records(void **state)
{
    (void)state;
    ledger_fini(&ledger);
    ledger_init(&ledger, 7, RECORD_BYTES);
    acknowledge((const uint64_t[]){100, 150, 151, 152, END});
    return 0;
}

/* Pass a record to the check, with one byte changed by `flip`. */
static void check_record(uint64_t number, uint64_t offset, uint8_t flip)
{
    uint8_t payload[RECORD_BYTES];
    memcpy(payload, ledger_payload(&ledger, number), sizeof payload);
    payload[RECORD_BYTES - 1] ^= flip;
    struct thole_record record = {.offset = offset, .data = payload, .bytes = RECORD_BYTES};
    ledger_check_record(&ledger, &record);
}

static void assert_errors(struct ledger_errors expected)
{
    struct ledger_errors errors = ledger_check_end(&ledger);
    assert_memory_equal(&errors, &expected, sizeof errors);
    struct ledger_errors sum = {0};
    assert_true(ledger_errors_are_none(&errors) == (memcmp(&sum, &expected, sizeof sum) == 0));
    ledger_errors_add(&sum, &errors);
    assert_memory_equal(&sum, &expected, sizeof sum);
}

/* Check a log that has the records with these numbers. */
static void assert_log(const uint64_t *numbers, struct ledger_errors expected)
{
    for (uint64_t offset = ledger.first_number; *numbers != END; offset++) {
        check_record(*numbers++, offset, 0);
    }
    assert_errors(expected);
}

static void each_log_is_checked_on_its_own(void **state)
{
    (void)state;
    assert_log((const uint64_t[]){0, 1, 2, 3, END}, (struct ledger_errors){0});
    assert_log((const uint64_t[]){END}, (struct ledger_errors){.lost = 4});
    assert_log((const uint64_t[]){0, 1, 2, 3, END}, (struct ledger_errors){0});
}

static void a_missing_record_is_lost(void **state)
{
    (void)state;
    assert_log((const uint64_t[]){0, 1, 2, END}, (struct ledger_errors){.lost = 1});
    assert_log((const uint64_t[]){0, 2, 3, END}, (struct ledger_errors){.lost = 1, .moved = 2});
}

static void a_second_copy_is_duplicated(void **state)
{
    (void)state;
    assert_log((const uint64_t[]){0, 1, 2, 3, 1, END}, (struct ledger_errors){.duplicated = 1});
}

static void a_record_of_an_earlier_repetition_is_duplicated(void **state)
{
    (void)state;
    ledger_next_repetition(&ledger);
    acknowledge((const uint64_t[]){200, 201, END});
    assert_log((const uint64_t[]){4, 5, END}, (struct ledger_errors){0});
    assert_log((const uint64_t[]){4, 5, 3, END}, (struct ledger_errors){.duplicated = 1});
}

static void swapped_records_are_out_of_order(void **state)
{
    (void)state;
    assert_log((const uint64_t[]){0, 2, 1, 3, END},
               (struct ledger_errors){.out_of_order = 1, .moved = 2});
}

static void a_payload_that_was_never_sent_is_damaged(void **state)
{
    (void)state;
    assert_log((const uint64_t[]){0, 1, 2, 3, 4, END}, (struct ledger_errors){.damaged = 1});
    for (uint64_t number = 0; number < 4; number++) {
        check_record(number, number, number == 2);
    }
    ledger_check_record(&ledger, &(struct thole_record){.offset = 4, .data = "", .bytes = 0});
    assert_errors((struct ledger_errors){.lost = 1, .damaged = 2});
}

static void late_answers_of_the_old_leader_do_not_end_the_outage(void **state)
{
    (void)state;
    acknowledge((const uint64_t[]){154, 184, 185, 300, END});
    struct outage outage = outage_find(&ledger, &(struct outage_cause){153 * MS, 6});
    assert_int_equal(outage.length_ns, 30 * MS); /* Not the 50 ms before or the 115 ms after it. */
    assert_int_equal(outage.start_ns, 1 * MS);
}

static void the_outage_begins_with_the_last_acknowledgement(void **state)
{
    (void)state;
    acknowledge((const uint64_t[]){180, END});
    struct outage outage = outage_find(&ledger, &(struct outage_cause){155 * MS, 4});
    assert_int_equal(outage.length_ns, 28 * MS);
    assert_true(outage.start_ns == -3 * (int64_t)MS);
}

static void the_timeline_widens_its_steps_to_fit(void **state)
{
    (void)state;
    struct outage_timeline timeline;
    acknowledge((const uint64_t[]){1153, END});
    outage_count(&ledger, &(struct outage_cause){153 * MS, 4}, 10 * MS, &timeline);
    assert_int_equal(timeline.step_ns, 4 * MS);
    assert_true(timeline.start_ns == -8 * (int64_t)MS);
    assert_int_equal(timeline.step_count, 253);
    for (uint32_t i = 0; i < timeline.step_count; i++) {
        assert_int_equal(timeline.acked[i], i == 1 ? 3 : i == 252);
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
        cmocka_unit_test_setup(the_outage_begins_with_the_last_acknowledgement, with_four_records),
        cmocka_unit_test_setup(the_timeline_widens_its_steps_to_fit, with_four_records),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* test_bench_tally.c: each way in which a reader can differ from the acknowledgements is found. */
#include "bench/readers/tally.h"
#include "tests/support/cmocka.h"

constexpr uint32_t FIRST_OFFSET = 100;
constexpr uint32_t ACKED = 4; /* Sequences 1 to 4, at consecutive offsets. */

static struct tally_reader reader;

static struct tally acked_until(uint64_t last_sequence)
{
    struct tally acked = {0};
    for (uint64_t sequence = last_sequence; sequence > 0; sequence--) { /* The order is free. */
        tally_add(&acked, (struct tally_record){sequence, FIRST_OFFSET + sequence - 1});
    }
    return acked;
}

/* The reader receives one sequence for each digit, and a record of another client for each dot. */
static struct tally_verdict judge(const char *log, uint64_t excused, uint64_t unanswered)
{
    reader = (struct tally_reader){.before = acked_until(excused)};
    for (uint64_t i = 0; log[i] != '\0'; i++) {
        if (log[i] != '.') {
            tally_receive(&reader,
                          (struct tally_record){(uint64_t)(log[i] - '0'), FIRST_OFFSET + i});
        }
    }
    struct tally acked = acked_until(ACKED);
    assert_int_equal(acked.end_offset, FIRST_OFFSET + ACKED);
    return tally_judge(&reader, &acked, unanswered);
}

static bool is_clean(struct tally_verdict verdict)
{
    return verdict.missed + verdict.duplicated + reader.duplicated + reader.out_of_order == 0 &&
           !verdict.misplaced;
}

static void reader_with_every_record_is_clean(void **state)
{
    (void)state;
    assert_true(is_clean(judge("1234", 0, 0)));
    assert_int_equal(reader.received, 4);
}

static void missing_record_is_found(void **state)
{
    (void)state;
    assert_int_equal(judge("1.34", 0, 0).missed, 1);
    assert_int_equal(judge("123", 0, 0).missed, 1);
    assert_int_equal(judge("1.34", 0, 1).missed, 1);
}

static void repeated_record_is_found(void **state)
{
    (void)state;
    assert_false(is_clean(judge("12344", 0, 0)));
    assert_int_equal(reader.duplicated, 1);
    assert_int_equal(judge("12342", 0, 0).duplicated, 1);
}

static void swapped_records_are_found(void **state)
{
    (void)state;
    assert_true(judge("1324", 0, 0).misplaced);
    assert_int_equal(reader.out_of_order, 1);
}

static void record_at_another_offset_is_found(void **state)
{
    (void)state;
    assert_true(judge("123.4", 0, 0).misplaced);
    assert_true(judge("1235", 0, 0).misplaced);
}

static void unanswered_record_may_be_in_the_log_or_not(void **state)
{
    (void)state;
    assert_true(is_clean(judge("1234", 0, 1)));
    assert_true(is_clean(judge("12345", 0, 1)));
    assert_false(is_clean(judge("12345", 0, 0)));
}

static void reader_after_a_trim_needs_only_later_records(void **state)
{
    (void)state;
    assert_true(is_clean(judge(".234", 2, 0)));
    assert_int_equal(judge(".2.4", 2, 0).missed, 1);
}

static void only_records_of_one_writer_have_an_order(void **state)
{
    (void)state;
    reader = (struct tally_reader){0};
    tally_receive(&reader, (struct tally_record){.sequence = 5, .offset = 0, .writer = 1});
    tally_receive(&reader, (struct tally_record){.sequence = 2, .offset = 1, .writer = 0});
    assert_int_equal(reader.out_of_order, 0);
    tally_receive(&reader, (struct tally_record){.sequence = 3, .offset = 2, .writer = 1});
    assert_int_equal(reader.out_of_order, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reader_with_every_record_is_clean),
        cmocka_unit_test(missing_record_is_found),
        cmocka_unit_test(repeated_record_is_found),
        cmocka_unit_test(swapped_records_are_found),
        cmocka_unit_test(only_records_of_one_writer_have_an_order),
        cmocka_unit_test(record_at_another_offset_is_found),
        cmocka_unit_test(unanswered_record_may_be_in_the_log_or_not),
        cmocka_unit_test(reader_after_a_trim_needs_only_later_records),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

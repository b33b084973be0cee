/* test_bench_read_back.c: the loads of bench/bypass notice each kind of wrong log.
 *
 * This file stands in for the library: its log is an array, which a test changes after the load.
 */
#include "bench/speed/read_back.h"

#include "tests/support/cmocka.h"

#include <errno.h>
#include <string.h>

constexpr uint32_t RECORD_BYTES = 16;
constexpr uint32_t RECORDS_MAX = READ_BACK_RECORDS + 8u;

static struct read_back load;
static struct {
    uint8_t records[RECORDS_MAX][RECORD_BYTES];
    uint64_t start;
    uint64_t end;
    uint64_t read_offset;
    uint64_t start_during_read; /* The retention moves the start here after the first record. */
    int error;
} stored;

int thole_append(struct thole *client, const void *data, size_t bytes, uint64_t tag)
{
    (void)client;
    (void)tag;
    memcpy(stored.records[stored.end++], data, bytes);
    return 0;
}

const char *thole_error_text(const struct thole *client)
{
    (void)client;
    return "the library's error";
}

int thole_reader_open(struct thole *client,
                      const struct thole_range *range,
                      struct thole_reader **reader)
{
    (void)client;
    assert_false(range->stale);
    *reader = nullptr;
    return 0;
}

int thole_reader_bounds(struct thole_reader *reader, struct thole_bounds *bounds, int timeout_ms)
{
    (void)reader;
    (void)timeout_ms;
    bounds->start = stored.start;
    bounds->end = stored.end;
    return 0;
}

int thole_reader_narrow(struct thole_reader *reader, const struct thole_range *range)
{
    (void)reader;
    stored.read_offset = range->from;
    return 0;
}

int thole_reader_next(struct thole_reader *reader, const struct thole_item **item, int timeout_ms)
{
    static struct thole_item next;
    (void)reader;
    (void)timeout_ms;
    if (stored.error != 0 || stored.read_offset == stored.end) {
        return stored.error;
    }
    if (stored.read_offset < stored.start) {
        return -ERANGE;
    }
    next = (struct thole_item){.offset = stored.read_offset,
                               .data = stored.records[stored.read_offset],
                               .bytes = RECORD_BYTES};
    *item = &next;
    stored.read_offset++;
    if (stored.start_during_read > stored.start) {
        stored.start = stored.start_during_read;
    }
    return 1;
}

void thole_reader_close(struct thole_reader *reader)
{
    (void)reader;
}

static void acknowledge(uint64_t number, uint64_t offset)
{
    read_back_committed(&load, &(struct thole_completion){.tag = number, .offset = offset});
}

static void run_load(uint64_t count)
{
    read_back_begin(&load, RECORD_BYTES);
    for (uint64_t i = 0; i < count; i++) {
        assert_int_equal(read_back_append(&load, nullptr), 0);
        acknowledge(load.next - 1, stored.end - 1);
    }
}

static int with_four_records(void **state)
{
    (void)state;
    memset(&stored, 0, sizeof stored);
    memset(&load, 0, sizeof load);
    run_load(4);
    return 0;
}

static void expect_verified(uint64_t count)
{
    assert_null(read_back_verify(&load, nullptr));
    assert_int_equal(load.verified, count);
}

static void expect_failure(const char *words)
{
    const char *failure = read_back_verify(&load, nullptr);
    assert_true(failure != nullptr && strstr(failure, words) != nullptr);
}

static void each_load_is_verified_on_its_own(void **state)
{
    (void)state;
    expect_verified(4);
    run_load(3);
    expect_verified(3);
    assert_true(read_back_share(&load, 2) == 1);
}

static void a_missing_record_fails(void **state)
{
    (void)state;
    stored.end--;
    expect_failure("lacks a record");
}

static void a_second_copy_fails(void **state)
{
    (void)state;
    memcpy(stored.records[stored.end++], stored.records[1], RECORD_BYTES);
    expect_failure("twice");
}

static void a_copy_from_an_earlier_load_fails(void **state)
{
    (void)state;
    run_load(1);
    memcpy(stored.records[stored.end++], stored.records[1], RECORD_BYTES);
    expect_failure("did not send");
}

static void a_record_at_another_offset_fails(void **state)
{
    (void)state;
    acknowledge(1, 2);
    acknowledge(2, 1);
    expect_failure("another offset");
}

static void a_changed_byte_fails(void **state)
{
    (void)state;
    stored.records[3][RECORD_BYTES - 1] ^= 1;
    expect_failure("other bytes");
}

static void a_read_that_fails_verifies_nothing(void **state)
{
    (void)state;
    stored.error = -ETIMEDOUT;
    expect_failure("the library's error");
}

static void an_acknowledgement_without_an_offset_fails(void **state)
{
    (void)state;
    acknowledge(1, THOLE_NO_OFFSET);
    expect_failure("without its offset");
}

static void records_that_the_retention_removes_lower_the_share(void **state)
{
    (void)state;
    stored.start = 1;
    stored.start_during_read = 3;
    expect_verified(2);
    assert_true(read_back_share(&load, 4) == 0.5);
}

static void a_log_without_any_record_of_the_load_fails(void **state)
{
    (void)state;
    stored.start = stored.end;
    expect_failure("no record");
}

static void only_the_newest_records_of_a_long_load_are_verified(void **state)
{
    (void)state;
    run_load(READ_BACK_RECORDS + 2);
    expect_verified(READ_BACK_RECORDS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(each_load_is_verified_on_its_own, with_four_records),
        cmocka_unit_test_setup(a_missing_record_fails, with_four_records),
        cmocka_unit_test_setup(a_second_copy_fails, with_four_records),
        cmocka_unit_test_setup(a_copy_from_an_earlier_load_fails, with_four_records),
        cmocka_unit_test_setup(a_record_at_another_offset_fails, with_four_records),
        cmocka_unit_test_setup(a_changed_byte_fails, with_four_records),
        cmocka_unit_test_setup(a_read_that_fails_verifies_nothing, with_four_records),
        cmocka_unit_test_setup(an_acknowledgement_without_an_offset_fails, with_four_records),
        cmocka_unit_test_setup(records_that_the_retention_removes_lower_the_share,
                               with_four_records),
        cmocka_unit_test_setup(a_log_without_any_record_of_the_load_fails, with_four_records),
        cmocka_unit_test_setup(only_the_newest_records_of_a_long_load_are_verified,
                               with_four_records),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_base_portion.c: cutting large batches, validating portions, and joining them again. */
#include "engine/base/portion.h"
#include "tests/support/cmocka.h"

#include <string.h>

constexpr uint32_t CLUSTER = 7;
constexpr uint32_t SESSION = 9;
constexpr uint32_t PORTIONS_MAX = 28;

static uint8_t batch[LARGE_BATCH_BYTES_MAX];
static alignas(8) uint8_t entries[PORTIONS_MAX][ENTRY_BYTES_MAX];
static struct portion_cutter cutter;
static struct record_scan scan;

static void begin_batch(void)
{
    cutter = (struct portion_cutter){.records = batch, .session = SESSION, .first_sequence = 1};
}

static void add_record(uint32_t bytes)
{
    const struct record_header header = {
        .bytes = bytes, .session = SESSION, .sequence = ++cutter.count};
    uint8_t *to = batch + cutter.bytes;
    memset(to, 0, record_body_bytes(bytes));
    memcpy(to, &header, sizeof header);
    for (uint32_t i = 0; i < bytes; i++) {
        to[sizeof header + i] = (uint8_t)((i + cutter.count) % 251);
    }
    cutter.bytes += record_body_bytes(bytes);
}

/* Returns the number of portions; 0: the batch is invalid. */
static uint32_t cut_all(void)
{
    uint64_t most_bytes = portion_rest_bytes(&cutter);
    uint32_t count = 0;
    for (; cutter.portion.count == 0; count++) {
        assert_true(count * ENTRY_BYTES_MAX < most_bytes);
        uint32_t body_bytes = portion_cut(&cutter, entries[count]);
        if (body_bytes == 0) {
            return 0;
        }
        entry_seal(entries[count], &(struct entry_header){.kind = ENTRY_CLIENT,
                                                          .cluster = CLUSTER,
                                                          .term = 1,
                                                          .index = count + 1,
                                                          .position = count * ENTRY_BYTES_MAX,
                                                          .body_bytes = body_bytes,
                                                          .record_count = cutter.portion.count,
                                                          .session_record_count = 1,
                                                          .is_joined = cutter.portion.count == 0});
        assert_null(entry_check(entries[count], CLUSTER));
    }
    return count;
}

static void assert_round_trip(void)
{
    struct record_header record;
    uint32_t count = cut_all();
    assert_true(count > 0);
    for (uint32_t i = 0; i < count; i++) {
        assert_null(record_scan_next(&scan, &record));
        assert_true(record_scan_enter(&scan, entries[i]));
    }
    for (uint32_t i = 0, at = 0; i < cutter.count; i++, at += record_body_bytes(record.bytes)) {
        const uint8_t *payload = record_scan_next(&scan, &record);
        assert_non_null(payload);
        assert_memory_equal(&record.bytes, batch + at, sizeof record.bytes);
        assert_int_equal(record.sequence, i + 1);
        assert_int_equal(record.continues, i + 1 < cutter.count);
        assert_int_equal(memcmp(payload, batch + at + sizeof record, record.bytes), 0);
    }
}

static void batches_at_the_limits_come_back_whole(void **state)
{
    (void)state;
    begin_batch();
    add_record(LARGE_RECORD_BYTES_MAX);
    assert_round_trip();
    for (uint32_t bytes = 0; bytes <= 72; bytes += 24) {
        begin_batch();
        while (cutter.count < LARGE_BATCH_RECORDS_MAX) {
            add_record(bytes);
        }
        assert_round_trip();
    }
}

static void record_may_end_anywhere_near_the_end_of_a_portion(void **state)
{
    (void)state;
    for (uint32_t bytes = RECORD_BYTES_MAX - 150; bytes <= RECORD_BYTES_MAX + 10; bytes++) {
        begin_batch();
        add_record(bytes);
        add_record(0);
        add_record(70001);
        assert_round_trip();
    }
}

static void wrong_header_or_padding_stops_the_cutter(void **state)
{
    (void)state;
    for (uint32_t i = 0; i <= RECORD_HEADER_BYTES; i++) {
        begin_batch();
        add_record(70001);
        add_record(70001);
        batch[record_body_bytes(70001) - 1 + i] ^= 0x40;
        assert_int_equal(cut_all(), 0);
    }
    for (uint32_t count = 1; count <= 3; count += 2) {
        begin_batch();
        add_record(70001);
        add_record(1);
        cutter.count = count;
        assert_int_equal(cut_all(), 0);
    }
}

static void wrong_byte_in_the_head_of_a_portion_is_refused(void **state)
{
    (void)state;
    begin_batch();
    add_record(100);
    add_record(70001);
    assert_int_equal(cut_all(), 2);
    const struct entry_header header = *entry_header_of(entries[0]);
    for (uint32_t at = 0; at < PORTION_SLICES_OFFSET + RECORD_HEADER_BYTES; at++) {
        entries[0][ENTRY_BODY_OFFSET + at] ^= 0x10;
        entry_seal(entries[0], &header);
        assert_non_null(entry_check(entries[0], CLUSTER));
        entries[0][ENTRY_BODY_OFFSET + at] ^= 0x10;
    }
}

static void scan_forgets_an_abandoned_batch_and_reports_a_missing_portion(void **state)
{
    (void)state;
    struct record_header record;
    begin_batch();
    add_record(100);
    add_record(150000);
    assert_int_equal(cut_all(), 3);
    assert_true(record_scan_enter(&scan, entries[0]));
    assert_false(record_scan_enter(&scan, entries[2]));
    assert_null(record_scan_next(&scan, &record));
    assert_true(record_scan_enter(&scan, entries[0]));
    begin_batch();
    add_record(70000);
    assert_round_trip();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(batches_at_the_limits_come_back_whole),
        cmocka_unit_test(record_may_end_anywhere_near_the_end_of_a_portion),
        cmocka_unit_test(wrong_header_or_padding_stops_the_cutter),
        cmocka_unit_test(wrong_byte_in_the_head_of_a_portion_is_refused),
        cmocka_unit_test(scan_forgets_an_abandoned_batch_and_reports_a_missing_portion),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

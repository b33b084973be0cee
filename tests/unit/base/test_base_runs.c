/* test_base_runs.c: the runs that the check of an entry lists, against a walk record by record. */
#include "engine/base/entry.h"
#include "engine/base/prng.h"
#include "tests/support/cmocka.h"

#include <string.h>

constexpr uint32_t CLUSTER = 7;
constexpr uint32_t SEEDS = 200;

static alignas(8) uint8_t entry[ENTRY_BYTES_MAX];
static struct entry_runs runs;

/* Fill the entry with records of random lengths. Now and then kind, session or sequence jumps. */
static void make_entry(uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, seed);
    struct entry_header header = {.kind = ENTRY_CLIENT, .cluster = CLUSTER, .term = 1, .index = 1};
    struct record_header record = {0};
    const uint64_t bytes_max = 1ull << prng_below(&prng, 14);
    memset(entry, 0, sizeof entry);
    while (header.session_record_count < ENTRY_SESSION_RECORDS_MAX) {
        record.bytes = (uint32_t)prng_below(&prng, bytes_max);
        record.kind = prng_below(&prng, 50) == 0 ? RECORD_ENDED : RECORD_APPEND;
        record.session = prng_below(&prng, 50) == 0 ? prng_below(&prng, 3) : record.session;
        record.sequence += prng_below(&prng, 50) == 0 ? 2 : 1;
        if (header.body_bytes + record_body_bytes(record.bytes) > REQUEST_BYTES_MAX) {
            break;
        }
        entry_body_write(entry, header.body_bytes, &record, sizeof record);
        header.body_bytes += record_body_bytes(record.bytes);
        header.record_count += record.kind == RECORD_APPEND;
        header.session_record_count +=
            (uint16_t)(record.kind != RECORD_APPEND || record.session != 0);
    }
    entry_seal(entry, &header);
    assert_null(entry_check_and_pad(entry, entry_used_bytes(header.body_bytes), CLUSTER, &runs));
}

static bool runs_match_records(const struct entry_runs *listed)
{
    struct record_run run = {0};
    struct record_header record;
    uint32_t run_cursor = 0;
    uint32_t cursor = 0;
    uint32_t payload_offset = 0;
    uint32_t count = 0; /* Records of the current run. */
    while (entry_record_next(entry, &cursor, &record, &payload_offset)) {
        if (count > 0 && record.kind == RECORD_APPEND && run.first.kind == RECORD_APPEND &&
            record.session == run.first.session && record.sequence == run.first.sequence + count) {
            count++;
            continue;
        }
        if (count != run.count || !entry_run_next(entry, listed, &run_cursor, &run) ||
            run.payload_offset != payload_offset ||
            memcmp(&run.first, &record, sizeof record) != 0) {
            return false;
        }
        count = 1;
    }
    return count == run.count && !entry_run_next(entry, listed, &run_cursor, &run);
}

static void runs_cover_all_records_and_are_as_long_as_possible(void **state)
{
    (void)state;
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        make_entry(seed);
        if (!runs_match_records(&runs) || !runs_match_records(nullptr)) {
            fail_msg("seed %u", seed);
        }
    }
}

static void list_has_room_for_an_entry_of_empty_records_that_form_no_run(void **state)
{
    (void)state;
    const uint32_t count = REQUEST_BYTES_MAX / RECORD_HEADER_BYTES;
    const struct entry_header header = {.kind = ENTRY_CLIENT,
                                        .cluster = CLUSTER,
                                        .term = 1,
                                        .index = 1,
                                        .record_count = count,
                                        .body_bytes = count * RECORD_HEADER_BYTES};
    memset(entry, 0, sizeof entry);
    entry_seal(entry, &header);
    assert_null(entry_check_and_pad(entry, entry_used_bytes(header.body_bytes), CLUSTER, &runs));
    assert_int_equal(runs.count, count);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(runs_cover_all_records_and_are_as_long_as_possible),
        cmocka_unit_test(list_has_room_for_an_entry_of_empty_records_that_form_no_run),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_base_entry_check.c: the validation of entries finds every flipped bit and wrong field. */
#include "engine/base/entry.h"

#include "engine/base/crc.h"
#include "engine/base/prng.h"
#include "tests/support/cmocka.h"
#include "tests/unit/base/entry_fixture.h"

#include <stdio.h>
#include <string.h>

#define WRONG_COUNT "entry record count wrong"
static alignas(PAGE_BYTES) uint8_t copy[ENTRY_BYTES_MAX];

/* Compute all CRCs again, so that a check finds the wrong field and not a wrong CRC. */
static void crcs_recompute(uint8_t *bytes, uint32_t pages)
{
    struct entry_header header;
    memcpy(&header, bytes + NODE_HEADER_BYTES, sizeof header);
    header.crc = crc32c(0, &header, ENTRY_HEADER_BYTES - 4);
    memcpy(bytes + NODE_HEADER_BYTES, &header, sizeof header);
    uint64_t cluster = header.cluster;
    for (uint32_t i = 0; i < pages; i++) {
        uint8_t *page = bytes + i * PAGE_BYTES;
        uint32_t from = i == 0 ? NODE_HEADER_BYTES : 0;
        uint32_t crc = crc32c(crc32c(0, &cluster, 8), page + from, PAGE_BYTES - 4 - from);
        memcpy(page + PAGE_BYTES - 4, &crc, 4);
    }
}

static void every_flipped_bit_outside_the_node_header_is_detected(void **state)
{
    (void)state;
    entry_make(3, 21);
    assert_int_equal(entry_header_of(entry)->pages, 1);
    for (uint32_t bit = NODE_HEADER_BYTES * 8; bit < PAGE_BYTES * 8; bit++) {
        entry[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_non_null(entry_check(entry, CLUSTER));
        entry[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    assert_null(entry_check(entry, CLUSTER));
}

/* Copy `entry` without its padding, as a follower receives it. Returns its used bytes. */
static uint32_t copy_without_padding(void)
{
    const struct entry_header *header = entry_header_of(entry);
    uint32_t used_bytes = entry_used_bytes(header->body_bytes);
    uint32_t mark_at = header->pages * PAGE_BYTES - PAGE_MARK_BYTES;
    memcpy(copy, entry, mark_at + PAGE_MARK_BYTES);
    memset(copy + used_bytes, 0xa5, mark_at - used_bytes);
    return used_bytes;
}

static void entry_without_padding_is_validated_and_padded(void **state)
{
    (void)state;
    for (uint32_t bytes = 0; bytes < 3 * PAGE_BYTES; bytes += 8) {
        entry_make(1, bytes);
        uint32_t used_bytes = copy_without_padding();
        assert_string_equal(entry_check_and_pad(copy, used_bytes + 8, CLUSTER, nullptr),
                            "entry length wrong");
        assert_null(entry_check_and_pad(copy, used_bytes, CLUSTER, nullptr));
        assert_memory_equal(copy, entry, entry_header_of(entry)->pages * PAGE_BYTES);
    }
}

static void flipped_bit_of_an_entry_without_padding_is_detected(void **state)
{
    (void)state;
    entry_make(5, 1000);
    assert_int_equal(entry_header_of(entry)->pages, 2);
    for (uint32_t at = NODE_HEADER_BYTES; at < 2 * PAGE_BYTES; at++) {
        uint32_t used_bytes = copy_without_padding();
        bool is_padding = at >= used_bytes && at < 2 * PAGE_BYTES - PAGE_MARK_BYTES;
        copy[at] ^= (uint8_t)(1u << at % 8);
        assert_int_equal(entry_check_and_pad(copy, used_bytes, CLUSTER, nullptr) == nullptr,
                         is_padding);
    }
}

static void entry_check_ignores_the_node_header(void **state)
{
    (void)state;
    entry_make(3, 21);
    memset(entry, 0xff, NODE_HEADER_BYTES);
    assert_null(entry_check(entry, CLUSTER));
}

static void flipped_bit_of_a_long_entry_is_detected_in_its_page(void **state)
{
    (void)state;
    entry_make(2, 30000);
    const struct entry_header *header = entry_header_of(entry);
    for (uint32_t page = 1; page < header->pages; page++) {
        for (uint32_t at = 0; at < PAGE_BYTES; at += 61) {
            uint8_t *byte = &entry[page * PAGE_BYTES + at];
            *byte ^= 0x10;
            assert_false(entry_page_valid(entry + page * PAGE_BYTES, page, header));
            assert_non_null(entry_check(entry, CLUSTER));
            *byte ^= 0x10;
        }
        assert_true(entry_page_valid(entry + page * PAGE_BYTES, page, header));
    }
}

static void page_of_another_position_term_or_number_is_invalid(void **state)
{
    (void)state;
    entry_make(1, 9000);
    struct entry_header header = *entry_header_of(entry);
    uint8_t *second = entry + PAGE_BYTES;
    assert_true(entry_page_valid(second, 1, &header));
    assert_false(entry_page_valid(second, 2, &header));
    assert_false(entry_page_valid(second, 5, &header)); /* Beyond the entry. */
    header.position += PAGE_BYTES;
    assert_false(entry_page_valid(second, 1, &header));
    header.position -= PAGE_BYTES;
    header.term += 1;
    assert_false(entry_page_valid(second, 1, &header));
    header.term -= 1;
    header.cluster += 1;
    assert_false(entry_page_valid(second, 1, &header));
    memset(second, 0, PAGE_BYTES);
    header.cluster -= 1;
    assert_false(entry_page_valid(second, 1, &header));
    expect_assert_failure(entry_page_valid(second, ENTRY_PAGES_MAX, &header));
}

/* Change one field of a valid entry, compute the CRCs again, and expect this message. */
static void expect_wrong(void (*change)(struct entry_header *header), const char *message)
{
    memcpy(copy, entry, sizeof copy);
    struct entry_header header = *entry_header_of(copy);
    uint32_t pages = header.pages;
    change(&header);
    memcpy(copy + NODE_HEADER_BYTES, &header, sizeof header);
    crcs_recompute(copy, pages);
    const char *wrong = entry_check(copy, CLUSTER);
    assert_non_null(wrong);
    assert_string_equal(wrong, message);
}

static void set_magic(struct entry_header *header)
{
    header->magic = NODE_HEADER_MAGIC;
}
static void set_version(struct entry_header *header)
{
    header->version = ENTRY_VERSION + 1;
}
static void set_cluster(struct entry_header *header)
{
    header->cluster++;
}
static void set_kind_low(struct entry_header *header)
{
    header->kind = 0;
}
static void set_kind_high(struct entry_header *header)
{
    header->kind = ENTRY_POSITIONS + 1;
}
static void set_kind_noop(struct entry_header *header)
{
    header->kind = ENTRY_NOOP;
}
static void set_kind_trim(struct entry_header *header)
{
    header->kind = ENTRY_TRIM;
}
static void set_pages(struct entry_header *header)
{
    header->pages++;
}
static void set_body_bytes(struct entry_header *header)
{
    header->body_bytes = UINT32_MAX;
}
static void set_position(struct entry_header *header)
{
    header->position += 8;
}
static void set_position_huge(struct entry_header *header)
{
    header->position = UINT64_MAX - PAGE_BYTES + 1;
}
static void set_index_zero(struct entry_header *header)
{
    header->index = 0;
}
static void set_commit_own(struct entry_header *header)
{
    header->commit_index = header->index;
}
static void set_commit_huge(struct entry_header *header)
{
    header->commit_index = UINT64_MAX;
}
static void set_index_huge(struct entry_header *header)
{
    header->index = UINT64_MAX;
}
static void set_offset_huge(struct entry_header *header)
{
    header->first_offset = UINT64_MAX;
}
static void set_time(struct entry_header *header)
{
    header->time_ns = TIME_NS_MAX + 1;
}
static void set_records_huge(struct entry_header *header)
{
    header->record_count = UINT32_MAX;
}
static void set_records_more(struct entry_header *header)
{
    header->record_count++;
}
static void set_records_less(struct entry_header *header)
{
    header->record_count--;
}

static void set_session_records_huge(struct entry_header *header)
{
    header->session_record_count = ENTRY_SESSION_RECORDS_MAX + 1;
}
static void set_session_records_one(struct entry_header *header)
{
    header->session_record_count = 1;
}
static void set_kind_trim_of_a_session(struct entry_header *header)
{
    header->kind = ENTRY_TRIM;
    header->record_count = 0;
    header->session_record_count = 1;
}

static void wrong_header_field_is_named_although_all_crcs_are_valid(void **state)
{
    (void)state;
    entry_make(3, 21);
    expect_wrong(set_magic, "entry magic wrong");
    expect_wrong(set_version, "entry version unknown");
    expect_wrong(set_cluster, "entry of another cluster");
    expect_wrong(set_kind_low, "entry kind unknown");
    expect_wrong(set_kind_high, "entry kind unknown");
    expect_wrong(set_kind_noop, "no-op with a body");
    expect_wrong(set_kind_trim, "records in an entry of another kind");
    expect_wrong(set_pages, "entry pages do not fit its body");
    expect_wrong(set_body_bytes, "entry body too long");
    expect_wrong(set_position, "entry position not aligned");
    expect_wrong(set_position_huge, "entry number too large");
    expect_wrong(set_index_zero, "entry index is zero");
    expect_wrong(set_index_huge, "entry number too large");
    expect_wrong(set_offset_huge, "entry number too large");
    expect_wrong(set_commit_own, "entry commit index too high");
    expect_wrong(set_commit_huge, "entry commit index too high");
    expect_wrong(set_time, "entry time too large");
    expect_wrong(set_records_huge, "too many records");
    expect_wrong(set_records_more, WRONG_COUNT);
    expect_wrong(set_records_less, WRONG_COUNT);
    expect_wrong(set_session_records_huge, "too many records");
    expect_wrong(set_session_records_one, WRONG_COUNT);
    expect_wrong(set_kind_trim_of_a_session, "records in an entry of another kind");
}

/* Change one byte of the body or its padding, compute the CRCs again, and expect this message. */
static void expect_wrong_byte(uint32_t at, uint8_t value, const char *message)
{
    memcpy(copy, entry, sizeof copy);
    copy[at] = value;
    crcs_recompute(copy, entry_header_of(copy)->pages);
    const char *wrong = entry_check(copy, CLUSTER);
    assert_non_null(wrong);
    assert_string_equal(wrong, message);
}

static void wrong_record_is_named_although_all_crcs_are_valid(void **state)
{
    (void)state;
    entry_make(2, 21);
    uint32_t second = ENTRY_BODY_OFFSET + record_body_bytes(21);
    expect_wrong_byte(second + 3, 0x80, "record too long");
    expect_wrong_byte(second + 1, 0x10, "record runs past the body");
    expect_wrong_byte(second, 5, "record padding not zero");
    expect_wrong_byte(second + 4, RECORD_KIND_COUNT, "record kind unknown");
    expect_wrong_byte(second + 4, 0xff, "record kind unknown");
    expect_wrong_byte(second + 4, RECORD_REGISTER, WRONG_COUNT);
    expect_wrong_byte(second + 4, RECORD_REFUSED, WRONG_COUNT);
    expect_wrong_byte(second + 8, 1, WRONG_COUNT); /* Now it has a session. */
    expect_wrong_byte(second + 6, 1, "record reserved bytes not zero");
    expect_wrong_byte(second + 7, 2, "record reserved bytes not zero");
    expect_wrong_byte(second + 24 + 21, 1, "record padding not zero");
    expect_wrong_byte(second + 24 + 24, 1, "entry padding not zero");
    expect_wrong_byte(PAGE_BYTES - PAGE_MARK_BYTES - 1, 1, "entry padding not zero");
    expect_wrong_byte(PAGE_BYTES - PAGE_MARK_BYTES, 1, "entry page mark wrong");
}

static void arbitrary_bytes_are_validated_without_a_crash(void **state)
{
    (void)state;
    uint64_t seed = 11;
    printf("seed %llu\n", (unsigned long long)seed);
    struct prng prng;
    prng_init(&prng, seed);
    entry_make(40, 200);
    memcpy(copy, entry, sizeof copy);
    for (unsigned round = 0; round < 20000; round++) {
        /* Random bytes in the headers and elsewhere, with valid CRCs. */
        memcpy(entry, copy, 3 * PAGE_BYTES);
        for (unsigned i = 0; i < 3; i++) {
            bool in_header = prng_chance(&prng, 300000);
            uint64_t at = in_header ? 64 + prng_below(&prng, 92) : 160 + prng_below(&prng, 10000);
            entry[at] = (uint8_t)prng_next(&prng);
        }
        uint32_t magic = ENTRY_MAGIC;
        memcpy(entry + NODE_HEADER_BYTES, &magic, sizeof magic);
        crcs_recompute(entry, 3);
        const char *wrong = entry_check(entry, CLUSTER);
        if (wrong == nullptr) {
            uint32_t cursor = 0;
            uint32_t offset = 0;
            struct record_header record;
            uint32_t count = 0;
            while (entry_append_next(entry, &cursor, &record, &offset)) {
                count++;
            }
            assert_int_equal(count, entry_header_of(entry)->record_count);
        }
    }
}

static void records_of_every_kind_are_valid_and_counted(void **state)
{
    (void)state;
    entry_of_every_kind_make();
    assert_null(entry_check(entry, CLUSTER));
    uint32_t cursor = 0;
    uint32_t offset = 0;
    struct record_header record;
    for (uint32_t i = 0; i < 7; i++) {
        assert_true(entry_record_next(entry, &cursor, &record, &offset));
        assert_int_equal(record.sequence, i);
    }
    assert_false(entry_record_next(entry, &cursor, &record, &offset));
    expect_wrong(set_session_records_one, WRONG_COUNT);
    expect_wrong(set_records_more, WRONG_COUNT);
    expect_wrong(set_records_less, WRONG_COUNT);
}

static void session_records_of_an_entry_are_limited(void **state)
{
    (void)state;
    struct entry_header header = header_make(ENTRY_CLIENT);
    for (uint32_t i = 0; i < ENTRY_SESSION_RECORDS_MAX; i++) {
        record_put(&header, RECORD_APPEND, 3, 0, i);
    }
    record_add(&header, 0, 0); /* A record without a session does not count. */
    entry_seal(entry, &header);
    assert_null(entry_check(entry, CLUSTER));
    record_put(&header, RECORD_APPEND, 3, 0, 0);
    expect_assert_failure(entry_seal(entry, &header));
}

static void other_kinds_of_entries_have_no_records(void **state)
{
    (void)state;
    struct entry_header header = header_make(ENTRY_NOOP);
    entry_seal(entry, &header);
    assert_null(entry_check(entry, CLUSTER));
    header = header_make(ENTRY_CONFIGURATION);
    header.body_bytes = 333;
    memset(payload, 7, 333);
    entry_body_write(entry, 0, payload, 333);
    entry_seal(entry, &header);
    assert_null(entry_check(entry, CLUSTER));
    uint32_t cursor = 0;
    uint32_t offset = 0;
    struct record_header record;
    assert_false(entry_record_next(entry, &cursor, &record, &offset));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_flipped_bit_outside_the_node_header_is_detected),
        cmocka_unit_test(entry_without_padding_is_validated_and_padded),
        cmocka_unit_test(flipped_bit_of_an_entry_without_padding_is_detected),
        cmocka_unit_test(entry_check_ignores_the_node_header),
        cmocka_unit_test(flipped_bit_of_a_long_entry_is_detected_in_its_page),
        cmocka_unit_test(page_of_another_position_term_or_number_is_invalid),
        cmocka_unit_test(wrong_header_field_is_named_although_all_crcs_are_valid),
        cmocka_unit_test(wrong_record_is_named_although_all_crcs_are_valid),
        cmocka_unit_test(arbitrary_bytes_are_validated_without_a_crash),
        cmocka_unit_test(records_of_every_kind_are_valid_and_counted),
        cmocka_unit_test(session_records_of_an_entry_are_limited),
        cmocka_unit_test(other_kinds_of_entries_have_no_records),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_base_entry.c: the layout of entries, and how their records are written and read. */
#include "engine/base/entry.h"

#include "engine/base/crc.h"
#include "tests/support/cmocka.h"
#include "tests/unit/base/entry_fixture.h"

#include <string.h>

static void entry_header_has_the_documented_layout(void **state)
{
    (void)state;
    assert_int_equal(offsetof(struct entry_header, magic), 0);
    assert_int_equal(offsetof(struct entry_header, version), 4);
    assert_int_equal(offsetof(struct entry_header, kind), 6);
    assert_int_equal(offsetof(struct entry_header, pages), 7);
    assert_int_equal(offsetof(struct entry_header, cluster), 8);
    assert_int_equal(offsetof(struct entry_header, term), 16);
    assert_int_equal(offsetof(struct entry_header, index), 24);
    assert_int_equal(offsetof(struct entry_header, previous_term), 32);
    assert_int_equal(offsetof(struct entry_header, position), 40);
    assert_int_equal(offsetof(struct entry_header, first_offset), 48);
    assert_int_equal(offsetof(struct entry_header, leader_time_ns), 56);
    assert_int_equal(offsetof(struct entry_header, body_bytes), 64);
    assert_int_equal(offsetof(struct entry_header, record_count), 68);
    assert_int_equal(offsetof(struct entry_header, commit_index), 72);
    assert_int_equal(offsetof(struct entry_header, session_record_count), 80);
    assert_int_equal(offsetof(struct entry_header, time_ns), 84);
    assert_int_equal(offsetof(struct entry_header, crc), 92);
    assert_int_equal(sizeof(struct entry_header), 96);
}

static void other_headers_have_the_documented_layout(void **state)
{
    (void)state;
    assert_int_equal(offsetof(struct node_header, magic), 0);
    assert_int_equal(offsetof(struct node_header, version), 4);
    assert_int_equal(offsetof(struct node_header, node), 6);
    assert_int_equal(offsetof(struct node_header, store), 8);
    assert_int_equal(offsetof(struct node_header, epoch), 16);
    assert_int_equal(offsetof(struct node_header, durable_position), 24);
    assert_int_equal(offsetof(struct node_header, position), 32);
    assert_int_equal(offsetof(struct node_header, reserved), 40);
    assert_int_equal(offsetof(struct node_header, crc), 60);
    assert_int_equal(sizeof(struct node_header), 64);
    assert_int_equal(offsetof(struct page_mark, position), 0);
    assert_int_equal(offsetof(struct page_mark, term_low), 8);
    assert_int_equal(offsetof(struct page_mark, crc), 12);
    assert_int_equal(sizeof(struct page_mark), 16);
    assert_int_equal(offsetof(struct record_header, bytes), 0);
    assert_int_equal(offsetof(struct record_header, kind), 4);
    assert_int_equal(offsetof(struct record_header, reserved), 5);
    assert_int_equal(offsetof(struct record_header, session), 8);
    assert_int_equal(offsetof(struct record_header, sequence), 16);
    assert_int_equal(sizeof(struct record_header), 24);
}

static void sealed_entry_has_the_documented_bytes(void **state)
{
    (void)state;
    entry_make(1, 5000);
    assert_memory_equal(entry + 64, "THEN", 4);
    assert_int_equal(entry[64 + 4], 1);
    assert_int_equal(entry[64 + 6], ENTRY_CLIENT);
    assert_int_equal(entry[64 + 7], 2);
    /* Little endian: 5000 bytes in the record's first field, then its first payload byte. */
    assert_int_equal(entry[160], 5000 & 0xff);
    assert_int_equal(entry[161], 5000 >> 8);
    assert_int_equal(entry[160 + 24], 1);
    for (uint32_t i = 0; i < NODE_HEADER_BYTES; i++) {
        assert_int_equal(entry[i], 0);
    }
    uint64_t position = 0;
    uint32_t term_low = 0;
    for (uint32_t i = 0; i < 2; i++) {
        memcpy(&position, entry + i * 4096 + 4080, 8);
        memcpy(&term_low, entry + i * 4096 + 4088, 4);
        assert_true(position == POSITION + i * 4096 + i);
        assert_int_equal(term_low, (uint32_t)TERM);
    }
}

static void page_crc_covers_the_cluster_id_but_not_the_node_header(void **state)
{
    (void)state;
    entry_make(1, 5000);
    uint64_t cluster = CLUSTER;
    uint32_t seed = crc32c(0, &cluster, 8);
    assert_int_equal(page_mark_of(entry).crc, crc32c(seed, entry + 64, 4092 - 64));
    assert_int_equal(page_mark_of(entry + 4096).crc, crc32c(seed, entry + 4096, 4092));
    assert_true(page_mark_valid(entry, CLUSTER, true));
    assert_true(page_mark_valid(entry + 4096, CLUSTER, false));
    assert_false(page_mark_valid(entry, CLUSTER, false));
    assert_false(page_mark_valid(entry, CLUSTER + 1, true));
}

static void sizes_are_consistent_at_every_page_boundary(void **state)
{
    (void)state;
    assert_int_equal(entry_pages(0), 1);
    assert_int_equal(entry_used_bytes(0), 160);
    for (uint32_t pages = 1; pages <= ENTRY_PAGES_MAX; pages++) {
        uint32_t most = entry_body_bytes_max(pages);
        assert_int_equal(entry_pages(most), pages);
        assert_int_equal(entry_used_bytes(most), pages * PAGE_BYTES - PAGE_MARK_BYTES);
        if (pages < ENTRY_PAGES_MAX) {
            assert_int_equal(entry_pages(most + 1), pages + 1);
            assert_int_equal(entry_used_bytes(most + 1), pages * PAGE_BYTES + 1);
        }
    }
    expect_assert_failure(entry_pages(entry_body_bytes_max(ENTRY_PAGES_MAX) + 1));
    expect_assert_failure(entry_body_bytes_max(ENTRY_PAGES_MAX + 1));
    expect_assert_failure(entry_body_bytes_max(0));
}

static void body_is_copied_around_the_page_marks(void **state)
{
    (void)state;
    uint32_t most = entry_body_bytes_max(ENTRY_PAGES_MAX);
    static uint8_t body[ENTRY_BYTES_MAX];
    static uint8_t back[ENTRY_BYTES_MAX];
    for (uint32_t i = 0; i < most; i++) {
        body[i] = (uint8_t)(i % 251 + 1);
    }
    memset(entry, 0, sizeof entry);
    for (uint32_t at = 0; at < most;) { /* In parts that end anywhere in a page. */
        uint32_t count = most - at < 1237 ? most - at : 1237;
        entry_body_write(entry, at, body + at, count);
        at += count;
    }
    for (uint32_t page = 0; page < ENTRY_PAGES_MAX; page++) {
        for (uint32_t i = 0; i < PAGE_MARK_BYTES; i++) {
            assert_int_equal(entry[page * PAGE_BYTES + 4080 + i], 0);
        }
    }
    entry_body_read(entry, 0, back, most);
    assert_memory_equal(back, body, most);
    entry_body_read(entry, 3917, back, 7); /* Across the first mark. */
    assert_memory_equal(back, body + 3917, 7);
    expect_assert_failure(entry_body_read(entry, most, back, 1));
    expect_assert_failure(entry_body_write(entry, 1, body, most));
}

static void entries_of_every_size_are_valid_and_padded_with_zeros(void **state)
{
    (void)state;
    for (uint32_t bytes = 0; bytes <= RECORD_BYTES_MAX; bytes += bytes < 100 ? 1 : 977) {
        entry_make(1, bytes);
        uint32_t end = (uint32_t)entry_header_of(entry)->pages * PAGE_BYTES - PAGE_MARK_BYTES;
        for (uint32_t i = entry_used_bytes(record_body_bytes(bytes)); i < end; i++) {
            assert_int_equal(entry[i], 0);
        }
    }
    entry_make(1, RECORD_BYTES_MAX);
}

static void records_are_read_as_they_were_written(void **state)
{
    (void)state;
    memset(entry, 0xa5, sizeof entry);
    struct entry_header header = header_make(ENTRY_CLIENT);
    for (uint32_t i = 0; i < 300; i++) {
        record_add(&header, i, i);
    }
    entry_seal(entry, &header);
    assert_null(entry_check(entry, CLUSTER));
    uint32_t cursor = 0;
    uint32_t offset = 0;
    struct record_header record;
    for (uint32_t i = 0; i < 300; i++) {
        assert_true(entry_record_next(entry, &cursor, &record, &offset));
        assert_int_equal(record.bytes, i);
        assert_true(record.sequence == i);
        uint8_t bytes[300];
        entry_body_read(entry, offset, bytes, i);
        for (uint32_t k = 0; k < i; k++) {
            assert_int_equal(bytes[k], (uint8_t)(i + k * 7 + 1));
        }
    }
    assert_false(entry_record_next(entry, &cursor, &record, &offset));
}

static void append_next_skips_the_other_kinds_of_records(void **state)
{
    (void)state;
    entry_of_every_kind_make();
    static const uint32_t sequences[] = {1, 2, 5};
    uint32_t cursor = 0;
    uint32_t offset = 0;
    struct record_header record;
    for (uint32_t i = 0; i < 3; i++) {
        assert_true(entry_append_next(entry, &cursor, &record, &offset));
        assert_int_equal(record.kind, RECORD_APPEND);
        assert_int_equal(record.sequence, sequences[i]);
        assert_int_equal(record.bytes, 5 + i);
        uint8_t first;
        entry_body_read(entry, offset, &first, 1);
        assert_int_equal(first, sequences[i] + 1);
    }
    assert_false(entry_append_next(entry, &cursor, &record, &offset));
    assert_int_equal(cursor, entry_header_of(entry)->body_bytes);
}

static void empty_records_fill_the_largest_entry(void **state)
{
    (void)state;
    uint32_t count = entry_body_bytes_max(ENTRY_PAGES_MAX) / RECORD_HEADER_BYTES;
    entry_make(count, 0);
    assert_int_equal(entry_header_of(entry)->pages, ENTRY_PAGES_MAX);
    assert_true(count <= ENTRY_RECORDS_MAX);
}

static void sealing_an_invalid_header_asserts(void **state)
{
    (void)state;
    struct entry_header header = header_make(ENTRY_NOOP);
    header.position = 8;
    expect_assert_failure(entry_seal(entry, &header));
    header = header_make(ENTRY_NOOP);
    header.index = 0;
    expect_assert_failure(entry_seal(entry, &header));
    header = header_make(ENTRY_NOOP);
    header.commit_index = header.index;
    expect_assert_failure(entry_seal(entry, &header));
    header = header_make(ENTRY_NOOP);
    header.body_bytes = ENTRY_BYTES_MAX;
    expect_assert_failure(entry_seal(entry, &header));
    header = header_make(ENTRY_NOOP);
    expect_assert_failure(entry_seal(entry + 4, &header));
}

static void every_flipped_bit_of_a_node_header_is_detected(void **state)
{
    (void)state;
    entry_make(1, 10);
    struct node_header header = {
        .node = 2,
        .store = 77,
        .epoch = 3,
        .durable_position = POSITION,
        .position = POSITION,
    };
    node_header_seal(entry, &header);
    assert_memory_equal(entry, "THNN", 4);
    assert_null(entry_check(entry, CLUSTER));
    memcpy(&header, entry, sizeof header);
    assert_null(node_header_check(&header, 77));
    assert_string_equal(node_header_check(&header, 78), "node header of another store");
    for (uint32_t bit = 0; bit < NODE_HEADER_BYTES * 8; bit++) {
        struct node_header flipped;
        uint8_t bytes[NODE_HEADER_BYTES];
        memcpy(bytes, &header, sizeof bytes);
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        memcpy(&flipped, bytes, sizeof flipped);
        assert_non_null(node_header_check(&flipped, 77));
    }
    header.position = 8;
    expect_assert_failure(node_header_seal(entry, &header));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entry_header_has_the_documented_layout),
        cmocka_unit_test(other_headers_have_the_documented_layout),
        cmocka_unit_test(sealed_entry_has_the_documented_bytes),
        cmocka_unit_test(page_crc_covers_the_cluster_id_but_not_the_node_header),
        cmocka_unit_test(sizes_are_consistent_at_every_page_boundary),
        cmocka_unit_test(body_is_copied_around_the_page_marks),
        cmocka_unit_test(entries_of_every_size_are_valid_and_padded_with_zeros),
        cmocka_unit_test(records_are_read_as_they_were_written),
        cmocka_unit_test(append_next_skips_the_other_kinds_of_records),
        cmocka_unit_test(empty_records_fill_the_largest_entry),
        cmocka_unit_test(sealing_an_invalid_header_asserts),
        cmocka_unit_test(every_flipped_bit_of_a_node_header_is_detected),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

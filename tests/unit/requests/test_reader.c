/* test_reader.c: READs from memory and from the disk, and the search for their offsets. */
#include "tests/support/cmocka.h"
#include "tests/support/requests/reader_fixture.h"

#include <string.h>

static void records_in_memory_are_returned_at_once_with_those_that_follow(void **state)
{
    struct fixture *f = *state;
    append_entry(f, PER_ENTRY, 100);
    append_entry(f, PER_ENTRY, 100);
    send_read(f, 100 + PER_ENTRY, 0);
    assert_true(receive_reply(f));
    check_records(f, 100 + PER_ENTRY, PER_ENTRY, 100);
    assert_int_equal(f->reply.term, FIRST_TERM);
    send_read(f, 101, 0);
    assert_true(receive_reply(f));
    check_records(f, 101, 2 * PER_ENTRY - 1, 100);
    assert_false(receive_reply(f));
    assert_int_equal(f->counters.reads, 2);
    assert_int_equal(f->counters.replies, 2);
}

static void reply_fits_the_limits_of_the_client_and_the_port(void **state)
{
    struct fixture *f = *state;
    static const struct {
        uint32_t port_bytes;
        uint16_t client_bytes;
        uint32_t frame_bytes_max;
    } cases[] = {
        {FRAME_BYTES_MAX, 0, FRAME_BYTES_USUAL},
        {FRAME_BYTES_MAX, ENTRY_FRAME_BYTES_MIN, ENTRY_FRAME_BYTES_MIN},
        {FRAME_BYTES_MAX, 3372, 3372},
        {FRAME_BYTES_MAX, FRAME_BYTES_MAX, FRAME_BYTES_MAX},
        {ENTRY_FRAME_BYTES_MIN, FRAME_BYTES_MAX, ENTRY_FRAME_BYTES_MIN},
    };
    for (uint32_t i = 0; i < 200; i++) {
        append_entry(f, 1, 100);
    }
    for (uint32_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        f->outbox.nic->frame_bytes_max = cases[i].port_bytes;
        f->frame_bytes = cases[i].client_bytes;
        send_read(f, 100, 0);
        assert_true(receive_reply(f));
        uint32_t frame_bytes = wire_head_bytes(WIRE_READ_REPLY) + f->payload_bytes;
        assert_in_range(frame_bytes, cases[i].frame_bytes_max - record_body_bytes(100),
                        cases[i].frame_bytes_max);
    }
}

static void offset_at_or_beyond_the_committed_end_is_answered_empty(void **state)
{
    struct fixture *f = *state;
    send_read(f, 100, 0); /* Nothing is committed yet. */
    assert_true(receive_reply(f));
    check_records(f, 100, 0, 0);
    append_entry(f, PER_ENTRY, 100);
    uint64_t committed = f->context.committed_offset;
    append_entry(f, PER_ENTRY, 100);
    f->context.committed_offset = committed; /* In the log, but not committed. */
    for (uint64_t offset = committed; offset < committed + 10; offset++) {
        send_read(f, offset, 0);
        assert_true(receive_reply(f));
        check_records(f, offset, 0, 0);
    }
    send_read(f, committed - 1, 0);
    assert_true(receive_reply(f));
    check_records(f, committed - 1, 1, 100);
}

static void offset_below_the_log_start_gets_trimmed_with_the_start(void **state)
{
    struct fixture *f = *state;
    append_entry(f, PER_ENTRY, 100);
    send_read(f, 99, 0);
    assert_true(receive_reply(f));
    assert_int_equal(f->reply.status, WIRE_TRIMMED);
    assert_int_equal(f->reply.start_offset, 100);
    assert_int_equal(f->reply.record_count, 0);
}

static void reply_has_only_whole_records(void **state)
{
    struct fixture *f = *state;
    append_entry(f, 5, 600);
    send_read(f, 100, 0);
    assert_true(receive_reply(f));
    check_records(f, 100, 2, 600); /* A third record does not fit 1472 bytes. */
    assert_false(f->reply.partial);
}

static void record_larger_than_a_frame_is_read_in_parts(void **state)
{
    struct fixture *f = *state;
    append_entry(f, 1, LARGE);
    append_entry(f, 1, 100);
    uint32_t skip = 0;
    while (skip < LARGE) {
        send_read(f, 100, skip);
        assert_true(receive_reply(f));
        assert_int_equal(f->reply.status, WIRE_OK);
        assert_int_equal(f->reply.record_count, f->reply.partial ? 1 : 2);
        assert_int_equal(f->reply.skip, skip);
        struct record_header record;
        memcpy(&record, f->payload, sizeof record);
        assert_in_range(record.bytes, 1, FRAME);
        for (uint32_t k = 0; k < record.bytes; k++) {
            assert_int_equal(f->payload[sizeof record + k], expected_byte(100, skip + k));
        }
        skip += record.bytes;
        assert_int_equal(f->reply.partial, skip < LARGE);
    }
    assert_int_equal(skip, LARGE);
    send_read(f, 100, LARGE + 9); /* Beyond the end of the record, so nothing of it remains. */
    assert_true(receive_reply(f));
    assert_int_equal(f->reply.record_count, 2); /* The reply also has the next record. */
    assert_false(f->reply.partial);
}

static void record_that_left_memory_is_read_from_disk(void **state)
{
    struct fixture *f = *state;
    add_beyond_memory(f);
    request_record(f, 100 + 2 * PER_ENTRY + 1);
    check_records(f, 100 + 2 * PER_ENTRY + 1, PER_FRAME, 100);
    request_record(f, 100);
    check_records(f, 100, PER_FRAME, 100);
}

static void consecutive_reads_get_each_byte_from_the_disk_once(void **state)
{
    struct fixture *f = *state;
    for (uint32_t i = 0; i < 40; i++) {
        append_entry(f, 50, 1024);
    }
    uint64_t bytes = f->log.end_position;
    push_out_of_memory(f);
    drop_index(f);
    for (uint64_t offset = 100; offset < 100 + 40 * 50; offset++) {
        (void)request_record(f, offset);
        check_records(f, offset, 1, 1024);
    }
    assert_in_range(f->disk_bytes, bytes, bytes + READ_FIRST_BYTES);
}

/* Request a record that no block has. Returns the number of disk reads. */
static uint32_t request_uncached(struct fixture *f, uint64_t offset)
{
    for (uint32_t i = 0; i < READ_BLOCKS; i++) {
        read_cache_forget(&f->reader.cache, f->reader.cache.blocks[i].begin.position);
    }
    return request_record(f, offset);
}

static void assert_first_record(const struct fixture *f, uint64_t offset)
{
    struct record_header record;
    memcpy(&record, f->payload, sizeof record);
    assert_int_equal(f->reply.status, WIRE_OK);
    assert_int_equal(f->reply.offset, offset);
    assert_int_equal(record.sequence, offset);
}

static void records_of_one_size_are_found_in_three_reads_without_an_index(void **state)
{
    struct fixture *f = *state;
    for (uint32_t i = 0; i < 600; i++) {
        append_entry(f, 50, 1024);
    }
    drop_index(f);
    for (uint64_t offset = 100; offset < 100 + 500 * 50; offset += 331) {
        uint64_t disk_bytes = f->disk_bytes;
        assert_in_range(request_uncached(f, offset), 1, 3);
        assert_first_record(f, offset);
        assert_true(f->disk_bytes - disk_bytes <= READ_FIRST_BYTES + 2 * PAGE_BYTES);
    }
}

/* Long runs of large records, of empty records, and of entries without records. */
static void search_is_logarithmic_however_the_records_are_distributed(void **state)
{
    struct fixture *f = *state;
    uint64_t offsets[8];
    uint32_t count = 0;
    for (uint32_t part = 0; part < 2; part++) {
        offsets[count++] = f->log.next_offset;
        for (uint32_t i = 0; i < 200; i++) {
            append_entry(f, 1, LARGE);
        }
        offsets[count++] = f->log.next_offset - 70;
        for (uint32_t i = 0; i < 20; i++) {
            append_entry(f, 2500, 0);
        }
        offsets[count++] = f->log.next_offset - 20000;
        offsets[count++] = f->log.next_offset - 1;
        for (uint32_t i = 0; i < 2000; i++) {
            append_entry(f, 0, 0);
        }
    }
    push_out_of_memory(f);
    drop_index(f);
    for (uint32_t i = 0; i < count; i++) {
        /* Nine halvings lead to one block. Every other step is one, and a step has two reads. */
        assert_in_range(request_uncached(f, offsets[i]), 1, 2 * (2 * 9 + SEARCH_INTERPOLATIONS));
        assert_first_record(f, offsets[i]);
    }
}

static void search_finds_every_intact_record_among_damaged_pages(void **state)
{
    struct fixture *f = *state;
    enum { ENTRIES = 500 };
    struct log_entry entries[ENTRIES];
    bool is_damaged[ENTRIES] = {0};
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t i = 0; i < ENTRIES; i++) {
        append_entry(f, (uint32_t)prng_between(&prng, 1, i % 3 == 0 ? 60 : 4), 1000);
        entries[i] = *log_entry(&f->log, f->log.last.index);
    }
    push_out_of_memory(f);
    drop_index(f);
    for (uint32_t i = 0; i < ENTRIES; i++) {
        uint8_t *entry = f->image + entries[i].position;
        if (i >= 200 && i < 260) {
            is_damaged[i] = true;
            memset(entry, 0, log_entry_bytes(&entries[i]));
        } else if (i % 7 == 3 && (i < 200 || i > 330)) {
            is_damaged[i] = true;
            entry[prng_below(&prng, entries[i].pages) * PAGE_BYTES + NODE_HEADER_BYTES + 8] ^= 1;
        }
    }
    for (uint32_t i = 0; i < ENTRIES; i++) {
        uint64_t offset = entries[i].first_offset + prng_below(&prng, entries[i].record_count);
        f->damaged_ranges.count = 0;
        (void)request_uncached(f, offset);
        if (is_damaged[i]) {
            assert_int_equal(f->reply.status, WIRE_BUSY);
            assert_true(f->damaged_ranges.count > 0);
        } else {
            assert_first_record(f, offset);
        }
    }
}

static void reads_wait_for_the_cache_until_the_table_is_full(void **state)
{
    struct fixture *f = *state;
    for (uint32_t i = 0; i < 200; i++) {
        append_entry(f, 50, 1024);
    }
    push_out_of_memory(f);
    for (uint32_t i = 0; i < SINGLE_READS_MAX; i++) {
        send_read(f, 100 + i * 997 % 10000, 0);
    }
    assert_false(receive_reply(f));
    send_read(f, 100 + 9999, 0);
    assert_true(receive_reply(f));
    assert_int_equal(f->reply.status, WIRE_BUSY);
    assert_int_equal(f->counters.busy, 1);
    send_read(f, f->context.committed_offset - 1, 0); /* A read from memory needs no place. */
    assert_true(receive_reply(f));
    assert_int_equal(f->reply.status, WIRE_OK);
    while (serve(f)) {
    }
    for (uint32_t i = 0; i < SINGLE_READS_MAX; i++) {
        assert_true(receive_reply(f));
        check_records(f, 100 + (f->frame.header.token - 1) * 997 % 10000, 1, 1024);
    }
    assert_int_equal(f->reader.table.count, 0);
}

static void repair_removes_the_damaged_copy_from_the_cache(void **state)
{
    struct fixture *f = *state;
    add_beyond_memory(f);
    const struct log_entry *entry = log_entry(&f->log, 16);
    f->image[entry->position + 300] ^= 1;
    assert_int_equal(request_record(f, 100), 1);
    f->image[entry->position + 300] ^= 1;
    read_cache_forget(&f->reader.cache, entry->position);
    (void)request_record(f, entry->first_offset);
    assert_first_record(f, entry->first_offset);
    assert_int_equal(f->damaged_ranges.count, 0);
}

static void damaged_entry_on_disk_is_not_returned(void **state)
{
    struct fixture *f = *state;
    add_beyond_memory(f);
    uint64_t position = log_entry(&f->log, 8)->position;
    f->image[position + 300] ^= 1; /* Damage the body. */
    request_record(f, 100 + 2 * PER_ENTRY);
    assert_int_equal(f->reply.status, WIRE_BUSY);
    assert_int_equal(f->reply.record_count, 0);
    f->image[position + 300] ^= 1;
    f->image[position + NODE_HEADER_BYTES + 8] ^= 1; /* Damage the header. */
    request_record(f, 100 + 2 * PER_ENTRY);
    assert_int_equal(f->reply.status, WIRE_BUSY);
    f->image[position + NODE_HEADER_BYTES + 8] ^= 1;
    request_record(f, 100 + 2 * PER_ENTRY);
    check_records(f, 100 + 2 * PER_ENTRY, PER_FRAME, 100);
}

static void intact_entry_that_a_lost_write_should_have_replaced_is_not_returned(void **state)
{
    struct fixture *f = *state;
    add_beyond_memory(f);
    uint8_t *entry = f->image + log_entry(&f->log, 8)->position;
    struct entry_header header = *entry_header_of(entry);
    header.term = header.previous_term = FIRST_TERM - 1;
    entry_seal(entry, &header);
    assert_null(entry_check(entry, CLUSTER));
    request_record(f, header.first_offset);
    assert_int_equal(f->reply.status, WIRE_BUSY);
    assert_int_equal(f->damaged_ranges.list[0].position, header.position);
}

static void reply_ends_before_a_damaged_entry(void **state)
{
    struct fixture *f = *state;
    add_beyond_memory(f);
    f->image[log_entry(&f->log, 8)->position + 300] ^= 1;
    request_record(f, 101);
    check_records(f, 101, 2 * PER_ENTRY - 1, 100);
}

static void reply_has_records_of_one_term_only(void **state)
{
    struct fixture *f = *state;
    append_entry(f, PER_ENTRY, 100);
    f->log.last.term = FIRST_TERM + 1; /* Of the next entry. */
    append_entry(f, 0, 0);
    append_entry(f, PER_ENTRY, 100);
    send_read(f, 100, 0);
    assert_true(receive_reply(f));
    check_records(f, 100, PER_ENTRY, 100);
    assert_int_equal(f->reply.term, FIRST_TERM);
    send_read(f, 100 + PER_ENTRY, 0);
    assert_true(receive_reply(f));
    check_records(f, 100 + PER_ENTRY, PER_ENTRY, 100);
    assert_int_equal(f->reply.term, FIRST_TERM + 1);
}

static void entries_without_records_are_skipped(void **state)
{
    struct fixture *f = *state;
    add_beyond_memory(f);
    append_entry(f, 1, 100);
    uint64_t offset = f->log.next_offset - 1;
    for (uint32_t i = 0; i < 300; i++) {
        append_entry(f, 0, 0);
    }
    append_entry(f, 1, 100);
    send_read(f, offset, 0);
    assert_true(receive_reply(f));
    check_records(f, offset, 2, 100);
}

static void reply_has_no_uncommitted_records(void **state)
{
    struct fixture *f = *state;
    append_entry(f, PER_ENTRY, 100);
    append_entry(f, PER_ENTRY, 100);
    f->context.committed_offset = 100 + PER_ENTRY;
    send_read(f, 100, 0);
    assert_true(receive_reply(f));
    check_records(f, 100, PER_ENTRY, 100);
}

/* Entries above may have been truncated and replaced since the read began. */
static void block_has_only_entries_that_were_committed_when_its_read_began(void **state)
{
    struct fixture *f = *state;
    add_beyond_memory(f);
    const struct replica_context later = f->context;
    f->context.committed_offset = 100 + PER_ENTRY;
    f->context.commit_position = PAGE_BYTES;
    send_read(f, 101, 0);
    assert_int_equal(complete_reads(f), 1);
    f->context = later;
    assert_false(serve(f));
    assert_true(receive_reply(f));
    check_records(f, 101, PER_ENTRY - 1, 100);
}

static void record_that_is_trimmed_before_or_during_its_disk_read_gets_trimmed(void **state)
{
    struct fixture *f = *state;
    add_beyond_memory(f);
    push_out_of_memory(f);
    send_read(f, 100, 0);
    assert_int_equal(complete_reads(f), 1);
    send_read(f, log_entry(&f->log, 35)->first_offset, 0);
    trim_to(f, 40);
    while (serve(f)) {
    }
    for (uint32_t i = 0; i < 2; i++) {
        assert_true(receive_reply(f));
        assert_int_equal(f->reply.status, WIRE_TRIMMED);
    }
    assert_int_equal(f->disk_reads, 1);
    assert_int_equal(f->damaged_ranges.count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            records_in_memory_are_returned_at_once_with_those_that_follow, setup, teardown),
        cmocka_unit_test_setup_teardown(reply_fits_the_limits_of_the_client_and_the_port, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(offset_at_or_beyond_the_committed_end_is_answered_empty,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(offset_below_the_log_start_gets_trimmed_with_the_start,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(reply_has_only_whole_records, setup, teardown),
        cmocka_unit_test_setup_teardown(record_larger_than_a_frame_is_read_in_parts, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(record_that_left_memory_is_read_from_disk, setup, teardown),
        cmocka_unit_test_setup_teardown(consecutive_reads_get_each_byte_from_the_disk_once, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            records_of_one_size_are_found_in_three_reads_without_an_index, setup, teardown),
        cmocka_unit_test_setup_teardown(search_is_logarithmic_however_the_records_are_distributed,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(search_finds_every_intact_record_among_damaged_pages, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(reads_wait_for_the_cache_until_the_table_is_full, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(repair_removes_the_damaged_copy_from_the_cache, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            intact_entry_that_a_lost_write_should_have_replaced_is_not_returned, setup, teardown),
        cmocka_unit_test_setup_teardown(damaged_entry_on_disk_is_not_returned, setup, teardown),
        cmocka_unit_test_setup_teardown(reply_ends_before_a_damaged_entry, setup, teardown),
        cmocka_unit_test_setup_teardown(reply_has_records_of_one_term_only, setup, teardown),
        cmocka_unit_test_setup_teardown(entries_without_records_are_skipped, setup, teardown),
        cmocka_unit_test_setup_teardown(reply_has_no_uncommitted_records, setup, teardown),
        cmocka_unit_test_setup_teardown(
            block_has_only_entries_that_were_committed_when_its_read_began, setup, teardown),
        cmocka_unit_test_setup_teardown(
            record_that_is_trimmed_before_or_during_its_disk_read_gets_trimmed, setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_storage_recover.c: how recovery judges logs with a single fault, and what a scan returns. */
#include "storage/layout/snapshot.h"
#include "storage/layout/superblock.h"
#include "storage/recovery/scan.h"
#include "tests/support/storage/log_fixture.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct log_fixture fixture;
static struct recovery found;
static struct fault fault;

/* Six entries of two pages, the last three of term 2; positions 0, 2, ... 10 pages. */
static int fixture_open(void **state)
{
    log_open_disk(&fixture);
    int result = log_open(&fixture, &found, &fault);
    for (uint32_t i = 0; i < 6; i++) {
        log_append(&fixture, i < 3 ? 1 : 2, 2);
    }
    *state = &fixture;
    return result;
}

/* The opening must refuse the log with this text, and write nothing. */
static void expect_refusal(struct log_fixture *log, const char *word)
{
    uint64_t writes = log->model.write_count;
    struct recovery again;
    assert_true(log_open(log, &again, &fault) < 0);
    assert_int_equal(fault.code, FAULT_FAILED);
    assert_non_null(strstr(fault.text, word));
    assert_int_equal(log->model.write_count, writes);
}

static void recover_finds_a_clean_log_whole(void **state)
{
    log_expect(*state, &found, RECOVER_CLEAN);
    assert_int_equal(found.end_position, pages(12));
    assert_int_equal(found.durable_position, pages(10));
    assert_int_equal(found.last.index, 6);
    assert_int_equal(found.last.term, 2);
    assert_int_equal(found.entry_count, 6);
    assert_int_equal(found.next_offset, 6);
    assert_string_equal(found.what, "");
}

static void recover_refuses_the_log_of_another_cluster_or_node(void **state)
{
    struct log_fixture *log = *state;
    static alignas(PAGE_BYTES) uint8_t buffer[RECOVER_BUFFER_BYTES];
    const struct recover_config cluster = {.cluster = 5, .buffer = buffer};
    assert_true(recover(&log->model.disk, &cluster, &found, &fault) < 0);
    assert_int_equal(fault.code, FAULT_ENVIRONMENT);
    assert_non_null(strstr(fault.text, "9f3c0a4e5b6d7788"));
    const struct recover_config node = {.cluster = LOG_CLUSTER, .node = 7, .buffer = buffer};
    assert_true(recover(&log->model.disk, &node, &found, &fault) < 0);
    assert_non_null(strstr(fault.text, "node 2"));
}

static void recover_refuses_a_truncated_file(void **state)
{
    struct log_fixture *log = *state;
    log->model.disk.bytes -= PAGE_BYTES;
    assert_true(log_recover(log, &found, &fault) < 0);
    assert_int_equal(fault.code, FAULT_ENVIRONMENT);
    assert_non_null(strstr(fault.text, "truncated"));
    assert_non_null(strstr(fault.text, "thole member replace"));
}

static void superblocks_overwrite(struct log_fixture *log, uint8_t byte)
{
    for (uint32_t i = 0; i < SUPERBLOCK_SLOTS * SUPERBLOCK_COPIES; i++) {
        uint64_t offset = layout_superblock_at(i / 2, i % 2);
        memset(disk_model_page(&log->model, offset), byte, PAGE_BYTES);
    }
}

static void recover_refuses_a_log_without_superblocks_as_damaged(void **state)
{
    struct log_fixture *log = *state;
    for (uint32_t i = 0; i < 2; i++) { /* First filled with zeros, then with other bytes. */
        superblocks_overwrite(log, i == 0 ? 0 : 0xa5);
        expect_refusal(log, "the superblocks are gone, but entries of node 2 of cluster 9f3c0a4e");
        assert_non_null(strstr(fault.text, "`thole format` would destroy"));
        assert_non_null(strstr(fault.text, "Restore a copy"));
        assert_non_null(strstr(fault.text, "`thole restore`"));
        assert_int_equal(log_recover(log, &found, &fault), -EBADMSG);
    }
    /* The first entry is corrupt and the second unreadable; later ones still identify the log. */
    log_page(log, 0)[200] ^= 1;
    disk_model_unreadable(&log->model, log->geometry.ring_offset + pages(2));
    assert_int_equal(log_recover(log, &found, &fault), -EBADMSG);
    log_page(log, pages(4))[9] ^= 1; /* The node header of the third entry names the node. */
    assert_int_equal(log_recover(log, &found, &fault), -EBADMSG);
    assert_non_null(strstr(fault.text, "entries of cluster 9f3c0a4e"));
}

static void recover_finds_no_log_without_superblocks_and_entries(void **state)
{
    struct log_fixture *log = *state;
    superblocks_overwrite(log, 0);
    for (uint32_t page = 0; page < 12; page++) {
        memset(log_page(log, pages(page)), page % 2 == 0 ? 0 : 0xa5, PAGE_BYTES);
    }
    assert_int_equal(log_recover(log, &found, &fault), -ENODATA);
    assert_int_equal(fault.code, FAULT_ENVIRONMENT);
    assert_non_null(strstr(fault.text, "not formatted"));
}

static void recover_ends_the_log_before_an_absent_write(void **state)
{
    struct log_fixture *log = *state;
    memset(log_page(log, pages(10)), 0, PAGE_BYTES);
    log_expect(log, &found, RECOVER_CLEAN);
    assert_int_equal(found.last.index, 5);
    assert_int_equal(log_open(log, &found, &fault), 0);
    log_append(log, 3, 1);
    assert_int_equal(log_recover(log, &found, &fault), 0);
    assert_int_equal(found.last.term, 3);
    assert_int_equal(found.last.index, 6);
}

static void a_log_with_an_absent_write_below_a_later_one_is_torn(void **state)
{
    struct log_fixture *log = *state;
    log->model.automatic = false;
    struct wal_write first = log_entry(log, 2, 1);
    struct wal_write second = log_entry(log, 2, 1);
    assert_true(wal_write(log->wal, &first));
    assert_true(wal_write(log->wal, &second));
    wal_poll(log->wal, ++log->now_ns);
    disk_model_complete(&log->model, 1, &log->prng, 0);
    struct prng none;
    prng_init(&none, 1);
    log->model.flight_count = 0; /* The first write did not reach the disk. */
    disk_model_crash(&log->model, &none, 0);
    log_expect(log, &found, RECOVER_TORN);
    assert_int_equal(found.last.index, 6);
    assert_int_equal(log_open(log, &found, &fault), 0);
    assert_int_equal(log_recover(log, &found, &fault), 0);
    /* The entry above the truncation position is void in the new epoch. */
    assert_int_equal(found.kind, RECOVER_CLEAN);
}

static void a_log_with_a_bad_durable_page_is_damaged_and_not_opened(void **state)
{
    struct log_fixture *log = *state;
    log_page(log, pages(5))[100] ^= 1;
    log_expect(log, &found, RECOVER_DAMAGED);
    assert_int_equal(found.end_position, pages(4));
    assert_int_equal(found.durable_position, pages(10));
    assert_int_equal(found.true_last.index, 6);
    assert_int_equal(found.true_last.term, 2);
    assert_int_equal(found.bad_pages, 1);
    assert_int_equal(found.bad_position, pages(5));
    assert_false(found.tail_unreadable);
    expect_refusal(log, "damaged");
}

static void a_log_with_a_bad_last_page_is_suspect(void **state)
{
    struct log_fixture *log = *state;
    log_page(log, pages(11))[100] ^= 1;
    log_expect(log, &found, RECOVER_SUSPECT);
    assert_int_equal(found.last.index, 5);
    assert_int_equal(found.true_last.index, 6);
    assert_false(found.tail_unreadable);
    expect_refusal(log, "suspect");
}

static void unreadable_pages_at_the_end_raise_the_vote_threshold(void **state)
{
    struct log_fixture *log = *state;
    disk_model_unreadable(&log->model, log->geometry.ring_offset + pages(10));
    disk_model_unreadable(&log->model, log->geometry.ring_offset + pages(11));
    log_expect(log, &found, RECOVER_SUSPECT);
    assert_true(found.tail_unreadable);
    assert_int_equal(found.true_last.index, 5);
    assert_int_equal(found.vote_threshold.index, 7);
    assert_int_equal(found.vote_threshold.term, 2);
    assert_int_equal(found.bad_pages, 2);
}

/* Pages that hold nothing may go bad. What was acknowledged lies below the first page that was
 * never written. */
static void bad_pages_above_one_never_written_are_cleared(void **state)
{
    struct log_fixture *log = *state;
    memset(log_page(log, pages(14)), 0x5a, PAGE_BYTES);
    disk_model_unreadable(&log->model, log->geometry.ring_offset + pages(16));
    log_expect(log, &found, RECOVER_TORN);
    assert_int_equal(found.last.index, 6);
    assert_int_equal(found.bad_pages, 2);
    assert_non_null(strstr(found.what, "nothing was acknowledged"));
    assert_int_equal(log_open(log, &found, &fault), 0);
    log_expect(log, &found, RECOVER_CLEAN);
    assert_int_equal(found.bad_pages, 0);
}

static void a_truncated_entry_ends_what_may_have_been_acknowledged(void **state)
{
    struct log_fixture *log = *state;
    wal_truncate(log->wal, (struct entry_id){.term = 1, .index = 3}, pages(6));
    log_settle(log);
    log_page(log, pages(8))[100] ^= 1;
    log_expect(log, &found, RECOVER_TORN);
    /* A later entry may have overwritten this page before it went bad. */
    log_page(log, pages(6))[100] ^= 1;
    log_expect(log, &found, RECOVER_SUSPECT);
}

static void an_entry_with_a_page_never_written_was_not_acknowledged(void **state)
{
    struct log_fixture *log = *state;
    log_append(log, 2, 5);
    log_page(log, pages(13))[600] ^= 1;
    log_page(log, pages(14))[600] ^= 1;
    memset(log_page(log, pages(15)), 0, PAGE_BYTES);
    log_expect(log, &found, RECOVER_TORN);
    assert_int_equal(found.last.index, 6);
    log_page(log, pages(12))[600] ^= 1; /* Now this page may be an entry of one page. */
    log_expect(log, &found, RECOVER_SUSPECT);
    assert_int_equal(found.vote_threshold.index,
                     7); /* Its header can be read, so it hides no other entry. */
}

/* The last sector of each page reached the disk, the first one did not. */
static void pages_of_a_torn_entry_raise_the_vote_threshold_by_one(void **state)
{
    struct log_fixture *log = *state;
    log_append(log, 2, 7);
    for (uint32_t page = 12; page < 19; page++) {
        memset(log_page(log, pages(page)), 0, 512);
    }
    log_expect(log, &found, RECOVER_SUSPECT);
    assert_int_equal(found.bad_pages, 7);
    assert_int_equal(found.vote_threshold.index, 7);
}

/* Two entries were in flight together. Nothing is left of the first one, and the second one can be
 * read. */
static void a_readable_entry_counts_the_hidden_ones_below_it(void **state)
{
    struct log_fixture *log = *state;
    struct wal_write first = log_entry(log, 2, 2);
    struct wal_write second = log_entry(log, 2, 1);
    assert_true(wal_write(log->wal, &first));
    assert_true(wal_write(log->wal, &second));
    log_settle(log);
    memset(log_page(log, pages(12)), 0x5a, PAGE_BYTES);
    memset(log_page(log, pages(13)), 0x5a, PAGE_BYTES);
    log_expect(log, &found, RECOVER_SUSPECT);
    assert_int_equal(found.bad_pages, 2);
    assert_int_equal(found.vote_threshold.index, 8);
}

/* A corrupt mark can name any page number. */
static void a_corrupt_page_number_hides_no_entry_from_the_vote_threshold(void **state)
{
    struct log_fixture *log = *state;
    log_append(log, 2, 1);
    log_page(log, pages(12))[PAGE_BYTES - PAGE_MARK_BYTES] ^= 1;
    log_expect(log, &found, RECOVER_SUSPECT);
    assert_int_equal(found.vote_threshold.index, 7);
    log_append(log, 2, 1);
    memset(log_page(log, pages(12)), 0x5a, PAGE_BYTES);
    log_page(log, pages(13))[PAGE_BYTES - PAGE_MARK_BYTES] ^= 1;
    log_expect(log, &found, RECOVER_SUSPECT);
    assert_int_equal(found.vote_threshold.index, 8);
}

static void a_corrupt_node_header_makes_its_page_bad(void **state)
{
    struct log_fixture *log = *state;
    log_page(log, pages(10))[20] ^= 1;
    log_expect(log, &found, RECOVER_SUSPECT);
    assert_int_equal(found.last.index, 5);
}

static void a_misplaced_page_is_bad(void **state)
{
    struct log_fixture *log = *state;
    memcpy(log_page(log, pages(4)), log_page(log, pages(2)), PAGE_BYTES);
    log_expect(log, &found, RECOVER_DAMAGED);
    assert_non_null(strstr(found.what, "misplaced"));
}

static void a_page_of_another_store_is_bad(void **state)
{
    struct log_fixture *log = *state;
    struct node_header node;
    memcpy(&node, log_page(log, pages(4)), sizeof node);
    node.store++;
    node_header_seal(log_page(log, pages(4)), &node);
    log_expect(log, &found, RECOVER_DAMAGED);
    assert_non_null(strstr(found.what, "store"));
}

static void the_watermark_page_reveals_a_lost_last_write(void **state)
{
    struct log_fixture *log = *state;
    log->now_ns += WATERMARK_IDLE_NS;
    log_settle(log);
    memset(log_page(log, pages(10)), 0, PAGE_BYTES);
    memset(log_page(log, pages(11)), 0, PAGE_BYTES);
    log_expect(log, &found, RECOVER_DAMAGED);
    assert_int_equal(found.durable_position, pages(12));
    assert_int_equal(found.true_last.index, 6);
    assert_int_equal(found.bad_pages, 0);
}

static void the_truncation_position_reveals_a_lost_last_write(void **state)
{
    struct log_fixture *log = *state;
    /* Now the truncation position is the log's end. */
    assert_int_equal(log_open(log, &found, &fault), 0);
    memset(log_page(log, pages(10)), 0, PAGE_BYTES);
    log_expect(log, &found, RECOVER_DAMAGED);
    assert_int_equal(found.durable_position, pages(12));
}

static void a_truncated_entry_never_returns(void **state)
{
    struct log_fixture *log = *state;
    wal_truncate(log->wal, (struct entry_id){.term = 1, .index = 3}, pages(6));
    log_settle(log);
    log_expect(log, &found, RECOVER_CLEAN);
    assert_int_equal(found.last.index, 3);
}

static void the_truncation_reveals_an_entry_that_was_overwritten(void **state)
{
    struct log_fixture *log = *state;
    uint8_t stale[2][PAGE_BYTES];
    memcpy(stale[0], log_page(log, pages(10)), PAGE_BYTES);
    memcpy(stale[1], log_page(log, pages(11)), PAGE_BYTES);
    wal_truncate(log->wal, (struct entry_id){.term = 2, .index = 5}, pages(10));
    log_settle(log);
    log->last = (struct entry_id){.term = 2, .index = 5};
    log->position = pages(10);
    log_append(log, 3, 2);
    assert_int_equal(log_open(log, &found, &fault), 0);
    /* As if the disk had lost the write that replaced them. */
    memcpy(log_page(log, pages(10)), stale[0], PAGE_BYTES);
    memcpy(log_page(log, pages(11)), stale[1], PAGE_BYTES);
    log_expect(log, &found, RECOVER_DAMAGED);
    assert_int_equal(found.mismatch_index, 6);
    assert_int_equal(found.true_last.term, 3);
}

static void a_trimmed_log_needs_a_valid_copy_of_its_snapshot(void **state)
{
    struct log_fixture *log = *state;
    struct log_start start = {.position = pages(8), .last = {.term = 2, .index = 4}, .offset = 4};
    assert_true(wal_put_snapshot(log->wal, &start, "sessions", 8));
    wal_trim(log->wal, &start);
    log_settle(log);
    log_expect(log, &found, RECOVER_CLEAN);
    assert_int_equal(found.start.position, pages(8));
    assert_int_equal(found.entry_count, 2);
    /* Pages of the slot that the snapshot does not use may be unreadable. */
    for (uint32_t copy = 0; copy < SNAPSHOT_COPIES; copy++) {
        uint64_t at = snapshot_offset(&log->geometry, 1, copy);
        disk_model_unreadable(&log->model, at + pages(2));
        disk_model_unreadable(&log->model, at + pages(15));
        log_expect(log, &found, RECOVER_CLEAN);
        assert_false(recover_snapshot_is_bad(&found));
    }
    disk_model_page(&log->model, snapshot_offset(&log->geometry, 1, 0))[40] ^= 1;
    log_expect(log, &found, RECOVER_CLEAN);
    assert_string_equal(found.snapshot_errors[0], "not written or damaged");
    assert_null(found.snapshot_errors[1]);
    disk_model_page(&log->model, snapshot_offset(&log->geometry, 1, 1))[pages(1)] ^= 1;
    log_expect(log, &found, RECOVER_DAMAGED);
    assert_true(found.beyond_repair);
    assert_string_equal(found.snapshot_errors[1], "bytes damaged");
    expect_refusal(log, "neither copy of the snapshot");
}

static void an_entry_that_contradicts_itself_is_bad_despite_valid_marks(void **state)
{
    struct log_fixture *log = *state;
    struct wal_write write = log_entry(log, 2, 1);
    struct entry_header header;
    memcpy(&header, entry_header_of(write.bytes), sizeof header);
    header.record_count = 2; /* But only one record fits the body. */
    entry_seal(write.bytes, &header);
    assert_true(wal_write(log->wal, &write));
    log_settle(log);
    log_expect(log, &found, RECOVER_SUSPECT);
    assert_int_equal(found.last.index, 6);
}

static void live_scan_init(struct scan *scan, struct log_fixture *log)
{
    static alignas(PAGE_BYTES) uint8_t buffer[RECOVER_BUFFER_BYTES];
    const struct scan_log live = {
        .disk = &log->model.disk,
        .geometry = log->geometry,
        .cluster = LOG_CLUSTER,
        .store = LOG_STORE,
        .epoch = UINT64_MAX,
        .truncate_position = UINT64_MAX,
        .limit = log->geometry.ring_bytes,
        .chunk_bytes = ENTRY_BYTES_MAX,
    };
    scan_init(scan, &live, buffer, 0, (struct entry_id){0});
}

/* The scan has read only the first page of an entry when the node begins the ring's next round. */
static void a_scan_of_a_live_log_does_not_take_an_entry_of_the_next_round(void **state)
{
    struct log_fixture *log = *state;
    struct scan scan;
    const uint8_t *entry = nullptr;
    live_scan_init(&scan, log);
    assert_int_equal(scan_next(&scan, &entry), SCAN_ENTRY);
    scan.buffer_bytes = (uint32_t)pages(3);
    struct entry_header header = *entry_header_of(log_page(log, pages(2)));
    header.index += 20;
    header.position += log->geometry.ring_bytes;
    entry_seal(log_page(log, pages(2)), &header);
    assert_int_not_equal(scan_next(&scan, &entry), SCAN_ENTRY);
    assert_int_equal(scan.last.index, 1);
}

static void a_scan_of_a_live_log_continues_when_it_has_grown(void **state)
{
    struct log_fixture *log = *state;
    struct scan scan;
    const uint8_t *entry = nullptr;
    live_scan_init(&scan, log);
    for (uint64_t index = 1; index <= 6; index++) {
        assert_int_equal(scan_next(&scan, &entry), SCAN_ENTRY);
        assert_int_equal(entry_header_of(entry)->index, index);
    }
    assert_int_equal(scan_next(&scan, &entry), SCAN_END);
    log_append(log, 2, 1);
    assert_int_equal(scan_next(&scan, &entry), SCAN_ENTRY);
    assert_int_equal(entry_header_of(entry)->index, 7);
    log_append(log, 2, 2);
    log_page(log, pages(14))[200] ^= 1;
    assert_int_equal(scan_next(&scan, &entry), SCAN_BAD);
    log_page(log, pages(14))[200] ^= 1;
    assert_int_equal(scan_next(&scan, &entry), SCAN_ENTRY);
    assert_int_equal(scan.last.index, 8);
}

/* If the text is too long, the description is shortened and not the remedy. */
static void a_refusal_ends_with_the_remedy_however_long_the_description_is(void **state)
{
    (void)state;
    static const struct {
        enum recover_kind kind;
        bool beyond_repair;
        const char *end;
    } cases[] = {
        {RECOVER_DAMAGED, false, "and discards the later entries, which were durable"},
        {RECOVER_DAMAGED, true, "keep this log and leave the node stopped"},
        {RECOVER_SUSPECT, false, "discards the later entries, which may have been acknowledged"},
    };
    for (uint32_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct recovery damaged = {
            .node = NODE_ID_MAX,
            .kind = cases[i].kind,
            .beyond_repair = cases[i].beyond_repair,
            .last = {.index = LAYOUT_POSITION_LIMIT},
        };
        memset(damaged.what, 'x', sizeof damaged.what - 1);
        assert_int_equal(wal_damage_refuse(&damaged, &fault), -EBADMSG);
        const char *end = strstr(fault.text, cases[i].end);
        assert_non_null(end);
        assert_string_equal(end, cases[i].end);
    }
}

static void damaged_log_with_a_long_bad_tail_has_a_threshold_for_all_of_it(void **state)
{
    struct log_fixture *log = *state;
    for (uint32_t i = 0; i < 26; i++) {
        log_append(log, 2, 1);
    }
    for (uint32_t page = 12; page < 38; page++) {
        memset(log_page(log, pages(page)), 0x5a, PAGE_BYTES);
    }
    log_page(log, pages(5))[100] ^= 1;
    assert_int_equal(log_recover(log, &found, &fault), 0);
    assert_int_equal(found.kind, RECOVER_DAMAGED);
    assert_int_equal(found.vote_threshold.index, 32);
}

/* Zeros would look like pages that were never written. */
static void truncated_file_with_other_bytes_appended_has_a_threshold(void **state)
{
    struct log_fixture *log = *state;
    for (uint32_t page = 10; page < 20; page++) {
        memset(log_page(log, pages(page)), 0x5a, PAGE_BYTES);
    }
    assert_int_equal(log_recover(log, &found, &fault), 0);
    assert_false(recover_is_whole(&found));
    assert_true(found.vote_threshold.index >= 6);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_refusal_ends_with_the_remedy_however_long_the_description_is),
        LOG_TEST(recover_finds_a_clean_log_whole),
        LOG_TEST(recover_refuses_the_log_of_another_cluster_or_node),
        LOG_TEST(recover_refuses_a_log_without_superblocks_as_damaged),
        LOG_TEST(recover_finds_no_log_without_superblocks_and_entries),
        LOG_TEST(recover_refuses_a_truncated_file),
        LOG_TEST(recover_ends_the_log_before_an_absent_write),
        LOG_TEST(a_log_with_an_absent_write_below_a_later_one_is_torn),
        LOG_TEST(a_log_with_a_bad_durable_page_is_damaged_and_not_opened),
        LOG_TEST(a_log_with_a_bad_last_page_is_suspect),
        LOG_TEST(unreadable_pages_at_the_end_raise_the_vote_threshold),
        LOG_TEST(bad_pages_above_one_never_written_are_cleared),
        LOG_TEST(a_truncated_entry_ends_what_may_have_been_acknowledged),
        LOG_TEST(an_entry_with_a_page_never_written_was_not_acknowledged),
        LOG_TEST(pages_of_a_torn_entry_raise_the_vote_threshold_by_one),
        LOG_TEST(a_readable_entry_counts_the_hidden_ones_below_it),
        LOG_TEST(a_corrupt_page_number_hides_no_entry_from_the_vote_threshold),
        LOG_TEST(a_corrupt_node_header_makes_its_page_bad),
        LOG_TEST(a_misplaced_page_is_bad),
        LOG_TEST(a_page_of_another_store_is_bad),
        LOG_TEST(the_watermark_page_reveals_a_lost_last_write),
        LOG_TEST(the_truncation_position_reveals_a_lost_last_write),
        LOG_TEST(a_truncated_entry_never_returns),
        LOG_TEST(the_truncation_reveals_an_entry_that_was_overwritten),
        LOG_TEST(a_trimmed_log_needs_a_valid_copy_of_its_snapshot),
        LOG_TEST(an_entry_that_contradicts_itself_is_bad_despite_valid_marks),
        LOG_TEST(a_scan_of_a_live_log_does_not_take_an_entry_of_the_next_round),
        LOG_TEST(a_scan_of_a_live_log_continues_when_it_has_grown),
        LOG_TEST(damaged_log_with_a_long_bad_tail_has_a_threshold_for_all_of_it),
        LOG_TEST(truncated_file_with_other_bytes_appended_has_a_threshold),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

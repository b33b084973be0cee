/* test_storage_checkpoint.c: how checkpoints are written, and which one recovery begins with. */
#include "storage/layout/checkpoint.h"
#include "storage/layout/snapshot.h"
#include "tests/support/storage/log_fixture.h"

#include <string.h>

constexpr uint32_t ENTRY_PAGES = 2;
constexpr uint32_t SLOTS = LOG_SEGMENTS + LAYOUT_SNAPSHOTS_EXTRA;
constexpr uint32_t SMALL_BYTES = 3u * PAGE_BYTES + 100u;
constexpr uint32_t STATE_BYTES = 1u << 20; /* More than this log has room for. */

static struct log_fixture fixture;
static struct recovery found;
static struct fault fault;
static uint8_t state_now[STATE_BYTES];
alignas(PAGE_BYTES) static uint8_t buffer[RECOVER_BUFFER_BYTES];
alignas(PAGE_BYTES) static uint8_t restored[CHECKPOINT_BYTES_MAX];
static uint32_t restored_bytes;
static uint32_t visited_count;

static void append(uint64_t term, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        log_append(&fixture, term, ENTRY_PAGES);
    }
}

static int fixture_open(void **state)
{
    log_open_disk(&fixture);
    *state = &fixture;
    int result = log_open(&fixture, &found, &fault);
    append(1, 3);
    for (uint32_t i = 0; i < STATE_BYTES; i++) {
        state_now[i] = (uint8_t)(i / PAGE_BYTES + i);
    }
    return result;
}

/* Request a checkpoint of the last entry. */
static bool request(uint64_t byte_count, uint64_t first_segment)
{
    const struct wal_checkpoint checkpoint = {.last = fixture.last,
                                              .position = fixture.position - pages(ENTRY_PAGES),
                                              .first_segment = first_segment,
                                              .byte_count = (uint32_t)byte_count};
    if (!wal_checkpoint_fits(fixture.wal, &checkpoint)) {
        return false;
    }
    for (uint32_t at = 0; at < byte_count; at += PAGE_BYTES) {
        (void)wal_checkpoint_sum(fixture.wal, at / PAGE_BYTES); /* A change must void it. */
        wal_checkpoint_put(fixture.wal, at, state_now + at, PAGE_BYTES);
    }
    wal_checkpoint_write(fixture.wal, &checkpoint);
    return true;
}

static void write_checkpoint(uint64_t byte_count, uint64_t first_segment)
{
    assert_true(request(byte_count, first_segment));
    log_poll(&fixture);
    log_settle(&fixture);
    assert_false(wal_checkpoint_is_busy(fixture.wal));
}

static void visit_entry(void *context, const uint8_t *entry)
{
    (void)context;
    assert_int_equal(entry_header_of(entry)->index, found.last.index);
    visited_count++;
}

static void visit_checkpoint(void *context,
                             const struct entry_header *last,
                             const uint8_t *bytes,
                             uint32_t count)
{
    (void)context;
    assert_int_equal(last->index, found.checkpoint_index);
    assert_ptr_equal(bytes, restored);
    restored_bytes = count;
}

/* Returns the entry whose checkpoint recovery has used, or 0. */
static uint64_t recover_quickly(enum recover_kind kind)
{
    const struct recover_visitor visitor = {.entry = visit_entry, .checkpoint = visit_checkpoint};
    const struct recover_config config = {
        .buffer = buffer, .visitor = &visitor, .checkpoint_buffer = restored};
    visited_count = 0;
    assert_int_equal(recover(&fixture.model.disk, &config, &found, &fault), 0);
    assert_int_equal(found.kind, kind);
    return found.checkpoint_index;
}

static uint8_t *area_page(uint32_t area, uint32_t page)
{
    return disk_model_page(&fixture.model, layout_checkpoint_at(area) + pages(page));
}

static void recovery_reads_only_the_entries_above_the_checkpoint(void **state)
{
    (void)state;
    struct recovery whole;
    write_checkpoint(SMALL_BYTES, 0);
    append(2, 2);
    log_expect(&fixture, &whole, RECOVER_CLEAN);
    log_page(&fixture, pages(1))[500] ^= 1;
    assert_int_equal(recover_quickly(RECOVER_CLEAN), 3);
    assert_int_equal(visited_count, 2);
    assert_int_equal(restored_bytes, SMALL_BYTES);
    assert_memory_equal(restored, state_now, SMALL_BYTES);
    assert_int_equal(found.end_position, whole.end_position);
    assert_int_equal(found.entry_count, whole.entry_count);
    log_expect(&fixture, &whole, RECOVER_DAMAGED); /* As the offline tools see it. */
}

static void damage_above_the_checkpoint_is_found(void **state)
{
    (void)state;
    write_checkpoint(SMALL_BYTES, 0);
    append(1, 2);
    log_page(&fixture, pages(3 * ENTRY_PAGES))[500] ^= 1;
    assert_int_equal(recover_quickly(RECOVER_DAMAGED), 3);
}

static void damaged_checkpoint_gives_way_to_the_older_one_and_then_to_the_whole_log(void **state)
{
    (void)state;
    write_checkpoint(SMALL_BYTES, 0);
    append(1, 1);
    write_checkpoint(SMALL_BYTES, 0);
    for (uint32_t page = 0; page <= SMALL_BYTES / PAGE_BYTES + 1; page++) {
        assert_int_equal(recover_quickly(RECOVER_CLEAN), 4);
        uint16_t newer = found.checkpoint_area;
        area_page(newer, page)[50] ^= 1;
        assert_int_equal(recover_quickly(RECOVER_CLEAN), 3);
        area_page(checkpoint_other_area(newer), page)[50] ^= 1;
        assert_int_equal(recover_quickly(RECOVER_CLEAN), 0);
        assert_int_equal(visited_count, 4);
        area_page(0, page)[50] ^= 1;
        area_page(1, page)[50] ^= 1;
    }
}

static void only_changed_pages_are_written_again(void **state)
{
    (void)state;
    uint64_t bytes = checkpoint_room_bytes(SLOTS);
    for (uint32_t round = 0; round < 6; round++) {
        append(1, 1);
        state_now[bytes - 1 - pages(20) * round] ^= 1;
        uint64_t before = fixture.model.write_count;
        write_checkpoint(bytes, 0);
        if (round >= CHECKPOINT_AREAS) { /* The header, and the changes of two rounds. */
            assert_int_equal(fixture.model.write_count - before, 3);
        }
        assert_int_equal(recover_quickly(RECOVER_CLEAN), fixture.last.index);
        assert_memory_equal(restored, state_now, bytes);
    }
}

static void later_checkpoints_replace_bad_pages_that_never_change(void **state)
{
    (void)state;
    const uint32_t page_count = CHECKPOINT_HEAD_BYTES / PAGE_BYTES + 3;
    write_checkpoint(pages(page_count), 0);
    write_checkpoint(pages(page_count), 0);
    for (uint32_t page = 1; page <= page_count; page++) {
        area_page(0, page)[50] ^= 1;
        area_page(1, page)[50] ^= 1;
    }
    assert_int_equal(recover_quickly(RECOVER_CLEAN), 0);
    for (uint32_t i = 0; i < 3 * page_count; i++) {
        write_checkpoint(pages(page_count), 0);
    }
    for (uint32_t area = 0; area < CHECKPOINT_AREAS; area++) {
        append(1, 1);
        write_checkpoint(pages(page_count), 0);
        assert_int_equal(recover_quickly(RECOVER_CLEAN), fixture.last.index);
    }
}

static void largest_checkpoint_and_snapshots_leave_each_other_intact(void **state)
{
    (void)state;
    const struct log_start boundaries[] = {{pages(LOG_SEGMENT_PAGES), {1, 4}, 4},
                                           {pages(2 * LOG_SEGMENT_PAGES), {1, 8}, 8}};
    const uint32_t sizes[] = {SNAPSHOT_BYTES_MAX, SNAPSHOT_SHORT_BYTES};
    uint64_t bytes = checkpoint_room_bytes(SLOTS - 2);
    append(1, 6);
    for (uint32_t i = 0; i < 2; i++) {
        assert_true(wal_put_snapshot(fixture.wal, &boundaries[i], state_now + 7, sizes[i]));
        log_settle(&fixture);
    }
    assert_false(request(bytes + 1, 2));
    write_checkpoint(bytes, 2);
    write_checkpoint(bytes, 2);
    assert_int_equal(recover_quickly(RECOVER_CLEAN), 9);
    assert_memory_equal(restored, state_now, bytes);
    const struct scan_log log = scan_log_from(&fixture.model.disk, &found);
    for (uint32_t i = 0; i < 2; i++) {
        const struct snapshot_copies copies = snapshot_read(&log, &boundaries[i], buffer);
        assert_null(copies.errors[0]);
        assert_null(copies.errors[1]);
    }
}

static void checkpoint_waits_until_its_entry_is_durable(void **state)
{
    (void)state;
    const struct wal_write write = log_entry(&fixture, 1, ENTRY_PAGES);
    uint64_t before = fixture.model.write_count;
    assert_true(request(SMALL_BYTES, 0));
    log_poll(&fixture);
    assert_int_equal(fixture.model.write_count, before);
    assert_true(wal_write(fixture.wal, &write));
    log_settle(&fixture);
    assert_int_equal(recover_quickly(RECOVER_CLEAN), 4);
}

static void truncate_after_first_entry(void)
{
    fixture.last.index = 1;
    fixture.position = pages(ENTRY_PAGES);
    wal_truncate(fixture.wal, fixture.last, fixture.position);
    log_settle(&fixture);
}

/* After a loss the same entries come back, but a power cut leaves a hole among them. */
static void checkpoint_above_a_truncation_does_not_hide_a_hole(void **state)
{
    (void)state;
    write_checkpoint(SMALL_BYTES, 0);
    truncate_after_first_entry();
    for (uint32_t i = 0; i < 2; i++) {
        const struct wal_write write = log_entry(&fixture, 1, ENTRY_PAGES);
        assert_true(wal_write(fixture.wal, &write));
    }
    log_settle(&fixture);
    memset(log_page(&fixture, pages(ENTRY_PAGES)), 0, PAGE_BYTES);
    assert_int_equal(recover_quickly(RECOVER_TORN), 0);
    assert_int_equal(found.last.index, 1);
}

static void checkpoint_of_discarded_entries_is_ignored(void **state)
{
    (void)state;
    write_checkpoint(SMALL_BYTES, 0);
    truncate_after_first_entry();
    append(2, 3);
    assert_int_equal(log_open(&fixture, &found, &fault), 0);
    assert_int_equal(recover_quickly(RECOVER_CLEAN), 0);
    assert_int_equal(visited_count, 4);
}

static void checkpoint_below_the_start_is_ignored(void **state)
{
    (void)state;
    const struct log_start start = {pages(LOG_SEGMENT_PAGES), {1, 4}, 4};
    write_checkpoint(SMALL_BYTES, 0);
    append(1, 3);
    assert_true(wal_put_snapshot(fixture.wal, &start, state_now, 100));
    wal_trim(fixture.wal, &start);
    log_settle(&fixture);
    assert_int_equal(recover_quickly(RECOVER_CLEAN), 0);
    assert_int_equal(visited_count, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LOG_TEST(recovery_reads_only_the_entries_above_the_checkpoint),
        LOG_TEST(damage_above_the_checkpoint_is_found),
        LOG_TEST(damaged_checkpoint_gives_way_to_the_older_one_and_then_to_the_whole_log),
        LOG_TEST(only_changed_pages_are_written_again),
        LOG_TEST(later_checkpoints_replace_bad_pages_that_never_change),
        LOG_TEST(largest_checkpoint_and_snapshots_leave_each_other_intact),
        LOG_TEST(checkpoint_waits_until_its_entry_is_durable),
        LOG_TEST(checkpoint_above_a_truncation_does_not_hide_a_hole),
        LOG_TEST(checkpoint_of_discarded_entries_is_ignored),
        LOG_TEST(checkpoint_below_the_start_is_ignored),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

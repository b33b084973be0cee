/* test_storage_wal.c: writes, superblock updates, truncations, new starts and reads of a running
 * log. */
#include "storage/layout/snapshot.h"
#include "storage/layout/superblock.h"
#include "tests/support/storage/log_fixture.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct log_fixture fixture;
static struct recovery found;
static struct fault fault;

static int fixture_open(void **state)
{
    log_open_disk(&fixture);
    *state = &fixture;
    return log_open(&fixture, &found, &fault);
}

/* From now on the test completes each request. */
static void hold(struct log_fixture *log)
{
    log->model.automatic = false;
}

static uint32_t request_find(const struct log_fixture *log, uint64_t offset)
{
    for (uint32_t i = 0; i < log->model.flight_count; i++) {
        if (log->model.flights[i].offset == offset) {
            return i;
        }
    }
    fail_msg("no request at offset %lu", (unsigned long)offset);
    return 0;
}

static void complete_at(struct log_fixture *log, uint64_t offset)
{
    disk_model_complete(&log->model, request_find(log, offset), &log->prng, 0);
    log_poll(log);
}

static void an_opening_durably_raises_epoch_and_incarnation(void **state)
{
    struct log_fixture *log = *state;
    assert_int_equal(wal_epoch(log->wal), 2);
    assert_int_equal(wal_incarnation(log->wal), 1);
    assert_int_equal(log_open(log, &found, &fault), 0);
    assert_int_equal(found.epoch, 2);
    assert_int_equal(wal_epoch(log->wal), 3);
    assert_int_equal(wal_incarnation(log->wal), 2);
    assert_int_equal(wal_store_id(log->wal), LOG_STORE);
}

static void the_watermark_is_the_contiguous_prefix_of_completed_writes(void **state)
{
    struct log_fixture *log = *state;
    log_term(log, 1);
    hold(log);
    for (uint32_t i = 0; i < 3; i++) {
        struct wal_write write = log_entry(log, 1, 2);
        assert_true(wal_write(log->wal, &write));
    }
    log_poll(log);
    assert_int_equal(log->model.flight_count, 3);
    complete_at(log, ring_page_offset(&log->geometry, 2 * PAGE_BYTES));
    assert_int_equal(wal_durable(log->wal).index, 0);
    complete_at(log, ring_page_offset(&log->geometry, 0));
    assert_int_equal(wal_durable(log->wal).index, 2);
    assert_int_equal(wal_durable(log->wal).position, 4 * PAGE_BYTES);
    assert_int_equal(wal_durable(log->wal).epoch, wal_epoch(log->wal));
    assert_false(wal_is_idle(log->wal));
    complete_at(log, ring_page_offset(&log->geometry, 4 * PAGE_BYTES));
    assert_int_equal(wal_durable(log->wal).index, 3);
    assert_true(wal_is_idle(log->wal));
}

static void a_write_waits_when_the_window_is_full(void **state)
{
    struct log_fixture *log = *state;
    log_term(log, 1);
    hold(log);
    for (uint32_t i = 0; i < LOG_WINDOW_PAGES / 4; i++) {
        struct wal_write write = log_entry(log, 1, 4);
        assert_true(wal_write(log->wal, &write));
    }
    struct wal_write write = log_entry(log, 1, 1);
    assert_false(wal_write(log->wal, &write));
    log_poll(log);
    complete_at(log, ring_page_offset(&log->geometry, 4 * PAGE_BYTES));
    assert_false(wal_write(log->wal, &write)); /* The window begins at the durable watermark. */
    complete_at(log, ring_page_offset(&log->geometry, 0));
    assert_true(wal_write(log->wal, &write));
    assert_int_equal(wal_counters(log->wal)->writes_refused, 2);
}

static void a_write_waits_until_the_start_has_freed_its_space(void **state)
{
    struct log_fixture *log = *state;
    for (uint32_t i = 0; i < LOG_SEGMENTS * LOG_SEGMENT_PAGES / 4; i++) {
        log_append(log, 1, 4);
    }
    struct wal_write write = log_entry(log, 1, 1);
    assert_false(wal_write(log->wal, &write));
    struct log_start start = {
        .position = LOG_SEGMENT_PAGES * PAGE_BYTES, .last = {.term = 1, .index = 2}, .offset = 2};
    assert_true(wal_put_snapshot(log->wal, &start, "state", 5));
    wal_trim(log->wal, &start);
    assert_false(wal_write(log->wal, &write));
    log_settle(log);
    assert_int_equal(wal_start_durable(log->wal).position, start.position);
    assert_true(wal_write(log->wal, &write));
    log_settle(log);
    log_expect(log, &found, RECOVER_CLEAN);
    assert_int_equal(found.start.position, start.position);
    assert_int_equal(found.last.index, 11);
    assert_int_equal(found.next_offset, 11);
}

static void incomplete_start_is_reported_until_the_next_trim(void **state)
{
    struct log_fixture *log = *state;
    for (uint32_t i = 0; i < LOG_SEGMENTS * LOG_SEGMENT_PAGES / 4; i++) {
        log_append(log, 1, 4);
    }
    for (uint64_t segment = 1; segment <= 2; segment++) {
        struct log_start start = {.position = segment * LOG_SEGMENT_PAGES * PAGE_BYTES,
                                  .last = {.term = 1, .index = 2 * segment},
                                  .offset = 2 * segment};
        assert_true(wal_put_snapshot(log->wal, &start, "", 0));
        if (segment == 1) {
            wal_trim_incomplete(log->wal, &start);
        } else {
            wal_trim(log->wal, &start);
        }
        log_settle(log);
        log_expect(log, &found, RECOVER_CLEAN);
        assert_int_equal(found.start.position, start.position);
        assert_int_equal(found.start_incomplete, segment == 1);
    }
}

/* The log keeps two segments, anywhere in the ring. */
static void a_restart_reads_what_is_kept_however_often_the_ring_has_wrapped(void **state)
{
    struct log_fixture *log = *state;
    uint64_t kept_bytes = 2ull * LOG_SEGMENT_PAGES * PAGE_BYTES;
    uint64_t read_bytes = 0;
    for (uint64_t segment = 1; segment <= 20ull * LOG_SEGMENTS; segment++) {
        for (uint32_t i = 0; i < LOG_SEGMENT_PAGES / 2; i++) {
            log_append(log, 1, 2);
        }
        if (segment <= 2) {
            continue;
        }
        uint64_t below = (segment - 2) * LOG_SEGMENT_PAGES / 2;
        struct log_start start = {.position = (segment - 2) * LOG_SEGMENT_PAGES * PAGE_BYTES,
                                  .last = {.term = 1, .index = below},
                                  .offset = below};
        assert_true(wal_put_snapshot(log->wal, &start, "", 0));
        wal_trim(log->wal, &start);
        log_settle(log);
        uint64_t before = log->model.read_bytes;
        assert_int_equal(log_recover(log, &found, &fault), 0);
        uint64_t bytes = log->model.read_bytes - before;
        assert_int_equal(found.kind, RECOVER_CLEAN);
        assert_int_equal(found.end_position - found.start.position, kept_bytes);
        assert_true(read_bytes == 0 || bytes == read_bytes);
        read_bytes = bytes;
    }
    assert_true(found.end_position == 20 * log->geometry.ring_bytes);
    assert_true(read_bytes >= kept_bytes);
}

static void a_write_across_the_rings_end_is_durable_with_both_parts(void **state)
{
    struct log_fixture *log = *state;
    for (uint32_t i = 0; i < 9; i++) {
        log_append(log, 1, 4);
    }
    struct log_start start = {
        .position = LOG_SEGMENT_PAGES * PAGE_BYTES, .last = {.term = 1, .index = 2}, .offset = 2};
    assert_true(wal_put_snapshot(log->wal, &start, "", 0));
    wal_trim(log->wal, &start);
    log_append(log, 1, 3);
    hold(log);
    struct wal_write write = log_entry(log, 1, 4);
    assert_true(wal_write(log->wal, &write));
    log_poll(log);
    assert_int_equal(log->model.flight_count, 2);
    complete_at(log, log->geometry.ring_offset);
    assert_int_equal(wal_durable(log->wal).index, 10);
    complete_at(log, ring_page_offset(&log->geometry, write.position));
    assert_int_equal(wal_durable(log->wal).index, 11);
    assert_int_equal(log_recover(log, &found, &fault), 0);
    assert_int_equal(found.last.index, 11);
}

static void a_node_header_has_the_durable_watermark_of_its_submission(void **state)
{
    struct log_fixture *log = *state;
    log_append(log, 1, 2);
    log_append(log, 1, 1);
    struct node_header node;
    memcpy(&node, log_page(log, 2 * PAGE_BYTES), sizeof node);
    assert_null(node_header_check(&node, LOG_STORE));
    assert_int_equal(node.durable_position, 2 * PAGE_BYTES);
    assert_int_equal(node.epoch, wal_epoch(log->wal));
    assert_int_equal(node.position, 2 * PAGE_BYTES);
}

static void a_write_of_a_term_that_is_not_durable_asserts(void **state)
{
    struct log_fixture *log = *state;
    struct wal_write write = log_entry(log, 1, 1);
    expect_assert_failure((void)!wal_write(log->wal, &write));
}

static void superblock_copies_are_written_one_after_the_other(void **state)
{
    struct log_fixture *log = *state;
    hold(log);
    struct hard_state hard = {.term = 7, .entry_term = 6, .vote = 3, .bootstrapped = true};
    wal_set_hard_state(log->wal, &hard);
    log_poll(log);
    uint32_t slot = log->model.flights[0].offset == layout_superblock_at(0, 0) ? 0 : 1;
    assert_int_equal(log->model.flight_count, 1);
    complete_at(log, layout_superblock_at(slot, 0));
    assert_int_equal(wal_hard_durable(log->wal).term, 0);
    assert_int_equal(log->model.flight_count, 1);
    complete_at(log, layout_superblock_at(slot, 1));
    assert_int_equal(wal_hard_durable(log->wal).term, 7);
    assert_int_equal(wal_hard_durable(log->wal).vote, 3);
    assert_true(wal_hard_durable(log->wal).bootstrapped);
    assert_int_equal(log->model.flight_count, 0);
    assert_int_equal(log_recover(log, &found, &fault), 0);
    assert_int_equal(found.hard.term, 7);
    assert_int_equal(found.hard.entry_term, 6);
}

static uint32_t version_at(struct log_fixture *log, uint32_t slot, uint32_t copy)
{
    struct superblock found_there;
    memcpy(&found_there, disk_model_page(&log->model, layout_superblock_at(slot, copy)),
           sizeof found_there);
    return found_there.version;
}

/* An older program would otherwise take such an entry for damage. */
static void an_entry_of_a_new_feature_level_waits_for_the_superblocks_version(void **state)
{
    struct log_fixture *log = *state;
    log_term(log, 1);
    wal_set_feature_level(log->wal, LEVEL_FIRST);
    struct wal_write write = log_entry(log, 1, 1);
    assert_true(wal_write(log->wal, &write));
    log_settle(log);
    assert_int_equal(version_at(log, 0, 0), 2);
    assert_int_equal(version_at(log, 1, 0), 2);
    hold(log);
    wal_set_feature_level(log->wal, LEVEL_NEWEST);
    write = log_entry(log, 1, 1);
    assert_false(wal_write(log->wal, &write));
    assert_false(wal_is_idle(log->wal));
    log_poll(log);
    uint32_t slot = log->model.flights[0].offset == layout_superblock_at(0, 0) ? 0 : 1;
    complete_at(log, layout_superblock_at(slot, 0));
    assert_false(wal_write(log->wal, &write));
    complete_at(log, layout_superblock_at(slot, 1));
    assert_int_equal(version_at(log, slot, 0), 1 + LEVEL_NEWEST);
    assert_int_equal(version_at(log, slot, 1), 1 + LEVEL_NEWEST);
    assert_true(wal_write(log->wal, &write));
    log->model.automatic = true;
    assert_int_equal(log_open(log, &found, &fault), 0); /* The version also outlives a restart. */
    wal_set_feature_level(log->wal, LEVEL_FIRST);
    log_term(log, 2);
    assert_int_equal(version_at(log, 0, 0), 1 + LEVEL_NEWEST);
    assert_int_equal(version_at(log, 1, 0), 1 + LEVEL_NEWEST);
}

static void a_superblock_write_that_hangs_is_the_oldest_write(void **state)
{
    struct log_fixture *log = *state;
    struct hard_state hard = {.term = 9, .vote = 2};
    hold(log);
    log_poll(log);
    assert_true(wal_oldest_write_ns(log->wal) == UINT64_MAX);
    wal_set_hard_state(log->wal, &hard);
    log_poll(log);
    uint64_t first_ns = log->now_ns;
    log_poll(log);
    assert_true(log->now_ns > first_ns);
    assert_true(wal_oldest_write_ns(log->wal) == first_ns);
    uint32_t slot = log->model.flights[0].offset == layout_superblock_at(0, 0) ? 0 : 1;
    complete_at(log, layout_superblock_at(slot, 0));
    uint64_t second_ns = log->now_ns; /* The second copy has its own time limit. */
    log_poll(log);
    assert_true(wal_oldest_write_ns(log->wal) == second_ns);
    complete_at(log, layout_superblock_at(slot, 1));
    assert_true(wal_oldest_write_ns(log->wal) == UINT64_MAX);
}

static void a_read_that_hangs_is_the_oldest_read(void **state)
{
    struct log_fixture *log = *state;
    alignas(PAGE_BYTES) static uint8_t pages[2][PAGE_BYTES];
    uint32_t cookie = 0;
    hold(log);
    assert_true(wal_read(log->wal, 0, PAGE_BYTES, pages[0], 7));
    log_poll(log);
    uint64_t first_ns = log->now_ns;
    assert_true(wal_read(log->wal, PAGE_BYTES, PAGE_BYTES, pages[1], 8));
    log_poll(log);
    uint64_t second_ns = log->now_ns;
    assert_true(second_ns > first_ns);
    assert_true(wal_oldest_read_ns(log->wal) == first_ns);
    assert_true(wal_oldest_write_ns(log->wal) == UINT64_MAX);
    disk_model_complete(&log->model, 0, &log->prng, 0);
    log_poll(log);
    assert_true(wal_read_done(log->wal, &cookie));
    assert_int_equal(cookie, 7);
    assert_true(wal_oldest_read_ns(log->wal) == second_ns);
    disk_model_complete(&log->model, 0, &log->prng, 0);
    log_poll(log);
    assert_true(wal_oldest_read_ns(log->wal) == UINT64_MAX);
}

static void the_newest_requested_hard_state_is_written(void **state)
{
    struct log_fixture *log = *state;
    hold(log);
    struct hard_state hard = {.term = 1, .entry_term = 0, .vote = 1};
    wal_set_hard_state(log->wal, &hard);
    log_poll(log);
    hard.term = 2;
    wal_set_hard_state(log->wal, &hard);
    hard.term = 3;
    hard.vote = 2;
    wal_set_hard_state(log->wal, &hard);
    log->model.automatic = true;
    log_settle(log);
    assert_int_equal(wal_hard_durable(log->wal).term, 3);
    assert_int_equal(wal_hard_durable(log->wal).vote, 2);
    assert_int_equal(wal_counters(log->wal)->superblock_updates, 2);
}

static void a_truncation_waits_for_writes_in_flight_and_blocks_later_ones(void **state)
{
    struct log_fixture *log = *state;
    log_append(log, 1, 1);
    log_term(log, 2);
    hold(log);
    struct wal_write second = log_entry(log, 1, 1);
    assert_true(wal_write(log->wal, &second));
    struct wal_write third = log_entry(log, 1, 1);
    assert_true(wal_write(log->wal, &third));
    log_poll(log);
    uint64_t epoch = wal_epoch(log->wal);
    wal_truncate(log->wal, (struct entry_id){.term = 1, .index = 1}, PAGE_BYTES);
    struct wal_write fourth = log_entry(log, 1, 1);
    assert_false(wal_write(log->wal, &fourth));
    complete_at(log, ring_page_offset(&log->geometry, third.position));
    assert_int_equal(log->model.flight_count, 1);
    complete_at(log, ring_page_offset(&log->geometry, second.position));
    assert_int_equal(log->model.flight_count, 1); /* Of the superblock. */
    assert_int_equal(wal_epoch(log->wal), epoch);
    assert_int_equal(wal_durable(log->wal).index, 3);
    log->model.automatic = true;
    log_settle(log);
    assert_int_equal(wal_epoch(log->wal), epoch + 1);
    assert_int_equal(wal_durable(log->wal).epoch, epoch + 1);
    assert_int_equal(wal_durable(log->wal).index, 1);
    log_expect(log, &found, RECOVER_CLEAN);
    assert_int_equal(found.last.index, 1);
    log->last = (struct entry_id){.term = 1, .index = 1};
    log->position = PAGE_BYTES;
    log_append(log, 2, 2);
    assert_int_equal(log_recover(log, &found, &fault), 0);
    assert_int_equal(found.last.index, 2);
    assert_int_equal(found.last.term, 2);
}

static void a_start_waits_for_everything_below_and_its_snapshots_copies(void **state)
{
    struct log_fixture *log = *state;
    log_append(log, 1, 4);
    hold(log);
    struct wal_write write = log_entry(log, 1, 4);
    assert_true(wal_write(log->wal, &write));
    struct log_start start = {.position = 8 * PAGE_BYTES, .last = log->last, .offset = 2};
    assert_true(wal_put_snapshot(log->wal, &start, "x", 1));
    assert_false(wal_put_snapshot(log->wal, &start, "x", 1));
    wal_trim(log->wal, &start);
    log_poll(log);
    complete_at(log, snapshot_offset(&log->geometry, 1, 0));
    assert_int_equal(log->model.flight_count, 2);
    assert_int_equal(wal_start_durable(log->wal).position, 0);
    complete_at(log, ring_page_offset(&log->geometry, write.position));
    /* Of the snapshot's other copy; the superblock waits. */
    assert_int_equal(log->model.flight_count, 1);
    assert_false(wal_put_snapshot(log->wal, &start, "x", 1));
    complete_at(log, snapshot_offset(&log->geometry, 1, 1));
    assert_int_equal(log->model.flight_count, 1); /* Of the superblock. */
    log->model.automatic = true;
    log_settle(log);
    assert_int_equal(wal_start_durable(log->wal).position, start.position);
}

static void one_watermark_page_follows_a_millisecond_without_writes(void **state)
{
    struct log_fixture *log = *state;
    assert_int_equal(wal_deadline_ns(log->wal), UINT64_MAX);
    log_append(log, 1, 1);
    uint64_t deadline = wal_deadline_ns(log->wal);
    assert_true(deadline <= log->now_ns + WATERMARK_IDLE_NS);
    assert_true(deadline > log->now_ns);
    wal_poll(log->wal, deadline - 1);
    assert_int_equal(wal_counters(log->wal)->watermark_pages, 0);
    log->now_ns = deadline;
    log_settle(log);
    log->now_ns += 10 * (uint64_t)WATERMARK_IDLE_NS;
    log_settle(log);
    assert_int_equal(wal_counters(log->wal)->watermark_pages, 1);
    assert_int_equal(wal_deadline_ns(log->wal), UINT64_MAX);
    struct watermark mark;
    const uint8_t *page = disk_model_page(&log->model, layout_watermark_at(1));
    assert_true(watermark_decode(page, LOG_CLUSTER, LOG_STORE, &mark));
    assert_int_equal(mark.position, PAGE_BYTES);
    assert_int_equal(mark.last_index, 1);
    assert_int_equal(mark.epoch, wal_epoch(log->wal));
}

static void a_clean_stop_writes_the_watermark_page_at_once(void **state)
{
    struct log_fixture *log = *state;
    log_append(log, 1, 1);
    wal_stop_begin(log->wal);
    assert_false(wal_is_idle(log->wal));
    log_settle(log);
    assert_true(wal_is_idle(log->wal));
    assert_int_equal(wal_counters(log->wal)->watermark_pages, 1);
}

static void a_failed_write_is_fatal_and_nothing_follows_it(void **state)
{
    struct log_fixture *log = *state;
    log_term(log, 1);
    log->model.writes_until_death = 0;
    struct wal_write write = log_entry(log, 1, 1);
    assert_true(wal_write(log->wal, &write));
    log_poll(log);
    log_poll(log);
    assert_int_equal(wal_failed(log->wal), -EIO);
    assert_int_equal(wal_durable(log->wal).index, 0);
    uint64_t writes = log->model.write_count;
    struct hard_state hard = wal_hard_durable(log->wal);
    hard.term++;
    wal_set_hard_state(log->wal, &hard);
    write = log_entry(log, 1, 1);
    assert_false(wal_write(log->wal, &write));
    log_poll(log);
    assert_int_equal(log->model.write_count, writes);
    assert_true(wal_is_idle(log->wal));
}

static void reads_end_with_their_cookies_also_across_the_rings_end(void **state)
{
    struct log_fixture *log = *state;
    static alignas(PAGE_BYTES) uint8_t a[4 * PAGE_BYTES];
    static alignas(PAGE_BYTES) uint8_t b[4 * PAGE_BYTES];
    log_append(log, 1, 4);
    uint64_t ring = log->geometry.ring_bytes;
    assert_true(wal_read(log->wal, 0, 4 * PAGE_BYTES, a, 77));
    assert_true(wal_read(log->wal, ring - PAGE_BYTES, 4 * PAGE_BYTES, b, 78));
    log_settle(log);
    uint32_t cookie = 0;
    assert_true(wal_read_done(log->wal, &cookie));
    assert_int_equal(cookie, 77);
    assert_true(wal_read_done(log->wal, &cookie));
    assert_int_equal(cookie, 78);
    assert_false(wal_read_done(log->wal, &cookie));
    assert_null(entry_check(a, LOG_CLUSTER));
    assert_memory_equal(b + PAGE_BYTES, a, 3 * PAGE_BYTES);
}

static void a_write_waits_for_a_read_of_what_was_trimmed_in_its_place(void **state)
{
    struct log_fixture *log = *state;
    static alignas(PAGE_BYTES) uint8_t bytes[4 * PAGE_BYTES];
    for (uint32_t i = 0; i < LOG_SEGMENTS * LOG_SEGMENT_PAGES / 4; i++) {
        log_append(log, 1, 4);
    }
    struct log_start start = {
        .position = LOG_SEGMENT_PAGES * PAGE_BYTES, .last = {.term = 1, .index = 2}, .offset = 2};
    assert_true(wal_put_snapshot(log->wal, &start, "", 0));
    log_settle(log);
    hold(log);
    assert_true(wal_read(log->wal, 0, 4 * PAGE_BYTES, bytes, 1));
    wal_trim(log->wal, &start);
    log_poll(log);
    while (wal_start_durable(log->wal).position == 0) { /* The read is the first request. */
        assert_int_equal(log->model.flight_count, 2);
        disk_model_complete(&log->model, 1, &log->prng, 0);
        log_poll(log);
    }
    struct wal_write write = log_entry(log, 1, 1);
    assert_false(wal_write(log->wal, &write));
    complete_at(log, ring_page_offset(&log->geometry, 0));
    assert_true(wal_write(log->wal, &write));
}

static void a_read_is_refused_when_the_queue_is_full(void **state)
{
    struct log_fixture *log = *state;
    static alignas(PAGE_BYTES) uint8_t bytes[DISK_QUEUE_MAX][PAGE_BYTES];
    log_append(log, 1, 1);
    hold(log);
    uint32_t accepted = 0;
    while (accepted < DISK_QUEUE_MAX &&
           wal_read(log->wal, 0, PAGE_BYTES, bytes[accepted], accepted)) {
        accepted++;
    }
    assert_true(accepted > 0);
    assert_true(accepted + WRITES_MAX < DISK_QUEUE_MAX);
    disk_model_unreadable(&log->model, ring_page_offset(&log->geometry, 0));
    log->model.automatic = true;
    log_settle(log);
    uint32_t cookie = 0;
    for (uint32_t i = 0; i < accepted; i++) {
        assert_true(wal_read_done(log->wal, &cookie));
        assert_non_null(entry_check(bytes[cookie], LOG_CLUSTER));
    }
    assert_int_equal(wal_failed(log->wal), 0);
}

static void an_unreadable_page_hides_no_other(void **state)
{
    struct log_fixture *log = *state;
    static alignas(PAGE_BYTES) uint8_t bytes[4 * PAGE_BYTES];
    for (uint32_t i = 0; i < 4; i++) {
        log_append(log, 1, 1);
    }
    disk_model_unreadable(&log->model, ring_page_offset(&log->geometry, 2 * PAGE_BYTES));
    assert_true(wal_read(log->wal, 0, sizeof bytes, bytes, 5));
    log_settle(log);
    uint32_t cookie = 0;
    assert_true(wal_read_done(log->wal, &cookie));
    assert_int_equal(cookie, 5);
    for (uint32_t i = 0; i < 4; i++) {
        bool intact = entry_check(bytes + i * PAGE_BYTES, LOG_CLUSTER) == nullptr;
        assert_int_equal(intact, i != 2);
    }
    assert_false(wal_read_done(log->wal, &cookie));
    assert_true(wal_oldest_read_ns(log->wal) == UINT64_MAX);
    assert_int_equal(wal_failed(log->wal), 0);
}

static void a_write_waits_for_a_read_of_what_was_truncated_in_its_place(void **state)
{
    struct log_fixture *log = *state;
    static alignas(PAGE_BYTES) uint8_t bytes[PAGE_BYTES];
    log_append(log, 1, 1);
    log_append(log, 1, 4);
    hold(log);
    assert_true(wal_read(log->wal, pages(3), PAGE_BYTES, bytes, 1));
    uint64_t epoch = wal_epoch(log->wal);
    log->last.index = 1;
    log->position = pages(1);
    wal_truncate(log->wal, log->last, log->position);
    log_poll(log);
    while (wal_epoch(log->wal) == epoch) { /* The read is the first request. */
        assert_int_equal(log->model.flight_count, 2);
        disk_model_complete(&log->model, 1, &log->prng, 0);
        log_poll(log);
    }
    struct wal_write below = log_entry(log, 1, 1);
    assert_true(wal_write(log->wal, &below));
    struct wal_write overlapping = log_entry(log, 1, 2);
    assert_false(wal_write(log->wal, &overlapping));
    complete_at(log, ring_page_offset(&log->geometry, pages(3)));
    assert_true(wal_write(log->wal, &overlapping));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LOG_TEST(an_opening_durably_raises_epoch_and_incarnation),
        LOG_TEST(the_watermark_is_the_contiguous_prefix_of_completed_writes),
        LOG_TEST(a_write_waits_when_the_window_is_full),
        LOG_TEST(a_write_waits_until_the_start_has_freed_its_space),
        LOG_TEST(incomplete_start_is_reported_until_the_next_trim),
        LOG_TEST(a_restart_reads_what_is_kept_however_often_the_ring_has_wrapped),
        LOG_TEST(a_write_across_the_rings_end_is_durable_with_both_parts),
        LOG_TEST(a_node_header_has_the_durable_watermark_of_its_submission),
        LOG_TEST(a_write_of_a_term_that_is_not_durable_asserts),
        LOG_TEST(superblock_copies_are_written_one_after_the_other),
        LOG_TEST(an_entry_of_a_new_feature_level_waits_for_the_superblocks_version),
        LOG_TEST(a_read_that_hangs_is_the_oldest_read),
        LOG_TEST(a_superblock_write_that_hangs_is_the_oldest_write),
        LOG_TEST(the_newest_requested_hard_state_is_written),
        LOG_TEST(a_truncation_waits_for_writes_in_flight_and_blocks_later_ones),
        LOG_TEST(a_start_waits_for_everything_below_and_its_snapshots_copies),
        LOG_TEST(one_watermark_page_follows_a_millisecond_without_writes),
        LOG_TEST(a_clean_stop_writes_the_watermark_page_at_once),
        LOG_TEST(a_failed_write_is_fatal_and_nothing_follows_it),
        LOG_TEST(reads_end_with_their_cookies_also_across_the_rings_end),
        LOG_TEST(an_unreadable_page_hides_no_other),
        LOG_TEST(a_write_waits_for_a_read_of_what_was_trimmed_in_its_place),
        LOG_TEST(a_read_is_refused_when_the_queue_is_full),
        LOG_TEST(a_write_waits_for_a_read_of_what_was_truncated_in_its_place),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

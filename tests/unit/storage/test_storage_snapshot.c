/* test_storage_snapshot.c: repair of the start's snapshot, at an opening and while the log is
 * open; reading it, and installing that of another node. */
#include "storage/layout/snapshot.h"
#include "storage/layout/superblock.h"
#include "tests/support/storage/log_fixture.h"

#include <stdlib.h>
#include <string.h>

constexpr uint32_t SNAPSHOT_PAGES = 3; /* Of the snapshot. */
constexpr uint32_t CORRUPTIONS = 5;

static struct log_fixture fixture;
static struct recovery found;
static struct fault fault;
static uint8_t kept[SNAPSHOT_PAGES * PAGE_BYTES];

static const struct log_start trimmed = {
    .position = LOG_SEGMENT_PAGES * PAGE_BYTES, .last = {.term = 1, .index = 4}, .offset = 4};

static uint8_t *snapshot_page(uint32_t copy, uint32_t page)
{
    uint64_t at = snapshot_offset(&fixture.geometry, 1, copy);
    return disk_model_page(&fixture.model, at + (uint64_t)page * PAGE_BYTES);
}

/* A log that was trimmed to its second segment. */
static int fixture_open(void **state)
{
    static char bytes[PAGE_BYTES + 100];
    memset(bytes, 's', sizeof bytes);
    log_open_disk(&fixture);
    *state = &fixture;
    int result = log_open(&fixture, &found, &fault);
    for (uint32_t i = 0; i < 6 && result == 0; i++) {
        log_append(&fixture, 1, 2);
    }
    assert_true(wal_put_snapshot(fixture.wal, &trimmed, bytes, sizeof bytes));
    wal_trim(fixture.wal, &trimmed);
    log_settle(&fixture);
    assert_int_equal(wal_start_durable(fixture.wal).position, trimmed.position);
    memcpy(kept, snapshot_page(0, 0), sizeof kept);
    assert_memory_equal(kept, snapshot_page(1, 0), sizeof kept);
    return result;
}

/* Corrupt a copy in one of CORRUPTIONS kinds. */
static void corrupt(uint32_t copy, uint32_t kind)
{
    uint64_t at = snapshot_offset(&fixture.geometry, 1, copy);
    switch (kind) {
    case 0: /* Its first page. */
        snapshot_page(copy, 0)[40] ^= 1;
        return;
    case 1: /* Its bytes. */
        snapshot_page(copy, SNAPSHOT_PAGES - 1)[99] ^= 1;
        return;
    case 2:
        memset(snapshot_page(copy, 0), 0, sizeof kept);
        return;
    case 3:
        disk_model_unreadable(&fixture.model, at);
        return;
    default:
        disk_model_unreadable(&fixture.model, at + (SNAPSHOT_PAGES - 1) * PAGE_BYTES);
    }
}

static void expect_both_valid(void)
{
    log_expect(&fixture, &found, RECOVER_CLEAN);
    for (uint32_t copy = 0; copy < SNAPSHOT_COPIES; copy++) {
        assert_null(found.snapshot_errors[copy]);
        assert_memory_equal(snapshot_page(copy, 0), kept, sizeof kept);
    }
}

/* ---- At an opening ---- */

static void an_opening_restores_a_bad_copy_from_the_other(void **state)
{
    (void)state;
    for (uint32_t copy = 0; copy < SNAPSHOT_COPIES; copy++) {
        for (uint32_t kind = 0; kind < CORRUPTIONS; kind++) {
            corrupt(copy, kind);
            log_expect(&fixture, &found, RECOVER_CLEAN);
            assert_non_null(found.snapshot_errors[copy]);
            assert_null(found.snapshot_errors[1 - copy]);
            assert_int_equal(log_open(&fixture, &found, &fault), 0);
            assert_int_equal(wal_counters(fixture.wal)->states_mended, 1);
            expect_both_valid();
        }
    }
    uint64_t writes = fixture.model.write_count;
    assert_int_equal(log_open(&fixture, &found, &fault), 0);
    assert_int_equal(fixture.model.write_count, writes + SUPERBLOCK_COPIES);
    assert_int_equal(wal_counters(fixture.wal)->states_bad, 0);
}

static void an_opening_without_a_valid_copy_refuses_and_writes_nothing(void **state)
{
    (void)state;
    corrupt(0, 0);
    corrupt(1, 3);
    uint64_t writes = fixture.model.write_count;
    assert_true(log_open(&fixture, &found, &fault) < 0);
    assert_int_equal(fault.code, FAULT_FAILED);
    assert_non_null(strstr(fault.text, "neither copy of the snapshot"));
    assert_non_null(strstr(fault.text, "copy of the disk"));
    assert_int_equal(fixture.model.write_count, writes);
}

/* The power cut follows each of the three writes in turn. */
static void a_power_cut_while_a_copy_is_restored_loses_nothing(void **state)
{
    (void)state;
    for (uint32_t death = 0; death < 3; death++) {
        corrupt(1, 2);
        fixture.model.writes_until_death = death;
        assert_true(log_open(&fixture, &found, &fault) < 0);
        disk_model_crash(&fixture.model, &fixture.prng, 1000000);
        log_expect(&fixture, &found, RECOVER_CLEAN);
        assert_null(found.snapshot_errors[0]);
        assert_int_equal(log_open(&fixture, &found, &fault), 0);
        expect_both_valid();
    }
}

/* ---- While the log is open ---- */

static void a_check_restores_a_bad_copy_from_the_other(void **state)
{
    (void)state;
    const struct wal_counters *counters = wal_counters(fixture.wal);
    for (uint32_t copy = 0; copy < SNAPSHOT_COPIES; copy++) {
        for (uint32_t kind = 0; kind < CORRUPTIONS; kind++) {
            corrupt(copy, kind);
            uint64_t restored = counters->states_mended;
            assert_true(wal_check_snapshot(fixture.wal));
            log_settle(&fixture);
            assert_int_equal(wal_failed(fixture.wal), 0);
            assert_int_equal(counters->states_mended, restored + 1);
            assert_int_equal(counters->states_bad, restored + 1);
            expect_both_valid();
        }
    }
}

static void a_check_writes_nothing_if_both_copies_are_valid_or_both_bad(void **state)
{
    (void)state;
    uint64_t writes = fixture.model.write_count;
    assert_true(wal_check_snapshot(fixture.wal));
    log_settle(&fixture);
    assert_int_equal(wal_counters(fixture.wal)->states_bad, 0);
    corrupt(0, 1);
    corrupt(1, 3);
    assert_true(wal_check_snapshot(fixture.wal));
    log_settle(&fixture);
    assert_int_equal(wal_counters(fixture.wal)->states_bad, 2);
    assert_int_equal(wal_counters(fixture.wal)->states_mended, 0);
    assert_int_equal(fixture.model.write_count, writes);
    assert_int_equal(wal_failed(fixture.wal), 0);
}

/* Otherwise a check could overwrite the snapshot of a later boundary in the same slot. */
static void a_check_and_a_new_start_wait_for_each_other(void **state)
{
    (void)state;
    struct log_start next = {.position = trimmed.position + 4 * PAGE_BYTES,
                             .last = {.term = 1, .index = 6},
                             .offset = 6};
    assert_int_equal(fixture.position, next.position);
    corrupt(0, 2);
    fixture.model.automatic = false;
    assert_true(wal_check_snapshot(fixture.wal));
    assert_false(wal_check_snapshot(fixture.wal));
    assert_false(wal_put_snapshot(fixture.wal, &next, "later", 5));
    wal_trim(fixture.wal, &next);
    log_poll(&fixture);
    /* The reads of copy 0's first page, and of copy 1's first page and the rest; the write of copy
     * 0. */
    for (uint32_t request = 0; request < 4; request++) {
        assert_int_equal(fixture.model.flight_count, 1);
        assert_int_equal(fixture.model.flights[0].op, request < 3 ? DISK_READ : DISK_WRITE);
        assert_true(fixture.model.flights[0].offset < fixture.geometry.ring_offset);
        assert_true(fixture.model.flights[0].offset >= LAYOUT_SNAPSHOTS_AT);
        disk_model_complete(&fixture.model, 0, &fixture.prng, 0);
        log_poll(&fixture);
    }
    assert_int_equal(wal_counters(fixture.wal)->states_mended, 1);
    assert_false(wal_check_snapshot(fixture.wal)); /* The start is being changed. */
    fixture.model.automatic = true;
    log_settle(&fixture);
    assert_int_equal(wal_start_durable(fixture.wal).position, next.position);
}

/* ---- Between nodes ---- */

static void a_read_returns_the_snapshot_if_one_copy_is_valid(void **state)
{
    (void)state;
    static struct wal_snapshot snapshot;
    for (uint32_t bad = 0; bad < 4; bad++) { /* A set of copies. */
        memset(&snapshot, 0, sizeof snapshot);
        for (uint32_t copy = 0; copy < SNAPSHOT_COPIES; copy++) {
            if ((bad >> copy & 1) != 0) {
                corrupt(copy, 1);
            }
        }
        assert_true(wal_read_snapshot(fixture.wal, &snapshot));
        log_settle(&fixture);
        assert_int_equal(snapshot.start.position, bad == 3 ? 0 : trimmed.position);
        assert_int_equal(snapshot.byte_count, bad == 3 ? 0 : PAGE_BYTES + 100);
        assert_memory_equal(snapshot.bytes, kept + PAGE_BYTES, snapshot.byte_count);
    }
}

/* Cut the power after this many writes of an installation. Returns whether the new log opens. */
static bool install_until_power_cut(const struct wal_snapshot *snapshot, uint32_t writes)
{
    fixture.model.automatic = false;
    wal_install(fixture.wal, snapshot);
    log_poll(&fixture);
    for (uint32_t i = 0; i < writes; i++) {
        assert_int_equal(fixture.model.flight_count, 1);
        disk_model_complete(&fixture.model, 0, &fixture.prng, 0);
        log_poll(&fixture);
    }
    disk_model_crash(&fixture.model, &fixture.prng, 300000);
    fixture.model.automatic = true;
    assert_int_equal(log_open(&fixture, &found, &fault), 0);
    log_expect(&fixture, &found, RECOVER_CLEAN);
    assert_false(recover_snapshot_is_bad(&found));
    bool is_new = found.start.position != trimmed.position;
    assert_int_equal(found.last.index, is_new ? snapshot->start.last.index : 6);
    assert_int_equal(found.end_position, is_new ? snapshot->start.position : pages(12));
    assert_int_equal(found.start_incomplete, is_new);
    return is_new;
}

/* The new start lies within the old log, or in any segment above it. So its snapshot gets every
 * slot, also that of the old start. */
static void a_power_cut_during_an_installation_leaves_the_old_log_or_the_new_one(void **state)
{
    static struct wal_snapshot snapshot = {.incomplete = true, .byte_count = 2 * PAGE_BYTES};
    for (uint64_t segment = 1; segment <= 2 + LOG_SEGMENTS + LAYOUT_SNAPSHOTS_EXTRA; segment++) {
        for (uint32_t seed = 0; seed < 20; seed++) {
            uint32_t writes = seed % 5;
            prng_init(&fixture.prng, seed);
            log_term(&fixture, 2);
            snapshot.start = (struct log_start){
                .position = pages(segment * LOG_SEGMENT_PAGES + 2), .last = {2, 5}, .offset = 5};
            bool is_new = install_until_power_cut(&snapshot, writes);
            assert_true(writes == 1 || is_new == (writes > 1));
            assert_int_equal(log_teardown(state), 0);
            assert_int_equal(fixture_open(state), 0);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LOG_TEST(an_opening_restores_a_bad_copy_from_the_other),
        LOG_TEST(an_opening_without_a_valid_copy_refuses_and_writes_nothing),
        LOG_TEST(a_power_cut_while_a_copy_is_restored_loses_nothing),
        LOG_TEST(a_check_restores_a_bad_copy_from_the_other),
        LOG_TEST(a_check_writes_nothing_if_both_copies_are_valid_or_both_bad),
        LOG_TEST(a_check_and_a_new_start_wait_for_each_other),
        LOG_TEST(a_read_returns_the_snapshot_if_one_copy_is_valid),
        LOG_TEST(a_power_cut_during_an_installation_leaves_the_old_log_or_the_new_one),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

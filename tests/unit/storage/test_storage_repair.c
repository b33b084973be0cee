/* test_storage_repair.c: repairs of single pages in a running log. */
#include "storage/recovery/scan.h"
#include "tests/support/storage/log_fixture.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static struct log_fixture fixture;
static struct recovery found;
static struct fault fault;

/* A log with twelve entries of two pages, all durable. */
static int fixture_open(void **state)
{
    log_open_disk(&fixture);
    *state = &fixture;
    int result = log_open(&fixture, &found, &fault);
    for (uint32_t i = 0; i < 12 && result == 0; i++) {
        log_append(&fixture, 1, 2);
    }
    return result;
}

static uint8_t *entry_at(const struct log_fixture *log, uint64_t index)
{
    return log->bytes + index % LOG_ENTRIES_MAX * ENTRY_BYTES_MAX;
}

/* For repairs that must fail an assertion. */
static void repair_begin(struct wal *wal, uint8_t *entry, uint32_t number)
{
    assert_false(wal_repair(wal, entry, number));
}

static void a_repaired_log_is_whole(void **state)
{
    struct log_fixture *log = *state;
    uint64_t position = entry_header_of(entry_at(log, 5))->position;
    uint8_t kept[PAGE_BYTES];
    memcpy(kept, log_page(log, position + PAGE_BYTES), PAGE_BYTES);
    memset(log_page(log, position), 0x5a, PAGE_BYTES);
    memset(log_page(log, position + PAGE_BYTES), 0, PAGE_BYTES);
    log_expect(log, &found, RECOVER_DAMAGED);
    for (uint32_t page = 0; page < 2; page++) {
        assert_true(wal_repair(log->wal, entry_at(log, 5), page));
        assert_true(wal_repairing(log->wal));
        assert_false(wal_repair(log->wal, entry_at(log, 5), page));
        log_settle(log);
        assert_false(wal_repairing(log->wal));
    }
    assert_memory_equal(log_page(log, position + PAGE_BYTES), kept, PAGE_BYTES);
    struct node_header node;
    memcpy(&node, log_page(log, position), sizeof node);
    assert_int_equal(node.epoch, wal_epoch(log->wal));
    assert_int_equal(node.durable_position, position);
    log_expect(log, &found, RECOVER_CLEAN);
    assert_int_equal(found.last.index, 12);
    assert_int_equal(wal_counters(log->wal)->repairs, 2);
}

static void reads_and_repairs_never_overlap(void **state)
{
    struct log_fixture *log = *state;
    static alignas(PAGE_BYTES) uint8_t bytes[4 * PAGE_BYTES];
    uint64_t position = entry_header_of(entry_at(log, 5))->position;
    uint32_t cookie = 0;
    log->model.automatic = false;
    assert_true(wal_read(log->wal, position - PAGE_BYTES, 2 * PAGE_BYTES, bytes, 1));
    assert_false(wal_repair(log->wal, entry_at(log, 5), 0));
    /* Another page can be repaired meanwhile. */
    assert_true(wal_repair(log->wal, entry_at(log, 5), 1));
    assert_false(wal_read(log->wal, position, 2 * PAGE_BYTES, bytes, 2));
    assert_true(wal_read(log->wal, position + 2 * PAGE_BYTES, PAGE_BYTES, bytes, 3));
    log->model.automatic = true;
    log_settle(log);
    assert_true(wal_read_done(log->wal, &cookie));
    assert_true(wal_read(log->wal, position, 2 * PAGE_BYTES, bytes, 2));
    log_settle(log);
    assert_true(wal_repair(log->wal, entry_at(log, 5), 0));
}

static void a_truncation_waits_for_a_repair_and_blocks_later_ones(void **state)
{
    struct log_fixture *log = *state;
    uint64_t epoch = wal_epoch(log->wal);
    uint64_t end = entry_header_of(entry_at(log, 11))->position;
    log->model.automatic = false;
    assert_true(wal_repair(log->wal, entry_at(log, 5), 0));
    wal_truncate(log->wal, (struct entry_id){.term = 1, .index = 10}, end);
    log_poll(log);
    assert_int_equal(log->model.flight_count, 1);
    disk_model_complete(&log->model, 0, &log->prng, 0);
    log_poll(log);
    assert_false(wal_repairing(log->wal));
    assert_false(wal_repair(log->wal, entry_at(log, 6), 0));
    log->model.automatic = true;
    log_settle(log);
    assert_int_equal(wal_epoch(log->wal), epoch + 1);
    assert_true(wal_repair(log->wal, entry_at(log, 6), 0));
    log_settle(log);
    assert_int_equal(log_recover(log, &found, &fault), 0);
    assert_int_equal(found.last.index, 10);
    assert_true(recover_is_whole(&found));
}

static void a_new_start_waits_for_a_repair_below_it(void **state)
{
    struct log_fixture *log = *state;
    struct log_start start = {.position = entry_header_of(entry_at(log, 9))->position,
                              .last = {.term = 1, .index = 8},
                              .offset = 8};
    assert_true(wal_put_snapshot(log->wal, &start, "", 0));
    log_settle(log);
    log->model.automatic = false;
    assert_true(wal_repair(log->wal, entry_at(log, 5), 1));
    wal_trim(log->wal, &start);
    log_poll(log);
    assert_int_equal(log->model.flight_count, 1);
    disk_model_complete(&log->model, 0, &log->prng, 0);
    log_poll(log);
    assert_int_equal(log->model.flight_count, 1); /* Of the superblock. */
    assert_false(wal_repair(log->wal, entry_at(log, 5), 0));
    log->model.automatic = true;
    log_settle(log);
    assert_int_equal(wal_start_durable(log->wal).position, start.position);
    expect_assert_failure(repair_begin(log->wal, entry_at(log, 5), 0));
    assert_true(wal_repair(log->wal, entry_at(log, 9), 0));
}

static void a_repair_of_an_entry_that_is_not_durable_asserts(void **state)
{
    struct log_fixture *log = *state;
    log->model.automatic = false;
    struct wal_write write = log_entry(log, 1, 1);
    assert_true(wal_write(log->wal, &write));
    log_poll(log);
    expect_assert_failure(repair_begin(log->wal, write.bytes, 0));
}

static void a_hanging_repair_is_the_oldest_write_and_a_failed_one_is_fatal(void **state)
{
    struct log_fixture *log = *state;
    log_settle(log);
    log->now_ns += 10 * WATERMARK_IDLE_NS;
    log_settle(log);
    assert_int_equal(wal_oldest_write_ns(log->wal), UINT64_MAX);
    log->model.automatic = false;
    assert_true(wal_repair(log->wal, entry_at(log, 3), 0));
    assert_false(wal_is_idle(log->wal));
    log_poll(log);
    assert_int_equal(wal_oldest_write_ns(log->wal), log->now_ns);
    disk_model_complete(&log->model, 0, &log->prng, 0);
    log_poll(log);
    assert_int_equal(wal_oldest_write_ns(log->wal), UINT64_MAX);
    log->model.automatic = true;
    log->model.writes_until_death = 0;
    assert_true(wal_repair(log->wal, entry_at(log, 3), 1));
    log_poll(log);
    log_poll(log);
    assert_int_equal(wal_failed(log->wal), -EIO);
    assert_false(wal_repair(log->wal, entry_at(log, 3), 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LOG_TEST(a_repaired_log_is_whole),
        LOG_TEST(reads_and_repairs_never_overlap),
        LOG_TEST(a_truncation_waits_for_a_repair_and_blocks_later_ones),
        LOG_TEST(a_new_start_waits_for_a_repair_below_it),
        LOG_TEST(a_repair_of_an_entry_that_is_not_durable_asserts),
        LOG_TEST(a_hanging_repair_is_the_oldest_write_and_a_failed_one_is_fatal),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

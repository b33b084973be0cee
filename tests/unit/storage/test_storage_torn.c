/* test_storage_torn.c: after a torn write recovery reads little of a large ring, and still finds
 * the damage that looks like one. A repair does not wait for a torn write. */
#include "storage/recovery/log_repair.h"
#include "tests/support/storage/log_fixture.h"

#include <string.h>

constexpr uint32_t DISK_BYTES = 40u << 20;
constexpr uint32_t ENTRY_PAGES = 2;
/* Above the end, by every recovery. */
constexpr uint32_t EXAMINED_PAGES = LOG_WINDOW_PAGES + ENTRY_PAGES_MAX;

static struct log_fixture fixture;
static struct recovery found;
static struct fault fault;
static struct log_repair repair;
static alignas(PAGE_BYTES) uint8_t buffer[RECOVER_BUFFER_BYTES];
static alignas(PAGE_BYTES) uint8_t checkpoint[CHECKPOINT_BYTES_MAX];

static void append(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        log_append(&fixture, 1, ENTRY_PAGES);
    }
}

static int fixture_open(void **state)
{
    log_open_disk_of(&fixture, DISK_BYTES);
    *state = &fixture;
    int result = log_open(&fixture, &found, &fault);
    append(3);
    return result;
}

static void write_checkpoint(void)
{
    const struct wal_checkpoint saved = {
        .last = fixture.last, .position = fixture.position - pages(ENTRY_PAGES), .byte_count = 1};
    wal_checkpoint_put(fixture.wal, 0, "x", 1);
    wal_checkpoint_write(fixture.wal, &saved);
    log_settle(&fixture);
}

static void tear(uint64_t position)
{
    memset(log_page(&fixture, position) + DISK_MODEL_SECTOR_BYTES, 'x', DISK_MODEL_SECTOR_BYTES);
}

/* The log never rests, so no watermark page names the lost entries. */
static void append_and_lose(uint32_t count, uint8_t byte)
{
    uint64_t begin = fixture.position;
    append(count);
    for (uint64_t at = begin; at < fixture.position; at += PAGE_BYTES) {
        memset(log_page(&fixture, at), byte, PAGE_BYTES);
    }
    tear(begin);
}

static void expect_damage(void)
{
    log_expect(&fixture, &found, RECOVER_DAMAGED);
    assert_int_equal(found.watermark_position, 0);
    assert_int_equal(found.true_last.index, fixture.last.index);
}

static void a_torn_write_costs_less_than_one_more_read_buffer(void **state)
{
    (void)state;
    fixture.model.read_bytes = 0;
    log_expect(&fixture, &found, RECOVER_CLEAN);
    uint64_t bytes_max = fixture.model.read_bytes + RECOVER_BUFFER_BYTES;
    assert_true(bytes_max < found.ring_bytes);
    for (uint32_t page = LOG_WINDOW_PAGES; page-- > 0;) {
        tear(fixture.position + pages(page));
        fixture.model.read_bytes = 0;
        log_expect(&fixture, &found, page == 0 ? RECOVER_SUSPECT : RECOVER_TORN);
        assert_in_range(fixture.model.read_bytes, 1, bytes_max);
    }
}

static void entries_behind_zeros_show_that_a_bad_page_is_damage(void **state)
{
    for (uint32_t count = EXAMINED_PAGES / ENTRY_PAGES; count < 500; count = 3 * count + 1) {
        append_and_lose(count, 0);
        append(count / 16 + 1);
        expect_damage();
        assert_int_equal(log_teardown(state), 0);
        assert_int_equal(fixture_open(state), 0);
    }
}

static void one_entry_behind_many_bad_pages_shows_damage(void **state)
{
    (void)state;
    append_and_lose(500, 0x55);
    append(1);
    expect_damage();
}

static void a_checkpoint_or_an_inspection_finds_an_entry_between_the_samples(void **state)
{
    (void)state;
    append_and_lose(500, 0);
    append(1);
    log_expect(&fixture, &found, RECOVER_SUSPECT);
    const struct recover_config inspection = {.buffer = buffer, .inspect = true};
    assert_int_equal(recover(&fixture.model.disk, &inspection, &found, &fault), 0);
    assert_int_equal(found.kind, RECOVER_DAMAGED);
    write_checkpoint();
    expect_damage();
}

static void one_entry_before_the_next_checkpoint_shows_damage(void **state)
{
    for (uint32_t count = 200; count < 204; count++) {
        write_checkpoint();
        append(200);
        write_checkpoint();
        append_and_lose(count, 0);
        append(1);
        expect_damage();
        assert_int_equal(log_teardown(state), 0);
        assert_int_equal(fixture_open(state), 0);
    }
}

static void one_entry_anywhere_shows_damage_in_a_long_log_without_checkpoints(void **state)
{
    (void)state;
    append(LOG_WINDOW_PAGES);
    append_and_lose(500, 0);
    append(1);
    expect_damage();
}

static void begin_repair(void)
{
    const struct log_repair_config config = {.disk = &fixture.model.disk,
                                             .cluster = LOG_CLUSTER,
                                             .buffer = buffer,
                                             .checkpoint_buffer = checkpoint};
    assert_int_equal(log_repair_begin(&repair, &config, &fault), 0);
}

static void restore(uint64_t index)
{
    assert_int_equal(repair.state, LOG_REPAIR_WANTS);
    assert_int_equal(repair.want.id.index, index);
    uint8_t *entry = fixture.bytes + index % LOG_ENTRIES_MAX * ENTRY_BYTES_MAX;
    assert_int_equal(log_repair_write(&repair, entry, &fault), 0);
}

static void the_repair_of_a_torn_entry_begins_at_the_checkpoint(void **state)
{
    (void)state;
    write_checkpoint();
    append(1);
    tear(0); /* A recovery from the start would end here. */
    tear(fixture.position - PAGE_BYTES);
    begin_repair();
    restore(fixture.last.index);
    assert_int_equal(repair.state, LOG_REPAIR_WHOLE);
    assert_int_equal(repair.found.end_position, fixture.position);
}

static uint64_t position_of(uint64_t index)
{
    return pages((index - 1) * ENTRY_PAGES);
}

/* Write a window of entries at once, so that none shows that another one was durable. */
static void append_window(uint32_t entry_pages)
{
    for (uint32_t i = 0; i < LOG_WINDOW_PAGES / entry_pages; i++) {
        struct wal_write write = log_entry(&fixture, 1, entry_pages);
        assert_true(wal_write(fixture.wal, &write));
    }
    log_settle(&fixture);
}

static void erase(uint64_t position)
{
    memset(log_page(&fixture, position), 0, PAGE_BYTES);
}

static void a_repair_does_not_request_an_interrupted_entry(void **state)
{
    for (uint64_t bad = 1; bad <= 5; bad++) {
        for (uint64_t absent = position_of(6); absent < position_of(8); absent += PAGE_BYTES) {
            append_window(ENTRY_PAGES);
            tear(position_of(bad));
            erase(absent);
            begin_repair();
            assert_int_equal(repair.found.kind, bad <= 3 ? RECOVER_DAMAGED : RECOVER_SUSPECT);
            restore(bad);
            assert_int_equal(repair.state, LOG_REPAIR_WHOLE);
            assert_int_equal(repair.found.last.index, absent / pages(ENTRY_PAGES));
            assert_int_equal(log_teardown(state), 0);
            assert_int_equal(fixture_open(state), 0);
        }
    }
}

/* A peer can end the wait for entry 4 only if its log reaches the threshold. */
static void an_interrupted_entry_leaves_the_threshold_when_durable_ones_are_back(void **state)
{
    (void)state;
    append_window(ENTRY_PAGES);
    tear(position_of(2));
    tear(position_of(4));
    erase(position_of(5));
    begin_repair();
    assert_int_equal(repair.found.vote_threshold.index, 7);
    restore(2);
    assert_int_equal(repair.found.vote_threshold.index, 4);
    restore(4);
    assert_int_equal(repair.state, LOG_REPAIR_WHOLE);
}

static void a_repair_of_many_holes_reads_the_log_again_only_twice(void **state)
{
    (void)state;
    append(400);
    uint64_t durable = fixture.last.index;
    append_window(ENTRY_PAGES);
    erase(position_of(durable + 4) + PAGE_BYTES);
    for (uint64_t index = durable - 20; index <= durable + 3; index++) {
        tear(position_of(index) + PAGE_BYTES);
    }
    begin_repair();
    for (uint64_t index = durable - 20; index <= durable + 3; index++) {
        bool recovers = index == durable || index == durable + 3;
        fixture.model.read_bytes = 0;
        restore(index);
        assert_in_range(fixture.model.read_bytes, 1, recovers ? DISK_BYTES : 5 * ENTRY_BYTES_MAX);
    }
    assert_int_equal(repair.state, LOG_REPAIR_WHOLE);
}

/* The second page of a truncated entry is valid, so it hides that entry 5 was never written. */
static void a_repair_does_not_request_an_interrupted_entry_below_a_bad_page(void **state)
{
    (void)state;
    uint8_t leftover[PAGE_BYTES];
    append(1);
    uint64_t hole = position_of(4) + PAGE_BYTES;
    memcpy(leftover, log_page(&fixture, hole), PAGE_BYTES);
    erase(position_of(4));
    assert_int_equal(log_open(&fixture, &found, &fault), 0);
    append_window(1);
    memcpy(log_page(&fixture, hole), leftover, PAGE_BYTES);
    memset(log_page(&fixture, hole + PAGE_BYTES), 'x', PAGE_BYTES);
    begin_repair();
    restore(6);
    assert_int_equal(repair.state, LOG_REPAIR_WHOLE);
    assert_int_equal(repair.found.last.index, 4);
}

/* The disk has lost the write that replaced entry 4. Peers may have trimmed entry 3. */
static void a_repair_does_not_request_the_intact_entry_below_a_lost_write(void **state)
{
    (void)state;
    uint8_t replaced[PAGE_BYTES];
    log_append(&fixture, 1, 1);
    memcpy(replaced, log_page(&fixture, position_of(4)), PAGE_BYTES);
    erase(position_of(4));
    assert_int_equal(log_open(&fixture, &found, &fault), 0);
    log_append(&fixture, 2, 1);
    assert_int_equal(log_open(&fixture, &found, &fault), 0);
    memcpy(log_page(&fixture, position_of(4)), replaced, PAGE_BYTES);
    begin_repair();
    assert_int_equal(repair.found.mismatch_index, 4);
    restore(4);
    assert_int_equal(repair.state, LOG_REPAIR_WHOLE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LOG_TEST(a_torn_write_costs_less_than_one_more_read_buffer),
        LOG_TEST(entries_behind_zeros_show_that_a_bad_page_is_damage),
        LOG_TEST(one_entry_behind_many_bad_pages_shows_damage),
        LOG_TEST(a_checkpoint_or_an_inspection_finds_an_entry_between_the_samples),
        LOG_TEST(one_entry_before_the_next_checkpoint_shows_damage),
        LOG_TEST(one_entry_anywhere_shows_damage_in_a_long_log_without_checkpoints),
        LOG_TEST(the_repair_of_a_torn_entry_begins_at_the_checkpoint),
        LOG_TEST(a_repair_does_not_request_an_interrupted_entry),
        LOG_TEST(an_interrupted_entry_leaves_the_threshold_when_durable_ones_are_back),
        LOG_TEST(a_repair_of_many_holes_reads_the_log_again_only_twice),
        LOG_TEST(a_repair_does_not_request_an_interrupted_entry_below_a_bad_page),
        LOG_TEST(a_repair_does_not_request_the_intact_entry_below_a_lost_write),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

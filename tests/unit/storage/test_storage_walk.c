/* test_storage_walk.c: a walk continues after any damage, names it, and agrees with recovery. */
#include "storage/layout/superblock.h"
#include "tests/support/storage/log_fixture.h"
#include "tests/support/storage/walk_check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr uint32_t ENTRIES = 6;
constexpr uint32_t ENTRY_PAGES = 2;
constexpr uint32_t ITEMS_MAX = 64;
constexpr uint32_t BODY_STRIDE = 7; /* One body byte in this many is flipped. */
constexpr uint32_t RANDOM_RUNS = 400;
constexpr uint32_t RANDOM_PAGES = 6;
constexpr uint32_t RANDOM_SEED = 7;
constexpr uint32_t FIXTURE_PAGES = ENTRIES * ENTRY_PAGES;

static struct log_fixture fixture;
static struct recovery found;
static struct fault fault;
static alignas(PAGE_BYTES) uint8_t buffer[RECOVER_BUFFER_BYTES];
static struct walk_item items[ITEMS_MAX];
static uint32_t item_count;

/* Six entries of two pages, at positions 0, 2, ... 10 pages. The last three have term 2. A
 * watermark page covers all of them. */
static int fixture_open(void **state)
{
    log_open_disk(&fixture);
    int result = log_open(&fixture, &found, &fault);
    for (uint32_t i = 0; i < ENTRIES; i++) {
        log_append(&fixture, i < ENTRIES / 2 ? 1 : 2, ENTRY_PAGES);
    }
    fixture.now_ns += WATERMARK_IDLE_NS;
    log_settle(&fixture);
    *state = &fixture;
    return result;
}

/* Recover like a tool, check a walk against the result, and keep its items. */
static void walk_all(struct log_fixture *log)
{
    const struct recover_config any = {.buffer = buffer, .inspect = true};
    log->model.automatic = true;
    assert_int_equal(recover(&log->model.disk, &any, &found, &fault), 0);
    const char *wrong = walk_check(&log->model.disk, &found, buffer);
    if (wrong != nullptr) {
        fail_msg("%s (%s: %s)", wrong, recover_kind_name(found.kind), found.what);
    }
    struct walk walk;
    walk_init(&walk, &log->model.disk, &found, buffer);
    item_count = 0;
    while (walk_next(&walk, &items[item_count])) {
        item_count++;
        assert_true(item_count < ITEMS_MAX);
    }
}

/* The item that covers a position. */
static const struct walk_item *item_at(uint64_t position)
{
    for (uint32_t i = 0; i < item_count; i++) {
        if (items[i].position <= position && position < items[i].position + items[i].bytes) {
            return &items[i];
        }
    }
    fail_msg("no item at %llu", (unsigned long long)position);
    return nullptr;
}

static void expect_item(uint64_t position, enum walk_status status, const char *why)
{
    const struct walk_item *item = item_at(position);
    assert_string_equal(walk_status_name(item->status), walk_status_name(status));
    if (why == nullptr) {
        assert_null(item->why);
    } else {
        assert_non_null(item->why);
        assert_non_null(strstr(item->why, why));
    }
}

/* All entries but `damaged` (from 1; 0: none) are whole and in their places. */
static void expect_others_sound(uint32_t damaged)
{
    uint32_t sound = 0;
    for (uint32_t i = 0; i < item_count; i++) {
        if (walk_is_sound(&items[i])) {
            sound++;
            assert_int_not_equal(items[i].header.index, damaged);
            assert_int_equal(items[i].position, pages((items[i].header.index - 1) * ENTRY_PAGES));
        }
    }
    assert_int_equal(sound, ENTRIES - (damaged > 0));
}

static void a_walk_shows_each_entry_of_a_whole_log(void **state)
{
    walk_all(*state);
    assert_int_equal(found.kind, RECOVER_CLEAN);
    assert_int_equal(item_count, ENTRIES + 1);
    for (uint32_t i = 0; i < ENTRIES; i++) {
        assert_int_equal(items[i].status, WALK_OK);
        assert_int_equal(items[i].header.index, i + 1);
        assert_int_equal(items[i].after.index, i);
        assert_true(items[i].proven);
    }
    expect_item(pages(FIXTURE_PAGES), WALK_ABSENT, "never written");
}

/* All bytes of headers and marks are flipped, and a sample of the body. */
static bool is_flipped(uint32_t number, uint32_t at)
{
    uint32_t head_bytes = number == 0 ? ENTRY_BODY_OFFSET : 0;
    return at < head_bytes || at >= PAGE_BYTES - PAGE_MARK_BYTES || at % BODY_STRIDE == 0;
}

static void a_flipped_byte_damages_only_its_entry(void **state)
{
    struct log_fixture *log = *state;
    for (uint32_t page = 0; page < FIXTURE_PAGES; page++) {
        for (uint32_t at = 0; at < PAGE_BYTES; at++) {
            if (!is_flipped(page % ENTRY_PAGES, at)) {
                continue;
            }
            log_page(log, pages(page))[at] ^= (uint8_t)(1u << at % 8);
            walk_all(log);
            log_page(log, pages(page))[at] ^= (uint8_t)(1u << at % 8);
            assert_int_equal(found.kind, RECOVER_DAMAGED);
            assert_int_equal(found.bad_pages, 1);
            const struct walk_item *item = item_at(pages(page));
            assert_true(item->damage);
            assert_int_equal(item->bad_pages, 1);
            assert_true(item->status == WALK_BAD || item->status == WALK_GARBAGE);
            if (item->status == WALK_BAD) {
                assert_int_equal(item->page, page % ENTRY_PAGES);
                assert_int_equal(item->header.index, page / ENTRY_PAGES + 1);
            }
            expect_others_sound(page / ENTRY_PAGES + 1);
        }
    }
    walk_all(log);
    assert_int_equal(found.kind, RECOVER_CLEAN);
}

static void a_walk_names_each_kind_of_damage_at_its_place(void **state)
{
    struct log_fixture *log = *state;
    log_page(log, pages(2))[100] ^= 1; /* Its entry header. */
    memset(log_page(log, pages(5)), 0, PAGE_BYTES);
    memcpy(log_page(log, pages(6)), log_page(log, pages(8)), PAGE_BYTES);
    disk_model_unreadable(&log->model, log->geometry.ring_offset + pages(11));
    walk_all(log);
    expect_item(pages(0), WALK_OK, nullptr);
    expect_item(pages(2), WALK_GARBAGE, "page mark");
    expect_item(pages(3), WALK_REST, "whose first page is missing");
    expect_item(pages(4), WALK_TORN, "never written");
    assert_int_equal(item_at(pages(4))->page, 1);
    expect_item(pages(6), WALK_GARBAGE, "misplaced");
    expect_item(pages(7), WALK_REST, "whose first page is missing");
    expect_item(pages(8), WALK_APART, "the entries before it are missing");
    expect_item(pages(10), WALK_BAD, "the disk cannot read it");
    assert_int_equal(item_at(pages(10))->page, 1);
    for (uint32_t i = 0; i < item_count; i++) {
        bool wrong = items[i].position >= pages(2) && items[i].position < pages(FIXTURE_PAGES) &&
                     items[i].position != pages(8);
        assert_int_equal(items[i].damage, wrong);
    }
}

static void a_walk_names_pages_of_other_stores_epochs_and_clusters(void **state)
{
    struct log_fixture *log = *state;
    uint8_t *page = log_page(log, pages(2));
    struct node_header node;
    memcpy(&node, page, sizeof node);
    node.store++;
    node_header_seal(page, &node);
    walk_all(log);
    expect_item(pages(2), WALK_GARBAGE, "another store");
    node.store--;
    node.epoch += 7;
    node_header_seal(page, &node);
    walk_all(log);
    expect_item(pages(2), WALK_GARBAGE, "an epoch that the superblock does not know");

    static alignas(PAGE_BYTES) uint8_t entry[ENTRY_BYTES_MAX];
    struct entry_header header;
    memcpy(&header, page + NODE_HEADER_BYTES, sizeof header);
    for (uint32_t i = 0; i < ENTRY_PAGES; i++) {
        memcpy(entry + pages(i), log_page(log, pages(2 + i)), PAGE_BYTES);
    }
    header.cluster++;
    entry_seal(entry, &header);
    memcpy(page, entry, PAGE_BYTES);
    node.epoch -= 7;
    node_header_seal(page, &node);
    walk_all(log);
    expect_item(pages(2), WALK_GARBAGE, "another cluster");
    expect_others_sound(2);
}

static void pages_of_an_earlier_generation_are_absent(void **state)
{
    struct log_fixture *log = *state;
    uint64_t generation = LOG_RING_BYTES / PAGE_BYTES;
    uint8_t *old = log_page(log, pages(3));
    uint8_t kept[PAGE_BYTES];
    memcpy(kept, old, sizeof kept);
    struct log_start start = {.position = pages(8), .last = {.term = 2, .index = 4}, .offset = 4};
    assert_true(wal_put_snapshot(log->wal, &start, "sessions", 8));
    wal_trim(log->wal, &start);
    log_settle(log);
    while (log->position < pages(generation + 6)) {
        log_append(log, 2, ENTRY_PAGES);
    }
    walk_all(log);
    assert_int_equal(found.kind, RECOVER_CLEAN);
    expect_item(pages(generation + 6), WALK_ABSENT, "earlier generation");
    memcpy(log_page(log, pages(generation + 3)), kept,
           sizeof kept); /* As if the new page had never been written. */
    walk_all(log);
    assert_int_equal(found.kind, RECOVER_DAMAGED);
    expect_item(pages(generation + 2), WALK_TORN, "earlier generation");
    expect_item(pages(generation + 4), WALK_OK, nullptr);
}

static void truncated_entries_are_stale_and_no_damage(void **state)
{
    struct log_fixture *log = *state;
    wal_truncate(log->wal, (struct entry_id){.term = 1, .index = 3}, pages(6));
    log_settle(log);
    walk_all(log);
    assert_int_equal(found.kind, RECOVER_CLEAN);
    for (uint32_t i = 3; i < ENTRIES; i++) {
        expect_item(pages(i * ENTRY_PAGES), WALK_STALE, "truncated");
        assert_false(items[i].damage);
        assert_int_equal(items[i].bytes, pages(ENTRY_PAGES));
    }
}

static void an_entry_whose_overwrite_was_lost_is_replaced(void **state)
{
    struct log_fixture *log = *state;
    uint8_t stale[ENTRY_PAGES][PAGE_BYTES];
    for (uint32_t i = 0; i < ENTRY_PAGES; i++) {
        memcpy(stale[i], log_page(log, pages(10 + i)), PAGE_BYTES);
    }
    wal_truncate(log->wal, (struct entry_id){.term = 2, .index = 5}, pages(10));
    log_settle(log);
    log->last = (struct entry_id){.term = 2, .index = 5};
    log->position = pages(10);
    log_append(log, 3, ENTRY_PAGES);
    assert_int_equal(log_open(log, &found, &fault), 0);
    for (uint32_t i = 0; i < ENTRY_PAGES; i++) {
        memcpy(log_page(log, pages(10 + i)), stale[i], PAGE_BYTES);
    }
    walk_all(log);
    assert_int_equal(found.kind, RECOVER_DAMAGED);
    expect_item(pages(10), WALK_REPLACED, "lost the write");
    assert_true(item_at(pages(10))->damage);
}

static void a_torn_end_is_no_damage(void **state)
{
    struct log_fixture *log = *state;
    struct wal_write writes[2] = {log_entry(log, 2, 2), log_entry(log, 2, 1)};
    for (uint32_t i = 0; i < 2; i++) {
        assert_true(wal_write(log->wal, &writes[i]));
    }
    log_settle(log);
    memset(log_page(log, pages(FIXTURE_PAGES + 1)), 0, PAGE_BYTES);
    walk_all(log);
    assert_int_equal(found.kind, RECOVER_TORN);
    expect_item(pages(FIXTURE_PAGES), WALK_TORN, "never written");
    expect_item(pages(FIXTURE_PAGES + 2), WALK_OK, nullptr);
    assert_false(item_at(pages(FIXTURE_PAGES + 2))->proven);
}

static void a_lost_superblock_slot_does_not_stop_a_walk(void **state)
{
    struct log_fixture *log = *state;
    for (uint32_t slot = 0; slot < SUPERBLOCK_SLOTS; slot++) {
        for (uint32_t copy = 0; copy < SUPERBLOCK_COPIES; copy++) {
            disk_model_page(&log->model, layout_superblock_at(slot, copy))[100] ^= 1;
        }
        assert_int_not_equal(log_recover(log, &found, &fault), 0); /* A node refuses such a log. */
        assert_int_equal(fault.code, FAULT_FAILED);
        walk_all(log);
        assert_int_equal(found.refused, FAULT_FAILED);
        assert_int_equal(found.kind, RECOVER_DAMAGED);
        assert_non_null(strstr(found.what, "neither copy of slot"));
        for (uint32_t copy = 0; copy < SUPERBLOCK_COPIES; copy++) {
            disk_model_page(&log->model, layout_superblock_at(slot, copy))[100] ^= 1;
        }
    }
}

static void a_walk_shows_what_a_truncated_file_still_has(void **state)
{
    struct log_fixture *log = *state;
    uint64_t bytes = log->model.disk.bytes;
    log->model.disk.bytes = log->geometry.ring_offset + pages(5);
    assert_int_not_equal(log_recover(log, &found, &fault), 0);
    assert_int_equal(fault.code, FAULT_ENVIRONMENT);
    walk_all(log);
    assert_int_equal(found.refused, FAULT_ENVIRONMENT);
    expect_item(pages(2), WALK_OK, nullptr);
    expect_item(pages(4), WALK_BAD, "the disk cannot read it");
    expect_item(pages(6), WALK_GARBAGE, "the disk cannot read it");
    log->model.disk.bytes = LAYOUT_WATERMARKS_AT; /* Only the superblock is left. */
    walk_all(log);
    assert_int_equal(found.entry_count, 0);
    log->model.disk.bytes = bytes;
}

/* Damage one page in one of four ways. */
static void page_damage(struct log_fixture *log, struct prng *prng)
{
    uint64_t ring_pages = LOG_RING_BYTES / PAGE_BYTES;
    uint8_t *page = log_page(log, pages(prng_below(prng, FIXTURE_PAGES + 2)));
    uint8_t *other = log_page(log, pages(prng_below(prng, ring_pages)));
    switch (prng_below(prng, 4)) {
    case 0:
        page[prng_below(prng, PAGE_BYTES)] ^= (uint8_t)(1u << prng_below(prng, 8));
        return;
    case 1:
        memset(page, 0, PAGE_BYTES);
        return;
    case 2:
        memcpy(page, other, PAGE_BYTES);
        return;
    default:
        memcpy(other, page, PAGE_BYTES);
        return;
    }
}

static void a_walk_agrees_with_recovery_on_random_damage(void **state)
{
    struct log_fixture *log = *state;
    uint8_t *kept = malloc(LOG_DISK_BYTES);
    assert_non_null(kept);
    memcpy(kept, log->model.image, LOG_DISK_BYTES);
    struct prng prng;
    prng_init(&prng, RANDOM_SEED);
    printf("seed %u\n", RANDOM_SEED);
    uint32_t damaged = 0;
    for (uint32_t i = 0; i < RANDOM_RUNS; i++) {
        memcpy(log->model.image, kept, LOG_DISK_BYTES);
        for (uint64_t count = 1 + prng_below(&prng, RANDOM_PAGES); count > 0; count--) {
            page_damage(log, &prng);
        }
        walk_all(log);
        damaged += !recover_is_whole(&found);
    }
    free(kept);
    assert_true(damaged > RANDOM_RUNS / 2);
    assert_true(damaged < RANDOM_RUNS);
}

static void inspection_reports_the_error_that_a_node_would_report(void **state)
{
    struct log_fixture *log = *state;
    const struct recover_config node = {.buffer = buffer};
    const struct recover_config any = {.buffer = buffer, .inspect = true};
    disk_model_page(&log->model, layout_superblock_at(0, 0))[30] ^= 4;
    disk_model_page(&log->model, layout_superblock_at(0, 1))[30] ^= 4;
    log->model.disk.bytes -= PAGE_BYTES; /* The file is too short as well. */
    log->model.automatic = true;
    assert_int_not_equal(recover(&log->model.disk, &node, &found, &fault), 0);
    struct fault inspected = {0};
    assert_int_equal(recover(&log->model.disk, &any, &found, &inspected), 0);
    assert_int_equal(found.refused, fault.code);
    assert_non_null(strstr(found.what, "superblock"));
    log->model.disk.bytes += PAGE_BYTES;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LOG_TEST(inspection_reports_the_error_that_a_node_would_report),
        LOG_TEST(a_walk_shows_each_entry_of_a_whole_log),
        LOG_TEST(a_flipped_byte_damages_only_its_entry),
        LOG_TEST(a_walk_names_each_kind_of_damage_at_its_place),
        LOG_TEST(a_walk_names_pages_of_other_stores_epochs_and_clusters),
        LOG_TEST(pages_of_an_earlier_generation_are_absent),
        LOG_TEST(truncated_entries_are_stale_and_no_damage),
        LOG_TEST(an_entry_whose_overwrite_was_lost_is_replaced),
        LOG_TEST(a_torn_end_is_no_damage),
        LOG_TEST(a_lost_superblock_slot_does_not_stop_a_walk),
        LOG_TEST(a_walk_shows_what_a_truncated_file_still_has),
        LOG_TEST(a_walk_agrees_with_recovery_on_random_damage),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_log.c: compares the log in memory with an array, under random appends, truncations and
 * trims. */
#include "engine/base/prng.h"
#include "engine/log/log.h"
#include "tests/support/cmocka.h"

#include <stdlib.h>
#include <string.h>

constexpr uint32_t RING_BYTES = LOG_MEMORY_MIN;
constexpr uint32_t DISK_RING_BYTES = 8u << 20;
constexpr uint32_t MODEL_MAX = 20000;

struct fixture {
    struct mem mem;
    struct log log;
    struct entry_header model[MODEL_MAX]; /* By index. */
    struct prng prng;
};

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    assert_non_null(f);
    int result = mem_open(&f->mem, log_memory_bytes(RING_BYTES));
    assert_int_equal(result, 0);
    log_init(&f->log, &f->mem, RING_BYTES);
    struct log_start start = {0};
    log_begin(&f->log, &start, (struct log_disk){.ring_bytes = DISK_RING_BYTES});
    prng_init(&f->prng, 1);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    mem_close(&f->mem);
    free(f);
    return 0;
}

static void append(struct fixture *f, uint32_t pages, uint32_t records, uint64_t term)
{
    struct log *log = &f->log;
    struct entry_header header = {
        .kind = ENTRY_CLIENT,
        .pages = (uint8_t)pages,
        .term = term,
        .index = log->last.index + 1,
        .previous_term = log->last.term,
        .position = log->end_position,
        .first_offset = log->next_offset,
        .record_count = records,
    };
    uint8_t *slot = log_reserve(log, log->end_position, pages * PAGE_BYTES, log->end_position);
    assert_non_null(slot);
    memset(slot, (int)(header.index & 0xff), pages * PAGE_BYTES);
    log_append(log, &header, true);
    assert_true(header.index < MODEL_MAX);
    f->model[header.index] = header;
}

static void slots_of_adjacent_entries_are_adjacent_except_at_the_ring_end(void **state)
{
    struct fixture *f = *state;
    uint32_t wrap_count = 0;
    for (uint32_t i = 0; i < 1000; i++) {
        const uint8_t *end = log_slot(&f->log, f->log.end_position);
        append(f, (uint32_t)prng_between(&f->prng, 1, ENTRY_PAGES_MAX), 1, 1);
        const struct log_entry *entry = log_entry(&f->log, f->log.last.index);
        assert_ptr_equal(end, log_slot(&f->log, entry->position));
        const uint8_t *behind = end + log_entry_bytes(entry);
        assert_true(behind <= f->log.ring + RING_BYTES + ENTRY_BYTES_MAX);
        wrap_count += behind != log_slot(&f->log, f->log.end_position);
    }
    assert_true(wrap_count > 10);
    assert_true(wrap_count < 100);
}

static void reserve_refuses_to_overwrite_entries_that_are_not_durable(void **state)
{
    struct fixture *f = *state;
    for (uint32_t i = 0; i < RING_BYTES / ENTRY_BYTES_MAX - 1; i++) {
        append(f, ENTRY_PAGES_MAX, 1, 1);
    }
    uint64_t end = f->log.end_position;
    assert_non_null(log_reserve(&f->log, end, ENTRY_BYTES_MAX, 0));
    assert_null(log_reserve(&f->log, end + PAGE_BYTES, ENTRY_BYTES_MAX, 0));
    assert_non_null(log_bytes(&f->log, 1));
    assert_non_null(log_reserve(&f->log, end + PAGE_BYTES, ENTRY_BYTES_MAX, ENTRY_BYTES_MAX));
    assert_null(log_bytes(&f->log, 1));
    assert_non_null(log_bytes(&f->log, 2));
}

static void bytes_in_memory_are_never_overwritten(void **state)
{
    struct fixture *f = *state;
    for (uint32_t i = 0; i < 5000; i++) {
        append(f, (uint32_t)prng_between(&f->prng, 1, ENTRY_PAGES_MAX), 1, 1);
        for (uint64_t index = f->log.last.index; index > 0; index--) {
            const uint8_t *bytes = log_bytes(&f->log, index);
            if (bytes == nullptr) {
                break;
            }
            uint32_t last = f->model[index].pages * PAGE_BYTES - 1;
            assert_int_equal(bytes[0], index & 0xff);
            assert_int_equal(bytes[last], index & 0xff);
        }
    }
}

static void check_index(struct fixture *f)
{
    struct log *log = &f->log;
    uint64_t first = log->start.last.index + 1;
    if (log->last.index < first) {
        return;
    }
    uint64_t index = prng_between(&f->prng, first, log->last.index);
    struct log_cursor cursor = log_find_index(log, index);
    assert_true(cursor.index <= index);
    assert_true(cursor.index >= first);
    assert_int_equal(cursor.position, f->model[cursor.index].position);
    assert_true(f->model[index].position - cursor.position <= 2 * log->stride_bytes);
    if (log->next_offset > log->start.offset) {
        uint64_t offset = prng_between(&f->prng, log->start.offset, log->next_offset - 1);
        cursor = log_find_offset(log, offset);
        assert_true(cursor.first_offset <= offset);
        assert_int_equal(cursor.position, f->model[cursor.index].position);
        uint64_t found_index = log_index_of_offset(log, offset);
        if (found_index != 0) {
            const struct entry_header *header = &f->model[found_index];
            assert_true(header->first_offset <= offset);
            assert_true(offset < header->first_offset + header->record_count);
        }
    }
}

static void index_finds_an_entry_at_or_before_the_wanted_one(void **state)
{
    struct fixture *f = *state;
    uint64_t term = 1;
    for (uint32_t i = 0; i < 15000; i++) {
        struct log *log = &f->log;
        uint64_t first = log->start.last.index + 1;
        uint64_t log_bytes_kept = log->end_position - log->start.position;
        if (prng_chance(&f->prng, 20000) && log->last.index > first + 40) {
            struct log_end end;
            uint64_t keep = log->last.index - prng_below(&f->prng, 30);
            assert_true(log_end_at(log, keep, &end));
            assert_int_equal(end.position,
                             f->model[keep].position + f->model[keep].pages * PAGE_BYTES);
            log_truncate(log, &end);
            term++;
        } else if (log_bytes_kept > DISK_RING_BYTES - (1u << 20)) {
            uint64_t to = first + (log->last.index - first) / 3;
            struct log_start start = {.position = f->model[to].position,
                                      .last = {.term = f->model[to].previous_term, .index = to - 1},
                                      .offset = f->model[to].first_offset};
            log_trim(log, &start);
        } else if (log->last.index + 1 < MODEL_MAX) {
            append(f, (uint32_t)prng_between(&f->prng, 1, ENTRY_PAGES_MAX),
                   (uint32_t)prng_below(&f->prng, 4), term);
        }
        check_index(f);
    }
}

static void offset_of_an_entry_without_records_belongs_to_the_next_one(void **state)
{
    struct fixture *f = *state;
    append(f, 1, 5, 1);
    append(f, 1, 0, 2);
    append(f, 1, 3, 2);
    assert_int_equal(log_index_of_offset(&f->log, 4), 1);
    assert_int_equal(log_index_of_offset(&f->log, 5), 3);
    assert_int_equal(log_index_of_offset(&f->log, 7), 3);
    assert_int_equal(log_index_of_offset(&f->log, 8), 0);
}

static void index_forgets_the_entries_that_a_snapshot_replaces(void **state)
{
    struct fixture *f = *state;
    for (uint32_t i = 0; i < 100; i++) {
        append(f, 1, 1, 1);
    }
    const struct log_start start = {.position = 20 * PAGE_BYTES, .last = {2, 5}, .offset = 5};
    log_begin(&f->log, &start, (struct log_disk){.ring_bytes = DISK_RING_BYTES});
    for (uint32_t i = 0; i < 30; i++) {
        append(f, 3, 1, 2);
    }
    for (uint64_t index = start.last.index + 1; index <= f->log.last.index; index++) {
        const struct log_cursor cursor = log_find_position(&f->log, f->model[index].position);
        assert_in_range(cursor.index, start.last.index + 1, index);
        assert_int_equal(cursor.position, f->model[cursor.index].position);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(index_forgets_the_entries_that_a_snapshot_replaces, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            slots_of_adjacent_entries_are_adjacent_except_at_the_ring_end, setup, teardown),
        cmocka_unit_test_setup_teardown(reserve_refuses_to_overwrite_entries_that_are_not_durable,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(bytes_in_memory_are_never_overwritten, setup, teardown),
        cmocka_unit_test_setup_teardown(index_finds_an_entry_at_or_before_the_wanted_one, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(offset_of_an_entry_without_records_belongs_to_the_next_one,
                                        setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

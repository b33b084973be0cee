/* test_repeat_search.c: the search for repeated records, against drawn logs whose true records the
 * test knows. */
#include "engine/base/min_max.h"
#include "engine/base/prng.h"
#include "engine/client/reader/repeat_search.h"
#include "tests/support/cmocka.h"

#include <stdio.h>
#include <string.h>

constexpr uint32_t RECORDS_MAX = 96;
constexpr uint32_t SESSION = 3;
constexpr uint32_t OTHER = 20000;
constexpr uint32_t NEVER = 1'000'000; /* Bytes that no record has. */
constexpr uint64_t NONE = UINT64_MAX;
constexpr uint32_t LOG_COUNT = 2000;

/* What the session has done with one number. */
struct use {
    uint64_t offset; /* NONE: its condition has failed. */
    bool has_condition;
    uint32_t value;
};

static struct {
    struct thole_item items[RECORDS_MAX];
    uint32_t values[RECORDS_MAX];
    struct use uses[1 + RECORDS_MAX]; /* By sequence number. */
    uint64_t end;
    uint64_t start;
    uint64_t recovered_end;
    uint64_t next_sequence;
    uint64_t remembered; /* The session knows the offsets from this number on. */
    bool is_unique;      /* No two records have the same bytes. */
} stored;

static struct prng prng;
static uint64_t seed;
static struct repeat_search search;
static struct repeat_index index_memory;
static struct log_excerpt excerpt;
static uint64_t needed_count;

static int print_seed(void **state)
{
    (void)state;
    printf("    the last seed was %llu\n", (unsigned long long)seed);
    return 0;
}

static void add_record(bool is_own, bool has_condition)
{
    const uint64_t offset = stored.end++;
    const bool is_recovered = offset < stored.recovered_end;
    stored.values[offset] = (uint32_t)(stored.is_unique ? offset : prng_below(&prng, 3));
    const uint64_t other_session = offset % 2 == 0 ? OTHER : 0; /* A writer needs no session. */
    stored.items[offset] = (struct thole_item){
        .offset = offset,
        .term = is_recovered ? RESTORE_TERM : RESTORE_TERM + 1,
        .session = is_recovered ? 0 : (is_own ? SESSION : other_session),
        .sequence = is_recovered ? 0 : stored.next_sequence,
        .data = &stored.values[offset],
        .bytes = sizeof stored.values[0],
    };
    if (is_own) {
        stored.uses[stored.next_sequence++] =
            (struct use){offset, has_condition, stored.values[offset]};
    }
}

static void draw_log(bool is_unique, bool is_trimmed)
{
    prng_init(&prng, seed);
    stored.end = 0;
    stored.next_sequence = 1;
    stored.is_unique = is_unique;
    const bool has_conditions = prng_below(&prng, 2) == 0;
    stored.recovered_end = prng_below(&prng, 3) == 0 ? 0 : prng_below(&prng, RECORDS_MAX);
    add_record(true, false);
    for (uint64_t count = prng_below(&prng, RECORDS_MAX); count > 0; count--) {
        const uint64_t kind = prng_between(&prng, has_conditions ? 0 : 2, 9);
        if (kind == 0) {
            stored.uses[stored.next_sequence++] = (struct use){NONE, true, NEVER};
        } else {
            add_record(kind < 6, kind == 1);
        }
    }
    stored.start = is_trimmed ? prng_below(&prng, stored.end + 1) : 0;
    stored.remembered = 1 + prng_below(&prng, stored.next_sequence);
}

/* Returns the first number to repeat. */
static uint64_t begin_search(void)
{
    if (search.indexed_count > 0) {
        memset(&index_memory, 0, sizeof index_memory);
    }
    search = (struct repeat_search){SESSION, &index_memory};
    excerpt = (struct log_excerpt){.end = UINT64_MAX};
    needed_count = 0;
    return 1 + prng_below(&prng, stored.next_sequence - 1);
}

/* The cluster itself answers a refused number that it remembers. */
static bool is_searched(uint64_t sequence)
{
    return sequence < stored.remembered || stored.uses[sequence].offset != NONE;
}

/* Search with excerpts of one to five records. */
static struct repeat_result find(uint64_t sequence, uint32_t value)
{
    const struct use *use = &stored.uses[sequence];
    const struct writer_repeat repeat = {
        .record = {(const uint8_t *)&value, sizeof value},
        .sequence = sequence,
        .offset = sequence >= stored.remembered ? use->offset : NONE,
        .has_condition = use->has_condition,
    };
    struct repeat_result result;
    while ((result = repeat_search_step(&search, &repeat, &excerpt)).finding ==
           REPEAT_NEEDS_RECORD) {
        assert_true(++needed_count <= 8 * RECORDS_MAX);
        excerpt = (struct log_excerpt){.start = stored.start, .end = stored.end};
        if (result.offset >= stored.start && result.offset < stored.end) {
            excerpt.items = &stored.items[result.offset];
            excerpt.count = (uint32_t)min_u64(1 + prng_below(&prng, 5), stored.end - result.offset);
        }
    }
    return result;
}

static void true_repeat_is_found_and_never_differs(void **state)
{
    (void)state;
    for (seed = 1; seed <= LOG_COUNT; seed++) {
        draw_log(seed % 2 == 0, seed % 3 == 0);
        for (uint64_t sequence = begin_search(); sequence < stored.next_sequence; sequence++) {
            const struct use *use = &stored.uses[sequence];
            if (!is_searched(sequence)) {
                continue;
            }
            const struct repeat_result result = find(sequence, use->value);
            const bool is_stored = use->offset != NONE && use->offset >= stored.start;
            const bool is_exact =
                use->offset >= stored.recovered_end || sequence >= stored.remembered;
            assert_int_not_equal(result.finding, REPEAT_DIFFERENT);
            if (!is_exact && use->has_condition) {
                assert_int_equal(result.finding, REPEAT_UNCOMPARED);
            } else if (is_stored && (stored.start == 0 || is_exact || stored.is_unique)) {
                assert_int_equal(result.finding, REPEAT_EQUAL);
            }
            if (result.finding == REPEAT_EQUAL) {
                assert_int_equal(stored.values[result.offset], use->value);
            }
            if (result.finding == REPEAT_EQUAL && (stored.is_unique || is_exact)) {
                assert_int_equal(result.offset, use->offset);
            }
        }
    }
}

static void changed_repeat_differs_unless_it_may_be_trimmed(void **state)
{
    (void)state;
    for (seed = 1; seed <= LOG_COUNT; seed++) {
        draw_log(seed % 2 == 0, seed % 3 == 0);
        uint64_t sequence = begin_search();
        const uint64_t last = sequence + prng_below(&prng, stored.next_sequence - sequence);
        uint32_t found_count = 0;
        for (; sequence < last; sequence++) {
            if (is_searched(sequence)) {
                found_count += find(sequence, stored.uses[sequence].value).finding == REPEAT_EQUAL;
            }
        }
        const struct use *use = &stored.uses[last];
        if (!is_searched(last)) {
            continue;
        }
        const struct repeat_result result = find(last, NEVER);
        const bool is_stored = use->offset != NONE && use->offset >= stored.start;
        const bool is_recovered = use->offset < stored.recovered_end;
        assert_int_not_equal(result.finding, REPEAT_EQUAL);
        if (is_stored && (!is_recovered || last >= stored.remembered)) {
            assert_int_equal(result.finding, REPEAT_DIFFERENT);
            assert_int_equal(result.offset, use->offset);
            assert_int_equal(result.is_recovered, is_recovered);
        } else if (is_stored && !use->has_condition &&
                   (stored.start == 0 || (stored.is_unique && found_count >= 8))) {
            assert_int_equal(result.finding, REPEAT_DIFFERENT);
            assert_true(result.is_recovered);
        }
    }
}

/* A log without trims has the records "0" and "1" as recovered ones, and no record of the session.
 */
static void begin_two_records(void)
{
    stored.end = stored.start = 0;
    stored.next_sequence = 1;
    stored.is_unique = true;
    stored.recovered_end = 2;
    add_record(true, true);
    add_record(true, true);
    excerpt = (struct log_excerpt){stored.items, 2, 0, 2};
}

static void session_that_was_opened_after_the_recovery_has_no_recovered_records(void **state)
{
    (void)state;
    const uint32_t value = 0;
    const struct writer_repeat repeat = {{(const uint8_t *)&value, sizeof value}, 1, NONE};
    begin_two_records();
    search = (struct repeat_search){.session = SESSION_RECOVERED_MAX};
    assert_int_equal(repeat_search_step(&search, &repeat, &excerpt).finding, REPEAT_EQUAL);
    search = (struct repeat_search){.session = SESSION_RECOVERED_MAX + 8};
    const struct repeat_result result = repeat_search_step(&search, &repeat, &excerpt);
    assert_int_equal(result.finding, REPEAT_DIFFERENT);
    assert_false(result.is_recovered);
}

static enum repeat_finding find_restored(uint32_t value, uint64_t start, uint64_t end)
{
    const struct writer_repeat first = {{(const uint8_t *)&value, sizeof value}, 1, NONE};
    search = (struct repeat_search){.session = SESSION};
    excerpt = (struct log_excerpt){&stored.items[start], (uint32_t)(2 - start), start, 2};
    return repeat_search_restored(&search, &first, &excerpt, end).finding;
}

static void first_record_is_new_only_if_the_restored_records_show_that(void **state)
{
    (void)state;
    begin_two_records();
    assert_int_equal(find_restored(1, 0, 2), REPEAT_EQUAL);
    assert_int_equal(find_restored(NEVER, 0, 2), REPEAT_DIFFERENT);
    assert_int_equal(find_restored(1, 0, 1), REPEAT_DIFFERENT); /* It has followed the restore. */
    assert_int_equal(find_restored(NEVER, 1, 2), REPEAT_UNCOMPARED);
    assert_int_equal(find_restored(0, 1, 1), REPEAT_UNCOMPARED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(true_repeat_is_found_and_never_differs, print_seed),
        cmocka_unit_test_teardown(changed_repeat_differs_unless_it_may_be_trimmed, print_seed),
        cmocka_unit_test(first_record_is_new_only_if_the_restored_records_show_that),
        cmocka_unit_test(session_that_was_opened_after_the_recovery_has_no_recovered_records),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

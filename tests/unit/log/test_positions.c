/* test_positions.c: the table of the positions of readers, and its bytes. */
#include "engine/log/positions.h"

#include "tests/support/cmocka.h"

static struct positions table;

static bool set(const char *name, uint64_t offset)
{
    struct reader_position reader = {.offset = offset};
    assert_true(reader_set_name(&reader, name));
    return positions_set(&table, &reader);
}

static bool decode(const struct reader_position *readers, uint32_t count)
{
    return positions_decode((const uint8_t *)readers, count, &table);
}

static void table_is_sorted_and_has_each_name_once(void **state)
{
    (void)state;
    static const struct reader_position expected[] = {{4, "a"}, {3, "ab"}, {1, "b"}};
    static const struct reader_position unknown = {0, "aa"};
    table.count = 0;
    assert_true(set("b", 1) && set("a", 2) && set("ab", 3) && set("a", 4));
    assert_int_equal(positions_bytes(&table), sizeof expected);
    assert_memory_equal(table.readers, expected, sizeof expected);
    assert_null(positions_find(&table, &unknown));
    assert_int_equal(positions_slot(&table, &unknown), 1);
    positions_remove(&table, &unknown);
    assert_int_equal(table.count, 3);
    positions_remove(&table, &expected[0]);
    assert_int_equal(table.count, 2);
    assert_memory_equal(table.readers, expected + 1, 2 * sizeof expected[0]);
    assert_int_equal(positions_find(&table, &expected[2])->offset, 1);
}

static void full_table_refuses_only_new_names(void **state)
{
    (void)state;
    table.count = 0;
    for (uint32_t i = READERS_MAX; i > 0; i--) {
        assert_true(set((const char[]){(char)i, '\0'}, i));
    }
    assert_false(set("new", 1));
    assert_true(set("0", 1000));
    const struct positions full = table;
    assert_true(decode(full.readers, POSITIONS_BYTES_MAX));
    assert_int_equal(table.count, READERS_MAX);
    assert_int_equal(table.readers['0' - 1].offset, 1000);
}

static void name_has_1_to_40_bytes(void **state)
{
    (void)state;
    struct reader_position reader = {0};
    const char *too_long = "0123456789012345678901234567890123456789x";
    assert_false(reader_set_name(&reader, ""));
    assert_false(reader_set_name(&reader, too_long));
    assert_true(reader_set_name(&reader, too_long + 1));
    assert_int_equal(reader_name_bytes(&reader), 40);
    assert_true(decode(&reader, sizeof reader));
}

/* Version 0.9.0 removes a position without its mark. */
static void hold_mark_without_its_position_is_dropped(void **state)
{
    (void)state;
    table.count = 0;
    assert_true(set("a", 1) && set("hold:a", HOLD_MARK_OFFSET) && set("hold:b", HOLD_MARK_OFFSET));
    assert_true(set("c", 1) && set("hold:c", 5) && set("hold:d", 5)); /* Ordinary readers. */
    positions_drop_orphans(&table);
    assert_int_equal(table.count, 5);
    assert_null(positions_find(&table, &(struct reader_position){0, "hold:b"}));
    assert_true(readers_is_marked(table.readers, table.count, &table.readers[0]));
    assert_false(readers_is_marked(table.readers, table.count, &table.readers[1]));
}

static void bytes_that_no_leader_creates_are_refused(void **state)
{
    (void)state;
    static const struct reader_position good[READERS_MAX + 1] = {{1, "a"},
                                                                 {CLIENT_OFFSET_MAX, "b"}};
    static const struct reader_position bad[][2] = {
        {{1, "b"}, {1, "a"}},
        {{1, "a"}, {2, "a"}},
        {{1, ""}, {1, "a"}},
        {{1, "a"}, {1, "b\0c"}},
        {{1, "a"}, {CLIENT_OFFSET_MAX + 1, "b"}},
    };
    assert_true(decode(good, 0));
    assert_true(decode(good, sizeof bad[0]));
    assert_false(decode(good, sizeof bad[0] - 1));
    assert_false(decode(good, sizeof good));
    for (uint32_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_false(decode(bad[i], sizeof bad[i]));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(table_is_sorted_and_has_each_name_once),
        cmocka_unit_test(full_table_refuses_only_new_names),
        cmocka_unit_test(name_has_1_to_40_bytes),
        cmocka_unit_test(hold_mark_without_its_position_is_dropped),
        cmocka_unit_test(bytes_that_no_leader_creates_are_refused),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

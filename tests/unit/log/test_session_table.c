/* test_session_table.c: sessions are found by id, name and owner after any additions and
 * removals. */
#include "engine/log/session_table.h"

#include "engine/base/prng.h"
#include "tests/support/cmocka.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr uint32_t SEED = 20261222;
constexpr uint32_t IDS = 50000;
constexpr uint32_t STEPS = 300'000;

static int setup(void **state)
{
    *state = calloc(1, sizeof(struct session_table));
    return *state == nullptr ? -1 : 0;
}

static int teardown(void **state)
{
    free(*state);
    return 0;
}

/* Every third session has no name. */
static uint32_t name_of(uint64_t id, uint8_t name[SESSION_NAME_MAX])
{
    memset(name, 0, SESSION_NAME_MAX);
    return id % 3 == 0 ? 0 : (uint32_t)snprintf((char *)name, SESSION_NAME_MAX, "name %lu", id);
}

static struct session *find_by_name(struct session_table *table, uint64_t id)
{
    uint8_t name[SESSION_NAME_MAX];
    uint32_t name_bytes = name_of(id, name);
    return session_table_named(table, name, name_bytes, id);
}

static void add(struct session_table *table, uint64_t id)
{
    uint8_t name[SESSION_NAME_MAX];
    uint32_t name_bytes = name_of(id, name);
    struct session *session = session_table_add(table, id, name, name_bytes);
    session_table_set_owner(table, session, id);
    session_table_restore_from(table, session, 7 * id);
}

/* The summaries say what a search of all slots finds. */
static void check_summaries(const struct session_table *table, uint64_t index)
{
    uint64_t lowest = UINT64_MAX;
    uint32_t next = session_table_next_restored_by(table, 0, index);
    for (uint32_t i = 0; i < session_table_count(table); i++) {
        uint32_t slot = session_table_slot(table, i);
        lowest = table->restore_index[slot] < lowest ? table->restore_index[slot] : lowest;
        assert_true(slot >= SESSIONS_MAX || table->named_ids[slot] == table->slots[slot].id);
        if (table->restore_index[slot] <= index) {
            assert_int_equal(next, slot);
            next = session_table_next_restored_by(table, slot + 1, index);
        }
    }
    assert_int_equal(next, SESSION_SLOTS);
    assert_int_equal(session_table_restore_index(table), lowest);
}

static void sessions_are_found_while_others_are_added_and_removed(void **state)
{
    struct session_table *table = *state;
    static bool is_present[IDS];
    struct prng prng;
    uint32_t count = 0;
    uint32_t full_count = 0;
    prng_init(&prng, SEED);
    for (uint32_t step = 0; step < STEPS; step++) {
        uint64_t id = 1 + prng_below(&prng, IDS - 1);
        struct session *session = session_table_find(table, id);
        assert_int_equal(session != nullptr, is_present[id]);
        assert_ptr_equal(find_by_name(table, id), session);
        if (session != nullptr) {
            assert_int_equal(session->id, id);
            assert_int_equal(table->restore_index[session - table->slots], 7 * id);
            session_table_remove(table, session);
        } else if (session_table_has_room(table, id % 3 != 0)) {
            add(table, id);
        } else {
            full_count++;
            continue;
        }
        is_present[id] = !is_present[id];
        count += is_present[id] ? 1 : -1u;
        assert_int_equal(session_table_count(table), count);
        if (step < 500 || step % 2000 == 0) {
            check_summaries(table, id / 8);
        }
    }
    assert_true(full_count > 0);
    assert_true(table->named > SESSIONS_MAX / 2);
}

static void order_of_use_survives_removals(void **state)
{
    struct session_table *table = *state;
    static const uint64_t expected[] = {15, 6, 18, 9};
    for (uint64_t id = 3; id <= 18; id += 3) {
        add(table, id);
    }
    session_table_use_last(table, session_table_use_place(table, session_table_find(table, 9)));
    session_table_use_first(table, session_table_use_place(table, session_table_find(table, 15)));
    session_table_remove(table, session_table_find(table, 12)); /* Its neighbour takes its slot. */
    session_table_remove(table, session_table_find(table, 3));
    uint16_t place = 0;
    for (size_t i = 0; i < sizeof expected / sizeof expected[0]; i++) {
        uint16_t later = table->uses[place].later;
        assert_int_equal(table->uses[later].earlier, place);
        assert_int_equal(table->slots[SESSIONS_MAX + later - 1].id, expected[i]);
        place = later;
    }
    assert_int_equal(table->uses[place].later, 0);
    assert_int_equal(table->uses[0].earlier, place);
}

static void copy_finds_the_same_sessions(void **state)
{
    struct session_table *table = *state;
    struct session_table *copy = calloc(1, sizeof *copy);
    assert_non_null(copy);
    for (uint64_t id = 1; id <= 300; id++) {
        add(table, id);
        add(copy, 1000 + id); /* The copy replaces these. */
    }
    session_table_remove(table, session_table_find(table, 5));
    session_table_copy(copy, table);
    for (uint64_t id = 1; id <= 300; id++) {
        const struct session *session = session_table_find(copy, id);
        assert_int_equal(session != nullptr, id != 5);
        assert_ptr_equal(find_by_name(copy, id), session);
        assert_null(session_table_find(copy, 1000 + id));
    }
    session_table_clear(copy);
    assert_int_equal(session_table_count(copy), 0);
    assert_null(session_table_find(copy, 1));
    free(copy);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(sessions_are_found_while_others_are_added_and_removed,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(order_of_use_survives_removals, setup, teardown),
        cmocka_unit_test_setup_teardown(copy_finds_the_same_sessions, setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_session_table.c: sessions are found by id, name and owner after any additions and
 * removals. */
#include "engine/log/session_table.h"

#include "engine/base/prng.h"
#include "tests/support/cmocka.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SEED  20261222u
#define IDS   50000u
#define STEPS 300000u

static int setup(void **state)
{
    *state = calloc(1, sizeof(struct session_table));
    return *state == NULL ? -1 : 0;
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
        assert_int_equal(session != NULL, is_present[id]);
        assert_ptr_equal(find_by_name(table, id), session);
        if (session != NULL) {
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
    }
    assert_true(full_count > 0);
    assert_true(table->named > SESSIONS_MAX / 2);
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
        assert_int_equal(session != NULL, id != 5);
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
        cmocka_unit_test_setup_teardown(copy_finds_the_same_sessions, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

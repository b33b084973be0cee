/* test_session_restate.c: from LEVEL_SESSIONS on the log contains the sessions. None is evicted,
 * and a log that begins later has all of them after they were restated. */
#include "engine/base/level.h"
#include "engine/log/session_restate.h"
#include "tests/support/cmocka.h"
#include "tests/support/requests/session_log.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int setup(void **state)
{
    int result = session_log_setup(state);
    struct session_log *log = *state;
    sessions_evict_until(&log->sessions, 0);
    return result;
}

static uint64_t register_number(struct session_log *log, uint32_t number)
{
    char name[16];
    (void)snprintf(name, sizeof name, "s%u", number);
    uint64_t id = append_registration(log, name, 100 + number);
    sessions_commit(&log->sessions, log->builder.index);
    return id;
}

static void append_end(struct session_log *log, uint64_t id)
{
    entry_begin(&log->builder);
    struct record_header record = {.kind = RECORD_ENDED, .session = id};
    put_record(&log->builder, &record, "");
    entry_end(log);
}

/* Append an entry that restates sessions which the entries after `index` cannot restore. Returns
 * how many. */
static uint32_t append_restated(struct session_log *log, uint64_t index)
{
    struct session_records records;
    sessions_restate(&log->sessions, index, &records);
    entry_begin(&log->builder);
    entry_body_write(log->builder.entry, 0, records.body, records.bytes);
    log->builder.header.body_bytes = records.bytes;
    log->builder.header.session_record_count = (uint16_t)records.count;
    entry_end(log);
    return records.count;
}

static uint32_t commit_restated(struct session_log *log, uint64_t index)
{
    uint32_t count = append_restated(log, index);
    sessions_commit(&log->sessions, log->builder.index);
    return count;
}

static void table_holds_ten_thousand_names(void **state)
{
    struct session_log *log = *state;
    uint64_t first = register_number(log, 0);
    append_records(log, first, 1, 5);
    for (uint32_t i = 1; i < SESSIONS_MAX; i++) {
        assert_true(sessions_accept_name(&log->sessions, 1ull << 30));
        (void)register_number(log, i);
    }
    assert_false(sessions_accept_name(&log->sessions, 1ull << 30));
    assert_int_equal(decide(log, first, 1, 5).verdict, SESSION_OLD);
    append_end(log, first);
    assert_true(sessions_accept_name(&log->sessions, 1ull << 30));
    assert_int_equal(decide(log, first, 1, 5).verdict, SESSION_UNKNOWN);
    assert_null(sessions_named(&log->sessions, (const uint8_t *)"s0", 2, 0));
    assert_int_equal(log->sessions.invalid_notes, 0);
}

static void small_log_holds_fewer_names(void **state)
{
    struct session_log *log = *state;
    uint64_t smallest = SEGMENT_BYTES_MIN * SEGMENTS_MIN;
    uint32_t max = sessions_names_max(&log->sessions, smallest);
    assert_true(max >= SESSIONS_FIRST_MAX);
    assert_true(max < SESSIONS_MAX);
    assert_int_equal(sessions_names_max(&log->sessions, 0), 0);
    for (uint32_t i = 0; i < max; i++) {
        assert_true(sessions_accept_name(&log->sessions, smallest));
        (void)register_number(log, i);
    }
    assert_false(sessions_accept_name(&log->sessions, smallest));
    assert_true(sessions_reserve_bytes(&log->sessions) <= smallest / 4);
    for (uint32_t i = 0; i < SESSIONS_UNNAMED_MIN; i++) {
        (void)append_registration(log, "", 1 + i);
        sessions_commit(&log->sessions, log->builder.index);
    }
    assert_true(sessions_fit(&log->sessions, smallest, SEGMENT_BYTES_MIN));
    assert_false(sessions_fit(&log->sessions, smallest - SEGMENT_BYTES_MIN, SEGMENT_BYTES_MIN));
}

static void only_a_record_ends_an_unnamed_session(void **state)
{
    struct session_log *log = *state;
    uint64_t first = append_registration(log, "", 1);
    uint64_t second = append_registration(log, "", 2);
    for (uint32_t i = 2; i < SESSIONS_UNNAMED_MAX; i++) {
        (void)append_registration(log, "", 1 + i);
        sessions_commit(&log->sessions, log->builder.index);
    }
    (void)append_registration(log, "", 100000); /* No correct leader does that at this level. */
    assert_int_equal(log->sessions.invalid_notes, 1);
    assert_int_equal(decide(log, first, 1, 1).verdict, SESSION_NEW);
    append_end(log, second);
    uint64_t last = append_registration(log, "", 100000);
    assert_int_equal(log->sessions.invalid_notes, 1);
    assert_int_equal(sessions_named(&log->sessions, (const uint8_t *)"", 0, 100000)->id, last);
    assert_null(sessions_named(&log->sessions, (const uint8_t *)"", 0, 2));
}

static void unnamed_sessions_get_only_the_room_that_no_name_can_use(void **state)
{
    struct session_log *log = *state;
    struct session_table *table = log->sessions.tail;
    for (uint64_t ring = 1u << 20; ring <= 32u << 20; ring += SEGMENT_BYTES_MIN) {
        uint64_t share = ring / 4 / (5 * PAGE_BYTES) * SESSIONS_RESTATED_MAX;
        table->named = sessions_names_max(&log->sessions, ring);
        table->unnamed = sessions_unnamed_max(ring);
        assert_int_equal(table->named, share < 10256 ? share - 256 : 10000);
        assert_int_equal(session_table_count(table), share < 18192 ? share : 18192);
        assert_true(sessions_fit(&log->sessions, ring, ring / SEGMENTS_MIN));
    }
}

static void assert_same_session(struct session_log *a, struct session_log *b, uint64_t id)
{
    uint8_t bytes[2][SESSION_BYTES_MAX];
    const struct session *session = sessions_find(&a->sessions, id);
    const struct session *other = sessions_find(&b->sessions, id);
    assert_non_null(session);
    assert_non_null(other);
    uint32_t count = session_encode(session, bytes[0]);
    assert_int_equal(session_encode(other, bytes[1]), count);
    assert_memory_equal(bytes[0], bytes[1], count);
}

/* A replica with a later log start reads the same entries, and lacks sessions at first. */
static void replica_with_a_later_log_start_has_all_sessions_after_they_are_restated(void **state)
{
    struct session_log *log = *state;
    void *other_state = nullptr;
    assert_int_equal(setup(&other_state), 0);
    struct session_log *late = other_state;
    uint64_t ids[200];
    for (uint32_t i = 0; i < 200; i++) {
        ids[i] = register_number(log, i);
        for (uint32_t k = 0; k < i % 20; k++) { /* Some have more runs than a session remembers. */
            append_records(log, ids[i], 1 + 2 * k, 2);
            entry_begin(&log->builder);
            put_append(&log->builder, 0, 1);
            entry_end(log);
            sessions_commit(&log->sessions, log->builder.index);
        }
    }
    uint64_t begin_index = log->builder.index;
    late->builder = log->builder;
    sessions_begin_restated(&late->sessions, log->builder.position);
    assert_true(sessions_restore_index(&log->sessions) <= begin_index);
    uint32_t entries = 0;
    while (sessions_restore_index(&log->sessions) <= begin_index) {
        /* Clients continue between two of these entries. */
        append_records(log, ids[100], 1 + entries, 1);
        sessions_append(&late->sessions, log->builder.entry, nullptr);
        append_end(log, ids[101 + entries]);
        sessions_append(&late->sessions, log->builder.entry, nullptr);
        assert_true(commit_restated(log, begin_index) <= SESSIONS_RESTATED_MAX);
        sessions_append(&late->sessions, log->builder.entry, nullptr);
        sessions_commit(&late->sessions, log->builder.index);
        entries++;
    }
    assert_int_equal(entries, 6); /* Each has two pages. */
    for (uint32_t i = 0; i < 200; i++) {
        if (i <= 100 || i > 106) {
            assert_same_session(log, late, ids[i]);
        }
    }
    assert_int_equal(session_table_count(log->sessions.tail), 194);
    assert_int_equal(session_table_count(late->sessions.tail), 194);
    assert_int_equal(log->sessions.invalid_notes, 0);
    assert_int_equal(late->sessions.invalid_notes, 0);
    session_log_teardown(&other_state);
}

static void higher_level_ends_evictions_until_it_is_truncated(void **state)
{
    struct session_log *log = *state;
    sessions_evict_until(&log->sessions, SESSIONS_ALWAYS_EVICT);
    uint64_t first = register_number(log, 0);
    uint64_t second = register_number(log, 1);
    for (uint32_t i = 2; i < SESSIONS_FIRST_MAX; i++) {
        (void)register_number(log, i);
    }
    uint64_t index = log->builder.index;
    sessions_evict_until(&log->sessions, index);
    (void)append_registration(log, "one more", 1);
    assert_int_equal(decide(log, first, 1, 1).verdict, SESSION_NEW);
    sessions_evict_until(&log->sessions, SESSIONS_ALWAYS_EVICT);
    sessions_truncate(&log->sessions, index);
    log->builder.index = index;
    (void)append_registration(log, "one more", 1);
    assert_int_equal(decide(log, first, 1, 1).verdict, SESSION_UNKNOWN);
    assert_int_equal(decide(log, second, 1, 1).verdict, SESSION_NEW);
}

static void invalid_restated_sessions_are_refused(void **state)
{
    struct session_log *log = *state;
    uint64_t id = append_registration(log, "a", 1);
    struct session_records records;
    struct entry_builder *builder = &log->builder;
    sessions_restate(&log->sessions, builder->index, &records);
    assert_int_equal(records.count, 1);
    records.body[RECORD_HEADER_BYTES] ^= 1; /* Another id than in the record's header. */
    entry_begin(builder);
    entry_body_write(builder->entry, 0, records.body, records.bytes);
    builder->header.body_bytes = records.bytes;
    builder->header.session_record_count = 1;
    entry_seal(builder->entry, &builder->header);
    assert_string_equal(sessions_check(builder->entry, nullptr), "an invalid restated session");
    entry_begin(builder);
    struct record_header record = {.kind = RECORD_ENDED, .session = id, .sequence = 1};
    put_record(builder, &record, "");
    entry_seal(builder->entry, &builder->header);
    assert_string_equal(sessions_check(builder->entry, nullptr), "an invalid end of a session");
}

static void truncation_of_a_large_table_touches_only_the_sessions_with_notes(void **state)
{
    struct session_log *log = *state;
    uint64_t ids[2 * SESSIONS_FIRST_MAX];
    for (uint32_t i = 0; i < 2 * SESSIONS_FIRST_MAX; i++) {
        ids[i] = register_number(log, i);
    }
    append_records(log, ids[0], 1, 2);
    append_end(log, ids[1]);
    uint64_t kept_index = log->builder.index;
    append_records(log, ids[0], 3, 2);
    append_end(log, ids[2]);
    uint64_t added = append_registration(log, "s2", 7);
    assert_true(append_restated(log, kept_index) > 0);
    struct session_table *tail = log->sessions.tail;
    session_table_find(tail, ids[SESSIONS_FIRST_MAX])->used_index = 0; /* A copy would undo this. */

    sessions_truncate(&log->sessions, kept_index);
    assert_null(sessions_find(&log->sessions, added));
    sessions_commit(&log->sessions, kept_index);
    struct session_table *committed = log->sessions.committed;
    assert_int_equal(session_table_count(tail), 2 * SESSIONS_FIRST_MAX - 1);
    assert_int_equal(tail->run_count, 1);
    for (uint32_t i = 0; i < session_table_count(committed); i++) {
        struct session expected = committed->slots[i];
        const struct session *session =
            session_table_named(tail, expected.name, expected.name_bytes, 0);
        uint8_t bytes[2][SESSION_BYTES_MAX];
        expected.used_index = expected.id == ids[SESSIONS_FIRST_MAX] ? 0 : expected.used_index;
        assert_non_null(session);
        uint32_t count = session_encode(&expected, bytes[0]);
        assert_int_equal(session_encode(session, bytes[1]), count);
        assert_memory_equal(bytes[0], bytes[1], count);
        assert_int_equal(tail->restore_index[session - tail->slots], committed->restore_index[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            truncation_of_a_large_table_touches_only_the_sessions_with_notes, setup,
            session_log_teardown),
        cmocka_unit_test_setup_teardown(table_holds_ten_thousand_names, setup,
                                        session_log_teardown),
        cmocka_unit_test_setup_teardown(small_log_holds_fewer_names, setup, session_log_teardown),
        cmocka_unit_test_setup_teardown(only_a_record_ends_an_unnamed_session, setup,
                                        session_log_teardown),
        cmocka_unit_test_setup_teardown(unnamed_sessions_get_only_the_room_that_no_name_can_use,
                                        setup, session_log_teardown),
        cmocka_unit_test_setup_teardown(
            replica_with_a_later_log_start_has_all_sessions_after_they_are_restated, setup,
            session_log_teardown),
        cmocka_unit_test_setup_teardown(higher_level_ends_evictions_until_it_is_truncated, setup,
                                        session_log_teardown),
        cmocka_unit_test_setup_teardown(invalid_restated_sessions_are_refused, setup,
                                        session_log_teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

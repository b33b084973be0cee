/* test_session.c: the table of sessions after appends, truncations and commits, and the leader's
 * decisions. */
#include "tests/support/requests/session_log.h"

#include "engine/base/prng.h"
#include "tests/support/cmocka.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void session_comes_only_from_a_registration(void **state)
{
    struct session_log *f = *state;
    assert_int_equal(decide(f, 77, 1, 1).verdict, SESSION_UNKNOWN);
    append_records(f, 77, 1, 1);
    assert_int_equal(decide(f, 77, 1, 1).verdict, SESSION_UNKNOWN);
    assert_int_equal(f->sessions.invalid_notes, 1);
    uint64_t id = append_registration(f, "orders", 9);
    assert_int_equal(decide(f, id, 1, 1).verdict, SESSION_NEW);
    assert_int_equal(sessions_named(&f->sessions, (const uint8_t *)"orders", 6, 4)->id, id);
    assert_null(sessions_named(&f->sessions, (const uint8_t *)"order", 5, 9));
}

static void repeated_records_find_their_old_offsets(void **state)
{
    struct session_log *f = *state;
    uint64_t id = append_registration(f, "a", 9);
    append_records(f, id, 1, 5);  /* Offsets 0 to 4. */
    append_records(f, 0, 1, 3);   /* Records without a session. */
    append_records(f, id, 6, 10); /* Offsets 8 to 17. */
    struct session_decision decision = decide(f, id, 2, 20);
    assert_int_equal(decision.verdict, SESSION_OLD);
    assert_int_equal(decision.offset, 1);
    assert_int_equal(decision.count, 4);
    decision = decide(f, id, 6, 20);
    assert_int_equal(decision.verdict, SESSION_OLD);
    assert_int_equal(decision.offset, 8);
    assert_int_equal(decision.count, 10);
    decision = decide(f, id, 16, 5);
    assert_int_equal(decision.verdict, SESSION_NEW);
    assert_int_equal(decision.count, 5);
    decision = decide(f, id, 17, 5);
    assert_int_equal(decision.verdict, SESSION_GAP);
    assert_int_equal(decision.next_sequence, 16);
}

static void adjacent_runs_are_joined(void **state)
{
    struct session_log *f = *state;
    uint64_t id = append_registration(f, "a", 9);
    for (uint32_t i = 0; i < 100; i++) {
        append_records(f, id, 1 + i * 7, 7);
    }
    struct session_decision decision = decide(f, id, 1, 1000);
    assert_int_equal(decision.verdict, SESSION_OLD);
    assert_int_equal(decision.count, 700);
    assert_int_equal(decision.offset, 0);
}

static void refused_numbers_stay_refused(void **state)
{
    struct session_log *f = *state;
    uint64_t id = append_registration(f, "a", 9);
    append_records(f, id, 1, 2);
    entry_begin(&f->builder);
    put_refused(&f->builder, id, 3, 4);
    put_append(&f->builder, id, 7);
    entry_end(f);
    struct session_decision decision = decide(f, id, 4, 10);
    assert_int_equal(decision.verdict, SESSION_REFUSED);
    assert_int_equal(decision.count, 3);
    assert_int_equal(decision.offset, 2); /* The log ended there. */
    decision = decide(f, id, 7, 1);
    assert_int_equal(decision.verdict, SESSION_OLD);
    assert_int_equal(decision.offset, 2);
}

static void oldest_runs_are_forgotten_but_not_appended_again(void **state)
{
    struct session_log *f = *state;
    uint64_t id = append_registration(f, "a", 9);
    for (uint32_t i = 0; i < SESSION_RUNS_MAX + 2; i++) {
        append_records(f, id, 1 + i * 2ull, 2);
        append_records(f, 0, i, 1); /* Keeps the runs apart. */
    }
    struct session_decision decision = decide(f, id, 2, 100);
    assert_int_equal(decision.verdict, SESSION_FORGOTTEN);
    assert_int_equal(decision.count, 3); /* 2, 3 and 4 are in the two oldest runs. */
    decision = decide(f, id, 5, 100);
    assert_int_equal(decision.verdict, SESSION_OLD);
    assert_int_equal(decision.offset, 6);
}

static void later_writer_fences_the_earlier_one(void **state)
{
    struct session_log *f = *state;
    uint64_t id = append_registration(f, "a", 9);
    append_records(f, id, 1, 3);
    entry_begin(&f->builder);
    put_register(&f->builder, "a", 10, 2, id);
    entry_end(f);
    assert_int_equal(decide(f, id, 4, 1).verdict, SESSION_FENCED);
    struct session_range range = {.session = id, .sequence = 4, .epoch = 2, .count = 1};
    assert_int_equal(sessions_decide(&f->sessions, &range).verdict, SESSION_NEW);
    range.sequence = 2; /* The numbers continue, and the old records are known. */
    assert_int_equal(sessions_decide(&f->sessions, &range).verdict, SESSION_OLD);
    range.epoch = 3; /* This log does not have that epoch yet. */
    assert_int_equal(sessions_decide(&f->sessions, &range).verdict, SESSION_AHEAD);
    assert_int_equal(f->sessions.invalid_notes, 0);
}

static void truncation_undoes_what_was_appended(void **state)
{
    struct session_log *f = *state;
    uint64_t id = append_registration(f, "a", 9);
    sessions_commit(&f->sessions, f->builder.index);
    append_records(f, id, 1, 3);
    uint64_t keep = f->builder.index;
    append_records(f, id, 4, 3);
    uint64_t other = append_registration(f, "b", 10);
    assert_int_equal(decide(f, id, 4, 1).verdict, SESSION_OLD);
    assert_int_equal(decide(f, other, 1, 1).verdict, SESSION_NEW);
    sessions_truncate(&f->sessions, keep);
    assert_int_equal(decide(f, id, 4, 1).verdict, SESSION_NEW);
    assert_int_equal(decide(f, id, 3, 1).verdict, SESSION_OLD);
    assert_int_equal(decide(f, other, 1, 1).verdict, SESSION_UNKNOWN);
    sessions_truncate(&f->sessions, 1);
    assert_int_equal(decide(f, id, 1, 1).verdict, SESSION_NEW);
}

static void open_entry_of_a_deposed_leader_is_discarded(void **state)
{
    struct session_log *f = *state;
    uint64_t id = append_registration(f, "a", 9);
    struct session_note note = {.index = f->builder.index + 1,
                                .session = id,
                                .sequence = 1,
                                .offset = 0,
                                .count = 4,
                                .kind = NOTE_APPENDED};
    sessions_accept(&f->sessions, &note);
    assert_int_equal(decide(f, id, 1, 4).verdict, SESSION_OLD);
    append_records(f, id, 1, 2); /* An entry of another leader at the same index. */
    assert_int_equal(decide(f, id, 1, 4).count, 2);
    assert_int_equal(decide(f, id, 3, 1).verdict, SESSION_NEW);
    assert_int_equal(f->sessions.invalid_notes, 0);
}

static void full_table_evicts_unnamed_sessions_first_and_then_the_longest_unused(void **state)
{
    struct session_log *f = *state;
    uint64_t first = append_registration(f, "first", 1);
    uint64_t second = append_registration(f, "second", 2);
    uint64_t unnamed = append_registration(f, "", 3);
    char name[16];
    for (uint32_t i = 3; i < SESSIONS_FIRST_MAX; i++) {
        (void)snprintf(name, sizeof name, "s%u", i);
        (void)append_registration(f, name, 100 + i);
        sessions_commit(&f->sessions, f->builder.index);
    }
    append_records(f, first, 1, 1);
    (void)append_registration(f, "one more", 1000);
    assert_int_equal(decide(f, unnamed, 1, 1).verdict, SESSION_UNKNOWN);
    assert_int_equal(decide(f, second, 1, 1).verdict, SESSION_NEW);
    (void)append_registration(f, "two more", 1001);
    assert_int_equal(decide(f, second, 1, 1).verdict, SESSION_UNKNOWN);
    assert_int_equal(decide(f, first, 2, 1).verdict, SESSION_NEW);
    assert_null(sessions_named(&f->sessions, (const uint8_t *)"second", 6, 0));
}

static void unnamed_session_belongs_to_one_owner(void **state)
{
    struct session_log *f = *state;
    uint64_t mine = append_registration(f, "", 3);
    uint64_t other = append_registration(f, "", 4);
    assert_int_equal(sessions_named(&f->sessions, nullptr, 0, 3)->id, mine);
    assert_int_equal(sessions_named(&f->sessions, nullptr, 0, 4)->id, other);
    assert_null(sessions_named(&f->sessions, nullptr, 0, 5));
}

static void decoded_table_equals_the_encoded_one(void **state)
{
    struct session_log *f = *state;
    static uint8_t bytes[SESSIONS_FIRST_BYTES_MAX];
    static uint8_t second_bytes[SESSIONS_FIRST_BYTES_MAX];
    uint64_t id = append_registration(f, "a", 9);
    append_records(f, id, 1, 3);
    entry_begin(&f->builder);
    put_refused(&f->builder, id, 4, 2);
    entry_end(f);
    (void)append_registration(f, "", 7);
    sessions_commit(&f->sessions, f->builder.index);
    uint32_t count = sessions_encode(&f->sessions, bytes);
    assert_true(sessions_begin(&f->sessions, bytes, count));
    assert_int_equal(sessions_encode(&f->sessions, second_bytes), count);
    assert_true(memcmp(bytes, second_bytes, count) == 0);
    assert_int_equal(decide(f, id, 2, 1).offset, 1);
    assert_int_equal(decide(f, id, 5, 1).verdict, SESSION_REFUSED);
    for (uint32_t short_count = 0; short_count < count; short_count++) {
        assert_true(short_count == 0 || !sessions_begin(&f->sessions, bytes, short_count));
    }
    memset(bytes, 0xff, 8); /* More sessions than the table can have. */
    assert_false(sessions_begin(&f->sessions, bytes, count));
}

static void largest_table_fits_a_snapshot(void **state)
{
    struct session_log *f = *state;
    static uint8_t bytes[SESSIONS_FIRST_BYTES_MAX];
    char name[SESSION_NAME_MAX + 1];
    uint64_t ids[SESSIONS_FIRST_MAX];
    for (uint32_t i = 0; i < SESSIONS_FIRST_MAX; i++) {
        (void)snprintf(name, sizeof name, "%0*u", (int)SESSION_NAME_MAX, i);
        ids[i] = append_registration(f, name, 100 + i);
        sessions_commit(&f->sessions, f->builder.index);
    }
    for (uint64_t run = 0; run < SESSION_RUNS_MAX; run++) {
        for (uint32_t i = 0; i < SESSIONS_FIRST_MAX; i++) {
            append_records(f, ids[i], 1 + run, 1);
            sessions_commit(&f->sessions, f->builder.index);
        }
    }
    assert_int_equal(sessions_encode(&f->sessions, bytes), SESSIONS_FIRST_BYTES_MAX);
    assert_true(sessions_begin(&f->sessions, bytes, SESSIONS_FIRST_BYTES_MAX));
}

static void invalid_session_records_are_refused(void **state)
{
    struct session_log *f = *state;
    struct entry_builder *m = &f->builder;
    entry_begin(m);
    put_register(m, "a", 9, 1, 12345); /* The id is not the position of the record. */
    entry_seal(m->entry, &m->header);
    assert_string_equal(sessions_check(m->entry, nullptr), "an invalid registration");
    entry_begin(m);
    put_register(m, "a", 0, 1, 0); /* There is no owner. */
    entry_seal(m->entry, &m->header);
    assert_string_equal(sessions_check(m->entry, nullptr), "an invalid registration");
    entry_begin(m);
    put_refused(m, 9, 1, 0);
    entry_seal(m->entry, &m->header);
    assert_string_equal(sessions_check(m->entry, nullptr), "an invalid refusal");
    entry_begin(m);
    struct record_header record = {.bytes = 8, .kind = RECORD_REGISTER};
    put_record(m, &record, "eight by");
    entry_seal(m->entry, &m->header);
    assert_string_equal(sessions_check(m->entry, nullptr), "a registration with a wrong length");
}

/* Random sessions. The leader notes their records itself, and the follower reads them from
 * entries. */
struct writers {
    uint64_t ids[8];
    uint64_t next[8];
    struct prng prng;
};

/* Add a random registration, refusal or run of appends to the follower's entry. Returns the
 * leader's note of it. */
static struct session_note writers_append(struct writers *writers, struct entry_builder *m)
{
    uint32_t which = (uint32_t)prng_below(&writers->prng, 8);
    struct session_note note = {.index = m->header.index, .offset = m->offset};
    if (writers->ids[which] == 0) {
        char name[2] = {(char)('a' + which), 0};
        writers->ids[which] = put_register(m, name, 50 + which, 1, 0);
        writers->next[which] = 1;
        return (struct session_note){.index = m->header.index,
                                     .session = writers->ids[which],
                                     .owner = 50 + which,
                                     .epoch = 1,
                                     .kind = NOTE_REGISTERED,
                                     .name_bytes = 1,
                                     .name = {(uint8_t)name[0]}};
    }
    note.session = writers->ids[which];
    note.sequence = writers->next[which];
    note.count = (uint32_t)prng_between(&writers->prng, 1, 9);
    if (prng_below(&writers->prng, 5) == 0) {
        note.kind = NOTE_REFUSED;
        put_refused(m, note.session, note.sequence, note.count);
    }
    for (uint32_t i = 0; note.kind == NOTE_APPENDED && i < note.count; i++) {
        put_append(m, note.session, note.sequence + i);
    }
    writers->next[which] += note.count;
    return note;
}

static void assert_same_tables(const struct session_log *a, const struct session_log *b)
{
    static uint8_t bytes[2][SESSIONS_FIRST_BYTES_MAX];
    uint32_t count = sessions_encode(&a->sessions, bytes[0]);
    assert_int_equal(sessions_encode(&b->sessions, bytes[1]), count);
    assert_true(memcmp(bytes[0], bytes[1], count) == 0);
    const void *tails[] = {a->sessions.tail, b->sessions.tail}; /* With their padding. */
    assert_true(memcmp(tails[0], tails[1], sizeof *a->sessions.tail) == 0);
}

/* Both have the same table, however records were grouped into requests, and after any
 * truncation. */
static void leader_and_follower_have_the_same_table(void **state)
{
    struct session_log *leader = *state;
    void *other_state = nullptr;
    assert_int_equal(session_log_setup(&other_state), 0);
    struct session_log *follower = other_state;
    struct writers writers = {0};
    uint64_t seed = 20261121;
    printf("seed %llu\n", (unsigned long long)seed);
    prng_init(&writers.prng, seed);
    for (uint32_t round = 0; round < 3000; round++) {
        struct entry_builder *m = &follower->builder;
        entry_begin(m);
        uint32_t groups = (uint32_t)prng_between(&writers.prng, 1, 6);
        for (uint32_t group = 0; group < groups; group++) {
            struct session_note note = writers_append(&writers, m);
            sessions_accept(&leader->sessions, &note);
        }
        if (prng_below(&writers.prng, 4) == 0) {
            put_append(m, 0, 1); /* Without a session. */
        }
        entry_end(follower);
        uint64_t committed = m->index - prng_below(&writers.prng, 4 > m->index ? 1 : 4);
        sessions_commit(&leader->sessions, committed);
        sessions_commit(&follower->sessions, committed);
        /* This rebuilds the table, which must not change it. */
        if (prng_below(&writers.prng, 10) == 0) {
            struct session_note note = {.index = m->index + 1, .session = 1, .count = 1};
            sessions_accept(&follower->sessions, &note);
            sessions_truncate(&follower->sessions, m->index);
        }
        assert_same_tables(leader, follower);
    }
    assert_int_equal(leader->sessions.invalid_notes, 0);
    session_log_teardown(&other_state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(session_comes_only_from_a_registration, session_log_setup,
                                        session_log_teardown),
        cmocka_unit_test_setup_teardown(repeated_records_find_their_old_offsets, session_log_setup,
                                        session_log_teardown),
        cmocka_unit_test_setup_teardown(adjacent_runs_are_joined, session_log_setup,
                                        session_log_teardown),
        cmocka_unit_test_setup_teardown(refused_numbers_stay_refused, session_log_setup,
                                        session_log_teardown),
        cmocka_unit_test_setup_teardown(oldest_runs_are_forgotten_but_not_appended_again,
                                        session_log_setup, session_log_teardown),
        cmocka_unit_test_setup_teardown(later_writer_fences_the_earlier_one, session_log_setup,
                                        session_log_teardown),
        cmocka_unit_test_setup_teardown(truncation_undoes_what_was_appended, session_log_setup,
                                        session_log_teardown),
        cmocka_unit_test_setup_teardown(open_entry_of_a_deposed_leader_is_discarded,
                                        session_log_setup, session_log_teardown),
        cmocka_unit_test_setup_teardown(
            full_table_evicts_unnamed_sessions_first_and_then_the_longest_unused, session_log_setup,
            session_log_teardown),
        cmocka_unit_test_setup_teardown(unnamed_session_belongs_to_one_owner, session_log_setup,
                                        session_log_teardown),
        cmocka_unit_test_setup_teardown(decoded_table_equals_the_encoded_one, session_log_setup,
                                        session_log_teardown),
        cmocka_unit_test_setup_teardown(largest_table_fits_a_snapshot, session_log_setup,
                                        session_log_teardown),
        cmocka_unit_test_setup_teardown(invalid_session_records_are_refused, session_log_setup,
                                        session_log_teardown),
        cmocka_unit_test_setup_teardown(leader_and_follower_have_the_same_table, session_log_setup,
                                        session_log_teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

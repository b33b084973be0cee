/* test_live_state.c: the state that a backup derives from the lists of a running cluster, and what
 * a restore makes of a state. */
#include "engine/tools/backup/live_state.h"

#include "engine/base/level.h"
#include "engine/base/restore_mark.h"
#include "tests/support/cmocka.h"

#include <stdio.h>
#include <string.h>

constexpr uint64_t END = 100;

static struct live_state live; /* Large, like the next. */
static struct backup_state saved;

static bool try_list(const char *name, struct wire_session listed)
{
    listed.epoch = listed.epoch != 0 ? listed.epoch : 1;
    listed.name_bytes = (uint8_t)strlen(name);
    memcpy(listed.name, name, listed.name_bytes);
    return live_state_add(&live, &listed);
}

static void list(const char *name, struct wire_session listed)
{
    assert_true(try_list(name, listed));
}

static void note(struct thole_item record)
{
    live_state_note(&live, &record);
}

static void save(void)
{
    live_state_save(&live, &saved);
    assert_true(backup_state_header_is_valid(&saved.header, LEVEL_SERVED));
    assert_true(backup_state_is_valid(&saved, END));
}

static struct session find(const char *name)
{
    struct session session;
    uint32_t at = 0;
    do {
        assert_true(backup_state_next(&saved, &at, &session));
    } while (strcmp((const char *)session.name, name) != 0);
    return session;
}

static void assert_run(struct session_run run, struct session_run wanted)
{
    assert_int_equal(run.offset, wanted.offset);
    assert_int_equal(run.count, wanted.count);
    assert_int_equal(run.refused, wanted.refused);
}

static void late_session_continues_with_its_first_record_behind_the_end(void **)
{
    live_state_begin(&live, END, nullptr, 0);
    list("idle", (struct wire_session){.session = 10, .next_sequence = 8, .end_offset = END});
    list("busy", (struct wire_session){.session = 20, .next_sequence = 9, .end_offset = END + 3});
    list("new", (struct wire_session){.session = 30, .next_sequence = 2, .end_offset = END + 4});
    note((struct thole_item){.offset = END, .session = 20, .sequence = 7});
    note((struct thole_item){.offset = END + 1, .session = 15, .sequence = 1});
    note((struct thole_item){.offset = END + 2, .session = 20, .sequence = 8});
    assert_int_equal(live.late_count, 1);
    note((struct thole_item){.offset = END + 3, .session = 30, .sequence = 1});
    save();
    assert_int_equal(find("idle").next_sequence, 8);
    assert_int_equal(find("busy").next_sequence, 7);
    assert_int_equal(find("new").next_sequence, 1);
}

static void numbers_without_a_copied_record_count_as_refused(void **)
{
    live_state_begin(&live, END, nullptr, 0);
    list("a", (struct wire_session){.session = 10, .next_sequence = 11, .end_offset = 53});
    note((struct thole_item){.offset = 50, .session = 10, .sequence = 5});
    note((struct thole_item){.offset = 51, .session = 10, .sequence = 6});
    note((struct thole_item){.offset = 52, .session = 10, .sequence = 9});
    save();
    const struct session session = find("a");
    assert_int_equal(session.next_sequence, 11);
    assert_int_equal(session.run_count, 4);
    assert_run(session.runs[0], (struct session_run){50, 2});
    assert_run(session.runs[1], (struct session_run){52, 2, true});
    assert_run(session.runs[2], (struct session_run){52, 1});
    assert_run(session.runs[3], (struct session_run){END, 1, true});
}

static void session_keeps_its_newest_runs(void **)
{
    live_state_begin(&live, END, nullptr, 0);
    list("a", (struct wire_session){.session = 10, .next_sequence = 41, .end_offset = 81});
    for (uint64_t sequence = 1; sequence <= 40; sequence++) {
        note((struct thole_item){.offset = 2 * sequence, .session = 10, .sequence = sequence});
    }
    save();
    assert_int_equal(find("a").run_count, SESSION_RUNS_MAX);
    assert_run(find("a").runs[SESSION_RUNS_MAX - 1], (struct session_run){80, 1});
}

static void name_that_is_listed_twice_keeps_its_older_session(void **)
{
    live_state_begin(&live, END, nullptr, 0);
    list("lock:a", (struct wire_session){.session = 10, .next_sequence = 1, .epoch = 7});
    list("b", (struct wire_session){.session = 20, .next_sequence = 1});
    list("lock:a", (struct wire_session){.session = 30, .next_sequence = 1, .epoch = 1});
    save();
    assert_int_equal(saved.header.session_count, 2);
    assert_int_equal(find("lock:a").epoch, 8);
}

static void list_ends_where_a_log_has_no_more(void **)
{
    char name[16] = "0";
    live_state_begin(&live, END, nullptr, 0);
    while (try_list(name, (struct wire_session){live.count + 1, .next_sequence = 1})) {
        (void)snprintf(name, sizeof name, "%u", live.count);
    }
    save();
    assert_int_equal(saved.header.session_count, SESSIONS_MAX);
    assert_false(backup_state_adapt(&saved, END));
}

static void restored_positions_end_with_the_records_and_have_no_marks(void **)
{
    const struct reader_position readers[] = {
        {END + 1, "archive"}, {5, "gap:archive"},     {HOLD_MARK_OFFSET, "hold:archive"},
        {7, "hold:mine"},     {5, "refused:archive"},
    };
    live_state_begin(&live, END, readers, sizeof readers / sizeof readers[0]);
    save();
    assert_int_equal(backup_state_summary(&saved).position_count, 2);
    assert_true(backup_state_adapt(&saved, 0));
    assert_int_equal(saved.header.position_count, 2);
    assert_int_equal(saved.positions[0].offset, END);
    assert_memory_equal(&saved.positions[1], &readers[3], sizeof readers[3]);
    assert_false(backup_state_adapt(&saved, 0));
}

static void mark_of_a_restore_stays_first_and_moves_only_for_a_partial_state(void **)
{
    live_state_begin(&live, END, nullptr, 0);
    list(RESTORE_MARK_NAME, (struct wire_session){1, .next_sequence = 2, .end_offset = 40});
    list("a", (struct wire_session){.session = 10, .next_sequence = 1});
    save();
    assert_int_equal(backup_state_summary(&saved).session_count, 1);
    for (uint64_t unknown_end = 0; unknown_end <= END; unknown_end += END) {
        assert_true(backup_state_adapt(&saved, unknown_end));
        assert_true(backup_state_is_valid(&saved, END));
        assert_int_equal(saved.header.session_count, 2);
        assert_int_equal(find(RESTORE_MARK_NAME).id, RESTORE_MARK_ID);
        assert_run(find(RESTORE_MARK_NAME).runs[0],
                   (struct session_run){unknown_end != 0 ? END - 1 : 39, 1});
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(late_session_continues_with_its_first_record_behind_the_end),
        cmocka_unit_test(numbers_without_a_copied_record_count_as_refused),
        cmocka_unit_test(session_keeps_its_newest_runs),
        cmocka_unit_test(name_that_is_listed_twice_keeps_its_older_session),
        cmocka_unit_test(list_ends_where_a_log_has_no_more),
        cmocka_unit_test(restored_positions_end_with_the_records_and_have_no_marks),
        cmocka_unit_test(mark_of_a_restore_stays_first_and_moves_only_for_a_partial_state),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

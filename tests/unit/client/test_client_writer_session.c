/* test_client_writer_session.c: a writer whose session is fenced, expires, or finds no room. */

#include "engine/client/writer/family.h"
#include "tests/support/client/writers.h"
#include "tests/support/cmocka.h"

/* ---- Fences, expired sessions and full logs. ---- */

static void second_writer_opens_the_next_epoch_and_fences_the_first(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    (void)writers_append(f, 0, 10);
    writers_finish(f);
    writers_add_author(f, 1, writers_named());
    (void)writers_append(f, 1, 10);
    writers_finish(f);
    writers_assert_results(&f->authors[1], 10, 0, 0, 0);
    assert_int_equal(writer_epoch(f->authors[1].writer), 2);
    assert_int_equal(f->authors[1].outcomes[0].first_sequence, 11);
    (void)writers_append(f, 0, 3);
    writers_finish(f);
    assert_int_equal(writer_state(f->authors[0].writer), WRITER_FENCED);
    /* The session expects number 21, so 11 to 13 may be records of the first writer. */
    writers_assert_results(&f->authors[0], 10, 0, 0, 3);
    assert_int_equal(f->authors[0].outcomes[10].status, WIRE_FENCED);
    writers_check_outcomes(f, 0);
    writers_check_outcomes(f, 1);
    writers_end(f);
}

static void fence_rejects_records_that_the_session_did_not_accept(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    (void)writers_append(f, 0, 10);
    writers_finish(f);
    writers_add_author(f, 1, writers_named());
    writer_open(f->authors[1].writer, f->now_ns);
    for (uint32_t i = 0; i < 10; i++) {
        writers_step(f);
    }
    assert_int_equal(writer_state(f->authors[1].writer), WRITER_OPEN);
    (void)writers_append(f, 0, 3);
    writers_finish(f);
    writers_assert_results(&f->authors[0], 10, 3, 0, 0);
    assert_int_equal(f->authors[0].outcomes[10].status, WIRE_FENCED);
    writers_end(f);
}

static void records_in_flight_are_unknown_when_the_session_expires(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    (void)writers_append(f, 0, 10);
    writers_finish(f);
    session_model_expire(f->model, writer_session(f->authors[0].writer));
    (void)writers_append(f, 0, 3);
    writers_finish(f);
    assert_int_equal(writer_state(f->authors[0].writer), WRITER_EXPIRED);
    writers_assert_results(&f->authors[0], 10, 0, 0, 3);
    assert_int_equal(f->authors[0].outcomes[10].status, WIRE_NO_SESSION);
    writers_end(f);
}

static void idle_unnamed_session_is_opened_again_after_it_expired(void **state)
{
    (void)state;
    struct writers *f = writers_begin_with(1, (struct writer_config){0});
    struct author *author = &f->authors[0];
    (void)writers_append(f, 0, 10);
    writers_finish(f);
    uint64_t session = writer_session(author->writer);
    f->now_ns += SESSION_IDLE_NS;
    (void)writers_append(f, 0, 5);
    writers_finish(f);
    assert_int_equal(writer_session(author->writer), session); /* It had not expired. */
    assert_int_equal(author->outcomes[10].first_sequence, 11);
    session_model_expire(f->model, session);
    f->now_ns += SESSION_IDLE_NS;
    (void)writers_append(f, 0, 5);
    writers_finish(f);
    assert_true(writer_session(author->writer) != session);
    assert_int_equal(author->outcomes[15].first_sequence, 1);
    writers_assert_results(author, 20, 0, 0, 0);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

/* The first session of the new log has the same id, and belongs to another writer. */
static void session_is_opened_again_if_its_last_reply_waited_for_a_poll(void **state)
{
    (void)state;
    struct writers *f = writers_begin_with(1, (struct writer_config){0});
    struct author *author = &f->authors[0];
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    (void)writers_append(f, 0, 1);
    writers_step(f);
    assert_int_equal(author->reported, 1);
    f->now_ns += SESSION_IDLE_NS;
    session_model_expire(f->model, writer_session(author->writer));
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    writers_assert_results(author, 3, 0, 0, 0);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

/* Poll once, so that the writer sends OPEN, and leave the reply in the socket for a long time. */
static void open_and_poll_late(struct writers *f)
{
    uint64_t opens = writer_counters(f->authors[0].writer)->opens_sent;
    writers_step(f);
    assert_int_equal(writer_counters(f->authors[0].writer)->opens_sent, opens + 1);
    f->now_ns += SESSION_IDLE_NS + SESSION_IDLE_NS / 5;
}

static void session_is_opened_again_if_the_reply_to_open_waited_for_a_poll(void **state)
{
    (void)state;
    struct writers *f = writers_begin_with(1, (struct writer_config){0});
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    f->now_ns += SESSION_IDLE_NS;
    (void)writers_append(f, 0, 1);
    open_and_poll_late(f);
    session_model_expire(f->model, writer_session(f->authors[0].writer));
    writers_finish(f);
    writers_assert_results(&f->authors[0], 2, 0, 0, 0);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

static void writer_that_is_always_polled_late_still_commits(void **state)
{
    (void)state;
    struct writers *f = writers_begin_with(1, (struct writer_config){0});
    (void)writers_append(f, 0, 1);
    for (uint32_t i = 0; i < 5; i++) {
        writers_step(f);
        f->now_ns += SESSION_IDLE_NS + SESSION_IDLE_NS / 5;
    }
    writers_assert_results(&f->authors[0], 1, 0, 0, 0);
    writers_end(f);
}

static void session_expires_in_another_log_without_appending_to_it(void **state)
{
    (void)state;
    for (uint32_t in_flight = 0; in_flight < 2; in_flight++) {
        struct writers *f = writers_begin(1);
        writers_add_author(f, 1, writers_named());
        (void)writers_append(f, 1, 10);
        writers_finish(f);
        f->model->commits_at_once = in_flight == 0;
        (void)writers_append(f, 1, in_flight);
        writers_step(f);
        writers_step(f);
        session_model_format(f->model);
        f->model->commits_at_once = true;
        (void)writers_append(f, 0, 10);
        while (f->authors[0].reported < 10) {
            writers_step(f);
        }
        assert_int_equal(writer_session(f->authors[0].writer),
                         writer_session(f->authors[1].writer));
        f->now_ns += 2 * (uint64_t)IDENTITY_WINDOW_NS;
        /* The probe of a request in flight has met the new log, and has stopped the writer. */
        const uint32_t later = in_flight == 0 ? 3 : 0;
        assert_int_equal(writers_append(f, 1, 3), later);
        writers_finish(f);
        assert_int_equal(writer_state(f->authors[1].writer), WRITER_EXPIRED);
        assert_true(writer_log_changed(f->authors[1].writer));
        assert_int_equal(f->model->next_offset, 10);
        writers_assert_results(&f->authors[1], 10, 0, later, in_flight);
        writers_check_outcomes(f, 0);
        writers_end(f);
    }
}

static void idle_unnamed_session_is_opened_in_another_log(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    writers_add_author(f, 1, (struct writer_config){0});
    (void)writers_append(f, 1, 10);
    writers_finish(f);
    session_model_format(f->model);
    f->now_ns += 2 * (uint64_t)IDENTITY_WINDOW_NS;
    (void)writers_append(f, 1, 5);
    writers_finish(f);
    writers_assert_results(&f->authors[1], 15, 0, 0, 0);
    assert_int_equal(f->authors[1].outcomes[10].first_sequence, 1);
    assert_int_equal(f->authors[1].outcomes[10].first_offset, 0);
    writers_end(f);
}

static void full_log_rejects_records_until_the_session_is_reopened(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    struct author *author = &f->authors[0];
    (void)writers_append(f, 0, 10);
    writers_finish(f);
    f->model->full = true;
    (void)writers_append(f, 0, 1000);
    writers_finish(f);
    assert_int_equal(writer_state(author->writer), WRITER_FULL);
    assert_int_equal(author->result_count[WRITER_COMMITTED], 10);
    assert_int_equal(author->result_count[WRITER_UNKNOWN], 0);
    assert_int_equal(author->outcomes[10].result, WRITER_REJECTED);
    assert_int_equal(author->outcomes[10].status, WIRE_FULL);
    assert_int_equal(author->outcomes[1009].status, WIRE_FULL);
    writers_check_outcomes(f, 0);
    f->model->full = false;
    writer_reopen(author->writer, WRITERS_CLIENT_ID + 9);
    (void)writers_append(f, 0, 5);
    writers_finish(f);
    assert_int_equal(author->result_count[WRITER_COMMITTED], 15);
    assert_int_equal(author->outcomes[1010].first_sequence,
                     11); /* These numbers are free, because the earlier requests are fenced. */
    writers_check_outcomes(f, 0);
    writers_end(f);
}

static void full_log_leaves_records_of_a_new_session_unsent(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    f->model->full = true;
    (void)writers_append(f, 0, 10);
    writers_finish(f);
    assert_int_equal(writer_state(f->authors[0].writer), WRITER_FULL);
    writers_assert_results(&f->authors[0], 0, 0, 10, 0);
    assert_int_equal(f->authors[0].outcomes[0].status, WIRE_FULL);
    writers_end(f);
}

static void too_many_names_are_distinguished_from_a_full_log(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    struct writer_config other = {.name = (const uint8_t *)"other", .name_bytes = 5};
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    f->model->names_max = 1;
    writers_add_author(f, 1, other);
    (void)writers_append(f, 1, 3);
    writers_finish(f);
    const struct writer *refused = f->authors[1].writer;
    assert_int_equal(writer_state(refused), WRITER_FULL);
    assert_int_equal(writer_names_max(refused), 1);
    writers_assert_results(&f->authors[1], 0, 0, 3, 0);
    assert_int_equal(f->authors[1].outcomes[2].status, WIRE_FULL);
    assert_int_equal(f->authors[1].outcomes[2].detail, 1);
    /* A known name can be opened again. Then WRITER_FULL means that the log is full. */
    f->model->full = true;
    writer_reopen(f->authors[0].writer, WRITERS_CLIENT_ID + 9);
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    assert_int_equal(writer_state(f->authors[0].writer), WRITER_FULL);
    assert_int_equal(writer_names_max(f->authors[0].writer), 0);
    /* The same holds for a new name if the cluster has not reached its maximum. */
    f->model->names_max = 2;
    writer_reopen(f->authors[1].writer, WRITERS_CLIENT_ID + 10);
    (void)writers_append(f, 1, 1);
    writers_finish(f);
    assert_int_equal(writer_state(refused), WRITER_FULL);
    assert_int_equal(writer_names_max(refused), 0);
    assert_int_equal(f->authors[1].outcomes[3].detail, 0);
    f->model->full = false;
    writer_reopen(f->authors[1].writer, WRITERS_CLIENT_ID + 11);
    (void)writers_append(f, 1, 1);
    writers_finish(f);
    assert_int_equal(f->authors[1].result_count[WRITER_COMMITTED], 1);
    writers_end(f);
}

/* ---- Copies of fork(). ---- */

static struct family family;

/* Author 0 has opened the session. Author 1 is idle, and has the same name. */
static struct writers *begin_family(bool second_is_relative)
{
    struct writer_config config = writers_named();
    family = (struct family){0};
    config.family = &family;
    struct writers *f = writers_begin_with(1, config);
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    writers_add_author(f, 1, second_is_relative ? config : writers_named());
    return f;
}

/* Author 0 becomes a copy of itself, and appends. */
static void assert_child_ends(struct writers *f, enum writer_state expected)
{
    uint64_t records = f->model->next_offset;
    writer_abandon(f->authors[0].writer, WRITERS_CLIENT_ID + 2, false, nullptr, nullptr);
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    assert_int_equal(writer_state(f->authors[0].writer), expected);
    assert_int_equal(f->model->next_offset, records + (expected == WRITER_OPEN));
    writers_end(f);
}

static void child_takes_the_session_only_from_a_relative(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 4; i++) {
        bool is_relative = i % 2 == 0;
        struct writers *f = begin_family(is_relative);
        if (i >= 2) { /* The second writer then gets the epoch of the first. */
            session_model_expire(f->model, writer_session(f->authors[0].writer));
        }
        (void)writers_append(f, 1, 1);
        writers_finish(f);
        for (uint64_t id = 1000; id < 1000 + FAMILY_CLAIMS; id++) { /* Attempts in an outage. */
            family_claim(&family, (struct family_claim){id, 1});
        }
        assert_child_ends(f, is_relative ? WRITER_OPEN : WRITER_FENCED);
    }
}

static void child_follows_a_relative_that_died_before_the_reply_to_its_open(void **state)
{
    (void)state;
    struct writers *f = begin_family(true);
    writer_open(f->authors[1].writer, f->now_ns);
    while (f->model->sessions[0].epoch == 1) {
        writers_step(f);
    }
    assert_int_equal(writer_state(f->authors[1].writer), WRITER_OPENING);
    writer_cancel_open(f->authors[1].writer);
    assert_child_ends(f, WRITER_OPEN);
}

static void child_does_not_revive_an_ended_session(void **state)
{
    (void)state;
    struct writers *f = begin_family(false);
    session_model_expire(f->model, writer_session(f->authors[0].writer));
    assert_child_ends(f, WRITER_EXPIRED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(second_writer_opens_the_next_epoch_and_fences_the_first),
        cmocka_unit_test(fence_rejects_records_that_the_session_did_not_accept),
        cmocka_unit_test(records_in_flight_are_unknown_when_the_session_expires),
        cmocka_unit_test(idle_unnamed_session_is_opened_again_after_it_expired),
        cmocka_unit_test(session_is_opened_again_if_the_reply_to_open_waited_for_a_poll),
        cmocka_unit_test(writer_that_is_always_polled_late_still_commits),
        cmocka_unit_test(session_expires_in_another_log_without_appending_to_it),
        cmocka_unit_test(session_is_opened_again_if_its_last_reply_waited_for_a_poll),
        cmocka_unit_test(idle_unnamed_session_is_opened_in_another_log),
        cmocka_unit_test(full_log_rejects_records_until_the_session_is_reopened),
        cmocka_unit_test(full_log_leaves_records_of_a_new_session_unsent),
        cmocka_unit_test(too_many_names_are_distinguished_from_a_full_log),
        cmocka_unit_test(child_takes_the_session_only_from_a_relative),
        cmocka_unit_test(child_follows_a_relative_that_died_before_the_reply_to_its_open),
        cmocka_unit_test(child_does_not_revive_an_ended_session),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

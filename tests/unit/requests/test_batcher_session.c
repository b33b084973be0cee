/* test_batcher_session.c: how a leader decides about client sessions and conditions, and when it
 * replies. */
#include "tests/support/cmocka.h"
#include "tests/support/requests/batcher_fixture.h"
#include "tests/unit/requests/session_fixture.h"

static void session_is_open_when_its_registration_is_committed(void **state)
{
    struct batcher_fixture *f = *state;
    send_open(f, "orders", BATCHER_CLIENT, 0);
    assert_true(batcher_seal_if_allowed(f));
    assert_int_equal(log_entry(&f->log, f->log.last.index)->record_count, 0);
    batcher_drain(f, false);
    assert_no_reply(f);
    send_open(f, "orders", BATCHER_CLIENT, 0); /* This registers nothing more. */
    assert_false(batcher_is_open(&f->batcher));
    batcher_drain(f, true);
    struct wire_open_reply first = receive_open_reply(f);
    struct wire_open_reply second = receive_open_reply(f);
    assert_int_equal(first.status, WIRE_OK);
    assert_int_equal(first.epoch, 1);
    assert_int_equal(first.next_sequence, 1);
    assert_int_equal(second.status, WIRE_OK);
    assert_int_equal(second.session, first.session);
    assert_int_equal(second.epoch, first.epoch);
    assert_int_equal(second.next_sequence, first.next_sequence);
    assert_int_equal(f->counters.sessions_registered, 1);
}

static void repeated_request_gets_its_old_offset_and_appends_nothing(void **state)
{
    struct batcher_fixture *f = *state;
    struct wire_open_reply session = open_session(f, "a", BATCHER_CLIENT);
    struct test_request request = {
        .session = session.session, .sequence = 1, .epoch = 1, .count = 3};
    assert_int_equal(append(f, request), 0);
    uint64_t last = f->log.last.index;
    send_request(f, request);
    struct wire_reply reply = receive_reply(f);
    assert_int_equal(reply.status, WIRE_OK);
    assert_int_equal(reply.first_offset, 0);
    assert_int_equal(reply.record_count, 3);
    assert_false(batcher_is_open(&f->batcher));
    assert_int_equal(f->log.last.index, last);
    assert_int_equal(f->counters.repeated_records, 3);
}

static void repeated_request_is_answered_when_the_first_one_is_committed(void **state)
{
    struct batcher_fixture *f = *state;
    struct wire_open_reply session = open_session(f, "a", BATCHER_CLIENT);
    struct test_request request = {
        .session = session.session, .sequence = 1, .epoch = 1, .count = 3};
    send_request(f, request);
    send_request(f, request); /* The first request is in the open entry. */
    assert_true(batcher_seal_if_allowed(f));
    batcher_drain(f, false);
    send_request(f, request); /* The first request is in the log, but not committed. */
    assert_no_reply(f);
    batcher_drain(f, true);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(receive_reply(f).first_offset, 0);
    }
    assert_int_equal(f->log.next_offset, 3);
}

static void partly_old_request_gets_one_reply_for_each_part(void **state)
{
    struct batcher_fixture *f = *state;
    struct wire_open_reply session = open_session(f, "a", BATCHER_CLIENT);
    struct test_request request = {
        .session = session.session, .sequence = 1, .epoch = 1, .count = 4};
    append(f, request);
    append(f, (struct test_request){.sequence = 1, .count = 5}); /* Without a session. */
    request.sequence = 3;
    send_request(f, request); /* 3 and 4 are old, 5 and 6 are new. */
    assert_true(batcher_seal_if_allowed(f));
    batcher_drain(f, true);
    struct wire_reply reply = receive_reply(f);
    assert_int_equal(reply.first_sequence, 3);
    assert_int_equal(reply.record_count, 2);
    assert_int_equal(reply.first_offset, 2);
    reply = receive_reply(f);
    assert_int_equal(reply.first_sequence, 5);
    assert_int_equal(reply.record_count, 2);
    assert_int_equal(reply.first_offset, 9);
    assert_no_reply(f);
}

static void request_that_leaves_a_gap_is_refused_at_once(void **state)
{
    struct batcher_fixture *f = *state;
    struct wire_open_reply session = open_session(f, "a", BATCHER_CLIENT);
    send_request(f, (struct test_request){
                        .session = session.session, .sequence = 5, .epoch = 1, .count = 2});
    struct wire_reply reply = receive_reply(f);
    assert_int_equal(reply.status, WIRE_GAP);
    assert_int_equal(reply.detail, 1);
    assert_int_equal(reply.first_sequence, 5);
    assert_int_equal(reply.record_count, 2);
    assert_false(batcher_is_open(&f->batcher));
}

static void failed_condition_uses_up_its_numbers_and_returns_the_log_end(void **state)
{
    struct batcher_fixture *f = *state;
    struct wire_open_reply session = open_session(f, "a", BATCHER_CLIENT);
    struct test_request request = {
        .session = session.session, .sequence = 1, .epoch = 1, .count = 2};
    append(f, request);
    request.sequence = 3;
    request.conditional = true;
    request.expected = 1; /* The next offset is 2. */
    /* The second time the session remembers the refusal. */
    for (uint32_t round = 0; round < 2; round++) {
        send_request(f, request);
        assert_int_equal(batcher_seal_if_allowed(f), round == 0);
        batcher_drain(f, true);
        struct wire_reply reply = receive_reply(f);
        assert_int_equal(reply.status, WIRE_CONDITION);
        assert_int_equal(reply.detail, 2);
        assert_int_equal(reply.record_count, 2);
    }
    assert_int_equal(f->log.next_offset, 2);
    request.sequence = 5;
    request.expected = 2;
    assert_int_equal(append(f, request), 2);
}

static void condition_of_a_partly_old_request_is_about_its_first_record(void **state)
{
    struct batcher_fixture *f = *state;
    struct wire_open_reply session = open_session(f, "a", BATCHER_CLIENT);
    struct test_request request = {
        .session = session.session, .sequence = 1, .epoch = 1, .count = 4};
    append(f, request); /* They get the offsets 0 to 3. */
    request.sequence = 3;
    request.conditional = true;
    request.expected = 2; /* 3 and 4 are old and have offsets 2 and 3; 5 and 6 would follow them. */
    for (uint32_t round = 0; round < 2; round++) {
        send_request(f, request);
        assert_true(batcher_seal_if_allowed(f));
        batcher_drain(f, true);
        assert_int_equal(receive_reply(f).first_offset, request.expected);
        struct wire_reply reply = receive_reply(f);
        assert_int_equal(reply.record_count, 2);
        assert_int_equal(reply.status, round == 0 ? WIRE_OK : WIRE_CONDITION);
        assert_int_equal(round == 0 ? reply.first_offset : reply.detail, 4 + 7 * round);
        append(f,
               (struct test_request){.sequence = 1 + round, .count = 5}); /* Without a session. */
        request.sequence = 5;
        request.expected = 4; /* 7 and 8 would no longer follow 5 and 6. */
    }
}

static void condition_includes_records_in_the_open_entry(void **state)
{
    struct batcher_fixture *f = *state;
    send_request(f, (struct test_request){.sequence = 1, .count = 3});
    send_request(
        f, (struct test_request){.sequence = 4, .count = 1, .conditional = true, .expected = 3});
    send_request(
        f, (struct test_request){.sequence = 5, .count = 1, .conditional = true, .expected = 3});
    assert_no_reply(f); /* The decisions depend on uncommitted records. */
    assert_true(batcher_seal_if_allowed(f));
    batcher_drain(f, true);
    assert_int_equal(receive_reply(f).status, WIRE_OK);
    assert_int_equal(receive_reply(f).first_offset, 3);
    struct wire_reply reply = receive_reply(f);
    assert_int_equal(reply.status, WIRE_CONDITION);
    assert_int_equal(reply.detail, 4);
    assert_int_equal(f->log.next_offset, 4);
}

static void failed_condition_without_a_session_is_reported_after_a_commit(void **state)
{
    struct batcher_fixture *f = *state;
    send_request(
        f, (struct test_request){.sequence = 1, .count = 1, .conditional = true, .expected = 9});
    assert_no_reply(f); /* The log of a newer leader may end at 9. */
    assert_true(batcher_seal_if_allowed(f));
    batcher_drain(f, true);
    struct wire_reply reply = receive_reply(f);
    assert_int_equal(reply.status, WIRE_CONDITION);
    assert_int_equal(reply.detail, 0);
    assert_int_equal(f->log.next_offset, 0);
}

static void late_open_does_not_fence_a_newer_writer(void **state)
{
    struct batcher_fixture *f = *state;
    struct wire_open_reply session = open_session(f, "a", 21);
    send_open(f, "a", 22, 0); /* Another client, which does not know the session yet. */
    struct wire_open_reply reply = receive_open_reply(f);
    assert_int_equal(reply.status, WIRE_FENCED);
    assert_int_equal(reply.epoch, 1);
    send_open(f, "a", 22, 1);
    assert_true(batcher_seal_if_allowed(f));
    batcher_drain(f, true);
    reply = receive_open_reply(f);
    assert_int_equal(reply.status, WIRE_OK);
    assert_int_equal(reply.session, session.session);
    assert_int_equal(reply.epoch, 2);
    send_open(f, "a", 21, 0); /* A late frame of the first client. */
    assert_int_equal(receive_open_reply(f).status, WIRE_FENCED);
    send_request(f, (struct test_request){
                        .session = session.session, .sequence = 1, .epoch = 1, .count = 1});
    struct wire_reply fenced = receive_reply(f);
    assert_int_equal(fenced.status, WIRE_FENCED);
    /* The leader accepted no record of the first client from here on. */
    assert_int_equal(fenced.detail, 1);
    assert_int_equal(
        append(f,
               (struct test_request){
                   .session = session.session, .sequence = 1, .epoch = 2, .count = 1, .owner = 22}),
        0);
}

/* The client opened its session in the log of another cluster, and got the same number there. */
static void request_of_a_client_that_never_opened_the_session_is_refused(void **state)
{
    struct batcher_fixture *f = *state;
    struct wire_open_reply session = open_session(f, "a", BATCHER_CLIENT);
    struct test_request request = {
        .session = session.session, .sequence = 1, .epoch = 1, .count = 2};
    assert_int_equal(append(f, request), 0);
    request.owner = 77;
    for (request.sequence = 1; request.sequence <= 5;
         request.sequence += 2) { /* Old, new and out of order. */
        send_request(f, request);
        struct wire_reply reply = receive_reply(f);
        assert_int_equal(reply.status, WIRE_NO_SESSION);
        assert_int_equal(reply.record_count, 2);
    }
    assert_int_equal(f->log.next_offset, 2);
}

static void request_of_an_unknown_session_is_refused(void **state)
{
    struct batcher_fixture *f = *state;
    send_request(f, (struct test_request){.session = 4000, .sequence = 1, .epoch = 1, .count = 1});
    assert_int_equal(receive_reply(f).status, WIRE_NO_SESSION);
    assert_false(batcher_is_open(&f->batcher));
    assert_int_equal(f->counters.sessions_unknown, 1);
}

/* A leader that was deposed without knowing it must not answer that the session expired. */
static void request_of_a_session_that_the_log_lacks_gets_busy(void **state)
{
    struct batcher_fixture *f = *state;
    struct wire_open_reply session = open_session(f, "a", BATCHER_CLIENT);
    uint64_t later = f->log.end_position + 100;
    send_request(f, (struct test_request){.session = later, .sequence = 1, .epoch = 1, .count = 1});
    assert_int_equal(receive_reply(f).status, WIRE_BUSY);
    send_request(f, (struct test_request){
                        .session = session.session, .sequence = 1, .epoch = 2, .count = 1});
    assert_int_equal(receive_reply(f).status, WIRE_BUSY);
    assert_false(batcher_is_open(&f->batcher));
}

static void lost_leadership_undoes_uncommitted_decisions(void **state)
{
    struct batcher_fixture *f = *state;
    struct wire_open_reply session = open_session(f, "a", BATCHER_CLIENT);
    struct test_request request = {
        .session = session.session, .sequence = 1, .epoch = 1, .count = 3};
    send_request(f, request);
    batcher_reset(&f->batcher);
    sessions_truncate(&f->sessions, f->log.last.index);
    /* The records are appended once, because the first decision was undone. */
    assert_int_equal(append(f, request), 0);
    assert_int_equal(f->log.next_offset, 3);
}

static void entry_at_its_limit_of_session_records_is_sealed_first(void **state)
{
    struct batcher_fixture *f = *state;
    struct wire_open_reply session = open_session(f, "a", BATCHER_CLIENT);
    struct test_request request = {
        .session = session.session, .sequence = 1, .epoch = 1, .count = 200};
    uint32_t requests = ENTRY_SESSION_RECORDS_MAX / 200 + 1;
    for (uint32_t i = 0; i < requests; i++) {
        send_request(f, request);
        request.sequence += 200;
    }
    batcher_seal_if_allowed(f);
    batcher_drain(f, true);
    for (uint32_t i = 0; i < requests; i++) {
        assert_int_equal(receive_reply(f).first_offset, i * 200);
    }
}

/* The refusal of the smallest record is larger than the record. Found by the simulator with seed
 * 331. */
static void open_is_held_while_the_gate_is_closed_and_the_open_entry_is_full(void **state)
{
    struct batcher_fixture *f = *state;
    struct test_request full = {.session = open_session(f, "bulk", BATCHER_CLIENT).session,
                                .sequence = 1,
                                .epoch = 1,
                                .count = ENTRY_SESSION_RECORDS_MAX};
    uint32_t count = 0;
    for (; count == 0 || batcher_may_seal(&f->batcher, &f->context);
         count++, full.sequence += full.count) {
        send_request(f, full);
    }
    send_open(f, "lease", 77, 0);
    send_open(f, "lease", 77, 0); /* A probe. */
    assert_true(batcher_release(&f->batcher, &f->context));
    assert_no_reply(f);
    batcher_drain(f, true);
    assert_false(batcher_release(&f->batcher, &f->context));
    batcher_fixture_seal(f);
    assert_true(batcher_release(&f->batcher, &f->context));
    batcher_fixture_seal(f);
    batcher_drain(f, true);
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(receive_reply(f).status, WIRE_OK);
    }
    assert_int_equal(receive_open_reply(f).status, WIRE_OK);
    assert_no_reply(f);
}

static void entry_with_room_for_a_record_but_not_its_refusal_is_sealed_first(void **state)
{
    struct batcher_fixture *f = *state;
    uint32_t body_bytes_max = entry_body_bytes_max(ENTRY_PAGES_MAX);
    uint32_t filled_bytes = 0;
    uint64_t sequence = 1;
    uint32_t record_bytes = record_body_bytes(8);
    while (body_bytes_max - filled_bytes >=
           2 * record_bytes) { /* Leave room for one record, but not for a refusal. */
        uint32_t count = (body_bytes_max - filled_bytes) / record_bytes - 1;
        count = count > 200 ? 200 : count;
        send_request(f, (struct test_request){.sequence = sequence, .count = count});
        sequence += count;
        filled_bytes += count * record_bytes;
    }
    assert_true(body_bytes_max - filled_bytes >= record_bytes);
    assert_true(body_bytes_max - filled_bytes <
                record_body_bytes(sizeof(struct session_refused)) + record_bytes);
    while (body_bytes_max - f->batcher.body_bytes >=
           record_body_bytes(sizeof(struct session_refused))) {
        send_request(f, (struct test_request){.sequence = sequence++, .count = 1});
    }
    send_request(f, (struct test_request){
                        .sequence = sequence, .count = 1, .conditional = true, .expected = 0});
    batcher_seal_if_allowed(f);
    batcher_drain(f, true);
    struct wire_frame frame_received;
    uint32_t refused = 0;
    while (batcher_fixture_reply(f, &frame_received)) {
        refused += frame_received.reply.status == WIRE_CONDITION;
    }
    assert_int_equal(refused, 1);
}

static void refusal_without_a_session_counts_as_a_session_record(void **state)
{
    struct batcher_fixture *f = *state;
    struct wire_open_reply session = open_session(f, "a", BATCHER_CLIENT);
    struct test_request request = {
        .session = session.session, .sequence = 1, .epoch = 1, .count = 128};
    for (uint32_t i = 0; i < ENTRY_SESSION_RECORDS_MAX / 128; i++) {
        send_request(f, request);
        request.sequence += 128;
    }
    assert_int_equal(f->batcher.session_record_count, ENTRY_SESSION_RECORDS_MAX);
    send_request(
        f, (struct test_request){.sequence = 1, .count = 1, .conditional = true, .expected = 0});
    batcher_seal_if_allowed(f);
    batcher_drain(f, true);
    struct wire_frame frame_received;
    uint32_t refused = 0;
    while (batcher_fixture_reply(f, &frame_received)) {
        refused += frame_received.reply.status == WIRE_CONDITION;
    }
    assert_int_equal(refused, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(session_is_open_when_its_registration_is_committed,
                                        batcher_setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(repeated_request_gets_its_old_offset_and_appends_nothing,
                                        batcher_setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(
            repeated_request_is_answered_when_the_first_one_is_committed, batcher_setup,
            batcher_teardown),
        cmocka_unit_test_setup_teardown(partly_old_request_gets_one_reply_for_each_part,
                                        batcher_setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(request_that_leaves_a_gap_is_refused_at_once, batcher_setup,
                                        batcher_teardown),
        cmocka_unit_test_setup_teardown(
            failed_condition_uses_up_its_numbers_and_returns_the_log_end, batcher_setup,
            batcher_teardown),
        cmocka_unit_test_setup_teardown(condition_of_a_partly_old_request_is_about_its_first_record,
                                        batcher_setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(condition_includes_records_in_the_open_entry, batcher_setup,
                                        batcher_teardown),
        cmocka_unit_test_setup_teardown(
            failed_condition_without_a_session_is_reported_after_a_commit, batcher_setup,
            batcher_teardown),
        cmocka_unit_test_setup_teardown(late_open_does_not_fence_a_newer_writer, batcher_setup,
                                        batcher_teardown),
        cmocka_unit_test_setup_teardown(request_of_a_session_that_the_log_lacks_gets_busy,
                                        batcher_setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(
            request_of_a_client_that_never_opened_the_session_is_refused, batcher_setup,
            batcher_teardown),
        cmocka_unit_test_setup_teardown(request_of_an_unknown_session_is_refused, batcher_setup,
                                        batcher_teardown),
        cmocka_unit_test_setup_teardown(lost_leadership_undoes_uncommitted_decisions, batcher_setup,
                                        batcher_teardown),
        cmocka_unit_test_setup_teardown(
            open_is_held_while_the_gate_is_closed_and_the_open_entry_is_full, batcher_setup,
            batcher_teardown),
        cmocka_unit_test_setup_teardown(
            entry_with_room_for_a_record_but_not_its_refusal_is_sealed_first, batcher_setup,
            batcher_teardown),
        cmocka_unit_test_setup_teardown(refusal_without_a_session_counts_as_a_session_record,
                                        batcher_setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(entry_at_its_limit_of_session_records_is_sealed_first,
                                        batcher_setup, batcher_teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

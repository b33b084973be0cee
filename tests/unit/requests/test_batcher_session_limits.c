/* test_batcher_session_limits.c: a leader ends, refuses and replaces sessions when its table fills.
 * */
#include "tests/support/cmocka.h"
#include "tests/support/requests/batcher_fixture.h"
#include "tests/unit/requests/session_fixture.h"

#include <stdio.h>

static void send_end(struct batcher_fixture *f, uint64_t session)
{
    struct wire_frame frame = {
        .header = {.kind = WIRE_END,
                   .from_store = 5,
                   .from_incarnation = BATCHER_CLIENT,
                   .token = 7},
        .end = {.session = session},
    };
    batcher_fixture_receive(f, &frame);
}

static void ended_session_is_removed_and_its_name_can_be_reused(void **state)
{
    struct batcher_fixture *f = *state;
    struct wire_open_reply session = open_session(f, "a", BATCHER_CLIENT);
    struct test_request request = {
        .session = session.session, .sequence = 1, .epoch = 1, .count = 3};
    assert_int_equal(append(f, request), 0);
    f->batcher.limits.level = LEVEL_SERVED - 1;
    send_end(f, session.session);
    assert_int_equal(receive_open_reply(f).status, WIRE_BUSY);
    f->batcher.limits.level = LEVEL_SERVED;
    send_end(f, session.session);
    assert_no_reply(f);
    assert_true(batcher_seal_if_allowed(f));
    batcher_drain(f, true);
    struct wire_open_reply ended = receive_open_reply(f);
    assert_int_equal(ended.status, WIRE_OK);
    assert_int_equal(ended.next_sequence, 4);
    send_request(f, request);
    assert_int_equal(receive_reply(f).status, WIRE_NO_SESSION);
    send_end(f, session.session); /* The session does not exist any more. */
    ended = receive_open_reply(f);
    assert_int_equal(ended.status, WIRE_FENCED);
    assert_int_equal(ended.epoch, 0);
    assert_true(open_session(f, "a", BATCHER_CLIENT).session > session.session);
}

static void deposed_leader_confirms_no_end_of_a_later_session(void **state)
{
    struct batcher_fixture *f = *state;
    (void)open_session(f, "a", BATCHER_CLIENT);
    send_end(f, f->log.end_position);
    assert_int_equal(receive_open_reply(f).status, WIRE_BUSY);
    send_end(f, f->log.end_position - 8);
    assert_int_equal(receive_open_reply(f).status, WIRE_FENCED);
}

static void name_beyond_the_limit_is_refused_and_known_names_are_not(void **state)
{
    struct batcher_fixture *f = *state;
    f->batcher.limits.ring_bytes = SEGMENT_BYTES_MIN * SEGMENTS_MIN;
    uint32_t max = sessions_names_max(&f->sessions, f->batcher.limits.ring_bytes);
    char name[16];
    uint64_t first = 0;
    for (uint32_t i = 0; i < max; i++) {
        (void)snprintf(name, sizeof name, "s%u", i);
        uint64_t session = open_session(f, name, 100 + i).session;
        first = i == 0 ? session : first;
    }
    send_open(f, "one more", 50, 0);
    assert_int_equal(receive_open_reply(f).status, WIRE_FULL);
    send_open(f, "s0", 51, 1); /* Another client takes over an existing session. */
    assert_true(batcher_seal_if_allowed(f));
    batcher_drain(f, true);
    assert_int_equal(receive_open_reply(f).epoch, 2);
    (void)open_session(f, "", 52);
    send_end(f, first);
    assert_true(batcher_seal_if_allowed(f));
    batcher_drain(f, true);
    assert_int_equal(receive_open_reply(f).status, WIRE_OK);
    (void)open_session(f, "one more", 50);
}

constexpr uint32_t FIRST_OWNER = 100;

/* Open unnamed sessions, in few entries. Their owners count from FIRST_OWNER. */
static void open_unnamed(struct batcher_fixture *f, uint32_t count)
{
    for (uint32_t i = 0; i < count;) {
        uint32_t begin = i;
        while (i < count && i < begin + 16) {
            send_open(f, "", FIRST_OWNER + i++, 0);
        }
        assert_true(batcher_seal_if_allowed(f));
        batcher_drain(f, true);
        for (; begin < i; begin++) {
            assert_int_equal(receive_open_reply(f).status, WIRE_OK);
        }
    }
}

static void fill_smallest_table(struct batcher_fixture *f)
{
    f->batcher.limits.member_ring_bytes = SEGMENT_BYTES_MIN * SEGMENTS_MIN;
    open_unnamed(f, SESSIONS_UNNAMED_MIN);
}

/* The unnamed session of this owner; 0: it has none. */
static uint64_t session_of(struct batcher_fixture *f, uint64_t owner)
{
    const struct session *session = sessions_named(&f->sessions, (const uint8_t *)"", 0, owner);
    return session == nullptr ? 0 : session->id;
}

static void assert_open_is_busy(struct batcher_fixture *f, const char *name)
{
    send_open(f, name, 49, 0);
    assert_int_equal(receive_open_reply(f).status, WIRE_BUSY);
}

static void new_client_gets_busy_until_an_unnamed_session_is_idle(void **state)
{
    struct batcher_fixture *f = *state;
    fill_smallest_table(f);
    f->context.now_ns += SESSION_IDLE_NS - 1;
    assert_open_is_busy(f, "");
    (void)open_session(f, "names have their own room", 51);
    /* One client sends a request, the last stays silent, and the others repeat their OPEN. */
    uint64_t silent = FIRST_OWNER + SESSIONS_UNNAMED_MIN - 1;
    struct test_request request = {.session = session_of(f, FIRST_OWNER),
                                   .sequence = 1,
                                   .epoch = 1,
                                   .count = 1,
                                   .owner = FIRST_OWNER};
    assert_int_equal(append(f, request), 0);
    for (uint64_t owner = FIRST_OWNER + 1; owner < silent; owner++) {
        send_open(f, "", owner, 0);
        assert_int_equal(receive_open_reply(f).status, WIRE_OK);
    }
    request.session = session_of(f, silent);
    send_request(f, request); /* Not from its owner. */
    assert_int_equal(receive_reply(f).status, WIRE_NO_SESSION);
    f->context.now_ns++;
    /* As if the entry that raises the level were not committed yet. */
    f->batcher.limits.level = LEVEL_FIRST;
    assert_open_is_busy(f, "");
    f->batcher.limits.level = LEVEL_SERVED;
    (void)open_session(f, "", 50);
    assert_int_equal(f->counters.sessions_ended, 1);
    assert_open_is_busy(f, "");
    request.owner = silent;
    send_request(f, request);
    assert_int_equal(receive_reply(f).status, WIRE_NO_SESSION);
}

static void session_is_idle_when_its_owner_leaves_but_not_for_a_new_leader(void **state)
{
    struct batcher_fixture *f = *state;
    fill_smallest_table(f);
    struct session_user user = {session_of(f, FIRST_OWNER + 5), FIRST_OWNER + 6};
    sessions_leave(&f->sessions, user);
    assert_open_is_busy(f, "");
    user.owner = FIRST_OWNER + 5;
    sessions_leave(&f->sessions, user);
    (void)open_session(f, "", 50);
    assert_int_equal(session_of(f, user.owner), 0);
    assert_open_is_busy(f, ""); /* Also the session that has moved to its slot is in use. */
    f->context.now_ns += SESSION_IDLE_NS;
    sessions_use_all(&f->sessions, f->context.now_ns);
    assert_open_is_busy(f, "");
}

static void large_table_keeps_idle_sessions_until_it_is_crowded(void **state)
{
    struct batcher_fixture *f = *state;
    open_unnamed(f, 2 * SESSIONS_UNNAMED_MIN);
    f->context.now_ns += SESSION_IDLE_NS;
    sessions_leave(&f->sessions,
                   (struct session_user){session_of(f, FIRST_OWNER + 5), FIRST_OWNER + 5});
    (void)open_session(f, "", 50);
    assert_int_equal(f->counters.sessions_ended, 1);
    assert_int_equal(session_of(f, FIRST_OWNER + 5), 0);
    /* A member with a small log returns, so the table shrinks until a quarter of it is free. */
    f->batcher.limits.member_ring_bytes = SEGMENT_BYTES_MIN * SEGMENTS_MIN;
    (void)open_session(f, "", 51);
    assert_int_equal(f->counters.sessions_ended, 1 + SESSIONS_REPLACED_MAX);
    for (uint64_t owner = 60; owner < 80; owner++) {
        (void)open_session(f, "", owner);
    }
    assert_int_equal(f->sessions.tail->unnamed, SESSIONS_UNNAMED_MIN / 4 * 3);
    assert_int_not_equal(session_of(f, 50), 0);
}

static void entry_replaces_only_its_share_of_sessions_and_those_that_make_room(void **state)
{
    struct batcher_fixture *f = *state;
    const uint32_t burst = SESSIONS_REPLACED_MAX + 8;
    fill_smallest_table(f);
    f->context.now_ns += SESSION_IDLE_NS;
    for (uint32_t i = 0; i < burst; i++) {
        send_open(f, "", 1 + i, 0);
    }
    assert_int_equal(f->counters.sessions_registered, SESSIONS_UNNAMED_MIN + burst);
    assert_int_equal(f->counters.sessions_ended, burst);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            entry_replaces_only_its_share_of_sessions_and_those_that_make_room, batcher_setup,
            batcher_teardown),
        cmocka_unit_test_setup_teardown(ended_session_is_removed_and_its_name_can_be_reused,
                                        batcher_setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(deposed_leader_confirms_no_end_of_a_later_session,
                                        batcher_setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(name_beyond_the_limit_is_refused_and_known_names_are_not,
                                        batcher_setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(new_client_gets_busy_until_an_unnamed_session_is_idle,
                                        batcher_setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(
            session_is_idle_when_its_owner_leaves_but_not_for_a_new_leader, batcher_setup,
            batcher_teardown),
        cmocka_unit_test_setup_teardown(large_table_keeps_idle_sessions_until_it_is_crowded,
                                        batcher_setup, batcher_teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

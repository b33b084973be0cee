/* test_wire_session.c: the layout of the frames that list and end sessions, and the contents that
 * must be dropped. */
#include "engine/wire/wire.h"

#include "tests/support/cmocka.h"
#include "tests/unit/wire/frame_fixture.h"

#include <string.h>

constexpr uint64_t LIMIT = 1ull << 63; /* All numbers are below this. */

static struct wire_session make_session(uint64_t id)
{
    return (struct wire_session){.session = id,
                                 .next_sequence = 0x1112131415161718,
                                 .end_offset = 0x2122232425262728,
                                 .epoch = 0x31323334,
                                 .name_bytes = 3,
                                 .name = {'o', 'a', 'r'}};
}

static void sessions_and_end_have_the_documented_layout(void **state)
{
    (void)state;
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    struct wire_frame sessions = {.header = {.kind = WIRE_SESSIONS, .to = 1},
                                  .sessions = {.after = 0x0102030405060708}};
    assert_int_equal(wire_encode(&sessions, head), 88 + 8);
    assert_int_equal(head[6], 46);
    assert_int_equal(bytes_le(head + 88, 8), 0x0102030405060708);
    struct wire_frame end = {.header = {.kind = WIRE_END, .to = 1}, .end = {.session = 0x1234}};
    assert_int_equal(wire_encode(&end, head), 88 + 8);
    assert_int_equal(head[6], 48);
    assert_int_equal(bytes_le(head + 88, 8), 0x1234);
}

static void sessions_reply_has_the_documented_layout(void **state)
{
    (void)state;
    uint8_t bytes[FRAME_BYTES_MAX];
    const struct wire_session sessions[] = {make_session(7), make_session(0x0102030405060708)};
    const struct wire_frame reply = {
        .header = {.kind = WIRE_SESSIONS_REPLY, .from = 3},
        .sessions_reply =
            {.named = 0x11, .max = 0x12, .level = 2, .leader = 3, .leads = true, .count = 2},
        .payload = (const uint8_t *)sessions,
        .payload_bytes = sizeof sessions,
    };
    assert_int_equal(frame_write(&reply, bytes), 88 + 16 + 2 * 72);
    assert_int_equal(bytes[6], 47);
    assert_int_equal(bytes_le(bytes + 88, 4), 0x11);
    assert_int_equal(bytes_le(bytes + 92, 4), 0x12);
    assert_int_equal(bytes_le(bytes + 96, 4), 2);
    assert_int_equal(bytes[100], 3);
    assert_int_equal(bytes[101], 1);
    assert_int_equal(bytes_le(bytes + 102, 2), 2);
    assert_int_equal(bytes_le(bytes + 104, 8), 7);
    const uint8_t *second = bytes + 104 + 72;
    assert_int_equal(bytes_le(second, 8), 0x0102030405060708);
    assert_int_equal(bytes_le(second + 8, 8), 0x1112131415161718);
    assert_int_equal(bytes_le(second + 16, 8), 0x2122232425262728);
    assert_int_equal(bytes_le(second + 24, 4), 0x31323334);
    assert_int_equal(second[28], 3);
    assert_int_equal(bytes_le(second + 29, 3), 0);
    assert_memory_equal(second + 32, "oar", 4);
    assert_int_equal(wire_session_at(&reply, 1).session, 0x0102030405060708);
    expect_assert_failure((void)wire_session_at(&reply, 2));
    assert_int_equal(WIRE_SESSIONS_MAX, 19); /* The largest reply fills a frame of 1472 bytes. */
}

/* Decode a reply of node 3 with these fields, most of which a node cannot encode. */
static enum wire_reason decode_sessions(struct wire_sessions_reply reply,
                                        const struct wire_session *sessions,
                                        uint32_t sessions_bytes)
{
    const struct wire_frame frame = {
        .header = {.kind = WIRE_SESSIONS_REPLY, .from = 3, .cluster = 5, .from_store = 1}};
    uint8_t bytes[FRAME_BYTES_MAX];
    uint32_t count = frame_write(&frame, bytes);
    memcpy(bytes + 88, &reply.named, 4);
    memcpy(bytes + 92, &reply.max, 4);
    memcpy(bytes + 96, &reply.level, 4);
    bytes[100] = reply.leader;
    bytes[101] = reply.leads;
    memcpy(bytes + 102, &reply.count, 2);
    if (sessions_bytes > 0) {
        memcpy(bytes + count, sessions, sessions_bytes);
    }
    frame_reseal(bytes, count + sessions_bytes);
    struct wire_self self = {.cluster = 5};
    return frame_decode(&self, bytes, count + sessions_bytes);
}

static void only_a_leader_lists_sessions(void **state)
{
    (void)state;
    const struct wire_session session = make_session(7);
    const uint32_t one = sizeof session;
    const struct wire_sessions_reply sound = {
        .named = 1, .max = 1, .level = 1, .leader = 3, .leads = true, .count = 1};
    assert_int_equal(decode_sessions(sound, &session, one), WIRE_DROP_ok);
    struct wire_sessions_reply reply = sound;
    reply.leader = 2;
    assert_int_equal(decode_sessions(reply, &session, one), WIRE_DROP_bad_field);
    reply = sound;
    reply.level = 0;
    assert_int_equal(decode_sessions(reply, &session, one), WIRE_DROP_bad_field);
    reply = sound;
    reply.named = 2; /* More than the limit, because a node with a smaller log has joined. */
    assert_int_equal(decode_sessions(reply, &session, one), WIRE_DROP_ok);
    reply = sound;
    reply.named = 0; /* Fewer than the reply lists. */
    assert_int_equal(decode_sessions(reply, &session, one), WIRE_DROP_bad_field);
    reply = sound;
    reply.count = 0;
    assert_int_equal(decode_sessions(reply, nullptr, 0), WIRE_DROP_ok);
    /* Other nodes only name the leader. */
    const struct wire_sessions_reply follower = {.leader = 2};
    assert_int_equal(decode_sessions(follower, nullptr, 0), WIRE_DROP_ok);
    reply = follower;
    reply.leader = NODE_ID_MAX + 1;
    assert_int_equal(decode_sessions(reply, nullptr, 0), WIRE_DROP_bad_field);
    reply = follower;
    reply.max = 1;
    assert_int_equal(decode_sessions(reply, nullptr, 0), WIRE_DROP_bad_field);
    reply = follower;
    reply.level = 1;
    assert_int_equal(decode_sessions(reply, nullptr, 0), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_SESSIONS_REPLY, 101, 2, 1), WIRE_DROP_bad_field);
}

static enum wire_reason decode_two_sessions(struct wire_session first, struct wire_session second)
{
    const struct wire_sessions_reply reply = {
        .named = 2, .max = 9, .level = 2, .leader = 3, .leads = true, .count = 2};
    const struct wire_session sessions[] = {first, second};
    return decode_sessions(reply, sessions, sizeof sessions);
}

static void listed_sessions_ascend_and_fill_the_payload(void **state)
{
    (void)state;
    assert_int_equal(decode_two_sessions(make_session(7), make_session(8)), WIRE_DROP_ok);
    assert_int_equal(decode_two_sessions(make_session(7), make_session(7)), WIRE_DROP_bad_field);
    assert_int_equal(decode_two_sessions(make_session(8), make_session(7)), WIRE_DROP_bad_field);
    assert_int_equal(decode_two_sessions(make_session(0), make_session(7)), WIRE_DROP_bad_field);
    assert_int_equal(decode_two_sessions(make_session(7), make_session(LIMIT)),
                     WIRE_DROP_bad_field);
    struct wire_session sessions[WIRE_SESSIONS_MAX + 1];
    for (uint32_t i = 0; i <= WIRE_SESSIONS_MAX; i++) {
        sessions[i] = make_session(i + 1);
    }
    struct wire_sessions_reply reply = {.named = 100,
                                        .max = 100,
                                        .level = 2,
                                        .leader = 3,
                                        .leads = true,
                                        .count = WIRE_SESSIONS_MAX};
    const uint32_t one = sizeof sessions[0];
    assert_int_equal(decode_sessions(reply, sessions, WIRE_SESSIONS_MAX * one), WIRE_DROP_ok);
    assert_int_equal(decode_sessions(reply, sessions, WIRE_SESSIONS_MAX * one - 8),
                     WIRE_DROP_bad_field);
    assert_int_equal(decode_sessions(reply, sessions, sizeof sessions), WIRE_DROP_bad_field);
    reply.count++;
    assert_int_equal(decode_sessions(reply, sessions, sizeof sessions), WIRE_DROP_bad_field);
}

static void listed_session_has_a_name_and_numbers(void **state)
{
    (void)state;
    struct wire_session session = make_session(8);
    session.next_sequence = 0;
    assert_int_equal(decode_two_sessions(make_session(7), session), WIRE_DROP_bad_field);
    session.next_sequence = 1; /* An appended record has used a number. */
    assert_int_equal(decode_two_sessions(make_session(7), session), WIRE_DROP_bad_field);
    session.end_offset = 0;
    assert_int_equal(decode_two_sessions(make_session(7), session), WIRE_DROP_ok);
    session.next_sequence = LIMIT;
    assert_int_equal(decode_two_sessions(make_session(7), session), WIRE_DROP_bad_field);
    session = make_session(8);
    session.end_offset = LIMIT;
    assert_int_equal(decode_two_sessions(make_session(7), session), WIRE_DROP_bad_field);
    session = make_session(8);
    session.epoch = 0;
    assert_int_equal(decode_two_sessions(make_session(7), session), WIRE_DROP_bad_field);
    session = make_session(8);
    session.reserved[2] = 1;
    assert_int_equal(decode_two_sessions(make_session(7), session), WIRE_DROP_bad_field);
    session = make_session(8);
    session.name_bytes = 2; /* The third byte is behind the name. */
    assert_int_equal(decode_two_sessions(make_session(7), session), WIRE_DROP_bad_field);
    session.name_bytes = SESSION_NAME_MAX;
    assert_int_equal(decode_two_sessions(make_session(7), session), WIRE_DROP_ok);
    session.name_bytes++;
    assert_int_equal(decode_two_sessions(make_session(7), session), WIRE_DROP_bad_field);
    memset(session.name, 0, sizeof session.name);
    session.name_bytes = 0;
    assert_int_equal(decode_two_sessions(make_session(7), session), WIRE_DROP_bad_field);
}

static void sessions_and_end_need_a_valid_id(void **state)
{
    (void)state;
    assert_int_equal(decode_changed_frame(WIRE_SESSIONS, 9, 0, 1), WIRE_DROP_ok);
    assert_int_equal(decode_changed_frame(WIRE_SESSIONS, 88, 0, 8), WIRE_DROP_ok);
    assert_int_equal(decode_changed_frame(WIRE_SESSIONS, 88, LIMIT - 1, 8), WIRE_DROP_ok);
    assert_int_equal(decode_changed_frame(WIRE_SESSIONS, 88, LIMIT, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_END, 9, 0, 1), WIRE_DROP_ok);
    assert_int_equal(decode_changed_frame(WIRE_END, 88, 1, 8), WIRE_DROP_ok);
    assert_int_equal(decode_changed_frame(WIRE_END, 88, 0, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_END, 88, LIMIT, 8), WIRE_DROP_bad_field);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sessions_and_end_have_the_documented_layout),
        cmocka_unit_test(sessions_reply_has_the_documented_layout),
        cmocka_unit_test(only_a_leader_lists_sessions),
        cmocka_unit_test(listed_sessions_ascend_and_fill_the_payload),
        cmocka_unit_test(listed_session_has_a_name_and_numbers),
        cmocka_unit_test(sessions_and_end_need_a_valid_id),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

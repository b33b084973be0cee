/* session_fixture.c: see session_fixture.h. */
#include "tests/unit/requests/session_fixture.h"

#include "tests/support/cmocka.h"

#include <string.h>

void send_open(struct batcher_fixture *f, const char *name, uint64_t owner, uint32_t epoch)
{
    struct wire_frame frame = {
        .header = {.kind = WIRE_OPEN,
                   .from_store = owner,
                   .from_incarnation = BATCHER_CLIENT,
                   .token = 7},
        .open = {.epoch = epoch, .name_bytes = (uint8_t)strlen(name)},
    };
    memcpy(frame.open.name, name, frame.open.name_bytes);
    batcher_fixture_receive(f, &frame);
}

struct wire_open_reply receive_open_reply(struct batcher_fixture *f)
{
    struct wire_frame frame_received;
    assert_true(batcher_fixture_reply(f, &frame_received));
    assert_int_equal(frame_received.header.kind, WIRE_OPEN_REPLY);
    assert_int_equal(frame_received.header.token, 7);
    return frame_received.open_reply;
}

struct wire_open_reply open_session(struct batcher_fixture *f, const char *name, uint64_t owner)
{
    send_open(f, name, owner, 0);
    assert_true(batcher_seal_if_allowed(f));
    batcher_drain(f, true);
    struct wire_open_reply reply = receive_open_reply(f);
    assert_int_equal(reply.status, WIRE_OK);
    return reply;
}

void send_request(struct batcher_fixture *f, struct test_request request)
{
    static uint8_t records[ENTRY_BYTES_MAX];
    uint32_t bytes = 0;
    for (uint32_t i = 0; i < request.count; i++) {
        struct record_header header = {
            .bytes = 8, .session = request.session, .sequence = request.sequence + i};
        memcpy(records + bytes, &header, sizeof header);
        memcpy(records + bytes + sizeof header, &header.sequence, 8);
        bytes += record_body_bytes(8);
    }
    struct wire_frame frame = {
        .header = {.kind = WIRE_REQUEST,
                   .from_store = request.owner == 0 ? BATCHER_CLIENT : request.owner,
                   .from_incarnation = BATCHER_CLIENT,
                   .token = 8},
        .request = {.session = request.session,
                    .first_sequence = request.sequence,
                    .epoch = request.epoch,
                    .record_count = request.count,
                    .request_bytes = bytes,
                    .conditional = request.conditional,
                    .expected_offset = request.expected},
        .payload = records,
        .payload_bytes = bytes,
    };
    batcher_fixture_receive(f, &frame);
}

struct wire_reply receive_reply(struct batcher_fixture *f)
{
    struct wire_frame frame_received;
    assert_true(batcher_fixture_reply(f, &frame_received));
    assert_int_equal(frame_received.header.kind, WIRE_REPLY);
    assert_int_equal(frame_received.header.token, 8);
    return frame_received.reply;
}

void assert_no_reply(struct batcher_fixture *f)
{
    struct wire_frame frame_received;
    assert_false(batcher_fixture_reply(f, &frame_received));
}

uint64_t append(struct batcher_fixture *f, struct test_request request)
{
    send_request(f, request);
    assert_true(batcher_seal_if_allowed(f));
    batcher_drain(f, true);
    struct wire_reply reply = receive_reply(f);
    assert_int_equal(reply.status, WIRE_OK);
    assert_int_equal(reply.record_count, request.count);
    return reply.first_offset;
}

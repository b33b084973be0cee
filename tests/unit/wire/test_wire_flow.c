/* test_wire_flow.c: the frames and flags that keep many frames in flight: their layout, byte by
 * byte, and the contents that must be dropped. */
#include "engine/wire/wire.h"

#include "tests/support/cmocka.h"
#include "tests/unit/wire/frame_fixture.h"

#include <string.h>

constexpr uint64_t LIMIT = 1ull << 63; /* All numbers are below this. */
constexpr int OK = WIRE_DROP_ok;
constexpr int BAD = WIRE_DROP_bad_field;

/* Valid frames. Zeros are records without a payload, each of RECORD_HEADER_BYTES. */
static const uint8_t zeros[FRAME_BYTES_MAX];
static const struct wire_frame leave = {.header = {.kind = WIRE_LEAVE}, .end = {.session = 0x1234}};
static const struct wire_frame receipt = {
    .header = {.kind = WIRE_RECEIPT, .from = 1},
    .receipt = {.session = 0x0102030405060708,
                .received_sequence = 0x1112131415161718,
                .arrived = 0x2122232425262728,
                .has_last = true},
};
static const struct wire_frame range = {
    .header = {.kind = WIRE_READ_RANGE},
    .read_range = {.offset = 0x0102030405060708,
                   .end = 0x1112131415161718,
                   .proof = 0x2122232425262728,
                   .skip = 0x3132,
                   .received = 0x41424344,
                   .window = 0x5152,
                   .frame_bytes = 0x0506,
                   .once = true},
};
static const struct wire_frame proof = {.header = {.kind = WIRE_READ_PROOF, .from = 1},
                                        .read_proof = {.proof = 0xf1f2f3f4f5f6f7f8}};
static const struct wire_frame fragment = {
    .header = {.kind = WIRE_REQUEST},
    .request = {.session = 4,
                .first_sequence = 1,
                .epoch = 1,
                .record_count = 1,
                .request_bytes = 3000,
                .offset = 1024,
                .pipelined = true},
    .payload = zeros,
    .payload_bytes = 1024,
};
static const struct wire_frame streamed = {
    .header = {.kind = WIRE_READ_REPLY, .from = 1},
    .read_reply = {.committed_offset = 9, .record_count = 2, .term = 4, .streamed = true},
    .payload = zeros,
    .payload_bytes = 2 * RECORD_HEADER_BYTES,
};

/* Encode the frame, write `count` bytes of `value` at byte `at`, and decode it. */
static enum wire_reason
decode_with(struct wire_frame frame, uint32_t at, uint64_t value, uint32_t count)
{
    frame.header.from_store = 1;
    uint8_t bytes[FRAME_BYTES_MAX];
    uint32_t frame_bytes = frame_write(&frame, bytes);
    memcpy(bytes + at, &value, count);
    frame_reseal(bytes, frame_bytes);
    const struct wire_self self = {.node = frame.header.from == 0 ? 2 : 0};
    return frame_decode(&self, bytes, frame_bytes);
}

static enum wire_reason decode(struct wire_frame frame)
{
    return decode_with(frame, 0, 0, 0);
}

static void flow_frames_and_leave_have_the_documented_layout(void **state)
{
    (void)state;
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    assert_int_equal(wire_encode(&leave, head), 88 + 8);
    assert_int_equal(head[6], 57);
    assert_int_equal(bytes_le(head + 88, 8), 0x1234);

    assert_int_equal(wire_encode(&receipt, head), 88 + 32);
    assert_int_equal(head[6], 58);
    assert_int_equal(bytes_le(head + 88, 8), 0x0102030405060708);
    assert_int_equal(bytes_le(head + 96, 8), 0x1112131415161718);
    assert_int_equal(bytes_le(head + 104, 8), 0x2122232425262728);
    assert_int_equal(bytes_le(head + 112, 8), 1);

    assert_int_equal(wire_encode(&range, head), 88 + 40);
    assert_int_equal(head[6], 59);
    assert_int_equal(bytes_le(head + 88, 8), 0x0102030405060708);
    assert_int_equal(bytes_le(head + 96, 8), 0x1112131415161718);
    assert_int_equal(bytes_le(head + 104, 8), 0x2122232425262728);
    assert_int_equal(bytes_le(head + 112, 4), 0x3132);
    assert_int_equal(bytes_le(head + 116, 4), 0x41424344);
    assert_int_equal(bytes_le(head + 120, 2), 0x5152);
    assert_int_equal(bytes_le(head + 122, 2), 0x0506);
    assert_int_equal(bytes_le(head + 124, 4), 1);
    struct wire_frame asking = range;
    asking.read_range.once = false;
    asking.read_range.asks = true;
    wire_encode(&asking, head);
    assert_int_equal(bytes_le(head + 124, 4), 2);

    assert_int_equal(wire_encode(&proof, head), 88 + 8);
    assert_int_equal(head[6], 60);
    assert_int_equal(bytes_le(head + 88, 8), 0xf1f2f3f4f5f6f7f8);
}

static void flags_of_request_and_read_reply_have_the_documented_layout(void **state)
{
    (void)state;
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    struct wire_frame frame = fragment;
    wire_encode(&frame, head);
    assert_int_equal(bytes_le(head + 124, 2), 1024);
    assert_int_equal(bytes_le(head + 126, 2), 1);
    frame.request.asks = true;
    wire_encode(&frame, head);
    assert_int_equal(bytes_le(head + 126, 2), 3);
    frame.request.offset = UINT16_MAX + 1;
    expect_assert_failure(wire_encode(&frame, head));

    frame = streamed;
    frame.read_reply.number = 0x01020304;
    wire_encode(&frame, head);
    assert_int_equal(bytes_le(head + 122, 2), 2);
    assert_int_equal(bytes_le(head + 124, 4), 0x01020304);
}

static void leave_names_a_session(void **state)
{
    (void)state;
    assert_int_equal(decode_with(leave, 88, 1, 8), OK);
    assert_int_equal(decode_with(leave, 88, LIMIT - 1, 8), OK);
    assert_int_equal(decode_with(leave, 88, 0, 8), BAD);
    assert_int_equal(decode_with(leave, 88, LIMIT, 8), BAD);
}

static void receipt_with_a_bad_field_is_dropped(void **state)
{
    (void)state;
    assert_int_equal(decode_with(receipt, 88, 0, 8), BAD);
    assert_int_equal(decode_with(receipt, 96, 0, 8), BAD);
    assert_int_equal(decode_with(receipt, 96, 1, 8), OK);
    assert_int_equal(decode_with(receipt, 96, LIMIT - 1, 8), OK);
    assert_int_equal(decode_with(receipt, 96, LIMIT, 8), BAD);
    assert_int_equal(decode_with(receipt, 104, 0, 8), OK);
    assert_int_equal(decode_with(receipt, 112, 0, 1), OK);
    assert_int_equal(decode_with(receipt, 112, 2, 1), BAD);
    for (uint32_t more = 0; more < 2; more++) {
        assert_int_equal(decode_with(receipt, 113, 1 + more, 1), more ? BAD : OK);
        assert_int_equal(decode_with(receipt, 114, 1535 + more, 2), more ? BAD : OK);
        assert_int_equal(decode_with(receipt, 116, 1572864 + more, 4), more ? BAD : OK);
    }
}

static void read_range_with_a_bad_field_is_dropped(void **state)
{
    (void)state;
    assert_int_equal(decode_with(range, 88, range.read_range.end, 8), OK);
    assert_int_equal(decode_with(range, 88, range.read_range.end + 1, 8), BAD);
    assert_int_equal(decode_with(range, 96, LIMIT - 1, 8), OK);
    assert_int_equal(decode_with(range, 96, LIMIT, 8), BAD);
    assert_int_equal(decode_with(range, 104, 0, 8), OK); /* The client has no proof yet. */
    assert_int_equal(decode_with(range, 112, LARGE_RECORD_BYTES_MAX, 4), OK);
    assert_int_equal(decode_with(range, 112, LARGE_RECORD_BYTES_MAX + 1, 4), BAD);
    assert_int_equal(decode_with(range, 122, 0, 2), BAD);
    assert_int_equal(decode_with(range, 122, ENTRY_FRAME_BYTES_MIN - 1, 2), BAD);
    assert_int_equal(decode_with(range, 122, ENTRY_FRAME_BYTES_MIN, 2), OK);
    assert_int_equal(decode_with(range, 122, FRAME_BYTES_MAX, 2), OK);
    assert_int_equal(decode_with(range, 122, FRAME_BYTES_MAX + 1, 2), BAD);
    for (uint32_t flags = 0; flags <= UINT8_MAX; flags++) {
        assert_int_equal(decode_with(range, 124, flags, 1), flags <= 15 ? OK : BAD);
    }
    for (uint32_t at = 125; at < 128; at++) {
        assert_int_equal(decode_with(range, at, 1, 1), BAD);
    }
}

static void asking_request_is_pipelined_and_a_pipelined_one_has_a_session(void **state)
{
    (void)state;
    struct wire_frame without_session = fragment;
    without_session.request.session = 0;
    without_session.request.epoch = 0;
    without_session.request.pipelined = false;
    for (uint32_t flags = 0; flags <= UINT8_MAX; flags++) {
        bool is_valid = flags == 0 || (flags & ~(2u | 4u | 16u)) == 1;
        assert_int_equal(decode_with(fragment, 126, flags, 1), is_valid ? OK : BAD);
        assert_int_equal(decode_with(without_session, 126, flags, 1), flags == 0 ? OK : BAD);
    }
    assert_int_equal(decode_with(fragment, 127, 1, 1), BAD);
}

static void only_a_pipelined_request_has_several_records_in_fragments(void **state)
{
    (void)state;
    struct wire_frame frame = fragment;
    frame.request.record_count = 2;
    assert_int_equal(decode(frame), OK);
    assert_int_equal(decode_with(frame, 126, 0, 1), BAD);
    frame.request.record_count = REQUEST_RECORDS_MAX;
    frame.request.request_bytes = REQUEST_BYTES_MAX;
    assert_int_equal(decode(frame), OK);
    assert_int_equal(decode_with(frame, 116, REQUEST_RECORDS_MAX + 1, 4), BAD);
    assert_int_equal(decode_with(frame, 120, frame.request.request_bytes + 8, 4), BAD);
    frame.request.offset = frame.request.request_bytes - frame.payload_bytes;
    assert_int_equal(decode(frame), OK);
    assert_int_equal(decode_with(frame, 124, frame.request.offset + 8, 2), BAD);
}

static void only_a_streamed_reply_has_a_number(void **state)
{
    (void)state;
    struct wire_frame frame = streamed;
    assert_int_equal(decode_with(frame, 124, UINT32_MAX, 4), OK);
    assert_int_equal(decode_with(frame, 123, 1, 1), BAD);
    frame.read_reply.streamed = false;
    assert_int_equal(decode(frame), OK);
    for (uint32_t at = 124; at < 128; at++) {
        assert_int_equal(decode_with(frame, at, 1, 1), BAD);
    }
}

static void only_a_streamed_reply_has_a_part_behind_other_records(void **state)
{
    (void)state;
    for (uint32_t count = 0; count <= 2; count++) {
        struct wire_frame frame = streamed;
        frame.read_reply.record_count = count;
        frame.read_reply.term = count;
        frame.payload_bytes = count * RECORD_HEADER_BYTES;
        assert_int_equal(decode_with(frame, 122, 1, 1), count == 1 ? OK : BAD);
        assert_int_equal(decode_with(frame, 122, 2, 1), OK);
        assert_int_equal(decode_with(frame, 122, 3, 1), count >= 1 ? OK : BAD);
        assert_int_equal(decode_with(frame, 122, 6, 1), BAD);
    }
}

static void only_a_few_zeros_follow_the_records_of_a_streamed_reply(void **state)
{
    (void)state;
    for (uint32_t padding_bytes = 1; padding_bytes <= WIRE_STREAM_PADDING_BYTES; padding_bytes++) {
        struct wire_frame frame = streamed;
        frame.payload_bytes += padding_bytes;
        assert_int_equal(decode(frame), padding_bytes < 40 ? OK : BAD);
        assert_int_equal(decode_with(frame, 122, 0, 1), BAD);
        for (uint32_t i = streamed.payload_bytes; i < frame.payload_bytes; i++) {
            assert_int_equal(decode_with(frame, 88 + 48 + i, 1, 1), BAD);
        }
        frame.read_reply.record_count = 0;
        frame.read_reply.term = 0;
        frame.payload_bytes = padding_bytes;
        assert_int_equal(decode(frame), BAD);
    }
}

static void only_a_pipelined_request_has_an_admission_number(void **state)
{
    (void)state;
    struct wire_frame frame = fragment;
    frame.header.term = wire_first_admission(UINT64_MAX) + UINT32_MAX;
    assert_int_equal(decode(frame), OK);
    assert_int_equal(decode_with(frame, 126, 0, 1), BAD);
}

static void only_a_large_request_has_the_higher_limits(void **state)
{
    (void)state;
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    struct wire_frame frame = fragment;
    frame.request.large = true;
    frame.request.record_count = 16384;
    frame.request.request_bytes = 1572864;
    frame.request.offset = 0x170400;
    assert_int_equal(decode(frame), BAD); /* It lacks an admission number. */
    frame.header.term = wire_first_admission(1);
    assert_int_equal(decode(frame), OK);
    wire_encode(&frame, head);
    assert_int_equal(bytes_le(head + 124, 4), 0x17090400);
    assert_int_equal(decode_with(frame, 116, 16385, 4), BAD);
    assert_int_equal(decode_with(frame, 120, 1572872, 4), BAD);
    assert_int_equal(decode_with(frame, 126, 1, 1), BAD);
    assert_int_equal(decode_with(frame, 127, 0x18, 1), BAD);
    assert_int_equal(decode_with(fragment, 127, 1, 1), BAD);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(flow_frames_and_leave_have_the_documented_layout),
        cmocka_unit_test(flags_of_request_and_read_reply_have_the_documented_layout),
        cmocka_unit_test(leave_names_a_session),
        cmocka_unit_test(receipt_with_a_bad_field_is_dropped),
        cmocka_unit_test(read_range_with_a_bad_field_is_dropped),
        cmocka_unit_test(asking_request_is_pipelined_and_a_pipelined_one_has_a_session),
        cmocka_unit_test(only_a_pipelined_request_has_several_records_in_fragments),
        cmocka_unit_test(only_a_streamed_reply_has_a_number),
        cmocka_unit_test(only_a_streamed_reply_has_a_part_behind_other_records),
        cmocka_unit_test(only_a_few_zeros_follow_the_records_of_a_streamed_reply),
        cmocka_unit_test(only_a_pipelined_request_has_an_admission_number),
        cmocka_unit_test(only_a_large_request_has_the_higher_limits),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

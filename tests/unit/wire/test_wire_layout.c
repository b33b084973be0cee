/* test_wire_layout.c: the layout of frames between nodes, byte by byte. */
#include "engine/wire/wire.h"

#include "engine/base/crc.h"
#include "tests/support/cmocka.h"
#include "tests/unit/wire/frame_fixture.h"

#include <string.h>

static void header_has_the_documented_layout(void **state)
{
    (void)state;
    struct wire_frame frame = {
        .header = {.kind = WIRE_READ,
                   .from = 0,
                   .to = 3,
                   .group = 0x1122,
                   .cluster = 0x0102030405060708,
                   .from_store = 0x1112131415161718,
                   .from_incarnation = 0x2122232425262728,
                   .to_incarnation = 0x3132333435363738,
                   .token = 0x5152535455565758},
        .read = {.offset = 0x6162636465666768, .skip = 0x717273},
    };
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    assert_int_equal(wire_encode(&frame, head), 88 + 16);
    assert_memory_equal(head, "THOF", 4);
    assert_int_equal(bytes_le(head + 4, 2), WIRE_VERSION);
    assert_int_equal(head[6], WIRE_READ);
    assert_int_equal(head[7], 0);
    assert_int_equal(head[8], 0);
    assert_int_equal(head[9], 3);
    assert_int_equal(bytes_le(head + 10, 2), 0x1122);
    assert_int_equal(bytes_le(head + 12, 4), 104);
    assert_int_equal(bytes_le(head + 20, 4), 0);
    assert_int_equal(bytes_le(head + 24, 8), 0x0102030405060708);
    assert_int_equal(bytes_le(head + 32, 8), 0x1112131415161718);
    assert_int_equal(bytes_le(head + 40, 8), 0x2122232425262728);
    assert_int_equal(bytes_le(head + 48, 8), 0x3132333435363738);
    assert_int_equal(bytes_le(head + 56, 8), 0);
    assert_int_equal(bytes_le(head + 64, 8), 0x5152535455565758);
    assert_int_equal(bytes_le(head + 72, 8) | bytes_le(head + 80, 8), 0);
    assert_int_equal(bytes_le(head + 88, 8), 0x6162636465666768);
    assert_int_equal(bytes_le(head + 96, 4), 0x717273);
    assert_int_equal(bytes_le(head + 100, 4), 0);
    uint64_t crc = bytes_le(head + 16, 4);
    memset(head + 16, 0, 4);
    assert_int_equal(crc, crc32c(0, head, 104));
}

static void entry_has_the_documented_layout(void **state)
{
    (void)state;
    struct wire_frame frame = {
        .header = {.kind = WIRE_ENTRY, .from = 1, .to = 2, .term = 9},
        .entry = {.stream_number = 0x01020304,
                  .fragment_bytes = 0x0500,
                  .pages = 2,
                  .used_bytes = 0x1234,
                  .offset = 0x0500,
                  .id = {.term = 8, .index = 0x21},
                  .previous_term = 7,
                  .position = 0x345000,
                  .commit_index = 0x20,
                  .last_mark = {.position = 0x346001, .term_low = 8, .crc = 0x99aabbcc}},
    };
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    assert_int_equal(wire_encode(&frame, head), 88 + 72);
    assert_int_equal(bytes_le(head + 56, 8), 9);
    assert_int_equal(bytes_le(head + 88, 4), 0x01020304);
    assert_int_equal(bytes_le(head + 92, 2), 0x0500);
    assert_int_equal(head[94], 2);
    assert_int_equal(head[95], 0);
    assert_int_equal(bytes_le(head + 96, 4), 0x1234);
    assert_int_equal(bytes_le(head + 100, 4), 0x0500);
    assert_int_equal(bytes_le(head + 104, 8), 8);
    assert_int_equal(bytes_le(head + 112, 8), 0x21);
    assert_int_equal(bytes_le(head + 120, 8), 7);
    assert_int_equal(bytes_le(head + 128, 8), 0x345000);
    assert_int_equal(bytes_le(head + 136, 8), 0x20);
    assert_int_equal(bytes_le(head + 144, 8), 0x346001);
    assert_int_equal(bytes_le(head + 152, 4), 8);
    assert_int_equal(bytes_le(head + 156, 4), 0x99aabbcc);
}

static void ack_has_the_documented_layout(void **state)
{
    (void)state;
    struct wire_frame frame = {
        .header = {.kind = WIRE_ACK, .from = 1, .to = 2, .term = 9},
        .ack = {.stream_number = 0x01020304,
                .bootstrapped = true,
                .has_missing = true,
                .probe = 0x0c,
                .frame_bytes = 0x0d0e,
                .hint = {.term = 3, .index = 4},
                .verified_index = 6,
                .durable_index = 5,
                .received_index = 7,
                .credit_position = 0x8000,
                .space_position = 0x9000,
                .missing_index = 10,
                .missing_bitmap = 11,
                .threshold = {.term = 9, .index = 12}},
    };
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    assert_int_equal(wire_encode(&frame, head), 88 + 96);
    assert_int_equal(bytes_le(head + 88, 4), 0x01020304);
    assert_int_equal(bytes_le(head + 92, 1), 6);
    assert_int_equal(bytes_le(head + 93, 1), 0x0c);
    assert_int_equal(bytes_le(head + 94, 2), 0x0d0e);
    const uint64_t expected[] = {3, 4, 6, 5, 7, 0x8000, 0x9000, 10, 11, 9, 12};
    for (uint32_t i = 0; i < 11; i++) {
        assert_int_equal(bytes_le(head + 96 + 8 * i, 8), expected[i]);
    }
}

static void probe_has_the_documented_layout(void **state)
{
    (void)state;
    static const uint8_t padding[1000];
    struct wire_frame frame = {
        .header = {.kind = WIRE_PROBE, .from = 1, .to = 2, .term = 9},
        .probe = {.stream_number = 0x01020304, .number = 5},
        .payload = padding,
        .payload_bytes = sizeof padding,
    };
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    assert_int_equal(wire_encode(&frame, head), 88 + 8);
    assert_int_equal(head[6], 9);
    assert_int_equal(bytes_le(head + 12, 4), 88 + 8 + 1000);
    assert_int_equal(bytes_le(head + 88, 4), 0x01020304);
    assert_int_equal(bytes_le(head + 92, 4), 5);
    frame.probe.number = 0;
    expect_assert_failure(wire_encode(&frame, head));
}

static void messages_have_the_documented_layout(void **state)
{
    (void)state;
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    struct wire_frame append = {
        .message = {
            .kind = RAFT_APPEND,
            .from = 1,
            .to = 2,
            .from_store = 0xaa,
            .from_incarnation = 0xbb,
            .term = 5,
            .token = 6,
            .append = {.stream_number = 7, .prev = {4, 9}, .commit_index = 8, .rolled_back = 10}}};
    assert_int_equal(wire_encode(&append, head), 88 + 40);
    assert_int_equal(head[6], WIRE_APPEND);
    assert_int_equal(bytes_le(head + 32, 8), 0xaa);
    assert_int_equal(bytes_le(head + 40, 8), 0xbb);
    assert_int_equal(bytes_le(head + 64, 8), 6);
    assert_int_equal(bytes_le(head + 88, 4), 7);
    assert_int_equal(bytes_le(head + 96, 8), 4);
    assert_int_equal(bytes_le(head + 104, 8), 9);
    assert_int_equal(bytes_le(head + 112, 8), 8);
    assert_int_equal(bytes_le(head + 120, 8), 10);

    struct wire_frame said = {.message = {.kind = RAFT_VOTE_REPLY,
                                          .from = 1,
                                          .to = 2,
                                          .term = 5,
                                          .vote_reply = {.granted = true, .rolled_back = 10}}};
    assert_int_equal(wire_encode(&said, head), 88 + 32);
    assert_int_equal(bytes_le(head + 88, 8), 1);
    assert_int_equal(bytes_le(head + 96, 8), 10);

    struct wire_frame vote = {
        .message = {.kind = RAFT_VOTE, .from = 1, .to = 2, .term = 5, .vote = {{4, 9}, true}}};
    assert_int_equal(wire_encode(&vote, head), 88 + 24);
    assert_int_equal(bytes_le(head + 88, 8), 4);
    assert_int_equal(bytes_le(head + 96, 8), 9);
    assert_int_equal(bytes_le(head + 104, 8), 1);

    struct wire_frame order = {.message = {.kind = RAFT_TIMEOUT_NOW,
                                           .from = 1,
                                           .to = 2,
                                           .term = 5,
                                           .token = 6,
                                           .timeout_now = {{4, 9}}}};
    order.header.kind = WIRE_TIMEOUT_NOW;
    assert_int_equal(wire_encode(&order, head), 88 + 16);
    assert_int_equal(head[6], 8);
    assert_int_equal(bytes_le(head + 64, 8), 6);
    assert_int_equal(bytes_le(head + 88, 8), 4);
    assert_int_equal(bytes_le(head + 96, 8), 9);
}

static void repair_frames_have_the_documented_layout(void **state)
{
    (void)state;
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    struct wire_frame ask = {
        .header = {.kind = WIRE_REPAIR_REQUEST, .from = 1, .to = 2, .term = 9},
        .repair_request = {.id = {.term = 7, .index = 8}, .end_position = 0x9000},
    };
    assert_int_equal(wire_encode(&ask, head), 88 + 24);
    assert_int_equal(head[6], 10);
    assert_int_equal(bytes_le(head + 88, 8), 7);
    assert_int_equal(bytes_le(head + 96, 8), 8);
    assert_int_equal(bytes_le(head + 104, 8), 0x9000);
    struct wire_frame say = {
        .header = {.kind = WIRE_REPAIR_REPLY, .from = 2, .to = 1, .term = 3},
        .repair_reply = {.what = WIRE_REPAIR_TRIMMED,
                         .id = {.term = 7, .index = 8},
                         .last = {.term = 2, .index = 6}},
    };
    assert_int_equal(wire_encode(&say, head), 88 + 40);
    assert_int_equal(head[6], 12);
    assert_int_equal(bytes_le(head + 88, 8), 2);
    assert_int_equal(bytes_le(head + 96, 8), 7);
    assert_int_equal(bytes_le(head + 104, 8), 8);
    assert_int_equal(bytes_le(head + 112, 8), 2);
    assert_int_equal(bytes_le(head + 120, 8), 6);
    assert_int_equal(wire_head_bytes(WIRE_REPAIR_ENTRY), wire_head_bytes(WIRE_ENTRY));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(header_has_the_documented_layout),
        cmocka_unit_test(entry_has_the_documented_layout),
        cmocka_unit_test(ack_has_the_documented_layout),
        cmocka_unit_test(probe_has_the_documented_layout),
        cmocka_unit_test(messages_have_the_documented_layout),
        cmocka_unit_test(repair_frames_have_the_documented_layout),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

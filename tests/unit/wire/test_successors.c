/* test_successors.c: fragments with predicted heads, against the codec for single frames. */
#include "engine/wire/outbox.h"
#include "engine/wire/reassembly.h"
#include "tests/support/cmocka.h"

#include <string.h>

constexpr uint32_t CLUSTER = 77;
constexpr uint32_t COUNT = 40; /* Full fragments, which need more than one burst. */
constexpr uint32_t BYTES = FRAGMENT_BYTES_MIN;
constexpr uint32_t CRC_AT = 16;

static const struct wire_self self = {.cluster = CLUSTER, .node = 2, .peers = 1u << 1};
static const enum wire_kind kinds[] = {WIRE_ENTRY, WIRE_REQUEST};
static alignas(8) uint8_t entry[ENTRY_BYTES_MAX];
static uint8_t data[COUNT + 1][FRAME_BYTES_USUAL];
static struct nic_frame frames[COUNT + 1];
static uint32_t frame_count;

static uint32_t tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count)
{
    (void)nic;
    for (const struct nic_send *send = sends; send < sends + count; send++, frame_count++) {
        assert_true(frame_count <= COUNT);
        memcpy(data[frame_count], send->head, send->head_bytes);
        memcpy(data[frame_count] + send->head_bytes, send->body, send->body_bytes);
        frames[frame_count] = (struct nic_frame){.data = data[frame_count],
                                                 .bytes = send->head_bytes + send->body_bytes};
    }
    return count;
}

static void send_frame(const struct wire_frame *frame)
{
    static const struct nic_ops ops = {.tx_burst = tx_burst};
    static struct nic nic = {.ops = &ops, .frame_bytes_max = FRAME_BYTES_USUAL};
    static struct outbox outbox = {.nic = &nic};
    outbox_put(&outbox, (struct nic_address){IP_V4(1), 1}, frame);
    (void)outbox_flush(&outbox);
}

/* A full fragment. Behind COUNT of them the entry has a few bytes, and the request a full one. */
static struct wire_frame fragment(enum wire_kind kind, uint32_t number)
{
    struct wire_frame frame = {.header = {.kind = (uint8_t)kind,
                                          .to = 2,
                                          .cluster = CLUSTER,
                                          .from_store = 5,
                                          .from_incarnation = 1},
                               .payload = entry + NODE_HEADER_BYTES + number * BYTES,
                               .payload_bytes = BYTES};
    if (kind == WIRE_ENTRY) {
        frame.header.from = 1;
        frame.header.term = 1;
        frame.entry = reassembly_describe(entry, BYTES);
        frame.entry.offset = number * BYTES;
    } else {
        frame.request = (struct wire_request){
            .record_count = 1, .request_bytes = (COUNT + 1) * BYTES, .offset = number * BYTES};
    }
    return frame;
}

/* Send COUNT fragments at once, and one more of the same size by itself. */
static void send_all(enum wire_kind kind)
{
    for (uint32_t i = 0; i < sizeof entry; i++) {
        entry[i] = (uint8_t)(i % 251);
    }
    entry_seal(entry, &(struct entry_header){.kind = ENTRY_TRIM,
                                             .cluster = CLUSTER,
                                             .term = 1,
                                             .index = 1,
                                             .body_bytes = COUNT * BYTES});
    struct wire_frame frame = fragment(kind, 0);
    frame.successor_count = successors_max(&frame);
    frame_count = 0;
    send_frame(&frame);
    assert_int_equal(frame_count, COUNT);
    frame = fragment(kind, COUNT);
    send_frame(&frame);
}

static struct wire_frame receive(uint32_t first, uint32_t count)
{
    struct wire_counters counters = {0};
    struct wire_frame frame;
    assert_int_equal(wire_receive(&self, &frames[first], &frame, &counters), WIRE_DROP_ok);
    successors_receive(&frame, &frames[first], count, &counters);
    assert_int_equal(counters.ok, 1 + frame.successor_count);
    return frame;
}

static void successors_have_the_bytes_of_frames_that_are_encoded_alone(void **state)
{
    (void)state;
    for (uint32_t k = 0; k < 2; k++) {
        send_all(kinds[k]);
        for (uint32_t i = 0; i < COUNT; i++) {
            uint8_t head[WIRE_HEAD_BYTES_MAX];
            const struct wire_frame alone = fragment(kinds[k], i);
            uint32_t head_bytes = wire_encode(&alone, head);
            assert_memory_equal(data[i], head, head_bytes);
            assert_memory_equal(data[i] + head_bytes, alone.payload, BYTES);
        }
    }
}

static void successors_end_with_the_burst_and_before_the_last_fragment(void **state)
{
    (void)state;
    for (uint32_t k = 0; k < 2; k++) {
        send_all(kinds[k]);
        assert_int_equal(receive(0, 5).successor_count, 4);
        for (uint32_t first = 0; first < COUNT; first++) {
            const struct wire_frame frame = receive(first, COUNT + 1 - first);
            assert_int_equal(frame.successor_count, COUNT - 1 - first);
            assert_memory_equal(successor_payload(&frame, frame.successor_count),
                                fragment(kinds[k], COUNT - 1).payload, BYTES);
        }
    }
}

static void assert_each_bit_counts(uint32_t bytes)
{
    assert_int_equal(receive(0, 4).successor_count, 3);
    for (uint32_t bit = 0; bit < 8 * bytes; bit++) {
        data[2][bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_equal(receive(0, 4).successor_count, 1);
        data[2][bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
}

static void frame_with_a_flipped_bit_is_no_successor(void **state)
{
    (void)state;
    for (uint32_t k = 0; k < 2; k++) {
        send_all(kinds[k]); /* Page marks, not the CRC, cover the payload of an entry. */
        assert_each_bit_counts(wire_head_bytes(kinds[k]) + (kinds[k] == WIRE_REQUEST ? BYTES : 0));
        for (uint32_t i = 0; i < COUNT; i++) {
            frames[i].was_sealed = true;
            memset(data[i] + CRC_AT, 0, sizeof(uint32_t));
        }
        assert_each_bit_counts(wire_head_bytes(kinds[k]));
    }
}

static void frame_of_another_sender_length_or_place_is_no_successor(void **state)
{
    (void)state;
    for (uint32_t k = 0; k < 2; k++) {
        send_all(kinds[k]);
        struct nic_frame others[] = {frames[2], frames[2], frames[2], frames[2],
                                     frames[2], frames[1], frames[3]};
        others[0].from.ip.words[3]++;
        others[1].from.port++;
        others[2].role = NIC_ROLE_READER;
        others[3].was_sealed = true;
        others[4].bytes--;
        for (uint32_t i = 0; i < sizeof others / sizeof others[0]; i++) {
            frames[2] = others[i];
            assert_int_equal(receive(0, 4).successor_count, 1);
        }
    }
}

static void reassembly_keeps_the_fragments_that_it_has(void **state)
{
    (void)state;
    static uint8_t copy[ENTRY_BYTES_MAX];
    send_all(WIRE_ENTRY);
    struct wire_frame frame = receive(2, 2);
    struct reassembly reassembly = reassembly_begin(&frame.entry);
    assert_false(reassembly_put(&reassembly, copy, &frame));
    data[3][frames[3].bytes - 1] ^= 1;
    frame = receive(1, 5);
    assert_int_equal(reassembly_new(&reassembly, &frame), 0x32);
    assert_false(reassembly_put(&reassembly, copy, &frame));
    assert_memory_equal(copy + NODE_HEADER_BYTES + BYTES, fragment(WIRE_ENTRY, 1).payload,
                        5 * BYTES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(successors_have_the_bytes_of_frames_that_are_encoded_alone),
        cmocka_unit_test(successors_end_with_the_burst_and_before_the_last_fragment),
        cmocka_unit_test(frame_with_a_flipped_bit_is_no_successor),
        cmocka_unit_test(frame_of_another_sender_length_or_place_is_no_successor),
        cmocka_unit_test(reassembly_keeps_the_fragments_that_it_has),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

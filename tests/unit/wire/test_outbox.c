/* test_outbox.c: collects frames into bursts for a nic that counts its calls. */
#include "engine/wire/outbox.h"
#include "tests/support/cmocka.h"

#include <string.h>

constexpr uint32_t CLUSTER = 77;

struct counting_nic {
    struct nic nic; /* First, so that the pointers are equal. */
    uint32_t bursts;
    uint32_t frames;
    uint32_t refused_count; /* How many frames of each burst the nic refuses. */
    uint64_t tokens[256];
    uint8_t last_payload[64];
};

static struct counting_nic nic;
static struct outbox outbox;

static uint32_t tx_burst(struct nic *base, const struct nic_send *sends, uint32_t count)
{
    struct counting_nic *counting = (struct counting_nic *)(void *)base;
    const struct wire_self self = {.cluster = CLUSTER, .incarnation = 3};
    uint32_t accepted_count = count > counting->refused_count ? count - counting->refused_count : 0;
    counting->bursts++;
    for (uint32_t i = 0; i < accepted_count; i++) {
        static alignas(8) uint8_t data[FRAME_BYTES_MAX];
        struct wire_frame frame;
        struct wire_counters counters = {0};
        memcpy(data, sends[i].head, sends[i].head_bytes);
        if (sends[i].body_bytes > 0) {
            memcpy(data + sends[i].head_bytes, sends[i].body, sends[i].body_bytes);
        }
        enum wire_reason reason =
            wire_decode(&self, data, sends[i].head_bytes + sends[i].body_bytes, &frame, &counters);
        assert_int_equal(reason, WIRE_DROP_ok);
        assert_int_equal(sends[i].to.port, 100 + frame.header.token);
        counting->tokens[counting->frames++] = frame.header.token;
        memcpy(counting->last_payload, frame.payload, frame.payload_bytes);
    }
    base->counters.tx_dropped += count - accepted_count;
    base->tx_refused = nic_frames_between(accepted_count, count);
    return accepted_count;
}

static const struct nic_ops ops = {.tx_burst = tx_burst};

static int setup(void **state)
{
    (void)state;
    memset(&nic, 0, sizeof nic);
    memset(&outbox, 0, sizeof outbox);
    nic.nic = (struct nic){.ops = &ops, .frame_bytes_max = FRAME_BYTES_MAX};
    outbox.nic = &nic.nic;
    return 0;
}

static const uint8_t record[RECORD_HEADER_BYTES + 8] = {8, [RECORD_HEADER_BYTES] = 'a'};

static void put(uint64_t token, const uint8_t *payload)
{
    struct wire_frame frame = {
        .header = {.kind = WIRE_READ_REPLY,
                   .from = 1,
                   .cluster = CLUSTER,
                   .from_store = 5,
                   .from_incarnation = 1,
                   .to_incarnation = 3,
                   .token = token},
        .read_reply = {.committed_offset = 9, .record_count = 1, .status = WIRE_OK, .term = 2},
        .payload = payload,
        .payload_bytes = sizeof record,
    };
    outbox_put(&outbox, (struct nic_address){.ip = IP_V4(1), .port = (uint16_t)(100 + token)},
               &frame);
}

static void flush_sends_all_frames_together_and_in_order(void **state)
{
    (void)state;
    for (uint64_t i = 1; i <= 5; i++) {
        put(i, record);
    }
    assert_int_equal(nic.bursts, 0);
    assert_int_equal(outbox_flush(&outbox), 5);
    assert_int_equal(nic.bursts, 1);
    for (uint64_t i = 1; i <= 5; i++) {
        assert_int_equal(nic.tokens[i - 1], i);
    }
}

static void full_burst_is_sent_at_once(void **state)
{
    (void)state;
    for (uint64_t i = 1; i <= 2 * TX_BURST_MAX + 3; i++) {
        put(i, record);
    }
    assert_int_equal(nic.bursts, 2);
    assert_int_equal(nic.frames, 2 * TX_BURST_MAX);
    assert_int_equal(outbox_flush(&outbox), 3);
    assert_int_equal(nic.frames, 2 * TX_BURST_MAX + 3);
    assert_int_equal(nic.tokens[2 * TX_BURST_MAX + 2], 2 * TX_BURST_MAX + 3);
}

static void flush_of_an_empty_outbox_does_not_call_the_nic(void **state)
{
    (void)state;
    assert_int_equal(outbox_flush(&outbox), 0);
    put(1, record);
    assert_int_equal(outbox_flush(&outbox), 1);
    assert_int_equal(outbox_flush(&outbox), 0);
    assert_int_equal(nic.bursts, 1);
}

static void payload_is_not_copied_before_the_flush(void **state)
{
    (void)state;
    uint8_t payload[sizeof record];
    memcpy(payload, record, sizeof record);
    put(1, payload);
    assert_ptr_equal(outbox.sends[0].body, payload);
    assert_int_equal(outbox_flush(&outbox), 1);
    assert_int_equal(nic.last_payload[RECORD_HEADER_BYTES], 'a');
}

static void frame_that_the_nic_refuses_is_lost_without_a_backlog(void **state)
{
    (void)state;
    nic.refused_count = 2;
    for (uint64_t i = 1; i <= 5; i++) {
        put(i, record);
    }
    assert_int_equal(outbox_flush(&outbox), 5);
    assert_int_equal(nic.frames, 3);
    nic.refused_count = 0;
    put(6, record);
    assert_int_equal(outbox_flush(&outbox), 1);
    assert_int_equal(nic.tokens[3], 6);
}

static void frame_above_the_limit_of_the_nic_asserts(void **state)
{
    (void)state;
    nic.nic.frame_bytes_max = FRAME_BYTES_MIN;
    expect_assert_failure(put(1, record));
}

/* The port is full, and refuses frames 1 and 2. */
static void begin_backlog(const uint8_t *payload)
{
    static alignas(8) uint8_t memory[BACKLOG_BYTES];
    outbox.backlog.bytes = memory;
    nic.refused_count = TX_BURST_MAX;
    put(1, payload);
    put(2, payload);
    (void)outbox_flush(&outbox);
    port_backlog_poll(&outbox.backlog, &nic.nic, 1);
    assert_false(outbox_has_room(&outbox, false));
}

static void refused_frames_keep_their_order_and_their_bytes(void **state)
{
    (void)state;
    uint8_t payload[sizeof record];
    memcpy(payload, record, sizeof record);
    begin_backlog(payload);
    memset(payload, 0, sizeof payload);
    nic.refused_count = 0;
    put(3, record);
    (void)outbox_flush(&outbox);
    port_backlog_poll(&outbox.backlog, &nic.nic, outbox.backlog.retry.due_ns - 1);
    assert_int_equal(nic.frames, 0);
    port_backlog_poll(&outbox.backlog, &nic.nic, outbox.backlog.retry.due_ns);
    const uint64_t expected[] = {1, 2, 3, 0};
    assert_memory_equal(nic.tokens, expected, sizeof expected);
    assert_int_equal(nic.nic.counters.tx_dropped, 0);
    assert_true(outbox_has_room(&outbox, true));
}

static void frames_that_a_port_never_takes_count_as_dropped_once(void **state)
{
    (void)state;
    begin_backlog(record);
    for (uint32_t i = 0; i < BACKLOG_BYTES / WIRE_HEADER_BYTES; i++) { /* More than fit. */
        put(3, record);
    }
    (void)outbox_flush(&outbox);
    while (outbox_has_backlog(&outbox)) {
        assert_true(outbox.backlog.retry.due_ns < 2 * BACKLOG_STUCK_NS);
        port_backlog_poll(&outbox.backlog, &nic.nic, outbox.backlog.retry.due_ns);
    }
    assert_int_equal(nic.nic.counters.tx_dropped, 2 + BACKLOG_BYTES / WIRE_HEADER_BYTES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(flush_sends_all_frames_together_and_in_order, setup),
        cmocka_unit_test_setup(full_burst_is_sent_at_once, setup),
        cmocka_unit_test_setup(flush_of_an_empty_outbox_does_not_call_the_nic, setup),
        cmocka_unit_test_setup(payload_is_not_copied_before_the_flush, setup),
        cmocka_unit_test_setup(frame_that_the_nic_refuses_is_lost_without_a_backlog, setup),
        cmocka_unit_test_setup(frame_above_the_limit_of_the_nic_asserts, setup),
        cmocka_unit_test_setup(refused_frames_keep_their_order_and_their_bytes, setup),
        cmocka_unit_test_setup(frames_that_a_port_never_takes_count_as_dropped_once, setup),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

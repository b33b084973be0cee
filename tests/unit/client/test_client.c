/* test_client.c: which replies a client accepts, and whom it presumes to lead. */
#include "engine/client/protocol/client.h"

#include "tests/support/cmocka.h"

#include <stdlib.h>
#include <string.h>

constexpr uint32_t FRAMES_MAX = 256;
constexpr uint32_t CLUSTER = 0x9f3c;
constexpr uint32_t CLIENT_ID = 0x77;
constexpr uint32_t NODE_COUNT = 3;
constexpr uint32_t TIMEOUT_NS = 1'000'000;

/* A port whose other end is the test. */
struct nic_end {
    struct nic nic;
    uint8_t sent[FRAMES_MAX][FRAME_BYTES_MAX];
    uint32_t sent_bytes[FRAMES_MAX];
    struct nic_address sent_to[FRAMES_MAX];
    uint32_t sent_count;
    uint8_t due[FRAMES_MAX][FRAME_BYTES_MAX];
    uint32_t due_bytes[FRAMES_MAX];
    uint32_t due_count;
    uint32_t due_sent;
};

static uint32_t end_rx(struct nic *nic, struct nic_frame *frames, uint32_t frames_max)
{
    struct nic_end *end = (struct nic_end *)(void *)nic;
    uint32_t count = 0;
    while (count < frames_max && end->due_sent < end->due_count) {
        frames[count++] = (struct nic_frame){.data = end->due[end->due_sent],
                                             .bytes = end->due_bytes[end->due_sent]};
        end->due_sent++;
    }
    if (end->due_sent == end->due_count) {
        end->due_sent = end->due_count = 0;
    }
    return count;
}

static void end_release(struct nic *nic, const struct nic_frame *frames, uint32_t count)
{
    (void)nic;
    (void)frames;
    (void)count;
}

static uint32_t end_tx(struct nic *nic, const struct nic_send *sends, uint32_t count)
{
    struct nic_end *end = (struct nic_end *)(void *)nic;
    for (uint32_t i = 0; i < count; i++) {
        if (end->sent_count == FRAMES_MAX) {
            return i;
        }
        uint8_t *to = end->sent[end->sent_count];
        assert_true(sends[i].head_bytes + sends[i].body_bytes <= nic->frame_bytes_max);
        memcpy(to, sends[i].head, sends[i].head_bytes);
        if (sends[i].body_bytes > 0) {
            memcpy(to + sends[i].head_bytes, sends[i].body, sends[i].body_bytes);
        }
        end->sent_to[end->sent_count] = sends[i].to;
        end->sent_bytes[end->sent_count++] = sends[i].head_bytes + sends[i].body_bytes;
    }
    return count;
}

static const struct nic_ops end_ops = {
    .rx_burst = end_rx, .rx_release = end_release, .tx_burst = end_tx};

struct fixture {
    struct nic_end end;
    struct mem mem;
    struct client *client;
};

static struct client_config make_config(void)
{
    struct client_config config = {
        .cluster = CLUSTER,
        .id = CLIENT_ID,
        .node_count = NODE_COUNT,
        .read_timeout_ns = TIMEOUT_NS,
        .seed = 1,
    };
    for (uint32_t i = 0; i < NODE_COUNT; i++) {
        config.nodes[i].id = (uint8_t)(i + 1);
        config.nodes[i].address = (struct nic_address){IP_V4(0x0a000001 + i), 7000};
    }
    return config;
}

static struct fixture *begin(void)
{
    struct fixture *f = calloc(1, sizeof *f);
    assert_non_null(f);
    f->end.nic.ops = &end_ops;
    f->end.nic.frame_bytes_max = 1472;
    struct client_config config = make_config();
    assert_int_equal(mem_open(&f->mem, client_memory_bytes()), 0);
    f->client = client_init(&f->mem, &config, &f->end.nic);
    mem_freeze(&f->mem);
    client_set_leader(f->client, 1);
    return f;
}

static void end(struct fixture *f)
{
    mem_close(&f->mem);
    free(f);
}

/* Decode a frame of the client, as the node that it was sent to. */
static struct wire_frame sent(struct fixture *f, uint32_t number)
{
    struct wire_frame frame;
    struct wire_counters counters = {0};
    uint8_t to = f->end.sent[number][9];
    struct wire_self self = {.cluster = CLUSTER, .node = to, .peers = 0};
    assert_true(number < f->end.sent_count);
    assert_int_equal(
        wire_decode(&self, f->end.sent[number], f->end.sent_bytes[number], &frame, &counters), 0);
    assert_int_equal(ip_to_v4(f->end.sent_to[number].ip), 0x0a000000 + to);
    return frame;
}

static void count_frame(void *context, const struct wire_frame *frame, uint64_t now_ns)
{
    (void)frame;
    (void)now_ns;
    (*(uint32_t *)context)++;
}

static void reply_to_another_process_is_dropped(void **state)
{
    (void)state;
    struct fixture *f = begin();
    uint32_t received = 0;
    client_listen(f->client, WIRE_REPLY, count_frame, &received);
    for (uint32_t i = 0; i < 2; i++) {
        struct wire_frame frame = {.header = {.kind = WIRE_REPLY,
                                              .from = 1,
                                              .cluster = CLUSTER,
                                              .from_store = 9,
                                              .to_incarnation = CLIENT_ID + i},
                                   .reply = {.record_count = 1}};
        f->end.due_bytes[f->end.due_count++] = wire_encode(&frame, f->end.due[i]);
    }
    client_poll(f->client, 200);
    assert_int_equal(received, 1);
    assert_int_equal(client_wire_counters(f->client)->wrong_boot, 1);
    end(f);
}

/* Any sender that knows the cluster id can send such a frame, without an incarnation. */
static void reply_without_a_listener_is_dropped(void **state)
{
    (void)state;
    struct fixture *f = begin();
    struct wire_frame frame = {.header = {.kind = WIRE_STATS_REPLY,
                                          .from = 1,
                                          .cluster = CLUSTER,
                                          .from_store = 9,
                                          .from_incarnation = 1},
                               .stats_reply = {.total = 1, .first = 1}};
    f->end.due_bytes[0] = wire_encode(&frame, f->end.due[0]);
    frame.header.kind = WIRE_TRANSFER_REPLY;
    frame.transfer_reply = (struct wire_transfer_reply){0};
    f->end.due_bytes[1] = wire_encode(&frame, f->end.due[1]);
    f->end.due_count = 2;
    client_poll(f->client, 200);
    assert_int_equal(client_wire_counters(f->client)->ok, 2);
    assert_int_equal(client_counters(f->client)->replies_unasked, 2);
    end(f);
}

static void only_the_presumed_leader_can_name_another(void **state)
{
    (void)state;
    struct fixture *f = begin();
    assert_true(client_follow_hint(f->client, 1, 3, 100));
    assert_false(client_follow_hint(f->client, 1, 2, 200));
    assert_int_equal(client_leader(f->client), 3);
    assert_false(client_follow_hint(f->client, 3, 0, 300)); /* It knows no leader. */
    assert_int_equal(client_leader(f->client), 1);
    assert_false(client_follow_hint(f->client, 1, 60, 400)); /* Not in the configuration. */
    assert_int_equal(client_leader(f->client), 2);
    end(f);
}

struct read_note {
    struct client_read_result result;
    uint32_t count;
    uint8_t bytes[64];
};

static void note_read(void *context, const struct client_read_result *result)
{
    struct read_note *read = context;
    read->result = *result;
    read->count++;
    if (result->records_bytes > 0) {
        memcpy(read->bytes, result->records, result->records_bytes);
    }
}

static void reply_read(struct fixture *f, uint64_t token)
{
    uint8_t records[32] = {0};
    struct record_header record = {.bytes = 5, .session = 4, .sequence = 10};
    memcpy(records, &record, sizeof record);
    memcpy(records + 24, (const uint8_t[]){'h', 'e', 'l', 'l', 'o'}, 5);
    struct wire_frame frame = {
        .header = {.kind = WIRE_READ_REPLY,
                   .from = 2,
                   .cluster = CLUSTER,
                   .from_store = 9,
                   .to_incarnation = CLIENT_ID,
                   .token = token},
        .read_reply =
            {.offset = 7, .committed_offset = 8, .record_count = 1, .leader = 2, .term = 1},
        .payload = records,
        .payload_bytes = 32,
    };
    uint32_t slot = f->end.due_count++;
    f->end.due_bytes[slot] = wire_encode(&frame, f->end.due[slot]) + 32;
    memcpy(f->end.due[slot] + f->end.due_bytes[slot] - 32, records, 32);
}

static void read_gets_the_reply_with_its_token_or_times_out(void **state)
{
    (void)state;
    struct fixture *f = begin();
    struct read_note read = {0};
    struct client_read ask = {
        .node = 2, .what = {.offset = 7}, .done = note_read, .context = &read};
    assert_true(client_read(f->client, 100, &ask));
    assert_false(client_read(f->client, 100, &ask));
    struct wire_frame frame = sent(f, 0);
    assert_int_equal(frame.header.to, 2);
    assert_int_equal(frame.read.offset, 7);
    reply_read(f, frame.header.token + 1);
    reply_read(f, frame.header.token);
    reply_read(f, frame.header.token);
    client_poll(f->client, 200);
    assert_int_equal(read.count, 1);
    assert_int_equal(read.result.outcome, CLIENT_ANSWERED);
    assert_int_equal(read.result.reply.record_count, 1);
    assert_memory_equal(read.bytes + 24, "hello", 5);
    assert_int_equal(client_counters(f->client)->reads_late, 2);

    ask.node = 0;
    assert_true(client_read(f->client, 300, &ask));
    assert_int_equal(sent(f, 1).header.to, 1);
    for (uint32_t i = 1; i <= PROBES_MAX; i++) {
        client_poll(f->client, client_deadline_ns(f->client));
        assert_int_equal(sent(f, 1 + i).header.token, sent(f, 1).header.token);
    }
    assert_int_equal(client_deadline_ns(f->client), 300 + TIMEOUT_NS);
    client_poll(f->client, 300 + TIMEOUT_NS);
    assert_int_equal(read.count, 2);
    assert_int_equal(read.result.outcome, CLIENT_UNANSWERED);
    end(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reply_to_another_process_is_dropped),
        cmocka_unit_test(reply_without_a_listener_is_dropped),
        cmocka_unit_test(only_the_presumed_leader_can_name_another),
        cmocka_unit_test(read_gets_the_reply_with_its_token_or_times_out),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_replica_reads.c: streams of records from whole replicas: with their disks, commits, trims
 * and the scrubber. */
#include "storage/layout/segment.h"
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"
#include "tests/support/settings.h"

#include <string.h>

constexpr uint32_t RECORDS = 80;
constexpr uint32_t RECORD_BYTES = 50000;
constexpr uint32_t WINDOW = 200;

/* The client of one stream. The record at offset k has the sequence number k. */
struct stream {
    uint32_t node;
    struct wire_read_range range;
    uint8_t status;
};

static struct stream stream_at(uint32_t node, uint64_t offset)
{
    return (struct stream){.node = node,
                           .range = {.offset = offset,
                                     .end = CLIENT_OFFSET_MAX,
                                     .window = WINDOW,
                                     .frame_bytes = FRAME_BYTES_USUAL}};
}

static void send_range(struct world *w, const struct stream *stream)
{
    struct wire_frame frame = {.header = {.kind = WIRE_READ_RANGE, .token = 1},
                               .read_range = stream->range};
    world_ask(w, stream->node, &frame);
}

static void accept_reply(struct stream *stream, const struct wire_frame *frame)
{
    struct wire_read_range *range = &stream->range;
    const struct wire_read_reply *reply = &frame->read_reply;
    range->received += reply->record_count > 0;
    assert_int_equal(reply->number, range->received);
    assert_int_equal(reply->offset, range->offset);
    assert_int_equal(reply->skip, range->skip);
    stream->status = reply->status;
    const uint8_t *at = frame->payload;
    for (uint32_t i = 0; i < reply->record_count; i++) {
        struct record_header record;
        memcpy(&record, at, sizeof record);
        assert_int_equal(record.sequence, range->offset);
        at += wire_time_bytes(&record);
        assert_int_equal(at[sizeof record], (uint8_t)(range->offset + range->skip));
        at += record_body_bytes(record.bytes);
        bool is_part = reply->partial && i + 1 == reply->record_count;
        range->skip = is_part ? range->skip + record.bytes : 0;
        range->offset += !is_part;
    }
}

/* Poll the nodes until none has work, without advancing the time, as loops that then sleep. */
static void run_until_idle(struct world *w, struct stream *stream)
{
    struct nic *nic = &w->net.ports[WORLD_NODES].nic;
    const struct wire_self self = {.cluster = WORLD_CLUSTER, .incarnation = 1};
    struct wire_counters counters = {0};
    for (uint32_t work = 1; work > 0;) {
        work = 0;
        for (uint32_t node = 0; node < WORLD_NODES; node++) {
            work += replica_poll(w->replica[node], w->now_ns);
        }
        struct nic_frame received;
        uint32_t number = stream->range.received;
        while (nic_rx_burst(nic, &received, 1) == 1) {
            struct wire_frame frame;
            assert_int_equal(wire_decode(&self, received.data, received.bytes, &frame, &counters),
                             WIRE_DROP_ok);
            if (frame.header.kind == WIRE_READ_PROOF) {
                stream->range.proof = frame.read_proof.proof;
                send_range(w, stream);
            } else if (frame.header.kind == WIRE_READ_REPLY) {
                accept_reply(stream, &frame);
            }
            nic_rx_release(nic, &received, 1);
        }
        assert_true(stream->range.received - number <= READ_FRAMES_PER_POLL);
    }
}

/* Renew the stream as long as it uses up its credit. */
static void read_on(struct world *w, struct stream *stream)
{
    uint32_t number;
    do {
        number = stream->range.received;
        send_range(w, stream);
        run_until_idle(w, stream);
    } while (stream->range.received - number == WINDOW && stream->status == WIRE_OK);
}

static void append_large(struct world *w, uint32_t leader, uint64_t first, uint64_t end)
{
    for (uint64_t k = first; k < end; k++) {
        world_send_record(w, leader, k, RECORD_BYTES);
        world_run(w, 50);
    }
    world_run_by(w, 50, WORLD_MS);
    assert_int_equal(w->answer_count, end);
}

static void follower_streams_its_disk_and_its_memory_without_waiting_for_a_timer(void **state)
{
    (void)state;
    struct world *w = world_open_scrub(FRAME_BYTES_MAX, 0, SCRUB_EVERY_NS);
    uint32_t leader = world_wait_leader(w);
    append_large(w, leader, 0, RECORDS);
    struct stream stream = stream_at((leader + 1) % WORLD_NODES, 0);
    read_on(w, &stream);
    assert_int_equal(stream.range.offset, RECORDS);
    assert_in_range(replica_counters(w->replica[stream.node])->read_blocks, 1,
                    RECORDS * RECORD_BYTES / READ_BLOCK_BYTES);
    world_close(w);
}

static void short_iteration_that_commits_also_sends_the_record(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    struct stream stream = stream_at(world_wait_leader(w), 0);
    world_run(w, 1000);
    read_on(w, &stream);
    for (uint64_t k = 0; k < 20; k++) {
        world_send_record(w, stream.node, k, 100);
        run_until_idle(w, &stream);
        assert_int_equal(stream.range.offset, k + 1);
    }
    world_close(w);
}

static void stream_that_retention_overtakes_gets_trimmed(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_MAX, 4ull * SEGMENT_BYTES_MIN);
    struct stream stream = stream_at(world_wait_leader(w), 0);
    append_large(w, stream.node, 0, 10);
    send_range(w, &stream);
    run_until_idle(w, &stream);
    assert_int_equal(stream.range.received, WINDOW);
    append_large(w, stream.node, 10, RECORDS);
    read_on(w, &stream);
    assert_int_equal(stream.status, WIRE_TRIMMED);
    world_close(w);
}

static void damage_that_a_stream_finds_is_repaired_and_then_read(void **state)
{
    (void)state;
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    struct world *w = world_open_scrub(FRAME_BYTES_MAX, SCRUB_BYTES_PER_S, SCRUB_EVERY_NS);
    struct stream stream = stream_at(world_wait_leader(w), 0);
    append_large(w, stream.node, 0, RECORDS);
    struct geometry geometry;
    assert_true(geometry_fit(&geometry, WORLD_DISK_BYTES, SEGMENT_BYTES_MIN, WRITE_WINDOW_BYTES));
    struct disk_io io = {.op = DISK_WRITE,
                         .bytes = PAGE_BYTES,
                         .offset = geometry.ring_offset + 200 * PAGE_BYTES,
                         .buffer = page};
    assert_int_equal(disk_transfer(w->disk[stream.node].inner, &io), 0);
    read_on(w, &stream);
    assert_int_equal(stream.status, WIRE_BUSY);
    assert_in_range(stream.range.offset, 1, RECORDS - 1);
    world_run_by(w, 200, WORLD_MS);
    assert_int_equal(replica_counters(w->replica[stream.node])->entries_mended, 1);
    read_on(w, &stream);
    assert_int_equal(stream.range.offset, RECORDS);
    world_close(w);
}

static void linearizable_read_that_arrives_during_a_pause_is_answered(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    uint32_t leader = world_wait_leader(w);
    world_run_by(w, 100, WORLD_MS);
    world_ask(w, leader, &(struct wire_frame){.header.kind = WIRE_READ, .read.linearizable = true});
    world_run_by(w, 1, 900 * WORLD_MS);
    world_run(w, 20);
    assert_int_equal(w->read_replies, 1);
    assert_int_equal(w->read_reply.status, WIRE_OK);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(follower_streams_its_disk_and_its_memory_without_waiting_for_a_timer),
        cmocka_unit_test(short_iteration_that_commits_also_sends_the_record),
        cmocka_unit_test(linearizable_read_that_arrives_during_a_pause_is_answered),
        cmocka_unit_test(stream_that_retention_overtakes_gets_trimmed),
        cmocka_unit_test(damage_that_a_stream_finds_is_repaired_and_then_read),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_reader_streams.c: streams of records: proof of address, credit, packing, the cache and the
 * order in which many streams are served. */
#include "tests/support/cmocka.h"
#include "tests/support/requests/reader_fixture.h"

#include <stdlib.h>
#include <string.h>

constexpr uint64_t NO_END = CLIENT_OFFSET_MAX;

/* A client. It checks every byte that it receives. */
struct stream {
    uint64_t incarnation;
    uint64_t token;
    struct wire_read_range range; /* `offset`, `skip` and `received` follow the frames. */
    uint32_t short_frames;
};

static void send_range(struct fixture *f, const struct stream *stream)
{
    const struct wire_frame frame = {
        .header = {.from_incarnation = stream->incarnation, .token = stream->token},
        .read_range = stream->range};
    reader_range(&f->reader, &f->context, &frame, f->net.ports[1].nic.self, true);
}

/* A client that has its proof. It has not opened its stream. */
static struct stream stream_of(struct fixture *f, uint64_t offset, uint64_t end, uint16_t window)
{
    struct stream stream = {
        .incarnation = ++f->incarnation,
        .token = 7,
        .range = {.offset = offset, .end = end, .window = window, .frame_bytes = FRAME}};
    send_range(f, &stream);
    assert_true(receive_reply(f));
    assert_int_equal(f->frame.header.kind, WIRE_READ_PROOF);
    assert_int_equal(f->frame.header.token, stream.token);
    stream.range.proof = f->frame.read_proof.proof;
    return stream;
}

/* Check that the last frame continues the stream. */
static void accept_frame(struct fixture *f, struct stream *stream)
{
    struct wire_read_range *range = &stream->range;
    assert_int_equal(f->frame.header.to_incarnation, stream->incarnation);
    assert_int_equal(f->frame.header.token, stream->token);
    assert_true(f->reply.streamed);
    assert_true(f->reply.record_count > 0);
    assert_int_equal(f->reply.number, ++range->received);
    assert_int_equal(f->reply.offset, range->offset);
    assert_int_equal(f->reply.skip, range->skip);
    const uint8_t *at = f->payload;
    for (uint32_t i = 0; i < f->reply.record_count; i++) {
        struct record_header record;
        memcpy(&record, at, sizeof record);
        assert_int_equal(record.sequence, range->offset);
        uint8_t difference = 0;
        for (uint32_t k = 0; k < record.bytes; k++) {
            difference |= at[sizeof record + k] ^ expected_byte(range->offset, range->skip + k);
        }
        assert_int_equal(difference, 0);
        at += record_body_bytes(record.bytes);
        bool is_part = f->reply.partial && i + 1 == f->reply.record_count;
        assert_true(!is_part || record.bytes >= 8);
        range->skip = is_part ? range->skip + record.bytes : 0;
        range->offset += !is_part;
    }
    assert_true(range->offset <= range->end);
    stream->short_frames += wire_head_bytes(WIRE_READ_REPLY) + f->payload_bytes < FRAME;
}

/* Serve until nothing is due. `streams` were made one after another. Returns the frames. */
static uint32_t deliver(struct fixture *f, struct stream *streams)
{
    uint32_t count = 0;
    for (bool has_more = true; has_more;) {
        has_more = serve(f);
        for (; receive_reply(f); count++) {
            accept_frame(f, &streams[f->frame.header.to_incarnation - streams->incarnation]);
        }
    }
    return count;
}

static void read_to_end(struct fixture *f, struct stream *stream)
{
    do {
        send_range(f, stream);
    } while (deliver(f, stream) > 0);
}

static void assert_status(struct fixture *f, const struct stream *stream, enum wire_status status)
{
    assert_true(receive_reply(f));
    assert_true(f->reply.streamed);
    assert_int_equal(f->frame.header.token, stream->token);
    assert_int_equal(f->reply.status, status);
    assert_int_equal(f->reply.record_count, 0);
    assert_int_equal(f->reply.offset, stream->range.offset);
    assert_int_equal(f->reply.skip, stream->range.skip);
    assert_int_equal(f->reply.number, stream->range.received);
}

/* Entries of 50 records of 1 KiB, which only the disk has. Returns the offset behind them. */
static uint64_t add_old_entries(struct fixture *f, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        append_entry(f, 50, 1024);
    }
    uint64_t end = f->log.next_offset;
    push_out_of_memory(f);
    return end;
}

static void proof_holds_only_for_one_client_at_one_address(void **state)
{
    struct fixture *f = *state;
    append_entry(f, PER_ENTRY, 100);
    const struct stream stream = stream_of(f, 100, NO_END, 8);
    const struct nic_address address = f->net.ports[1].nic.self;
    const struct read_client others[] = {
        {stream.incarnation + 1, stream.token, address},
        {stream.incarnation, stream.token, {IP_V4(ip_to_v4(address.ip) + 1), address.port}},
        {stream.incarnation, stream.token, {address.ip, (uint16_t)(address.port + 1)}},
        {stream.incarnation, stream.token, {{{1, 0, 0, ip_to_v4(address.ip)}}, address.port}},
    };
    for (uint32_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        const struct wire_frame frame = {.header = {.from_incarnation = others[i].incarnation},
                                         .read_range = stream.range};
        reader_range(&f->reader, &f->context, &frame, others[i].address, true);
        assert_int_equal(f->counters.read_proofs, i + 2);
    }
    assert_int_equal(f->reader.table.count, 0);
    send_range(f, &stream);
    assert_int_equal(f->reader.table.count, 1);
}

static void stream_sends_as_far_as_its_credit_also_when_the_numbers_wrap(void **state)
{
    struct fixture *f = *state;
    append_entry(f, 50, 1024);
    struct stream stream = stream_of(f, 100, NO_END, 5);
    stream.range.received = UINT32_MAX - 6;
    const struct stream first = stream;
    send_range(f, &stream);
    assert_int_equal(deliver(f, &stream), 5);
    send_range(f, &first); /* A repeated frame gives nothing, and does not move the stream. */
    assert_int_equal(deliver(f, &stream), 0);
    send_range(f, &stream);
    send_range(f, &first); /* A late one takes nothing. */
    assert_int_equal(deliver(f, &stream), 5);
    struct stream asking = first;
    asking.range.asks = true;
    send_range(f, &asking);
    assert_status(f, &stream, WIRE_OK);
}

static void frames_are_full_whatever_the_sizes_of_the_records(void **state)
{
    struct fixture *f = *state;
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t i = 0; i < 200; i++) {
        append_entry(f, (uint32_t)prng_below(&prng, 20), (uint32_t)prng_below(&prng, i * 2 + 1));
    }
    append_entry(f, 1, RECORD_BYTES_MAX);
    append_entry(f, 5, 1);
    struct stream stream = stream_of(f, 100, f->log.next_offset - 2, 100);
    read_to_end(f, &stream);
    assert_int_equal(stream.range.offset, stream.range.end);
    assert_int_equal(stream.short_frames, 1);
}

static void frame_has_records_of_one_term_only(void **state)
{
    struct fixture *f = *state;
    append_entry(f, PER_ENTRY, 100);
    f->log.last.term = FIRST_TERM + 1; /* Of the next entry. */
    append_entry(f, PER_ENTRY, 100);
    struct stream stream = stream_of(f, 100, NO_END, 8);
    send_range(f, &stream);
    assert_int_equal(deliver(f, &stream), 2);
    assert_int_equal(f->reply.term, FIRST_TERM + 1);
}

static void newer_token_replaces_the_stream_and_an_older_one_is_ignored(void **state)
{
    struct fixture *f = *state;
    append_entry(f, 50, 1024);
    struct stream old = stream_of(f, 100, NO_END, 4);
    old.token = UINT64_MAX;
    struct stream stream = old;
    stream.token = 1;
    stream.range.offset = 120;
    stream.range.skip = 504;
    send_range(f, &old);
    send_range(f, &stream);
    old.range.asks = true;
    send_range(f, &old);
    assert_int_equal(deliver(f, &stream), 4);
    assert_int_equal(f->reader.table.count, 1);
}

static void stream_that_repairs_a_hole_ends_by_itself(void **state)
{
    struct fixture *f = *state;
    uint64_t end = add_old_entries(f, 2);
    struct stream stream = stream_of(f, end, NO_END, 0);
    send_range(f, &stream);
    const struct wire_read_range holes[] = {
        {.offset = 110, .skip = 16, .end = 150, .window = 3},           /* Its window. */
        {.offset = 110, .end = 112, .window = 9},                       /* Its range. */
        {.offset = f->log.next_offset - 1, .end = NO_END, .window = 99} /* The committed end. */
    };
    const uint32_t frame_counts[] = {3, 2, 31};
    for (uint32_t i = 0; i < sizeof holes / sizeof holes[0]; i++) {
        struct stream once = {.incarnation = stream.incarnation, .token = i, .range = holes[i]};
        once.range.proof = stream.range.proof;
        once.range.frame_bytes = FRAME;
        once.range.once = true;
        send_range(f, &once);
        send_range(f, &once);
        (void)reader_serve(&f->reader, &f->context);
        for (uint32_t k = 0; k < f->outbox.count; k++) {
            assert_true(f->outbox.sends[k].is_repeat);
        }
        assert_int_equal(deliver(f, &once), frame_counts[i]);
        assert_int_equal(f->reader.table.count, 1);
    }
}

static void stream_at_the_end_gets_commits_unasked_until_its_client_is_silent(void **state)
{
    struct fixture *f = *state;
    struct stream stream = stream_of(f, 100, NO_END, 8);
    send_range(f, &stream);
    assert_int_equal(deliver(f, &stream), 0);
    f->context.now_ns += READ_STREAM_SILENCE_NS - 1;
    send_range(f, &stream);
    assert_int_equal(reader_deadline_ns(&f->reader, &f->context),
                     f->context.now_ns + READ_STREAM_SILENCE_NS);
    f->context.now_ns += READ_STREAM_SILENCE_NS - 1;
    for (uint32_t i = 0; i < 3; i++) { /* A single stream never pauses. */
        append_entry(f, 1, 100);
        assert_true(reader_is_due(&f->reader, &f->context));
        assert_int_equal(deliver(f, &stream), 1);
    }
    f->context.now_ns++;
    assert_int_equal(deliver(f, &stream), 0);
    assert_int_equal(f->reader.table.count, 0);
}

/* A loop needs `frame_ns` for each frame, and a record commits every 400 us. Returns the share of
 * its time that 1,000 streams at the end take, in percent. */
static uint64_t share_of_streams(struct fixture *f, uint64_t frame_ns)
{
    enum { STREAMS = 1000, RECORD_NS = 400000, RECORDS = 200, IDLE_NS = 1000 };
    struct stream *streams = calloc(STREAMS, sizeof *streams);
    for (uint32_t i = 0; i < STREAMS; i++) {
        streams[i] = stream_of(f, f->context.committed_offset, NO_END, 1000);
        send_range(f, &streams[i]);
    }
    (void)deliver(f, streams);
    uint64_t begin_ns = f->context.now_ns;
    uint64_t frames = f->counters.read_frames;
    for (uint32_t count = 0; count < RECORDS;) {
        if (f->context.now_ns - begin_ns >= (uint64_t)count * RECORD_NS) {
            append_entry(f, 1, 8);
            count++;
        }
        uint64_t before = f->counters.read_frames;
        (void)serve(f);
        uint64_t took_ns = (f->counters.read_frames - before) * frame_ns;
        assert_true(count < 3 || took_ns <= 2 * READ_POLL_NS);
        f->context.now_ns += took_ns > 0 ? took_ns : IDLE_NS;
        while (receive_reply(f)) {
            accept_frame(f, &streams[f->frame.header.to_incarnation - streams->incarnation]);
        }
    }
    uint64_t share = (f->counters.read_frames - frames) * frame_ns * 100 / (RECORDS * RECORD_NS);
    f->context.now_ns += 2ull * STREAMS * READ_POLL_NS;
    (void)deliver(f, streams);
    for (uint32_t i = 0; i < STREAMS; i++) {
        assert_int_equal(streams[i].range.offset, f->context.committed_offset);
    }
    free(streams);
    return share;
}

static void thousand_streams_at_the_end_take_half_of_a_slow_loop(void **state)
{
    assert_in_range(share_of_streams(*state, 8000), 40, 60);
}

static void thousand_streams_at_the_end_take_half_of_a_fast_loop(void **state)
{
    assert_in_range(share_of_streams(*state, 500), 40, 60);
}

static void stream_reads_ahead_and_gets_each_byte_from_the_disk_once(void **state)
{
    struct fixture *f = *state;
    uint64_t end = add_old_entries(f, 100);
    drop_index(f);
    struct stream stream = stream_of(f, 1234, end - 1000, 64);
    read_to_end(f, &stream);
    assert_int_equal(stream.range.offset, end - 1000);
    assert_true(f->disk_bytes <= (end - 1000 - 1234) * 1024 * 11 / 10);
    /* The last one, and the one that ends the first block, which one poll can use up. */
    assert_in_range(stream.short_frames, 1, 2);
}

static void stream_goes_on_from_the_disk_when_its_entry_leaves_memory(void **state)
{
    struct fixture *f = *state;
    append_entry(f, 50, 1024);
    struct stream stream = stream_of(f, 100, NO_END, 3);
    send_range(f, &stream);
    assert_int_equal(deliver(f, &stream), 3);
    (void)add_old_entries(f, 10);
    stream.range.window = 500;
    read_to_end(f, &stream);
    assert_int_equal(stream.range.offset, f->context.committed_offset);
}

static void more_streams_than_blocks_all_progress_without_thrashing(void **state)
{
    struct fixture *f = *state;
    enum { STREAMS = 3 * READ_BLOCKS, RECORDS = 600 };
    (void)add_old_entries(f, STREAMS * RECORDS / 50);
    drop_index(f);
    struct stream streams[STREAMS];
    for (uint32_t i = 0; i < STREAMS; i++) {
        streams[i] = stream_of(f, 100 + i * RECORDS, 100 + (i + 1) * RECORDS, 32);
    }
    for (uint32_t round = 0; round < 100; round++) {
        f->context.now_ns += 1000000;
        for (uint32_t i = 0; i < STREAMS; i++) {
            send_range(f, &streams[i]);
        }
        (void)deliver(f, streams);
    }
    for (uint32_t i = 0; i < STREAMS; i++) {
        assert_int_equal(streams[i].range.offset, streams[i].range.end);
    }
    /* A block for each window would be six times the records. */
    assert_in_range(f->disk_bytes, 1, 2ull * 1024 * STREAMS * RECORDS);
}

static void stalled_streams_keep_their_blocks_only_for_a_while(void **state)
{
    struct fixture *f = *state;
    (void)add_old_entries(f, 10 * (READ_BLOCKS + 1));
    struct stream streams[READ_BLOCKS + 1];
    for (uint32_t i = 0; i <= READ_BLOCKS; i++) {
        streams[i] = stream_of(f, 100 + i * 500, NO_END, 1);
    }
    for (uint32_t i = 0; i <= READ_BLOCKS; i++) {
        send_range(f, &streams[i]);
    }
    assert_int_equal(deliver(f, streams), READ_BLOCKS);
    f->context.now_ns = reader_deadline_ns(&f->reader, &f->context);
    assert_int_equal(f->context.now_ns, READ_BLOCK_HOLD_NS);
    assert_int_equal(deliver(f, streams), 1);
}

static void blocks_of_a_long_read_that_waits_are_urgent_and_sequential(void **state)
{
    struct fixture *f = *state;
    (void)add_old_entries(f, 40);
    struct stream stream = stream_of(f, 100, NO_END, 700);
    send_range(f, &stream);
    (void)deliver(f, &stream);
    const struct read_block *blocks = f->reader.cache.blocks;
    assert_false(blocks[0].io.is_sequential || blocks[0].io.is_urgent);
    assert_true(blocks[1].io.is_sequential && blocks[1].io.is_urgent);
    assert_true(blocks[4].io.is_sequential);
    assert_false(blocks[4].io.is_urgent); /* The reader's credit has ended before. */
}

static void stream_ends_with_busy_at_a_damaged_entry(void **state)
{
    struct fixture *f = *state;
    (void)add_old_entries(f, 4);
    const struct log_entry *damaged = log_entry(&f->log, 7);
    f->image[damaged->position + PAGE_BYTES + 1] ^= 1;
    struct stream stream = stream_of(f, 100, NO_END, 1000);
    send_range(f, &stream);
    while (serve(f)) {
    }
    while (stream.range.offset < damaged->first_offset) {
        assert_true(receive_reply(f));
        accept_frame(f, &stream);
    }
    assert_status(f, &stream, WIRE_BUSY);
    assert_int_equal(f->reader.table.count, 0);
    assert_int_equal(f->damaged_ranges.list[0].position, damaged->position);
}

static void stream_ends_with_trimmed_when_the_start_passes_it(void **state)
{
    struct fixture *f = *state;
    (void)add_old_entries(f, 4);
    struct stream stream = stream_of(f, 100, NO_END, 3);
    send_range(f, &stream);
    assert_int_equal(deliver(f, &stream), 3);
    trim_to(f, 8);
    for (uint32_t i = 0; i < 2; i++) { /* The stream that the node knows, and a new one. */
        send_range(f, &stream);
        assert_false(serve(f));
        assert_status(f, &stream, WIRE_TRIMMED);
        assert_int_equal(f->reader.table.count, 0);
    }
}

static void stream_gets_busy_from_a_full_table_and_a_node_that_stops(void **state)
{
    struct fixture *f = *state;
    for (uint32_t i = 0; i < ACTIVE_READS_MAX; i++) {
        struct stream stream = stream_of(f, 100, NO_END, i % 2 == 0);
        send_range(f, &stream);
    }
    struct stream stream = stream_of(f, 100, NO_END, 1);
    send_range(f, &stream);
    assert_status(f, &stream, WIRE_BUSY);
    f->context.stopping = true;
    uint32_t count = 0;
    for (bool has_more = true; has_more;) {
        has_more = serve(f);
        for (; receive_reply(f); count++) {
            assert_int_equal(f->reply.status, WIRE_BUSY);
        }
    }
    assert_int_equal(count, ACTIVE_READS_MAX);
    send_range(f, &stream);
    assert_status(f, &stream, WIRE_BUSY);
    assert_int_equal(f->reader.table.count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(proof_holds_only_for_one_client_at_one_address, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            stream_sends_as_far_as_its_credit_also_when_the_numbers_wrap, setup, teardown),
        cmocka_unit_test_setup_teardown(frames_are_full_whatever_the_sizes_of_the_records, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(frame_has_records_of_one_term_only, setup, teardown),
        cmocka_unit_test_setup_teardown(newer_token_replaces_the_stream_and_an_older_one_is_ignored,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(stream_that_repairs_a_hole_ends_by_itself, setup, teardown),
        cmocka_unit_test_setup_teardown(
            stream_at_the_end_gets_commits_unasked_until_its_client_is_silent, setup, teardown),
        cmocka_unit_test_setup_teardown(thousand_streams_at_the_end_take_half_of_a_slow_loop, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(thousand_streams_at_the_end_take_half_of_a_fast_loop, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(stream_reads_ahead_and_gets_each_byte_from_the_disk_once,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(stream_goes_on_from_the_disk_when_its_entry_leaves_memory,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(more_streams_than_blocks_all_progress_without_thrashing,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(stalled_streams_keep_their_blocks_only_for_a_while, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(stream_ends_with_busy_at_a_damaged_entry, setup, teardown),
        cmocka_unit_test_setup_teardown(stream_ends_with_trimmed_when_the_start_passes_it, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(stream_gets_busy_from_a_full_table_and_a_node_that_stops,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(blocks_of_a_long_read_that_waits_are_urgent_and_sequential,
                                        setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

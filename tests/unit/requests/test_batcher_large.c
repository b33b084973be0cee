/* test_batcher_large.c: a leader receives large requests and cuts them. The rules are those of
 * docs/internals/large-batches.md. */
#include "tests/support/cmocka.h"
#include "tests/support/requests/batcher_fixture.h"

#include <string.h>

constexpr uint32_t CLIENTS = UPLOADS_MAX + 3u;
constexpr uint32_t FRAGMENT_BYTES = 8000;
constexpr uint32_t FRAGMENTS = 25;
constexpr uint32_t PORTIONS = 4;

static struct wire_frame requests[CLIENTS];

static int setup(void **state)
{
    int result = batcher_setup(state);
    struct batcher_fixture *f = *state;
    struct wire_frame reply;
    for (uint32_t i = 0; i < CLIENTS; i++) {
        const struct wire_header open = {.kind = WIRE_OPEN, .from_store = 100 + i};
        batcher_fixture_receive(f, &(struct wire_frame){.header = open});
        batcher_fixture_seal(f);
        batcher_drain(f, true);
        assert_true(batcher_fixture_reply(f, &reply));
        requests[i] =
            (struct wire_frame){.header = {.kind = WIRE_REQUEST,
                                           .from_store = 100 + i,
                                           .token = i,
                                           .term = wire_first_admission(raft_term(f->raft))},
                                .request = {.session = reply.open_reply.session,
                                            .epoch = 1,
                                            .first_sequence = 1,
                                            .record_count = 1,
                                            .request_bytes = FRAGMENTS * FRAGMENT_BYTES,
                                            .pipelined = true,
                                            .large = true},
                                .payload_bytes = FRAGMENT_BYTES};
    }
    return result;
}

static void send_fragments(struct batcher_fixture *f, uint32_t client, uint32_t first, uint32_t end)
{
    static uint8_t record[FRAGMENTS * FRAGMENT_BYTES];
    struct wire_frame frame = requests[client];
    const struct record_header header = {.bytes = frame.request.request_bytes - RECORD_HEADER_BYTES,
                                         .session = frame.request.session,
                                         .sequence = frame.request.first_sequence};
    memcpy(record, &header, sizeof header);
    for (uint32_t i = first; i < end; i++) {
        frame.request.offset = i * FRAGMENT_BYTES;
        frame.payload = record + frame.request.offset;
        batcher_fixture_receive(f, &frame);
    }
}

static void send_small(struct batcher_fixture *f, uint32_t client, uint32_t bytes)
{
    requests[client].request.large = false;
    requests[client].request.request_bytes = bytes;
    requests[client].payload_bytes = bytes;
    send_fragments(f, client, 0, 1);
}

/* One iteration of a leader. Returns the header of its entry, or nullptr. */
static const struct entry_header *iterate(struct batcher_fixture *f)
{
    batcher_begin_iteration(&f->batcher);
    (void)!batcher_release(&f->batcher, &f->context);
    (void)outbox_flush(&f->outbox);
    if (!batcher_is_open(&f->batcher)) {
        return nullptr;
    }
    batcher_fixture_seal(f);
    batcher_drain(f, true);
    return entry_header_of(log_bytes(&f->log, f->log.last.index));
}

static void assert_no_frame(struct batcher_fixture *f)
{
    struct wire_frame frame;
    assert_false(batcher_fixture_reply(f, &frame));
}

static struct wire_frame next_frame(struct batcher_fixture *f, uint32_t client, uint8_t kind)
{
    struct wire_frame frame;
    assert_true(batcher_fixture_reply(f, &frame));
    assert_int_equal(frame.header.token, client);
    assert_int_equal(frame.header.kind, kind);
    return frame;
}

static void
assert_reply(struct batcher_fixture *f, uint32_t client, enum wire_status status, uint64_t offset)
{
    const struct wire_reply reply = next_frame(f, client, WIRE_REPLY).reply;
    assert_int_equal(reply.status, status);
    assert_int_equal(reply.first_offset, offset);
}

static void assert_portions(struct batcher_fixture *f, uint32_t count)
{
    for (uint32_t i = 1; i <= count; i++) {
        assert_no_frame(f);
        const struct entry_header *header = iterate(f);
        assert_non_null(header);
        assert_int_equal(header->is_joined, i < count);
    }
}

static bool is_in_line(struct batcher_fixture *f, uint32_t client)
{
    requests[client].request.asks = true;
    send_fragments(f, client, 0, 1);
    requests[client].request.asks = false;
    return next_frame(f, client, WIRE_RECEIPT).receipt.is_in_line;
}

static void portions_follow_the_whole_upload_and_only_the_last_one_appends(void **state)
{
    struct batcher_fixture *f = *state;
    send_fragments(f, 0, 0, 20);
    requests[0].request.asks = true;
    send_fragments(f, 0, FRAGMENTS - 1, FRAGMENTS);
    const struct wire_receipt receipt = next_frame(f, 0, WIRE_RECEIPT).receipt;
    assert_int_equal(receipt.first_missing, 20);
    assert_true(receipt.has_last);
    assert_null(iterate(f));
    requests[0].request.asks = false;
    send_fragments(f, 0, 20, FRAGMENTS - 1);
    assert_int_equal(next_frame(f, 0, WIRE_RECEIPT).receipt.first_missing, FRAGMENTS - 1);
    assert_portions(f, PORTIONS);
    assert_reply(f, 0, WIRE_OK, 0);
    assert_int_equal(f->log.next_offset, 1);
    requests[0].request.asks = true;
    send_fragments(f, 0, 3, 4);
    assert_reply(f, 0, WIRE_OK, 0);
    assert_null(iterate(f));
}

static void large_batch_waits_until_the_level_has_risen(void **state)
{
    struct batcher_fixture *f = *state;
    f->batcher.limits.level = LEVEL_SERVED - 1;
    send_fragments(f, 0, 0, FRAGMENTS);
    assert_null(iterate(f));
    f->batcher.limits.level = LEVEL_SERVED;
    assert_portions(f, PORTIONS);
    assert_reply(f, 0, WIRE_OK, 0);
}

static void buffers_go_to_senders_in_order_and_leave_silent_ones(void **state)
{
    struct batcher_fixture *f = *state;
    for (uint32_t i = 0; i < CLIENTS; i++) {
        assert_int_equal(is_in_line(f, i), i >= UPLOADS_MAX);
    }
    send_fragments(f, 0, 0, FRAGMENTS);
    assert_portions(f, PORTIONS);
    assert_false(next_frame(f, UPLOADS_MAX, WIRE_RECEIPT).receipt.is_in_line);
    assert_reply(f, 0, WIRE_OK, 0);

    send_fragments(f, UPLOADS_MAX - 1, 0, FRAGMENTS);
    assert_non_null(iterate(f));
    f->context.now_ns += STAGING_LINE_NS - 1; /* A ready batch gives the silent ones more time. */
    assert_true(is_in_line(f, UPLOADS_MAX + 1));
    assert_true(is_in_line(f, UPLOADS_MAX + 2));
    f->context.now_ns++;
    send_fragments(f, UPLOADS_MAX + 2, 0, 1);
    assert_false(next_frame(f, UPLOADS_MAX + 1, WIRE_RECEIPT).receipt.is_in_line);
    assert_false(is_in_line(f, UPLOADS_MAX + 2));
    assert_portions(f, PORTIONS - 1);
    assert_reply(f, UPLOADS_MAX - 1, WIRE_OK, 1);
}

static void small_requests_pass_a_batch_and_others_wait_for_its_end(void **state)
{
    struct batcher_fixture *f = *state;
    send_fragments(f, 0, 0, FRAGMENTS);
    assert_non_null(iterate(f));
    assert_true(batcher_release(&f->batcher, &f->context));
    assert_false(batcher_is_open(&f->batcher)); /* This iteration has had its portion. */
    send_fragments(f, 1, 0, FRAGMENTS);
    send_small(f, 2, 5104);
    send_small(f, 3, 5096);
    assert_int_equal(iterate(f)->body_bytes, REQUEST_BYTES_MAX);
    assert_reply(f, 3, WIRE_OK, 0);
    assert_portions(f, PORTIONS - 2);
    assert_reply(f, 0, WIRE_OK, 1);
    assert_reply(f, 2, WIRE_OK, 2);
    assert_portions(f, PORTIONS);
    assert_reply(f, 1, WIRE_OK, 3);
}

/* The first request does not fit beside the portions of a batch, and the second one does. */
static void send_two_plain_requests_during_a_batch(struct batcher_fixture *f)
{
    send_fragments(f, 0, 0, FRAGMENTS);
    batcher_begin_iteration(&f->batcher);
    (void)!batcher_release(&f->batcher, &f->context);
    assert_true(batcher_is_open(&f->batcher));
    requests[1].request.pipelined = false;
    requests[1].header.term = 0;
    send_small(f, 1, 5104);
    requests[1].request.first_sequence++;
    requests[1].header.token = CLIENTS;
    send_small(f, 1, 64);
}

/* WIRE_GAP would make that client repeat both requests at once, for as long as the first waits. */
static void plain_request_waits_behind_its_held_one(void **state)
{
    struct batcher_fixture *f = *state;
    send_two_plain_requests_during_a_batch(f);
    assert_portions(f, PORTIONS);
    assert_reply(f, 0, WIRE_OK, 0);
    for (struct wire_frame frame; batcher_fixture_reply(f, &frame);) {
        assert_int_equal(frame.reply.status, WIRE_OK);
    }
    assert_int_equal(f->log.next_offset, 3);
}

static void plain_request_is_answered_after_a_refusal_of_its_held_one(void **state)
{
    struct batcher_fixture *f = *state;
    send_two_plain_requests_during_a_batch(f);
    assert_non_null(iterate(f));
    f->context.refuses_appends = true;
    assert_null(iterate(f));
    assert_reply(f, 0, WIRE_BUSY, 0);
    assert_reply(f, 1, WIRE_BUSY, 0);
    assert_reply(f, CLIENTS, WIRE_BUSY, 0);
    assert_int_equal(f->batcher.staging.count, 0);
}

static void conditional_batch_loses_against_a_record_that_passes_it(void **state)
{
    struct batcher_fixture *f = *state;
    requests[0].request.conditional = true;
    send_fragments(f, 0, 0, FRAGMENTS);
    assert_non_null(iterate(f));
    send_small(f, 1, 64);
    assert_true(iterate(f)->is_joined);
    assert_reply(f, 1, WIRE_OK, 0);
    assert_false(iterate(f)->is_joined);
    assert_reply(f, 0, WIRE_CONDITION, 0);
    assert_int_equal(f->log.next_offset, 1);
}

static void batch_begins_only_after_an_entry_that_is_not_joined(void **state)
{
    struct batcher_fixture *f = *state;
    send_fragments(f, 0, 0, FRAGMENTS);
    assert_non_null(iterate(f));
    const struct batcher_content noop = {.kind = ENTRY_NOOP};
    assert_true(entry_header_of(batcher_create(&f->batcher, &f->context, &noop))->is_joined);
    f->context.refuses_appends = true;
    assert_null(iterate(f));
    assert_reply(f, 0, WIRE_BUSY, 0);
    f->context.refuses_appends = false;
    send_fragments(f, 0, 0, FRAGMENTS);
    assert_null(iterate(f));
    assert_true(batcher_has_abandoned(&f->batcher));
    assert_false(entry_header_of(batcher_create(&f->batcher, &f->context, &noop))->is_joined);
    assert_portions(f, PORTIONS);
}

static void batch_without_room_is_refused_for_good_before_its_first_portion(void **state)
{
    struct batcher_fixture *f = *state;
    struct batcher_limits *limits = &f->batcher.limits;
    const uint64_t needed_bytes = PORTIONS * ENTRY_BYTES_MAX + limits->reserve_bytes;
    limits->space_position = f->log.end_position + needed_bytes - 1;
    for (uint32_t i = 0; i < 3; i++) {
        send_fragments(f, 0, 0, FRAGMENTS);
        assert_null(iterate(f));
        assert_reply(f, 0, i < 2 ? WIRE_FULL : WIRE_BUSY, 0); /* The last one is a late copy. */
        limits->trims = true;
        limits->space_position = UINT32_MAX;
        limits->ring_bytes = 2 * (needed_bytes - 1 + i);
    }
}

static void pending_trim_only_delays_a_portion(void **state)
{
    struct batcher_fixture *f = *state;
    send_fragments(f, 0, 0, FRAGMENTS);
    assert_non_null(iterate(f));
    f->batcher.limits.trims = true;
    f->batcher.limits.space_position = f->log.end_position;
    assert_null(iterate(f));
    f->batcher.limits.space_position = UINT32_MAX;
    assert_portions(f, PORTIONS - 1);
    assert_reply(f, 0, WIRE_OK, 0);
}

static void trim_of_an_operator_does_not_refuse_a_batch_that_fits(void **state)
{
    struct batcher_fixture *f = *state;
    f->batcher.limits.trims = true;
    f->batcher.limits.trims_once = true;
    f->batcher.limits.ring_bytes = PORTIONS * ENTRY_BYTES_MAX + f->batcher.limits.reserve_bytes;
    send_fragments(f, 0, 0, FRAGMENTS);
    assert_portions(f, PORTIONS);
    assert_reply(f, 0, WIRE_OK, 0);
}

static void invalid_batch_takes_no_offset_and_frees_its_buffer(void **state)
{
    struct batcher_fixture *f = *state;
    requests[0].request.record_count = 2;
    send_fragments(f, 0, 0, FRAGMENTS);
    while (iterate(f) != nullptr) {
        assert_int_equal(f->log.next_offset, 0);
    }
    assert_no_frame(f);
    assert_int_equal(f->batcher.staging.count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            portions_follow_the_whole_upload_and_only_the_last_one_appends, setup,
            batcher_teardown),
        cmocka_unit_test_setup_teardown(large_batch_waits_until_the_level_has_risen, setup,
                                        batcher_teardown),
        cmocka_unit_test_setup_teardown(buffers_go_to_senders_in_order_and_leave_silent_ones, setup,
                                        batcher_teardown),
        cmocka_unit_test_setup_teardown(small_requests_pass_a_batch_and_others_wait_for_its_end,
                                        setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(plain_request_waits_behind_its_held_one, setup,
                                        batcher_teardown),
        cmocka_unit_test_setup_teardown(plain_request_is_answered_after_a_refusal_of_its_held_one,
                                        setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(conditional_batch_loses_against_a_record_that_passes_it,
                                        setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(batch_begins_only_after_an_entry_that_is_not_joined, setup,
                                        batcher_teardown),
        cmocka_unit_test_setup_teardown(
            batch_without_room_is_refused_for_good_before_its_first_portion, setup,
            batcher_teardown),
        cmocka_unit_test_setup_teardown(pending_trim_only_delays_a_portion, setup,
                                        batcher_teardown),
        cmocka_unit_test_setup_teardown(trim_of_an_operator_does_not_refuse_a_batch_that_fits,
                                        setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(invalid_batch_takes_no_offset_and_frees_its_buffer, setup,
                                        batcher_teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

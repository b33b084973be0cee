/* test_client_reordering.c: clients on a path that reorders frames, against real replicas. */
#include "engine/client/reader/fetch.h"
#include "engine/client/writer/writer_internal.h"
#include "tests/support/client/client_world.h"
#include "tests/support/cmocka.h"

constexpr uint32_t DELAY_NS = 10 * WORLD_STEP_NS;
constexpr uint32_t JITTER_NS = 4 * WORLD_STEP_NS;
constexpr uint32_t LARGE_BYTES = 500'000;

static struct client_world *c;
static const struct writer *writer;

static int setup(void **state)
{
    (void)state;
    c = client_world_open(world_open(FRAME_BYTES_USUAL, 0), 1, 3);
    writer = c->clients[0].writer;
    c->frame_ns = WORLD_STEP_NS / 2;
    c->delay_ns = DELAY_NS;
    client_world_append(c, 1, 100);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    client_world_close(c);
    return 0;
}

/* Offer one record in each step. Returns how many frames the writer has repeated. */
static uint64_t append(uint32_t count, uint32_t bytes)
{
    const uint64_t before = writer->counters.frames_repeated;
    const uint64_t first = c->clients[0].committed;
    for (uint32_t i = 1; i <= count; i++) {
        client_world_offer(c, first + i, bytes);
        client_world_step(c);
    }
    client_world_append(c, first + count, bytes);
    return writer->counters.frames_repeated - before;
}

static uint64_t patience_ns(void)
{
    return reordering_window_ns(&writer->control.reordering, writer->now_ns);
}

static void assert_writer_learns(uint32_t count, uint32_t bytes)
{
    c->jitter_ns = JITTER_NS;
    assert_true(append(count, bytes) > 0);
    assert_in_range(patience_ns(), JITTER_NS, 4 * JITTER_NS);
    assert_in_range(append(count, bytes), 0, 2);
    assert_false(window_is_paced(&writer->control.window));
}

static void writer_learns_from_late_fragments(void **state)
{
    (void)state;
    assert_writer_learns(40, RECORD_BYTES_MAX);
}

static void writer_learns_from_late_requests_of_one_frame(void **state)
{
    (void)state;
    assert_writer_learns(600, 10);
}

static void writer_learns_from_late_fragments_of_large_records(void **state)
{
    (void)state;
    assert_writer_learns(4, LARGE_BYTES);
}

static void writer_repeats_only_the_lost_frames_among_late_ones(void **state)
{
    (void)state;
    assert_writer_learns(20, RECORD_BYTES_MAX);
    c->loss_ppm = 10000;
    const uint64_t repeated = append(60, RECORD_BYTES_MAX) + append(4, LARGE_BYTES);
    assert_in_range(repeated, 20, 3 * c->lost_frames);
    assert_false(window_is_paced(&writer->control.window));
}

static void loss_in_order_teaches_no_patience(void **state)
{
    (void)state;
    c->loss_ppm = 30000;
    assert_true(append(600, 10) > 0);
    assert_true(append(40, RECORD_BYTES_MAX) > 0);
    assert_true(append(4, LARGE_BYTES) > 0);
    assert_int_equal(writer->control.reordering.peak_ns, 0);
}

static void run(uint64_t duration_ns)
{
    for (uint64_t i = 0; i < duration_ns / WORLD_STEP_NS; i++) {
        client_world_step(c);
    }
}

/* A probe crosses a receipt, so two receipts call for the same repair. The second repair brings
 * what the first has lost, in a frame that does not ask. */
static void second_repair_does_not_pass_for_a_late_frame(void **state)
{
    (void)state;
    struct writer *sender = c->clients[0].writer;
    client_world_offer(c, 2, 5000);
    (void)client_world_lose_next(c, WIRE_REQUEST);
    c->clients[0].out.head++;
    writer_send_probe(sender, writer_request_at(sender, sender->request_head));
    client_flush(sender->client);
    run(DELAY_NS + DELAY_NS / 2);
    (void)client_world_lose_next(c, WIRE_REQUEST);
    client_world_append(c, 2, 5000);
    assert_true(writer->counters.frames_repeated >= 4);
    assert_int_equal(writer->control.reordering.peak_ns, 0);
}

/* A later request has overtaken the lost one, so the leader confirms the repair with a receipt. */
static void confirmed_repair_corrects_a_round_trip_that_losses_have_raised(void **state)
{
    (void)state;
    client_world_offer(c, 4, 6000);
    (void)client_world_lose_next(c, WIRE_REQUEST);
    assert_true(writer->request_tail - writer->request_head > 1);
    c->clients[0].writer->control.trip.smoothed_ns = 100 * WORLD_MS;
    client_world_append(c, 4, 6000);
    assert_in_range(writer->control.trip.smoothed_ns, 2 * DELAY_NS, 20 * DELAY_NS);
}

static void request_that_outlasts_the_patience_counts_as_lost(void **state)
{
    (void)state;
    c->clients[0].writer->control.reordering = (struct reordering){JITTER_NS, writer->now_ns};
    c->lost_kind = WIRE_REQUEST;
    assert_int_equal(append(2, 10), 1);
    assert_int_equal(writer->control.window.lost_frames, 1);
}

static void loss_after_stalled_commits_does_not_keep_their_pace(void **state)
{
    (void)state;
    struct window *window = &c->clients[0].writer->control.window;
    window->period_ns = window->min_rtt_ns = ROUND_TRIP_MAX_NS;
    client_world_offer(c, 2, 5000);
    (void)client_world_lose_next(c, WIRE_REQUEST);
    run(2 * DELAY_NS);
    assert_int_equal(window->period_ns, 50 * WORLD_MS);
}

/* ---- An upload, to which the test hands each receipt. ---- */

static struct writer_request *begin_upload(void)
{
    c->clients[0].writer->control.window.limits.bytes_max = WINDOW_FIRST_BYTES;
    client_world_offer(c, 2, LARGE_BYTES);
    (void)client_world_lose_next(c, WIRE_REQUEST);
    return writer_request_at(c->clients[0].writer, writer->request_head);
}

/* The last fragment so far has asked, and only `missing` has not arrived. */
static void report(struct writer_request *request, uint16_t missing)
{
    const struct wire_receipt receipt = {.first_missing = missing,
                                         .arrived = ~1ull,
                                         .asked_end = request->upload.sent * request->part_bytes};
    writer_note_upload(c->clients[0].writer, request, &receipt);
}

static void overtaken_receipt_does_not_set_an_upload_back(void **state)
{
    (void)state;
    struct writer_request *request = begin_upload();
    c->clients[0].writer->control.reordering = (struct reordering){JITTER_NS, writer->now_ns};
    report(request, 5);
    report(request, 2);
    assert_int_equal(request->upload.arrived, 5);
}

static void receipt_for_a_probe_shows_no_late_fragment(void **state)
{
    (void)state;
    struct writer_request *request = begin_upload();
    report(request, 0);
    writer_upload(c->clients[0].writer, request); /* The repair, whose receipt is lost. */
    writer_upload(c->clients[0].writer, request);
    report(request, request->upload.sent);
    assert_int_equal(writer->control.reordering.peak_ns, 0);
}

/* ---- A reader, to which the test hands each frame. ---- */

static struct fetch fetch;

static void ignore_record(void *context, const struct fetch_record *record)
{
    (void)context;
    (void)record;
}

static struct read_stream *open_stream(void)
{
    fetch_init(&fetch, &c->clients[0].mem, c->clients[0].client,
               &(struct fetch_config){.receive = ignore_record}, c->w->now_ns);
    fetch.stream.control.window.bytes = 100 * FRAME_BYTES_USUAL;
    read_stream_open(&fetch.stream, 1, (struct read_point){0}, 1000, c->w->now_ns);
    return &fetch.stream;
}

/* A frame with one record arrives, or one without that shows how far the node has sent. */
static void receive(uint32_t number, uint16_t record_count)
{
    const struct client_read_result result = {.token = fetch.stream.token,
                                              .now_ns = c->w->now_ns,
                                              .reply = {.number = number,
                                                        .offset = number - record_count,
                                                        .record_count = record_count,
                                                        .committed_offset = 1000}};
    read_stream_put(&fetch.stream, &result, (struct read_point){0});
    (void)read_stream_poll(&fetch.stream, (struct read_point){0}, c->w->now_ns);
}

static void reader_takes_a_heavy_loss_back(void **state)
{
    (void)state;
    const struct window *window = &open_stream()->control.window;
    receive(8, 0);
    assert_true(window_is_paced(window));
    receive(8, 1);
    assert_false(window_is_paced(window));
}

static void reader_shrinks_once_for_the_frames_of_one_credit(void **state)
{
    (void)state;
    const struct window *window = &open_stream()->control.window;
    receive(20, 1);
    assert_true(window_is_paced(window));
    const uint32_t bytes = window->bytes;
    receive(40, 1);
    assert_int_equal(window->bytes, bytes);
}

static void reader_learns_from_a_frame_that_comes_after_its_request(void **state)
{
    (void)state;
    struct read_stream *stream = open_stream();
    stream->control.reordering = (struct reordering){DELAY_NS, c->w->now_ns};
    receive(2, 1);
    c->w->now_ns += DELAY_NS;
    receive(3, 1);
    assert_int_equal(stream->repair_frames, 1);
    receive(1, 1);
    assert_int_equal(stream->repair_frames, 0);
    assert_int_equal(stream->control.reordering.peak_ns, 2 * DELAY_NS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(writer_learns_from_late_fragments, setup, teardown),
        cmocka_unit_test_setup_teardown(writer_learns_from_late_requests_of_one_frame, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(writer_learns_from_late_fragments_of_large_records, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(writer_repeats_only_the_lost_frames_among_late_ones, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(loss_in_order_teaches_no_patience, setup, teardown),
        cmocka_unit_test_setup_teardown(second_repair_does_not_pass_for_a_late_frame, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            confirmed_repair_corrects_a_round_trip_that_losses_have_raised, setup, teardown),
        cmocka_unit_test_setup_teardown(reader_takes_a_heavy_loss_back, setup, teardown),
        cmocka_unit_test_setup_teardown(reader_shrinks_once_for_the_frames_of_one_credit, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(reader_learns_from_a_frame_that_comes_after_its_request,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(request_that_outlasts_the_patience_counts_as_lost, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(loss_after_stalled_commits_does_not_keep_their_pace, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(overtaken_receipt_does_not_set_an_upload_back, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(receipt_for_a_probe_shows_no_late_fragment, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

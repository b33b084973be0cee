/* test_client_pipeline.c: writers whose requests span frames, against real replicas. */
#include "engine/base/time/units.h"
#include "engine/client/writer/writer_internal.h"
#include "tests/support/client/client_world.h"
#include "tests/support/cmocka.h"

/* After this many records of 4 KiB a window has doubled twice. */
constexpr uint32_t WARM_RECORDS = 14;
constexpr uint32_t WARM_BYTES = 4u * WINDOW_FIRST_BYTES;

static struct client_world *open_writers(uint32_t count)
{
    return client_world_open(world_open(FRAME_BYTES_USUAL, 0), count, 1);
}

static struct writer_counters sum_of(const struct client_world *c)
{
    struct writer_counters sum = {0};
    for (uint32_t i = 0; i < c->client_count; i++) {
        const struct writer_counters *one = writer_counters(c->clients[i].writer);
        sum.requests_sent += one->requests_sent;
        sum.frames_repeated += one->frames_repeated;
        sum.busy += one->busy;
        sum.silences += one->silences;
    }
    return sum;
}

static void assert_log_has(struct client_world *c, uint64_t records)
{
    assert_int_equal(world_ask_status(c->w, world_wait_leader(c->w)).end_offset, records);
}

static void hold_disks(struct client_world *c, bool held)
{
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        c->w->disk[i].held = held;
    }
}

static void run(struct client_world *c, uint32_t steps)
{
    for (uint32_t i = 0; i < steps; i++) {
        client_world_step(c);
    }
}

static void writer_fills_its_requests_and_repeats_nothing(void **state)
{
    (void)state;
    struct client_world *c = open_writers(1);
    client_world_append(c, 4000, 1024);
    assert_true(sum_of(c).requests_sent < 4000 / 25);
    assert_int_equal(sum_of(c).frames_repeated, 0);
    assert_log_has(c, 4000);
    client_world_close(c);
}

static void writer_repeats_little_more_than_the_lost_frames(void **state)
{
    (void)state;
    struct client_world *c = open_writers(1);
    client_world_append(c, 1, 1024);
    c->loss_ppm = 10000;
    client_world_append(c, 8000, 1024);
    c->loss_ppm = 0;
    assert_true(c->lost_frames > 40);
    /* A lost reply may need no repeat. */
    assert_in_range(sum_of(c).frames_repeated, c->lost_frames * 9 / 10, 2 * c->lost_frames);
    assert_true(sum_of(c).requests_sent < 8000 / 20); /* The window stays open. */
    assert_log_has(c, 8000);
    client_world_close(c);
}

static void records_of_any_length_commit_once_under_heavy_loss(void **state)
{
    (void)state;
    struct client_world *c = open_writers(3);
    c->loss_ppm = 200000;
    client_world_append(c, 500, 0);
    c->loss_ppm = 0;
    assert_log_has(c, 3 * 500);
    client_world_close(c);
}

static void writers_whose_frames_interleave_do_not_displace_each_other(void **state)
{
    (void)state;
    struct client_world *c = open_writers(64);
    client_world_append(c, 1, 4096);
    c->frames_per_step = 2;
    client_world_append(c, 24, 4096);
    assert_true(sum_of(c).frames_repeated < 64 * 24 * 4 / 10);
    assert_log_has(c, 64 * 24);
    client_world_close(c);
}

static void leader_holds_requests_while_the_gate_is_closed(void **state)
{
    (void)state;
    struct client_world *c = open_writers(16);
    client_world_append(c, WARM_RECORDS, 4096);
    hold_disks(c, true);
    client_world_offer(c, 100, 4096);
    run(c, 200);
    uint64_t accepted = replica_counters(c->w->replica[world_leader(c->w)])->request_records;
    assert_true((accepted - 16 * WARM_RECORDS) * 4096 < 16 * WARM_BYTES * 3 / 4);
    hold_disks(c, false);
    client_world_append(c, 100, 4096);
    assert_int_equal(sum_of(c).busy, 0);
    assert_int_equal(sum_of(c).frames_repeated, 0);
    assert_log_has(c, 16 * 100);
    client_world_close(c);
}

static void writers_beyond_the_leaders_places_are_told_busy_and_finish(void **state)
{
    (void)state;
    struct client_world *c = open_writers(64);
    client_world_append(c, WARM_RECORDS, 4096);
    hold_disks(c, true);
    client_world_offer(c, WARM_RECORDS + 17, 4096);
    run(c, 300);
    assert_true(sum_of(c).busy > 0);
    hold_disks(c, false);
    client_world_append(c, WARM_RECORDS + 17, 4096);
    assert_log_has(c, 64 * (WARM_RECORDS + 17));
    client_world_close(c);
}

/* The writer takes the leader for silent, and tries the other nodes. */
static void writer_behind_a_long_queue_does_not_send_its_window_again(void **state)
{
    (void)state;
    struct client_world *c = open_writers(1);
    client_world_append(c, 1000, 1024);
    const struct link_queue *queue = &c->clients[0].out;
    c->frames_per_step = 0;
    client_world_offer(c, 1200, 1024);
    run(c, 1);
    uint32_t window_frames = queue->tail - queue->head;
    assert_true(window_frames > 100);
    while (sum_of(c).silences < 3 * WRITER_TIMEOUTS_MAX) {
        run(c, 1);
    }
    c->frames_per_step = RX_BURST_MAX;
    client_world_append(c, 1200, 1024);
    assert_in_range(sum_of(c).frames_repeated, 1, window_frames / 2);
    assert_log_has(c, 1200);
    client_world_close(c);
}

/* A lock shares the client, and finds the leader again before each timeout of the writer. */
static void writer_returns_to_a_silent_leader_that_another_request_has_found(void **state)
{
    (void)state;
    struct client_world *c = open_writers(1);
    client_world_append(c, 1, 64);
    struct client *client = c->clients[0].client;
    uint8_t leader = client_leader(client);
    c->frames_per_step = 0;
    client_world_offer(c, 2, 64);
    while (client_leader(client) == leader) {
        run(c, 1);
    }
    c->clients[0].out.head = c->clients[0].out.tail; /* All frames so far are lost. */
    c->frames_per_step = RX_BURST_MAX;
    while (writer_pending(c->clients[0].writer) > 0) {
        assert_true(sum_of(c).silences < 5 * WRITER_TIMEOUTS_MAX);
        client_set_leader(client, leader);
        run(c, 1);
    }
    assert_log_has(c, 2);
    client_world_close(c);
}

static void leader_trims_in_time_while_it_holds_requests(void **state)
{
    (void)state;
    struct client_world *c = client_world_open(world_open(FRAME_BYTES_USUAL, 1u << 20), 4, 1);
    const struct replica_counters *leader = replica_counters(c->w->replica[world_leader(c->w)]);
    c->frames_per_step = 4 * RX_BURST_MAX;
    for (uint32_t steps = 0; leader->request_records < 1500; steps++) {
        assert_true(steps < 100000);
        hold_disks(c, steps % 40 != 0); /* Slower than the link. */
        client_world_offer(c, 1000, 4096);
        client_world_step(c);
    }
    assert_true(leader->trims > 0);
    client_world_close(c);
}

static void transfer(struct client_world *c, uint32_t to)
{
    uint32_t from = world_wait_leader(c->w);
    if (from != to) {
        assert_int_equal(replica_transfer(c->w->replica[from], (uint8_t)(to + 1)),
                         RAFT_TRANSFER_OK);
    }
    for (uint32_t steps = 0; world_leader(c->w) != to; steps++) {
        assert_true(steps < 100000);
        client_world_step(c);
    }
}

/* The frames that the one writer sends without an answer, after it has committed `count` records.
 */
static uint32_t window_frames(struct client_world *c, uint64_t count)
{
    const struct link_queue *queue = &c->clients[0].out;
    run(c, 10);
    c->frames_per_step = 0;
    client_world_offer(c, count + 200, 1024);
    run(c, 1);
    return queue->tail - queue->head;
}

/* The window after the disks have held one record until the writer has probed so often. */
static uint32_t window_frames_after_probes(uint64_t probes)
{
    struct client_world *c = open_writers(1);
    client_world_append(c, WARM_RECORDS, 4096);
    hold_disks(c, true);
    client_world_offer(c, WARM_RECORDS + 1, 1024);
    while (sum_of(c).frames_repeated < probes) {
        run(c, 1);
    }
    hold_disks(c, false);
    client_world_append(c, WARM_RECORDS + 1, 1024);
    uint32_t frames = window_frames(c, WARM_RECORDS + 1);
    client_world_close(c);
    return frames;
}

static void window_halves_only_if_a_probe_times_out_too(void **state)
{
    (void)state;
    uint32_t frames = window_frames_after_probes(0);
    /* The long round trip alone costs a quarter. */
    assert_in_range(window_frames_after_probes(1), frames * 2 / 3, frames);
    assert_in_range(window_frames_after_probes(2), 1, frames / 2 + 1);
}

static void admission_number_of_a_new_leader_costs_no_pause_and_no_window(void **state)
{
    (void)state;
    struct client_world *c = open_writers(1);
    client_world_append(c, WARM_RECORDS, 4096);
    uint32_t leader = world_leader(c->w);
    transfer(c, (leader + 1) % WORLD_NODES);
    transfer(c, leader);
    uint64_t begin_ns = c->w->now_ns;
    client_world_append(c, WARM_RECORDS + 1, 1024);
    assert_true(sum_of(c).busy > 0);
    assert_in_range(c->w->now_ns - begin_ns, 0, BACKOFF_REFUSED_NS);
    assert_int_equal(window_frames(c, WARM_RECORDS + 1), window_frames_after_probes(0));
    client_world_close(c);
}

static void writer_that_knows_the_members_learns_the_admission_number_in_time(void **state)
{
    (void)state;
    struct client_world *c = client_world_open_watching(world_open(FRAME_BYTES_USUAL, 0), 1);
    while (!client_await_leader(c->clients[0].client, c->w->now_ns)) {
        run(c, 1);
        (void)client_poll(c->clients[0].client, c->w->now_ns);
    }
    client_world_append(c, 100, 1024);
    assert_int_equal(sum_of(c).busy, 0);
    client_world_close(c);
}

/* Offer a batch of `count` records of `bytes` each to the first writer. */
static bool offer_batch(struct client_world *c, uint32_t count, uint32_t bytes)
{
    static const uint8_t payload[RECORD_BYTES_MAX];
    struct client_record records[REQUEST_RECORDS_MAX];
    for (uint32_t i = 0; i < count; i++) {
        records[i] = (struct client_record){payload, bytes};
    }
    return writer_append_batch(c->clients[0].writer, records, count, nullptr);
}

static void finish(struct client_world *c)
{
    while (writer_pending(c->clients[0].writer) > 0) {
        run(c, 1);
    }
}

static void batch_beyond_the_window_is_one_request_and_small_ones_share_requests(void **state)
{
    (void)state;
    struct client_world *c = open_writers(1);
    assert_true(offer_batch(c, REQUEST_RECORDS_MAX, 32));
    finish(c);
    assert_int_equal(sum_of(c).requests_sent, 1);
    for (uint32_t i = 0; i < 100; i++) {
        assert_true(offer_batch(c, 3, 8));
    }
    finish(c);
    assert_int_equal(sum_of(c).requests_sent, 2);
    assert_log_has(c, REQUEST_RECORDS_MAX + 300);
    client_world_close(c);
}

/* Only a probe shows what each request lacks, and the probes leave after the window has shrunk. */
static void losses_of_one_burst_slow_the_writer_once(void **state)
{
    (void)state;
    struct client_world *c = open_writers(1);
    client_world_append(c, 100, 50000);
    client_world_offer(c, 108, 50000);
    run(c, 1);
    c->clients[0].out.head = c->clients[0].out.tail - 1;
    while (c->clients[0].committed < 108) {
        run(c, 1);
        assert_true(c->clients[0].writer->control.window.bytes >= WRITER_WINDOW_BYTES_MAX / 2);
    }
    client_world_close(c);
}

static void first_answer_after_an_outage_brings_the_other_requests_back(void **state)
{
    (void)state;
    struct client_world *c = open_writers(1);
    client_world_append(c, 1, 100);
    c->loss_ppm = 1000000;
    for (uint32_t count = 2; count <= 4; count++) {
        client_world_offer(c, count, 100);
        run(c, 1);
    }
    run(c, 5 * NS_PER_MS / WORLD_STEP_NS); /* The probes are lost, and no timeout has come. */
    c->loss_ppm = 0;
    while (c->clients[0].committed < 2) {
        run(c, 1);
    }
    run(c, 20);
    assert_int_equal(c->clients[0].committed, 4);
    client_world_close(c);
}

/* A request waits through an outage. Heavy loss follows before another round trip is measured. */
static void outage_does_not_set_the_pace_of_a_new_window(void **state)
{
    (void)state;
    struct client_world *c = open_writers(1);
    struct writer *writer = c->clients[0].writer;
    client_world_append(c, 1, 100);
    client_world_offer(c, 2, 100);
    c->loss_ppm = 1000000;
    for (uint64_t end_ns = c->w->now_ns + 600 * NS_PER_MS; c->w->now_ns < end_ns;) {
        run(c, 1);
    }
    c->loss_ppm = 0;
    while (c->clients[0].committed < 2) {
        send_control_restart(
            &writer->control); /* As if the losses had made the path seem narrower. */
        run(c, 1);
    }
    const uint64_t lost_ns = writer->now_ns;
    assert_true(window_lost(&writer->control.window, 8, lost_ns, lost_ns));
    client_world_append(c, 3, 50000);
    assert_in_range(c->w->now_ns - lost_ns, 0, 100 * NS_PER_MS);
    client_world_close(c);
}

/* The writer gets the replies of all these steps together, like a program that polls seldom. */
static void run_between_polls(struct client_world *c, uint32_t steps)
{
    struct link_queue *replies = &c->clients[0].in;
    const uint32_t head = replies->head;
    for (uint32_t i = 0; i < steps; i++) {
        replies->head = replies->tail;
        run(c, 1);
    }
    replies->head = head;
}

static void late_fragments_of_an_upload_are_not_repeated(void **state)
{
    (void)state;
    struct client_world *c = open_writers(1);
    struct link_queue *queue = &c->clients[0].out;
    client_world_append(c, 1, 1024);
    const uint64_t before = sum_of(c).frames_repeated;
    client_world_offer(c, 2, 100000);
    while (c->clients[0].committed < 2) {
        c->frames_per_step = 0;
        run(c, 1);
        if (queue->tail - queue->head >= 2) { /* The frame that asks overtakes the one before it. */
            struct link_frame *last = &queue->frames[(queue->tail - 1) % LINK_QUEUE_FRAMES];
            struct link_frame *other = &queue->frames[(queue->tail - 2) % LINK_QUEUE_FRAMES];
            const struct link_frame kept = *last;
            *last = *other;
            *other = kept;
        }
        c->frames_per_step = RX_BURST_MAX;
        run_between_polls(c, queue->tail - queue->head + 3);
    }
    assert_int_equal(sum_of(c).frames_repeated, before);
    client_world_close(c);
}

/* Returns the time until a record is committed whose first frame is lost. */
static uint64_t append_with_loss(struct client_world *c, uint32_t bytes)
{
    const uint64_t begin_ns = c->w->now_ns;
    c->lost_kind = WIRE_REQUEST;
    client_world_append(c, c->clients[0].committed + 1, bytes);
    return c->w->now_ns - begin_ns;
}

static void repair_corrects_a_round_trip_that_losses_have_raised(void **state)
{
    (void)state;
    struct client_world *c = open_writers(1);
    client_world_append(c, 20, 100);
    for (uint32_t i = 0; append_with_loss(c, 100) < 10 * NS_PER_MS; i++) {
        assert_true(i < 100);
    }
    (void)append_with_loss(c, 4096);
    assert_in_range(append_with_loss(c, 100), 1, 2 * NS_PER_MS);
    client_world_close(c);
}

static void probes_continue_after_a_lost_repair(void **state)
{
    (void)state;
    struct client_world *c = open_writers(1);
    client_world_append(c, 20, 4096);
    const uint64_t begin_ns = c->w->now_ns;
    client_world_offer(c, 21, 4096);
    (void)client_world_lose_next(c, WIRE_REQUEST);
    const struct writer_counters *counters = writer_counters(c->clients[0].writer);
    const struct link_queue *out = &c->clients[0].out;
    run(c, (uint32_t)(out->tail - out->head)); /* The other fragments arrive. */
    c->to_nodes_bytes = 0; /* The link loses the repair, and its first repeat. */
    while (counters->requests_repeated < 2 || out->head != out->tail) {
        assert_true(c->w->now_ns - begin_ns < NS_PER_SEC);
        run(c, 1);
    }
    c->to_nodes_bytes = FRAME_BYTES_USUAL;
    client_world_append(c, 21, 4096);
    assert_in_range(c->w->now_ns - begin_ns, 1, WRITER_RETRY_MIN_NS / 4);
    client_world_close(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(writer_fills_its_requests_and_repeats_nothing),
        cmocka_unit_test(writer_repeats_little_more_than_the_lost_frames),
        cmocka_unit_test(records_of_any_length_commit_once_under_heavy_loss),
        cmocka_unit_test(writers_whose_frames_interleave_do_not_displace_each_other),
        cmocka_unit_test(leader_holds_requests_while_the_gate_is_closed),
        cmocka_unit_test(writers_beyond_the_leaders_places_are_told_busy_and_finish),
        cmocka_unit_test(writer_behind_a_long_queue_does_not_send_its_window_again),
        cmocka_unit_test(writer_returns_to_a_silent_leader_that_another_request_has_found),
        cmocka_unit_test(leader_trims_in_time_while_it_holds_requests),
        cmocka_unit_test(window_halves_only_if_a_probe_times_out_too),
        cmocka_unit_test(admission_number_of_a_new_leader_costs_no_pause_and_no_window),
        cmocka_unit_test(writer_that_knows_the_members_learns_the_admission_number_in_time),
        cmocka_unit_test(batch_beyond_the_window_is_one_request_and_small_ones_share_requests),
        cmocka_unit_test(losses_of_one_burst_slow_the_writer_once),
        cmocka_unit_test(first_answer_after_an_outage_brings_the_other_requests_back),
        cmocka_unit_test(outage_does_not_set_the_pace_of_a_new_window),
        cmocka_unit_test(late_fragments_of_an_upload_are_not_repeated),
        cmocka_unit_test(repair_corrects_a_round_trip_that_losses_have_raised),
        cmocka_unit_test(probes_continue_after_a_lost_repair),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

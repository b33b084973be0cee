/* test_client_stream.c: a fetch that gets its records as a stream, from real replicas. */
#include "engine/client/protocol/client_internal.h"
#include "engine/client/reader/fetch.h"
#include "tests/support/client/client_world.h"
#include "tests/support/cmocka.h"

#include <string.h>

constexpr uint32_t RECORDS = 5000; /* More than the log in memory holds. */
constexpr uint32_t STEPS_MAX = 1'000'000;

struct reading {
    struct client_world *c;
    struct fetch fetch;
    uint64_t next_offset;
    uint32_t record_bytes; /* As for client_world_offer(). */
    uint32_t pause_every;  /* Records; 0: the fetch never pauses. */
};

static void check_record(void *context, const struct fetch_record *record)
{
    static uint8_t payload[RECORD_BYTES_MAX];
    struct reading *r = context;
    assert_int_equal(record->offset, r->next_offset++);
    assert_int_equal(record->bytes, client_world_payload(record->offset, r->record_bytes, payload));
    assert_memory_equal(record->payload, payload, record->bytes);
    if (r->pause_every != 0 && r->next_offset % r->pause_every == 0) {
        fetch_stop(&r->fetch);
    }
}

/* The writer's poll receives the frames. The fetch is polled only when its deadline says so. */
static void step(struct reading *r)
{
    client_world_step(r->c);
    if (fetch_deadline_ns(&r->fetch) <= r->c->w->now_ns) {
        (void)fetch_poll(&r->fetch, r->c->w->now_ns);
    }
}

static void finish(struct reading *r)
{
    for (uint32_t steps = 0; !fetch_is_done(&r->fetch); steps++) {
        assert_true(steps < STEPS_MAX);
        step(r);
    }
    assert_int_equal(r->fetch.ended, FETCH_ACTIVE);
}

static void begin(struct reading *r, struct world *w, uint8_t node, uint32_t records)
{
    *r = (struct reading){.c = client_world_open(w, 1, 1)};
    client_world_append(r->c, records, 0);
    struct fetch_config config = {.node = node, .receive = check_record, .context = r};
    fetch_init(&r->fetch, &r->c->clients[0].mem, r->c->clients[0].client, &config, w->now_ns);
    finish(r);
}

static void read_range(struct reading *r, uint64_t from, uint64_t end)
{
    r->next_offset = from;
    fetch_range(&r->fetch, from, end);
    finish(r);
    assert_int_equal(r->next_offset, end);
}

static uint32_t frames_out(const struct reading *r)
{
    return r->c->clients[0].out.tail;
}

static uint32_t frames_in(const struct reading *r)
{
    return r->c->clients[0].in.tail;
}

static void one_request_brings_many_frames(void **state)
{
    (void)state;
    struct reading r;
    begin(&r, world_open(FRAME_BYTES_USUAL, 0), 0, RECORDS);
    uint32_t out = frames_out(&r);
    uint32_t in = frames_in(&r);
    read_range(&r, 0, RECORDS);
    assert_true((frames_out(&r) - out) * 30 < frames_in(&r) - in);
    read_range(&r, 1234, 1235);
    read_range(&r, 49, 3000);
    client_world_close(r.c);
}

static void only_the_holes_are_read_again(void **state)
{
    (void)state;
    struct reading r;
    begin(&r, world_open(FRAME_BYTES_USUAL, 0), 0, RECORDS);
    uint32_t before = frames_in(&r);
    read_range(&r, 0, RECORDS);
    uint32_t needed = frames_in(&r) - before;
    r.c->loss_ppm = 10000;
    before = frames_in(&r);
    read_range(&r, 0, RECORDS);
    assert_true(r.c->lost_frames > 10);
    assert_true(frames_in(&r) - before < needed + 3 * r.c->lost_frames);
    client_world_close(r.c);
}

static void records_arrive_once_and_in_order_over_a_bad_network(void **state)
{
    (void)state;
    struct reading r;
    begin(&r, world_open(FRAME_BYTES_USUAL, 0), 2, RECORDS);
    r.c->loss_ppm = 200000;
    r.c->w->net.shuffled = true;
    prng_init(&r.c->w->net.prng, 1);
    read_range(&r, 7, 1000);
    client_world_close(r.c);
}

static void paused_fetch_continues_without_reading_again(void **state)
{
    (void)state;
    struct reading r;
    begin(&r, world_open(FRAME_BYTES_USUAL, 0), 0, RECORDS);
    uint32_t before = frames_in(&r);
    read_range(&r, 0, RECORDS);
    uint32_t needed = frames_in(&r) - before;
    r.pause_every = 100;
    r.next_offset = 0;
    before = frames_in(&r);
    while (r.next_offset < RECORDS) {
        fetch_range(&r.fetch, r.next_offset, RECORDS);
        finish(&r);
        for (uint32_t i = 0; i < 20; i++) {
            step(&r);
        }
    }
    assert_true(frames_in(&r) - before < needed + needed / 20);
    client_world_close(r.c);
}

static void tailing_fetch_gets_records_without_asking_for_each(void **state)
{
    (void)state;
    struct reading r;
    begin(&r, world_open(FRAME_BYTES_USUAL, 0), 0, 1);
    fetch_range(&r.fetch, 0, FETCH_NO_END);
    uint32_t before = frames_out(&r);
    for (uint32_t count = 2; count < 49; count++) {
        client_world_offer(r.c, count, 0);
        for (uint32_t steps = 0; r.next_offset < count; steps++) {
            assert_true(steps < READ_HOLD_NS / WORLD_STEP_NS / 2); /* Before a renewal. */
            step(&r);
        }
    }
    assert_true(frames_out(&r) - before < 47 + 15); /* One request for each append. */
    client_world_close(r.c);
}

static void fetch_continues_at_each_new_leader(void **state)
{
    (void)state;
    struct reading r;
    begin(&r, world_open(FRAME_BYTES_USUAL, 0), 0, 2000);
    const uint64_t changes = client_counters(r.fetch.client)->leader_changes;
    fetch_range(&r.fetch, 0, 2000);
    for (uint32_t steps = 0; !fetch_is_done(&r.fetch); steps++) {
        uint32_t leader = world_leader(r.c->w);
        uint32_t wanted = r.next_offset / 500 % 2;
        if (leader < WORLD_NODES && leader != wanted) {
            (void)!replica_transfer(r.c->w->replica[leader], (uint8_t)(wanted + 1));
        }
        assert_true(steps < STEPS_MAX);
        step(&r);
    }
    assert_int_equal(r.next_offset, 2000);
    assert_true(client_counters(r.fetch.client)->leader_changes >= changes + 2);
    client_world_close(r.c);
}

/* Read the whole log. Returns the reader's window at the end. */
static uint32_t window_after_reading(bool swaps_neighbors)
{
    struct reading r;
    begin(&r, world_open(FRAME_BYTES_USUAL, 0), 0, RECORDS);
    struct link_queue *in = &r.c->clients[0].in;
    fetch_range(&r.fetch, 0, RECORDS);
    for (uint32_t steps = 0; !fetch_is_done(&r.fetch); steps++) {
        assert_true(steps < STEPS_MAX);
        client_world_step(r.c);
        for (uint32_t at = in->head; swaps_neighbors && at + 1 < in->tail; at += 2) {
            const struct link_frame first = in->frames[at % LINK_QUEUE_FRAMES];
            in->frames[at % LINK_QUEUE_FRAMES] = in->frames[(at + 1) % LINK_QUEUE_FRAMES];
            in->frames[(at + 1) % LINK_QUEUE_FRAMES] = first;
        }
        (void)fetch_poll(&r.fetch, r.c->w->now_ns);
    }
    assert_int_equal(r.next_offset, RECORDS);
    client_world_close(r.c);
    return r.fetch.stream.control.window.bytes;
}

static void frames_that_overtake_their_neighbors_do_not_shrink_the_window(void **state)
{
    (void)state;
    assert_int_equal(window_after_reading(true), window_after_reading(false));
}

static void reader_learns_to_wait_for_late_frames_and_still_repairs_lost_ones(void **state)
{
    (void)state;
    struct reading r;
    begin(&r, world_open(FRAME_BYTES_USUAL, 0), 0, 2000);
    const struct send_control *control = &r.fetch.stream.control;
    r.c->delay_ns = 10 * WORLD_STEP_NS;
    r.c->loss_ppm = 10000;
    uint32_t before = frames_in(&r);
    read_range(&r, 0, 2000);
    const uint32_t needed = frames_in(&r) - before;
    assert_int_equal(control->reordering.peak_ns, 0);
    r.c->jitter_ns = 4 * WORLD_STEP_NS;
    r.c->loss_ppm = 0;
    read_range(&r, 0, 2000);
    assert_false(window_is_paced(&control->window));
    r.c->loss_ppm = 10000;
    before = frames_in(&r);
    read_range(&r, 0, 2000);
    assert_in_range(frames_in(&r) - before, 0, needed + needed / 20);
    assert_false(window_is_paced(&control->window));
    client_world_close(r.c);
}

/* The records are so small that each frame reaches the end of the log. */
static void tailing_fetch_ends_its_slow_pace_after_heavy_loss(void **state)
{
    (void)state;
    struct reading r;
    begin(&r, world_open(FRAME_BYTES_USUAL, 0), 0, 100);
    fetch_range(&r.fetch, 0, FETCH_NO_END);
    while (r.next_offset < 100) {
        step(&r);
    }
    struct window *window = &r.fetch.stream.control.window;
    for (uint32_t i = 0; i < 10; i++) {
        assert_true(window_lost(window, 100, r.c->w->now_ns, r.c->w->now_ns));
    }
    assert_int_equal(window->state, WINDOW_THROTTLED);
    r.record_bytes = 10;
    for (uint32_t count = 101; count < 400; count++) {
        client_world_offer(r.c, count, r.record_bytes);
        for (uint32_t i = 0; i < WORLD_MS / WORLD_STEP_NS; i++) {
            step(&r);
        }
        assert_true(count < 300 || r.next_offset == count);
    }
    client_world_close(r.c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_request_brings_many_frames),
        cmocka_unit_test(only_the_holes_are_read_again),
        cmocka_unit_test(records_arrive_once_and_in_order_over_a_bad_network),
        cmocka_unit_test(paused_fetch_continues_without_reading_again),
        cmocka_unit_test(tailing_fetch_gets_records_without_asking_for_each),
        cmocka_unit_test(fetch_continues_at_each_new_leader),
        cmocka_unit_test(frames_that_overtake_their_neighbors_do_not_shrink_the_window),
        cmocka_unit_test(reader_learns_to_wait_for_late_frames_and_still_repairs_lost_ones),
        cmocka_unit_test(tailing_fetch_ends_its_slow_pace_after_heavy_loss),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

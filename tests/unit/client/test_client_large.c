/* test_client_large.c: the shipped writer and fetch with large records, and real replicas. */
#include "engine/client/protocol/client_internal.h"
#include "engine/client/reader/fetch.h"
#include "engine/client/writer/writer_internal.h"
#include "engine/replica/shared/shared.h"
#include "tests/support/client/client_world.h"
#include "tests/support/log_space.h"

#include <string.h>

constexpr uint32_t BYTES = 1'000'000;
constexpr uint32_t STEPS_MAX = 200'000;

static void check_record(void *context, const struct fetch_record *record)
{
    static uint8_t payload[BYTES];
    (void)context;
    assert_int_equal(record->bytes, client_world_payload(record->offset, BYTES, payload));
    assert_int_equal(memcmp(record->payload, payload, BYTES), 0);
}

static void finish(struct client_world *c, struct fetch *fetch)
{
    for (uint32_t steps = 0; !fetch_is_done(fetch); steps++) {
        assert_true(steps < STEPS_MAX);
        client_world_step(c);
        (void)fetch_poll(fetch, c->w->now_ns);
    }
    assert_int_equal(fetch->ended, FETCH_ACTIVE);
}

/* Check the whole log of a node. Returns its first offset. */
static uint64_t read_all(struct client_world *c, uint8_t node)
{
    static uint8_t payload[LARGE_RECORD_BYTES_MAX];
    static struct fetch fetch;
    struct mem mem = c->clients[0].mem;
    const struct fetch_config config = {
        .node = node, .receive = check_record, .large_payload = payload};
    fetch_init(&fetch, &mem, c->clients[0].client, &config, c->w->now_ns);
    finish(c, &fetch);
    fetch_range(&fetch, fetch.view.start_offset, c->clients[0].committed);
    fetch.needs_proof = node == 0; /* That READ must not meet the large record. */
    finish(c, &fetch);
    return fetch.view.start_offset;
}

static struct client_world *open_world(uint64_t retention_bytes)
{
    return client_world_open(world_open(FRAME_BYTES_MAX, retention_bytes), 1, 1);
}

static void run(struct client_world *c, uint32_t steps)
{
    for (; steps > 0; steps--) {
        client_world_step(c);
    }
}

/* Offer the next record, and stop when the leader has made its first portion. */
static struct replica *run_into_batch(struct client_world *c)
{
    struct replica *leader = c->w->replica[world_leader(c->w)];
    client_world_offer(c, c->clients[0].committed + 1, BYTES);
    for (uint32_t steps = 0; !leader->batcher.cutting.is_joined; steps++) {
        assert_true(steps < STEPS_MAX);
        client_world_step(c);
    }
    return leader;
}

static void only_lost_fragments_are_repeated(void **state)
{
    (void)state;
    struct client_world *c = open_world(0);
    const struct writer_counters *counters = writer_counters(c->clients[0].writer);
    client_world_append(c, 2, BYTES);
    assert_int_equal(counters->frames_repeated, 0);
    c->loss_ppm = 50000;
    client_world_append(c, 5, BYTES);
    assert_in_range(counters->frames_repeated, 1, c->lost_frames);
    assert_int_equal(read_all(c, 0), 0);
    client_world_close(c);
}

/* A whole window is lost. Its repair at the throttled rate would take a hundred periods. */
static void throttled_upload_speeds_up_during_a_long_repair(void **state)
{
    (void)state;
    const uint64_t period_ns = 2 * WORLD_MS;
    struct client_world *c = open_world(0);
    struct window *window = &c->clients[0].writer->control.window;
    client_world_append(c, 1, BYTES);
    window->bytes = window->limits.bytes_max;
    c->loss_ppm = 1000000;
    client_world_offer(c, 2, BYTES);
    for (uint32_t steps = 0; c->lost_frames < 350; steps++) {
        assert_true(steps < STEPS_MAX);
        client_world_step(c);
    }
    c->loss_ppm = 0;
    window->state = WINDOW_THROTTLED;
    window->bytes = window->limits.bytes_min;
    window->period_ns = period_ns;

    const uint64_t begun_ns = c->w->now_ns;
    client_world_append(c, 2, BYTES);
    assert_in_range(c->w->now_ns - begun_ns, 0, 50 * period_ns);
    client_world_close(c);
}

static void path_may_shrink_during_and_after_an_upload(void **state)
{
    (void)state;
    for (uint32_t is_after = 0; is_after < 2; is_after++) {
        struct client_world *c = open_world(0);
        client_world_append(c, 1, BYTES);
        if (is_after) {
            (void)run_into_batch(c);
            c->lost_kind = WIRE_REPLY;
        } else {
            client_world_offer(c, 2, BYTES);
            run(c, 5);
        }
        c->to_nodes_bytes = ENTRY_FRAME_BYTES_MIN;
        client_world_append(c, 3, BYTES);
        assert_int_equal(read_all(c, 0), 0);
        client_world_close(c);
    }
}

static void batch_that_a_transfer_or_restart_interrupts_is_appended_once(void **state)
{
    (void)state;
    struct client_world *c = open_world(0);
    assert_int_equal(replica_transfer(run_into_batch(c), RAFT_NO_NODE), RAFT_TRANSFER_OK);
    client_world_append(c, 1, BYTES);
    (void)run_into_batch(c);
    run(c, 6);
    world_restart(c->w, 0);
    client_world_append(c, 2, BYTES);
    assert_int_equal(c->clients[0].next_offset, 2);
    assert_int_equal(read_all(c, 0), 0);
    client_world_close(c);
}

/* A leader that waits for room is slow to simulate, so give up early. */
static void append_without_stall(struct client_world *c, uint64_t count)
{
    for (uint32_t step = 0; c->clients[0].committed < count; step++) {
        assert_true(step < 100000);
        client_world_offer(c, count, BYTES);
        client_world_step(c);
    }
}

static void longest_retention_in_small_segments_keeps_whole_records(void **state)
{
    (void)state;
    const struct geometry geometry = geometry_of(WORLD_DISK_BYTES);
    uint64_t retention_bytes = geometry_retention_max(&geometry);
    struct client_world *c = open_world(retention_bytes);
    c->w->checkpoint_every_bytes = PAGE_BYTES;
    world_restart(c->w, retention_bytes);
    append_without_stall(c, 12);
    (void)run_into_batch(c);
    run(c, 14);
    world_restart(c->w, retention_bytes);
    append_without_stall(c, 25);
    run(c, 2000);
    for (uint8_t node = 1; node <= WORLD_NODES; node++) {
        assert_in_range(read_all(c, node), 15, 18);
    }
    client_world_close(c);
}

static void single_read_of_a_large_record_is_refused(void **state)
{
    (void)state;
    struct client_world *c = open_world(0);
    struct world *w = c->w;
    client_world_append(c, 1, 100);
    client_world_append(c, 2, RECORD_BYTES_MAX + 1);
    uint32_t node = world_leader(w);
    for (uint32_t offset = 0; offset < 2; offset++) {
        world_send_read(w, node, offset, 0);
        world_run(w, 10);
        assert_int_equal(w->read_reply.status, offset == 0 ? WIRE_OK : WIRE_BUSY);
        assert_int_equal(w->read_reply.record_count, offset == 0);
    }
    client_world_close(c);
}

/* The writer knows its path, and expects a commit to take this long. */
static struct client_world *open_expecting(uint64_t commit_ns)
{
    struct client_world *c = open_world(0);
    client_world_append(c, 1, BYTES);
    struct writer *writer = c->clients[0].writer;
    writer->control.trip = (struct round_trip){.smoothed_ns = commit_ns};
    writer->uploads.needed_probe = false;
    return c;
}

/* Lose the reply to the next record, and the first probe. Returns the time between the two. */
static uint64_t lose_reply_and_probe(struct client_world *c)
{
    client_world_offer(c, c->clients[0].committed + 1, BYTES);
    (void)client_world_lose_next(c, WIRE_REPLY);
    return client_world_lose_next(c, WIRE_REQUEST);
}

static void second_probe_does_not_wait_for_another_commit(void **state)
{
    (void)state;
    struct client_world *c = open_expecting(WORLD_MS);
    const uint64_t first_ns = lose_reply_and_probe(c);
    assert_in_range(client_world_lose_next(c, WIRE_REQUEST), 2 * PROBE_MIN_NS, first_ns);
    client_world_close(c);
}

static void lost_reply_does_not_delay_the_probe_for_the_next(void **state)
{
    (void)state;
    struct client_world *c = open_expecting(WORLD_MS);
    const uint64_t first_ns = lose_reply_and_probe(c);
    client_world_append(c, c->clients[0].committed + 1, BYTES);
    assert_in_range(lose_reply_and_probe(c), 1, first_ns * 11 / 10);
    client_world_close(c);
}

/* The writer takes the first late reply for a lost one, and learns from the second. */
static void needless_probes_end(void **state)
{
    (void)state;
    struct client_world *c = open_expecting(WORLD_STEP_NS);
    const struct writer_counters *counters = writer_counters(c->clients[0].writer);
    for (uint64_t count = 2; count <= 5; count++) {
        const uint64_t before = counters->probes;
        client_world_append(c, count, BYTES);
        assert_int_equal(counters->probes - before, count <= 3);
    }
    client_world_close(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_lost_fragments_are_repeated),
        cmocka_unit_test(throttled_upload_speeds_up_during_a_long_repair),
        cmocka_unit_test(path_may_shrink_during_and_after_an_upload),
        cmocka_unit_test(batch_that_a_transfer_or_restart_interrupts_is_appended_once),
        cmocka_unit_test(longest_retention_in_small_segments_keeps_whole_records),
        cmocka_unit_test(single_read_of_a_large_record_is_refused),
        cmocka_unit_test(second_probe_does_not_wait_for_another_commit),
        cmocka_unit_test(lost_reply_does_not_delay_the_probe_for_the_next),
        cmocka_unit_test(needless_probes_end),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

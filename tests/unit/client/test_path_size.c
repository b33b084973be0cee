/* test_path_size.c: the search for a frame size, and clients whose path carries less than their
 * port. */
#include "engine/base/time/units.h"
#include "engine/client/reader/fetch.h"
#include "engine/client/writer/writer_internal.h"
#include "engine/wire/path_size.h"
#include "tests/support/client/client_world.h"
#include "tests/support/cmocka.h"

#include <string.h>

constexpr uint32_t NARROW_BYTES = 1252; /* Of an MTU of 1280. */
constexpr uint32_t STEPS_MAX = 200'000;

/* Probe a path until the search has ended. Returns the number of probes. */
static uint32_t search(struct path_size *size, uint32_t path_bytes, uint64_t trip_ns)
{
    uint32_t count = 0;
    do {
        uint64_t now_ns = size->next_probe_ns;
        uint32_t bytes = path_size_next_probe(size, now_ns);
        if (bytes <= path_bytes && now_ns + trip_ns < size->next_probe_ns) {
            assert_true(path_size_confirm(size, bytes, now_ns + trip_ns));
        }
        assert_in_range(++count, 1, 100);
    } while (path_size_is_reduced(size) && size->wait_ns < PATH_PROBE_MAX_NS);
    return count;
}

static void search_finds_every_size_and_follows_a_path_that_grows(void **state)
{
    (void)state;
    for (uint32_t bytes = ENTRY_FRAME_BYTES_MIN; bytes < FRAME_BYTES_MAX - 1; bytes++) {
        struct path_size size = {.target_bytes = FRAME_BYTES_MAX - 1};
        bool is_far = bytes % 3 == 0;
        path_size_begin(&size, ENTRY_FRAME_BYTES_MIN, 1);
        assert_in_range(search(&size, bytes, is_far ? 150 * WORLD_MS : 1), 1, is_far ? 30 : 20);
        assert_int_equal(size.current_bytes, bytes / 8 * 8);
        assert_in_range(search(&size, FRAME_BYTES_MAX, 1), 1, 2);
        assert_int_equal(size.current_bytes, size.target_bytes);
    }
}

static uint32_t frame_bytes(struct client_world *c)
{
    return client_use_path(c->clients[0].client, 0, c->w->now_ns);
}

static void append_until_frames_have(struct client_world *c, uint32_t bytes)
{
    for (uint32_t round = 0; frame_bytes(c) != bytes / 8 * 8; round++) {
        assert_true(round < 500);
        client_world_append(c, c->clients[0].committed + 2, 5000);
        for (uint32_t i = 0; i < PATH_PROBE_MIN_NS / WORLD_STEP_NS; i++) {
            client_world_step(c);
        }
    }
}

static void writer_follows_a_path_that_shrinks_and_grows(void **state)
{
    (void)state;
    struct client_world *c = client_world_open(world_open(FRAME_BYTES_USUAL, 0), 1, 1);
    client_world_append(c, 200, 0);
    assert_int_equal(client_counters(c->clients[0].client)->path_probes, 0);
    static const uint32_t sizes[] = {1422, NARROW_BYTES, 1372, ENTRY_FRAME_BYTES_MIN,
                                     FRAME_BYTES_USUAL};
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        c->to_nodes_bytes = sizes[i];
        append_until_frames_have(c, sizes[i]);
    }
    assert_int_equal(client_counters(c->clients[0].client)->frames_shrunk, 3);
    assert_int_equal(world_ask_status(c->w, world_wait_leader(c->w)).end_offset,
                     c->clients[0].committed);
    client_world_close(c);
}

static void silence_shrinks_no_frames(void **state)
{
    (void)state;
    struct client_world *c = client_world_open(world_open(FRAME_BYTES_USUAL, 0), 1, 1);
    client_world_append(c, 1, 5000);
    c->loss_ppm = 1000000;
    client_world_offer(c, 5, 5000);
    for (uint32_t i = 0; i < 300 * WORLD_MS / WORLD_STEP_NS; i++) {
        client_world_step(c);
    }
    c->loss_ppm = 0;
    client_world_append(c, 5, 5000);
    assert_true(client_counters(c->clients[0].client)->path_probes > 0);
    assert_int_equal(client_counters(c->clients[0].client)->frames_shrunk, 0);
    client_world_close(c);
}

static void check_record(void *context, const struct fetch_record *record)
{
    static uint8_t payload[RECORD_BYTES_MAX];
    assert_int_equal(record->offset, (*(uint64_t *)context)++);
    assert_int_equal(record->bytes, client_world_payload(record->offset, 0, payload));
    assert_memory_equal(record->payload, payload, record->bytes);
}

static void fetch_until(struct client_world *c, struct fetch *fetch, uint64_t offset)
{
    for (uint32_t steps = 0; fetch->view_only ? !fetch_is_done(fetch) : fetch->offset < offset;
         steps++) {
        assert_true(steps < STEPS_MAX);
        client_world_step(c);
        if (fetch_deadline_ns(fetch) <= c->w->now_ns) {
            (void)fetch_poll(fetch, c->w->now_ns);
        }
    }
}

static void reader_loses_nothing_when_its_path_shrinks(void **state)
{
    (void)state;
    for (uint32_t round = 0; round < 2; round++) {
        struct client_world *c = client_world_open(world_open(FRAME_BYTES_USUAL, 0), 1, 1);
        client_world_append(c, 600, 0);
        uint64_t count = 0;
        struct fetch fetch;
        const struct fetch_config config = {.receive = check_record, .context = &count};
        fetch_init(&fetch, &c->clients[0].mem, c->clients[0].client, &config, c->w->now_ns);
        fetch_until(c, &fetch, 0);
        fetch_range(&fetch, 0, 600);
        fetch_until(c, &fetch, 100);
        c->to_clients_bytes = NARROW_BYTES;
        c->loss_ppm = round == 1 ? 100000 : 0;
        fetch_until(c, &fetch, 600);
        assert_int_equal(count, 600);
        assert_in_range(frame_bytes(c), ENTRY_FRAME_BYTES_MIN, NARROW_BYTES);
        client_world_close(c);
    }
}

static void count_record(void *context, const struct fetch_record *record)
{
    assert_int_equal(record->offset, (*(uint64_t *)context)++);
}

/* Heavy loss has left the reader with a long round trip and a pace, and then its paths narrow.
 * Returns how long it takes to read the log. */
static uint64_t reading_ns(uint8_t node, uint64_t trip_ns)
{
    struct client_world *c = client_world_open_watching(world_open(FRAME_BYTES_USUAL, 0), 1);
    client_world_append(c, 600, 5000);
    uint64_t count = 0;
    struct fetch fetch;
    const struct fetch_config config = {
        .receive = count_record, .context = &count, .old_records = 100, .node = node};
    fetch_init(&fetch, &c->clients[0].mem, c->clients[0].client, &config, c->w->now_ns);
    fetch_until(c, &fetch, 0);
    struct send_control *control = &fetch.stream.control;
    control->trip = (struct round_trip){trip_ns, trip_ns / 2};
    control->window.state = WINDOW_THROTTLED;
    control->window.bytes = control->window.limits.bytes_min;
    control->window.period_ns = 2 * NS_PER_SEC;
    control->window.has_grown_paced = true;
    c->to_clients_bytes = NARROW_BYTES;

    fetch_range(&fetch, 0, 600);
    const uint64_t begun_ns = c->w->now_ns;
    while (count < 600 && c->w->now_ns < begun_ns + 60 * NS_PER_SEC) {
        c->w->now_ns += WORLD_MS;
        client_world_step(c);
        (void)fetch_poll(&fetch, c->w->now_ns);
    }
    const uint64_t took_ns = c->w->now_ns - begun_ns;
    client_world_close(c);
    return took_ns;
}

/* Its turn at each node ends before it has lost one frame often enough. */
static void reader_that_changes_nodes_finds_that_its_paths_are_narrow(void **state)
{
    (void)state;
    assert_in_range(reading_ns(0, NS_PER_SEC), 1, 20 * NS_PER_SEC);
}

/* Each of its timeouts takes over a second, so it must not wait for five of them. */
static void slow_reader_doubts_its_path_within_seconds(void **state)
{
    (void)state;
    assert_in_range(reading_ns(2, NS_PER_SEC / 2), 1, 5 * NS_PER_SEC);
}

/* Its last request was cut for the narrow path to another node, and has let its window grow. With a
 * long delay it would leave the leader before it has lost one frame often enough. */
static void paced_writer_doubts_its_path_at_the_first_loss_of_larger_frames(void **)
{
    struct client_world *c = client_world_open(world_open(FRAME_BYTES_USUAL, 0), 1, 1);
    struct writer *writer = c->clients[0].writer;
    client_world_append(c, 1, 5000);
    writer->requests[(writer->request_tail - 1) % WRITER_REQUESTS].part_bytes =
        wire_request_bytes(ENTRY_FRAME_BYTES_MIN);
    writer->control.window.state = WINDOW_PACED;
    writer->control.window.has_grown_paced = true;
    c->to_nodes_bytes = NARROW_BYTES;
    client_world_offer(c, 2, 5000);
    for (uint32_t steps = 0; writer->request_head == writer->request_tail; steps++) {
        assert_true(steps < STEPS_MAX);
        client_world_step(c);
    }
    writer_doubt_path(writer, writer_request_at(writer, writer->request_head));
    assert_int_equal(client_counters(c->clients[0].client)->path_probes, 2);
    client_world_close(c);
}

static void next_doubt_completes_a_test_that_has_lost_its_pairs(void **state)
{
    (void)state;
    struct client_world *c = client_world_open(world_open(FRAME_BYTES_USUAL, 0), 1, 1);
    struct client *client = c->clients[0].client;
    client_world_append(c, 1, 100);
    c->to_clients_bytes = NARROW_BYTES;
    client_doubt_path(client, client_leader(client), c->w->now_ns);
    for (uint32_t steps = 0; client_counters(client)->path_probes == 2; steps++) {
        assert_true(steps < STEPS_MAX);
        client_world_step(c);
    }
    c->loss_ppm = 1000000;
    for (uint32_t i = 0; i < CLIENT_RETRY_MAX_NS / WORLD_STEP_NS; i++) {
        client_world_step(c);
    }
    c->loss_ppm = 0;
    assert_int_equal(client_counters(client)->frames_shrunk, 0);
    client_doubt_path(client, client_leader(client), c->w->now_ns);
    for (uint32_t i = 0; i < WORLD_MS / WORLD_STEP_NS; i++) {
        client_world_step(c);
    }
    assert_int_equal(client_counters(client)->frames_shrunk, 1);
    client_world_close(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(search_finds_every_size_and_follows_a_path_that_grows),
        cmocka_unit_test(writer_follows_a_path_that_shrinks_and_grows),
        cmocka_unit_test(silence_shrinks_no_frames),
        cmocka_unit_test(reader_loses_nothing_when_its_path_shrinks),
        cmocka_unit_test(reader_that_changes_nodes_finds_that_its_paths_are_narrow),
        cmocka_unit_test(slow_reader_doubts_its_path_within_seconds),
        cmocka_unit_test(paced_writer_doubts_its_path_at_the_first_loss_of_larger_frames),
        cmocka_unit_test(next_doubt_completes_a_test_that_has_lost_its_pairs),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

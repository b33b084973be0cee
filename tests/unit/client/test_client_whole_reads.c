/* test_client_whole_reads.c: a read of the public library is whole, or it fails. The client has
 * three replicas, and the linker gives it their clock. */
#include "engine/base/clock.h"
#include "engine/client/thole_embed.h"
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"

#include <errno.h>

constexpr uint32_t STEP_NS = 100'000; /* The delay of every frame. */
constexpr uint64_t TIMEOUT_NS = 4 * NS_PER_SEC;
constexpr uint64_t AGE_NS = 4 * NS_PER_SEC;
constexpr uint32_t CROWD = 1000;

static struct fixture {
    struct world *world;
    struct thole *client;
    uint32_t apart; /* The nodes that only the client reaches, a bit for each. */
    uint64_t frames;
} f;

int virtual_clock(clockid_t clock, struct timespec *time) __asm__("__wrap_clock_gettime");

int virtual_clock(clockid_t clock, struct timespec *time)
{
    (void)clock;
    const uint64_t now_ns = f.world != nullptr ? f.world->now_ns : 1;
    *time = (struct timespec){(time_t)(now_ns / NS_PER_SEC), (long)(now_ns % NS_PER_SEC)};
    return 0;
}

static uint32_t bit_of(struct nic_address address)
{
    uint32_t port = 0;
    while (!nic_address_equal(address, f.world->net.ports[port].nic.self)) {
        port++;
    }
    return 1u << port;
}

static bool lose(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)context;
    (void)data;
    const uint32_t ends = bit_of(from) | bit_of(to);
    f.frames++;
    return ends < 1u << WORLD_NODES && (ends & f.apart) != 0;
}

static int open_world(void **state)
{
    (void)state;
    f = (struct fixture){0};
    f.world = world_open(FRAME_BYTES_USUAL, 0);
    (void)world_wait_leader(f.world);
    f.world->net.lose = lose;
    struct loop_port *ports = f.world->net.ports;
    struct thole_port port = {&ports[WORLD_NODES].nic, WORLD_CLUSTER, .node_count = WORLD_NODES};
    for (uint8_t i = 0; i < WORLD_NODES; i++) {
        port.nodes[i] = (struct client_node){i + 1, ports[i].nic.self};
    }
    struct fault fault;
    return thole_open_with(&(struct thole_settings){.timeout_ns = TIMEOUT_NS},
                           &(struct thole_setup){.port = &port, .seed = 1}, &f.client, &fault);
}

static int close_world(void **state)
{
    (void)state;
    thole_close(f.client);
    world_close(f.world);
    return 0;
}

static void step_by(uint64_t step_ns)
{
    assert_true(thole_poll(f.client, 0) >= 0);
    f.world->now_ns += step_ns;
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        while (replica_poll(f.world->replica[node], f.world->now_ns) > 0) {
        }
    }
}

static void pass(uint64_t time_ns)
{
    for (uint64_t i = 0; i < time_ns / WORLD_MS; i++) {
        step_by(WORLD_MS);
    }
}

static uint64_t wall_ns(void)
{
    return (uint64_t)WORLD_DATE_NS + f.world->now_ns;
}

static void append(uint32_t count, uint32_t bytes)
{
    static const uint8_t record[THOLE_RECORD_BYTES_MAX];
    for (uint32_t i = 0; i < count; i++) {
        struct thole_completion done;
        assert_int_equal(thole_append(f.client, record, bytes, 0), 0);
        while (thole_next(f.client, &done, 1) == 0) {
            step_by(WORLD_MS);
        }
        assert_int_equal(done.outcome, THOLE_COMMITTED);
    }
}

static struct thole_reader *open_reader(struct thole_range range)
{
    struct thole_reader *reader;
    range.size = sizeof range;
    assert_int_equal(thole_reader_open(f.client, &range, &reader), 0);
    return reader;
}

static int poll_next(struct thole_reader *reader)
{
    const struct thole_item *item;
    return thole_reader_next(reader, &item, THOLE_NO_POLL);
}

static int await_next(struct thole_reader *reader)
{
    int result;
    while ((result = poll_next(reader)) == -EINPROGRESS) {
        step_by(WORLD_MS);
    }
    return result;
}

/* The read returns `count` records, and then `result`. */
static void expect_read(struct thole_range range, uint64_t count, int result)
{
    struct thole_reader *reader = open_reader(range);
    for (uint64_t i = 0; i < count; i++) {
        assert_int_equal(await_next(reader), 1);
    }
    assert_int_equal(await_next(reader), result);
    thole_reader_close(reader);
}

/* ---- The end of the log. ---- */

static void read_from_a_lagging_node_ends_early_only_if_it_is_stale(void **state)
{
    (void)state;
    append(2, 1);
    pass(200 * WORLD_MS);
    const uint8_t lagging = (uint8_t)((world_leader(f.world) + 1) % WORLD_NODES + 1);
    f.apart = 1u << (lagging - 1);
    append(1, 1);
    expect_read((struct thole_range){.node = lagging, .stale = true}, 2, 0);
    expect_read((struct thole_range){.node = lagging}, 2, -ETIMEDOUT);
    f.apart = 0;
    expect_read((struct thole_range){.node = lagging}, 3, 0);
}

static void only_a_stale_read_works_without_a_leader(void **state)
{
    (void)state;
    append(2, 1);
    pass(200 * WORLD_MS);
    f.apart = (1u << WORLD_NODES) - 1;
    expect_read((struct thole_range){.from = THOLE_START}, 0, -ETIMEDOUT);
    assert_non_null(strstr(thole_error_text(f.client), "range.stale"));
    expect_read((struct thole_range){.from = THOLE_START, .stale = true}, 2, 0);
    expect_read((struct thole_range){.from = THOLE_START, .since_ns = 1, .stale = true}, 2, 0);
}

static void stale_tail_leaves_a_node_that_is_cut_off(void **state)
{
    (void)state;
    append(1, 1);
    pass(200 * WORLD_MS);
    f.apart = (1u << WORLD_NODES) - 1;
    pass(2 * NS_PER_SEC);
    struct thole_reader *tail = open_reader((struct thole_range){.follow = true, .stale = true});
    assert_int_equal(await_next(tail), 1);
    f.apart = 1u << (thole_reader_fetch(tail)->view.node - 1);
    append(1, 1);
    assert_int_equal(await_next(tail), 1);
}

/* ---- Periods. ---- */

static uint64_t trim(uint64_t before)
{
    const struct thole_query query = {sizeof query, .value = before, .verb = THOLE_TRIM};
    struct thole_answer answer = {sizeof answer};
    struct thole_request *request;
    assert_int_equal(thole_request_begin(f.client, &query, &request), 0);
    pass(200 * WORLD_MS);
    assert_int_equal(thole_request_wait(request, &answer, THOLE_NO_POLL), 0);
    return answer.value;
}

static void read_of_a_trimmed_period_fails_unless_it_accepts_that(void **state)
{
    (void)state;
    const uint32_t count = 2 * SEGMENT_BYTES_MIN / THOLE_RECORD_BYTES_MAX;
    const uint64_t since_ns = wall_ns() - NS_PER_SEC;
    append(count, THOLE_RECORD_BYTES_MAX);
    const uint64_t start = trim(count);
    const uint64_t rest = count - start;
    assert_in_range(rest, 2, count - 1);
    const struct {
        struct thole_range range;
        uint64_t count;
        int result;
    } reads[] = {
        {{.from = THOLE_START, .since_ns = since_ns}, rest, -ERANGE},
        {{.from = THOLE_START, .since_ns = since_ns, .count = 1}, 1, -ERANGE},
        {{.from = THOLE_START, .since_ns = since_ns, .until_ns = since_ns + 1}, 0, -ERANGE},
        {{.from = THOLE_START, .since_ns = since_ns, .follow = true}, 0, -ERANGE},
        {{.from = THOLE_END, .since_ns = since_ns, .last = rest + 1}, rest, -ERANGE},
        {{.from = THOLE_END, .since_ns = since_ns, .last = rest}, rest, 0},
        {{.from = start, .since_ns = since_ns}, rest, 0},
        {{.from = THOLE_START, .since_ns = since_ns, .accept_trimmed = true}, rest, 0},
        {{.from = THOLE_START, .until_ns = wall_ns()}, rest, 0},
        {{.since_ns = since_ns}, rest, -ERANGE},
        {{.since_ns = since_ns, .accept_trimmed = true}, rest, 0},
        {{.until_ns = wall_ns()}, 0, -ERANGE},
    };
    for (uint32_t i = 0; i < sizeof reads / sizeof reads[0]; i++) {
        expect_read(reads[i].range, reads[i].count, reads[i].result);
    }
}

static void range_with_last_or_since_means_the_same_after_a_trim(void **)
{
    const uint32_t count = 2 * SEGMENT_BYTES_MIN / THOLE_RECORD_BYTES_MAX;
    append(count, THOLE_RECORD_BYTES_MAX);
    pass(NS_PER_SEC);
    const uint64_t since_ns = wall_ns() - NS_PER_SEC / 2;
    append(5, 1);
    /* A saved offset may be 0. */
    expect_read((struct thole_range){.from = 0, .last = 3}, count + 5, 0);
    for (uint64_t i = 0, start = 0; i < 2; i++) {
        expect_read((struct thole_range){.from = THOLE_END, .last = 3}, 3, 0);
        expect_read((struct thole_range){.from = THOLE_START, .last = 3}, count + 5 - start, 0);
        expect_read((struct thole_range){.from = count + 4, .last = 3}, 4, 0);
        expect_read((struct thole_range){.since_ns = since_ns}, 5, 0);
        expect_read((struct thole_range){.from = THOLE_END, .last = 7, .since_ns = since_ns}, 5, 0);
        start = trim(count);
        assert_int_not_equal(start, 0);
    }
    expect_read((struct thole_range){0}, 0, -ERANGE);
}

/* Each period begins at the log's first record. */
static void whole_period_of_a_quiet_log_succeeds_after_a_trim_by_age(void **state)
{
    (void)state;
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        f.world->retention_age_ns[node] = AGE_NS;
    }
    world_restart(f.world, 0);
    const uint64_t before_ns = wall_ns();
    append(1, 1);
    const uint64_t after_ns = wall_ns() + WORLD_MS;
    pass(2 * AGE_NS);
    expect_read((struct thole_range){.from = 0}, 0, -ERANGE);
    expect_read((struct thole_range){.from = THOLE_START, .since_ns = after_ns}, 0, 0);
    expect_read((struct thole_range){.from = THOLE_START, .since_ns = before_ns}, 0, -ERANGE);
    const uint64_t trimmed_ns = wall_ns();

    world_restart(f.world, 0); /* Now only the time of the first entry is known. */
    expect_read((struct thole_range){.from = THOLE_START, .since_ns = trimmed_ns}, 0, 0);
    append(1, 1);
    expect_read((struct thole_range){.from = THOLE_START, .since_ns = before_ns}, 1, -ERANGE);
    expect_read((struct thole_range){.from = THOLE_START, .since_ns = trimmed_ns}, 1, 0);
    expect_read((struct thole_range){.from = 0, .since_ns = trimmed_ns}, 1, 0);
}

/* ---- Costs. ---- */

struct cost {
    uint64_t steps;
    uint64_t frames;
};

/* Open a crowd of readers at once, and let each get the first record. */
static struct cost open_crowd(bool stale)
{
    static struct thole_reader *readers[CROWD];
    struct cost cost = {0};
    for (uint32_t i = 0; i < CROWD; i++) {
        readers[i] = open_reader((struct thole_range){.stale = stale});
        assert_int_equal(poll_next(readers[i]), -EINPROGRESS);
    }
    f.frames = 0;
    for (uint32_t i = 0; i < CROWD; i++) {
        for (; poll_next(readers[i]) != 1; cost.steps++) {
            assert_true(cost.steps < TIMEOUT_NS / STEP_NS);
            step_by(STEP_NS);
        }
    }
    cost.frames = f.frames;
    for (uint32_t i = 0; i < CROWD; i++) {
        thole_reader_close(readers[i]);
    }
    pass(2 * READ_STREAM_SILENCE_NS);
    return cost;
}

static void crowd_of_readers_needs_few_more_frames_and_steps_than_a_stale_one(void **state)
{
    (void)state;
    append(1, 1);
    const struct cost stale = open_crowd(true);
    const struct cost whole = open_crowd(false);
    assert_in_range(whole.steps, 1, 2 * stale.steps);
    assert_in_range(whole.frames, 1, stale.frames + stale.frames / 10);
    assert_int_equal(replica_counters(f.world->replica[world_leader(f.world)])->reads_refused, 0);
}

static void running_tail_needs_no_confirmation(void **state)
{
    (void)state;
    append(1, 1);
    struct thole_reader *tail = open_reader((struct thole_range){.follow = true});
    for (uint32_t i = 0; i < 10; i++) {
        assert_int_equal(await_next(tail), 1);
        assert_int_equal(poll_next(tail), -EINPROGRESS);
        pass(150 * WORLD_MS);
        append(1, 1);
    }
    assert_int_equal(replica_counters(f.world->replica[world_leader(f.world)])->reads_confirmed, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(range_with_last_or_since_means_the_same_after_a_trim,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(read_from_a_lagging_node_ends_early_only_if_it_is_stale,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(only_a_stale_read_works_without_a_leader, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(stale_tail_leaves_a_node_that_is_cut_off, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(read_of_a_trimmed_period_fails_unless_it_accepts_that,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(whole_period_of_a_quiet_log_succeeds_after_a_trim_by_age,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(
            crowd_of_readers_needs_few_more_frames_and_steps_than_a_stale_one, open_world,
            close_world),
        cmocka_unit_test_setup_teardown(running_tail_needs_no_confirmation, open_world,
                                        close_world),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

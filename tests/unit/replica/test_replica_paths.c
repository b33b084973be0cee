/* test_replica_paths.c: a node tests its paths to its peers when a client asks. */
#include "engine/raft/quorum.h"
#include "engine/wire/layout.h"
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"

#include <string.h>

constexpr uint32_t TEST_MS = PATH_TRIES_MAX * PATH_TRY_NS / WORLD_MS;

static struct world *w;
static uint32_t tester; /* The path under test is from this node to `peer`. */
static uint32_t peer;
static uint32_t path_bytes_max;
static uint32_t path_frames;

static bool lose(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)context;
    struct nic_address a = w->net.ports[tester].nic.self;
    struct nic_address b = w->net.ports[peer].nic.self;
    if (!(nic_address_equal(from, a) && nic_address_equal(to, b)) &&
        !(nic_address_equal(from, b) && nic_address_equal(to, a))) {
        return false;
    }
    struct header_layout header;
    memcpy(&header, data, sizeof header);
    path_frames++;
    return header.frame_bytes > path_bytes_max;
}

/* Both ends of the path are followers. */
static void open_path(uint32_t bytes_max)
{
    w = world_open(FRAME_BYTES_USUAL, 0);
    tester = (world_wait_leader(w) + 1) % WORLD_NODES;
    peer = (tester + 1) % WORLD_NODES;
    world_run_by(w, TEST_MS, WORLD_MS);
    w->net.lose = lose;
    path_bytes_max = bytes_max;
    path_frames = 0;
}

static bool has_peer(raft_set nodes)
{
    return set_has(nodes, (uint8_t)(peer + 1));
}

/* Takes a millisecond. Returns whether the client must wait for the result. */
static bool ask(uint16_t client, bool begins)
{
    struct wire_frame frame = {.header.kind = WIRE_PATH, .path.begins = begins};
    w->net.ports[WORLD_NODES].nic.self.port = (uint16_t)(30000 + client);
    w->path_reply = (struct wire_path_reply){0};
    world_ask(w, tester, &frame);
    world_run_by(w, 1, WORLD_MS);
    assert_int_not_equal(w->path_reply.frame_bytes, 0);
    return has_peer(w->path_reply.testing);
}

/* Returns the milliseconds until the result. */
static uint32_t await_result(uint16_t client)
{
    uint32_t ms = 0;
    for (; ask(client, ms == 0); ms++) {
        assert_true(ms < 2 * TEST_MS);
    }
    return ms;
}

static bool peer_is_in(enum report_item item)
{
    return has_peer(report_number(world_ask_report(w, tester), item));
}

static void follower_tests_a_path_only_on_request(void **state)
{
    (void)state;
    open_path(FRAME_BYTES_USUAL);
    assert_false(ask(1, false));
    assert_false(peer_is_in(REPORT_peers_reached) || peer_is_in(REPORT_peers_unreached));
    assert_in_range(await_result(1), 2, 8);
    assert_int_equal(w->path_reply.lossy, 0);
    assert_true(peer_is_in(REPORT_peers_reached));
    world_run_by(w, 2 * TEST_MS, WORLD_MS);
    assert_int_equal(path_frames, 4);
    assert_int_equal(replica_counters(w->replica[tester])->frames_dropped, 0);
    world_close(w);
}

static void path_that_carries_only_small_frames_is_lossy(void **state)
{
    (void)state;
    const uint32_t limits[] = {512, ENTRY_FRAME_BYTES_MIN, ENTRY_FRAME_BYTES_MIN - 1};
    open_path(0);
    for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++) {
        path_bytes_max = limits[i];
        (void)await_result(1);
        assert_int_equal(has_peer(w->path_reply.lossy), limits[i] < ENTRY_FRAME_BYTES_MIN);
        assert_true(peer_is_in(REPORT_peers_reached));
    }
    path_bytes_max = ENTRY_FRAME_BYTES_MIN;
    w->net.ports[peer].nic.frame_bytes_max = path_bytes_max; /* A small port is no fault. */
    (void)await_result(1);
    assert_int_equal(w->path_reply.lossy, 0);
    world_close(w);
}

static void other_requests_neither_delay_nor_erase_a_result(void **state)
{
    (void)state;
    open_path(0);
    uint32_t ms = 0;
    for (; ask(1, ms < TEST_MS - 10); ms += 2) {
        assert_true(ms < TEST_MS + 10);
        (void)ask((uint16_t)(2 + ms / 100), true);
    }
    assert_true(ms >= TEST_MS);
    world_run_by(w, TEST_MS, WORLD_MS);
    assert_in_range(path_frames, PATH_TRIES_MAX, PATH_TRIES_MAX + PATH_TRIES_OWN + 1);
    assert_true(ask(2, true));
    assert_true(peer_is_in(REPORT_peers_unreached));
    assert_false(peer_is_in(REPORT_peers_reached));
    world_close(w);
}

static void healed_path_is_reached_for_a_client_that_asks_afterwards(void **state)
{
    (void)state;
    open_path(0);
    for (uint32_t ms = TEST_MS - 30; ms < TEST_MS + 5; ms++) {
        path_bytes_max = 0;
        assert_true(ask(1, true));
        world_run_by(w, ms, WORLD_MS);
        path_bytes_max = FRAME_BYTES_MAX;
        (void)await_result(2);
        assert_false(peer_is_in(REPORT_peers_unreached));
    }
    world_close(w);
}

static void pause_of_the_node_does_not_count(void **state)
{
    (void)state;
    open_path(0);
    assert_true(ask(1, true));
    world_run_by(w, 3, (uint64_t)TEST_MS * WORLD_MS);
    assert_true(ask(1, false));
    assert_false(peer_is_in(REPORT_peers_unreached));
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(follower_tests_a_path_only_on_request),
        cmocka_unit_test(path_that_carries_only_small_frames_is_lossy),
        cmocka_unit_test(other_requests_neither_delay_nor_erase_a_result),
        cmocka_unit_test(healed_path_is_reached_for_a_client_that_asks_afterwards),
        cmocka_unit_test(pause_of_the_node_does_not_count),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_client_versions.c: a client finds out which nodes know the frames of LEVEL_CLIENTS. */
#include "engine/client/protocol/client.h"

#include "engine/base/level.h"
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"

#define STORE   100u
#define NO_FACT 0u /* A node of version 0.1.0 reports no level. */

/* One start of a node. */
struct sender {
    uint8_t node;
    uint64_t store;
    uint64_t incarnation;
};

static const struct sender first = {1, STORE, 5};
static const struct sender restarted = {1, STORE, 6};
static const struct sender wiped = {1, STORE + 1, 1};

static struct loop_net own_net;
static struct loop_net *net; /* The client has the port behind those of the nodes. */
static struct mem mem;
static struct client *client;
static uint64_t now_ns;
static uint64_t asked_token; /* Of the latest STATS. */

static void open_client_on(struct loop_net *on, bool negotiates)
{
    struct client_config config = {.cluster = WORLD_CLUSTER,
                                   .id = WORLD_CLIENT_ID,
                                   .node_count = WORLD_NODES,
                                   .read_timeout_ns = CLIENT_READ_TIMEOUT_NS,
                                   .seed = 1,
                                   .negotiates = negotiates};
    net = on;
    for (uint8_t id = 1; id <= WORLD_NODES; id++) {
        config.nodes[id - 1] = (struct client_node){id, net->ports[id - 1].nic.self};
    }
    now_ns = 1000;
    assert_int_equal(mem_open(&mem, client_memory_bytes()), 0);
    client = client_init(&mem, &config, &net->ports[WORLD_NODES].nic);
}

static int open_client(void **state)
{
    (void)state;
    open_client_on(&own_net, true);
    return 0;
}

static int close_client(void **state)
{
    (void)state;
    mem_close(&mem);
    return 0;
}

/* How many STATS the node has received since the last call. It receives nothing else. */
static uint32_t receive_requests(uint8_t node)
{
    struct nic *nic = &net->ports[node - 1].nic;
    struct nic_frame frames[RX_BURST_MAX];
    uint32_t count = nic_rx_burst(nic, frames, RX_BURST_MAX);
    for (uint32_t i = 0; i < count; i++) {
        const struct wire_self self = {.cluster = WORLD_CLUSTER, .node = node};
        struct wire_counters counters = {0};
        struct wire_frame frame;
        assert_int_equal(wire_decode(&self, frames[i].data, frames[i].bytes, &frame, &counters), 0);
        assert_int_equal(frame.header.kind, WIRE_STATS);
        asked_token = frame.header.token;
    }
    nic_rx_release(nic, frames, count);
    return count;
}

/* Whether client_negotiate() sends the node a request now. */
static bool is_asked(uint8_t node)
{
    bool is_current = client_negotiate(client, node, now_ns);
    assert_int_equal(is_current, client_node_is_current(client, node));
    uint32_t count = receive_requests(node);
    assert_in_range(count, 0, 1);
    return count == 1;
}

static void deliver(struct sender sender, struct wire_frame frame)
{
    frame.header.from = sender.node;
    frame.header.cluster = WORLD_CLUSTER;
    frame.header.from_store = sender.store;
    frame.header.from_incarnation = sender.incarnation;
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    const struct nic_send send = {.to = net->ports[WORLD_NODES].nic.self,
                                  .head = head,
                                  .head_bytes = wire_encode(&frame, head),
                                  .body = frame.payload,
                                  .body_bytes = frame.payload_bytes};
    assert_int_equal(nic_tx_burst(&net->ports[0].nic, &send, 1), 1);
    uint64_t accepted = client_wire_counters(client)->ok;
    (void)client_poll(client, now_ns);
    assert_int_equal(client_wire_counters(client)->ok, accepted + 1);
}

static void answer(struct sender sender, uint32_t level, uint64_t token)
{
    const struct wire_item items[] = {
        {.name = "level", .name_bytes = sizeof "level" - 1, .value = LEVEL_FIRST},
        {.name = "level.known", .name_bytes = sizeof "level.known" - 1, .value = level},
    };
    uint8_t payload[STATS_BYTES_MAX];
    uint16_t count = level == NO_FACT ? 1 : 2;
    struct wire_frame frame = {.header = {.kind = WIRE_STATS_REPLY, .token = token},
                               .stats_reply = {.total = count, .count = count},
                               .payload = payload};
    for (uint32_t i = 0; i < count; i++) {
        frame.payload_bytes += wire_item_write(&items[i], payload + frame.payload_bytes,
                                               STATS_BYTES_MAX - frame.payload_bytes);
    }
    deliver(sender, frame);
}

static void deliver_level(struct sender sender, uint32_t level)
{
    answer(sender, level, 0);
}

static void deliver_other_frame(struct sender sender)
{
    deliver(sender, (struct wire_frame){.header = {.kind = WIRE_TRIM_REPLY}});
}

static void client_asks_a_node_at_intervals_until_it_answers(void **state)
{
    (void)state;
    assert_true(is_asked(1));
    deliver_other_frame(first);
    now_ns += CLIENT_RETRY_FIRST_NS - 1;
    assert_false(is_asked(1));
    now_ns++;
    assert_true(is_asked(1));
    assert_false(client_node_is_current(client, 1));
    deliver_level(first, LEVEL_CLIENTS);
    deliver_other_frame(first);
    now_ns += CLIENT_RETRY_FIRST_NS;
    assert_false(is_asked(1));
    assert_true(client_node_is_current(client, 1));
    assert_int_equal(receive_requests(2) + receive_requests(3), 0);
}

static void each_node_has_its_own_version_and_is_asked_once(void **state)
{
    (void)state;
    const uint32_t levels[WORLD_NODES] = {NO_FACT, LEVEL_CLIENTS + 1, LEVEL_CLIENTS - 1};
    for (uint8_t id = 1; id <= WORLD_NODES; id++) {
        assert_true(is_asked(id));
        deliver_level((struct sender){id, STORE + id, 1}, levels[id - 1]);
    }
    now_ns += CLIENT_RETRY_FIRST_NS;
    for (uint8_t id = 1; id <= WORLD_NODES; id++) {
        assert_false(is_asked(id));
        client_set_leader(client, id);
        assert_int_equal(client_negotiate(client, 0, now_ns), id == 2);
    }
}

static void restarted_node_is_asked_again_at_once(void **state)
{
    (void)state;
    assert_true(is_asked(1));
    deliver_level(first, LEVEL_CLIENTS);
    deliver_other_frame(restarted);
    assert_true(is_asked(1));
    deliver_level(restarted, LEVEL_CLIENTS - 1);
    assert_false(client_node_is_current(client, 1));
    deliver_other_frame(wiped); /* Its incarnation is lower, but of another store. */
    assert_true(is_asked(1));
    deliver_level(wiped, LEVEL_CLIENTS);
    assert_true(client_node_is_current(client, 1));
}

static void late_frame_of_an_earlier_incarnation_changes_nothing(void **state)
{
    (void)state;
    deliver_other_frame(restarted);
    deliver_level(first, LEVEL_CLIENTS);
    assert_true(is_asked(1));
    deliver_level(restarted, LEVEL_CLIENTS);
    deliver_level(first, NO_FACT);
    deliver_other_frame(first);
    assert_true(client_node_is_current(client, 1));
}

static void busy_node_with_a_lower_incarnation_is_asked_again(void **state)
{
    (void)state;
    deliver_level(restarted, LEVEL_CLIENTS);
    deliver(first, (struct wire_frame){
                       .header = {.kind = WIRE_REPLY},
                       .reply = {.status = WIRE_BUSY, .first_sequence = 1, .record_count = 1}});
    assert_false(client_node_is_current(client, 1));
    assert_true(is_asked(1));
}

static void node_on_an_old_disk_answers_what_its_predecessor_left_open(void **state)
{
    (void)state;
    deliver_other_frame(restarted);
    assert_true(is_asked(1));
    answer(first, LEVEL_CLIENTS, asked_token);
    assert_true(client_node_is_current(client, 1));
}

static void silent_leader_is_asked_again(void **state)
{
    (void)state;
    deliver_level(restarted, LEVEL_CLIENTS);
    deliver_level((struct sender){2, STORE + 2, 1}, LEVEL_CLIENTS);
    client_set_leader(client, 1);
    client_leader_timed_out(client, 1, now_ns);
    assert_true(is_asked(1));
    assert_true(client_node_is_current(client, 2));
    deliver_level(first, LEVEL_CLIENTS); /* Its disk may have been rolled back. */
    assert_true(client_node_is_current(client, 1));
}

static void node_that_the_client_does_not_know_is_not_current(void **state)
{
    (void)state;
    deliver_level((struct sender){NODE_ID_MAX, STORE, 1}, LEVEL_CLIENTS);
    for (uint8_t id = 1; id <= NODE_ID_MAX; id++) {
        assert_false(client_node_is_current(client, id));
    }
}

static void client_that_does_not_negotiate_asks_no_node(void **state)
{
    (void)state;
    mem_close(&mem);
    open_client_on(&own_net, false);
    assert_false(is_asked(1));
    deliver_level(first, LEVEL_CLIENTS);
    assert_false(client_node_is_current(client, 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(client_asks_a_node_at_intervals_until_it_answers,
                                        open_client, close_client),
        cmocka_unit_test_setup_teardown(each_node_has_its_own_version_and_is_asked_once,
                                        open_client, close_client),
        cmocka_unit_test_setup_teardown(restarted_node_is_asked_again_at_once, open_client,
                                        close_client),
        cmocka_unit_test_setup_teardown(late_frame_of_an_earlier_incarnation_changes_nothing,
                                        open_client, close_client),
        cmocka_unit_test_setup_teardown(busy_node_with_a_lower_incarnation_is_asked_again,
                                        open_client, close_client),
        cmocka_unit_test_setup_teardown(node_on_an_old_disk_answers_what_its_predecessor_left_open,
                                        open_client, close_client),
        cmocka_unit_test_setup_teardown(silent_leader_is_asked_again, open_client, close_client),
        cmocka_unit_test_setup_teardown(node_that_the_client_does_not_know_is_not_current,
                                        open_client, close_client),
        cmocka_unit_test_setup_teardown(client_that_does_not_negotiate_asks_no_node, open_client,
                                        close_client),
    };
    loop_net_open(&own_net, WORLD_NODES + 1, FRAME_BYTES_USUAL); /* Each case leaves it empty. */
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    loop_net_close(&own_net);
    return failed;
}

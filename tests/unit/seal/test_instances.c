/* test_instances.c: the layer recognizes one running node at two addresses. */
#include "engine/wire/seal_frames.h"
#include "tests/support/cmocka.h"
#include "tests/support/seal_world.h"

static struct seal_world world;
static struct seal_host *const node = &world.hosts[0];
static struct seal_host *const peer = &world.hosts[1];
static struct seal_host *const client = &world.hosts[2];

static int open_world(void **state)
{
    (void)state;
    seal_world_open(&world, 1);
    return 0;
}

static int close_world(void **state)
{
    (void)state;
    seal_world_close(&world);
    return 0;
}

static void exchange(struct seal_host *from, struct seal_host *to, enum wire_kind kind)
{
    struct datagram datagram;
    seal_world_frame(from, to, kind, &datagram);
    seal_host_send(from, &datagram);
    seal_world_settle(&world);
}

/* Give the host another port. Returns its former address. */
static struct nic_address rebind(struct seal_host *host)
{
    struct nic_address former = host->port.self;
    host->port.self.port++;
    return former;
}

static void a_peer_is_the_same_from_another_port_until_it_restarts(void **state)
{
    (void)state;
    exchange(node, peer, WIRE_VOTE);
    const struct nic_address home = rebind(peer);
    assert_false(seal_is_same_node(node->layer, home, peer->port.self));
    exchange(peer, node, WIRE_VOTE);
    assert_true(seal_is_same_node(node->layer, home, peer->port.self));
    seal_host_restart(peer);
    exchange(peer, node, WIRE_VOTE);
    assert_false(seal_is_same_node(node->layer, home, peer->port.self));
}

/* The peer has begun the channel that it now refuses. */
static void a_restarted_peer_is_reached_although_it_answers_from_another_port(void **state)
{
    (void)state;
    exchange(peer, node, WIRE_VOTE);
    seal_host_restart(peer);
    struct datagram request;
    seal_world_frame(node, peer, WIRE_PRE_VOTE, &request);
    seal_host_send(node, &request);
    uint32_t accepted = 0;
    while (world.head != world.tail) {
        struct datagram *datagram = seal_world_take(&world);
        bool is_answer = nic_address_equal(datagram->from, peer->port.self);
        datagram->from.port = is_answer ? 1024 : datagram->from.port;
        accepted += seal_host_receive(is_answer ? node : peer, datagram);
    }
    assert_int_equal(accepted, 1);
}

static void fill_without_instance(void *context, uint8_t *out, uint32_t bytes)
{
    (void)context;
    for (uint32_t i = 0; i < bytes; i++) {
        out[i] = bytes == WIRE_INSTANCE_BYTES ? 0 : (uint8_t)prng_below(&world.prng, 256);
    }
}

static void a_peer_that_names_no_instance_is_never_the_same(void **state)
{
    (void)state;
    peer->config.environment.random = fill_without_instance;
    seal_host_restart(peer);
    exchange(node, peer, WIRE_VOTE);
    const struct nic_address home = rebind(peer);
    exchange(peer, node, WIRE_VOTE);
    assert_int_equal(node->accepted_count, 1);
    assert_false(seal_is_same_node(node->layer, home, peer->port.self));
}

static void a_vote_is_repeated_when_its_receiver_calls_back_through_a_nat(void **state)
{
    (void)state;
    exchange(peer, node, WIRE_PRE_VOTE);
    const struct nic_address home = rebind(node);
    (void)rebind(peer);
    client->port.self = home; /* It counts what goes there, and cannot open it. */
    exchange(node, peer, WIRE_MEMBERS);
    assert_int_equal(seal_counters(client->layer)->rx_unknown_session, 1);
}

static void a_client_accepts_a_reply_from_each_address_at_which_it_has_met_the_node(void **state)
{
    (void)state;
    exchange(client, node, WIRE_STATUS);
    const struct nic_address first = rebind(node);
    exchange(client, node, WIRE_STATUS);
    (void)rebind(node);
    exchange(node, client, WIRE_STATUS_REPLY);
    assert_int_equal(client->accepted_count, 0);
    node->port.self = first;
    exchange(node, client, WIRE_STATUS_REPLY);
    assert_int_equal(client->accepted_count, 1);
}

static void a_client_sends_a_held_frame_only_once(void **state)
{
    (void)state;
    exchange(client, node, WIRE_STATUS);
    (void)rebind(client);
    exchange(client, node, WIRE_STATS);
    assert_int_equal(node->accepted_count, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_peer_is_the_same_from_another_port_until_it_restarts,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(
            a_restarted_peer_is_reached_although_it_answers_from_another_port, open_world,
            close_world),
        cmocka_unit_test_setup_teardown(a_peer_that_names_no_instance_is_never_the_same, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(
            a_vote_is_repeated_when_its_receiver_calls_back_through_a_nat, open_world, close_world),
        cmocka_unit_test_setup_teardown(
            a_client_accepts_a_reply_from_each_address_at_which_it_has_met_the_node, open_world,
            close_world),
        cmocka_unit_test_setup_teardown(a_client_sends_a_held_frame_only_once, open_world,
                                        close_world),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

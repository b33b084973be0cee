/* test_replica_ipv6.c: replicas and clients keep the IPv6 addresses that they need, and no others,
 * however many addresses the process meets. */
#include "engine/client/thole.h"
#include "engine/config/config.h"
#include "engine/replica/members/peer_address.h"
#include "net/udp/nic_socket.h"
#include "tests/support/cmocka.h"
#include "tests/support/emulator.h"
#include "tests/support/replica_world.h"

#include <errno.h>

#define STEP_NS (WORLD_MS / 2)
#define STEPS   2000u

static void name_many_addresses(void)
{
    static uint64_t next;
    for (uint32_t i = 0; i < 3 * IPV6_SETS * IPV6_WAYS; i++) {
        assert_int_not_equal(ipv6_name((struct ipv6){{0xfc, ++next}}), 0);
    }
}

static struct nic_address parse(const char *text)
{
    struct nic_address address;
    assert_true(config_parse_address(text, &address));
    return address;
}

static bool is_kept(struct nic_address address)
{
    return ipv6_find(address.ipv4, &(struct ipv6){0});
}

static uint8_t move(struct world *w, const char *text, struct nic_address address)
{
    uint32_t leader = world_wait_leader(w);
    uint8_t outcome = world_ask_move(w, leader, leader == 0 ? 2 : 1, text, address);
    world_run_by(w, STEPS, STEP_NS);
    return outcome;
}

static void replica_holds_the_present_addresses_of_members_and_refuses_ipv4(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        w->net.ports[i].nic.self.ipv4 = ipv6_name((struct ipv6){{0xfd, i + 1}});
    }
    world_restart(w, 0);
    (void)world_wait_leader(w);
    world_run_by(w, STEPS, STEP_NS);
    assert_int_equal(move(w, "10.0.0.9:1", parse("10.0.0.9:1")), WIRE_CHANGE_OTHER_FAMILY);
    const struct nic_address former = parse("[fd01::1]:1");
    const struct nic_address present = parse("[fd01::2]:1");
    assert_int_equal(move(w, "[fd01::1]:1", former), RAFT_CHANGE_OK);
    assert_int_equal(move(w, "[fd01::2]:1", present), RAFT_CHANGE_OK);
    name_many_addresses();
    assert_false(is_kept(former));
    assert_true(is_kept(present));
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        assert_true(is_kept(w->net.ports[i].nic.self));
    }
    world_close(w);
}

static void client_holds_the_addresses_of_its_nodes_until_it_closes(void **state)
{
    (void)state;
    static const char address[] = "[fdff:ffff:ffff:ffff:ffff:ffff:ffff:ffff]:7001";
    if (!nic_socket_has_ipv6() || emulator_lacks_socket_options()) {
        skip();
    }
    const struct thole_settings settings = {
        .size = sizeof settings, .addresses = address, .cluster = 1};
    struct thole_error error;
    struct thole *client = thole_client_open(&settings, &error);
    assert_non_null(client);
    const struct nic_address node = parse(address);
    name_many_addresses();
    char text[THOLE_NODE_ADDRESS_BYTES];
    assert_int_equal(thole_node_address(client, 1, text), 0);
    assert_string_equal(text, address);
    assert_int_equal(thole_node_address(client, 2, text), -ENOENT);
    assert_string_equal(text, "");
    thole_close(client);
    name_many_addresses();
    assert_false(is_kept(node));
}

int main(void)
{
    ipv6_reset((struct siphash_key){{1, 2}});
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replica_holds_the_present_addresses_of_members_and_refuses_ipv4),
        cmocka_unit_test(client_holds_the_addresses_of_its_nodes_until_it_closes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

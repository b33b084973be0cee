/* test_replica_ipv6.c: replicas and clients keep whole IPv6 addresses. */
#include "engine/client/thole.h"
#include "engine/config/config.h"
#include "net/udp/nic_socket.h"
#include "tests/support/cmocka.h"
#include "tests/support/emulator.h"
#include "tests/support/replica_world.h"

#include <errno.h>

constexpr uint32_t STEP_NS = WORLD_MS / 2;
constexpr uint32_t STEPS = 2000;

static struct nic_address parse(const char *text)
{
    struct nic_address address;
    assert_true(config_parse_address(text, &address));
    return address;
}

static uint8_t move(struct world *w, const char *text, struct nic_address address)
{
    uint32_t leader = world_wait_leader(w);
    uint8_t outcome = world_ask_move(w, leader, leader == 0 ? 2 : 1, text, address);
    world_run_by(w, STEPS, STEP_NS);
    return outcome;
}

static void member_with_ipv6_moves_only_within_that_family(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        w->net.ports[i].nic.self.ip = ip_from_v6((struct ipv6){{0xfd, i + 1}});
    }
    world_restart(w, 0);
    (void)world_wait_leader(w);
    world_run_by(w, STEPS, STEP_NS);
    assert_int_equal(move(w, "10.0.0.9:1", parse("10.0.0.9:1")), WIRE_CHANGE_OTHER_FAMILY);
    assert_int_equal(move(w, "[fd01::1]:1", parse("[fd01::1]:1")), RAFT_CHANGE_OK);
    assert_int_equal(move(w, "[fd02::1]:1", parse("[fd02::1]:1")), RAFT_CHANGE_OK);
    world_close(w);
}

static void client_reports_the_longest_address_of_a_node(void **state)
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
    char text[THOLE_NODE_ADDRESS_BYTES];
    assert_int_equal(thole_node_address(client, 1, text), 0);
    assert_string_equal(text, address);
    assert_int_equal(thole_node_address(client, 2, text), -ENOENT);
    assert_string_equal(text, "");
    thole_close(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(member_with_ipv6_moves_only_within_that_family),
        cmocka_unit_test(client_reports_the_longest_address_of_a_node),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

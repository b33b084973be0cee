/* test_free_ports.c: the ports of local servers (engine/tools/common/free_ports.h). */
#include "engine/config/group.h"
#include "engine/tools/common/free_ports.h"
#include "tests/support/cmocka.h"

#include <netinet/in.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr uint32_t NODES = 7;
constexpr uint32_t EPHEMERAL_FIRST = 32768; /* The default of net.ipv4.ip_local_port_range. */

static struct fault fault;

static void ports_of_all_groups_differ_and_are_not_ephemeral(void **state)
{
    (void)state;
    static bool used[EPHEMERAL_FIRST];
    uint16_t ports[NODES];
    assert_int_equal(free_ports_find_nodes(NODES, GROUPS_MAX, ports, &fault), 0);
    for (uint32_t i = 0; i < NODES * GROUPS_MAX; i++) {
        uint32_t port = ports[i % NODES] + i / NODES * GROUP_PORT_STEP;
        assert_in_range(port, IPPORT_RESERVED, EPHEMERAL_FIRST - 1);
        assert_false(used[port]);
        used[port] = true;
    }
}

static void search_skips_a_bound_port(void **state)
{
    (void)state;
    uint16_t first = 0;
    uint16_t second = 0;
    assert_int_equal(free_ports_find(SOCK_STREAM, 1, &first, &fault), 0);
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(first), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int server = socket(AF_INET, SOCK_STREAM, 0);
    assert_true(server >= 0);
    assert_int_equal(bind(server, (struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(free_ports_find(SOCK_STREAM, 1, &second, &fault), 0);
    assert_int_not_equal(second, first);
    assert_int_equal(close(server), 0);
}

static void other_run_skips_ports_that_are_not_bound_yet(void **state)
{
    (void)state;
    uint16_t first = 0;
    uint16_t second = 0;
    int ends[2];
    assert_int_equal(free_ports_find(SOCK_DGRAM, 1, &first, &fault), 0);
    assert_int_equal(pipe(ends), 0);
    pid_t child = fork(); /* It inherits the claim, and holds it until the pipe closes. */
    if (child == 0) {
        char byte = 0;
        _exit(close(ends[1]) == 0 && read(ends[0], &byte, 1) == 0 ? 0 : 1);
    }
    assert_int_equal(free_ports_find(SOCK_DGRAM, 1, &second, &fault), 0);
    assert_int_not_equal(second, first);
    assert_int_equal(close(ends[0]), 0);
    assert_int_equal(close(ends[1]), 0);
    assert_int_equal(waitpid(child, nullptr, 0), child);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ports_of_all_groups_differ_and_are_not_ephemeral),
        cmocka_unit_test(search_skips_a_bound_port),
        cmocka_unit_test(other_run_skips_ports_that_are_not_bound_yet),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

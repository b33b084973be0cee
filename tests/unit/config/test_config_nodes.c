/* test_config_nodes.c: the nodes of a configuration, and their host names. */
#include "engine/config/config.h"
#include "engine/config/host_names.h"
#include "tests/support/cmocka.h"
#include "tests/support/settings.h"
#include "tests/unit/config/config_fixture.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

/* The resolver of these tests. It knows db1.example and db2. */
static uint32_t resolve_count;
static int resolve_some(const char *host, struct ip_address known, struct host_addresses *list)
{
    struct ip_address *ip = list->ips;
    assert_true(ip_equal(known, HOST_ANY_IPV4));
    resolve_count++;
    *ip = ip_from_v4(strcmp(host, "db1.example") == 0 ? 0x0a000001
                     : strcmp(host, "db2") == 0       ? 0x0a000002
                                                      : 0);
    return ip_is_set(*ip) ? 0 : -2;
}

static const struct host_search in_turn = {resolve_some, config_hosts_in_turn};

#define HOSTS                                                                                      \
    "[cluster]\nid = 1\n[node 1]\naddress = db1.example:7001\n[node 2]\naddress = db2:7001\n"

static void hosts_are_resolved_after_parsing(void **state)
{
    (void)state;
    struct fault fault = {0};
    struct config config = parse(HOSTS "[node 3]\naddress = 10.0.0.3:7001\n");
    assert_string_equal(config.nodes[0].host, "db1.example");
    assert_int_equal(config.nodes[0].address.port, 0);
    assert_int_equal(config.nodes[2].address.port, 7001);
    resolve_count = 0;
    assert_int_equal(config_host_resolve_all(&config, "c.ini", in_turn, &fault), 0);
    assert_int_equal(resolve_count, 2);
    assert_int_equal(ip_to_v4(config.nodes[0].address.ip), 0x0a000001);
    assert_int_equal(config.nodes[0].address.port, 7001);
    assert_int_equal(ip_to_v4(config.nodes[1].address.ip), 0x0a000002);
}

static void host_that_is_not_found_does_not_affect_others(void **state)
{
    (void)state;
    struct fault fault = {0};
    struct config config = parse(HOSTS "[node 3]\naddress = db3:7001\n");
    assert_int_equal(config_host_resolve_all(&config, "c.ini", in_turn, &fault), 0);
    assert_int_equal(config.nodes[1].address.port, 7001);
    assert_int_equal(config.nodes[2].address.port, 0);
    assert_int_equal(ip_to_v4(config.nodes[2].address.ip), 0);
    assert_int_equal(config_host_check_self(&config, &config.nodes[0], &fault), 0);
    assert_int_equal(config_host_check_self(&config, &config.nodes[2], &fault), -EDESTADDRREQ);
    assert_int_equal(fault.code, FAULT_ENVIRONMENT);
    assert_non_null(strstr(fault.text, "the host db3 of [node 3], line 8 of"));
}

static pthread_barrier_t both_lookups;

static int resolve_together(const char *host, struct ip_address known, struct host_addresses *list)
{
    struct ip_address *ip = list->ips;
    (void)known;
    (void)pthread_barrier_wait(&both_lookups);
    *ip = ip_from_v4(0x0a000002);
    return strcmp(host, "db2") == 0 ? 0 : -2;
}

static void second_lookup_begins_before_the_first_has_ended(void **state)
{
    (void)state;
    struct fault fault = {0};
    struct config config = parse(HOSTS);
    const struct host_search search = {resolve_together, config_hosts_side_by_side};
    assert_int_equal(pthread_barrier_init(&both_lookups, nullptr, 2), 0);
    assert_int_equal(config_host_resolve_all(&config, "c.ini", search, &fault), 0);
    assert_int_equal(config.nodes[0].address.port, 0);
    assert_int_equal(config.nodes[1].address.port, 7001);
}

static void own_host_on_loopback_is_refused_if_peers_are_remote(void **state)
{
    (void)state;
    struct fault fault = {0};
    struct config config = parse(HOSTS);
    assert_int_equal(config_host_resolve_all(&config, "c.ini", in_turn, &fault), 0);
    config.nodes[0].address.ip =
        ip_from_v4(0x7f000101); /* Debian's installer writes this to /etc/hosts. */
    assert_int_equal(config_host_check_self(&config, &config.nodes[0], &fault), -EHOSTUNREACH);
    assert_non_null(strstr(fault.text, "db1.example, line 4 of the configuration, has the address "
                                       "127.0.1.1"));
    config.nodes[1].address.ip = ip_from_v4(0x7f000102);
    assert_int_equal(config_host_check_self(&config, &config.nodes[0], &fault), 0);
}

static void hosts_with_the_same_address_are_refused(void **state)
{
    (void)state;
    struct fault fault = {0};
    struct config config = parse(HOSTS "[node 3]\naddress = 10.0.0.2:7001\n");
    assert_int_equal(config_host_resolve_all(&config, "c.ini", in_turn, &fault), -EINVAL);
    assert_non_null(strstr(fault.text,
                           "c.ini:6: [node 3] has the same address as [node 2]: `db2` is "
                           "10.0.0.2"));
    expect_refused(HOSTS "[node 3]\naddress = DB2:7001\n", 8,
                   "[node 3] has the same address as [node 2]");
    config = parse(HOSTS "[node 3]\naddress = db2:7002\n"); /* Another port. */
    assert_int_equal(config_host_resolve_all(&config, "c.ini", in_turn, &fault), 0);
}

static void nodes_on_different_machines_may_have_the_same_folder(void **state)
{
    (void)state;
    static const char *const hosts[][2] = {
        {"10.0.0.1", "10.0.0.2"}, {"db1", "db2"}, {"db1", "10.0.0.1"}};
    char text[256];
    for (uint32_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++) {
        snprintf(text, sizeof text,
                 "[cluster]\nid=1\n[node 1]\naddress=%s:1\ndata=/srv/n\n"
                 "[node 2]\naddress=%s:2\ndata=/srv/n\n",
                 hosts[i][0], hosts[i][1]);
        assert_int_equal(parse(text).node_count, 2);
    }
    expect_refused("[cluster]\nid=1\n[node 1]\naddress=127.0.0.1:1\ndata=/srv/n\n"
                   "[node 2]\naddress=127.0.0.2:2\ndata=/srv/n\n",
                   8, "[node 2] has the same `data` as [node 1]");
}

static void node_is_found_by_its_id(void **state)
{
    (void)state;
    struct fault fault = {0};
    struct config config = parse(EXAMPLE);
    const struct config_node *node = config_node_of(&config, 2, &fault);
    assert_non_null(node);
    assert_int_equal(node->id, 2);
    assert_null(config_node_of(&config, 4, &fault));
    assert_int_equal(fault.code, FAULT_USAGE);
    assert_non_null(strstr(fault.text, "no [node 4] in the configuration; there are: 1 2 3"));
    assert_null(config_node_of(&config, 257 + 1, &fault));
    config = parse(SHORTEST); /* A client needs no more. */
    assert_null(config_node_of(&config, 7, &fault));
    assert_non_null(strstr(fault.text, "`data` is missing in [node 7]"));
    config.durability = CONFIG_MEMORY;
    assert_non_null(config_node_of(&config, 7, &fault));
}

static void file_lists_16_nodes_but_only_7_can_begin_a_cluster(void **state)
{
    (void)state;
    char text[1024] = "[cluster]\nid = 1\n";
    for (uint32_t count = 1; count <= NODES_MAX; count++) {
        struct config config;
        struct fault fault = {0};
        size_t at = strlen(text);
        snprintf(text + at, sizeof text - at, "[node %u]\naddress = 10.0.0.%u:1\n", count, count);
        assert_int_equal(config_parse(&config, "c.ini", text, (uint32_t)strlen(text), &fault), 0);
        assert_int_equal(config.node_count, count);
        assert_int_equal(config_check_voters(&config, "c.ini", &fault), count > 7 ? -EINVAL : 0);
        assert_true(count <= 7 || strstr(fault.text, "thole member add") != nullptr);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(file_lists_16_nodes_but_only_7_can_begin_a_cluster),
        cmocka_unit_test(hosts_are_resolved_after_parsing),
        cmocka_unit_test(host_that_is_not_found_does_not_affect_others),
        cmocka_unit_test(second_lookup_begins_before_the_first_has_ended),
        cmocka_unit_test(own_host_on_loopback_is_refused_if_peers_are_remote),
        cmocka_unit_test(hosts_with_the_same_address_are_refused),
        cmocka_unit_test(nodes_on_different_machines_may_have_the_same_folder),
        cmocka_unit_test(node_is_found_by_its_id),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

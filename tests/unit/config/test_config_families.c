/* test_config_families.c: addresses as people type them, and the family that a cluster gets. */
#include "engine/config/host_names.h"
#include "tests/support/cmocka.h"

#include <errno.h>
#include <netdb.h>

#define NODE_1 "[cluster]\nid = 1\n[node 1]\n"

static struct config config;
static struct fault fault;

static int parse(const char *format, const char *a, const char *b)
{
    char text[512];
    fault = (struct fault){0};
    int bytes = snprintf(text, sizeof text, NODE_1 "address = %s\n%s%s\n", a, format, b);
    return config_parse(&config, "c.ini", text, (uint32_t)bytes, &fault);
}

static void address_is_printed_in_its_canonical_form(void **state)
{
    (void)state;
    static const char *const forms[][2] = {
        {"[FD00:0000:0:0:0:0:00AB:1]:7001", "[fd00::ab:1]:7001"},
        {"[2001:db8:0:1:0:0:0:1]:1", "[2001:db8:0:1::1]:1"},
        {"[0:0:0:0:0:0:0:1]:7001 ; here", "[::1]:7001"},
        {"[::FFFF:10.0.0.1]:7001", "10.0.0.1:7001"},
        {"[::ffff:a00:1]:7001", "10.0.0.1:7001"},
        {"[64:ff9b::10.0.0.1]:7001", "[64:ff9b::a00:1]:7001"},
        {"[fdff:ffff:ffff:ffff:ffff:ffff:ffff:ffff]:65535",
         "[fdff:ffff:ffff:ffff:ffff:ffff:ffff:ffff]:65535"},
        {"240.0.0.1:7001", "240.0.0.1:7001"},
        {"255.255.255.254:7001", "255.255.255.254:7001"},
    };
    for (size_t i = 0; i < sizeof forms / sizeof forms[0]; i++) {
        char text[NIC_ADDRESS_BYTES];
        assert_int_equal(parse("", forms[i][0], ""), 0);
        assert_string_equal(nic_address_text(config.nodes[0].address, text), forms[i][1]);
    }
}

static void unusable_address_is_refused_with_its_cause_and_line(void **state)
{
    (void)state;
    static const char *const causes[][2] = {
        {"fd00::1:7001", "brackets"},
        {"fd00::1:17001", "brackets"},
        {"fd00:0:0:0:0:0:0:1:7001", "brackets"},
        {"[fd00::1:7001", "brackets"},
        {"fd00::1]:7001", "brackets"},
        {"[10.0.0.1]:7001", "must hold an IPv6"},
        {"[fd00::g]:7001", "must hold an IPv6"},
        {"[fd00::1]", "[IPV6]:PORT"},
        {"[fd00::1]:0", "[IPV6]:PORT"},
        {"[fd00::1]:65536", "[IPV6]:PORT"},
        {"[fe80::1]:7001", "link-local"},
        {"[fe80::1%eth0]:7001", "link-local"},
        {"[fd00::1%eth0]:7001", "no zone"},
        {"[ff02::1]:7001", "multicast"},
        {"[::ffff:224.0.0.1]:7001", "multicast"},
        {"[::]:7001", "listen ="},
    };
    for (size_t i = 0; i < sizeof causes / sizeof causes[0]; i++) {
        assert_int_equal(parse("", causes[i][0], ""), -EINVAL);
        if (strstr(fault.text, causes[i][1]) == nullptr ||
            strstr(fault.text, "c.ini:4") == nullptr) {
            fail_msg("%s: %s", causes[i][0], fault.text);
        }
    }
    assert_int_equal(parse("[node 2]\naddress = ", "[fd00::1]:1", "10.0.0.2:1"), -EINVAL);
    assert_non_null(strstr(fault.text, "same family"));
    assert_int_equal(parse("[node 2]\naddress = ", "[fd00::1]:1", "[FD00:0::01]:1"), -EINVAL);
    assert_non_null(strstr(fault.text, "same address"));
}

/* A client uses the other nodes of such a file. */
static void multicast_address_keeps_only_its_own_node_from_serving(void **state)
{
    (void)state;
    static const char *const addresses[] = {"224.0.0.1:1", "239.255.0.1:1", "255.255.255.255:1"};
    const struct host_search search = {config_host_list, config_hosts_in_turn};
    for (size_t i = 0; i < sizeof addresses / sizeof addresses[0]; i++) {
        assert_int_equal(parse("[node 2]\naddress = ", "10.0.0.1:1", addresses[i]), 0);
        assert_int_equal(config_host_resolve_all(&config, "c.ini", search, &fault), 0);
        assert_int_equal(config_host_check_self(&config, &config.nodes[0], &fault), 0);
        assert_int_equal(ip_to_v4(config.nodes[1].address.ip), 0);
        assert_int_equal(config_host_check_self(&config, &config.nodes[1], &fault), -EDESTADDRREQ);
        assert_int_equal(fault.code, FAULT_ENVIRONMENT);
        assert_non_null(strstr(fault.text, "multicast or broadcast"));
    }
}

static void node_listens_in_the_family_of_its_address(void **state)
{
    (void)state;
    static const struct {
        const char *address, *listen, *bound; /* nullptr: the node refuses to start. */
        bool suits_dpdk;
    } rows[] = {
        {"[fd00::1]:7", "0.0.0.0", "[::]:7"},   {"[fd00::1]:7", "::", "[::]:7"},
        {"[fd00::1]:7", "[::]:8", "[::]:8"},    {"[fd00::1]:7", "fd00::2", "[fd00::2]:7"},
        {"[fd00::1]:7", "10.0.0.1", nullptr},   {"10.0.0.1:7", "0.0.0.0", "0.0.0.0:7", true},
        {"10.0.0.1:7", "[::]", "[::]:7", true}, {"10.0.0.1:7", "[fd00::1]", nullptr},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char text[NIC_ADDRESS_BYTES];
        assert_int_equal(parse("listen = ", rows[i].address, rows[i].listen), 0);
        const struct config_node *node = config.nodes;
        assert_int_equal(config_host_check_family(node, NIC_UDP, &fault) == 0,
                         rows[i].bound != nullptr);
        assert_int_equal(config_host_check_family(node, NIC_AF_XDP, &fault) == 0,
                         rows[i].suits_dpdk);
        if (rows[i].bound != nullptr) {
            assert_string_equal(nic_address_text(config_listen_address(node, NIC_UDP), text),
                                rows[i].bound);
        }
    }
}

static uint32_t ipv6_lookup_count;

/* The first letter of a name says what it has: 4, 6, both, or none. With `t` no server answers.
 * `l` is like localhost, and `d` has IPv6 and the loopback address that Debian gives a machine. */
static int resolve_by_letter(const char *host, struct ip_address known, struct host_addresses *list)
{
    struct ip_address *ip = list->ips;
    bool is_ipv6 = ip_is_v6(known);
    ipv6_lookup_count += is_ipv6;
    if (host[0] == 'l' || (host[0] == 'd' && !is_ipv6)) {
        *ip = is_ipv6 ? IP_V6_LOOPBACK : ip_from_v4(0x7f000101);
        return 0;
    }
    if (host[0] != 'b' && host[0] != 'd' && host[0] != (is_ipv6 ? '6' : '4')) {
        return host[0] == 't' ? EAI_AGAIN : EAI_NONAME;
    }
    uint32_t number = (uint32_t)host[2];
    *ip = is_ipv6 ? ip_from_v6((struct ipv6){{0xfd, number}}) : ip_from_v4(0x0a000000 + number);
    return 0;
}

static void host_names_get_one_family(void **state)
{
    (void)state;
    static const struct {
        const char *hosts, *found; /* By node. A node with `L` has a literal IPv6 address. */
        bool asks_for_ipv6, first_waits;
    } rows[] = {
        {"444", "444"},
        {"bbb", "444"},
        {"bb6", "44-"},
        {"44n", "44-"},
        {"btt", "4--"},
        {"666", "666", true},
        {"6nn", "6--", true},
        {"b66", "666", true, true},
        {"b6n", "66-", true, true},
        {"46n", "4--", true},
        {"nnn", "---", true},
        {"bnn", "4--", true, true},
        {"4nn", "4--", true},
        {"lnn", "4--", true},
        {"d66", "666", true},
        {"dnn", "4--", true, true},
        {"Lb4", "66-", true},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const char *hosts = rows[i].hosts;
        char first[16];
        char others[128];
        char found[4] = "";
        (void)snprintf(first, sizeof first, hosts[0] == 'L' ? "[fd00::%x]:1" : "%ch1:1", hosts[0]);
        (void)snprintf(others, sizeof others,
                       "[node 2]\naddress = %ch2:1\n[node 3]\naddress = %ch3:1", hosts[1],
                       hosts[2]);
        assert_int_equal(parse("", first, others), 0);
        const struct host_search search = {resolve_by_letter, config_hosts_in_turn};
        ipv6_lookup_count = 0;
        assert_int_equal(config_host_resolve_all(&config, "c.ini", search, &fault), 0);
        for (uint32_t k = 0; k < 3; k++) {
            const struct config_node *node = &config.nodes[k];
            found[k] = *(node->address.port == 0 ? "-" : ip_is_v6(node->address.ip) ? "6" : "4");
            assert_int_equal(node->host_error != 0, node->address.port == 0);
        }
        assert_string_equal(found, rows[i].found);
        assert_int_equal(ipv6_lookup_count > 0, rows[i].asks_for_ipv6);
        assert_int_equal(config.nodes[0].has_both_families, rows[i].first_waits);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(address_is_printed_in_its_canonical_form),
        cmocka_unit_test(unusable_address_is_refused_with_its_cause_and_line),
        cmocka_unit_test(multicast_address_keeps_only_its_own_node_from_serving),
        cmocka_unit_test(node_listens_in_the_family_of_its_address),
        cmocka_unit_test(host_names_get_one_family),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

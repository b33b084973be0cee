/* test_config_group.c: the configurations of groups, and the group of a key. */
#include "engine/config/group.h"
#include "tests/support/cmocka.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static int parse(struct config *config, const char *groups, const char *nodes, struct fault *fault)
{
    char text[1024];
    int bytes = snprintf(text, sizeof text, "[cluster]\nid = 1f\n%s\n%s", groups, nodes);
    return config_parse(config, "c.ini", text, (uint32_t)bytes, fault);
}

#define NODES                                                                                      \
    "[node 1]\naddress = 10.0.0.1:7001\ndata = n1\n[node 2]\naddress = db2:7002\ndata = n2/\n"

static void group_0_is_the_cluster_without_groups(void **state)
{
    (void)state;
    struct config plain;
    struct config all;
    struct fault fault = {0};
    assert_int_equal(parse(&plain, "", NODES, &fault), 0);
    assert_int_equal(plain.group_count, 1);
    assert_int_equal(parse(&all, "Groups = 3 ; one for each core", NODES, &fault), 0);
    assert_int_equal(all.group_count, 3);
    config_group(&all, 0, &all);
    assert_memory_equal(&all.nodes, &plain.nodes, 2 * sizeof plain.nodes[0]);
    assert_int_equal(all.cluster, plain.cluster);
    assert_int_equal(all.given, plain.given);
}

static void a_group_has_its_own_id_ports_and_logs(void **state)
{
    (void)state;
    struct config all;
    struct config one;
    struct fault fault = {0};
    assert_int_equal(parse(&all, "groups = 3", NODES, &fault), 0);
    config_group(&all, 2, &one);
    assert_int_equal(one.cluster, 0xbcd4dd2543bf3fd8ull);
    assert_int_equal(one.group_count, 1);
    assert_int_equal(one.nodes[0].address.port, 7201);
    assert_int_equal(one.nodes[1].port, 7202);
    assert_int_equal(one.nodes[1].address.port, 0); /* The host was not looked up. */
    assert_string_equal(one.nodes[0].data, "n1/group2");
    assert_string_equal(one.nodes[1].data, "n2/group2");
    all.nodes[0].data_is_device = true;
    config_group(&all, 1, &one);
    assert_string_equal(one.nodes[0].data, "n1.1");
    assert_int_equal(config_check_group(&all, "c.ini", 2, &fault), 0);
    assert_int_equal(config_check_group(&all, "c.ini", 3, &fault), -EINVAL);
}

static void the_ids_of_groups_show_which_is_the_first(void **state)
{
    (void)state;
    for (uint32_t group = 1; group < GROUPS_MAX; group++) {
        uint64_t mistaken = config_group_id(0x1f, group);
        for (uint32_t other = 0; other < GROUPS_MAX; other++) {
            assert_int_not_equal(config_group_id(mistaken, 1), config_group_id(0x1f, other));
        }
    }
}

static void groups_that_do_not_fit_are_refused_with_the_line(void **state)
{
    (void)state;
    static const char *const cases[][3] = {
        {"groups = 0", NODES, "1 to 64"},
        {"groups = 65", NODES, "1 to 64"},
        {"groups = 2", "[node 1]\naddress = db1:65436\n", "65536"},
        {"groups = 3", "[node 1]\naddress = db:7200\n[node 2]\naddress = DB:7000\n", "7200"},
        {"groups = 2",
         "[node 1]\naddress = db:1\ndata = a\n[node 2]\naddress = db:2\ndata = a/group1\n",
         "`data`"},
    };
    struct config config;
    for (uint32_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct fault fault = {0};
        assert_int_equal(parse(&config, cases[i][0], cases[i][1], &fault), -EINVAL);
        assert_non_null(strstr(fault.text, "c.ini:3: "));
        assert_non_null(strstr(fault.text, cases[i][2]));
    }
    struct fault fault = {0};
    assert_int_equal(parse(&config, "groups = 2", cases[3][1], &fault), 0);
}

/* Users' records are where this function has put them. Never change these values. */
static void the_group_of_a_key_is_frozen(void **state)
{
    (void)state;
    static const uint32_t counts[] = {1, 2, 3, 8, 64};
    static const struct {
        const char *key;
        uint32_t groups[5];
    } vectors[] = {
        {"", {0, 0, 0, 0, 0}},
        {"a", {0, 0, 2, 7, 42}},
        {"123456789", {0, 1, 2, 2, 2}},
        {"customer-17", {0, 1, 2, 2, 2}},
        {"Customer-17", {0, 0, 2, 4, 53}},
        {"zürich", {0, 1, 1, 1, 63}},
    };
    for (uint32_t i = 0; i < sizeof vectors / sizeof vectors[0]; i++) {
        for (uint32_t j = 0; j < sizeof counts / sizeof counts[0]; j++) {
            assert_int_equal(config_group_of_key(vectors[i].key, strlen(vectors[i].key), counts[j]),
                             vectors[i].groups[j]);
        }
    }
}

static void keys_spread_evenly_and_move_only_to_a_new_group(void **state)
{
    (void)state;
    uint32_t keys[8] = {0};
    for (uint32_t i = 0; i < 8000; i++) {
        char key[16];
        uint64_t bytes = (uint64_t)snprintf(key, sizeof key, "order-%u", i);
        uint32_t before = config_group_of_key(key, bytes, 7);
        uint32_t after = config_group_of_key(key, bytes, 8);
        assert_true(after == before || after == 7);
        keys[after]++;
    }
    for (uint32_t group = 0; group < 8; group++) {
        assert_in_range(keys[group], 880, 1120);
    }
}

static void each_group_listens_on_its_own_port(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        const char *on_udp;
        const char *on_dpdk;
    } forms[] = {
        {"", "10.0.0.1:7101", "10.0.0.1:7101"},
        {"listen = 0.0.0.0", "0.0.0.0:7101", "10.0.0.1:7101"},
        {"Listen=\"0.0.0.0:9000\" ; all\r", "0.0.0.0:9100", "10.0.0.1:9100"},
        {"listen = 192.168.0.2# private", "192.168.0.2:7101", "192.168.0.2:7101"},
    };
    for (size_t i = 0; i < sizeof forms / sizeof forms[0]; i++) {
        struct config config;
        struct fault fault = {0};
        char text[128];
        snprintf(text, sizeof text, "[node 1]\n%s\naddress = 10.0.0.1:7001\n", forms[i].line);
        assert_int_equal(parse(&config, "groups = 2", text, &fault), 0);
        config_group(&config, 1, &config);
        assert_string_equal(nic_address_text(config.nodes[0].address, text), "10.0.0.1:7101");
        assert_string_equal(nic_address_text(config_listen_address(config.nodes, NIC_UDP), text),
                            forms[i].on_udp);
        assert_string_equal(nic_address_text(config_listen_address(config.nodes, NIC_PCI), text),
                            forms[i].on_dpdk);
    }
}

static void a_listen_that_cannot_work_is_refused(void **state)
{
    (void)state;
    static const char *const values[] = {
        "",           "7001",          "0.0.0",         "0.0.0.0:",
        "0.0.0.0:0",  "0.0.0.0:65536", "0.0.0.0:65500", "0.0.0.0/0",
        "[::]:65500", "db1:7001"};
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        struct config config;
        struct fault fault = {0};
        char text[256];
        snprintf(text, sizeof text, NODES "listen = %s\n", values[i]);
        assert_int_equal(parse(&config, "groups = 2", text, &fault), -EINVAL);
    }
}

static void each_group_has_its_own_port_at_the_address_of_the_lifelines(void **state)
{
    (void)state;
    static const char *const forms[][2] = {
        {"", "0.0.0.0:0"},
        {"lifeline = 192.168.0.2# management", "192.168.0.2:7102"},
        {"LifeLine=\"192.168.0.2:9000\" ; port\r", "192.168.0.2:9100"},
    };
    for (size_t i = 0; i < sizeof forms / sizeof forms[0]; i++) {
        struct config config;
        struct fault fault = {0};
        char text[256];
        snprintf(text, sizeof text, NODES "%s\n", forms[i][0]);
        assert_int_equal(parse(&config, "groups = 2", text, &fault), 0);
        config_group(&config, 1, &config);
        assert_string_equal(nic_address_text(config_lifeline_address(&config.nodes[1]), text),
                            forms[i][1]);
    }
}

static void a_lifeline_that_cannot_work_is_refused(void **state)
{
    (void)state;
    static const char *const values[] = {
        "",
        "off",
        "0.0.0.0",
        "1.2.3.4:0",
        "db1",
        "1.2.3.4/24",
        "1.2.3.4:65500",
        "1.2.3.4\n[node 3]\naddress = db3:7002\nlifeline = 1.2.3.4"};
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        struct config config;
        struct fault fault = {0};
        char text[256];
        snprintf(text, sizeof text, NODES "lifeline = %s\n", values[i]);
        assert_int_equal(parse(&config, "groups = 2", text, &fault), -EINVAL);
    }
}

static void nodes_behind_one_nat_may_have_the_same_folder_and_listen(void **state)
{
    (void)state;
    struct config config;
    struct fault fault = {0};
    const char *nodes = "[node 1]\naddress = 10.0.0.1:7001\nlisten = 0.0.0.0:7001\ndata = /data\n"
                        "[node 2]\naddress = 10.0.0.1:7002\nlisten = 0.0.0.0:7001\ndata = /data\n";
    assert_int_equal(parse(&config, "groups = 2", nodes, &fault), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(group_0_is_the_cluster_without_groups),
        cmocka_unit_test(a_group_has_its_own_id_ports_and_logs),
        cmocka_unit_test(the_ids_of_groups_show_which_is_the_first),
        cmocka_unit_test(groups_that_do_not_fit_are_refused_with_the_line),
        cmocka_unit_test(the_group_of_a_key_is_frozen),
        cmocka_unit_test(keys_spread_evenly_and_move_only_to_a_new_group),
        cmocka_unit_test(each_group_listens_on_its_own_port),
        cmocka_unit_test(a_listen_that_cannot_work_is_refused),
        cmocka_unit_test(each_group_has_its_own_port_at_the_address_of_the_lifelines),
        cmocka_unit_test(a_lifeline_that_cannot_work_is_refused),
        cmocka_unit_test(nodes_behind_one_nat_may_have_the_same_folder_and_listen),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

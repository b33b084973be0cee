/* test_config.c: the configuration file: accepted spellings, and messages about invalid ones. */
#include "engine/config/config.h"
#include "tests/support/cmocka.h"
#include "tests/support/settings.h"
#include "tests/unit/config/config_fixture.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void documented_example_is_accepted(void **state)
{
    (void)state;
    struct config config = parse(EXAMPLE);
    assert_true(config.cluster == 0x9f3c0a4e5b6d7788);
    assert_int_equal(config.node_count, 3);
    for (uint32_t i = 0; i < 3; i++) {
        char data[32];
        snprintf(data, sizeof data, "/etc/thole/n%u", i + 1);
        assert_int_equal(config.nodes[i].id, i + 1);
        assert_int_equal(ip_to_v4(config.nodes[i].address.ip), 0x7f000001);
        assert_int_equal(config.nodes[i].address.port, 7001 + i);
        assert_string_equal(config.nodes[i].data, data);
        assert_string_equal(config.nodes[i].spec, "udp");
    }
    assert_int_equal(config.size_bytes, 256u << 20);
    assert_int_equal(config.segment_bytes, SEGMENT_BYTES_DEFAULT);
    assert_int_equal(config.retention_bytes, 0);
    assert_int_equal(config.durability, CONFIG_DSYNC);
    assert_int_equal(config.election_min_ns, 150000000);
    assert_int_equal(config.election_max_ns, 300000000);
    assert_int_equal(config.heartbeat_ns, 15000000);
    assert_int_equal(config.disk_stall_ns, 1000000000);
}

static void example_is_accepted_with_indentation_comments_and_crlf(void **state)
{
    (void)state;
    char text[4096] = "\xef\xbb\xbf; a comment\r\n# another\r\n\r\n";
    size_t at = strlen(text);
    at += (size_t)snprintf(text + at, sizeof text - at, "    ");
    for (const char *c = EXAMPLE; *c != '\0'; c++) {
        bool at_end = *c == '\n';
        at += (size_t)snprintf(text + at, sizeof text - at, at_end ? " ; why\r\n \t " : "%c", *c);
    }
    struct config config = parse(text);
    assert_int_equal(config.node_count, 3);
    assert_string_equal(config.nodes[2].data, "/etc/thole/n3");
}

static void every_key_is_read(void **state)
{
    (void)state;
    struct config config = parse("[raft]\nelection=10ms-20ms\nheartbeat=1ms\ndisk_stall=2s\n"
                                 "catchup=5MiB\nscrub=0\nscrub_every=2min\n"
                                 "[storage]\nsize=8MiB\nsegment=1MiB\nretention=3MiB\n"
                                 "durability=memory\n[net]\nspec=af_packet:veth0\n"
                                 "[node 63]\naddress=10.1.2.3:65535\nspec=af_xdp:veth1,q=2\n"
                                 "[node 2]\naddress=10.1.2.4:1\ndata=/dev/sdb\n"
                                 "[cluster]\nid=ABCdef\n");
    assert_int_equal(config.cluster, 0xabcdef);
    assert_int_equal(config.nodes[0].id, 2); /* In their order. */
    assert_int_equal(config.nodes[1].id, 63);
    assert_int_equal(ip_to_v4(config.nodes[1].address.ip), 0x0a010203);
    assert_int_equal(config.nodes[1].address.port, 65535);
    assert_string_equal(config.nodes[0].spec, "af_packet:veth0");
    assert_string_equal(config.nodes[1].spec, "af_xdp:veth1,q=2");
    assert_string_equal(config.nodes[0].data, "/dev/sdb");
    assert_string_equal(config.nodes[1].data, "");
    assert_int_equal(config.size_bytes, 8u << 20);
    assert_int_equal(config.segment_bytes, 1u << 20);
    assert_int_equal(config.retention_bytes, 3u << 20);
    assert_int_equal(config.durability, CONFIG_MEMORY);
    assert_int_equal(config.heartbeat_ns, 1000000);
    assert_int_equal(config.disk_stall_ns, 2000000000);
    assert_int_equal(config.catchup_bytes_per_s, 5u << 20);
    assert_int_equal(parse(EXAMPLE).catchup_bytes_per_s, CATCHUP_BYTES_PER_S);
    assert_int_equal(config.scrub_bytes_per_s, 0);
    assert_int_equal(config.scrub_every_ns, 120000000000);
    assert_int_equal(parse(EXAMPLE).scrub_bytes_per_s, SCRUB_BYTES_PER_S);
    assert_int_equal(parse(EXAMPLE).scrub_every_ns, SCRUB_EVERY_NS);
}

static void age_in_m_is_refused_because_it_may_mean_months(void **state)
{
    (void)state;
    expect_refused(SHORTEST "[storage]\nretention_age = 6m\n", 6, "30min, 12h or 180d");
    expect_refused(SHORTEST "[storage]\nretention_age = 1.5 m\n", 6, "30min, 12h or 180d");
    assert_int_equal(parse(SHORTEST "[storage]\nretention_age = 1h30m\n").retention_age_ns,
                     parse(SHORTEST "[storage]\nretention_age = 90min\n").retention_age_ns);
}

static void unknown_keys_and_sections_are_refused_with_the_allowed_ones(void **state)
{
    (void)state;
    expect_refused(SHORTEST "[storage]\nsise = 1MiB\n", 6,
                   "allowed are size, segment, retention, retention_age, durability");
    expect_refused(SHORTEST "data = n\nid = 2\n", 6,
                   "allowed are address, listen, lifeline, data, spec");
    expect_refused(SHORTEST "[disk]\n", 5, "unknown section [disk]; allowed are [cluster]");
    expect_refused(SHORTEST "[node]\n", 5, "unknown section");
    expect_refused(SHORTEST "[nodes]\n", 5, "a node's number is 1 to 63");
    expect_refused(SHORTEST "[rafts]\n", 5, "unknown section");
    expect_refused(SHORTEST "[raft\n", 5, "closing ]");
    expect_refused(SHORTEST "[raft] x = 1\n", 5, "behind the ]");
    expect_refused("size = 1MiB\n" SHORTEST, 1, "before the first section");
    expect_refused(SHORTEST "[raft]\nheart_beat = 1ms\n", 6, "unknown key");
    expect_refused(SHORTEST "[raft]\n- heartbeat = 1ms\n", 6, "unknown key");
    expect_refused(SHORTEST "[raft]\n= 1ms\n", 6, "unknown key");
}

static void repeated_keys_and_sections_are_refused_with_their_first_line(void **state)
{
    (void)state;
    expect_refused(SHORTEST "address = 10.0.0.1:7000\n", 5,
                   "`address` appears a second time, first in line 4");
    expect_refused(SHORTEST "[cluster]\n", 5, "[cluster] appears a second time, first in line 1");
    expect_refused(SHORTEST "\n[node 7]\n", 6, "[node 7] appears a second time, first in line 3");
    expect_refused(SHORTEST "[raft]\n[net]\n[raft]\n", 7, "first in line 5");
    expect_refused(SHORTEST "[raft]\nheartbeat = 1ms\n   heartbeat = 2ms\n", 7, "first in line 6");
}

static void malformed_lines_are_refused(void **state)
{
    (void)state;
    char text[1024] = SHORTEST "data = ";
    expect_refused(SHORTEST "data\n", 5, "neither");
    expect_refused(SHORTEST "data\n[what]\n", 5, "neither");
    expect_refused(SHORTEST "[what]\ndata\n", 5, "unknown section");
    expect_refused(SHORTEST "data = \"n1\n", 5, "begins with a quote but does not end with one");
    expect_refused(SHORTEST "data = \"n1\" n2\n", 5,
                   "begins with a quote but does not end with one");
    expect_refused(SHORTEST "[raft]\nheartbeat = '1ms\n", 6, "begins with a quote");
    expect_refused(SHORTEST "data =\n", 5, "must be a path");
    expect_refused(SHORTEST "data = # none\n", 5, "must be a path");
    memset(text + strlen(text), 'x', 512);
    expect_refused(text, 5, "a path shorter than 512 bytes");
}

static void unsupported_encodings_are_refused_by_name(void **state)
{
    (void)state;
    struct config config;
    const struct {
        const char *text;
        uint32_t text_bytes;
        const char *message;
    } bad[] = {
        {"\xff\xfe[\0c\0]\0\n\0", 10, "c.ini: this is UTF-16 text: save it as UTF-8"},
        {"\xfe\xff\0[\0c\0]\0\n", 10, "iconv -f UTF-16 -t UTF-8"},
        {"[\0c\0]\0\n\0", 8, "iconv -f UTF-16LE"},
        {"\0[\0c\0]\0\n", 8, "iconv -f UTF-16BE"},
        {"\xff\xfe\0\0[\0\0\0", 8, "UTF-32 text"},
        {"[cluster]\nid = 1\n; \0\n", 20, "c.ini:3: a NUL byte"},
        {"\0\0", 2, "c.ini:1: a NUL byte"},
    };
    for (uint32_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        struct fault fault = {0};
        assert_int_equal(config_parse(&config, "c.ini", bad[i].text, bad[i].text_bytes, &fault),
                         -EINVAL);
        assert_int_equal(fault.code, FAULT_USAGE);
        if (strstr(fault.text, bad[i].message) == nullptr) {
            fail_msg("%s: %s", bad[i].message, fault.text);
        }
    }
}

/* All keys have the same values in both. */
static void assert_same(const struct config *config, const struct config *expected)
{
    char value[CONFIG_VALUE_BYTES];
    char wanted[CONFIG_VALUE_BYTES];
    assert_int_equal(config->node_count, expected->node_count);
    for (enum config_key key = 0; key < CONFIG_KEY_COUNT; key++) {
        bool of_node = strcmp(config_key_section(key), "node") == 0;
        for (uint32_t i = 0; i < (of_node ? config->node_count : 1); i++) {
            config_key_value(config, of_node ? &config->nodes[i] : nullptr, key, value);
            config_key_value(expected, of_node ? &expected->nodes[i] : nullptr, key, wanted);
            assert_string_equal(value, wanted);
        }
    }
}

/* The example has the same meaning if one of its lines is replaced by another spelling. */
static void assert_equivalent(const char *line, const char *instead)
{
    char text[2048];
    const char *at = strstr(EXAMPLE, line);
    assert_non_null(at);
    snprintf(text, sizeof text, "%.*s%s%s", (int)(at - EXAMPLE), EXAMPLE, instead,
             at + strlen(line));
    struct config expected = parse(EXAMPLE);
    struct config config = parse(text);
    assert_same(&config, &expected);
}

static void equivalent_spellings_are_accepted(void **state)
{
    (void)state;
    static const char *const same[][2] = {
        {"size = 256MiB", "size = 256M"},
        {"size = 256MiB", "size = 256 MB"},
        {"size = 256MiB", "Size=\t0.25 GiB ; large"},
        {"size = 256MiB", "size = 256\xc2\xa0MiB"},
        {"size = 256MiB", "size = 256MiB;"},
        {"size = 256MiB", "size: 256MiB"},
        {"size = 256MiB", "size \xef\xbc\x9d 256MiB"},
        {"size = 256MiB", "size = 268435457"}, /* Rounded down to whole pages. */
        {"heartbeat = 15ms", "heartbeat = 15 ms"},
        {"heartbeat = 15ms", "Heartbeat = \"15ms\""},
        {"heartbeat = 15ms", "HEARTBEAT = 15 ms # a tenth"},
        {"election = 150ms-300ms", "election = 150-300ms"},
        {"election = 150ms-300ms", "election = 150 \xe2\x80\x93 300 ms"},
        {"durability = dsync", "durability = DSync # safe"},
        {"durability = dsync", "durability = 'dsync'"},
        {"spec = udp", "spec = UDP"},
        {"[raft]", "[Raft]"},
        {"[raft]", "[ RAFT ] # timing"},
        {"[node 1]", "[node  1]"},
        {"[node 1]", "[Node\t1]"},
        {"[node 1]", "[node1]"},
        {"[node 1]", "[node 01]"},
        {"data = n1", "data = \"n1\""},
        {"data = n1", "data = 'n1' ; the first"},
        {"data = n1", "data = \xe2\x80\x9cn1\xe2\x80\x9d"},
        {"data = n1", "data = n1 # the first"},
        {"data = n1", "data = n1\t; the first"},
        {"data = n1", "data = /etc/thole/n1"},
        {"id = 9f3c0a4e5b6d7788", "id = 0x9F3C0A4E5B6D7788"},
        {"address = 127.0.0.1:7001", "address = \"127.0.0.1:7001\""},
        {"[net]", "\xef\xbb\xbf[net]"}, /* The byte order mark of a second, appended file. */
        {"[net]", "; caf\xe9\r\n[net]"},
    };
    for (uint32_t i = 0; i < sizeof same / sizeof same[0]; i++) {
        assert_equivalent(same[i][0], same[i][1]);
    }
    char long_comment[1200] = "#";
    memset(long_comment + 1, '-', 1000);
    memcpy(long_comment + 1001, "\n[net]", sizeof "\n[net]");
    assert_equivalent("[net]", long_comment);
}

static void carriage_returns_and_a_missing_last_newline_are_accepted(void **state)
{
    (void)state;
    char text[sizeof EXAMPLE];
    struct config expected = parse(EXAMPLE);
    for (uint32_t i = 0; i < sizeof EXAMPLE; i++) {
        text[i] = EXAMPLE[i] == '\n' ? '\r' : EXAMPLE[i];
    }
    text[sizeof EXAMPLE - 2] = '\0';
    struct config config = parse(text);
    assert_same(&config, &expected);
    expect_refused("[cluster]\rid = 1\r[node 1]\r\rdata = n\r", 3, "`address` is missing");
}

static void paths_are_not_changed(void **state)
{
    (void)state;
    static const char *const paths[][2] = {
        {"/srv/a#b", "/srv/a#b"},
        {"/srv/a;b", "/srv/a;b"},
        {"/srv/My Logs/n1", "/srv/My Logs/n1"},
        {"\"/srv/a # b\"", "/srv/a # b"},
        {"'/srv/\"a\" b' # quoted", "/srv/\"a\" b"},
        {"/srv/Bob's", "/srv/Bob's"},
        {"/srv/caf\xe9", "/srv/caf\xe9"},
        {"/srv/\xe6\x97\xa5\xe5\xbf\x97", "/srv/\xe6\x97\xa5\xe5\xbf\x97"},
        {"/srv/\xef\xbc\xa1", "/srv/\xef\xbc\xa1"}, /* A full-width letter. */
        {"/srv/N1", "/srv/N1"},
        {"./~/n1", "/etc/thole/./~/n1"},
        {"~n1", "/etc/thole/~n1"},
        {"$n1", "/etc/thole/$n1"},
        {"#1", "/etc/thole/#1"},
    };
    for (uint32_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        char text[256];
        snprintf(text, sizeof text, SHORTEST "data = %s\n", paths[i][0]);
        assert_string_equal(parse(text).nodes[0].data, paths[i][1]);
    }
    expect_refused(SHORTEST "data = ~/n1\n", 5, "~ is not expanded");
    expect_refused(SHORTEST "data = \"$HOME/n1\"\n", 5, "$ is not expanded");
    expect_refused(SHORTEST "data = ~\n", 5, "~ is not expanded");
    expect_refused(SHORTEST "data = #/srv/n1\n", 5, "`#/srv/n1` is a comment");
}

static void default_segment_adapts_to_size_and_retention(void **state)
{
    (void)state;
    static const struct {
        const char *storage;
        uint64_t segment_bytes;
    } cases[] = {
        {"size = 66MiB", 16u << 20},       {"size = 64MiB", 8u << 20},
        {"size = 4MiB", 512u << 10},       {"size = 3MiB", 256u << 10},
        {"size = 2TiB", 32u << 20},        {"size = 256MiB\nretention = 10MiB", 8u << 20},
        {"retention = 200MiB", 16u << 20}, {"retention = 241344KiB", 4u << 20},
        {"retention = 0", 16u << 20},      {"size = 1GiB\nsegment = 1MiB", 1u << 20},
    };
    for (uint32_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[256];
        snprintf(text, sizeof text, SHORTEST "[storage]\n%s\n", cases[i].storage);
        assert_int_equal(parse(text).segment_bytes, cases[i].segment_bytes);
    }
}

static void default_segment_is_smaller_for_an_age_of_seconds(void **state)
{
    (void)state;
    static const struct {
        const char *age;
        uint64_t segment_bytes;
    } cases[] = {
        {"1s", 1u << 20},
        {"3s", 2u << 20},
        {"16s", 16u << 20},
        {"1s\nsegment = 8MiB", 8u << 20},
        {"1s\nsize = 256GiB", 4u << 20},
        {"1s\nretention = 241344KiB", 4u << 20},
    };
    for (uint32_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[256];
        snprintf(text, sizeof text, SHORTEST "[storage]\nretention_age = %s\n", cases[i].age);
        assert_int_equal(parse(text).segment_bytes, cases[i].segment_bytes);
    }
}

static void default_times_adapt_to_the_election(void **state)
{
    (void)state;
    struct config config = parse(SHORTEST "[raft]\nelection = 20ms-50ms\n");
    assert_int_equal(config.heartbeat_ns, 2000000);
    assert_int_equal(config.disk_stall_ns, 1000000000);
    config = parse(SHORTEST "[raft]\nelection = 1s-3s\n");
    assert_int_equal(config.heartbeat_ns, 15000000);
    assert_int_equal(config.disk_stall_ns, 3000000000);
}

static void written_configuration_is_parsed_back_to_the_same_values(void **state)
{
    (void)state;
    const struct config config =
        parse("[raft]\nelection=10ms-20ms\nheartbeat=1ms\ndisk_stall=1500ms\n"
              "catchup=5MiB\nscrub=0\nscrub_every=90s\n"
              "[storage]\nsize=8MiB\nsegment=1MiB\nretention=3MiB\ndurability=memory\n"
              "write_cache=protected\n"
              "[net]\nspec=af_packet:veth0\n"
              "[node 63]\naddress=10.1.2.3:65535\nspec=af_xdp:veth1,q=2\ndata=/srv/n 1\n"
              "listen=0.0.0.0\nlifeline=10.9.9.9:65535\n[cluster]\nid=ABCdef\nkeys=/etc/my keys\n");
    char text[4096] = "";
    char value[CONFIG_VALUE_BYTES];
    const char *section = "";
    for (enum config_key key = 0; key < CONFIG_KEY_COUNT; key++) {
        bool of_node = strcmp(config_key_section(key), "node") == 0;
        size_t at = strlen(text);
        if (strcmp(section, config_key_section(key)) != 0) {
            section = config_key_section(key);
            snprintf(text + at, sizeof text - at, "[%s%s]\n", section, of_node ? " 63" : "");
            at = strlen(text);
        }
        snprintf(text + at, sizeof text - at, "%s = %s\n", config_key_name(key),
                 config_key_value(&config, of_node ? &config.nodes[0] : nullptr, key, value));
    }
    const struct config again = parse(text);
    assert_same(&again, &config);
}

static void malformed_values_are_refused_with_the_accepted_form(void **state)
{
    (void)state;
    const struct {
        const char *section;
        const char *line;
        const char *form;
    } bad[] = {
        {"[net]", "spec = dpdk", "must be ring, udp, af_packet:IF"},
        {"[net]", "spec = af_xdp:", "must be ring"},
        {"[net]", "spec =", "must be ring"},
        {"[storage]", "size = big", "MiB"},
        {"[storage]", "size = 1,5GiB", "MiB"},
        {"[storage]", "segment = 3MiB", "power of two"},
        {"[storage]", "segment = 128KiB", "256KiB to 1TiB"},
        {"[storage]", "segment = 2TiB", "256KiB to 1TiB"},
        {"[storage]", "retention = all", "MiB"},
        {"[storage]", "durability = fsync", "dsync or memory"},
        {"[storage]", "write_cache = volatile", "must be protected; without this key"},
        {"[raft]", "election = 150ms", "two durations"},
        {"[raft]", "election = 300ms-150ms", "shorter one first"},
        {"[raft]", "heartbeat = 15", "ms"},
        {"[raft]", "heartbeat = 0", "ms"},
        {"[raft]", "disk_stall = never", "ms"},
        {"[raft]", "catchup = 1023KiB", "from 1MiB to 1TiB"},
        {"[raft]", "catchup = 1025GiB", "from 1MiB to 1TiB"},
        {"[raft]", "catchup = 0", "from 1MiB to 1TiB"},
        {"[raft]", "catchup = max", "from 1MiB to 1TiB"},
        {"[raft]", "scrub = 1KiB", "0, or a size a second from 64KiB to 1TiB"},
        {"[raft]", "scrub = 1025GiB", "from 64KiB to 1TiB"},
        {"[raft]", "scrub = never", "from 64KiB to 1TiB"},
        {"[raft]", "scrub_every = 0s", "from 10ms to 8760h"},
        {"[raft]", "scrub_every = 8761h", "from 10ms to 8760h"},
        {"[raft]", "scrub_every = 60", "from 10ms to 8760h"},
        {"[raft]", "catchup = 500Mb/s", "from 1MiB to 1TiB"},
    };
    for (uint32_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        char text[512];
        snprintf(text, sizeof text, SHORTEST "%s\n%s\n", bad[i].section, bad[i].line);
        expect_refused(text, 6, bad[i].form);
    }
}

static void malformed_ids_and_addresses_are_refused_with_the_accepted_form(void **state)
{
    (void)state;
    const char *const ids[] = {"", "0", "x1", "0x", "12345678901234567", "1 2", "-1"};
    for (uint32_t i = 0; i < sizeof ids / sizeof ids[0]; i++) {
        char text[256];
        snprintf(text, sizeof text, "[cluster]\nid = %s\n", ids[i]);
        expect_refused(text, 2, "hexadecimal");
    }
    const char *const addresses[] = {
        "",
        "db1",
        "db1:",
        "db1:0",
        "db1:07",
        "d b:1",
        ":1",
        "db1:1:1",
        "-db1:1",
        "10.0.0.1",
        "10.0.0.1:",
        "10.0.0.1:0",
        "10.0.0:1",
        "10.0.0.256:1",
        "10.0.0.1:65536",
        "10.0.0.01:7000",
        "10.0.0.1:7000x",
        "0.0.0.0:1",
        "10.0.0.1.2:1",
        "[::1]7000",
        "10.0.0.1:99999999999",
    };
    for (uint32_t i = 0; i < sizeof addresses / sizeof addresses[0]; i++) {
        char text[256];
        snprintf(text, sizeof text, "[cluster]\nid = 1\n[node 1]\naddress = %s\n", addresses[i]);
        expect_refused(text, 4, "IPV4:PORT");
    }
    expect_refused("[node 0]\n", 1, "a node's number is 1 to 63");
    expect_refused("[node 64]\n", 1, "a node's number is 1 to 63");
    expect_refused("[node 1.0]\n", 1, "a node's number is 1 to 63");
    expect_refused("[node 1x]\n", 1, "a node's number is 1 to 63");
    expect_refused("[node one]\n", 1, "a node's number is 1 to 63");
}

static void missing_keys_and_sections_are_named(void **state)
{
    (void)state;
    expect_refused("", 1, "`id` is missing in [cluster]");
    expect_refused("[cluster]\n[node 1]\naddress = 10.0.0.1:1\n", 1, "`id` is missing");
    expect_refused("[cluster]\nid = 1\n", 2, "no [node N]");
    expect_refused("[cluster]\nid = 1\n[node 1]\ndata = n\n", 3,
                   "`address` is missing in [node 1]");
    expect_refused("[cluster]\nid = 1\n[node 1]\n[node 2]\n", 3,
                   "`address` is missing in [node 1]");
}

static void values_that_do_not_fit_each_other_are_refused(void **state)
{
    (void)state;
    expect_refused(SHORTEST "[node 8]\naddress = 10.0.0.1:7000\n", 6,
                   "[node 8] has the same address as [node 7]");
    expect_refused(SHORTEST "data = n\n[node 8]\naddress = 10.0.0.1:7001\ndata = n\n", 8,
                   "[node 8] has the same `data` as [node 7]");
    char text[1024] = "[cluster]\nid = 1\n";
    for (uint32_t i = 1; i <= NODES_MAX + 1; i++) {
        size_t at = strlen(text);
        snprintf(text + at, sizeof text - at, "[node %u]\naddress = 10.0.0.%u:1\n", i, i);
    }
    expect_refused(text, 35, "more than 16 nodes");
    expect_refused(SHORTEST "[storage]\nsize = 2MiB\n", 6, "`size` must be at least 3MiB");
    expect_refused(SHORTEST "[storage]\nsize = 0\n", 6, "`size` must be at least 3MiB");
    expect_refused(SHORTEST "[storage]\nsize = 65537TiB\n", 6, "`size` must be at most 65536TiB");
    expect_refused(
        SHORTEST "[storage]\nsize = 3MiB\nretention = 256KiB\n", 7,
        "`retention = 256KiB` does not fit `size = 3MiB`: a log that is trimmed needs three "
        "segments of 256KiB and a reserve, so `size` must be at least ");
    expect_refused(SHORTEST "[storage]\nsegment = 1MiB\nsize = 5MiB\n", 7,
                   "4 to 65536 segments, and metadata");
    expect_refused(SHORTEST "[storage]\nsize = 64MiB\nsegment = 16MiB\n", 6,
                   "66MiB"); /* Like `thole format`. */
    expect_refused(SHORTEST "[storage]\nsize = 1MiB\nsegment = 512KiB\n", 6, "4MiB");
    expect_refused(SHORTEST "[storage]\nsegment = 128MiB\n", 6, "514MiB");
    expect_refused(
        SHORTEST "[storage]\nsegment = 16MiB\nretention = 1MiB\n", 7,
        "`retention = 1MiB` is too small: whole segments are kept, so it must be at least "
        "one segment, 16MiB");
    expect_refused(SHORTEST "[storage]\nretention = 256MiB\n", 6,
                   "`retention = 256MiB` does not fit `size = 256MiB`: two segments of 4MiB and a "
                   "reserve must stay free, so it must be at most 241344KiB");
    expect_refused(SHORTEST "[raft]\nelection = 150ms-150ms\n", 6, "must be a range");
    expect_refused(SHORTEST "[raft]\nheartbeat = 16ms\n", 6, "at most a tenth");
    expect_refused(SHORTEST "[raft]\nelection = 5ms-20ms\n", 6,
                   "at most a tenth of the shortest election timeout: 500us");
    expect_refused(SHORTEST "[raft]\nelection = 2s-6s\n", 6, "`election` must be at most 5s");
    expect_refused(SHORTEST "[raft]\ndisk_stall = 200ms\n", 6,
                   "at least the longest election timeout: 300ms");
    expect_refused(SHORTEST "[raft]\ndisk_stall = 6s\n", 6, "`disk_stall` must be at most 5s");
}

static void missing_file_is_reported(void **state)
{
    (void)state;
    char path[] = "/tmp/test_config_XXXXXX";
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, EXAMPLE, strlen(EXAMPLE)), strlen(EXAMPLE));
    close(fd);
    struct config config;
    struct fault fault = {0};
    assert_int_equal(config_load(&config, path, &fault), 0);
    assert_string_equal(config.nodes[0].data, "/tmp/n1");
    unlink(path);
    assert_int_equal(config_load(&config, path, &fault), -ENOENT);
    assert_int_equal(fault.code, FAULT_USAGE);
    assert_non_null(strstr(fault.text, path));
    assert_int_equal(config_load(&config, "/", &fault), -EISDIR);
    assert_int_equal(config_load(&config, "/dev/zero", &fault), -EINVAL);
    assert_non_null(strstr(fault.text, "longer than 65536 bytes"));
}

static void relative_paths_start_at_the_folder_of_the_file(void **state)
{
    (void)state;
    struct config config;
    struct fault fault = {0};
    const char text[] = SHORTEST "data = d/n1\n";
    assert_int_equal(config_parse(&config, "c.ini", text, sizeof text - 1, &fault), 0);
    assert_string_equal(config.nodes[0].data, "d/n1");
    assert_int_equal(config_parse(&config, "../x/c.ini", text, sizeof text - 1, &fault), 0);
    assert_string_equal(config.nodes[0].data, "../x/d/n1");
}

static void key_file_is_beside_a_configuration_that_has_a_folder(void **state)
{
    (void)state;
    static char long_path[CONFIG_PATH_BYTES];
    (void)snprintf(long_path, sizeof long_path, "%0*u/c.ini", (int)CONFIG_PATH_BYTES - 8, 0u);
    static const char *const cases[][2] = {
        {"c.ini", "cluster.keys"},
        {"../x y/c.ini", "../x y/cluster.keys"},
        {"/dev/shm/c.ini", "/dev/shm/cluster.keys"},
        {"/proc/1/root/c.ini", "/proc/1/root/cluster.keys"},
        {"/dev/stdin", ""},
        {"/dev/fd/63", ""},
        {"/proc/self/fd/11", ""},
        {long_path, ""},
    };
    for (uint32_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct config config;
        struct fault fault = {0};
        assert_int_equal(config_parse(&config, cases[i][0], SHORTEST, sizeof SHORTEST - 1, &fault),
                         0);
        assert_string_equal(config.keys, cases[i][1]);
        assert_false(config.has_keys_off);
    }
}

static const char *with_keys(const char *value)
{
    static char text[128];
    (void)snprintf(text, sizeof text,
                   "[cluster]\nkeys =%s\nid = 1\n[node 7]\naddress = 10.0.0.1:7\n", value);
    return text;
}

static void only_none_turns_keys_off(void **state)
{
    (void)state;
    static const char *const off[] = {"none", " None ; a test\r", " \"NONE\""};
    for (uint32_t i = 0; i < sizeof off / sizeof off[0]; i++) {
        const struct config config = parse(with_keys(off[i]));
        assert_true(config.has_keys_off && config.keys[0] == '\0');
    }
    const struct config named = parse(with_keys(" ./none"));
    assert_string_equal(named.keys, "/etc/thole/./none");
    assert_false(named.has_keys_off);
    expect_refused(with_keys(""), 2, "`keys = none`");
    expect_refused(with_keys(" Off"), 2, "`keys = none`");
    expect_refused(with_keys(" false"), 2, "`keys = none`");
}

static void local_configuration_is_valid(void **state)
{
    (void)state;
    for (uint32_t count = 1; count <= VOTERS_MAX; count++) {
        struct config config;
        config_default_local(&config, count);
        assert_int_equal(config.node_count, count);
        assert_int_not_equal(config.cluster, 0);
        assert_string_equal(config.nodes[count - 1].spec, "ring");
        assert_int_equal(config.nodes[count - 1].id, count);
        for (uint32_t i = 1; i < count; i++) {
            assert_int_not_equal(ip_to_v4(config.nodes[i].address.ip),
                                 ip_to_v4(config.nodes[i - 1].address.ip));
        }
        assert_true(config.heartbeat_ns * 10 <= config.election_min_ns);
    }
    struct config config;
    expect_assert_failure(config_default_local(&config, 0));
    expect_assert_failure(config_default_local(&config, VOTERS_MAX + 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(documented_example_is_accepted),
        cmocka_unit_test(example_is_accepted_with_indentation_comments_and_crlf),
        cmocka_unit_test(every_key_is_read),
        cmocka_unit_test(age_in_m_is_refused_because_it_may_mean_months),
        cmocka_unit_test(unknown_keys_and_sections_are_refused_with_the_allowed_ones),
        cmocka_unit_test(repeated_keys_and_sections_are_refused_with_their_first_line),
        cmocka_unit_test(malformed_lines_are_refused),
        cmocka_unit_test(unsupported_encodings_are_refused_by_name),
        cmocka_unit_test(equivalent_spellings_are_accepted),
        cmocka_unit_test(carriage_returns_and_a_missing_last_newline_are_accepted),
        cmocka_unit_test(paths_are_not_changed),
        cmocka_unit_test(default_segment_adapts_to_size_and_retention),
        cmocka_unit_test(default_segment_is_smaller_for_an_age_of_seconds),
        cmocka_unit_test(default_times_adapt_to_the_election),
        cmocka_unit_test(written_configuration_is_parsed_back_to_the_same_values),
        cmocka_unit_test(malformed_values_are_refused_with_the_accepted_form),
        cmocka_unit_test(malformed_ids_and_addresses_are_refused_with_the_accepted_form),
        cmocka_unit_test(missing_keys_and_sections_are_named),
        cmocka_unit_test(values_that_do_not_fit_each_other_are_refused),
        cmocka_unit_test(missing_file_is_reported),
        cmocka_unit_test(relative_paths_start_at_the_folder_of_the_file),
        cmocka_unit_test(key_file_is_beside_a_configuration_that_has_a_folder),
        cmocka_unit_test(only_none_turns_keys_off),
        cmocka_unit_test(local_configuration_is_valid),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

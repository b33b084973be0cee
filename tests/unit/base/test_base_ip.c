/* test_base_ip.c: an address of either family keeps its value, and is classified like its text. */
#include "engine/base/ip.h"
#include "engine/base/prng.h"
#include "tests/support/cmocka.h"

#include <arpa/inet.h>

static struct ip_address parse(const char *text)
{
    struct ip_address ip;
    assert_true(ip_parse_v4(text, strlen(text), &ip) || ip_parse_v6(text, strlen(text), &ip));
    return ip;
}

static void addresses_have_their_kinds_and_differ(void **state)
{
    (void)state;
    /* The letters stand for IPv6, any, loopback, group and host. */
    static const char *const cases[][2] = {
        {"0.0.0.0", "a"},
        {"0.0.0.1", "h"},
        {"127.9.0.1", "lh"},
        {"223.0.0.1", "h"},
        {"224.0.0.1", "g"},
        {"239.255.255.255", "g"},
        {"240.0.0.1", "h"},
        {"255.255.255.255", "g"},
        {"::", "6a"},
        {"::1", "6lh"},
        {"::127.9.0.1", "6h"},
        {"fd00::e000:1", "6h"},
        {"fe80::1", "6"},
        {"febf::1", "6"},
        {"fec0::1", "6h"},
        {"ff02::1", "6g"},
        {"fd00::ffff:7f09:1", "6h"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct ip_address ip = parse(cases[i][0]);
        const bool has[] = {ip_is_v6(ip), ip_is_any(ip), ip_is_loopback(ip), ip_is_group(ip),
                            ip_is_host(ip)};
        for (size_t kind = 0; kind < sizeof has; kind++) {
            assert_int_equal(has[kind], strchr(cases[i][1], "6algh"[kind]) != nullptr);
        }
        char text[IP_TEXT_BYTES];
        assert_string_equal(ip_text(ip, text), cases[i][0]);
        assert_int_equal(ip_is_set(ip), i != 0);
        for (size_t other = 0; other < i; other++) {
            assert_false(ip_equal(ip, parse(cases[other][0])));
        }
    }
}

static void mapped_address_is_that_of_ipv4(void **state)
{
    (void)state;
    struct ipv6 mapped;
    assert_int_equal(inet_pton(AF_INET6, "::ffff:10.1.2.3", &mapped), 1);
    assert_int_equal(ip_to_v4(ip_from_v6(mapped)), 0x0a010203);
    const struct ipv6 again = ip_to_v6(ip_from_v4(0x0a010203));
    assert_memory_equal(&again, &mapped, sizeof mapped);
    assert_int_equal(ip_to_v4(parse("fd00::ffff:a01:203")), 0);
}

static void any_bytes_come_back(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t i = 0; i < 1000; i++) {
        const struct ipv6 bytes = {{i % 2 == 0 ? 0 : prng_next(&prng), prng_next(&prng)}};
        const struct ipv6 again = ip_to_v6(ip_from_v6(bytes));
        assert_memory_equal(&again, &bytes, sizeof bytes);
    }
}

static void parser_takes_exactly_its_bytes(void **state)
{
    (void)state;
    struct ip_address ip;
    assert_true(ip_parse_v4("10.0.0.12", 8, &ip));
    assert_int_equal(ip_to_v4(ip), 0x0a000001);
    static const char *const bad[] = {"",
                                      "10.0.0",
                                      "10.0.0.256",
                                      "10.0.0.01",
                                      "10.0.0.1 ",
                                      "::1",
                                      "10.0.0.1000000000000000000000000000000000000000000000000"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_false(ip_parse_v4(bad[i], strlen(bad[i]), &ip));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(addresses_have_their_kinds_and_differ),
        cmocka_unit_test(mapped_address_is_that_of_ipv4),
        cmocka_unit_test(any_bytes_come_back),
        cmocka_unit_test(parser_takes_exactly_its_bytes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* test_net_netlink.c: the parser of the kernel's replies, with valid and invalid attribute
 * lengths. */
#include "net/kernel/netlink.h"
#include "tests/support/cmocka.h"

#include <libmnl/libmnl.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <string.h>

constexpr uint32_t RX_QUEUES = 4;
constexpr uint32_t TX_QUEUES = 2;

/* A reply about a veth interface. */
struct reply {
    alignas(struct nlmsghdr) uint8_t bytes[512];
    struct nlmsghdr *message;
    struct nlattr *rx_queues;
    struct nlattr *info;
    struct nlattr *kind;
};

static void reply_build(struct reply *reply)
{
    memset(reply, 0, sizeof(*reply));
    reply->message = mnl_nlmsg_put_header(reply->bytes);
    (void)mnl_nlmsg_put_extra_header(reply->message, sizeof(struct ifinfomsg));
    reply->rx_queues = mnl_nlmsg_get_payload_tail(reply->message);
    mnl_attr_put_u32(reply->message, IFLA_NUM_RX_QUEUES, RX_QUEUES);
    reply->info = mnl_attr_nest_start(reply->message, IFLA_LINKINFO);
    reply->kind = mnl_nlmsg_get_payload_tail(reply->message);
    mnl_attr_put_strz(reply->message, IFLA_INFO_KIND, "veth");
    mnl_attr_nest_end(reply->message, reply->info);
    mnl_attr_put_u32(reply->message, IFLA_NUM_TX_QUEUES, TX_QUEUES);
}

static struct netlink_link reply_parse(const struct reply *reply)
{
    struct netlink_link found = {0};
    assert_int_equal(netlink_link_parse(reply->message, &found), MNL_CB_OK);
    return found;
}

static void parser_reads_flat_and_nested_attributes(void **state)
{
    (void)state;
    struct reply reply;
    reply_build(&reply);
    assert_int_equal(reply.info->nla_type, IFLA_LINKINFO | NLA_F_NESTED);
    struct netlink_link found = reply_parse(&reply);
    assert_int_equal(found.rx_queues, RX_QUEUES);
    assert_int_equal(found.tx_queues, TX_QUEUES);
    assert_string_equal(found.kind, "veth");
    assert_null(found.xdp_mode);
}

static void parser_ends_at_an_attribute_of_impossible_length(void **state)
{
    (void)state;
    static const uint16_t lengths[] = {0, 3, 200, UINT16_MAX};
    for (uint32_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++) {
        struct reply reply;
        reply_build(&reply);
        reply.info->nla_len = lengths[i];
        struct netlink_link found = reply_parse(&reply);
        assert_int_equal(found.rx_queues, RX_QUEUES);
        assert_string_equal(found.kind, "");
        assert_int_equal(found.tx_queues, 0);
    }
}

static void nested_attribute_cannot_pass_the_end_of_its_parent(void **state)
{
    (void)state;
    struct reply reply;
    reply_build(&reply);
    reply.kind->nla_len = (uint16_t)(mnl_attr_get_payload_len(reply.info) + 1);
    struct netlink_link found = reply_parse(&reply);
    assert_string_equal(found.kind, "");
    assert_int_equal(found.tx_queues, TX_QUEUES);
}

static void parser_ignores_a_payload_shorter_than_its_type(void **state)
{
    (void)state;
    struct reply reply;
    reply_build(&reply);
    reply.rx_queues
        ->nla_len--; /* The next attribute begins at the same offset, because of the padding. */
    struct netlink_link found = reply_parse(&reply);
    assert_int_equal(found.rx_queues, 0);
    assert_int_equal(found.tx_queues, TX_QUEUES);
}

static void parser_reads_nothing_behind_a_short_message(void **state)
{
    (void)state;
    struct reply reply;
    reply_build(&reply);
    reply.message->nlmsg_len = sizeof(struct nlmsghdr);
    assert_int_equal(reply_parse(&reply).rx_queues, 0);
    reply.message->nlmsg_len = (uint32_t)((uint8_t *)reply.rx_queues - reply.bytes) + 3;
    assert_int_equal(reply_parse(&reply).rx_queues, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parser_reads_flat_and_nested_attributes),
        cmocka_unit_test(parser_ends_at_an_attribute_of_impossible_length),
        cmocka_unit_test(nested_attribute_cannot_pass_the_end_of_its_parent),
        cmocka_unit_test(parser_ignores_a_payload_shorter_than_its_type),
        cmocka_unit_test(parser_reads_nothing_behind_a_short_message),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* netlink.c: see netlink.h. */
#define _GNU_SOURCE /* SOCK_NONBLOCK */
#include "net/kernel/netlink.h"

#include <arpa/inet.h>
#include <libmnl/libmnl.h>
#include <linux/genetlink.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t REQUEST_BYTES = 256; /* More than the longest request here. */
constexpr uint32_t REPLY_BYTES = 32768;
constexpr uint32_t ATTRIBUTE_TYPES = 64; /* More than the highest type that is read here. */

/* The generic netlink family "netdev", which Debian 12's headers lack. */
#define NETDEV_FAMILY "netdev"
constexpr uint32_t NETDEV_COMMAND_GET = 1;
constexpr uint32_t NETDEV_ATTR_INTERFACE = 1;
constexpr uint32_t NETDEV_ATTR_XDP_FEATURES = 3;

static_assert(sizeof(struct netlink_statistics) == offsetof(struct rtnl_link_stats64, multicast),
              "the kernel's statistics begin with these members, in this order");

/* Send a request to the kernel and pass its reply to `parse`, unless it is an error. The kernel has
 * queued the reply when sendto() returns, so the socket need not block. */
static void kernel_request(int bus, struct nlmsghdr *request, mnl_cb_t parse, void *found)
{
    alignas(struct nlmsghdr) uint8_t reply[REPLY_BYTES];
    struct mnl_socket *kernel = mnl_socket_open2(bus, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (kernel == nullptr) {
        return;
    }
    request->nlmsg_flags = NLM_F_REQUEST;
    ssize_t bytes = mnl_socket_sendto(kernel, request, request->nlmsg_len);
    bytes = bytes < 0 ? bytes : mnl_socket_recvfrom(kernel, reply, sizeof(reply));
    if (bytes > 0) {
        (void)mnl_cb_run(reply, (size_t)bytes, 0, 0, parse, found);
    }
    (void)mnl_socket_close(kernel);
}

/* Enter an attribute into `table`, an array of ATTRIBUTE_TYPES attributes by their type. */
static int attribute_enter(const struct nlattr *attribute, void *table)
{
    const struct nlattr **attributes = table;
    uint16_t type = mnl_attr_get_type(attribute);
    if (type < ATTRIBUTE_TYPES) {
        attributes[type] = attribute;
    }
    return MNL_CB_OK;
}

/* Copy the first `bytes` bytes of an attribute's payload. False: it has fewer, or is nullptr. */
static bool value_copy(const struct nlattr *attribute, void *value, uint32_t bytes)
{
    if (attribute == nullptr || mnl_attr_get_payload_len(attribute) < bytes) {
        return false;
    }
    memcpy(value, mnl_attr_get_payload(attribute), bytes);
    return true;
}

/* ---- The link ---- */

static void kind_copy(const struct nlattr *attribute, char kind[NETLINK_KIND_BYTES])
{
    if (attribute != nullptr) {
        (void)snprintf(kind, NETLINK_KIND_BYTES, "%.*s", (int)mnl_attr_get_payload_len(attribute),
                       mnl_attr_get_str(attribute));
    }
}

static const char *xdp_mode_name(uint8_t attached)
{
    switch (attached) {
    case XDP_ATTACHED_DRV:
        return "native";
    case XDP_ATTACHED_SKB:
        return "generic";
    case XDP_ATTACHED_HW:
        return "offloaded";
    case XDP_ATTACHED_MULTI:
        return "several";
    default:
        return nullptr;
    }
}

int netlink_link_parse(const struct nlmsghdr *reply, void *context)
{
    struct netlink_link *found = context;
    const struct nlattr *link[ATTRIBUTE_TYPES] = {0};
    const struct nlattr *info[ATTRIBUTE_TYPES] = {0};
    const struct nlattr *xdp[ATTRIBUTE_TYPES] = {0};
    (void)mnl_attr_parse(reply, sizeof(struct ifinfomsg), attribute_enter, link);
    if (link[IFLA_LINKINFO] != nullptr) {
        (void)mnl_attr_parse_nested(link[IFLA_LINKINFO], attribute_enter, info);
    }
    if (link[IFLA_XDP] != nullptr) {
        (void)mnl_attr_parse_nested(link[IFLA_XDP], attribute_enter, xdp);
    }
    (void)value_copy(link[IFLA_NUM_RX_QUEUES], &found->rx_queues, sizeof(found->rx_queues));
    (void)value_copy(link[IFLA_NUM_TX_QUEUES], &found->tx_queues, sizeof(found->tx_queues));
    (void)value_copy(link[IFLA_STATS64], &found->statistics, sizeof(found->statistics));
    (void)value_copy(link[IFLA_MASTER], &found->master_index, sizeof(found->master_index));
    kind_copy(info[IFLA_INFO_KIND], found->kind);
    kind_copy(info[IFLA_INFO_SLAVE_KIND], found->master_kind);
    uint8_t attached = XDP_ATTACHED_NONE;
    (void)value_copy(xdp[IFLA_XDP_ATTACHED], &attached, sizeof(attached));
    found->xdp_mode = xdp_mode_name(attached);
    return MNL_CB_OK;
}

void netlink_link_read(uint32_t index, struct netlink_link *found)
{
    alignas(struct nlmsghdr) uint8_t buffer[REQUEST_BYTES];
    struct nlmsghdr *request = mnl_nlmsg_put_header(buffer);
    request->nlmsg_type = RTM_GETLINK;
    struct ifinfomsg *link = mnl_nlmsg_put_extra_header(request, sizeof(*link));
    link->ifi_index = (int)index;
    kernel_request(NETLINK_ROUTE, request, netlink_link_parse, found);
}

/* ---- Neighbours ---- */

bool netlink_neighbour_parse(const struct nlmsghdr *message, struct netlink_neighbour *found)
{
    const struct ndmsg *neighbour = mnl_nlmsg_get_payload(message);
    const struct nlattr *attributes[ATTRIBUTE_TYPES] = {0};
    bool exists = message->nlmsg_type == RTM_NEWNEIGH;
    if ((!exists && message->nlmsg_type != RTM_DELNEIGH) ||
        mnl_nlmsg_get_payload_len(message) < sizeof *neighbour ||
        neighbour->ndm_family != AF_INET) {
        return false;
    }
    uint32_t ipv4 = 0;
    (void)mnl_attr_parse(message, sizeof *neighbour, attribute_enter, attributes);
    (void)value_copy(attributes[NDA_DST], &ipv4, sizeof ipv4);
    *found = (struct netlink_neighbour){(uint32_t)neighbour->ndm_ifindex, ntohl(ipv4)};
    found->is_static = exists && (neighbour->ndm_state & (NUD_PERMANENT | NUD_NOARP)) != 0 &&
                       value_copy(attributes[NDA_LLADDR], found->mac.bytes, MAC_BYTES);
    return ipv4 != 0;
}

/* ---- XDP features ---- */

static struct nlmsghdr *generic_begin(void *buffer, uint16_t family, uint8_t command)
{
    struct nlmsghdr *request = mnl_nlmsg_put_header(buffer);
    request->nlmsg_type = family;
    struct genlmsghdr *generic = mnl_nlmsg_put_extra_header(request, sizeof(*generic));
    generic->cmd = command;
    generic->version = 1;
    return request;
}

static int family_parse(const struct nlmsghdr *reply, void *family)
{
    const struct nlattr *attributes[ATTRIBUTE_TYPES] = {0};
    (void)mnl_attr_parse(reply, sizeof(struct genlmsghdr), attribute_enter, attributes);
    (void)value_copy(attributes[CTRL_ATTR_FAMILY_ID], family, sizeof(uint16_t));
    return MNL_CB_OK;
}

struct features {
    bool are_known;
    uint64_t bits;
};

static int features_parse(const struct nlmsghdr *reply, void *context)
{
    struct features *found = context;
    const struct nlattr *attributes[ATTRIBUTE_TYPES] = {0};
    (void)mnl_attr_parse(reply, sizeof(struct genlmsghdr), attribute_enter, attributes);
    found->are_known =
        value_copy(attributes[NETDEV_ATTR_XDP_FEATURES], &found->bits, sizeof(found->bits));
    return MNL_CB_OK;
}

bool netlink_xdp_features_read(uint32_t index, uint64_t *features)
{
    struct features found = {0};
    alignas(struct nlmsghdr) uint8_t buffer[REQUEST_BYTES];
    uint16_t family = 0; /* The kernel numbers the families as it registers them. */
    struct nlmsghdr *request = generic_begin(buffer, GENL_ID_CTRL, CTRL_CMD_GETFAMILY);
    mnl_attr_put_strz(request, CTRL_ATTR_FAMILY_NAME, NETDEV_FAMILY);
    kernel_request(NETLINK_GENERIC, request, family_parse, &family);
    if (family != 0) {
        request = generic_begin(buffer, family, NETDEV_COMMAND_GET);
        mnl_attr_put_u32(request, NETDEV_ATTR_INTERFACE, index);
        kernel_request(NETLINK_GENERIC, request, features_parse, &found);
    }
    *features = found.bits;
    return found.are_known;
}

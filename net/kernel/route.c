/* route.c: see route.h. */
#define _GNU_SOURCE /* struct ifreq */
#include "net/kernel/route.h"

#include "net/kernel/address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

constexpr uint32_t CHANGES_MAX = 64; /* That one call reads. */

struct route_request {
    struct nlmsghdr header;
    struct rtmsg route;
    uint8_t attributes[3 * RTA_SPACE(sizeof(struct ipv6))];
};

struct route_reply {
    struct nlmsghdr header;
    struct rtmsg route;
    uint8_t attributes[1024];
};

/* A list of attributes, or the value of one. It is empty if the kernel has reported none. */
struct slice {
    const uint8_t *data;
    size_t bytes;
};

static void add(struct route_request *request, uint16_t type, const void *value, size_t bytes)
{
    const struct rtattr head = {(uint16_t)RTA_LENGTH(bytes), type};
    size_t at = request->header.nlmsg_len - NLMSG_LENGTH(sizeof request->route);
    memcpy(request->attributes + at, &head, sizeof head);
    memcpy(request->attributes + at + sizeof head, value, bytes);
    request->header.nlmsg_len += (uint32_t)RTA_SPACE(bytes);
}

/* Returns the length of the address in bits. */
static uint8_t add_host(struct route_request *request, uint16_t type, struct ip_address host)
{
    union kernel_address address;
    kernel_address_set(&address, request->route.rtm_family, (struct nic_address){host});
    bool is_ipv4 = request->route.rtm_family == AF_INET;
    size_t bytes = is_ipv4 ? sizeof address.v4.sin_addr : sizeof address.v6.sin6_addr;
    add(request, type, is_ipv4 ? (void *)&address.v4.sin_addr : &address.v6.sin6_addr, bytes);
    return (uint8_t)(8 * bytes);
}

static struct route_request request_of(const struct routes *routes, struct ip_address to)
{
    struct route_request request = {
        .header = {.nlmsg_len = NLMSG_LENGTH(sizeof request.route),
                   .nlmsg_type = RTM_GETROUTE,
                   .nlmsg_flags = NLM_F_REQUEST},
        .route.rtm_family = (uint8_t)kernel_family(to),
    };
    if (!ip_is_any(routes->from)) {
        request.route.rtm_src_len = add_host(&request, RTA_SRC, routes->from);
    }
    request.route.rtm_dst_len = add_host(&request, RTA_DST, to);
    add(&request, RTA_OIF, &routes->interface_index, sizeof routes->interface_index); /* 0: any. */
    return request;
}

/* The kernel has queued its reply when send() returns. */
static struct slice ask(int fd, const struct route_request *request, struct route_reply *reply)
{
    bool is_sent = send(fd, request, request->header.nlmsg_len, 0) > 0;
    ssize_t bytes = is_sent ? recv(fd, reply, sizeof *reply, MSG_DONTWAIT) : 0;
    bytes -= (ssize_t)NLMSG_LENGTH(sizeof reply->route);
    bool is_route = bytes > 0 && reply->header.nlmsg_type == RTM_NEWROUTE;
    return (struct slice){reply->attributes, is_route ? (size_t)bytes : 0};
}

static struct slice find(struct slice list, uint16_t type)
{
    struct rtattr head;
    for (size_t at = 0; at + sizeof head <= list.bytes; at += RTA_ALIGN(head.rta_len)) {
        memcpy(&head, list.data + at, sizeof head);
        if (head.rta_len < sizeof head || at + head.rta_len > list.bytes) {
            break;
        }
        if ((head.rta_type & NLA_TYPE_MASK) == type) {
            return (struct slice){list.data + at + sizeof head, head.rta_len - sizeof head};
        }
    }
    return (struct slice){list.data, 0};
}

static bool copy(struct slice value, void *out, size_t bytes)
{
    if (value.bytes >= bytes) {
        memcpy(out, value.data, bytes);
    }
    return value.bytes >= bytes;
}

static uint32_t find_mtu(int fd, struct route_request *request)
{
    struct route_reply reply;
    struct slice route = ask(fd, request, &reply);
    struct rta_cacheinfo cache;
    struct ifreq interface = {0};
    if (!copy(find(route, RTA_CACHEINFO), &cache, sizeof cache) || cache.rta_expires == 0 ||
        !copy(find(route, RTA_OIF), &interface.ifr_ifindex, sizeof interface.ifr_ifindex) ||
        ioctl(fd, SIOCGIFNAME, &interface) != 0 || ioctl(fd, SIOCGIFMTU, &interface) != 0) {
        return 0;
    }
    uint32_t mtu = (uint32_t)interface.ifr_mtu;
    request->route.rtm_flags = RTM_F_FIB_MATCH; /* The entry of the table, without the cache. */
    (void)copy(find(find(ask(fd, request, &reply), RTA_METRICS), RTAX_MTU), &mtu, sizeof mtu);
    return mtu;
}

uint32_t route_mtu_before_icmp(struct ip_address from, struct ip_address to)
{
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    if (fd < 0) {
        return 0;
    }
    struct route_request request = request_of(&(struct routes){.from = from}, to);
    uint32_t mtu = find_mtu(fd, &request);
    (void)close(fd);
    return mtu;
}

int routes_open(struct routes *routes)
{
    const struct sockaddr_nl changes = {AF_NETLINK,
                                        .nl_groups = RTMGRP_IPV4_ROUTE | RTMGRP_IPV4_RULE};
    routes->ask_fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    routes->change_fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    bool is_open = routes->ask_fd >= 0 && routes->change_fd >= 0 &&
                   bind(routes->change_fd, (const struct sockaddr *)&changes, sizeof changes) == 0;
    return is_open ? 0 : -errno;
}

void routes_close(struct routes *routes)
{
    if (routes->ask_fd >= 0) {
        (void)close(routes->ask_fd);
    }
    if (routes->change_fd >= 0) {
        (void)close(routes->change_fd);
    }
    *routes = (struct routes){-1, -1};
}

uint32_t routes_next_hop(const struct routes *routes, uint32_t to_ipv4)
{
    const struct route_request request = request_of(routes, ip_from_v4(to_ipv4));
    struct route_reply reply;
    uint32_t gateway = 0;
    (void)copy(find(ask(routes->ask_fd, &request, &reply), RTA_GATEWAY), &gateway, sizeof gateway);
    return gateway != 0 ? ntohl(gateway) : to_ipv4;
}

bool routes_lead_through_ipv6(const struct routes *routes, uint32_t to_ipv4)
{
    const struct route_request request = request_of(routes, ip_from_v4(to_ipv4));
    struct route_reply reply;
    return find(ask(routes->ask_fd, &request, &reply), RTA_VIA).bytes > 0;
}

/* ENOBUFS stands for reports that were lost. */
bool routes_have_changed(const struct routes *routes)
{
    uint32_t count = 0;
    while (count < CHANGES_MAX &&
           (recv(routes->change_fd, &(char){0}, 1, MSG_DONTWAIT) >= 0 || errno == ENOBUFS)) {
        count++;
    }
    return count > 0;
}

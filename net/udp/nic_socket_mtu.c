/* nic_socket_mtu.c: finds the MTU that limits the frames of the UDP port. See nic_socket.h. */
#define _GNU_SOURCE /* struct mmsghdr, struct ifreq */
#include "net/kernel/own_ipv6.h"
#include "net/kernel/route.h"
#include "net/udp/nic_socket_internal.h"

#include <net/if.h>
#include <sys/ioctl.h>
#include <unistd.h>

constexpr uint32_t MTU_UNKNOWN_BYTES = 1500;
constexpr uint32_t INTERFACES_MAX = 64;

/* 0 stands for an unknown MTU. */
static uint32_t smaller(uint32_t a, uint32_t b)
{
    return a == 0 || (b != 0 && b < a) ? b : a;
}

/* The MTU of the route to `peer`, or 0 if there is none. This sends nothing. */
static uint32_t route_mtu(struct ip_address local, struct nic_address peer)
{
    if (!ip_is_set(peer.ip)) {
        return 0; /* Its name was not found. The kernel would route this address to loopback. */
    }
    bool is_ipv6 = ip_is_v6(peer.ip);
    int probe = kernel_socket(kernel_family(peer.ip), SOCK_DGRAM | SOCK_CLOEXEC);
    if (probe < 0) {
        return 0;
    }
    int mtu = 0;
    socklen_t bytes = sizeof(mtu);
    if ((!ip_is_any(local) && kernel_bind(probe, (struct nic_address){local}) != 0) ||
        kernel_connect(probe, peer) != 0 ||
        getsockopt(probe, is_ipv6 ? IPPROTO_IPV6 : IPPROTO_IP, is_ipv6 ? IPV6_MTU : IP_MTU, &mtu,
                   &bytes) != 0) {
        mtu = 0;
    }
    (void)close(probe);
    if (mtu <= 0) {
        return 0;
    }
    /* The port keeps its limit for good, so a path that is narrow just now must not set it. */
    bool limits = (uint32_t)mtu < packet_head_bytes(peer.ip) + FRAME_BYTES_MAX;
    uint32_t configured = limits ? route_mtu_before_icmp(local, peer.ip) : 0;
    return configured != 0 ? configured : (uint32_t)mtu;
}

static uint32_t mtu_of(int fd, struct ifreq *interface)
{
    bool is_known = ioctl(fd, SIOCGIFMTU, interface) == 0 && interface->ifr_mtu > 0;
    return is_known ? (uint32_t)interface->ifr_mtu : 0;
}

static bool interface_matches(struct ip_address interface, struct ip_address bound)
{
    return ip_is_any(bound) || ip_equal(interface, bound) ||
           (ip_is_loopback(interface) && ip_is_loopback(bound));
}

/* The smallest MTU of the interfaces with the bound address, or 0 if there is none. */
static uint32_t ipv4_interface_mtu(int fd, struct ip_address bound)
{
    struct ifreq entries[INTERFACES_MAX];
    struct ifconf list = {.ifc_len = (int)sizeof(entries), .ifc_req = entries};
    if (ioctl(fd, SIOCGIFCONF, &list) != 0) {
        return 0;
    }
    uint32_t count = (uint32_t)list.ifc_len / (uint32_t)sizeof(entries[0]);
    ASSERT(count <= INTERFACES_MAX);
    uint32_t smallest = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct sockaddr_in address; /* ifr_addr and ifr_mtu are members of one union. */
        memcpy(&address, &entries[i].ifr_addr, sizeof(address));
        if (interface_matches(ip_from_v4(ntohl(address.sin_addr.s_addr)), bound)) {
            smallest = smaller(smallest, mtu_of(fd, &entries[i]));
        }
    }
    return smallest;
}

static uint32_t ipv6_interface_mtu(int fd, struct ip_address bound)
{
    struct own_ipv6 own = {};
    uint32_t smallest = 0;
    while (own_ipv6_next(&own)) {
        if (!ip_is_link_local(own.ip) && interface_matches(own.ip, bound)) {
            struct ifreq interface = {};
            memcpy(interface.ifr_name, own.interface, sizeof interface.ifr_name);
            smallest = smaller(smallest, mtu_of(fd, &interface));
        }
    }
    return smallest;
}

uint32_t nic_socket_mtu(int fd, const struct nic_socket_config *config)
{
    const struct ip_address own = config->bind.ip;
    uint32_t smallest = 0;
    for (uint32_t i = 0; i < config->peer_count; i++) {
        smallest = smaller(smallest, route_mtu(own, config->peers[i]));
    }
    if (smallest == 0 && ip_equal(own, IP_V6_ANY)) {
        smallest = smaller(ipv4_interface_mtu(fd, IP_NONE), ipv6_interface_mtu(fd, own));
    } else if (smallest == 0) {
        smallest = ip_is_v6(own) ? ipv6_interface_mtu(fd, own) : ipv4_interface_mtu(fd, own);
    }
    return smallest == 0 ? MTU_UNKNOWN_BYTES : smallest;
}

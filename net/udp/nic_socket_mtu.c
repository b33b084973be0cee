/* nic_socket_mtu.c: finds the MTU that limits the frames of the UDP port. See nic_socket.h. */
#define _GNU_SOURCE /* struct mmsghdr, struct ifreq */
#include "net/kernel/route.h"
#include "net/udp/nic_socket_internal.h"

#include <net/if.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define MTU_UNKNOWN_BYTES 1500u
#define INTERFACES_MAX    64u

/* 0 stands for an unknown MTU. */
static uint32_t smaller(uint32_t a, uint32_t b)
{
    return a == 0 || (b != 0 && b < a) ? b : a;
}

/* The MTU of the route to `peer`, or 0 if there is none. This sends nothing. */
static uint32_t route_mtu(uint32_t local, struct nic_address peer)
{
    if (peer.ipv4 == INADDR_ANY) {
        return 0; /* Its name was not found. The kernel would route this address to loopback. */
    }
    bool is_ipv6 = ipv6_is_alias(peer.ipv4);
    int probe = kernel_socket(kernel_family(peer.ipv4), SOCK_DGRAM | SOCK_CLOEXEC);
    if (probe < 0) {
        return 0;
    }
    int mtu = 0;
    socklen_t bytes = sizeof(mtu);
    if ((!nic_is_any(local) && kernel_bind(probe, (struct nic_address){local}) != 0) ||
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
    bool limits = (uint32_t)mtu < packet_head_bytes(peer.ipv4) + FRAME_BYTES_MAX;
    uint32_t configured = limits ? route_mtu_before_icmp(local, peer.ipv4) : 0;
    return configured != 0 ? configured : (uint32_t)mtu;
}

static uint32_t mtu_of(int fd, struct ifreq *interface)
{
    bool is_known = ioctl(fd, SIOCGIFMTU, interface) == 0 && interface->ifr_mtu > 0;
    return is_known ? (uint32_t)interface->ifr_mtu : 0;
}

static bool interface_matches(uint32_t interface_ipv4, uint32_t bound_ipv4)
{
    bool both_loopback = nic_is_loopback(interface_ipv4) && nic_is_loopback(bound_ipv4);
    return bound_ipv4 == INADDR_ANY || interface_ipv4 == bound_ipv4 || both_loopback;
}

/* The smallest MTU of the interfaces with the bound address, or 0 if there is none. */
static uint32_t ipv4_interface_mtu(int fd, uint32_t bound_ipv4)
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
        if (interface_matches(ntohl(address.sin_addr.s_addr), bound_ipv4)) {
            smallest = smaller(smallest, mtu_of(fd, &entries[i]));
        }
    }
    return smallest;
}

/* The same for IPv6. A row of the table has the address in hexadecimal, four numbers and a name. */
static uint32_t ipv6_interface_mtu(int fd, uint32_t alias)
{
    struct ipv6 bound = {{0}};
    char wanted[2 * sizeof bound + 1];
    char found[sizeof wanted];
    (void)ipv6_find(alias, &bound);
    for (size_t i = 0; i < sizeof bound; i++) {
        (void)snprintf(wanted + 2 * i, 3, "%02x", ((const uint8_t *)&bound)[i]);
    }
    FILE *table = fopen("/proc/thread-self/net/if_inet6", "re");
    if (table == NULL) {
        return 0;
    }
    uint32_t smallest = 0;
    struct ifreq interface = {0};
    while (fscanf(table, "%32s %*s %*s %*s %*s %15s", found, interface.ifr_name) == 2) {
        if (alias == IPV6_ANY ? strncmp(found, "fe80", 4) != 0 : strcmp(found, wanted) == 0) {
            smallest = smaller(smallest, mtu_of(fd, &interface));
        }
    }
    (void)fclose(table);
    return smallest;
}

uint32_t nic_socket_mtu(int fd, const struct nic_socket_config *config)
{
    uint32_t own = config->bind.ipv4;
    uint32_t smallest = 0;
    for (uint32_t i = 0; i < config->peer_count; i++) {
        smallest = smaller(smallest, route_mtu(own, config->peers[i]));
    }
    if (smallest == 0 && own == IPV6_ANY) {
        smallest = smaller(ipv4_interface_mtu(fd, INADDR_ANY), ipv6_interface_mtu(fd, own));
    } else if (smallest == 0) {
        smallest = ipv6_is_alias(own) ? ipv6_interface_mtu(fd, own) : ipv4_interface_mtu(fd, own);
    }
    return smallest == 0 ? MTU_UNKNOWN_BYTES : smallest;
}

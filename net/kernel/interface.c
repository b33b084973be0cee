/* interface.c: see interface.h. This file reads and restores; interface_check.c judges. */
#define _GNU_SOURCE /* struct ifreq, getifaddrs */
#include "net/kernel/interface.h"

#include "engine/os/file.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/ethtool.h>
#include <linux/if_packet.h>
#include <linux/if_xdp.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- State ---- */

int interface_ioctl(const char *name, unsigned long request, struct ifreq *entry)
{
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return -errno;
    }
    (void)snprintf(entry->ifr_name, sizeof(entry->ifr_name), "%.15s", name);
    int result = ioctl(fd, request, entry) == 0 ? 0 : -errno;
    (void)close(fd);
    return result;
}

bool interface_ethtool(const char *name, void *command)
{
    struct ifreq entry = {.ifr_data = command};
    return interface_ioctl(name, SIOCETHTOOL, &entry) == 0;
}

/* /sys may belong to another network namespace, so the interface there must have the same index. */
static void queues_count(struct interface *interface)
{
    if (file_read_number(0, "/sys/class/net/%s/ifindex", interface->name) == interface->index) {
        interface->rx_queues = folder_count("rx-", "/sys/class/net/%s/queues", interface->name);
        interface->tx_queues = folder_count("tx-", "/sys/class/net/%s/queues", interface->name);
    }
}

static void driver_read(struct interface *interface)
{
    struct ethtool_drvinfo driver = {.cmd = ETHTOOL_GDRVINFO};
    if (interface_ethtool(interface->name, &driver)) {
        (void)snprintf(interface->driver, sizeof(interface->driver), "%.31s", driver.driver);
        (void)snprintf(interface->bus, sizeof(interface->bus), "%.31s", driver.bus_info);
    }
    struct ethtool_channels channels = {.cmd = ETHTOOL_GCHANNELS};
    if (interface_ethtool(interface->name, &channels)) {
        interface->rx_queues = channels.rx_count + channels.combined_count;
        interface->tx_queues = channels.tx_count + channels.combined_count;
        interface->has_combined_queues = channels.combined_count > 0;
    } else {
        queues_count(interface);
    }
    interface->rx_queues += interface->rx_queues == 0;
    interface->tx_queues += interface->tx_queues == 0;
}

int interface_read(const char *name, struct interface *interface)
{
    struct ifreq entry = {0};
    *interface = (struct interface){0};
    (void)snprintf(interface->name, sizeof(interface->name), "%.15s", name);
    int result = interface_ioctl(name, SIOCGIFFLAGS, &entry);
    if (result != 0) {
        return result;
    }
    interface->flags = (uint16_t)entry.ifr_flags;
    result = interface_ioctl(name, SIOCGIFMTU, &entry);
    if (result != 0) {
        return result;
    }
    interface->mtu = (uint32_t)entry.ifr_mtu;
    result = interface_ioctl(name, SIOCGIFHWADDR, &entry);
    if (result != 0) {
        return result;
    }
    memcpy(interface->mac.bytes, entry.ifr_hwaddr.sa_data, MAC_BYTES);
    interface->index = if_nametoindex(name);
    if (interface->index == 0) {
        return -ENODEV;
    }
    driver_read(interface);
    return entry.ifr_hwaddr.sa_family == ARPHRD_ETHER ? 0 : -ENOTSUP;
}

bool interface_is_running(const char *name)
{
    struct ifreq entry = {0};
    int wanted = IFF_UP | IFF_RUNNING;
    return interface_ioctl(name, SIOCGIFFLAGS, &entry) == 0 && (entry.ifr_flags & wanted) == wanted;
}

void interface_restore(const struct interface *before)
{
    struct interface now;
    if (interface_read(before->name, &now) != 0 || now.index != before->index) {
        return; /* The interface no longer exists. */
    }
    struct ifreq entry = {0};
    uint32_t ours = IFF_PROMISC | IFF_ALLMULTI;
    if (((now.flags ^ before->flags) & ours) != 0) {
        entry.ifr_flags = (short)((now.flags & ~ours) | (before->flags & ours));
        (void)interface_ioctl(before->name, SIOCSIFFLAGS, &entry);
    }
    if (now.mtu != before->mtu) {
        entry.ifr_mtu = (int)before->mtu;
        (void)interface_ioctl(before->name, SIOCSIFMTU, &entry);
    }
}

bool interface_has_default_route(const char *name)
{
    struct file_lines lines;
    bool found = false;
    file_lines_open(&lines, "/proc/net/route");
    while (!found && file_lines_next(&lines)) {
        char device[INTERFACE_NAME_BYTES];
        char destination[9];
        char mask[9];
        found = sscanf(lines.line, "%15s %8s %*s %*s %*s %*s %*s %8s", device, destination, mask) ==
                    3 &&
                strcmp(device, name) == 0 && strcmp(destination, "00000000") == 0 &&
                strcmp(mask, "00000000") == 0;
    }
    file_lines_close(&lines);
    return found;
}

bool interface_has_ipv6(const char *name)
{
    struct file_lines lines;
    bool found = false;
    file_lines_open(&lines, "/proc/net/if_inet6");
    while (!found && file_lines_next(&lines)) {
        char scope[3];
        char device[INTERFACE_NAME_BYTES];
        found = sscanf(lines.line, "%*s %*s %*s %2s %*s %15s", scope, device) == 2 &&
                strcmp(device, name) == 0 && strcmp(scope, "20") != 0;
    }
    file_lines_close(&lines);
    return found;
}

int interface_kernel_address(uint32_t ipv4,
                             const char *name,
                             char holder[INTERFACE_NAME_BYTES],
                             char text[INTERFACE_ADDRESS_BYTES])
{
    struct ifaddrs *list = NULL;
    bool found = false;
    if (getifaddrs(&list) != 0) {
        return -errno;
    }
    for (const struct ifaddrs *entry = list; entry != NULL && !found; entry = entry->ifa_next) {
        struct sockaddr_in address;
        if (entry->ifa_addr == NULL || entry->ifa_addr->sa_family != AF_INET) {
            continue;
        }
        memcpy(&address, entry->ifa_addr, sizeof(address));
        found = (ipv4 == 0 || ntohl(address.sin_addr.s_addr) == ipv4) &&
                (name == NULL || strcmp(name, entry->ifa_name) == 0);
        if (found) {
            (void)snprintf(holder, INTERFACE_NAME_BYTES, "%.15s", entry->ifa_name);
            (void)inet_ntop(AF_INET, &address.sin_addr, text, INTERFACE_ADDRESS_BYTES);
        }
    }
    freeifaddrs(list);
    return found ? 1 : 0;
}

/* ---- Sockets of drivers ---- */

static bool is_socket_in(int fd, int domain)
{
    int found = 0;
    socklen_t bytes = sizeof(found);
    return getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &found, &bytes) == 0 && found == domain;
}

void interface_sockets_list(struct interface_sockets *sockets, int domain)
{
    memset(sockets, 0, sizeof(*sockets));
    for (uint32_t fd = 0; fd < INTERFACE_FDS_MAX; fd++) {
        if (is_socket_in((int)fd, domain)) {
            sockets->bits[fd / 64] |= 1ull << fd % 64;
        }
    }
}

int interface_sockets_find_new(struct interface_sockets *known, int domain)
{
    for (uint32_t fd = 0; fd < INTERFACE_FDS_MAX; fd++) {
        if ((known->bits[fd / 64] >> fd % 64 & 1u) == 0 && is_socket_in((int)fd, domain)) {
            known->bits[fd / 64] |= 1ull << fd % 64;
            return (int)fd;
        }
    }
    return -1;
}

uint64_t interface_socket_inode(int fd)
{
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? status.st_ino : 0;
}

void interface_socket_discard(int fd, uint64_t inode)
{
    if (inode == 0 || interface_socket_inode(fd) != inode) {
        return;
    }
    char name[INTERFACE_TEXT_BYTES];
    (void)snprintf(name, sizeof name, " socket:[%llu]", (unsigned long long)inode);
    struct file_lines lines;
    file_lines_open(&lines, "/proc/self/maps");
    while (file_lines_next(&lines)) {
        if (strstr(lines.line, name) != NULL) { /* The line begins with BEGIN-END. */
            char *dash = NULL;
            uintptr_t begin = strtoull(lines.line, &dash, 16);
            (void)munmap((void *)begin, strtoull(dash + 1, NULL, 16) - begin);
        }
    }
    file_lines_close(&lines);
    (void)close(fd);
}

uint32_t interface_packets_dropped(int fd)
{
    struct tpacket_stats stats = {0};
    socklen_t bytes = sizeof(stats);
    return getsockopt(fd, SOL_PACKET, PACKET_STATISTICS, &stats, &bytes) == 0 ? stats.tp_drops : 0;
}

bool interface_socket_is_zero_copy(int fd)
{
    struct xdp_options options = {0};
    socklen_t bytes = sizeof(options);
    return getsockopt(fd, SOL_XDP, XDP_OPTIONS, &options, &bytes) == 0 &&
           (options.flags & XDP_OPTIONS_ZEROCOPY) != 0;
}

void interface_socket_clear_error(int fd)
{
    int error = 0;
    socklen_t bytes = sizeof(error);
    (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &bytes);
}

/* interface.c: see interface.h. This file reads and restores; interface_check.c judges. */
#define _GNU_SOURCE /* struct ifreq, getifaddrs */
#include "net/kernel/interface.h"

#include "engine/os/file.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/utsname.h>
#include <unistd.h>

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

bool interface_is_stacked(const struct interface *interface)
{
    static const char *const kinds[] = {"bond", "team", "bridge", "vlan", "macvlan", "ipvlan"};
    for (uint32_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (strcmp(interface->link.kind, kinds[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* /sys may belong to another network namespace, so the interface there must have the same index. */
static void queues_count_without_ethtool(struct interface *interface)
{
    if (interface_is_stacked(interface)) { /* It uses all queues that it can have. */
        interface->rx_queues = interface->link.rx_queues;
        interface->tx_queues = interface->link.tx_queues;
    } else if (file_read_number(0, "/sys/class/net/%s/ifindex", interface->name) ==
               interface->index) {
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
    struct ethtool_value flags = {.cmd = ETHTOOL_GFLAGS};
    /* A veth has that flag, but only its other end can remove a tag. */
    interface->strips_tags = interface_ethtool(interface->name, &flags) &&
                             (flags.data & ETH_FLAG_RXVLAN) != 0 &&
                             strcmp(interface->driver, "veth") != 0;
}

void interface_count_queues(struct interface *interface)
{
    struct ethtool_channels channels = {.cmd = ETHTOOL_GCHANNELS};
    interface->has_channels = interface_ethtool(interface->name, &channels);
    if (interface->has_channels) {
        interface->rx_queues = channels.rx_count + channels.combined_count;
        interface->tx_queues = channels.tx_count + channels.combined_count;
        interface->tx_queues_max = channels.max_tx + channels.max_combined;
        interface->has_combined_queues = channels.combined_count > 0;
    } else {
        queues_count_without_ethtool(interface);
    }
    interface->rx_queues += interface->rx_queues == 0;
    interface->tx_queues += interface->tx_queues == 0;
}

static int state_read(struct interface *interface)
{
    const char *name = interface->name;
    struct ifreq entry = {0};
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
    return entry.ifr_hwaddr.sa_family == ARPHRD_ETHER ? 0 : -ENOTSUP;
}

static uint32_t linux_version_read(void)
{
    struct utsname names = {0};
    char *rest = nullptr;
    (void)uname(&names);
    unsigned long major = strtoul(names.release, &rest, 10);
    return (uint32_t)(1000 * major + (*rest == '.' ? strtoul(rest + 1, nullptr, 10) : 0));
}

int interface_read(const char *name, struct interface *interface)
{
    *interface = (struct interface){0};
    (void)snprintf(interface->name, sizeof(interface->name), "%.15s", name);
    int result = state_read(interface);
    if (result != 0 && result != -ENOTSUP) {
        return result;
    }
    interface->index = if_nametoindex(name);
    if (interface->index == 0) {
        return -ENODEV;
    }
    netlink_link_read(interface->index, &interface->link);
    driver_read(interface);
    interface->linux_version = linux_version_read();
    interface_count_queues(interface);
    return result;
}

int interface_refresh(struct interface *interface)
{
    if (if_indextoname(interface->index, interface->name) == nullptr) {
        return errno == ENXIO ? -ENODEV : -errno;
    }
    return state_read(interface);
}

bool interface_is_running(const struct interface *interface)
{
    uint32_t wanted = IFF_UP | IFF_RUNNING;
    return (interface->flags & wanted) == wanted;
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

/* This option looks for the address's interface. bind() would depend on ip_nonlocal_bind. */
bool interface_is_local_address(uint32_t ipv4)
{
    const struct in_addr address = {htonl(ipv4)};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return false;
    }
    bool is_local = setsockopt(fd, IPPROTO_IP, IP_MULTICAST_IF, &address, sizeof address) == 0;
    (void)close(fd);
    return is_local;
}

int interface_kernel_address(uint32_t ipv4,
                             const char *name,
                             char holder[INTERFACE_NAME_BYTES],
                             char text[INTERFACE_ADDRESS_BYTES])
{
    struct ifaddrs *list = nullptr;
    bool found = false;
    if (getifaddrs(&list) != 0) {
        return -errno;
    }
    for (const struct ifaddrs *entry = list; entry != nullptr && !found; entry = entry->ifa_next) {
        struct sockaddr_in address;
        if (entry->ifa_addr == nullptr || entry->ifa_addr->sa_family != AF_INET) {
            continue;
        }
        memcpy(&address, entry->ifa_addr, sizeof(address));
        /* An address may have a label, such as eth0:1. */
        (void)snprintf(holder, INTERFACE_NAME_BYTES, "%.*s", (int)strcspn(entry->ifa_name, ":"),
                       entry->ifa_name);
        found = (ipv4 == 0 || ntohl(address.sin_addr.s_addr) == ipv4) &&
                (name == nullptr || strcmp(name, holder) == 0);
        if (found) {
            (void)inet_ntop(AF_INET, &address.sin_addr, text, INTERFACE_ADDRESS_BYTES);
        }
    }
    freeifaddrs(list);
    return found ? 1 : 0;
}

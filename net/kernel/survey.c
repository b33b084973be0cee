/* survey.c: see survey.h. */
#define _GNU_SOURCE /* struct ifreq, getifaddrs */
#include "net/kernel/survey.h"

#include "net/dpdk/nic_dpdk_port.h"
#include "net/kernel/netlink.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/ethtool.h>
#include <net/if.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static const struct {
    const char *name;
    uint32_t command;
} offload_commands[SURVEY_OFFLOADS] = {
    {"rx-checksum", ETHTOOL_GRXCSUM},
    {"tx-checksum", ETHTOOL_GTXCSUM},
    {"scatter-gather", ETHTOOL_GSG},
    {"tso", ETHTOOL_GTSO},
    {"gso", ETHTOOL_GGSO},
    {"gro", ETHTOOL_GGRO},
};

/* ---- ethtool ---- */

static void offloads_read(struct survey_interface *found)
{
    const char *name = found->interface.name;
    for (uint32_t i = 0; i < SURVEY_OFFLOADS; i++) {
        struct ethtool_value value = {.cmd = offload_commands[i].command};
        found->offloads[i].name = offload_commands[i].name;
        found->offloads[i].on = interface_ethtool(name, &value) && value.data != 0;
    }
}

/* ---- XDP ---- */

const char *survey_xdp_support(const struct survey_interface *found)
{
    if (!found->xdp_features_known) {
        return "unknown";
    }
    if ((found->xdp_features & XDP_FEATURES_NATIVE) != XDP_FEATURES_NATIVE) {
        return "generic only";
    }
    return (found->xdp_features & XDP_FEATURE_ZERO_COPY) != 0 ? "native, zero copy" : "native";
}

/* ---- Addresses ---- */

static uint32_t prefix_length(const uint8_t *mask, uint32_t bytes)
{
    uint32_t bits = 0;
    for (uint32_t i = 0; i < bytes; i++) {
        bits += (uint32_t)__builtin_popcount(mask[i]);
    }
    return bits;
}

static bool address_format(const struct ifaddrs *entry, char text[SURVEY_ADDRESS_BYTES])
{
    char plain[INET6_ADDRSTRLEN];
    if (entry->ifa_addr == nullptr || entry->ifa_netmask == nullptr) {
        return false;
    }
    bool is_4 = entry->ifa_addr->sa_family == AF_INET;
    if (!is_4 && entry->ifa_addr->sa_family != AF_INET6) {
        return false;
    }
    size_t at =
        is_4 ? offsetof(struct sockaddr_in, sin_addr) : offsetof(struct sockaddr_in6, sin6_addr);
    const uint8_t *address = (const uint8_t *)entry->ifa_addr + at;
    const uint8_t *mask = (const uint8_t *)entry->ifa_netmask + at;
    if (inet_ntop(is_4 ? AF_INET : AF_INET6, address, plain, sizeof(plain)) == nullptr) {
        return false;
    }
    (void)snprintf(text, SURVEY_ADDRESS_BYTES, "%s/%u", plain, prefix_length(mask, is_4 ? 4 : 16));
    return true;
}

static void addresses_read(struct survey_interface *found)
{
    struct ifaddrs *list = nullptr;
    if (getifaddrs(&list) != 0) {
        return;
    }
    for (const struct ifaddrs *entry = list; entry != nullptr; entry = entry->ifa_next) {
        if (strcmp(entry->ifa_name, found->interface.name) == 0 &&
            found->address_count < SURVEY_ADDRESSES_MAX &&
            address_format(entry, found->addresses[found->address_count])) {
            found->address_count++;
        }
    }
    freeifaddrs(list);
}

/* ---- Interfaces and ports ---- */

int survey_interface(const char *name, struct survey_interface *found)
{
    *found = (struct survey_interface){0};
    int result = interface_read(name, &found->interface);
    if (result != 0 && result != -ENOTSUP) {
        return result;
    }
    found->is_ethernet = result == 0;
    found->is_up = (found->interface.flags & IFF_UP) != 0;
    found->is_running = interface_is_running(&found->interface);
    found->has_default_route = interface_has_default_route(name);
    offloads_read(found);
    found->xdp_features_known =
        netlink_xdp_features_read(found->interface.index, &found->xdp_features);
    addresses_read(found);
    xdp_read(&found->xdp, found->interface.index);
    return 0;
}

uint32_t survey_names(char names[SURVEY_INTERFACES_MAX][INTERFACE_NAME_BYTES])
{
    uint32_t count = 0;
    struct if_nameindex *list = if_nameindex();
    for (const struct if_nameindex *entry = list;
         entry != nullptr && entry->if_index != 0 && count < SURVEY_INTERFACES_MAX; entry++) {
        (void)snprintf(names[count++], INTERFACE_NAME_BYTES, "%.15s", entry->if_name);
    }
    if (list != nullptr) {
        if_freenameindex(list);
    }
    return count;
}

void survey_port(struct interface_needs needs,
                 const struct survey_interface *found,
                 struct survey_port *port)
{
    const struct nic_spec *spec = needs.spec;
    struct interface interface;
    needs.pinned_bytes = needs.queue_count * nic_dpdk_port_pinned_bytes(spec->kind);
    *port = (struct survey_port){0};
    for (uint32_t requirement = 0; requirement < INTERFACE_REQUIREMENTS; requirement++) {
        int result = interface_check_requirement((enum interface_requirement)requirement, &needs,
                                                 &interface, &port->faults[requirement]);
        port->fault_count += result != 0;
        if (requirement == INTERFACE_STATE && result != 0 && result != -ENETDOWN) {
            return; /* Without an Ethernet interface the other checks make no sense. */
        }
    }
    port->exists = true;
    if (spec->kind == NIC_AF_XDP && found != nullptr) {
        int result = xdp_check(&found->xdp, spec->device, &port->faults[SURVEY_XDP]);
        port->fault_count += result != 0;
    }
    ASSERT(port->fault_count <= SURVEY_REQUIREMENTS);
}

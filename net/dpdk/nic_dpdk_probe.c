/* nic_dpdk_probe.c: see nic_dpdk_probe.h. */
#define _GNU_SOURCE /* DPDK's headers need it. */
#include "net/dpdk/nic_dpdk_probe.h"

#include "engine/base/min_max.h"
#include "net/dpdk/nic_dpdk_drivers.h"
#include "net/dpdk/nic_dpdk_eal.h"

#include <errno.h>
#include <rte_bus_vdev.h>
#include <unistd.h>

constexpr uint32_t VHOST_RING_SLOTS = 1024; /* As memif has by default. */
constexpr uint32_t ARGUMENT_BYTES = 256;

struct probe {
    const struct nic_port *port;
    const struct port_plan *plan;
    struct nic_device *device;
    uint32_t number; /* Of the device, and of its first queue. */
    char arguments[ARGUMENT_BYTES];
};

/* DPDK finds the driver by the start of the name. The rest differs from an application's names. */
static void device_name(const struct probe *probe, const char *driver)
{
    (void)snprintf(probe->device->name, RTE_ETH_NAME_MAX_LEN, "%s_thole%u", driver,
                   probe->plan->first_number + probe->number);
}

static void link_describe(struct probe *probe)
{
    const struct link_end *link = &probe->plan->link;
    if (link->kind == NIC_MEMIF) {
        device_name(probe, "net_memif");
        (void)snprintf(probe->arguments, ARGUMENT_BYTES, "role=%s,socket-abstract=no,socket=%s",
                       link->listens ? "server" : "client", link->path);
    } else if (link->is_virtio) {
        device_name(probe, "net_virtio_user");
        (void)snprintf(probe->arguments, ARGUMENT_BYTES, "path=%s,queue_size=%u,server=%d",
                       link->path, VHOST_RING_SLOTS, link->listens);
    } else {
        device_name(probe, "net_vhost");
        (void)snprintf(probe->arguments, ARGUMENT_BYTES, "iface=%s", link->path);
    }
}

/* Set the device's name and its arguments. */
static void device_describe(struct probe *probe)
{
    const struct port_plan *plan = probe->plan;
    char *name = probe->device->name;
    const struct nic_spec *spec = plan->spec;
    uint32_t frame_bytes = pool_packet_frame_bytes(plan->mtu);
    uint32_t page_bytes = (uint32_t)getpagesize(); /* The blocks of a packet socket are pages. */
    switch (spec->kind) {
    case NIC_AF_PACKET:
        device_name(probe, "net_af_packet");
        (void)snprintf(probe->arguments, ARGUMENT_BYTES,
                       "iface=%s,blocksz=%u,framesz=%u,framecnt=%u,qpairs=%u", spec->device,
                       max_u32(frame_bytes, page_bytes), frame_bytes,
                       PACKET_RING_BYTES / frame_bytes, probe->port->queue_count);
        return;
    case NIC_AF_XDP:
        device_name(probe, "net_af_xdp");
        /* Without a budget the driver makes no system call to receive. But it then waits for up to
         * a second when a zero-copy NIC lacks buffers. */
        (void)snprintf(probe->arguments, ARGUMENT_BYTES, "iface=%s,start_queue=%u%s", spec->device,
                       spec->queue + probe->number,
                       device_may_be_zero_copy(probe->port) ? "" : ",busy_budget=0,force_copy=1");
        return;
    case NIC_TAP:
        device_name(probe, "net_tap");
        (void)snprintf(probe->arguments, ARGUMENT_BYTES, "iface=%s", spec->device);
        return;
    case NIC_VDEV: {
        size_t bytes = strcspn(spec->device, ",");
        (void)snprintf(name, RTE_ETH_NAME_MAX_LEN, "%.*s", (int)bytes, spec->device);
        (void)snprintf(probe->arguments, ARGUMENT_BYTES, "%s",
                       spec->device[bytes] == ',' ? spec->device + bytes + 1 : "");
        return;
    }
    case NIC_MEMIF:
    case NIC_VHOST:
    case NIC_VIRTIO:
        link_describe(probe);
        return;
    case NIC_PCI:
        (void)snprintf(name, RTE_ETH_NAME_MAX_LEN, "%s", spec->device);
        return;
    case NIC_RING:
    case NIC_UDP:
        break;
    }
    ASSERT(spec->kind == NIC_PCI);
}

/* What helps if a driver rejects its device, according to its message. */
static const char *probe_remedy(enum nic_kind kind, const char *message)
{
    if (strstr(message, "PACKET_FANOUT") != nullptr) {
        return "DPDK numbers its packet sockets by the ids of the process and the interface, and "
               "another process in this network namespace has the same number. Start again to "
               "get another one";
    }
    if (nic_kind_is_link(kind)) {
        return "Both ends must run, with the same kind of port, its driver (librte-meta-net), and "
               "the right to write to the folder of the socket";
    }
    if (kind == NIC_PCI && eal_has_errors()) {
        return "`-- --log-level=debug` shows more";
    }
    if (kind == NIC_PCI) {
        return "Its driver may not be installed (librte-meta-net). `-- "
               "--log-level=debug` shows more";
    }
    return kind == NIC_AF_XDP ? "The driver of the interface may lack AF_XDP, or its queue is in "
                                "use: try af_packet"
                              : "See the interface with `ip -d link`";
}

/* Drivers name the ports of a NIC in their own ways. Of several ports the first is used. */
static int pci_port_find(const char *bdf, uint16_t *port_id)
{
    for (uint16_t id = 0; id < RTE_MAX_ETHPORTS; id++) {
        struct rte_eth_dev_info info;
        if (rte_eth_dev_is_valid_port(id) && rte_eth_dev_info_get(id, &info) == 0 &&
            strcmp(rte_dev_name(info.device), bdf) == 0) {
            *port_id = id;
            return 0;
        }
    }
    return -ENODEV;
}

/* RTE_ETH_FOREACH_DEV() skips a device that has an owner, so an application leaves it alone. */
static int device_own(uint16_t id)
{
    struct rte_eth_dev_owner owner = {.name = "thole"};
    int result = rte_eth_dev_owner_new(&owner.id);
    return result == 0 ? rte_eth_dev_owner_set(id, &owner) : result;
}

/* The virtio driver already talks to the switch when it is probed. A raw device may also have a
 * wrong argument, which leaves the socket as it was. */
static bool may_have_lost_switch(const struct link_end *link)
{
    struct fault ignored;
    if (link->kind == NIC_VIRTIO) {
        return nic_dpdk_driver_check("net_virtio_user", &ignored) == 0;
    }
    return link->is_virtio && link_socket_check(link, &ignored) != 0;
}

int device_probe(struct nic_port *port, uint32_t number, struct fault *fault)
{
    struct probe *probe = &(struct probe){port, &port->plan, &port->devices[number], number};
    struct nic_device *device = probe->device;
    const struct nic_spec *spec = probe->plan->spec;
    device_describe(probe);
    bool is_pci = spec->kind == NIC_PCI;
    int result = is_pci ? pci_port_find(device->name, &device->id)
                        : rte_vdev_init(device->name, probe->arguments);
    device->exists = result == 0;
    if (result == 0 && !is_pci) {
        result = rte_eth_dev_get_port_by_name(device->name, &device->id);
    }
    if (result == 0 && probe->plan->config->is_for_clients) {
        result = device_own(device->id);
    }
    if (result != 0) {
        bool may_pass = may_have_lost_switch(&probe->plan->link);
        fault_set(fault, may_pass ? FAULT_UNAVAILABLE : FAULT_ENVIRONMENT,
                  "DPDK's driver rejects `%s:%s` (%s). %s. DPDK said: %s",
                  nic_kind_name(spec->kind), spec->device,
                  result == -1 ? "no reason given" : strerror(-result),
                  probe_remedy(spec->kind, eal_errors()), eal_errors());
    }
    eal_forget_errors();
    return result;
}

/* nic_dpdk_device.h: configures, starts and closes the devices of an Ethernet port, and handles
 * what differs between their drivers. Only nic_dpdk_open.c uses it.
 */
#ifndef NET_DPDK_NIC_DPDK_DEVICE_H
#define NET_DPDK_NIC_DPDK_DEVICE_H

#include "net/dpdk/nic_dpdk_port_data.h"

/* Whether the port uses an interface that the kernel has already. */
static inline bool device_has_interface(enum nic_kind kind)
{
    return kind == NIC_AF_PACKET || kind == NIC_AF_XDP;
}

/* Whether the port needs devices_reconnect(). Clients open their whole port again instead. */
static inline bool device_reconnects(const struct port_plan *plan)
{
    return plan->link.is_virtio && !plan->config->is_for_clients;
}

/* DPDK's socket for the NUMA node of the CPU that polls a queue, or SOCKET_ID_ANY. */
int device_polling_socket(const struct port_plan *plan, uint32_t number);

/* Start the devices, and give each queue of the port its pool, its ids, its socket and its
 * steering. This may lower the plan's MTU. Returns 0, or -errno with `fault` set. Call
 * devices_close() in either case. */
MUST_USE int devices_start(struct nic_port *port, struct fault *fault);
void devices_close(struct nic_port *port);

/* Replace a virtio device whose other end has left, while the queues stay open and drop what they
 * are given. If that fails, the port has no device until a later call succeeds. */
MUST_USE int
devices_reconnect(struct nic_port *port, struct nic_patience patience, struct fault *fault);

#endif

/* nic_dpdk_probe.h: creates a device of a port from its spec, or finds that of a NIC. The names
 * and arguments of DPDK's drivers are here. Only nic_dpdk_device.c uses it.
 */
#ifndef NET_DPDK_NIC_DPDK_PROBE_H
#define NET_DPDK_NIC_DPDK_PROBE_H

#include "net/dpdk/nic_dpdk_port_data.h"

/* A veth has no such mode, and generic XDP must not use it. */
static inline bool device_may_be_zero_copy(const struct nic_port *port)
{
    return port->kind == NIC_AF_XDP && !port->xdp.mode.is_generic &&
           strcmp(port->interface.driver, "veth") != 0;
}

/* Set the name, the id and `exists` of the port's device with this number. Returns 0, or -errno
 * with `fault` set. */
MUST_USE int device_probe(struct nic_port *port, uint32_t number, struct fault *fault);

#endif

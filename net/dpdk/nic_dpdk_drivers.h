/* nic_dpdk_drivers.h: finds out whether DPDK has a driver, without starting DPDK.
 *
 * DPDK's build adds a line about each driver to its shared library (`pmdinfogen`). This module
 * looks for that line in the folder from which EAL loads drivers, and in this program.
 */
#ifndef NET_DPDK_NIC_DPDK_DRIVERS_H
#define NET_DPDK_NIC_DPDK_DRIVERS_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

/* Check the driver of a virtual device such as "net_virtio_user0,path=/tmp/v". Returns 0, or
 * -ENODEV with `fault` set. */
MUST_USE int nic_dpdk_driver_check(const char *device, struct fault *fault);

#endif

/* pci_nic.h: what the kernel says about the PCI NIC of a port, in /sys/bus/pci. Nothing here
 * changes a binding. `root` is put before every path: "" for this machine, a folder in tests.
 */
#ifndef NET_KERNEL_PCI_NIC_H
#define NET_KERNEL_PCI_NIC_H

#include "engine/base/fault.h"
#include "net/spec.h"

constexpr int NO_NUMA_NODE = -1;

/* Check that the NIC of a `pci` port exists, has a driver that DPDK can use, and carries no
 * traffic of the machine. Returns 0, or -errno with `fault` set. */
MUST_USE int pci_nic_check(const char *root, const struct nic_spec *spec, struct fault *fault);

/* The arguments that the NIC's driver needs in this version of DPDK, each behind a comma. The
 * version of 26.07 is 2607. */
const char *pci_nic_defaults(const char *root, const struct nic_spec *spec, uint32_t dpdk_version);

/* The NUMA node of the NIC behind a `pci`, `af_xdp` or `af_packet` port, or NO_NUMA_NODE. */
int pci_nic_numa_node(const char *root, const struct nic_spec *spec);

#endif

/* pci_nic.c: see pci_nic.h. */
#include "net/kernel/pci_nic.h"

#include "engine/base/text/units.h"
#include "engine/os/file.h"
#include "engine/os/host.h"
#include "net/kernel/interface.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PCI_PATH "%s/sys/bus/pci/devices/%s" /* Of the root folder and the PCI address. */

static bool is_one_of(const char *name, const char *const *names)
{
    while (*names != NULL && strcmp(name, *names) != 0) {
        names++;
    }
    return *names != NULL;
}

/* An interface may also carry traffic for a bond, a bridge or a VLAN above it. */
static bool has_upper_interface(const char *root, const char *bdf, const char *name)
{
    return folder_count("upper_", PCI_PATH "/net/%.15s", root, bdf, name) > 0;
}

static int
interface_use_check(const char *root, const char *bdf, const char *name, struct fault *fault)
{
    char holder[INTERFACE_NAME_BYTES];
    char address[INTERFACE_ADDRESS_BYTES];
    if (!interface_has_default_route(name) && !interface_has_ipv6(name) &&
        !has_upper_interface(root, bdf, name) &&
        interface_kernel_address(0, name, holder, address) == 0) {
        return 0;
    }
    fault_set(fault, FAULT_ENVIRONMENT,
              "the machine itself uses the NIC %s as %.15s, and DPDK would receive all packets to "
              "its MAC address. Use `pci:%s,force` if that is fine, or choose another NIC or a "
              "virtual function:",
              bdf, name, bdf);
    fault_remedy(fault, "dpdk-devbind.py --status");
    return -EBUSY;
}

/* The kernel keeps its interfaces of a NIC whose driver it shares with DPDK. */
static int shared_check(const char *root, const struct nic_spec *spec, struct fault *fault)
{
    struct folder interfaces;
    int result = 0;
    folder_open(&interfaces, PCI_PATH "/net", root, spec->device);
    while (!spec->force && result == 0 && folder_next(&interfaces)) {
        result = interface_use_check(root, spec->device, interfaces.name, fault);
    }
    folder_close(&interfaces);
    return result;
}

int pci_nic_check(const char *root, const struct nic_spec *spec, struct fault *fault)
{
    static const char *const user_drivers[] = {"vfio-pci", "uio_pci_generic", "igb_uio", NULL};
    static const char *const shared_drivers[] = {"mlx5_core", "mlx4_core", "mana", NULL};
    const char *bdf = spec->device;
    char path[PATH_MAX];
    char driver[PATH_MAX];
    (void)snprintf(path, sizeof path, PCI_PATH, root, bdf);
    if (access(path, F_OK) != 0) {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "there is no PCI device %s (an address looks like 0000:03:00.0). List the devices with",
            bdf);
        fault_remedy(fault, "dpdk-devbind.py --status");
        return -ENODEV;
    }
    file_read_link(driver, sizeof driver, "%s/driver", path);
    const char *name = strrchr(driver, '/');
    name = name == NULL ? "no driver" : name + 1;
    if (is_one_of(name, user_drivers)) {
        return 0;
    }
    if (is_one_of(name, shared_drivers)) {
        return shared_check(root, spec, fault);
    }
    (void)snprintf(path, sizeof path, PCI_PATH "/iommu_group", root, bdf);
    if (access(path, F_OK) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the PCI device %s is bound to %.40s, which DPDK cannot use, and has no IOMMU, "
                  "as in most guests. "
                  "Turn one on, or use uio_pci_generic, or vfio's no-IOMMU mode. Both let the NIC "
                  "write all memory. If the machine does not need the device:",
                  bdf, name);
        fault_remedy(
            fault,
            "modprobe vfio-pci && echo 1 >/sys/module/vfio/parameters/enable_unsafe_noiommu_mode "
            "&& dpdk-devbind.py --bind=vfio-pci %s",
            bdf);
        return -ENODEV;
    }
    fault_set(fault, FAULT_ENVIRONMENT,
              "the PCI device %s is bound to %.40s, which DPDK cannot use. If the machine does not "
              "need the device, bind it to another driver with",
              bdf, name);
    fault_remedy(fault, "modprobe vfio-pci && dpdk-devbind.py --bind=vfio-pci %s", bdf);
    return -ENODEV;
}

int pci_nic_numa_node(const char *root, const struct nic_spec *spec)
{
    struct interface interface = {0};
    const char *bdf = spec->device;
    if (spec->kind == NIC_AF_XDP || spec->kind == NIC_AF_PACKET) {
        bdf = interface_read(spec->device, &interface) == 0 ? interface.bus : "";
    } else if (spec->kind != NIC_PCI) {
        return NO_NUMA_NODE;
    }
    char text[16];
    uint64_t node = 0;
    bool is_known = file_read_line(text, sizeof text, PCI_PATH "/numa_node", root, bdf) &&
                    units_parse_number(text, 0, HOST_NUMA_NODES_MAX - 1, &node);
    return is_known ? (int)node : NO_NUMA_NODE;
}

/* pci_nic.c: see pci_nic.h. */
#define _GNU_SOURCE /* strcasestr() */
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
    while (*names != nullptr && strcmp(name, *names) != 0) {
        names++;
    }
    return *names != nullptr;
}

/* An interface may also carry traffic for a bond, a bridge or a VLAN above it. */
static bool has_upper_interface(const char *root, const char *bdf, const char *name)
{
    return folder_count("upper_", PCI_PATH "/net/%.15s", root, bdf, name) > 0;
}

static bool is_used(const char *root, const char *bdf, const char *name)
{
    char holder[INTERFACE_NAME_BYTES];
    char address[INTERFACE_ADDRESS_BYTES];
    return interface_has_default_route(name) || interface_has_ipv6(name) ||
           has_upper_interface(root, bdf, name) ||
           interface_kernel_address(0, name, holder, address) != 0;
}

/* Whether an argument `mac` of the driver names this interface. */
static bool is_selected(const char *root, const struct nic_spec *spec, const char *name)
{
    char argument[32] = ",mac=";
    size_t at = strlen(argument);
    return file_read_line(argument + at, sizeof argument - at, PCI_PATH "/net/%.15s/address", root,
                          spec->device, name) &&
           strcasestr(spec->arguments, argument) != nullptr;
}

static bool selects_an_interface(const char *root, const struct nic_spec *spec)
{
    struct folder interfaces;
    bool found = false;
    folder_open(&interfaces, PCI_PATH "/net", root, spec->device);
    while (!found && folder_next(&interfaces)) {
        found = is_selected(root, spec, interfaces.name);
    }
    folder_close(&interfaces);
    return found;
}

/* The kernel keeps its interfaces of a NIC whose driver it shares with DPDK. All mana NICs of a
 * machine have one PCI address, and DPDK selects among them by MAC address (its mana.rst). */
static int
shared_check(const char *root, const struct nic_spec *spec, bool is_mana, struct fault *fault)
{
    const char *bdf = spec->device;
    bool has_selection = is_mana && selects_an_interface(root, spec);
    char used[INTERFACE_NAME_BYTES] = "";
    struct folder interfaces;
    folder_open(&interfaces, PCI_PATH "/net", root, bdf);
    while (!spec->force && used[0] == '\0' && folder_next(&interfaces)) {
        if ((!has_selection || is_selected(root, spec, interfaces.name)) &&
            is_used(root, bdf, interfaces.name)) {
            (void)snprintf(used, sizeof used, "%.15s", interfaces.name);
        }
    }
    folder_close(&interfaces);
    if (used[0] == '\0') {
        return 0;
    }
    if (is_mana && !has_selection) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the machine itself uses the NIC %s as %s. All its mana NICs have this PCI "
                  "address, and DPDK would take the first. Select one that the machine does not "
                  "need with `pci:%s,arg=mac=MAC`. List their MAC addresses with",
                  bdf, used, bdf);
        fault_remedy(fault, "ip -brief link");
        return -EBUSY;
    }
    fault_set(fault, FAULT_ENVIRONMENT,
              "the machine itself uses the NIC %s as %s, and DPDK would receive all packets to its "
              "MAC address. Add `,force` to the port if that is fine, or choose another NIC or a "
              "virtual function:",
              bdf, used);
    fault_remedy(fault, "dpdk-devbind.py --status");
    return -EBUSY;
}

int pci_nic_check(const char *root, const struct nic_spec *spec, struct fault *fault)
{
    static const char *const user_drivers[] = {"vfio-pci", "uio_pci_generic", "igb_uio", nullptr};
    static const char *const shared_drivers[] = {"mlx5_core", "mlx4_core", "mana", nullptr};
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
    name = name == nullptr ? "no driver" : name + 1;
    if (is_one_of(name, user_drivers)) {
        return 0;
    }
    if (is_one_of(name, shared_drivers)) {
        return shared_check(root, spec, strcmp(name, "mana") == 0, fault);
    }
    (void)snprintf(path, sizeof path, PCI_PATH "/iommu_group", root, bdf);
    if (access(path, F_OK) != 0) {
        /* ena needs interrupts that uio_pci_generic lacks, unless it polls (DPDK's ena.rst). */
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "the PCI device %s is bound to %.40s, which DPDK cannot use, and has no IOMMU, "
            "as in most guests. Turn one on, or use vfio's no-IOMMU mode%s, which lets the NIC "
            "write all memory. If the machine does not need the device:",
            bdf, name, strcmp(name, "ena") == 0 ? "" : " or uio_pci_generic");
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

/* Whether DPDK's iavf drives this NIC: see pci_id_iavf_map in its source. */
static bool is_iavf(const char *root, const char *bdf)
{
    static const char *const devices[] = {"0x154c", "0x1571", "0x1889",
                                          "0x374d", "0x37cd", nullptr};
    char vendor[16];
    char device[16];
    return file_read_line(vendor, sizeof vendor, PCI_PATH "/vendor", root, bdf) &&
           file_read_line(device, sizeof device, PCI_PATH "/device", root, bdf) &&
           strcmp(vendor, "0x8086") == 0 && is_one_of(device, devices);
}

/* From DPDK 26.07 on iavf resets itself by default, and keeps the event to itself. The port would
 * then miss that its flow rules are gone, and that its MAC address may have changed. DPDK 22.11
 * refuses the argument. */
const char *pci_nic_defaults(const char *root, const struct nic_spec *spec, uint32_t dpdk_version)
{
    bool resets_itself =
        spec->kind == NIC_PCI && dpdk_version >= 2607 && is_iavf(root, spec->device);
    return resets_itself ? ",auto_reset=0" : "";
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

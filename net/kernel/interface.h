/* interface.h: the kernel's side of a port: the state of an interface, whether the machine itself
 * uses it, and what this process may do with it.
 *
 * Nothing here binds a device. Nothing is fit for the data path.
 */
#ifndef NET_KERNEL_INTERFACE_H
#define NET_KERNEL_INTERFACE_H

#include "engine/base/fault.h"
#include "net/ethernet/headers.h"
#include "net/kernel/netlink.h"
#include "net/spec.h"

constexpr uint32_t INTERFACE_ADDRESS_BYTES = 16;
constexpr uint32_t INTERFACE_TEXT_BYTES = 32;

struct ifreq;

struct interface {
    char name[INTERFACE_NAME_BYTES];
    uint32_t index;
    uint32_t mtu;
    uint32_t flags; /* IFF_* */
    struct mac mac;
    char driver[INTERFACE_TEXT_BYTES]; /* Empty if the driver does not say. */
    char bus[INTERFACE_TEXT_BYTES];    /* Of a NIC: its PCI address. */
    uint32_t rx_queues;                /* In use. */
    uint32_t tx_queues;
    uint32_t tx_queues_max;   /* That ethtool can set. */
    bool has_combined_queues; /* ethtool counts pairs of queues. */
    bool has_channels;        /* ethtool can show and change its queues. */
    bool strips_tags;         /* The NIC removes VLAN tags before XDP sees them. */
    uint32_t linux_version;   /* Of the kernel: 6012 for 6.12. */
    struct netlink_link link;
};

/* Read the state of an interface. Returns 0, -ENOTSUP if it is not an Ethernet interface, or
 * another -errno. */
MUST_USE int interface_read(const char *name, struct interface *interface);

/* Whether the interface gets its packets from other interfaces, as a bridge or a VLAN does. */
bool interface_is_stacked(const struct interface *interface);

/* Call ioctl() for an interface. Returns 0 or -errno. */
int interface_ioctl(const char *name, unsigned long request, struct ifreq *entry);

/* Send an ETHTOOL_* command. Returns false if the driver refuses it. */
bool interface_ethtool(const char *name, void *command);

/* Whether a default route of the kernel uses this interface. */
bool interface_has_default_route(const char *name);

/* Whether the kernel has an IPv6 address on this interface that is not link-local. */
bool interface_has_ipv6(const char *name);

/* Whether the kernel has this address, or a local route for it. It allocates no memory. */
bool interface_is_local_address(uint32_t ipv4);

/* Find an IPv4 address of the kernel. An `ipv4` of 0 stands for any address, a `name` of nullptr
 * for any interface. Returns 1 and the first match, 0 if there is none, or -errno. */
MUST_USE int interface_kernel_address(uint32_t ipv4,
                                      const char *name,
                                      char holder[INTERFACE_NAME_BYTES],
                                      char text[INTERFACE_ADDRESS_BYTES]);

/* What a port needs of its interface. */
struct interface_needs {
    const struct nic_spec *spec; /* Its kind is NIC_AF_PACKET or NIC_AF_XDP. */
    struct nic_address self;     /* The node's address. 0: unknown, and not checked. */
    uint32_t queue_count;        /* Of the port; at least 1. */
    uint64_t pinned_bytes;       /* Memory that the driver locks. */
    uint32_t frame_bytes_min;
    bool is_for_clients; /* It needs all ephemeral UDP ports of its address. */
};

/* Whether the kernel has the port's address on this interface, and the two can share it. */
bool interface_shares_address(const struct interface_needs *needs);

/* The requirements, in the order in which a start checks them. */
enum interface_requirement {
    INTERFACE_STATE,   /* The interface exists, is an Ethernet interface, and is up. */
    INTERFACE_KIND,    /* An interface of its kind delivers packets to such a port. */
    INTERFACE_RIGHTS,  /* This process has the capabilities for such a port. */
    INTERFACE_USE,     /* The port does not disturb the machine's own use, or `force` is set. */
    INTERFACE_ADDRESS, /* The kernel lacks the node's address, or can share it. */
    INTERFACE_PINNED,  /* This process may lock the driver's memory; raises its soft limit. */
    INTERFACE_QUEUES,  /* All packets arrive on the port's queues, or the spec names them. */
    INTERFACE_MTU,     /* See interface_mtu_check(). */
};
constexpr uint32_t INTERFACE_REQUIREMENTS = INTERFACE_MTU + 1u;

/* Check one requirement. Returns 0, or -errno with the reason and a remedy in `fault`. */
MUST_USE int interface_check_requirement(enum interface_requirement requirement,
                                         const struct interface_needs *needs,
                                         struct interface *interface,
                                         struct fault *fault);

/* Check all requirements, up to the first that is not met. */
MUST_USE int interface_check(const struct interface_needs *needs,
                             struct interface *interface,
                             struct fault *fault);

/* Choose the MTU of a port: the one in the spec, or PORT_MTU_DEFAULT but at most the interface's.
 * Returns 0, or -EMSGSIZE with `fault` set if the interface or the port cannot carry the one in the
 * spec, or frames of `frame_bytes_min`. */
MUST_USE int interface_mtu_check(const struct nic_spec *spec,
                                 uint32_t interface_mtu,
                                 uint32_t frame_bytes_min,
                                 uint32_t *mtu,
                                 struct fault *fault);

/* Check the node's address: the gateway, if there is one, must be in its subnet, and the kernel
 * must not have it on any interface, where it would reply in the node's place. Returns 0, or -errno
 * with `fault` set. */
MUST_USE int
interface_address_check(const struct nic_spec *spec, uint32_t ipv4, struct fault *fault);

/* Check that a tap interface can be created: its name is free, and this process has the
 * capability. */
MUST_USE int interface_tap_check(const struct nic_spec *spec, struct fault *fault);

/* Whether the interface was up and had a carrier when it was read. */
bool interface_is_running(const struct interface *interface);

/* Read name, flags, MTU and MAC address again, by the index. Returns 0, -ENODEV if the interface
 * is gone, or another -errno. */
MUST_USE int interface_refresh(struct interface *interface);

/* Read the numbers of its queues again. */
void interface_count_queues(struct interface *interface);

/* Restore the flags of `before`, which a driver may have changed. */
void interface_restore(const struct interface *before);

#endif

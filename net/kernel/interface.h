/* interface.h: the kernel's side of a port: the state of an interface, whether the machine itself
 * uses it, and what this process may do with it.
 *
 * Nothing here binds a device. Nothing is fit for the data path.
 */
#ifndef NET_KERNEL_INTERFACE_H
#define NET_KERNEL_INTERFACE_H

#include "engine/base/fault.h"
#include "net/ethernet/headers.h"
#include "net/spec.h"

#define INTERFACE_FDS_MAX       1024u
#define INTERFACE_ADDRESS_BYTES 16u
#define INTERFACE_TEXT_BYTES    32u

struct ifreq;

struct interface {
    char name[INTERFACE_NAME_BYTES];
    uint32_t index;
    uint32_t mtu;
    uint32_t flags; /* IFF_* */
    struct mac mac;
    char driver[INTERFACE_TEXT_BYTES]; /* Empty if the driver does not say. */
    char bus[INTERFACE_TEXT_BYTES];    /* Of a card: its PCI address. */
    uint32_t rx_queues;                /* In use. */
    uint32_t tx_queues;
    bool has_combined_queues; /* ethtool counts pairs of queues. */
};

/* Read the state of an interface. Returns 0, -ENOTSUP if it is not an Ethernet interface, or
 * another -errno. */
MUST_USE int interface_read(const char *name, struct interface *interface);

/* Call ioctl() for an interface. Returns 0 or -errno. */
int interface_ioctl(const char *name, unsigned long request, struct ifreq *entry);

/* Send an ETHTOOL_* command. Returns false if the driver refuses it. */
bool interface_ethtool(const char *name, void *command);

/* Whether a default route of the kernel uses this interface. */
bool interface_has_default_route(const char *name);

/* Whether the kernel has an IPv6 address on this interface that is not link-local. */
bool interface_has_ipv6(const char *name);

/* Find an IPv4 address of the kernel. An `ipv4` of 0 stands for any address, a `name` of NULL for
 * any interface. Returns 1 and the first match, 0 if there is none, or -errno. */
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
};

/* The requirements, in the order in which a start checks them. */
enum interface_requirement {
    INTERFACE_STATE,   /* The interface exists, is an Ethernet interface, and is up. */
    INTERFACE_RIGHTS,  /* This process has the capabilities for such a port. */
    INTERFACE_USE,     /* The machine does not use it itself, or `force` is set. */
    INTERFACE_ADDRESS, /* No interface of the kernel has the node's address. */
    INTERFACE_PINNED,  /* This process may lock the driver's memory; raises its soft limit. */
    INTERFACE_QUEUES,  /* All packets arrive on the port's queues, or the spec names them. */
};
#define INTERFACE_REQUIREMENTS (INTERFACE_QUEUES + 1u)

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
 * Returns 0, or -EMSGSIZE with `fault` set if the interface's MTU is below the one in the spec, or
 * too small for frames of `frame_bytes_min`. */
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

/* Whether the interface is up and has a carrier. */
bool interface_is_running(const char *name);

/* Restore the flags and the MTU of `before`, which a driver may have changed. */
void interface_restore(const struct interface *before);

/* The descriptors of this process that are sockets of a domain (AF_PACKET, AF_XDP). A driver does
 * not tell which socket it uses, but it is the one that exists after the driver's start and not
 * before. */
struct interface_sockets {
    uint64_t bits[INTERFACE_FDS_MAX / 64];
};

void interface_sockets_list(struct interface_sockets *sockets, int domain);

/* The lowest descriptor of such a socket that is not in `known`, or -1. It is then added to
 * `known`, so that repeated calls find a driver's sockets in the order of their creation. */
int interface_sockets_find_new(struct interface_sockets *known, int domain);

/* The inode of a socket, which identifies it even if its descriptor is used again. 0: none. */
uint64_t interface_socket_inode(int fd);

/* If `fd` still is that socket, unmap its rings and close it. */
void interface_socket_discard(int fd, uint64_t inode);

/* Packets that a packet socket dropped since the previous call because its buffer was full. */
uint32_t interface_packets_dropped(int fd);

/* Whether the card of an AF_XDP socket uses its buffers directly. */
bool interface_socket_is_zero_copy(int fd);

/* Clear the pending error of a packet socket, for example after its link went down. Until then
 * poll() reports the socket as readable. */
void interface_socket_clear_error(int fd);

#endif

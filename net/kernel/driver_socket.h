/* driver_socket.h: finds and examines the sockets that DPDK's drivers open.
 *
 * A driver does not reveal which socket it uses, but it is one that exists after the driver's start
 * and not before. Nothing here is fit for the data path.
 */
#ifndef NET_KERNEL_DRIVER_SOCKET_H
#define NET_KERNEL_DRIVER_SOCKET_H

#include <stdint.h>

constexpr uint32_t DRIVER_FDS_MAX = 1u << 20; /* The kernel's default limit, fs.nr_open. */

/* The descriptors of this process that were sockets of one domain, such as AF_XDP. */
struct driver_sockets {
    int domain;
    uint64_t bits[DRIVER_FDS_MAX / 64];
};

void driver_sockets_list(struct driver_sockets *sockets, int domain);

/* The lowest descriptor above `after` of such a socket that is not in `known`, or -1. */
int driver_sockets_next_new(const struct driver_sockets *known, int after);

/* The inode of a socket, which identifies it even if its descriptor is used again. 0: none. */
uint64_t driver_socket_inode(int fd);

/* If `fd` still is that socket, unmap its rings and close it. */
void driver_socket_discard(int fd, uint64_t inode);

/* Packets that a packet socket dropped since the previous call because its buffer was full. */
uint32_t driver_socket_drops(int fd);

/* All packets that an AF_XDP socket has dropped because its receive ring was full. */
uint64_t driver_socket_ring_drops(int fd);

/* Whether the NIC of an AF_XDP socket uses its buffers directly. */
bool driver_socket_is_zero_copy(int fd);

/* Whether the kernel has unbound a socket of AF_PACKET or AF_XDP, because its interface was
 * removed. This also clears the socket's error, which makes poll() report it, as after the loss of
 * a link. */
bool driver_socket_is_unbound(int fd);

#endif

/* link_socket.h: the Unix socket through which the two ends of a memif or vhost-user link find each
 * other. DPDK's drivers create and connect it. This module prepares its path, and finds their
 * connection. Functions with a `fault` return 0, or -errno with it set.
 */
#ifndef NET_KERNEL_LINK_SOCKET_H
#define NET_KERNEL_LINK_SOCKET_H

#include "engine/base/fault.h"
#include "net/kernel/driver_socket.h"
#include "net/spec.h"

constexpr uint32_t LINK_PATH_BYTES = 108; /* As sun_path in struct sockaddr_un. */

struct link_end {
    char path[LINK_PATH_BYTES]; /* "": the port has no such socket. */
    enum nic_kind kind;
    bool listens;
    bool is_virtio; /* Its driver is virtio_user, also if a `vdev:` names that. */
};

/* Describe the end that a spec gives to a node or a client. Except with `vdev:` the path becomes
 * absolute, without symbolic links to its folder. */
MUST_USE int link_socket_describe(const struct nic_spec *spec,
                                  bool is_client,
                                  struct link_end *end,
                                  struct fault *fault);

/* Check that the end could listen, or that a process listens for it. This changes nothing. */
MUST_USE int link_socket_check(const struct link_end *end, struct fault *fault);

/* The same check. It also removes the socket that this end or a switch has left when it was killed.
 */
MUST_USE int link_socket_prepare(const struct link_end *end, struct fault *fault);

/* For an end that connects: lock the file PATH.lock. The vhost driver would accept a second
 * connection, and take the link from the first. */
MUST_USE int link_socket_lock(const struct link_end *end, int *lock_fd, struct fault *fault);
void link_socket_release(int lock_fd);

/* The descriptor of the connection that a driver has made since `before` was listed, or else of the
 * socket at which it listens, or -1. */
int link_socket_find(const struct link_end *end, const struct driver_sockets *before);

/* Close the sockets of this end that a failed driver has opened since `before` was listed. */
void link_socket_discard(const struct link_end *end, const struct driver_sockets *before);

/* Whether `fd` is a connection that neither end has closed. It may be -1. */
bool link_socket_is_connected(int fd);

#endif

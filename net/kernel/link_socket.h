/* link_socket.h: the Unix socket through which the two ends of a memif or vhost link find each
 * other. DPDK's drivers create and connect it. This module prepares its path for them.
 */
#ifndef NET_KERNEL_LINK_SOCKET_H
#define NET_KERNEL_LINK_SOCKET_H

#include "engine/base/fault.h"
#include "net/spec.h"

#define LINK_PATH_BYTES 108u /* As sun_path in struct sockaddr_un. */

/* The absolute path of the spec's socket, without symbolic links to its folder. This and the next
 * two functions return 0, or -errno with `fault` set. */
MUST_USE int
link_socket_path(const struct nic_spec *spec, char path[LINK_PATH_BYTES], struct fault *fault);

/* For the end that listens: remove the socket that a killed process has left. Refuses a socket that
 * is in use, and any other file. */
MUST_USE int link_socket_vacate(const char *path, struct fault *fault);

/* For the end that connects: check that a process listens, and lock the file PATH.lock. The vhost
 * driver would accept a second connection, and take the link from the first. */
MUST_USE int
link_socket_claim(const char *path, enum nic_kind kind, int *lock_fd, struct fault *fault);
void link_socket_release(int lock_fd);

/* A copy of the descriptor with which a driver has connected to `path`, or -1. Both get FD_CLOEXEC,
 * which the memif driver does not set. */
int link_socket_find_connection(const char *path);

/* End that connection, also for children of fork() and for a driver that waits for a reply, and
 * close the copy. -1 is ignored. */
void link_socket_disconnect(int fd);

#endif

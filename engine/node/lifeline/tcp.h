/* tcp.h: the sockets of both ends of a lifeline. */
#ifndef ENGINE_NODE_LIFELINE_TCP_H
#define ENGINE_NODE_LIFELINE_TCP_H

#include "net/kernel/address.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

/* Keepalives hold the state of firewalls and NATs, and end the connection to a dead machine. */
constexpr int TCP_KEEPALIVE_S = 10;
constexpr int TCP_KEEPALIVE_PROBES = 3;

static inline void tcp_set(int fd, int level, int option, int value)
{
    (void)setsockopt(fd, level, option, &value, sizeof value);
}

/* Returns a socket that is bound to `own` and never blocks, or -errno. Accepted connections inherit
 * its options. */
static inline int tcp_open(struct nic_address own)
{
    int fd = kernel_socket(kernel_family(own.ip), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        return -errno;
    }
    tcp_set(fd, SOL_SOCKET, SO_REUSEADDR, 1); /* No connection blocks the port of a listener. */
    tcp_set(fd, SOL_SOCKET, SO_RCVBUF, 1);    /* The kernel's minimum. */
    tcp_set(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    tcp_set(fd, IPPROTO_TCP, TCP_KEEPIDLE, TCP_KEEPALIVE_S);
    tcp_set(fd, IPPROTO_TCP, TCP_KEEPINTVL, TCP_KEEPALIVE_S);
    tcp_set(fd, IPPROTO_TCP, TCP_KEEPCNT, TCP_KEEPALIVE_PROBES);
    if (kernel_bind(fd, own) != 0) {
        int error = errno;
        (void)close(fd);
        return -error;
    }
    return fd;
}

static inline void tcp_close(int fd)
{
    if (fd >= 0) {
        (void)close(fd);
    }
}

#endif

/* address.h: converts between the addresses of ports and those of the kernel's sockets. */
#ifndef NET_KERNEL_ADDRESS_H
#define NET_KERNEL_ADDRESS_H

#include "net/nic.h"

#include <netinet/in.h>
#include <sys/socket.h>

union kernel_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

static inline int kernel_family(uint32_t host)
{
    return ipv6_is_alias(host) ? AF_INET6 : AF_INET;
}

static inline socklen_t kernel_address_bytes(int family)
{
    return family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
}

/* Like socket(). One of AF_INET6 also serves IPv4, whatever net.ipv6.bindv6only says. */
int kernel_socket(int family, int type);

/* Write the address for a socket of `family`. One of AF_INET6 reaches IPv4 through a mapped
 * address. Returns false if the socket cannot reach the address, or if its alias is forgotten.
 * `out` then has port 0, to which the kernel sends nothing. */
bool kernel_address_set(union kernel_address *out, int family, struct nic_address address);

/* Like bind() and connect(), on a socket of the address's family. */
int kernel_bind(int fd, struct nic_address address);
int kernel_connect(int fd, struct nic_address address);

/* The IPv4 address that is mapped into `bytes`, or else an alias from ipv6_meet(). 0: there is
 * none. A link-local address gets none, because two links may have the same. Nor does `::`,
 * because the kernel would send a reply to its own loopback. */
uint32_t kernel_ipv6_host(const struct in6_addr *bytes);

static inline struct nic_address kernel_address_get(const union kernel_address *from)
{
    uint32_t host = LIKELY(from->any.sa_family == AF_INET) ? ntohl(from->v4.sin_addr.s_addr)
                                                           : kernel_ipv6_host(&from->v6.sin6_addr);
    return (struct nic_address){host, ntohs(from->v4.sin_port)}; /* Both have the port there. */
}

#endif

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

static inline int kernel_family(struct ip_address ip)
{
    return ip_is_v6(ip) ? AF_INET6 : AF_INET;
}

static inline socklen_t kernel_address_bytes(int family)
{
    return family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
}

/* Like socket(). One of AF_INET6 also serves IPv4, whatever net.ipv6.bindv6only says. */
int kernel_socket(int family, int type);

/* Write the address for a socket of `family`. One of AF_INET6 reaches IPv4 through a mapped
 * address. One of AF_INET gets port 0 for IPv6, to which the kernel sends nothing. */
void kernel_address_set(union kernel_address *out, int family, struct nic_address address);

/* Like bind() and connect(), on a socket of the address's family. */
int kernel_bind(int fd, struct nic_address address);
int kernel_connect(int fd, struct nic_address address);

struct nic_address kernel_bound_address(int fd);

static inline struct in6_addr kernel_ipv6_of(struct ip_address ip)
{
    const struct ipv6 bytes = ip_to_v6(ip);
    struct in6_addr address;
    memcpy(&address, &bytes, sizeof address);
    return address;
}

static inline struct ip_address kernel_ipv6_get(const struct in6_addr *address)
{
    struct ipv6 bytes;
    memcpy(&bytes, address, sizeof bytes);
    return ip_from_v6(bytes);
}

static inline struct nic_address kernel_address_get(const union kernel_address *from)
{
    const struct ip_address ip = LIKELY(from->any.sa_family == AF_INET)
                                     ? ip_from_v4(ntohl(from->v4.sin_addr.s_addr))
                                     : kernel_ipv6_get(&from->v6.sin6_addr);
    return (struct nic_address){ip, ntohs(from->v4.sin_port)}; /* Both have the port there. */
}

#endif

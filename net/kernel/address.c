/* address.c: see address.h. */
#include "net/kernel/address.h"

#include <errno.h>

#define MAPPED_AT 12u /* Where a mapped address has that of IPv4. */

int kernel_socket(int family, int type)
{
    int fd = socket(family, type, 0);
    if (fd >= 0 && family == AF_INET6) { /* If this fails, the socket serves IPv6 alone. */
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int));
    }
    return fd;
}

bool kernel_address_set(union kernel_address *out, int family, struct nic_address address)
{
    const struct in_addr ipv4 = {htonl(address.ipv4)};
    struct ipv6 ipv6 = {{0}};
    bool is_ipv6 = ipv6_is_alias(address.ipv4);
    if (is_ipv6 && (family == AF_INET || !ipv6_find(address.ipv4, &ipv6))) {
        *out = (union kernel_address){.v6.sin6_family = (sa_family_t)family};
        return false;
    }
    if (family == AF_INET) {
        out->v4 = (struct sockaddr_in){AF_INET, htons(address.port), ipv4};
        return true;
    }
    out->v6 = (struct sockaddr_in6){AF_INET6, htons(address.port)};
    memcpy(&out->v6.sin6_addr, &ipv6, sizeof ipv6);
    if (!is_ipv6) {
        memset(&out->v6.sin6_addr.s6_addr[MAPPED_AT - 2], 0xff, 2);
        memcpy(&out->v6.sin6_addr.s6_addr[MAPPED_AT], &ipv4, sizeof ipv4);
    }
    return true;
}

static bool set_in_own_family(union kernel_address *out, struct nic_address address)
{
    bool is_known = kernel_address_set(out, kernel_family(address.ipv4), address);
    errno = is_known ? errno : EADDRNOTAVAIL;
    return is_known;
}

int kernel_bind(int fd, struct nic_address address)
{
    union kernel_address own;
    return set_in_own_family(&own, address)
               ? bind(fd, &own.any, kernel_address_bytes(own.any.sa_family))
               : -1;
}

int kernel_connect(int fd, struct nic_address address)
{
    union kernel_address to;
    return set_in_own_family(&to, address)
               ? connect(fd, &to.any, kernel_address_bytes(to.any.sa_family))
               : -1;
}

uint32_t kernel_ipv6_host(const struct in6_addr *bytes)
{
    if (IN6_IS_ADDR_V4MAPPED(bytes)) {
        uint32_t ipv4;
        memcpy(&ipv4, &bytes->s6_addr[MAPPED_AT], sizeof ipv4);
        return nic_ipv4_is_group(ntohl(ipv4)) ? 0 : ntohl(ipv4);
    }
    struct ipv6 address;
    memcpy(&address, bytes, sizeof address);
    return IN6_IS_ADDR_LINKLOCAL(bytes) || ipv6_is_zero(address) ? 0 : ipv6_meet(address);
}

/* address.c: see address.h. */
#include "net/kernel/address.h"

int kernel_socket(int family, int type)
{
    int fd = socket(family, type, 0);
    if (fd >= 0 && family == AF_INET6) { /* If this fails, the socket serves IPv6 alone. */
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int));
    }
    return fd;
}

void kernel_address_set(union kernel_address *out, int family, struct nic_address address)
{
    if (family == AF_INET) {
        out->v4 = (struct sockaddr_in){
            AF_INET, ip_is_v6(address.ip) ? 0 : htons(address.port), {htonl(ip_to_v4(address.ip))}};
    } else {
        out->v6 = (struct sockaddr_in6){AF_INET6, htons(address.port),
                                        .sin6_addr = kernel_ipv6_of(address.ip)};
    }
}

int kernel_bind(int fd, struct nic_address address)
{
    union kernel_address own;
    kernel_address_set(&own, kernel_family(address.ip), address);
    return bind(fd, &own.any, kernel_address_bytes(own.any.sa_family));
}

int kernel_connect(int fd, struct nic_address address)
{
    union kernel_address to;
    kernel_address_set(&to, kernel_family(address.ip), address);
    return connect(fd, &to.any, kernel_address_bytes(to.any.sa_family));
}

struct nic_address kernel_bound_address(int fd)
{
    union kernel_address bound = {.v6 = {}};
    int result = getsockname(fd, &bound.any, &(socklen_t){sizeof bound});
    ASSERT(result == 0);
    return kernel_address_get(&bound);
}

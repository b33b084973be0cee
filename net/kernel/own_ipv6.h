/* own_ipv6.h: the IPv6 addresses of the calling thread's network namespace. It needs no netlink. */
#ifndef NET_KERNEL_OWN_IPV6_H
#define NET_KERNEL_OWN_IPV6_H

#include "engine/base/ip.h"

#include <stdio.h>

/* The kernel refuses to bind an address while it looks for a duplicate, and after it found one. */
enum own_ipv6_state { OWN_IPV6_MISSING, OWN_IPV6_READY, OWN_IPV6_TENTATIVE, OWN_IPV6_DUPLICATE };

struct own_ipv6 {
    struct ip_address ip;
    enum own_ipv6_state state;
    char interface[16];
    FILE *table;
};

/* Step to the next address. Begin with zeros, and continue until this returns false. */
MUST_USE bool own_ipv6_next(struct own_ipv6 *own);

/* The state and the interface of one address. */
struct own_ipv6 own_ipv6_find(struct ip_address ip);

#endif

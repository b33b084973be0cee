/* route.h: the MTUs and next hops of the kernel's routes. It needs no library but libc. */
#ifndef NET_KERNEL_ROUTE_H
#define NET_KERNEL_ROUTE_H

#include "engine/base/ip.h"

/* For some minutes after an ICMP message, IP_MTU reports the size in that message. If that is so
 * for this destination, return the MTU of its route or interface. Otherwise return 0, also where a
 * sandbox forbids netlink. `from` may be IP_NONE. */
uint32_t route_mtu_before_icmp(struct ip_address from, struct ip_address to);

/* The routes from one address through one interface. No call blocks or allocates. */
struct routes {
    int ask_fd; /* -1: closed, like the next. */
    int change_fd;
    struct ip_address from;
    uint32_t interface_index;
};

/* The caller sets address and interface. Returns 0 or -errno. Close them in either case. */
int routes_open(struct routes *routes);
void routes_close(struct routes *routes);

/* The gateway for a destination, or the destination itself if the kernel names none. */
uint32_t routes_next_hop(const struct routes *routes, uint32_t to_ipv4);

/* Whether the route has a gateway of IPv6, as with BGP unnumbered. That is no next hop. */
bool routes_lead_through_ipv6(const struct routes *routes, uint32_t to_ipv4);

/* Whether the kernel has reported a change of a route or a rule that no earlier call has read. */
bool routes_have_changed(const struct routes *routes);

#endif

/* static_neighbours.h: a copy of the kernel's neighbours on one interface that need no ARP.
 *
 * A question about one neighbour can wait for the kernel's RTNL lock, which a driver may hold for
 * seconds. So this module lists the neighbours once, and then reads the kernel's reports of
 * changes. It lists them again only after it has lost reports. It allocates nothing.
 */
#ifndef NET_KERNEL_STATIC_NEIGHBOURS_H
#define NET_KERNEL_STATIC_NEIGHBOURS_H

#include "net/ethernet/neighbours.h"

struct static_neighbours {
    int fd; /* -1: closed. */
    uint32_t interface_index;
    bool needs_list;
    struct neighbour_list list; /* Further neighbours are ignored while it is full. */
};

/* Returns 0 or -errno. Close it in either case. The first read fills the list. */
MUST_USE int static_neighbours_open(struct static_neighbours *statics, uint32_t interface_index);
void static_neighbours_close(struct static_neighbours *statics);

/* Apply the kernel's reports. Returns whether they have added or replaced a neighbour. */
bool static_neighbours_read(struct static_neighbours *statics);

#endif

/* neighbour_table.h: whether the kernel waits for the answer of a neighbour. Any user may ask. */
#ifndef NET_KERNEL_NEIGHBOUR_TABLE_H
#define NET_KERNEL_NEIGHBOUR_TABLE_H

/* Whether every neighbour in the calling thread's network namespace has answered ARP, or with
 * AF_INET6 also neighbour discovery. False also if the ARP table cannot be read. The table of IPv6
 * needs netlink, and counts as resolved where a sandbox forbids that. It allocates nothing. */
bool neighbour_table_is_resolved(int family);

#endif

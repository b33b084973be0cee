/* shared_address.h: the kernel's sockets for a queue whose IPv4 address the kernel has too.
 *
 * The kernel must then get all ARP packets, so the queue reads copies of them. It also reserves its
 * UDP port, because its XDP program would take the datagrams of any socket that got that port.
 */
#ifndef NET_KERNEL_SHARED_ADDRESS_H
#define NET_KERNEL_SHARED_ADDRESS_H

#include "engine/base/fault.h"
#include "net/ethernet/endpoint.h"

struct shared_address {
    bool is_open;
    int udp_fd;
    int arp_fd;
};

/* Returns 0, or -errno with `fault` set. */
MUST_USE int shared_address_open(struct shared_address *shared,
                                 struct nic_address self,
                                 uint32_t interface_index,
                                 struct fault *fault);
void shared_address_close(struct shared_address *shared);

/* Let the endpoint learn from the ARP packets since the last call. It does not block. */
void shared_address_learn(const struct shared_address *shared,
                          struct endpoint *endpoint,
                          uint64_t now_ns);

#endif

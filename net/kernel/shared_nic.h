/* shared_nic.h: the kernel's sockets for a queue of af_xdp, which shares its NIC with the kernel.
 *
 * An XDP program gives each packet to only one side. The queue reads copies of the kernel's ARP
 * packets, because those announce the new MAC addresses of neighbours. If it also shares the IPv4
 * address, it gets no others. It then reserves its UDP port, because its program would take the
 * datagrams of any socket that got that port. It also follows the kernel's routes.
 *
 * Common NICs cannot steer ARP. So the kernel also gets requests for the port's own address, on
 * the queues that the port does not read.
 */
#ifndef NET_KERNEL_SHARED_NIC_H
#define NET_KERNEL_SHARED_NIC_H

#include "engine/base/fault.h"
#include "net/ethernet/endpoint.h"
#include "net/kernel/interface.h"
#include "net/kernel/route.h"
#include "net/kernel/static_neighbours.h"

/* -1 stands for no descriptor. */
struct shared_nic {
    int udp_fd;
    int arp_fd;
    struct routes routes;
    struct static_neighbours statics;
    uint16_t vlan;
};
#define SHARED_NIC_CLOSED ((struct shared_nic){-1, -1, {-1, -1}, {-1}})

/* `address` is the shared one, or nullptr. Without one, a sandbox may forbid the copies, as the
 * packaged service does. Returns 0, or -errno with `fault` set. Close it in either case.
 */
MUST_USE int shared_nic_open(struct shared_nic *shared,
                             const struct nic_address *address,
                             const struct interface *interface,
                             uint16_t vlan,
                             struct fault *fault);

/* Let the endpoint use the interface's static neighbours, unless it is in a VLAN, which is another
 * segment. Returns 0, or -errno with `fault` set. */
MUST_USE int shared_nic_follow_neighbours(struct shared_nic *shared,
                                          const struct interface *interface,
                                          struct endpoint *endpoint,
                                          struct fault *fault);

void shared_nic_close(struct shared_nic *shared);

/* With a shared address: the gateway of an endpoint that follows the kernel's routes. */
struct endpoint_gateway shared_nic_gateway(const struct shared_nic *shared);

/* Let the endpoint learn from the ARP packets, routes and static neighbours since the last call. */
void shared_nic_learn(struct shared_nic *shared, struct endpoint *endpoint, uint64_t now_ns);

/* Or else answer the requests for the address of `self` among those packets. */
void shared_nic_answer(const struct shared_nic *shared, const struct headers_end *self);

#endif

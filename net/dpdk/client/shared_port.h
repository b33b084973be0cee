/* shared_port.h: a DPDK port that all clients of a process share, from any of its threads.
 *
 * The first client opens the port, and the last one closes it. A thread of the port starts EAL and
 * the device, so that DPDK changes nothing about the application's threads. That thread also
 * receives while no client does, and opens the device again if it has failed or lost its link's
 * other end.
 *
 * This header needs none of DPDK's.
 */
#ifndef NET_DPDK_CLIENT_SHARED_PORT_H
#define NET_DPDK_CLIENT_SHARED_PORT_H

#include "net/client_port.h"
#include "net/kernel/xdp_mode.h"

/* Open an endpoint (endpoint.h) on the port, and the port itself if necessary. That blocks like
 * nic_dpdk_port_open(). `config->spec` is neither udp nor ring. Returns 0, or -errno with `fault`
 * set. In a child of fork(), nic_close() leaves the port to the parent. */
MUST_USE int
shared_port_open(struct nic **nic, const struct client_port_config *config, struct fault *fault);

/* Likewise, on the queue of the endpoint `other`. */
MUST_USE int
shared_port_open_beside(struct nic **nic, const struct nic *other, struct fault *fault);

/* Of the port behind such an endpoint. */
struct shared_port_facts {
    struct nic_spec spec;
    uint32_t mtu;
    struct xdp_mode xdp;
};
struct shared_port_facts shared_port_facts(const struct nic *nic);

#endif

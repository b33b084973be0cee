/* endpoint.h: lets several clients use one queue of a DPDK port, as sockets use an interface.
 *
 * An endpoint is a `struct nic` with a UDP port, an inbox and a descriptor of its own. No endpoint
 * depends on another one, and one that stops receiving loses only its own frames. This module must
 * not know the device.
 */
#ifndef NET_DPDK_CLIENT_ENDPOINT_H
#define NET_DPDK_CLIENT_ENDPOINT_H

#include "net/dpdk/client/shared_queue.h"

struct endpoint_config {
    struct shared_queue *queue;
    bool owns_queue;                /* Otherwise the endpoint gets an ephemeral UDP port. */
    void (*close)(struct nic *nic); /* For nic_close(). It calls endpoint_free(). */
    void *context;
};

/* Returns 0, or -errno with `fault` set. One thread at a time may use an endpoint. */
MUST_USE int
endpoint_open(struct nic **nic, const struct endpoint_config *config, struct fault *fault);
void endpoint_free(struct nic *nic);
void *endpoint_context(const struct nic *nic);
uint32_t endpoint_queue_number(const struct nic *nic);

/* For a thread that polls many endpoints of one queue. `*arrival` is true while frames wait in the
 * endpoint's inbox, and must outlive the endpoint. endpoint_poll_queue() with any one endpoint
 * fills the inboxes of all. */
void endpoint_flag_arrivals(struct nic *nic, _Atomic bool *arrival);
void endpoint_poll_queue(struct nic *nic);

#endif

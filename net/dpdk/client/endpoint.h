/* endpoint.h: lets several clients use one queue of a DPDK port, as sockets use an interface.
 *
 * An endpoint is a `struct nic` with a UDP port, an inbox and a descriptor of its own. A thread
 * that receives for one endpoint sorts the queue's frames into the inboxes of all, and wakes the
 * others. So no client depends on another one, and one that stops receiving loses only its own
 * frames.
 *
 * Endpoints and their descriptors outlive the device. This module must not know who opens that.
 */
#ifndef NET_DPDK_CLIENT_ENDPOINT_H
#define NET_DPDK_CLIENT_ENDPOINT_H

#include "net/client_port.h"

#include <pthread.h>
#include <stdatomic.h>

#define ENDPOINTS_MAX 1024u /* Of a queue, beside that with its own UDP port. */

struct endpoint;

struct shared_queue {
    /* These are constant after the first shared_queue_attach(). */
    uint32_t ipv4;
    uint16_t udp_port; /* Its own. */
    uint32_t number;
    uint32_t queue_count; /* Of its port. */
    uint32_t frame_bytes_max;
    bool has_descriptor;

    _Atomic bool was_polled; /* By an endpoint, since the last shared_queue_stand_in(). */

    pthread_mutex_t mutex; /* For the rest. */
    struct nic *device;    /* NULL: it is closed. */
    uint32_t next_index;   /* Among the queue's ephemeral UDP ports. */
    struct endpoint *endpoints[ENDPOINTS_MAX + 1];
};

void shared_queue_init(struct shared_queue *queue,
                       const struct client_port_config *config,
                       uint32_t number);

/* Give the queue its `struct nic` of nic_dpdk_port_open(), and take it back. One thread calls both,
 * and it may read `device` without the mutex. */
void shared_queue_attach(struct shared_queue *queue, struct nic *device);
struct nic *shared_queue_detach(struct shared_queue *queue);

/* Receive for all endpoints, unless one of them has done so since the last call. */
void shared_queue_stand_in(struct shared_queue *queue);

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

#endif

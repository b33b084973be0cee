/* nic_dpdk_link.h: the connection of a virtio device, or of a memif device that connects.
 *
 * Neither driver survives the loss of its peer well. So the port never asks them about it: it
 * watches a copy of their descriptor, and replaces the device. Only nic_dpdk_device.c calls these
 * functions. Those with a `fault` return 0, or -errno with it set.
 */
#ifndef NET_DPDK_NIC_DPDK_LINK_H
#define NET_DPDK_NIC_DPDK_LINK_H

#include "net/dpdk/nic_dpdk_port.h"
#include "net/kernel/link_socket.h"

#include <pthread.h>
#include <semaphore.h>

/* -1 stands for no descriptor. */
struct link_connection {
    int fd;        /* A copy of the driver's. */
    int silent_fd; /* Of memif_guard_hide_connection(). */
};

static inline bool link_has_connection(const struct link_end *end)
{
    return end->is_virtio || (end->kind == NIC_MEMIF && !end->listens);
}

/* A wait for the other end. The caller sets the first four members. */
struct link_wait {
    const struct link_end *end;
    const struct driver_sockets *before; /* The driver's start. nullptr: the connection is known. */
    struct link_connection *connection;
    struct nic_patience patience;
    bool has_expired;
    sem_t done;
    pthread_t thread;
};

/* The virtio driver waits without a limit, for a connection and for each reply. Between these two
 * calls a thread shuts its socket down when the patience ends. The first returns 0 or -errno. */
MUST_USE int link_timer_start(struct link_wait *wait);
void link_timer_stop(struct link_wait *wait);

/* Complete the start of a virtio device, which has had this `result` so far. */
MUST_USE int link_virtio_finish(const struct link_wait *wait, int result, struct fault *fault);

/* Wait for the handshake of a memif device. If its guard ends, `*guard` becomes nullptr. */
MUST_USE int link_memif_finish(const struct link_wait *wait,
                               uint16_t device_id,
                               pthread_mutex_t **guard,
                               struct fault *fault);

/* Call this after the device's close. It ends the connection for children of fork(), too. */
void link_disconnect(struct link_connection *connection);

#endif

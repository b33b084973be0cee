/* nic_dpdk_watch.h: a thread that watches an Ethernet port: its link, its losses, and whether it
 * still works.
 *
 * Drivers answer these questions through the NIC's firmware, and some sleep for milliseconds
 * meanwhile. So the poll loop asks nothing itself, and only reads what this thread has found.
 */
#ifndef NET_DPDK_NIC_DPDK_WATCH_H
#define NET_DPDK_NIC_DPDK_WATCH_H

#include "net/dpdk/nic_dpdk_port.h"
#include "net/dpdk/tx_progress.h"
#include "net/kernel/shared_nic.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

constexpr uint32_t QUEUE_ERRORS_MAX = 6;

/* What the thread shares with the poll loop of one queue. */
struct queue_watch {
    /* The poll loop writes these. The counts are of packets. */
    _Atomic uint64_t offered;
    _Atomic uint64_t accepted; /* By the driver. */
    _Atomic bool is_sending;   /* It is in the driver. */

    /* The thread writes these, and then counts the check. */
    _Atomic bool is_link_up;
    _Atomic uint64_t rx_no_buffer; /* A device's own count goes to its first queue. */
    _Atomic uint32_t check_count;

    /* Set before the start. */
    uint16_t device_id;
    uint16_t queue_id;
    int socket_fd; /* Of the driver; -1: none. */

    struct tx_progress by_device; /* Judged by what the device has sent. */
    struct tx_progress by_driver; /* By what the driver has accepted from this queue. */
    uint32_t error_id_count;
    uint64_t error_ids[QUEUE_ERRORS_MAX]; /* Among the device's extended statistics. */
};

struct nic_port;

/* What the thread watches. The pointers are borrowed. */
struct watch_target {
    enum nic_kind kind;
    const char *driver;
    const struct interface *interface; /* As the open found it. nullptr: the kernel has none. */
    struct headers_end self;
    const struct shared_nic *missed_arp; /* The thread answers its requests. May be nullptr. */
    bool shares_address;
    const int
        *connection_fd; /* Of a link: see nic_dpdk_link.h. nullptr: the driver knows its link. */
    /* The thread calls this while the connection is lost. nullptr: the port fails instead. */
    int (*reconnect)(struct nic_port *port, struct nic_patience patience, struct fault *fault);
    struct nic_port *port;
    uint32_t queue_count;
    struct queue_watch *queues[PORT_QUEUES_MAX]; /* Those of one device are adjacent. */
};

struct port_watch {
    _Atomic enum nic_port_failure failure; /* A driver's thread may write it, too. */
    _Atomic uint32_t interface_queues;     /* On which the interface of af_xdp receives. */
    struct watch_target target;
    unsigned timer_lcore; /* Where the driver has armed its timers. */
    uint32_t
        refusal_count; /* Reconnections in a row that have failed although the peer was there. */
    sem_t stop;
    pthread_t thread;
    bool is_running;
};

/* Check the port once, and start the thread. Call this on the thread that has started the device.
 * Returns 0 or -errno. */
MUST_USE int port_watch_start(struct port_watch *watch, const struct watch_target *target);

/* End the thread, if it runs. Call this before the device stops. */
void port_watch_stop(struct port_watch *watch);

/* Start a thread of a port. It gets no signals: those of the process are for its main thread.
 * Returns 0 or -errno. */
MUST_USE int port_thread_start(pthread_t *thread, void *(*run)(void *), void *context);

/* Wait for a semaphore. Returns false if the time has passed. */
bool port_thread_wait(sem_t *semaphore, uint64_t timeout_ns);

/* Whether a semaphore is posted. It stays so. */
bool port_thread_is_posted(sem_t *semaphore);

/* For the poll loop, which is the only writer. */
static inline void queue_watch_count(_Atomic uint64_t *counter, uint32_t packets)
{
    uint64_t sum = atomic_load_explicit(counter, memory_order_relaxed) + packets;
    atomic_store_explicit(counter, sum, memory_order_relaxed);
}

#endif

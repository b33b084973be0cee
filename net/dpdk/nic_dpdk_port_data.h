/* nic_dpdk_port_data.h: the state of an open Ethernet port and of its queues.
 * net/dpdk/nic_dpdk_open.c creates it, and net/dpdk/nic_dpdk_port.c uses it. */
#ifndef NET_DPDK_NIC_DPDK_PORT_DATA_H
#define NET_DPDK_NIC_DPDK_PORT_DATA_H

#include "engine/base/vectors.h"
#include "net/dpdk/inbox.h"
#include "net/dpdk/nic_dpdk_link.h"
#include "net/dpdk/nic_dpdk_pool.h"
#include "net/dpdk/nic_dpdk_port.h"
#include "net/dpdk/nic_dpdk_steering.h"
#include "net/dpdk/nic_dpdk_watch.h"
#include "net/ethernet/endpoint.h"
#include "net/kernel/interface.h"
#include "net/kernel/packet_ring.h"
#include "net/kernel/shared_nic.h"
#include "net/kernel/xdp.h"

#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <rte_mempool.h>

/* What the open has decided. */
struct port_plan {
    const struct nic_port_config *config;
    const struct nic_spec *spec;
    const struct nic_queue_config *queues;
    uint32_t queue_count;
    uint32_t mtu;
    uint32_t mtu_min;      /* That the frames need. */
    struct pool_plan pool; /* Of each queue. */
    int numa_node;         /* Of the NIC, or NO_NUMA_NODE. */
    uint32_t first_number; /* Counts the queues of this process, for unique names. */
    struct link_end link;
    bool shares_address; /* With the kernel. */
};

/* A receive queue and a transmit queue, with all that their thread needs. */
struct nic_queue {
    struct nic nic; /* First, for to_queue(). */
    struct endpoint endpoint;
    struct nic_port *port;
    struct rte_mempool *pool;
    uint32_t number;      /* Among the port's queues. */
    uint16_t device_id;   /* DPDK's port id. */
    uint16_t queue_id;    /* Within the device. */
    uint16_t vlan;        /* The tag of all packets; 0: they have none. */
    uint32_t held_count;  /* Frames that the caller has not released. */
    uint64_t now_ns;      /* Of the latest receive call, from a coarse clock. */
    uint32_t check_count; /* Of the watch, when its findings were last read. */
    bool has_address;     /* No other host uses the address. */
    bool open;
    bool is_for_clients;
    bool awaits_arp;        /* The kernel may get the reply that a frame needs. */
    bool is_detached;       /* Its device is being replaced. `mutex` protects this. */
    pthread_mutex_t *mutex; /* To hold during a burst. nullptr: there is no need. */
    pthread_mutex_t own_mutex;
    struct shared_nic shared_nic;
    int socket_fd;           /* Of the driver; -1: none. */
    struct packet_ring ring; /* Open for af_packet on a veth. */
    struct queue_watch watch;
    struct nic_port_facts facts;

    /* Only a port with several queues uses these: see nic_dpdk_hand_over.h. */
    struct inbox *inbox;
    int event_fd; /* Of the inbox; -1: none. */
    int epoll_fd; /* For the socket and the inbox; -1: none. */
    bool reads_inbox_last;
    _Atomic bool is_receiving;  /* A thread is at the driver's receive queue. */
    _Atomic uint64_t polled_ns; /* By the owner, from a coarse clock; 0: it is closed. */
};

/* A device of DPDK. af_xdp has one for each queue, and other drivers one for all. */
struct nic_device {
    char name[RTE_ETH_NAME_MAX_LEN];
    uint16_t id;
    bool exists;
    bool started;
    struct steering steering;
    pthread_mutex_t *guard; /* Of memif_guard_add(). nullptr: the device has none. */
};

/* What the queues share. If the open fails, only a part of it is set. */
struct nic_port {
    enum nic_kind kind;
    uint32_t queue_count;
    uint16_t udp_ports[PORT_QUEUES_MAX];
    struct nic_queue *queues[PORT_QUEUES_MAX];
    struct inbox *inboxes[PORT_QUEUES_MAX]; /* So that no producer reads another queue's state. */
    uint32_t open_count;                    /* Of the queues. */
    uint32_t device_count;
    struct nic_device devices[PORT_QUEUES_MAX];
    struct interface interface; /* Before the open. An empty name: there is none. */
    struct xdp_link xdp;
    struct shared_nic
        missed_arp; /* For the watch, which also runs while a queue's owner does not. */
    struct link_connection connection;
    int link_lock_fd; /* Of link_socket_lock(); -1: none. */
    /* For devices_reconnect(). The plan points to the other two, whose own pointers are stale. */
    struct port_plan plan;
    struct nic_port_config config;
    struct nic_spec spec;
    struct port_watch watch;
    pthread_t stand_in;
    _Atomic bool has_stand_in; /* Clearing it ends that thread. */
    _Atomic uint64_t unpolled; /* A bit for each queue: nic_dpdk_port_set_unpolled(). */
};

extern const struct nic_ops nic_port_ops;

static inline void driver_enter(pthread_mutex_t *mutex)
{
    if (mutex != nullptr) {
        (void)pthread_mutex_lock(mutex);
    }
}

static inline void driver_leave(pthread_mutex_t *mutex)
{
    if (mutex != nullptr) {
        (void)pthread_mutex_unlock(mutex);
    }
}

static inline uint32_t
driver_rx_burst(const struct nic_queue *queue, struct rte_mbuf **buffers, uint32_t buffers_max)
{
    driver_enter(queue->mutex);
    uint32_t count =
        UNLIKELY(queue->is_detached)
            ? 0
            : rte_eth_rx_burst(queue->device_id, queue->queue_id, buffers, (uint16_t)buffers_max);
    vectors_clean();
    driver_leave(queue->mutex);
    return count;
}

/* This clock is cheap, and advances every few milliseconds. */
uint64_t nic_port_coarse_now_ns(void);

/* Learn from the ARP packets that the kernel has got in the place of an af_xdp port. */
void nic_queue_read_copies(struct nic_queue *queue);

/* Send an ARP request; see arp_build_request(). */
void nic_queue_send_arp(struct nic_queue *queue, uint32_t sender_ipv4, uint32_t target_ipv4);

/* Close everything that the open has opened so far, and free the port. */
void nic_port_free(struct nic_port *port);

#endif

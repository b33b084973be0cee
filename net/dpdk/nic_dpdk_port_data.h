/* nic_dpdk_port_data.h: the state of an open Ethernet port. net/dpdk/nic_dpdk_open.c creates it,
 * and net/dpdk/nic_dpdk_port.c uses it. */
#ifndef NET_DPDK_NIC_DPDK_PORT_DATA_H
#define NET_DPDK_NIC_DPDK_PORT_DATA_H

#include "net/dpdk/nic_dpdk_port.h"
#include "net/dpdk/nic_dpdk_watch.h"
#include "net/ethernet/endpoint.h"
#include "net/kernel/interface.h"
#include "net/kernel/xdp.h"

#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <rte_mempool.h>

struct nic_port {
    struct nic nic; /* First, for to_port(). */
    struct endpoint endpoint;
    struct rte_mempool *pool;
    uint16_t port_id;
    uint16_t vlan;        /* The tag of all packets; 0: they have none. */
    uint32_t held_count;  /* Frames that the caller has not released. */
    uint64_t now_ns;      /* Of the latest receive call, from a coarse clock. */
    uint32_t check_count; /* Of the watch, when its findings were last read. */
    bool has_address;     /* No other host has claimed it. */
    bool open;
    int wait_fd; /* Of the driver's socket; -1: none. */
    struct port_watch watch;

    /* For nic_port_free(). If the open fails, only a part of it is set. */
    enum nic_kind kind;
    bool has_device;
    bool started;
    char name[RTE_ETH_NAME_MAX_LEN];
    struct interface interface; /* Before the open. An empty name: there is none. */
    struct xdp_claim xdp;
    struct nic_port_facts facts;
};

extern const struct nic_ops nic_port_ops;

/* Send an ARP request; see arp_build_request(). */
void nic_port_send_arp(struct nic_port *port, uint32_t sender_ipv4, uint32_t target_ipv4);

/* Close everything that the open has opened so far, and free the port. */
void nic_port_free(struct nic_port *port);

#endif

/* nic_dpdk_steering.h: asks a device to put each packet into the queue of its UDP port.
 *
 * It tries flow rules, and then an RSS key with which the hash depends only on that port. Steering
 * only saves time: the hand-over delivers a packet from any queue. Must not know pools or threads.
 */
#ifndef NET_DPDK_NIC_DPDK_STEERING_H
#define NET_DPDK_NIC_DPDK_STEERING_H

#include "net/dpdk/nic_dpdk_port.h"

#include <rte_ethdev.h>

/* Of one device. It must not move, because DPDK keeps a pointer to the key. */
struct steering {
    /* The caller sets these. */
    uint16_t device_id;
    uint16_t vlan; /* 0: packets have no tag. */
    uint32_t ipv4;
    uint32_t queue_count;      /* Those that are polled. */
    const uint16_t *udp_ports; /* By queue; borrowed. */
    bool is_pci;
    bool is_for_clients; /* Each queue has many UDP ports, which no hash of a few bits separates. */

    uint64_t hash_types; /* 0: RSS is off. */
    uint32_t bit_first;  /* The bits of the UDP port that form the hash, ... */
    uint32_t bit_count;  /* ... or 0: the driver chooses the key. */
    uint8_t key[UINT8_MAX];
    bool has_rules;
    enum nic_steering results[PORT_QUEUES_MAX]; /* By queue. */
};

/* Returns 0, or -ENOSPC if the driver cannot have so many polled queues. */
MUST_USE int steering_check_count(const struct nic_spec *spec,
                                  const struct rte_eth_dev_info *info,
                                  uint32_t queue_count,
                                  struct fault *fault);

/* The queue pairs that the device needs. Those beyond `queue_count` are spare, and get no packet.
 */
uint16_t steering_pair_count(const struct steering *steering, const struct rte_eth_dev_info *info);

/* Add RSS to the settings for rte_eth_dev_configure(), where it helps. */
void steering_configure(struct steering *steering,
                        const struct rte_eth_dev_info *info,
                        struct rte_eth_conf *settings);

/* Steer the packets of a started device, and set `results`. Returns 0 also if the device cannot
 * steer, and -errno if packets may reach a spare queue. */
MUST_USE int steering_start(struct steering *steering);

/* Remove the rules, before the device stops. */
void steering_stop(const struct steering *steering);

#endif

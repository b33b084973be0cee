/* nic_dpdk_hand_over.h: brings each packet to the queue that has its UDP port, if the device has
 * put it elsewhere. Only a port with several queues needs this.
 *
 * The thread that receives such a packet copies it into the inbox of its owner. Every queue gets a
 * copy of an ARP packet, and only the queue with the original replies.
 *
 * An owner stops polling while it recovers or repairs its log, and after it has stopped. So a
 * thread of the port, the stand-in, empties every queue that was not polled for PORT_ABSENT_NS into
 * the inboxes. It never sends, and never touches an endpoint or a counter of a queue.
 */
#ifndef NET_DPDK_NIC_DPDK_HAND_OVER_H
#define NET_DPDK_NIC_DPDK_HAND_OVER_H

#include "net/dpdk/nic_dpdk_port_data.h"

/* Give the queue an inbox in `memory`, which has inbox_memory_bytes(), and a descriptor for both of
 * its sources. Returns 0 or -errno. Call hand_over_close() in either case. */
MUST_USE int hand_over_open(struct nic_queue *queue, void *memory, uint32_t packet_bytes_max);
void hand_over_close(struct nic_queue *queue);

/* Start and end the stand-in. The start returns 0 or -errno. */
MUST_USE int hand_over_start(struct nic_port *port);
void hand_over_stop(struct nic_port *port);

/* For the owner: receive a burst from the driver, and hand over the packets of other queues.
 * Returns the number of the others, which are in `buffers`. `*received` counts all. */
uint32_t hand_over_receive(struct nic_queue *queue,
                           struct rte_mbuf **buffers,
                           uint32_t buffers_max,
                           uint32_t *received);

/* For the owner: move packets from the inbox into buffers of its pool, and return their number.
 * Either all of them are copies or none is. */
uint32_t hand_over_collect(struct nic_queue *queue,
                           struct rte_mbuf **buffers,
                           uint32_t buffers_max,
                           bool *are_copies);

#endif

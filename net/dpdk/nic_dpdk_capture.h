/* nic_dpdk_capture.h: captures the traffic of a port in a pcapng file while the port runs.
 *
 * The polling thread copies each packet into a buffer and queues it, and a thread of the capture
 * writes the queue with rte_pcapng. So a slow disk never delays the poll loop. If no buffer is free
 * or the file has reached its maximum size, packets are counted but not captured. All memory is
 * allocated at the start.
 *
 * Every write ends with a complete block, so the file can be read even after a kill -9. An Ethernet
 * port captures whole packets, also ARP and packets for others: received ones before the endpoint
 * processes them, sent ones if the driver accepted them. The frames of a kernel socket get
 * Ethernet, IPv4 and UDP headers, with addresses from mac_from_ipv4().
 *
 * This header needs none of DPDK's. The capture shares the EAL of the ports; see nic_dpdk.h.
 */
#ifndef NET_DPDK_NIC_DPDK_CAPTURE_H
#define NET_DPDK_NIC_DPDK_CAPTURE_H

#include "engine/base/fault.h"
#include "net/capture.h"
#include "net/kernel/capture_file.h"

struct rte_mbuf;

/* The result of a capture. */
struct capture_report {
    uint64_t written;        /* Packets in the file. */
    uint64_t dropped_behind; /* Packets that were not captured because the writer was behind. */
    uint64_t dropped_full;   /* The same because the file was full or a write failed. */
    uint64_t file_bytes;
    int error; /* Of the write that failed; 0: none. */
};

/* The EAL memory that a capture needs, for packets of up to `packet_bytes_max`. */
uint64_t nic_dpdk_capture_memory_bytes(const struct capture_file *file, uint32_t packet_bytes_max);

/* Start to capture the traffic of `nic` in the open `file`, whose descriptor then belongs to the
 * capture. This starts EAL if necessary. Call it before the port is polled; the port must outlive
 * the capture. Returns 0, or -errno with `fault` set. */
MUST_USE int nic_dpdk_capture_open(struct capture **out,
                                   struct nic *nic,
                                   struct capture_file *file,
                                   struct fault *fault);

/* Write the queued packets and the count of dropped ones, and close the file. Call it after the
 * last poll of the port. */
void nic_dpdk_capture_close(struct capture *capture,
                            struct nic *nic,
                            struct capture_report *report);

/* For net/dpdk/nic_dpdk_port.c. Capture received packets, before anything changes them. */
void nic_dpdk_capture_received(struct capture *capture, struct rte_mbuf **packets, uint32_t count);

/* Copy the packets of a burst before the driver gets them, then capture as many as it accepted. */
void nic_dpdk_capture_sending(struct capture *capture, struct rte_mbuf **packets, uint32_t count);
void nic_dpdk_capture_sent(struct capture *capture, uint32_t accepted);

#endif

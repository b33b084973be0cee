/* internal.h: what the files of a node offer each other. Only files of this folder include it. */
#ifndef ENGINE_NODE_INTERNAL_H
#define ENGINE_NODE_INTERNAL_H

#include "engine/node/node.h"

/* node.c: the steps of node_groups.c, in their order. */

/* Create the loop's thread, which then allocates the memory. */
MUST_USE int node_create(struct node *node,
                         const struct node_config *config,
                         uint32_t loop_count,
                         struct fault *fault);
/* With the disk and the port open: create the replica, and let the loop's thread open it. */
void node_run(struct node *node);
/* Let the loop's thread end. */
void node_leave(struct node *node);
/* After it has ended: close what is open, at whichever step the start failed. */
void node_close(struct node *node);

/* node_watch.c */

/* With the memory allocated: begin an attempt to open the disk. */
void node_begin_opening(struct node *node);
bool node_is_opening(const struct node *node);
bool node_has_disk(const struct node *node);
/* Run the group if its disk has opened, and stop it if that has failed. Never blocks. */
void node_watch(struct node *node);

/* node_port.c */

/* Open the DPDK device that all groups share, if they use one. */
MUST_USE int node_device_open(struct node *nodes, uint32_t count, struct fault *fault);
/* Open the socket of a group without such a device, and add the capture and the keys. */
MUST_USE int node_port_open(struct node *node, struct fault *fault);
/* What a loop that sleeps waits for beside nic_wait_fd(); -1: nothing. */
int node_port_second_fd(const struct node *node);
/* Close the socket of a group that has stopped, or let the stand-in poll its queue. */
void node_port_watch(struct node *node);
/* On the loop's thread: print once for each node of the file that its next hop answers no ARP. */
void node_port_report_arp(struct node *node);
/* Print what the port has counted and captured, and close it, if it is open. */
void node_port_close(struct node *node);
/* Write the facts about the port to the report. */
void node_port_describe(const struct node *node, struct report *report);
void node_port_print(const struct node *node, FILE *out);
/* Whether the node uses DPDK: for its port, or for a capture. */
bool node_has_eal(const struct node *node);

/* Let all memory that is touched from now on lie on the NUMA node of the port's NIC. */
void node_port_prefer_memory(const struct node *node);

/* node_disk.c */
uint64_t node_disk_memory_bytes(const struct node_config *config);
/* `locked_bytes` is the memory of this group and of those that were opened before. */
MUST_USE int node_disk_open(struct node *node, uint64_t locked_bytes, struct fault *fault);
void node_disk_print(const struct node *node, FILE *out);
/* Wait for requests in flight, and close the disk. When the process ends, a disk that still hangs
 * stays open, because the kernel uses its buffers. */
void node_disk_close(struct node *node);

/* On the loop's thread, after the replica has failed. If a request is only late, and the process
 * has other groups, wait for it until the process ends. Returns whether a request has ended. */
MUST_USE bool node_disk_await(struct node *node);

/* node_report.c, on the poll loop's thread */

/* The replica was opened: print what differs from the configuration, and whether its log needs a
 * repair. */
void node_report_open(struct node *node, uint64_t now_ns);
/* The replica has failed with this negative errno. `fault` may be nullptr. */
void node_report_failure(struct node *node, int result, const struct fault *fault);
/* Call this after each poll of the replica, which returned `work`. */
void node_report_poll(struct node *node, uint64_t now_ns, uint32_t work);
/* Print what has changed about the leader and the members, and what the node refuses. */
void node_report_changes(struct node *node, uint64_t now_ns);
/* Remove the mark of an overload, if there is one. */
void node_end_overload(struct node *node);

#endif

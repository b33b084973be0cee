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

/* node_port.c */

/* Open the ports of all groups of the process, with their captures and keys. After a failure
 * `failed` is the group that it concerns; NULL: the device of all. */
MUST_USE int node_ports_open(struct node *nodes,
                             uint32_t count,
                             const struct node **failed,
                             struct fault *fault);
/* Print the port's counters that are not 0, on one line. */
void node_port_print_counters(const struct node *node, FILE *out);
/* Write the facts about the port to the report. */
void node_port_describe(const struct node *node, struct report *report);
void node_port_print(const struct node *node, FILE *out);
/* Whether the node uses DPDK: for its port, or for a capture. */
bool node_has_eal(const struct node *node);

/* Let all memory that is touched from now on lie on the NUMA node of the port's card. */
void node_port_prefer_memory(const struct node *node);
/* Close the capture, if there is one, and print how it went. */
void node_capture_close(struct node *node, FILE *out);

/* node_disk.c */
uint64_t node_disk_memory_bytes(const struct node_config *config);
/* `locked_bytes` is the memory of this group and of those that were opened before. */
MUST_USE int node_disk_open(struct node *node, uint64_t locked_bytes, struct fault *fault);
void node_disk_print(const struct node *node, FILE *out);
/* Wait a limited time for requests in flight, and close the disk. A disk that hangs stays open,
 * because the kernel uses its buffers until the process ends. */
void node_disk_close(struct node *node);

/* node_report.c, on the poll loop's thread */

/* The replica was opened: print what differs from the configuration, and whether its log needs a
 * repair. */
void node_report_open(struct node *node, uint64_t now_ns);
/* Call this after each poll of the replica, which returned `work`. */
void node_report_poll(struct node *node, uint64_t now_ns, uint32_t work);

#endif

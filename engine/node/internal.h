/* internal.h: what the files of a node offer each other. Only files of this folder include it. */
#ifndef ENGINE_NODE_INTERNAL_H
#define ENGINE_NODE_INTERNAL_H

#include "engine/node/node.h"

/* node_port.c */
MUST_USE int node_port_open(struct node *node, struct fault *fault);
/* Write the facts about the port to node->facts, for STATS. */
void node_port_describe(struct node *node);
void node_port_print(const struct node *node, FILE *out);
/* Whether the node uses DPDK: for its port, or for a capture. */
bool node_has_eal(const struct node *node);

/* Let all memory that is touched from now on lie on the NUMA node of the port's card. */
void node_port_prefer_memory(const struct node *node);
/* Close the capture, if there is one, and print how it went. */
void node_capture_close(struct node *node, FILE *out);

/* node_disk.c */
uint64_t node_disk_memory_bytes(const struct node_config *config);
MUST_USE int node_disk_open(struct node *node, struct fault *fault);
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

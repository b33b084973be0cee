/* check_node.h: `thole check --node N`: whether one node counts in the quorum of every group. */
#ifndef ENGINE_TOOLS_ADMIN_CHECK_NODE_H
#define ENGINE_TOOLS_ADMIN_CHECK_NODE_H

#include <stdint.h>

/* Print a line for each group, and return the exit code. `node` is from own_node_read(). */
int check_node_run(const char *path, uint8_t node, uint64_t wait_ns);

#endif

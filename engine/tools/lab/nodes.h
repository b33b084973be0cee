/* nodes.h: the nodes of a lab: their configuration, logs and processes.
 *
 * A node is `thole start` of this same program, run at its host in the keeper's PID namespace. Its
 * output goes to DIR/nK.err, and DIR/nK.slow holds the settings of its slow disk.
 */
#ifndef ENGINE_TOOLS_LAB_NODES_H
#define ENGINE_TOOLS_LAB_NODES_H

#include "engine/config/config.h"
#include "engine/tools/lab/lab.h"

#define LAB_CONFIG "cluster.ini"
#define LAB_DATA   "n%u"
#define LAB_OUTPUT "n%u.err"
#define LAB_SLOW   "n%u.slow"

struct lab_cluster {
    uint32_t node_count;
    uint32_t group_count;
    uint64_t size_bytes; /* Of one log. */
    const char *durability;
    const char *spec; /* Of every node's port. */
};

/* Create DIR/cluster.ini, which must not exist. This and the functions below return 0, or -errno
 * with the fault set. */
MUST_USE int
nodes_write_config(const struct lab *lab, const struct lab_cluster *cluster, struct fault *fault);

/* Create the logs that do not exist yet. */
MUST_USE int nodes_format(const struct lab *lab, const struct config *config, struct fault *fault);

/* Start a node, wait until it serves, and save its process in lab.json. */
MUST_USE int nodes_start(struct lab *lab, uint32_t number, struct fault *fault);

/* Ask the nodes from the clients' host until the cluster is healthy, and print that as one line. */
MUST_USE int nodes_wait_healthy(const struct lab *lab, struct fault *fault);

/* Copy the last line that a node printed, or "". */
constexpr uint32_t NODES_LINE_BYTES = 160;
void nodes_last_line(const struct lab *lab, uint32_t number, char line[NODES_LINE_BYTES]);

#endif

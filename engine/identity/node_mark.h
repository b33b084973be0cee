/* node_mark.h: shows the clients on a node's machine that it runs, and why it may not answer them.
 *
 * A mark is the abstract name of a Unix socket. It needs no file and no right, is visible in the
 * node's network namespace, and ends with its process.
 */
#ifndef ENGINE_IDENTITY_NODE_MARK_H
#define ENGINE_IDENTITY_NODE_MARK_H

#include "engine/config/config.h"

enum node_mark {
    NODE_MARK_OVERLOADED, /* Its port may lose all their requests. */
    NODE_MARK_BYPASS,     /* It has a DPDK port, to which the kernel may have no path. */
    NODE_MARK_SHARED,     /* That port has the kernel's address, so there can be no path. */
    NODE_MARK_RUNNING,    /* It has opened its port. */
    NODE_MARKS
};

/* Explains the silence of such a node. Its subject precedes it. */
#define NODE_MARK_BYPASS_TEXT                                                                      \
    "runs on this machine with a DPDK port, to which the kernel may have no path. Ask from "       \
    "another machine, and read the node's messages. Local programs need a second NIC, two "        \
    "macvlans, an address on the virtual switch, or THOLE_NET for memif and vhost"
#define NODE_MARK_SHARED_TEXT                                                                      \
    "runs on this machine with af_xdp on the kernel's own address, which local programs cannot "   \
    "reach. Ask from another machine, and read the node's messages"

/* Returns a descriptor, whose close removes the mark, or -errno. */
int node_mark_open(enum node_mark mark, const struct config *group, const struct config_node *node);

bool node_mark_exists(enum node_mark mark,
                      const struct config *group,
                      const struct config_node *node);

/* One mark goes the other way: the exporter asks the nodes to release a TCP port, which they can do
 * without. They look for it once in NODE_MARK_LOOK_NS. Returns like node_mark_open(). */
constexpr uint64_t NODE_MARK_LOOK_NS = 1'000'000'000;
int node_mark_want_port(uint16_t port);
bool node_mark_port_is_wanted(uint16_t port);

#endif

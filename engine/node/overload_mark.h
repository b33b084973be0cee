/* overload_mark.h: shows commands on a node's machine that the node is overloaded, because its port
 * may then lose all their requests.
 *
 * The mark is the abstract name of a Unix socket. It needs no file and no right, is visible in the
 * node's network namespace, and ends with its process.
 */
#ifndef ENGINE_NODE_OVERLOAD_MARK_H
#define ENGINE_NODE_OVERLOAD_MARK_H

#include "engine/config/config.h"

/* Returns a descriptor, whose close removes the mark, or -errno. */
int overload_mark_open(const struct config *group, const struct config_node *node);

bool overload_mark_exists(const struct config *group, const struct config_node *node);

#endif

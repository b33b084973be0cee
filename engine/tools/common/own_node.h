/* own_node.h: `--node auto`, with which one command line serves every machine or pod. */
#ifndef ENGINE_TOOLS_COMMON_OWN_NODE_H
#define ENGINE_TOOLS_COMMON_OWN_NODE_H

#include "engine/config/config.h"
#include "engine/tools/common/option.h"

constexpr int NODE_AUTO = UINT8_MAX;

/* Reads an id or `auto` into a uint8_t, for own_node_resolve(). */
option_reader own_node_read;

/* If `auto` was given, set `node` to the one whose address has this machine's host name, both
 * without their domains. If there is none, it is the node with the number after the name's last
 * dash. Returns 0 or -errno. */
MUST_USE int own_node_resolve(const struct config *file, uint8_t *node, struct fault *fault);

#endif

/* free_ports.h: ports on 127.0.0.1 for the servers that a run starts.
 *
 * A port is unbound until its server starts or restarts, and no other socket may take it then. So
 * the ports lie below 32768, where Linux by default starts the range for sockets that name no port.
 * The process also reserves them against other runs, until its next search or its end. Only one
 * thread may search at a time.
 */
#ifndef ENGINE_TOOLS_COMMON_FREE_PORTS_H
#define ENGINE_TOOLS_COMMON_FREE_PORTS_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <stdint.h>
#include <sys/socket.h>

constexpr uint32_t FREE_PORTS_MAX = 32;

/* Find `count` different ports that are free now, in host byte order. `type` is SOCK_STREAM or
 * SOCK_DGRAM. Returns 0, or -errno with `fault` set. */
MUST_USE int free_ports_find(int type, uint32_t count, uint16_t *ports, struct fault *fault);

/* Find UDP ports for `count` nodes, such that the ports of all their groups are free and differ.
 * Returns as above. */
MUST_USE int
free_ports_find_nodes(uint32_t count, uint32_t group_count, uint16_t *ports, struct fault *fault);

#endif

/* command_net.h: the port through which a command reaches the nodes. It is a kernel socket, unless
 * THOLE_NET or the command itself chooses a DPDK port. */
#ifndef ENGINE_TOOLS_COMMON_COMMAND_NET_H
#define ENGINE_TOOLS_COMMON_COMMAND_NET_H

#include "engine/config/config.h"
#include "net/dpdk/client/shared_port.h"

/* For a command that chooses its ports itself: unset the variable, and say so if it was set. */
void command_net_ignore_variable(const char *command_name);

/* Use this DPDK port from now on. Call it before any thread starts. */
void command_net_choose(const struct client_port_config *port);

/* False also for a wrong variable, which command_net_find() then explains. */
bool command_net_is_socket(void);

/* The port for a new client. Those on a DPDK port use its queues in turn. Returns 0, or -errno with
 * `fault` set. */
MUST_USE int command_net_find(struct client_port_config *port, struct fault *fault);

/* If it is no socket, open a channel of the DPDK port. Returns 0, or -errno with `fault` set. */
MUST_USE int command_net_open(struct nic **nic, const struct config *cluster, struct fault *fault);

#endif

/* command_net.c: see command_net.h. */
#include "engine/tools/common/command_net.h"

#include "engine/wire/wire.h"
#include "net/dpdk/client/shared_port.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>

static struct client_port_config chosen;
static bool has_chosen;

static int find_port(struct client_port_config *port, struct fault *fault)
{
    *port = chosen;
    return has_chosen
               ? 0
               : client_port_parse(getenv(CLIENT_PORT_VARIABLE), CLIENT_PORT_VARIABLE, port, fault);
}

void command_net_ignore_variable(const char *command_name)
{
    if (!command_net_is_socket()) {
        fprintf(stderr, "thole %s chooses its own ports, and ignores " CLIENT_PORT_VARIABLE "\n",
                command_name);
        (void)unsetenv(CLIENT_PORT_VARIABLE);
    }
}

void command_net_choose(const struct client_port_config *port)
{
    chosen = *port;
    has_chosen = true;
}

bool command_net_is_socket(void)
{
    struct client_port_config port;
    struct fault ignored;
    return find_port(&port, &ignored) == 0 && port.spec.kind == NIC_UDP;
}

int command_net_open(struct nic **nic, const struct config *cluster, struct fault *fault)
{
    static _Atomic uint32_t open_count; /* The channels use the port's queues in turn. */
    struct client_port_config port;
    int result = find_port(&port, fault);
    if (result != 0) {
        return result;
    }
    port.frame_bytes_min = WIRE_HEAD_BYTES_MAX + FRAGMENT_BYTES_MIN;
    port.queue = port.queue_count == 0 ? 0 : open_count++ % port.queue_count;
    for (port.peer_count = 0; port.peer_count < cluster->node_count; port.peer_count++) {
        port.peers[port.peer_count] = cluster->nodes[port.peer_count].address;
    }
    return command_net_open_port(nic, &port, fault);
}

int command_net_open_port(struct nic **nic,
                          const struct client_port_config *port,
                          struct fault *fault)
{
    if (shared_port_is_inherited()) {
        fault_set(fault, FAULT_USAGE,
                  "on the DPDK port of " CLIENT_PORT_VARIABLE " this command works on one group at "
                  "a time. Add --group G, or unset the variable");
        return -ENOTSUP;
    }
    return shared_port_open(nic, port, fault);
}

/* command_net.c: see command_net.h. */
#include "engine/tools/common/command_net.h"

#include "engine/wire/wire.h"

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

int command_net_find(struct client_port_config *port, struct fault *fault)
{
    static _Atomic uint32_t open_count;
    int result = find_port(port, fault);
    port->queue = result != 0 || port->queue_count == 0 ? 0 : open_count++ % port->queue_count;
    return result;
}

int command_net_open(struct nic **nic, const struct config *cluster, struct fault *fault)
{
    struct client_port_config port;
    int result = command_net_find(&port, fault);
    if (result != 0) {
        return result;
    }
    port.frame_bytes_min = WIRE_HEAD_BYTES_MAX + FRAGMENT_BYTES_MIN;
    for (port.peer_count = 0; port.peer_count < cluster->node_count; port.peer_count++) {
        port.peers[port.peer_count] = cluster->nodes[port.peer_count].address;
    }
    return shared_port_open(nic, &port, fault);
}

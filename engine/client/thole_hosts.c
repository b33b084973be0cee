/* thole_hosts.c: the public library looks up its host names again when no address answers.
 *
 * A lookup blocks, and the library has no thread. So only calls that may wait do it.
 */
#include "engine/client/thole_internal.h"

#include "engine/base/clock.h"
#include "engine/config/host_names.h"

bool thole_lookup_is_due(const struct thole *client)
{
    if (LIKELY(!client_is_unanswered(client->core)) || clock_now_ns() < client->lookup_ns) {
        return false;
    }
    bool has_names = false;
    for (uint32_t i = 0; i < client->config.node_count; i++) {
        has_names = has_names || client->config.nodes[i].host[0] != '\0';
    }
    return has_names;
}

bool thole_look_up_hosts(struct thole *client)
{
    if (!thole_lookup_is_due(client)) {
        return false;
    }
    for (uint32_t i = 0; i < client->config.node_count; i++) {
        struct config_node *node = &client->config.nodes[i];
        uint32_t ipv4 = 0;
        if (node->host[0] != '\0' &&
            config_host_resolve(node->host, node->address.ipv4, &ipv4) == 0 &&
            ipv4 != node->address.ipv4) {
            node->address = (struct nic_address){ipv4, node->port};
            client_set_address(client->core, node->id, node->address);
        }
    }
    client->lookup_ns = clock_now_ns() + MEMBERS_LOOKUP_NS;
    return true;
}

/* thole_hosts.c: the public library looks up its host names again when it misses a node.
 *
 * A lookup blocks, and the library has no thread. So only calls that may wait do it.
 */
#include "engine/client/thole_internal.h"

#include "engine/base/clock.h"
#include "engine/config/host_names.h"

/* The words of a row of thole_lookup.addresses. */
enum { ADDRESS, FAMILY, MAY_HAVE_IPV4 };

/* An election alone causes no lookup, because a slow name server would prolong it. */
bool thole_misses_node(const struct thole *client)
{
    return client_is_unanswered(client->core) || client_lacks_leader(client->core) ||
           thole_cut_off_reader(client) != nullptr;
}

bool thole_lookup_is_due(const struct thole *client)
{
    if (LIKELY(!thole_misses_node(client)) || clock_now_ns() < client->lookup_ns) {
        return false;
    }
    bool has_names = false;
    for (uint32_t i = 0; i < client->config.node_count; i++) {
        has_names = has_names || client->config.nodes[i].host[0] != '\0';
    }
    return has_names;
}

static bool begin(struct thole *client, struct thole_lookup *lookup)
{
    static_assert(sizeof lookup->hosts[0] == CONFIG_HOST_BYTES, "a lookup holds any name");
    if (!thole_lookup_is_due(client)) {
        return false;
    }
    *lookup = (struct thole_lookup){0};
    for (uint32_t i = 0; i < client->config.node_count; i++) {
        memcpy(lookup->hosts[i], client->config.nodes[i].host, CONFIG_HOST_BYTES);
        lookup->addresses[i][ADDRESS] = client->config.nodes[i].address.ipv4;
        lookup->addresses[i][FAMILY] = ipv6_is_alias(client->nic->self.ipv4)
                                           ? config_host_family(&client->config)
                                           : HOST_ANY_IPV4;
    }
    lookup->addresses[0][MAY_HAVE_IPV4] =
        config_has_only_hosts(&client->config) && client_uses_ipv6(client->core);
    return true;
}

bool thole_lookup_begin(struct thole *client, struct thole_lookup *lookup)
{
    client->caller_looks_up = true;
    return begin(client, lookup);
}

void thole_lookup_run(struct thole_lookup *lookup)
{
    const char *hosts[THOLE_NODES_MAX];
    for (uint32_t i = 0; i < THOLE_NODES_MAX; i++) {
        hosts[i] = lookup->hosts[i];
    }
    bool takes_ipv4 = lookup->addresses[0][MAY_HAVE_IPV4] != 0 && config_hosts_have_ipv4(hosts);
    for (uint32_t i = 0; i < THOLE_NODES_MAX; i++) {
        uint32_t *row = lookup->addresses[i];
        uint32_t known = row[row[ADDRESS] != 0 ? ADDRESS : FAMILY];
        uint32_t ipv4 = 0;
        known = takes_ipv4 && ipv6_is_alias(known) ? HOST_ANY_IPV4 : known;
        if (hosts[i][0] != '\0' && config_host_resolve(hosts[i], known, &ipv4) == 0) {
            row[ADDRESS] = ipv4;
        }
    }
}

void thole_lookup_end(struct thole *client, const struct thole_lookup *lookup)
{
    for (uint32_t i = 0; i < client->config.node_count; i++) {
        struct config_node *node = &client->config.nodes[i];
        if (node->host[0] != '\0' && lookup->addresses[i][ADDRESS] != 0) {
            node->address = (struct nic_address){lookup->addresses[i][ADDRESS], node->port};
            client_offer_address(client->core, node->id, node->address);
        }
    }
    client->lookup_ns = clock_now_ns() + MEMBERS_LOOKUP_NS;
}

bool thole_look_up_hosts(struct thole *client)
{
    struct thole_lookup lookup;
    if (!begin(client, &lookup)) {
        return false;
    }
    thole_lookup_run(&lookup);
    thole_lookup_end(client, &lookup);
    return true;
}

/* thole_hosts.c: the public library looks up its host names again when it misses a node.
 *
 * A lookup blocks, and the library has no thread. So only calls that may wait do it.
 */
#include "engine/client/thole_internal.h"

#include "engine/base/clock.h"
#include "engine/config/host_names.h"

/* A row of thole_lookup.addresses has a node's address, or else the family in which to look for
 * it, as config_host_resolve() takes them. The rows after the last node are zeros. */
static_assert(sizeof(struct thole_lookup){}.addresses[0] == sizeof(struct ip_address),
              "a row is one");

static struct ip_address row_of(const struct thole_lookup *lookup, uint32_t slot)
{
    struct ip_address ip;
    memcpy(&ip, lookup->addresses[slot], sizeof ip);
    return ip;
}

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
    const struct ip_address family =
        ip_is_v6(client->nic->self.ip) ? config_host_family(&client->config) : HOST_ANY_IPV4;
    for (uint32_t i = 0; i < client->config.node_count; i++) {
        const struct config_node *node = &client->config.nodes[i];
        memcpy(lookup->hosts[i], node->host, CONFIG_HOST_BYTES);
        memcpy(lookup->addresses[i], ip_is_set(node->address.ip) ? &node->address.ip : &family,
               sizeof family);
    }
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
    bool has_only_hosts = true;
    bool uses_ipv6 = false;
    for (uint32_t i = 0; i < THOLE_NODES_MAX; i++) {
        hosts[i] = lookup->hosts[i];
        has_only_hosts = has_only_hosts && (hosts[i][0] != '\0' || !ip_is_set(row_of(lookup, i)));
        uses_ipv6 = uses_ipv6 || ip_is_v6(row_of(lookup, i));
    }
    bool takes_ipv4 = has_only_hosts && uses_ipv6 && config_hosts_have_ipv4(hosts);
    for (uint32_t i = 0; i < THOLE_NODES_MAX; i++) {
        struct ip_address ip = row_of(lookup, i);
        const struct ip_address known = takes_ipv4 && ip_is_v6(ip) ? HOST_ANY_IPV4 : ip;
        if (hosts[i][0] != '\0' && config_host_resolve(hosts[i], known, &ip) == 0) {
            memcpy(lookup->addresses[i], &ip, sizeof ip);
        }
    }
}

void thole_lookup_end(struct thole *client, const struct thole_lookup *lookup)
{
    for (uint32_t i = 0; i < client->config.node_count; i++) {
        struct config_node *node = &client->config.nodes[i];
        if (node->host[0] != '\0' && ip_is_host(row_of(lookup, i))) {
            node->address = (struct nic_address){row_of(lookup, i), node->port};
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

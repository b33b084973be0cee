/* floor_addresses.c: see floor_addresses.h. */
#include "bench/floor/floor_addresses.h"

#include "engine/config/group.h"

#include <stdio.h>
#include <string.h>

#define ADDRESS_BYTES (CONFIG_HOST_BYTES + sizeof(":65535"))
#define SEPARATORS    ", \t\r\n"

int floor_addresses_read(const struct option_row *row,
                         const char *text,
                         void *member,
                         struct fault *fault)
{
    struct floor_addresses *given = member;
    (void)row;
    *given = (struct floor_addresses){0};
    if (strchr(text, ':') == nullptr) {
        const struct option_row port = {OPTION_NUMBER(struct floor_addresses, port, 1, UINT16_MAX)};
        return option_read_number(&port, text, &given->port, fault) == 0
                   ? 0
                   : option_refuse(fault, "is not " FLOOR_ADDRESSES_FORM);
    }
    for (text += strspn(text, SEPARATORS); *text != '\0'; text += strspn(text, SEPARATORS)) {
        char address[ADDRESS_BYTES];
        size_t bytes = strcspn(text, SEPARATORS);
        (void)snprintf(address, sizeof(address), "%.*s", (int)bytes, text);
        text += bytes;
        if (given->count == VOTERS_MAX) {
            return option_refuse(fault, "has more than %u addresses", VOTERS_MAX);
        }
        if (!config_resolve_address(address, &given->list[given->count++])) {
            return option_refuse(
                fault, "has no HOST:PORT such as 10.0.0.1:7150 in place %u, or an unknown host",
                given->count);
        }
    }
    return 0;
}

struct floor_config floor_config_of(const struct config *cluster, uint8_t leader)
{
    struct floor_config floor = {.cluster = cluster->cluster,
                                 .node_count = cluster->node_count,
                                 .durable = cluster->durability == CONFIG_DSYNC};
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        floor.ids[i] = cluster->nodes[i].id;
        floor.addresses[i] = cluster->nodes[i].address;
        floor.leader = floor.ids[i] == leader ? i : floor.leader;
    }
    return floor;
}

static bool is_taken(struct nic_address address,
                     const struct config *cluster,
                     const struct nic_address *earlier,
                     uint32_t earlier_count)
{
    bool taken = false;
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        struct nic_address node = cluster->nodes[i].address;
        for (uint32_t group = 0; group < cluster->group_count; group++) {
            taken = taken || nic_address_equal(address, node);
            node.port += GROUP_PORT_STEP;
        }
        taken = taken || (i < earlier_count && nic_address_equal(address, earlier[i]));
    }
    return taken;
}

int floor_addresses_expand(const struct floor_addresses *given,
                           const struct config *cluster,
                           const char *flag,
                           struct nic_address addresses[VOTERS_MAX],
                           struct fault *fault)
{
    ASSERT(cluster->node_count <= VOTERS_MAX);
    if (given->port == 0 && given->count != cluster->node_count) {
        return fault_set(fault, FAULT_USAGE,
                         "--%s: give one address for each of the %u nodes, in the order of their "
                         "ids, or only a port",
                         flag, cluster->node_count);
    }
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        const struct config_node *node = &cluster->nodes[i];
        char text[NIC_ADDRESS_BYTES];
        if (given->port != 0 && (strcmp(node->spec, "udp") != 0 || !ip_is_set(node->address.ip))) {
            return fault_set(fault, FAULT_USAGE,
                             "--%s: the address of node %u is unknown or belongs to its DPDK port: "
                             "give another HOST:PORT for each node",
                             flag, node->id);
        }
        addresses[i] = given->list[i];
        if (given->port != 0) {
            addresses[i] = (struct nic_address){node->address.ip, given->port};
        }
        if (is_taken(addresses[i], cluster, addresses, i)) {
            return fault_set(fault, FAULT_USAGE,
                             "--%s: a node, one of its groups or another floor server has the "
                             "address %s too: give another HOST:PORT for each node",
                             flag, nic_address_text(addresses[i], text));
        }
    }
    return 0;
}

/* config.c: answers questions about a configuration that was read. See config.h. */
#include "engine/config/config.h"

#include "engine/config/schema.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

bool config_same_host(const struct config_node *a, const struct config_node *b)
{
    const struct ip_address own = a->address.ip;
    const struct ip_address other = b->address.ip;
    return strcasecmp(a->host, b->host) == 0 &&
           (ip_equal(own, other) || (ip_is_loopback(own) && ip_is_loopback(other)));
}

bool config_same_data(const struct config_node *a, const struct config_node *b)
{
    return a->data[0] != '\0' && strcmp(a->data, b->data) == 0 && config_same_host(a, b) &&
           a->listen.port == 0 && b->listen.port == 0;
}

uint16_t config_node_port(const struct config_node *node)
{
    return node->host[0] != '\0' ? node->port : node->address.port;
}

struct nic_address config_lifeline_address(const struct config_node *node)
{
    bool lacks_port = ip_is_set(node->lifeline.ip) && node->lifeline.port == 0;
    return (struct nic_address){node->lifeline.ip,
                                lacks_port ? config_node_port(node) : node->lifeline.port};
}

const struct config_node *
config_node_of(const struct config *config, uint32_t id, struct fault *fault)
{
    ASSERT(config->node_count >= 1);
    ASSERT(config->node_count <= NODES_MAX);
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct config_node *node = &config->nodes[i];
        if (node->id != id) {
            continue;
        }
        if (config->durability == CONFIG_DSYNC && node->data_fault[0] != '\0') {
            fault_set(fault, FAULT_USAGE, "%s", node->data_fault);
            return nullptr;
        }
        if (config->durability == CONFIG_DSYNC && node->data[0] == '\0') {
            fault_set(fault, FAULT_USAGE,
                      "`data` is missing in [node %u]: the folder or device of its log", id);
            return nullptr;
        }
        return node;
    }
    char ids[64] = "";
    uint32_t at = 0;
    for (uint32_t i = 0; i < config->node_count; i++) {
        at += (uint32_t)snprintf(ids + at, sizeof ids - at, " %u", config->nodes[i].id);
    }
    fault_set(fault, FAULT_USAGE, "no [node %u] in the configuration; there are:%s", id, ids);
    return nullptr;
}

struct nic_address config_listen_address(const struct config_node *node, enum nic_kind kind)
{
    if (node->listen.port == 0 || node->address.port == 0) {
        return node->address;
    }
    if (ip_is_any(node->listen.ip) && kind != NIC_UDP) {
        return (struct nic_address){node->address.ip, node->listen.port};
    }
    if (!ip_is_set(node->listen.ip) && ip_is_v6(node->address.ip)) {
        return (struct nic_address){IP_V6_ANY, node->listen.port};
    }
    return node->listen;
}

int config_check_voters(const struct config *config, const char *path, struct fault *fault)
{
    if (config->node_count <= VOTERS_MAX) {
        return 0;
    }
    fault_set(fault, FAULT_USAGE,
              "%.200s lists %u nodes, but at most %u can vote: list only these, and add further "
              "nodes with `thole member add` when the cluster runs",
              path, config->node_count, VOTERS_MAX);
    return -EINVAL;
}

void config_default_local(struct config *config, uint32_t node_count)
{
    ASSERT(node_count >= 1);
    ASSERT(node_count <= VOTERS_MAX);
    config_keys_reset(config);
    config->cluster = 1;
    config->node_count = node_count;
    memcpy(config->spec, "ring", sizeof "ring");
    for (uint32_t i = 0; i < node_count; i++) {
        struct config_node *node = &config->nodes[i];
        node->id = (uint8_t)(i + 1);
        node->address = (struct nic_address){.ip = IP_V4(0x0a6f0001u + i), .port = 7000};
        memcpy(node->spec, "ring", sizeof "ring");
        snprintf(node->data, CONFIG_PATH_BYTES, "n%u", i + 1);
    }
}

/* group.c: see group.h. */
#include "engine/config/group.h"

#include "engine/base/crc.h"
#include "engine/base/min_max.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

constexpr uint64_t ID_STEP = 0x9e3779b97f4a7c15;
#define DATA_SUFFIX_MAX "/group63"
constexpr uint64_t JUMP_MULTIPLIER = 2862933555777941757;

static_assert(GROUPS_MAX == 64, "DATA_SUFFIX_MAX contains the last number");

static void move_port(uint16_t *port, uint32_t group)
{
    if (*port != 0) {
        ASSERT(*port + GROUP_PORT_STEP * group <= UINT16_MAX);
        *port = (uint16_t)(*port + GROUP_PORT_STEP * group);
    }
}

/* Logs and backups store only this id. A hash has a direction: the id of group 1 follows from that
 * of group 0, but not the reverse, so two files that were swapped are recognized. */
uint64_t config_group_id(uint64_t cluster, uint32_t group)
{
    uint64_t mixed = cluster + group * ID_STEP;
    mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9ull;
    mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111ebull;
    return group == 0 ? cluster : mixed ^ (mixed >> 31);
}

bool config_group_data(const char *data,
                       bool is_device,
                       uint32_t group,
                       char out[CONFIG_PATH_BYTES])
{
    size_t length = strlen(data);
    if (group == 0 || length == 0) {
        return snprintf(out, CONFIG_PATH_BYTES, "%s", data) < (int)CONFIG_PATH_BYTES;
    }
    const char *joint = is_device ? "." : data[length - 1] == '/' ? "group" : "/group";
    return snprintf(out, CONFIG_PATH_BYTES, "%s%s%u", data, joint, group) < (int)CONFIG_PATH_BYTES;
}

static void move_data(struct config_node *node, uint32_t group)
{
    char data[CONFIG_PATH_BYTES] = "";
    bool fits = config_group_data(node->data, node->data_is_device, group, data);
    ASSERT(fits);
    memcpy(node->data, data, sizeof data);
}

void config_group(const struct config *all, uint32_t group, struct config *one)
{
    ASSERT(group < all->group_count);
    if (one != all) {
        *one = *all;
    }
    one->cluster = config_group_id(one->cluster, group);
    one->group_count = 1;
    one->given &= ~(1u << CONFIG_KEY_GROUPS);
    for (uint32_t i = 0; i < one->node_count; i++) {
        move_port(&one->nodes[i].port, group);
        move_port(&one->nodes[i].address.port, group);
        move_port(&one->nodes[i].listen.port, group);
        move_port(&one->nodes[i].lifeline.port, group);
        move_data(&one->nodes[i], group);
    }
}

static int check_node(const struct config_node *node, uint32_t count, struct fault *fault)
{
    uint32_t port_range = GROUP_PORT_STEP * (count - 1);
    uint32_t port =
        max_u32(config_node_port(node), max_u32(node->listen.port, node->lifeline.port));
    if (port + port_range > UINT16_MAX) {
        return fault_set(fault, FAULT_USAGE,
                         "group %u of [node %u] would have port %u, because each group adds %u: "
                         "give the node a port of at most %u",
                         count - 1, node->id, port + port_range, GROUP_PORT_STEP,
                         UINT16_MAX - port_range);
    }
    if (count > 1 && strlen(node->data) + strlen(DATA_SUFFIX_MAX) >= CONFIG_PATH_BYTES) {
        return fault_set(fault, FAULT_USAGE,
                         "`data` of [node %u] is too long for the folders of groups: shorten it",
                         node->id);
    }
    return 0;
}

/* Check that no further group of `node` takes the port or the log of `other`. Two further groups
 * can collide only if such a pair does too. */
static int check_pair(const struct config_node *node,
                      const struct config_node *other,
                      uint32_t count,
                      struct fault *fault)
{
    for (uint32_t group = 1; group < count && config_same_host(node, other); group++) {
        struct config_node moved = *node;
        move_data(&moved, group);
        if (config_node_port(node) + GROUP_PORT_STEP * group == config_node_port(other) &&
            ip_equal(node->address.ip, other->address.ip)) {
            return fault_set(
                fault, FAULT_USAGE,
                "group %u of [node %u] would have port %u, which [node %u] has, because "
                "each group adds %u: give nodes on one host ports such as 7001 and 7002",
                group, node->id, config_node_port(other), other->id, GROUP_PORT_STEP);
        }
        if (config_same_data(&moved, other)) {
            return fault_set(fault, FAULT_USAGE,
                             "group %u of [node %u] would have its log in the `data` of [node %u]: "
                             "give that node another folder",
                             group, node->id, other->id);
        }
    }
    return 0;
}

int config_check_group_count(const struct config *all, struct fault *fault)
{
    ASSERT(all->group_count >= 1 && all->group_count <= GROUPS_MAX);
    for (uint32_t group = 1; group < all->group_count; group++) {
        uint64_t id = config_group_id(all->cluster, group);
        if (id == 0 || id == all->cluster) {
            return fault_set(fault, FAULT_USAGE,
                             "group %u would have no id of its own: choose another `id`", group);
        }
    }
    for (uint32_t i = 0; i < all->node_count; i++) {
        if (check_node(&all->nodes[i], all->group_count, fault) != 0) {
            return fault_errno(fault);
        }
        for (uint32_t j = 0; j < all->node_count; j++) {
            if (check_pair(&all->nodes[i], &all->nodes[j], all->group_count, fault) != 0) {
                return fault_errno(fault);
            }
        }
    }
    return 0;
}

int config_check_group(const struct config *all,
                       const char *path,
                       uint32_t group,
                       struct fault *fault)
{
    if (group < all->group_count) {
        return 0;
    }
    fault_set(fault, FAULT_USAGE,
              "there is no group %u: the last group of %.200s is %u; `groups` in [cluster] sets "
              "their number",
              group, path, all->group_count - 1);
    return -EINVAL;
}

/* The jump consistent hash (Lamping and Veach, 2014) of the key's CRC-32C. It divides integers, so
 * that the result depends on no rounding. */
uint32_t config_group_of_key(const void *key, uint64_t key_bytes, uint32_t count)
{
    ASSERT(count >= 1);
    uint64_t state = key_bytes == 0 ? 0 : crc32c(0, key, key_bytes);
    uint64_t group = 0;
    for (uint64_t next = 0; next < count; next = ((group + 1) << 31) / ((state >> 33) + 1)) {
        group = next;
        state = state * JUMP_MULTIPLIER + 1;
    }
    return (uint32_t)group;
}

/* local_log.c: see local_log.h. */
#include "engine/tools/cluster/local_log.h"

#include "engine/tools/common/create_log.h"
#include "engine/tools/common/tool_disk.h"
#include "storage/kernel/disk_lock.h"

#include <limits.h>

static bool log_path(const struct config_node *node, char path[PATH_MAX])
{
    return node->data[0] != '\0' && data_log_path(node->data, path, PATH_MAX);
}

/* Whether the log at `path` belongs to this node. */
static bool is_log_of(const struct config *config,
                      const struct config_node *node,
                      const char *path,
                      struct superblock *superblock)
{
    return tool_disk_superblock(path, superblock) && superblock->cluster == config->cluster &&
           superblock->node == node->id;
}

void local_log_find_processes(const struct config *config, struct node_answer answers[NODES_MAX])
{
    ASSERT(config->node_count <= NODES_MAX);
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct config_node *node = &config->nodes[i];
        char path[PATH_MAX];
        struct disk_lock_owner owner;
        struct superblock superblock;
        if (!answers[i].reachable && log_path(node, path) && disk_lock_owner_find(path, &owner) &&
            is_log_of(config, node, path, &superblock)) {
            answers[i].pid = owner.pid;
            answers[i].stopped = owner.stopped;
            answers[i].age_s = owner.age_s;
        }
    }
}

bool local_log_is_unused(const struct config *config,
                         const struct config_node *node,
                         struct superblock *superblock)
{
    char path[PATH_MAX];
    struct disk_lock_owner owner;
    return log_path(node, path) && !disk_lock_owner_find(path, &owner) &&
           is_log_of(config, node, path, superblock) && superblock->incarnation == 0 &&
           superblock->bootstrapped == 0;
}

bool local_log_waits_to_join(const struct config *config, uint8_t id)
{
    const struct config_node *node = config_node_of(config, id, &(struct fault){});
    char path[PATH_MAX];
    struct superblock found;
    return node != nullptr && log_path(node, path) && is_log_of(config, node, path, &found) &&
           found.joins_only != 0 && found.entry_term == 0 && found.bootstrapped == 0;
}

bool local_log_has_family(const struct config *config, const struct config_node *node)
{
    char path[PATH_MAX];
    struct superblock found;
    if (config->durability == CONFIG_MEMORY || !log_path(node, path) ||
        !is_log_of(config, node, path, &found) || found.bootstrapped == 0) {
        return false;
    }
    bool has = false;
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        has = has || (ip_is_v6(node->address.ip) ? found.members_ipv6.ports[i]
                                                 : found.members.members[i].port) != 0;
    }
    return has;
}

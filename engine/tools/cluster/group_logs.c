/* group_logs.c: see group_logs.h. */
#include "engine/tools/cluster/group_logs.h"

#include "engine/config/group.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/common/tool_disk.h"

#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

/* Read the superblock of the log at the place of a group. False: there is none. */
static bool
read_place(const char *data, uint32_t group, char path[PATH_MAX], struct superblock *superblock)
{
    char folder[CONFIG_PATH_BYTES];
    return group_logs_data(data, group, folder) && data_log_path(folder, path, PATH_MAX) &&
           access(path, F_OK) == 0 && tool_disk_superblock(path, superblock);
}

/* The cluster id in the node's log at the place of a group; 0: there is no such log. */
static uint64_t
stored_cluster(const struct config *config, uint8_t node, uint32_t group, char path[PATH_MAX])
{
    struct superblock superblock;
    struct fault ignored = {0};
    const struct config_node *self = config_node_of(config, node, &ignored);
    bool is_there = self != nullptr && config->durability == CONFIG_DSYNC &&
                    read_place(self->data, group, path, &superblock) && superblock.node == node;
    return is_there ? superblock.cluster : 0;
}

bool group_logs_data(const char *data, uint32_t group, char out[CONFIG_PATH_BYTES])
{
    struct stat status;
    bool is_device = stat(data, &status) == 0 && S_ISBLK(status.st_mode);
    return config_group_data(data, is_device, group, out);
}

const struct config_node *
group_logs_node(const char *path, uint32_t id, struct config *config, struct fault *fault)
{
    if (groups_config(path, config, fault) != 0) {
        return nullptr;
    }
    const struct config_node *node = config_node_of(config, id, fault);
    if (node != nullptr && config->durability == CONFIG_MEMORY) {
        fault_set(fault, FAULT_USAGE,
                  "%s sets `durability = memory`, so its nodes have no logs to format or resize",
                  path);
    }
    return fault->code == 0 ? node : nullptr;
}

bool group_logs_has(const struct config *group, uint8_t node)
{
    char path[PATH_MAX];
    return stored_cluster(group, node, 0, path) == group->cluster;
}

int group_logs_check(const struct config *file, uint8_t node, struct fault *fault)
{
    return group_logs_check_places(file, node, UINT64_MAX, fault);
}

int group_logs_check_places(const struct config *file,
                            uint8_t node,
                            uint64_t places,
                            struct fault *fault)
{
    char path[PATH_MAX] = "";
    for (uint32_t place = GROUPS_MAX; place-- > 0;) {
        uint64_t stored = (places >> place & 1) != 0 ? stored_cluster(file, node, place, path) : 0;
        uint32_t owner = 0;
        while (owner < GROUPS_MAX && config_group_id(file->cluster, owner) != stored) {
            owner++;
        }
        if (stored == 0 || owner == GROUPS_MAX) {
            continue;
        }
        if (owner != place) {
            return fault_set(fault, FAULT_ENVIRONMENT,
                             "%.200s is the log of group %u, in the place of group %u: move each "
                             "log back, or correct the mounts and links",
                             path, owner, place);
        }
        if (place >= file->group_count) {
            return fault_set(fault, FAULT_USAGE,
                             "%.200s is the log of group %u, but the last group of the "
                             "configuration is %u: set `groups = %u` in [cluster]",
                             path, place, file->group_count - 1, place + 1);
        }
    }
    return 0;
}

int group_logs_check_order(const char *data, struct fault *fault)
{
    char first_path[PATH_MAX];
    char path[PATH_MAX];
    struct superblock first;
    struct superblock other;
    uint32_t count = group_logs_count(data);
    if (count == 1 || !read_place(data, 0, first_path, &first)) {
        return 0;
    }
    for (uint32_t group = 1; group < count; group++) {
        if (read_place(data, group, path, &other) &&
            other.cluster != config_group_id(first.cluster, group)) {
            return fault_set(fault, FAULT_ENVIRONMENT,
                             "%.200s and %.200s are not the logs of groups 0 and %u of one "
                             "cluster: move each log back, or correct the mounts and links",
                             first_path, path, group);
        }
    }
    return 0;
}

bool group_logs_exists(const char *data, uint32_t group)
{
    char folder[CONFIG_PATH_BYTES];
    char path[PATH_MAX];
    return group_logs_data(data, group, folder) && data_log_path(folder, path, sizeof path) &&
           access(path, F_OK) == 0;
}

uint64_t group_logs_cluster(const char *data, uint32_t group)
{
    char path[PATH_MAX];
    struct superblock superblock;
    return read_place(data, group, path, &superblock) ? superblock.cluster : 0;
}

uint32_t group_logs_count(const char *data)
{
    for (uint32_t group = GROUPS_MAX - 1; group > 0; group--) {
        if (group_logs_exists(data, group)) {
            return group + 1;
        }
    }
    return 1;
}

bool group_logs_has_any(const char *data)
{
    struct stat status;
    if (stat(data, &status) == 0 && S_ISBLK(status.st_mode)) { /* It exists also without a log. */
        return group_logs_cluster(data, 0) != 0;
    }
    return group_logs_exists(data, group_logs_count(data) - 1);
}

uint32_t group_logs_count_places(const char *data)
{
    char folder[CONFIG_PATH_BYTES];
    struct stat status;
    for (uint32_t group = GROUPS_MAX - 1; group > 0; group--) {
        if (group_logs_data(data, group, folder) && lstat(folder, &status) == 0) {
            return group + 1;
        }
    }
    return 1;
}

const char *group_logs_enter(const char *data)
{
    static char folder[CONFIG_PATH_BYTES];
    if (!groups_is_one_of_many() || groups_current() == 0) {
        return data;
    }
    /* No group has a path that is too long, and none has the empty one. */
    return group_logs_data(data, groups_current(), folder) ? folder : "";
}

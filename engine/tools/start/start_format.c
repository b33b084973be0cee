/* start_format.c: `thole start --format` creates the logs that are missing; see start.h.
 *
 * It runs unattended, so it is stricter than `thole format`: whatever has the name of a log stays,
 * even a file without content. Recovery then says what is wrong with that.
 */
#include "engine/tools/start/start.h"

#include "engine/config/group.h"
#include "engine/tools/cluster/group_logs.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/create_log.h"

#include <errno.h>
#include <sys/stat.h>

/* A disk that fails is not empty. create_log() refuses a folder with other files. */
static bool is_empty_place(const char *data)
{
    char path[PATH_MAX];
    struct stat status;
    if (!data_log_path(data, path, sizeof path)) {
        return false;
    }
    if (stat(path, &status) == 0) {
        return S_ISBLK(status.st_mode) && create_log_check(data, &(struct fault){0}) == 0;
    }
    return errno == ENOENT && lstat(path, &status) != 0;
}

/* Sets of groups: those whose logs are this node's, and those whose places hold other logs. */
struct found_logs {
    uint64_t own;
    uint64_t foreign;
};

static struct found_logs find_logs(const struct node_config *config)
{
    static struct config group; /* Large. */
    struct found_logs found = {0};
    for (uint32_t i = 0; i < config->file->group_count; i++) {
        config_group(config->file, i, &group);
        if (group_logs_has(&group, config->self->id)) {
            found.own |= 1ull << i;
        } else if (group_logs_cluster(config->self->data, i) != 0) {
            found.foreign |= 1ull << i;
        }
    }
    return found;
}

/* Like any other failure of one disk, that of a format stops only its group. */
static int format_groups(const struct node_config *config, uint64_t groups, struct fault *fault)
{
    static struct config group; /* Large. */
    struct found_logs found = find_logs(config);
    if (found.foreign != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "--format creates nothing: %.200s has a log of another node, group or "
                         "cluster. Check `--node`, `id =`, `data =`, and the mounts and links",
                         config->self->data);
    }
    for (; groups != 0; groups &= groups - 1) {
        uint32_t number = (uint32_t)__builtin_ctzll(groups);
        config_group(config->file, number, &group);
        const struct config_node *self = config_node_of(&group, config->self->id, fault);
        const struct format_flags flags = {.joins_only = true};
        if (self != nullptr && format_node_log(&group, self, flags, fault) == 0) {
            found.own |= 1ull << number;
        } else if (found.own == 0) {
            return fault_errno(fault);
        } else {
            (void)command_fail(fault);
            *fault = (struct fault){0};
        }
    }
    return 0;
}

int start_format_missing(const struct node_config *config, uint64_t groups, struct fault *fault)
{
    const struct config *file = config->file;
    char data[CONFIG_PATH_BYTES];
    uint64_t empty = 0;
    for (uint32_t i = 0; i < file->group_count && file->durability == CONFIG_DSYNC; i++) {
        bool is_empty = (groups >> i & 1) != 0 && group_logs_data(config->self->data, i, data) &&
                        is_empty_place(data);
        empty |= is_empty ? 1ull << i : 0;
    }
    if (empty == 0) {
        return 0;
    }
    return group_logs_check(file, config->self->id, fault) != 0
               ? fault_errno(fault)
               : format_groups(config, empty, fault);
}

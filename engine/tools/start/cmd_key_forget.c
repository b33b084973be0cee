/* cmd_key_forget.c: `thole key forget`: let a stopped node start without keys.
 *
 * It is no flag of `thole start`, which could stay in a service and act at every start.
 */
#include "engine/base/text/name.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/common/tool_disk.h"
#include "storage/layout/superblock.h"

#include <inttypes.h>

struct key_forget {
    const char *path;
    uint32_t node;
};

static const struct option_row key_forget_options[] = {
    OPTION_CONFIG(struct key_forget, path),
    OPTION_GROUP,
    {"node", "N", "Change the logs of this node", OPTION_NODE(struct key_forget, node),
     .required = true},
    {0},
};

/* Returns 0 or -errno. */
static int clear_protection(struct tool_disk *tool,
                            const struct config *config,
                            const struct config_node *node,
                            struct fault *fault)
{
    uint8_t *page = mem_alloc(&tool->mem, "superblock page", 1, PAGE_BYTES, PAGE_BYTES);
    struct superblock_set set;
    if (superblock_load(tool->disk, page, &set, fault) != 0) {
        return fault_errno(fault);
    }
    struct superblock next = set.newest;
    if (next.cluster != config->cluster || next.node != node->id) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "the log in %.200s belongs to node %u of cluster %016" PRIx64
                         ": check `--node`, `id =` and `data =`",
                         node->data, next.node, next.cluster);
    }
    if (next.protection == 0) {
        fprintf(stderr, "the log in %s requires no keys\n", name_shown(node->data).text);
        return 0;
    }
    next.protection = 0;
    next.sequence++;
    if (superblock_repair(tool->disk, page, &set, fault) == 0 &&
        superblock_store(tool->disk, page, &next, fault) == 0) {
        fprintf(stderr, "the log in %s no longer requires keys\n", name_shown(node->data).text);
    }
    return fault_errno(fault);
}

static int forget_in_group(void *arguments)
{
    static struct config config; /* Large. */
    const struct key_forget *command = arguments;
    struct fault fault = {0};
    if (groups_config(command->path, &config, &fault) != 0) {
        return command_fail(&fault);
    }
    const struct config_node *node = config_node_of(&config, command->node, &fault);
    char path[PATH_MAX];
    struct tool_disk tool;
    if (node != nullptr && !data_log_path(node->data, path, sizeof path)) {
        fault_set(&fault, FAULT_ENVIRONMENT, "the path of the folder %.64s... is too long",
                  node->data);
    }
    if (node == nullptr || fault.code != 0 ||
        tool_disk_open(&tool, path, DISK_ACCESS_WRITE, PAGE_BYTES, &fault) != 0) {
        return command_fail(&fault);
    }
    int code = clear_protection(&tool, &config, node, &fault);
    tool_disk_close(&tool);
    return code != 0 ? command_fail(&fault) : 0;
}

static int key_forget_run(void *arguments)
{
    struct key_forget *command = arguments;
    struct fault fault = {0};
    if (groups_load(command->path, &fault) == 0 && groups_file()->durability == CONFIG_MEMORY) {
        fault_set(&fault, FAULT_USAGE,
                  "%s sets `durability = memory`, so its nodes have no logs that require keys",
                  command->path);
    }
    if (fault.code != 0) {
        return command_fail(&fault);
    }
    return groups_each(
        &(struct groups_job){groups_covered(), GROUPS_IN_TURN, false, forget_in_group, command});
}

const struct command command_key_forget = {
    .name = "key forget",
    .summary = "Let a stopped node start without keys",
    .usage = "[-c FILE] --node N",
    .help = "A log remembers that its node required keys, and the node then refuses to start with "
            "`keys = none`. This command makes the logs of a stopped node forget that. They "
            "remember it again at the next start with keys.\n\n"
            "A lost key file does not need this: a node starts with any new one."
            "\vExample:\n  thole key forget -c cluster.ini --node 1",
    .options = key_forget_options,
    .arguments = &(struct key_forget){0},
    .run = key_forget_run,
};

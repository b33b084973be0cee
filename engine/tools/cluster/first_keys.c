/* first_keys.c: see first_keys.h. */
#include "engine/tools/cluster/first_keys.h"

#include "engine/base/text/name.h"
#include "engine/config/group.h"
#include "engine/identity/node_mark.h"
#include "engine/keys/key_file.h"
#include "engine/tools/cluster/group_logs.h"
#include "engine/tools/common/key_store.h"

#include <errno.h>
#include <stdio.h>

bool first_keys_is_on_loopback(const struct config *file)
{
    for (const struct config_node *node = file->nodes; node < file->nodes + file->node_count;
         node++) {
        if (!ip_is_loopback(node->address.ip) ||
            !ip_is_loopback(config_listen_address(node, NIC_UDP).ip)) {
            return false;
        }
    }
    return true;
}

/* With `durability = memory` a node has no log, so only its mark shows that the cluster exists.
 * Otherwise a mark is that of another cluster, with the same id and port at another address. */
static bool runs_in_memory(const struct config *file, uint32_t node_index)
{
    static struct config group; /* Large. */
    if (file->durability != CONFIG_MEMORY) {
        return false;
    }
    for (uint32_t number = 0; number < file->group_count; number++) {
        config_group(file, number, &group);
        if (node_mark_exists(NODE_MARK_RUNNING, &group, &group.nodes[node_index])) {
            return true;
        }
    }
    return false;
}

static bool is_new(const struct config *file)
{
    for (uint32_t i = 0; i < file->node_count; i++) {
        if (group_logs_has_any(file->nodes[i].data) || runs_in_memory(file, i)) {
            return false;
        }
    }
    return true;
}

bool first_keys_are_due(const struct config *file)
{
    return key_file_path(file) != nullptr && key_file_is_lacking(file) &&
           first_keys_is_on_loopback(file) && is_new(file);
}

void first_keys_create(const struct config *file)
{
    if (!first_keys_are_due(file)) {
        return;
    }
    const char *path = key_file_path(file);
    struct fault fault = {0};
    int result = key_store_create_for_nodes(path, &fault);
    if (result == 0) {
        fprintf(stderr, "created %s: nodes and clients find their key there\n",
                name_shown(path).text);
    } else if (result != -EEXIST) { /* The command for another node was faster. */
        fprintf(stderr, "warning: %s\n", fault.text);
    }
}

/* Either way on would cut a node off from programs of 0.9.0 that run without keys: they ignore
 * sealed frames, and take `none` in their configuration for a file name. */
#define UPGRADE_ADVICE                                                                             \
    "; while 0.9.0 still runs in this cluster, set only the variable, or follow upgrading.md"

static int fault_lacking(const struct config *file, bool may_upgrade, struct fault *fault)
{
    const char *path = key_file_path(file);
    if (path == nullptr) {
        return fault_set(fault, FAULT_USAGE,
                         "a node needs keys, and a configuration from a pipe or with so long a "
                         "path has no " CONFIG_KEYS_DEFAULT
                         " beside it%s. Name a file from `thole key new nodes node` with "
                         "`keys` in [cluster] or with " KEYS_VARIABLE
                         "; or set either to `" CONFIG_KEYS_OFF
                         "`, so that any sender can read and change the log",
                         key_file_variable_remark());
    }
    fault_set(fault, FAULT_USAGE,
              "a node needs keys, but there is no " CONFIG_KEYS_DEFAULT
              " beside its configuration%s. To let any sender "
              "read and change the log, set `keys = " CONFIG_KEYS_OFF
              "` in [cluster] or " KEYS_VARIABLE "=" CONFIG_KEYS_OFF
              "%s. Otherwise give all nodes the same file: copy it "
              "from another node, or create it once with",
              key_file_variable_remark(), may_upgrade ? UPGRADE_ADVICE : "");
    fault_remedy(fault, "thole key new nodes node --output %s", name_path(path).text);
    return fault_errno(fault);
}

int first_keys_check(const struct config *file, struct fault *fault)
{
    if (!key_file_is_lacking(file)) {
        return 0;
    }
    return fault_lacking(file, !is_new(file) && key_file_variable_remark()[0] == '\0', fault);
}

void first_keys_advise(const struct config *file)
{
    struct fault fault = {0};
    if (key_file_is_lacking(file)) {
        (void)fault_lacking(file, false, &fault);
        fprintf(stderr, "before the start: %s\n", fault.text);
    }
}

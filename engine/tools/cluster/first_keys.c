/* first_keys.c: see first_keys.h. */
#include "engine/tools/cluster/first_keys.h"

#include "engine/base/text/name.h"
#include "engine/keys/key_file.h"
#include "engine/tools/cluster/group_logs.h"
#include "engine/tools/common/key_store.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

bool first_keys_is_on_loopback(const struct config *file)
{
    for (const struct config_node *node = file->nodes; node < file->nodes + file->node_count;
         node++) {
        if (!nic_is_loopback(node->address.ipv4) ||
            !nic_is_loopback(config_listen_address(node, NIC_UDP).ipv4)) {
            return false;
        }
    }
    return true;
}

/* A file counts even if it cannot be read. A device exists also without a log. */
static bool has_log(const char *data, uint32_t group)
{
    struct stat status;
    return stat(data, &status) == 0 &&
           (S_ISBLK(status.st_mode) ? group_logs_cluster(data, group) != 0
                                    : group_logs_exists(data, group));
}

static bool is_new(const struct config *file)
{
    for (uint32_t i = 0; i < file->node_count; i++) {
        for (uint32_t group = 0; group < file->group_count; group++) {
            if (has_log(file->nodes[i].data, group)) {
                return false;
            }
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

void first_keys_advise(const struct config *file)
{
    struct fault fault = {0};
    if (key_file_is_lacking(file)) {
        (void)key_file_fault_lacking(file, &fault);
        fprintf(stderr, "before the start: %s\n", fault.text);
    }
}

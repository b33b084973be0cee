/* check_node.c: see check_node.h. */
#include "engine/tools/admin/check_node.h"

#include "engine/base/clock.h"
#include "engine/config/group.h"
#include "engine/config/host_watch.h"
#include "engine/identity/node_mark.h"
#include "engine/tools/cluster/cluster_command.h"
#include "engine/tools/cluster/group_agreement.h"
#include "engine/tools/cluster/standing.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/common/own_address.h"
#include "engine/tools/common/own_node.h"
#include "engine/tools/common/tool_disk.h"

#include <stdio.h>

constexpr uint32_t PAUSE_NS = 50'000'000; /* Between two examinations. */

struct node_check {
    uint8_t node;
    bool is_own; /* It was given as `auto`. */
    uint64_t wait_ns;
    struct standing standings[GROUPS_MAX]; /* By group. */
};

/* A copied file can name the node of another installation, with the same id and keys. A node behind
 * a NAT or on a DPDK port rightly answers at an address that the kernel lacks, so its log decides.
 */
static bool runs_elsewhere(const struct cluster_view *cluster, const struct standing *standing)
{
    static struct config group; /* Large. */
    if (!own_address_is_missing(standing->address.ip)) {
        return false;
    }
    config_group(groups_file(), cluster->group, &group);
    const struct config_node *self = &group.nodes[answers_slot_of(&group, standing->node)];
    if (self->listen.port == 0 && !node_mark_exists(NODE_MARK_RUNNING, &group, self)) {
        return true;
    }
    char path[PATH_MAX];
    struct superblock found;
    return group.durability == CONFIG_DSYNC && data_log_path(self->data, path, sizeof path) &&
           tool_disk_superblock(path, &found) && found.store != standing->own.sender.store;
}

/* Returns whether another examination may give a better result. All groups are examined each time,
 * so that the verdict is about one process. */
static bool examine(struct node_check *check, const struct cluster_set *groups, uint64_t timeout_ns)
{
    bool counts = true;
    for (uint32_t i = 0; i < groups->count; i++) {
        groups->views[i]->status_timeout_ns = timeout_ns;
    }
    cluster_set_look(groups, plan_status);
    for (uint32_t i = 0; i < groups->count; i++) {
        struct cluster_view *cluster = groups->views[i];
        struct standing *standing = &check->standings[cluster->group];
        standing_find(cluster, check->node, standing);
        if (check->is_own && standing->kind == STANDING_COUNTS &&
            runs_elsewhere(cluster, standing)) {
            standing->kind = STANDING_ELSEWHERE;
        }
        counts = counts && standing->kind == STANDING_COUNTS;
    }
    return !counts && groups->views[0]->denied.code == 0;
}

/* The first examination is short, because a node that is down must not delay a probe. */
static int await_node(const struct cluster_set *groups, void *context, struct fault *fault)
{
    struct node_check *check = context;
    bool goes_on = examine(check, groups, ASK_RESEND_NS) && examine(check, groups, ASK_TIMEOUT_NS);
    while (goes_on && cluster_waited_ns(groups->views[0]) < check->wait_ns) {
        if (cluster_set_follow_hosts(groups, fault) != 0) {
            return fault_errno(fault);
        }
        for (uint32_t slot = 0; slot < NODES_MAX; slot++) {
            host_watch_set_rate(host_watch_of_client(), slot, HOST_WATCH_OFTEN);
        }
        clock_sleep_ns(PAUSE_NS);
        goes_on = examine(check, groups, ASK_TIMEOUT_NS);
    }
    cluster_look(groups->views[0], plan_facts);
    return group_agreement_check(groups->views[0], fault);
}

static int print_standing(struct cluster_view *cluster, void *context)
{
    const struct standing *standing = &((struct node_check *)context)->standings[cluster->group];
    char text[STANDING_TEXT_BYTES];
    puts(standing_explain(standing, text));
    return standing->kind == STANDING_COUNTS ? 0 : FAULT_FAILED;
}

int check_node_run(const char *path, uint8_t node, uint64_t wait_ns)
{
    static struct node_check check; /* Large. */
    struct fault fault = {0};
    check.is_own = node == NODE_AUTO;
    if (groups_load_for_node(path, &fault) != 0 ||
        own_node_resolve(groups_file(), &node, &fault) != 0) {
        return command_fail(&fault);
    }
    check.node = node;
    check.wait_ns = wait_ns;
    const struct cluster_flags flags = {.path = path, .look = await_node};
    return cluster_run(&flags, nullptr, print_standing, &check);
}

/* cluster_command.c: see cluster_command.h. */
#include "engine/tools/cluster/cluster_command.h"

#include "engine/config/host_watch.h"
#include "engine/tools/cluster/group_agreement.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/groups.h"

#include <stdlib.h>
#include <string.h>

int cluster_set_add(struct cluster_set *set, uint32_t group, const char *path, struct fault *fault)
{
    static struct config config; /* Large. */
    struct cluster_view *view = malloc(sizeof *view);
    if (view == nullptr) {
        return fault_set(fault, FAULT_ENVIRONMENT, "no memory to ask the nodes");
    }
    config_group(groups_file(), group, &config);
    if (cluster_open(view, &config, path, fault) != 0) {
        free(view);
        return fault_errno(fault);
    }
    view->group = group;
    view->has_other_groups = groups_file()->group_count > 1;
    set->views[set->count++] = view;
    return 0;
}

void cluster_set_close(struct cluster_set *set)
{
    for (; set->count > 0; set->count--) {
        cluster_close(set->views[set->count - 1]);
        free(set->views[set->count - 1]);
    }
}

static void move_host(struct cluster_view *view, const char *host, struct ip_address ip)
{
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        struct config_node *node = &view->config.nodes[i];
        if (strcmp(node->host, host) == 0) {
            node->address = view->listed[node->id] = (struct nic_address){ip, node->port};
            client_offer_address(view->client, node->id, node->address);
        }
    }
}

int cluster_set_follow_hosts(const struct cluster_set *set, struct fault *fault)
{
    struct host_watch *watch = host_watch_of_client();
    if (host_watch_follow(groups_file(), fault) != 0) {
        return fault_errno(fault);
    }
    for (uint32_t slot = 0; slot < NODES_MAX; slot++) {
        struct nic_address address;
        bool has_moved = host_watch_collect(watch, slot, &address);
        for (uint32_t i = 0; i < set->count && has_moved; i++) {
            move_host(set->views[i], host_watch_name(watch, slot), address.ip);
        }
    }
    return 0;
}

int cluster_look_at_health(const struct cluster_set *groups, void *context, struct fault *fault)
{
    (void)context;
    (void)fault;
    cluster_set_look(groups, plan_examination);
    cluster_set_look(groups, plan_trends);
    group_agreement_judge(groups);
    return 0;
}

int cluster_look_at_members(const struct cluster_set *groups, void *context, struct fault *fault)
{
    (void)context;
    cluster_set_look(groups, plan_status);
    cluster_look(groups->views[0], plan_facts);
    return group_agreement_check(groups->views[0], fault);
}

/* ---- A whole command. ---- */

struct cluster_job {
    const struct cluster_flags *flags;
    bool (*work)(struct cluster_view *cluster, void *context);
    int (*print)(struct cluster_view *cluster, void *context);
    void *context;
    struct cluster_set groups;
    int code;
    bool has_fault;
};

static int run_group(void *context)
{
    struct cluster_job *job = context;
    struct cluster_view *cluster =
        job->groups.views[groups_current() - job->groups.views[0]->group];
    bool has_result =
        cluster->denied.code == 0 && (job->work == nullptr || job->work(cluster, job->context));
    int code = has_result && cluster->denied.code == 0 ? job->print(cluster, job->context) : 0;
    const struct fault *fault = cluster->denied.code != 0 ? &cluster->denied : &cluster->fault;
    ASSERT(has_result || fault->code != 0);
    job->has_fault |= fault->code != 0;
    return fault->code != 0 ? command_fail(fault) : code;
}

/* FAULT_INTERNAL ends --watch. */
static int run_once(void *context)
{
    struct cluster_job *job = context;
    const struct cluster_flags *flags = job->flags;
    struct fault fault = {0};
    if ((flags->watch && cluster_set_follow_hosts(&job->groups, &fault) != 0) ||
        (flags->look != nullptr && flags->look(&job->groups, job->context, &fault) != 0)) {
        job->code = command_fail(&fault);
        return FAULT_INTERNAL;
    }
    job->code = groups_each(
        &(struct groups_job){job->groups.count, GROUPS_IN_TURN, flags->json, run_group, job});
    return job->has_fault || job->code == FAULT_ENVIRONMENT ? FAULT_INTERNAL : job->code;
}

int cluster_run(const struct cluster_flags *flags,
                bool (*work)(struct cluster_view *cluster, void *context),
                int (*print)(struct cluster_view *cluster, void *context),
                void *context)
{
    struct cluster_job job = {flags, work, print, context};
    struct fault fault = {0};
    if (groups_load(flags->path, &fault) != 0 ||
        (flags->look == nullptr && groups_require_one(&fault) != 0) ||
        group_agreement_check_key(flags->path, &fault) != 0) {
        return command_fail(&fault);
    }
    int code = 0;
    for (uint32_t i = 0; code == 0 && i < (flags->look != nullptr ? groups_covered() : 1); i++) {
        code = cluster_set_add(&job.groups, groups_current() + i, flags->path, &fault);
    }
    if (code == 0) {
        (void)command_watch(flags->watch, flags->json, run_once, &job);
    }
    cluster_set_close(&job.groups);
    return code != 0 ? command_fail(&fault) : job.code;
}

/* cmd_check.c: `thole check`: the health of a cluster as one line and an exit code, for monitoring
 * and for scripts that wait. */
#include "engine/base/clock.h"
#include "engine/tools/admin/check_node.h"
#include "engine/tools/cluster/cluster_command.h"
#include "engine/tools/cluster/group_agreement.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/common/own_node.h"

#include <stdio.h>

constexpr uint32_t PAUSE_NS = 50'000'000; /* Between two examinations. */

struct check {
    struct cluster_flags flags;
    uint8_t node;     /* 0: the whole cluster. */
    uint64_t wait_ns; /* 0: query once. */
    /* By group: the last time at which the nodes' files did not contradict each other. */
    uint64_t agreed_ns[GROUPS_MAX];
    bool files_contradict[GROUPS_MAX];
};

static const struct option_row check_options[] = {
    OPTION_CONFIG(struct check, flags.path),
    OPTION_GROUP,
    {"node", "N",
     "Check only that this node counts in the quorum; `auto` as with `thole start`, and then it "
     "must run on this machine",
     OPTION_READ(struct check, node, own_node_read)},
    {"wait", "DURATION", "Wait up to DURATION for the check to pass",
     OPTION_DURATION(struct check, wait_ns, 0, UINT64_MAX)},
    {0},
};

/* A node reports a contradiction between the files for a while after one was corrected. So it ends
 * the wait only when it lasts longer than that. */
static bool is_worth_waiting(struct check *check, struct cluster_view *cluster)
{
    uint64_t now_ns = cluster_waited_ns(cluster);
    uint64_t *agreed_ns = &check->agreed_ns[cluster->group];
    *agreed_ns = cluster->health.mismatch ? *agreed_ns : now_ns;
    bool contradict =
        check->wait_ns > 0 && now_ns - *agreed_ns > 3 * cluster->config.election_max_ns;
    check->files_contradict[cluster->group] = contradict;
    return !cluster->health.healthy && !contradict && cluster->denied.code == 0 &&
           now_ns < check->wait_ns;
}

static int wait_healthy(const struct cluster_set *groups, void *context, struct fault *fault)
{
    struct cluster_set unhealthy = *groups;
    while (unhealthy.count > 0) {
        const struct cluster_set examined = unhealthy;
        cluster_set_look(&examined, plan_examination);
        unhealthy.count = 0;
        for (uint32_t i = 0; i < examined.count; i++) {
            if (is_worth_waiting(context, examined.views[i])) {
                unhealthy.views[unhealthy.count++] = examined.views[i];
            }
        }
        if (unhealthy.count > 0 && cluster_set_follow_hosts(groups, fault) != 0) {
            return fault_errno(fault);
        }
        clock_sleep_ns(unhealthy.count > 0 ? PAUSE_NS : 0);
    }
    cluster_set_look(groups, plan_trends);
    group_agreement_judge(groups);
    return 0;
}

static int print_verdict(struct cluster_view *cluster, void *context)
{
    const struct check *check = context;
    char line[HEALTH_LINE_BYTES];
    puts(health_line(&cluster->health, line));
    return cluster->health.healthy                   ? 0
           : check->files_contradict[cluster->group] ? FAULT_USAGE
                                                     : FAULT_FAILED;
}

static int check_run(void *arguments)
{
    struct check *check = arguments;
    if (check->node != 0) {
        return check_node_run(check->flags.path, check->node, check->wait_ns);
    }
    return cluster_run(&check->flags, nullptr, print_verdict, check);
}

const struct command command_check = {
    .name = "check",
    .summary = "Check whether a cluster is healthy, for monitoring",
    .usage = "[-c FILE]",
    .help = "Print in one line whether the cluster is healthy: a leader accepts appends and has "
            "committed the entries of earlier terms; every "
            "member answers, follows the leader and has what is committed; and no "
            "node reports a fault. It also warns, for example about a lag that does not shrink. "
            "`thole status` shows every node. Several groups get a line "
            "each; they must have the same members, and all files the same number of groups.\n\n"
            "With --node it passes if the leader of each group has the log that this node runs "
            "on as a voter, hears it, and sees little lag. Other nodes may be down. That suits "
            "readiness probes and rolling restarts."
            "\vExit codes: 0 healthy; 1 not healthy, also after --wait; 2 the file is wrong, or "
            "with --wait: the nodes' configuration files contradict each other, which waiting "
            "cannot end.\n\n"
            "Examples:\n  thole check -c cluster.ini\n  thole check -c cluster.ini --wait 30s\n"
            "  thole check -c cluster.ini --node 1",
    .options = check_options,
    .arguments = &(struct check){.flags.look = wait_healthy},
    .run = check_run,
};

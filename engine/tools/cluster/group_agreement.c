/* group_agreement.c: see group_agreement.h. */
#include "engine/tools/cluster/group_agreement.h"

#include "engine/base/text/name.h"
#include "engine/tools/cluster/group_leaders.h"
#include "engine/tools/cluster/group_silence.h"
#include "engine/tools/common/groups.h"

#include <stdio.h>

#define COVERS_ONE                                                                                 \
    "the nodes run %u groups, and this file covers one: use the nodes' file to see, upgrade and "  \
    "back up all"

struct group_tally group_agreement_tally(const struct cluster_view *cluster)
{
    struct group_tally tally = {.group = cluster->group};
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        if (answer_is_of_member(&cluster->answers[i])) {
            group_tally_add(&tally, &cluster->answers[i].report);
        }
    }
    return tally;
}

/* ---- Findings. ---- */

static void judge_count(struct cluster_view *cluster)
{
    uint32_t own = groups_file()->group_count;
    uint32_t expected = own > 1 ? own : group_agreement_tally(cluster).most;
    raft_set differing = 0;
    char names[HEALTH_NAMES_BYTES];
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        const struct node_answer *answer = &cluster->answers[i];
        if (answer_is_of_member(answer) && answer->report.is_complete &&
            answer_number(answer, REPORT_groups) != expected) {
            differing |= view_node(cluster, i);
        }
    }
    if (differing != 0) {
        health_add(&cluster->health, FINDING_group_counts_differ,
                   "the files disagree: %s has `groups = %u`, unlike that of %s. Give all files "
                   "the same number, and restart the nodes whose file changes",
                   own > 1 ? "this one" : "another node's", expected,
                   health_name_nodes(differing, names));
    } else if (expected > own) {
        health_add(&cluster->health, FINDING_file_covers_one_group, COVERS_ONE, expected);
    }
}

/* The address of a member as in group 0; port 0: not known. */
static struct nic_address base_address(const struct cluster_view *cluster, uint8_t node)
{
    const struct node_answer *answer = answers_find(&cluster->config, cluster->answers, node);
    struct nic_address address =
        answer != nullptr ? answer->member_address : (struct nic_address){0};
    address.port =
        (uint16_t)(address.port != 0 ? address.port - cluster->group * GROUP_PORT_STEP : 0);
    return address;
}

static void judge_members(struct cluster_view *cluster, const struct cluster_view *first)
{
    const struct wire_members_reply *own = &cluster->members.reply;
    const struct wire_members_reply *other = &first->members.reply;
    raft_set differing = (own->voters ^ other->voters) | (own->learners ^ other->learners);
    for (uint8_t id = 1; id <= NODE_ID_MAX; id++) {
        const struct nic_address here = base_address(cluster, id);
        const struct nic_address there = base_address(first, id);
        differing |=
            here.port != 0 && there.port != 0 && !nic_address_equal(here, there) ? set_of(id) : 0;
    }
    char names[HEALTH_NAMES_BYTES];
    if (differing != 0) {
        health_add(&cluster->health, FINDING_group_members_differ,
                   "the members differ from those of group %u in %s: see `thole member list`, "
                   "and repeat the `thole member` command that was interrupted",
                   first->group, health_name_nodes(differing, names));
    }
}

/* A new group begins at the newest level, whatever the other groups have. */
static void judge_level(struct health *health, const struct cluster_view *first)
{
    if (health->level != first->health.level) {
        health_add(health, FINDING_group_levels_differ,
                   "this group is at feature level %u, and group %u at level %u: run `thole "
                   "upgrade`",
                   health->level, first->group, first->health.level);
    }
}

void group_agreement_judge(const struct cluster_set *groups)
{
    const struct cluster_view *with_members = nullptr;
    const struct cluster_view *with_level = nullptr;
    group_silence_explain(groups);
    for (uint32_t i = 0; i < groups->count && !groups_has_choice(); i++) {
        struct cluster_view *cluster = groups->views[i];
        judge_count(cluster);
        if (cluster->health.has_members) {
            with_members = with_members != nullptr ? with_members : cluster;
            judge_members(cluster, with_members);
        }
        if (cluster->health.level != 0) {
            with_level = with_level != nullptr ? with_level : cluster;
            judge_level(&cluster->health, with_level);
        }
    }
    group_leaders_judge(groups);
}

/* ---- Refusals. ---- */

static int refuse(const struct cluster_view *cluster, bool tolerates_one, struct fault *fault)
{
    const struct group_tally tally = group_agreement_tally(cluster);
    struct fault cause = {0};
    if (tolerates_one && groups_file()->group_count == 1) {
        fprintf(stderr, "thole: " COVERS_ONE "\n", tally.most);
        return 0;
    }
    group_tally_explain(&tally, groups_file()->group_count, cluster->path, &cause);
    return fault_set(fault, cause.code, "nothing was done: %.400s", cause.text);
}

int group_agreement_check(const struct cluster_view *cluster, struct fault *fault)
{
    const struct group_tally tally = group_agreement_tally(cluster);
    bool agrees = tally.node_count == 0 || group_tally_allows(&tally, groups_file()->group_count);
    return agrees || groups_has_choice() ? 0 : refuse(cluster, true, fault);
}

/* The most groups that a node runs; 0: none has reported them. The first attempt is short, because
 * a dead node must not delay the command. */
static uint32_t ask_nodes(struct cluster_view *cluster)
{
    static view_step *const plan[] = {examine_members, examine_facts, nullptr};
    cluster->status_timeout_ns = ASK_RESEND_NS;
    cluster_look(cluster, plan);
    if (group_agreement_tally(cluster).most == 0) {
        cluster->status_timeout_ns = ASK_TIMEOUT_NS;
        cluster_look(cluster, plan);
    }
    return group_agreement_tally(cluster).most;
}

bool group_agreement_covers(struct cluster_view *cluster)
{
    uint32_t most = ask_nodes(cluster);
    uint32_t own = groups_file()->group_count;
    if (most == 0) {
        fault_set(&cluster->fault, FAULT_UNAVAILABLE,
                  "nothing was done: no node has reported how many groups it runs: see `thole "
                  "status -c %s`, then repeat this command",
                  name_quoted(cluster->path).text);
    } else if (most > own || (most < own && !groups_has_choice())) {
        (void)refuse(cluster, false, &cluster->fault);
    }
    return cluster->fault.code == 0;
}

/* Every cluster has group 0. Returns nullptr with the fault set. */
static struct cluster_view *open_first_group(const char *path, struct fault *fault)
{
    static struct cluster_view cluster; /* Large, like the next. */
    static struct config config;
    config_group(groups_file(), 0, &config);
    return cluster_open(&cluster, &config, path, fault) == 0 ? &cluster : nullptr;
}

int group_agreement_load(const char *path, uint32_t *reported, struct fault *fault)
{
    bool asks = groups_load(path, fault) == 0 && !groups_has_choice();
    struct cluster_view *cluster = asks ? open_first_group(path, fault) : nullptr;
    if (cluster == nullptr) {
        return fault_errno(fault);
    }
    uint32_t most = ask_nodes(cluster);
    *reported = most;
    cluster_close(cluster);
    *fault = cluster->denied;
    return most == 0 || most == groups_file()->group_count ? fault_errno(fault)
                                                           : refuse(cluster, true, fault);
}

int group_agreement_check_key(const char *path, struct fault *fault)
{
    struct cluster_view *cluster =
        groups_by_key().count != 0 ? open_first_group(path, fault) : nullptr;
    if (cluster == nullptr) {
        return fault_errno(fault);
    }
    while (client_is_held(cluster->client) && cluster->denied.code == 0 &&
           cluster_waited_ns(cluster) < 2ull * ASK_TIMEOUT_NS) {
        cluster_set_poll(&(struct cluster_set){1, {cluster}}, UINT64_MAX);
    }
    cluster_close(cluster);
    *fault = cluster->denied;
    return fault_errno(fault);
}

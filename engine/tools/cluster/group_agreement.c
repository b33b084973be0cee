/* group_agreement.c: see group_agreement.h. */
#include "engine/tools/cluster/group_agreement.h"

#include "engine/tools/cluster/health_rules.h"
#include "engine/tools/common/groups.h"

#include <stdio.h>

#define COVERS_ONE                                                                                 \
    "the nodes run %u groups, and this file covers one: use the nodes' file to see, upgrade and "  \
    "back up all"

struct group_members {
    bool is_known;
    uint32_t group;
    raft_set voters;
    raft_set learners;
    struct nic_address addresses[NODE_ID_MAX + 1]; /* As in group 0; port 0: not known. */
};

/* Both are those of the lowest group that has reported them. */
struct first_reports {
    struct group_members members;
    uint32_t level; /* 0: not known. */
    uint32_t level_group;
};

static struct first_reports *reports; /* Shared. */

void group_agreement_init(void)
{
    reports = reports != NULL ? reports : groups_share(sizeof *reports);
    *reports = (struct first_reports){0};
}

/* The most groups that a node runs; 0: none has reported any. */
static uint32_t most_groups(const struct cluster_query *cluster)
{
    uint32_t most = 0;
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        const struct query_answer *answer = &cluster->answers[i];
        if (answer->reachable && answer->facts.group_count > most) {
            most = answer->facts.group_count;
        }
    }
    return most;
}

/* A file with one group may be that of `thole config --group`, so it only gets a warning. */
static void judge_count(struct cluster_query *cluster)
{
    uint32_t own = groups_file()->group_count;
    uint32_t expected = own > 1 ? own : most_groups(cluster);
    raft_set differing = 0;
    char names[HEALTH_NAMES_BYTES];
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        const struct query_answer *answer = &cluster->answers[i];
        uint32_t count = answer->facts.group_count;
        if (answer->reachable && answer->member != QUERY_OUTSIDER && count != 0 &&
            count != expected) {
            differing |= set_of(cluster->config.nodes[i].id);
        }
    }
    if (differing != 0) {
        health_note(&cluster->health,
                    "the files disagree: %s has `groups = %u`, unlike that of %s. Give all files "
                    "the same number, and restart the nodes whose file changes",
                    own > 1 ? "this one" : "another node's", expected,
                    health_name_nodes(differing, names));
    } else if (expected > own && cluster->health.warning_count < HEALTH_WARNINGS_MAX) {
        health_warn(&cluster->health, COVERS_ONE, expected);
    }
}

static void judge_members(struct cluster_query *cluster)
{
    const struct wire_members_reply *reply = &cluster->members.reply;
    struct group_members own = {true, groups_current(), reply->voters, reply->learners};
    if (!cluster->health.has_members) {
        return;
    }
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        struct nic_address address = cluster->answers[i].member_address;
        address.port =
            (uint16_t)(address.port != 0 ? address.port - own.group * GROUP_PORT_STEP : 0);
        own.addresses[cluster->config.nodes[i].id] = address;
    }
    struct group_members *first = &reports->members;
    *first = first->is_known ? *first : own;
    raft_set differing = (own.voters ^ first->voters) | (own.learners ^ first->learners);
    for (uint8_t id = 1; id <= NODE_ID_MAX; id++) {
        if (own.addresses[id].port != 0 && first->addresses[id].port != 0 &&
            !nic_address_equal(own.addresses[id], first->addresses[id])) {
            differing |= set_of(id);
        }
    }
    char names[HEALTH_NAMES_BYTES];
    if (differing != 0) {
        health_note(&cluster->health,
                    "the members differ from those of group %u in %s: see `thole member list`, "
                    "and repeat the `thole member` command that was interrupted",
                    first->group, health_name_nodes(differing, names));
    }
}

/* A new group begins at level 1 if a node did not run at its first start. */
static void judge_level(struct health *health)
{
    if (reports->level == 0) {
        reports->level = health->level;
        reports->level_group = groups_current();
    }
    if (health->level != 0 && health->level != reports->level &&
        health->warning_count < HEALTH_WARNINGS_MAX) {
        health_warn(health,
                    "this group is at feature level %u, and group %u at level %u: run `thole "
                    "upgrade`",
                    health->level, reports->level_group, reports->level);
    }
}

void group_agreement_judge(struct cluster_query *cluster)
{
    if (groups_has_choice() || cluster->health.note_count + 2 > HEALTH_NOTES_MAX) {
        return;
    }
    judge_count(cluster);
    if (groups_is_child()) {
        groups_wait_turn();
        judge_members(cluster);
        judge_level(&cluster->health);
    }
    cluster->health.healthy = cluster->health.healthy && cluster->health.note_count == 0;
}

static bool has_reported(const struct query_answer *answer)
{
    return answer->reachable && !answer->lacks_facts;
}

/* Returns whether any node has reported its facts. */
static bool ask_nodes(struct cluster_query *cluster, uint64_t timeout_ns)
{
    cluster_query_status(cluster, timeout_ns);
    cluster_query_facts(cluster);
    return query_select(&cluster->config, cluster->answers, has_reported) != 0;
}

bool group_agreement_covers(struct cluster_query *cluster)
{
    /* The first attempt is short, because a dead node must not delay the command. */
    if (!ask_nodes(cluster, QUERY_RESEND_NS) && !ask_nodes(cluster, QUERY_TIMEOUT_NS)) {
        fault_set(&cluster->fault, FAULT_UNAVAILABLE,
                  "nothing was done: no node has reported how many groups it runs: see `thole "
                  "status -c %.200s`, then repeat this command",
                  cluster->path);
        return false;
    }
    uint32_t most = most_groups(cluster);
    if (most > groups_file()->group_count) {
        fault_set(&cluster->fault, FAULT_USAGE,
                  "nothing was done: a node runs %u groups, and %.200s has fewer: set `groups = "
                  "%u` in its [cluster]",
                  most, cluster->path, most);
    }
    return cluster->fault.code == 0;
}

int group_agreement_load(const char *path, struct fault *fault)
{
    static struct cluster_query cluster; /* Large. */
    if (groups_load(path, fault) != 0 || groups_has_choice()) {
        return fault->code;
    }
    cluster.path = path;
    config_group(groups_file(), 0, &cluster.config);
    if (cluster_query_init(&cluster, &cluster.config, fault) != 0) {
        return fault->code;
    }
    bool covers = group_agreement_covers(&cluster);
    query_close(&cluster.query);
    if (cluster.fault.code == FAULT_UNAVAILABLE) {
        fprintf(stderr, "warning: no node has reported its groups, so this file may lack some\n");
    } else if (!covers && groups_file()->group_count == 1) {
        fprintf(stderr, "thole: " COVERS_ONE "\n", most_groups(&cluster));
    } else {
        *fault = cluster.fault;
    }
    return fault->code;
}

/* group_agreement.c: see group_agreement.h. */
#include "engine/tools/cluster/group_agreement.h"

#include "engine/tools/cluster/health_rules.h"
#include "engine/tools/common/groups.h"

struct group_members {
    bool is_known;
    uint32_t group;
    raft_set voters;
    raft_set learners;
    struct nic_address addresses[NODE_ID_MAX + 1]; /* As in group 0; port 0: not known. */
};

static struct group_members *first; /* Of the lowest group that has reported them. Shared. */

void group_agreement_init(void)
{
    first = first != NULL ? first : groups_share(sizeof *first);
    first->is_known = false;
}

uint32_t group_agreement_most(const struct cluster_query *cluster)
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
    uint32_t expected = own > 1 ? own : group_agreement_most(cluster);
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
        health_warn(&cluster->health,
                    "the nodes run %u groups, and this file covers one: use the nodes' file to "
                    "see and to back up all",
                    expected);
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
    groups_wait_turn();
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

void group_agreement_judge(struct cluster_query *cluster)
{
    if (groups_has_choice() || cluster->health.note_count + 2 > HEALTH_NOTES_MAX) {
        return;
    }
    judge_count(cluster);
    if (groups_is_child()) {
        judge_members(cluster);
    }
    cluster->health.healthy = cluster->health.healthy && cluster->health.note_count == 0;
}

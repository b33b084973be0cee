/* standing.c: see standing.h. */
#include "engine/tools/cluster/standing.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/base/text/units.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

void standing_address_text(const struct config_node *node, char text[MEMBER_ADDRESS_BYTES])
{
    if (node->host[0] != '\0') {
        (void)snprintf(text, MEMBER_ADDRESS_BYTES, "%s:%u", node->host, node->port);
    } else {
        (void)nic_address_text(node->address, text);
    }
}

/* Renew cluster->members and standing->member. False: that node does not lead now. A leader with an
 * empty log gets no request, because it would take this command for a node, and ask back. */
static bool ask_leader(struct cluster_view *cluster, struct standing *standing)
{
    const struct member_list *members = &cluster->members;
    const struct node_answer *leader =
        answers_find(&cluster->config, cluster->answers, standing->leader);
    if (standing->leader == 0 || leader == nullptr || !leader->status.bootstrapped) {
        return false;
    }
    ask_members(cluster->asks, cluster_target(cluster, standing->leader, ASK_TIMEOUT_NS),
                standing->node, &cluster->members);
    if (!cluster_await(cluster) || members->reply.leader != standing->leader ||
        !members->reply.bootstrapped) {
        return false;
    }
    const struct wire_member *member = member_list_find(members, standing->node);
    standing->member = member != nullptr ? *member : (struct wire_member){0};
    return true;
}

static bool
ask_node(struct cluster_view *cluster, struct nic_address address, struct standing *standing)
{
    if (address.port == 0) {
        return false;
    }
    standing->address = address;
    const struct ask_target target = {cluster->client, {standing->node, address}, ASK_TIMEOUT_NS};
    ask_members(cluster->asks, target, 0, &standing->own);
    return cluster_await(cluster);
}

/* The file's address comes first. In a pod it is that of the pod itself, while the leader may still
 * hear the predecessor. The leader's address counts only if the file has none or an outdated one.
 */
static bool reach_node(struct cluster_view *cluster, struct standing *standing)
{
    const struct nic_address listed = cluster->listed[standing->node];
    const struct nic_address expected = standing->member.address;
    if (ask_node(cluster, listed, standing)) {
        return true;
    }
    char text[MEMBER_ADDRESS_BYTES] = "";
    uint32_t slot = answers_slot_of(&cluster->config, standing->node);
    if (listed.port != 0 && slot < cluster->config.node_count) {
        struct config_node node = cluster->config.nodes[slot];
        node.address = listed;
        standing_address_text(&node, text);
    }
    return strcasecmp(text, cluster->members.address) != 0 &&
           !nic_address_equal(expected, listed) && ask_node(cluster, expected, standing);
}

static bool has_majority(raft_set voters, raft_set working)
{
    return voters == 0 || 2 * set_count(voters & working) > set_count(voters);
}

/* For an election timeout the leader takes a node that has ended for a working one. So the process
 * that runs now must name that leader, too. The lag is left to await_entries(). */
static enum standing_kind judge(const struct member_list *members, const struct standing *standing)
{
    const struct wire_members_reply *own = &standing->own.reply;
    const struct wire_member *member = &standing->member;
    raft_set working = member_list_working(members);
    if (own->count > 0 && !own->empty && own->log_id != members->reply.log_id) {
        return STANDING_OTHER_LOG;
    }
    if (member->id == 0) {
        return STANDING_OUTSIDER;
    }
    if (member->store != 0 && member->store != standing->own.sender.store) {
        return STANDING_OTHER_STORE;
    }
    if (!set_has(members->reply.voters, member->id)) {
        return set_has(members->reply.learners, member->id) ? STANDING_LEARNER : STANDING_LEAVING;
    }
    if (!member->is_working || own->leader != standing->leader) {
        return STANDING_NOT_FOLLOWING;
    }
    if (!has_majority(members->reply.voters, working) ||
        !has_majority(members->reply.outgoing, working)) {
        return STANDING_NO_QUORUM;
    }
    return STANDING_COUNTS;
}

/* Under load a follower always lacks the newest entries. It has little lag if it soon has those
 * that the leader has at the beginning. A leader counts only committed entries as missing, so these
 * must be committed by then: a node that holds up all commits would else seem to lack nothing. */
static enum standing_kind await_entries(struct cluster_view *cluster, struct standing *standing)
{
    uint64_t end_ns = cluster_waited_ns(cluster) + EXAMINE_LAG_NS;
    uint64_t goal_index = 0;
    for (;;) {
        struct wire_frame status = {.header.kind = WIRE_STATUS};
        bool is_last = cluster_waited_ns(cluster) >= end_ns;
        if (!cluster_exchange(cluster, standing->leader, ASK_TIMEOUT_NS, &status) ||
            !ask_leader(cluster, standing)) {
            return STANDING_NO_LEADER;
        }
        uint64_t commit_index = status.status_reply.commit_index;
        if (goal_index == 0) {
            goal_index = max_u64(commit_index, status.status_reply.durable_index);
        }
        enum standing_kind kind = judge(&cluster->members, standing);
        if (kind != STANDING_COUNTS ||
            commit_index >= goal_index + standing->member.missing_entries) {
            return kind;
        }
        if (is_last) {
            return standing->member.missing_entries > 0 ? STANDING_LAGS : STANDING_NO_COMMITS;
        }
        clock_sleep_ns(EXAMINE_PAUSE_NS);
    }
}

void standing_find(struct cluster_view *cluster, uint8_t node, struct standing *standing)
{
    *standing = (struct standing){.node = node, .leader = cluster->health.leader};
    bool has_leader = ask_leader(cluster, standing);
    if (!reach_node(cluster, standing)) {
        standing->kind = STANDING_SILENT;
    } else {
        standing->kind = has_leader ? judge(&cluster->members, standing) : STANDING_NO_LEADER;
    }
    if (standing->kind == STANDING_COUNTS) {
        standing->kind = await_entries(cluster, standing);
    }
}

const char *standing_explain(const struct standing *standing, char text[STANDING_TEXT_BYTES])
{
    static const char *const reasons[] = {
        [STANDING_SILENT] = "this command knows no address of it",
        [STANDING_NO_LEADER] = "no leader lists the members. See `thole status`",
        [STANDING_OTHER_LOG] = "it has begun another log than the cluster's. See `thole status`",
        [STANDING_OUTSIDER] = "it is not a member",
        [STANDING_OTHER_STORE] = "the member with its id has another log, so it must replace that",
        [STANDING_LEARNER] = "it is a learner",
        [STANDING_LEAVING] = "it is leaving the voters",
        [STANDING_NOT_FOLLOWING] = "it does not follow the leader, or the leader does not hear it",
        [STANDING_NO_QUORUM] = "the leader hears no quorum. See `thole status`",
        [STANDING_NO_COMMITS] = "the leader does not commit its entries. See `thole status`",
    };
    char detail[32 + NIC_ADDRESS_BYTES];
    char part[UNITS_TEXT_BYTES > NIC_ADDRESS_BYTES ? UNITS_TEXT_BYTES : NIC_ADDRESS_BYTES];
    const char *reason = detail;
    if (standing->kind == STANDING_COUNTS) {
        (void)snprintf(text, STANDING_TEXT_BYTES, "node %u counts in the quorum of leader %u",
                       standing->node, standing->leader);
        return text;
    }
    if (standing->kind == STANDING_ELSEWHERE) {
        (void)snprintf(text, STANDING_TEXT_BYTES,
                       "node %u answers at %s, but that is not this machine's node. Correct the "
                       "addresses in the configuration; in Kubernetes, their namespace",
                       standing->node, nic_address_text(standing->address, part));
        return text;
    }
    if (standing->kind == STANDING_LAGS) {
        (void)snprintf(detail, sizeof detail, "it lacks %s",
                       units_format_size(standing->member.missing_bytes, part));
    } else if (standing->kind == STANDING_SILENT && standing->address.port != 0) {
        (void)snprintf(detail, sizeof detail, "it does not answer at %s",
                       nic_address_text(standing->address, part));
    } else {
        reason = reasons[standing->kind];
    }
    (void)snprintf(text, STANDING_TEXT_BYTES, "node %u does not count in the quorum: %s",
                   standing->node, reason);
    return text;
}

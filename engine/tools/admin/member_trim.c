/* member_trim.c: whether a change of the members would delete records. See member_steps.h.
 *
 * The command decides this and not the leader, so it also works before a new node is a member.
 */
#include "engine/tools/admin/member_steps.h"

#include "engine/tools/health/health_retention.h"

#include <string.h>

/* The address at which the command has reached a member, or else the one that the leader uses. */
static struct nic_address address_of(const struct cluster_view *cluster,
                                     const struct wire_member *member)
{
    uint32_t i = answers_slot_of(&cluster->config, member->id);
    bool is_reached = i < cluster->config.node_count && cluster->answers[i].reachable;
    return is_reached ? cluster->config.nodes[i].address : member->address;
}

/* Ask the members that work, and a new node that has answered. False: the leader is silent. */
static bool survey_members(struct member_steps *steps, struct retention_survey *survey)
{
    static struct config config; /* Large. */
    static struct node_answer answers[NODES_MAX];
    const struct member_list *view = &steps->cluster->members;
    config.node_count = 0;
    if (steps->store != 0) {
        config.nodes[config.node_count++] =
            (struct config_node){.id = steps->node, .address = steps->contact};
    }
    for (uint32_t i = 0; i < view->reply.count && config.node_count < NODES_MAX; i++) {
        const struct wire_member *member = &view->list[i];
        if (member->is_working && (steps->store == 0 || member->id != steps->node)) {
            config.nodes[config.node_count++] = (struct config_node){
                .id = member->id, .address = address_of(steps->cluster, member)};
        }
    }
    memset(answers, 0, sizeof answers);
    for (uint32_t i = 0; i < config.node_count; i++) {
        const struct ask_target target = {
            steps->cluster->client, {config.nodes[i].id, config.nodes[i].address}, ASK_TIMEOUT_NS};
        ask_report(&steps->cluster->asks[i], target, REPORT_FACTS, &answers[i].report);
    }
    (void)cluster_await(steps->cluster);
    bool has_leader = retention_survey_collect(survey, &config, answers, view->from);
    survey->voters = view->reply.voters;
    return has_leader;
}

enum member_trim member_check_trim(struct member_steps *steps, const struct raft_change *change)
{
    raft_set voters = steps->cluster->members.reply.voters;
    bool promotes = change->kind == RAFT_PROMOTE || change->kind == RAFT_REPLACE;
    raft_set joining = promotes ? set_of(change->node) : 0;
    raft_set leaving = voters & 1ull << (change->kind == RAFT_REMOVE ? change->node : change->old);
    struct retention_survey survey;
    char text[HEALTH_NOTE_BYTES];
    if (steps->accepts_trim || (joining | leaving) == 0 || (joining == 0 && leaving == voters)) {
        return MEMBER_TRIM_NONE;
    }
    if (!survey_members(steps, &survey)) {
        return MEMBER_TRIM_LEADER_SILENT;
    }
    if ((joining & ~survey.known) != 0) {
        return MEMBER_TRIM_NODE_SILENT;
    }
    /* If no remaining voter works, the leader refuses the change. */
    raft_set remaining = (voters & ~leaving) | joining;
    if ((remaining & survey.known) == 0 &&
        (remaining & member_list_working(&steps->cluster->members)) != 0) {
        fault_set(
            &steps->cluster->fault, FAULT_FAILED,
            "%sno remaining voter has reported its retention, so the change might delete "
            "records. Repeat this command when they answer, or accept that with --accept-trim",
            steps->has_changed ? "" : "nothing was changed: ");
        return MEMBER_TRIM_FORCED;
    }
    survey.voters &= ~(joining & leaving); /* The facts are those of the log that replaces it. */
    if (!retention_forces_trim(&survey, remaining, text) &&
        !retention_shrinks(&survey, remaining, text)) {
        return MEMBER_TRIM_NONE;
    }
    const char *command = steps->is_joining ? "thole member join " : "";
    fault_set(&steps->cluster->fault, FAULT_FAILED, "%s%s, or accept that with %s--accept-trim",
              steps->has_changed ? "" : "nothing was changed: ", text, command);
    return MEMBER_TRIM_FORCED;
}

bool member_check_room(struct member_steps *steps)
{
    struct retention_survey survey;
    char text[HEALTH_NOTE_BYTES];
    if (!survey_members(steps, &survey) || !set_has(survey.known, steps->node)) {
        fault_set(&steps->cluster->fault, FAULT_UNAVAILABLE,
                  "nothing was changed: the leader or node %u has not reported the size of its "
                  "log. Repeat this command",
                  steps->node);
    } else if (retention_outgrows_log(&survey, steps->node, text)) {
        fault_set(&steps->cluster->fault, FAULT_FAILED, "nothing was changed: %s", text);
    }
    return steps->cluster->fault.code == 0;
}

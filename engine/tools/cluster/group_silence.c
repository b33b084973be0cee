/* group_silence.c: see group_silence.h. */
#include "engine/tools/cluster/group_silence.h"

#include "engine/tools/cluster/cluster_command.h"
#include "engine/tools/cluster/local_log.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/groups.h"

static bool is_silent(const struct node_answer *answer)
{
    return !answer->reachable && answer->member != ANSWER_OUTSIDER;
}

static enum answer_group ask_others(const struct cluster_set *others, uint32_t group, uint8_t node)
{
    enum answer_group found = ANSWER_GROUP_UNKNOWN;
    for (uint32_t i = 0; i < others->count && found != ANSWER_GROUP_STOPPED; i++) {
        const struct cluster_view *other = others->views[i];
        const struct node_answer *answer = answers_find(&other->config, other->answers, node);
        if (answer != nullptr && answer->reachable && answer->report.is_complete) {
            uint64_t stopped = answer_number(answer, REPORT_groups_stopped_high) << 32 |
                               answer_number(answer, REPORT_groups_stopped);
            found = (stopped >> group & 1) != 0 ? ANSWER_GROUP_STOPPED : ANSWER_GROUP_SILENT;
        }
    }
    return found;
}

static void explain(struct cluster_view *view, const struct cluster_set *others)
{
    bool may_hang = false;
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        struct node_answer *answer = &view->answers[i];
        answer->group = is_silent(answer)
                            ? ask_others(others, view->group, view->config.nodes[i].id)
                            : ANSWER_GROUP_UNKNOWN;
        may_hang |= answer->group != ANSWER_GROUP_UNKNOWN;
    }
    if (view->wants_processes && !may_hang) { /* This reads the group's log on this machine. */
        local_log_find_processes(&view->config, view->answers);
    }
    health_judge(&view->health, &view->config, view->answers);
}

static void explain_chosen(struct cluster_view *view)
{
    static view_step *const plan[] = {examine_members, examine_facts, nullptr};
    struct cluster_set others = {0};
    struct fault fault = {0};
    for (uint32_t group = 0; group < groups_file()->group_count && fault.code == 0; group++) {
        if (group != view->group && cluster_set_add(&others, group, view->path, &fault) == 0) {
            others.views[others.count - 1]->status_timeout_ns = EXAMINE_AGAIN_NS;
        }
    }
    if (fault.code != 0) {
        (void)command_fail(&fault); /* The node still counts as silent. */
    }
    cluster_set_look(&others, plan);
    explain(view, &others);
    cluster_set_close(&others);
}

void group_silence_explain(const struct cluster_set *groups)
{
    raft_set silent = 0;
    for (uint32_t i = 0; i < groups->count; i++) {
        silent |= view_select(groups->views[i], is_silent);
    }
    if (silent == 0 || !groups->views[0]->has_other_groups) {
        return;
    }
    if (groups->count == 1) {
        explain_chosen(groups->views[0]);
        return;
    }
    cluster_set_look(groups, plan_facts); /* Those of a healthy group may be as old as --wait. */
    for (uint32_t i = 0; i < groups->count; i++) {
        explain(groups->views[i], groups);
    }
}

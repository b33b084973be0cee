/* view.c: see view.h. */
#include "engine/tools/cluster/view.h"

#include <string.h>

/* The clock takes a gap of two resends for an absence, because no wait is that long. */
constexpr uint64_t CLOCK_LIMIT_NS = 2ull * ASK_RESEND_NS * WAIT_STEPS;

void view_init(struct cluster_view *view, const struct config *config, struct client *client)
{
    ASSERT(config != &view->config);
    memset(view, 0, sizeof *view);
    view->config = *config;
    view->client = client;
    view->status_timeout_ns = ASK_TIMEOUT_NS;
    wait_limit_begin(&view->clock, CLOCK_LIMIT_NS, 0);
    wait_limit_allow_absence(&view->clock);
    for (uint32_t i = 0; i < config->node_count; i++) {
        view->listed[config->nodes[i].id] = config->nodes[i].address;
    }
}

void view_cancel(struct cluster_view *view)
{
    survey_cancel(&view->survey);
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        ask_cancel(&view->asks[i]);
    }
    view->step = nullptr;
    view->resume_ns = 0;
}

void view_begin(struct cluster_view *view, view_step *const *plan)
{
    view_cancel(view);
    view->step = plan;
    view->round = 0;
}

bool view_awaits_replies(const struct cluster_view *view)
{
    bool awaits = view->survey.is_active;
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        awaits = awaits || view->asks[i].state == ASK_PENDING;
    }
    return awaits;
}

static void call_step(struct cluster_view *view)
{
    view->step_ns = view->round == 0 ? view->clock.waited_ns : view->step_ns;
    bool is_done = (*view->step)(view);
    view->step += is_done;
    view->round = is_done ? 0 : view->round + 1;
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        if (view->asks[i].state != ASK_PENDING) {
            view->asks[i].state = ASK_IDLE;
        }
    }
}

uint32_t view_poll(struct cluster_view *view, uint64_t now_ns)
{
    wait_limit_poll(&view->clock, now_ns);
    uint32_t work = survey_poll(&view->survey, now_ns);
    if (!view_is_running(view) || view_awaits_replies(view) || now_ns < view->resume_ns) {
        return work;
    }
    if (*view->step != nullptr) {
        call_step(view);
    } else {
        view->step = nullptr;
        health_judge(&view->health, &view->config, view->answers);
    }
    return work + 1;
}

uint64_t view_deadline_ns(const struct cluster_view *view)
{
    bool is_due = view_is_running(view) && !view_awaits_replies(view);
    return is_due ? view->resume_ns : survey_deadline_ns(&view->survey);
}

/* ---- For steps. ---- */

uint64_t view_step_ns(const struct cluster_view *view)
{
    return view->clock.waited_ns - view->step_ns;
}

void view_pause(struct cluster_view *view, uint64_t pause_ns)
{
    view->resume_ns = view->clock.polled_ns + pause_ns;
}

struct ask_target view_target(const struct cluster_view *view, uint32_t slot, uint64_t timeout_ns)
{
    ASSERT(slot < view->config.node_count);
    const struct config_node *node = &view->config.nodes[slot];
    return (struct ask_target){
        view->client, {node->id, node->address}, timeout_ns, view->resume_ns};
}

static enum ask_progress receive_status(struct ask *ask, const struct wire_frame *reply)
{
    struct node_answer *answer = ask->answer;
    answer->reachable = true;
    answer->status = reply->status_reply;
    answer->store = reply->header.from_store;
    answer->incarnation = reply->header.from_incarnation;
    return ASK_COMPLETE;
}

void view_ask_status(struct cluster_view *view, raft_set nodes, uint64_t timeout_ns)
{
    const struct wire_frame request = {.header.kind = WIRE_STATUS};
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        if (view_has(view, nodes, i)) {
            view->answers[i].reachable = false;
            ask_begin(&view->asks[i], view_target(view, i, timeout_ns), &request, receive_status,
                      &view->answers[i]);
        }
    }
}

raft_set view_answered(const struct cluster_view *view)
{
    raft_set nodes = 0;
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        nodes |= view->asks[i].state == ASK_ANSWERED ? view_node(view, i) : 0;
    }
    return nodes;
}

uint32_t view_leader_slot(const struct cluster_view *view)
{
    uint32_t count = view->config.node_count;
    uint32_t leader = count;
    for (uint32_t i = 0; i < count; i++) {
        const struct node_answer *answer = &view->answers[i];
        if (answer_leads(answer) && answer_may_vote(answer) &&
            (leader == count || answer->status.term > view->answers[leader].status.term)) {
            leader = i;
        }
    }
    return leader;
}

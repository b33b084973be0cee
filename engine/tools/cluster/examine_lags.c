/* examine_lags.c: the steps that find the nodes that lag, and whether they gain. See examine.h. */
#include "engine/tools/cluster/examine.h"

/* Slow replies lengthen the periods. */
constexpr uint64_t WATCH_NS = 3ull * LAG_PERIODS * LAG_PERIOD_NS;

/* The nodes answer one after the other, so a follower may seem to be ahead. */
static void count_lacking_records(struct cluster_view *view, uint32_t leader)
{
    for (uint32_t i = 0; i < view->config.node_count && leader < view->config.node_count; i++) {
        uint64_t end_offset = view->answers[leader].status.end_offset;
        struct node_answer *answer = &view->answers[i];
        answer->tests.lag_records = end_offset - min_u64(answer->status.end_offset, end_offset);
    }
}

/* Ask lagging nodes again, until a node that keeps up would have the entries that were committed
 * when the leader answered. */
bool examine_lags(struct cluster_view *view)
{
    if (view->round == 0) {
        uint32_t leader = view_leader_slot(view);
        view->mark =
            leader < view->config.node_count ? view->answers[leader].status.commit_index : 0;
        count_lacking_records(view, leader);
    }
    raft_set lagging = 0;
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        struct node_answer *answer = &view->answers[i];
        const struct lag_pair entries = {view->mark, answer->status.durable_index};
        view->notes[i].durable_index =
            view->round == 0 ? entries.follower : view->notes[i].durable_index;
        answer->tests.advances = entries.follower > view->notes[i].durable_index;
        answer->tests.lags =
            answer_is_of_member(answer) && answer->status.commit_index < view->mark;
        lagging |= answer->tests.lags ? view_node(view, i) : 0;
        if (view->round <= 1) { /* By then a node that keeps up has those entries on its disk. */
            answer->tests.trend =
                view->mark == 0 || lag_is_real(entries) ? LAG_UNKNOWN : LAG_PASSES;
        }
    }
    if (lagging == 0 || view_step_ns(view) >= EXAMINE_LAG_NS + 2 * view->config.heartbeat_ns) {
        return true;
    }
    view_pause(view, EXAMINE_PAUSE_NS);
    view_ask_status(view, lagging, EXAMINE_AGAIN_NS);
    return false;
}

/* ---- Trends. view->suspects has the followers without a verdict. ---- */

static bool has_no_verdict(const struct node_answer *answer)
{
    return answer_is_of_member(answer) && answer->tests.trend == LAG_UNKNOWN;
}

static bool persists(const struct node_answer *answer)
{
    return answer->tests.trend == LAG_PERSISTS;
}

/* Ask the leader and these nodes, if there are any, how many pages they have written. */
static void ask_pages(struct cluster_view *view, raft_set nodes)
{
    for (uint32_t i = 0; i < view->config.node_count && nodes != 0; i++) {
        if (view_has(view, nodes, i) || i == view_leader_slot(view)) {
            ask_report(&view->asks[i], view_target(view, i, ASK_TIMEOUT_NS), REPORT_ALL,
                       &view->notes[i].report);
        }
    }
}

static uint64_t pages_of(const struct cluster_view *view, uint32_t slot)
{
    return report_number(&view->notes[slot].report, REPORT_log_write_pages);
}

bool examine_trends_begin(struct cluster_view *view)
{
    uint32_t leader = view_leader_slot(view);
    if (leader == view->config.node_count || !view->answers[leader].status.accepts_proposals) {
        view->suspects = 0;
        return true;
    }
    if (view->round == 0) { /* A snapshot changes no index. */
        view->suspects = view_select(view, has_no_verdict) & ~view_node(view, leader) &
                         ~view->answers[leader].status.behind;
        ask_pages(view, view->suspects);
        return false;
    }
    view->tested = view_answered(view);
    view->mark = view->clock.waited_ns;
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        view->notes[i].trend = (struct lag_trend){0};
        view->notes[i].pages = view_has(view, view->tested, i) ? pages_of(view, i) : 0;
    }
    return true;
}

/* Whether the node still runs as it did, so that its samples compare. */
static bool is_unchanged(const struct cluster_view *view, uint32_t slot)
{
    const struct node_answer *before = &view->answers[slot];
    const struct wire_frame *now = &view->notes[slot].frame;
    return now->header.from_incarnation == before->incarnation &&
           now->status_reply.term == before->status.term &&
           now->status_reply.role == before->status.role;
}

/* Returns whether the follower needs further samples. */
static bool add_sample(struct cluster_view *view, uint32_t slot, uint32_t leader_slot)
{
    if (!is_unchanged(view, slot) || !is_unchanged(view, leader_slot)) {
        return false;
    }
    const struct wire_status_reply *leader = &view->notes[leader_slot].frame.status_reply;
    const struct wire_status_reply *follower = &view->notes[slot].frame.status_reply;
    const struct lag_sample sample = {
        .at_ns = view->clock.waited_ns,
        .in[LAG_ENTRIES] = {leader->commit_index, follower->durable_index},
        .in[LAG_RECORDS] = {leader->end_offset, follower->end_offset},
    };
    struct answer_tests *tests = &view->answers[slot].tests;
    tests->trend = lag_trend_add(&view->notes[slot].trend, &sample);
    tests->lag_entries =
        tests->trend == LAG_PERSISTS ? (uint64_t)lag_of(sample.in[LAG_ENTRIES]) : 0;
    return tests->trend == LAG_UNKNOWN;
}

bool examine_trends(struct cluster_view *view)
{
    uint32_t leader = view_leader_slot(view);
    raft_set answered = view_answered(view);
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        if (view_has(view, view->suspects & answered, i) && view_has(view, answered, leader) &&
            !add_sample(view, i, leader)) {
            view->suspects &= ~view_node(view, i);
        }
    }
    if (view->suspects == 0 || view_step_ns(view) >= WATCH_NS) {
        ask_pages(view, view_select(view, persists));
        return true;
    }
    view_pause(view, view->round > 0 ? EXAMINE_PAUSE_NS : 0);
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        if (view_has(view, view->suspects, i) || i == leader) {
            view->notes[i].frame = (struct wire_frame){.header.kind = WIRE_STATUS};
            ask_exchange(&view->asks[i], view_target(view, i, ASK_TIMEOUT_NS),
                         &view->notes[i].frame);
        }
    }
    return false;
}

static enum lag_cause cause_of(const struct report *leader, raft_set follower)
{
    if ((report_number(leader, REPORT_lag_by_leader) & follower) != 0) {
        return LAG_BY_LEADER;
    }
    return (report_number(leader, REPORT_lag_by_path) & follower) != 0 ? LAG_BY_PATH
                                                                       : LAG_BY_FOLLOWER;
}

/* A follower that fetches large old entries while the leader commits small ones loses in entries
 * and in records, but gains in bytes. */
bool examine_trends_end(struct cluster_view *view)
{
    uint32_t leader = view_leader_slot(view);
    raft_set counted = view->tested & view_answered(view);
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        if (!persists(&view->answers[i])) {
            continue;
        }
        if (!view_has(view, counted, i) || !view_has(view, counted, leader)) {
            view->answers[i].tests.trend = LAG_UNKNOWN;
            continue;
        }
        view->answers[i].tests.lag_cause =
            cause_of(&view->notes[leader].report, view_node(view, i));
        const struct lag_pair first = {view->notes[leader].pages, view->notes[i].pages};
        const struct lag_pair last = {pages_of(view, leader), pages_of(view, i)};
        if (lag_has_shrunk(first, last, view->clock.waited_ns - view->mark)) {
            view->answers[i].tests.trend = LAG_PASSES;
        }
    }
    return true;
}

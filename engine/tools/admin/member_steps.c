/* member_steps.c: see member_steps.h. */
#include "engine/tools/admin/member_steps.h"

#include "engine/base/clock.h"
#include "engine/base/level.h"
#include "engine/base/min_max.h"
#include "engine/base/text/name.h"
#include "engine/base/text/units.h"
#include "engine/keys/denial.h"

#include <stdio.h>
#include <string.h>

constexpr uint32_t STEP_QUERY_NS = 200'000'000;
constexpr uint32_t STEP_PAUSE_NS = 10'000'000;
constexpr uint64_t STEP_LEADER_NS = 2'000'000'000;  /* Besides some election timeouts. */
constexpr uint64_t STEP_COMMIT_NS = 10'000'000'000; /* For a change that a leader has accepted. */

static uint64_t waited_ns(struct member_steps *steps)
{
    return cluster_waited_ns(steps->cluster);
}

/* The checks of a change need the retention in the log. They do not wait for LEVEL_SERVED, because
 * a member's small log may be what prevents the raise. */
static bool get_members(struct cluster_view *cluster, uint8_t leader, void *context)
{
    const struct member_steps *steps = context;
    struct member_list *view = &cluster->members;
    if (view->from != leader || view->reply.leader != leader) {
        return false;
    }
    ask_members(cluster->asks, cluster_target(cluster, leader, STEP_QUERY_NS), steps->node, view);
    return cluster_await(cluster) && view->reply.leader == leader && view->reply.bootstrapped &&
           view->reply.level >= LEVEL_RETENTION;
}

bool member_find_leader(struct member_steps *steps)
{
    uint64_t limit_ns = STEP_LEADER_NS + 4 * steps->cluster->config.election_max_ns;
    if (!cluster_try_leader(steps->cluster, limit_ns, get_members, steps)) {
        member_fault_no_leader(steps);
        return false;
    }
    return true;
}

/* Get the newest level that the node knows; 0: it does not answer, or the fault is set. */
static uint64_t ask_level_known(struct cluster_view *cluster, struct ask_target node)
{
    struct report report;
    ask_report(cluster->asks, node, REPORT_FACTS, &report);
    if (!cluster_await(cluster) && cluster->asks[0].is_refused) {
        node.timeout_ns = DENIAL_NS; /* It may be about to read its key file. */
        ask_report(cluster->asks, node, REPORT_FACTS, &report);
    }
    if (!cluster_await(cluster) && (cluster->asks[0].is_refused || cluster->denied.code != 0)) {
        fault_set(&cluster->fault, FAULT_DENIED,
                  "nothing was changed: node %u refuses this command: %s key. Give it the key file "
                  "of the other nodes",
                  node.node.id, cluster->has_key ? "unknown" : "missing");
    }
    return report.is_complete ? report_number(&report, REPORT_level_known) : 0;
}

/* A command that uses published ports reaches the node at the address of its file. That address
 * counts only if the node there has the typed one. */
static struct nic_address find_contact(const struct member_steps *steps)
{
    struct cluster_view *cluster = steps->cluster;
    const struct client_node listed = {steps->node, cluster->listed[steps->node]};
    struct report report = {0};
    if (!cluster->is_forwarded || listed.address.port == 0) {
        return steps->address;
    }
    ask_report(cluster->asks, (struct ask_target){cluster->client, listed, STEP_QUERY_NS},
               REPORT_FACTS, &report);
    (void)cluster_await(cluster);
    return nic_address_equal(report_address(&report, steps->node), steps->address) ? listed.address
                                                                                   : steps->address;
}

bool member_examine_node(struct member_steps *steps)
{
    struct cluster_view *cluster = steps->cluster;
    struct fault *fault = &cluster->fault;
    struct member_list view = {0};
    steps->contact = find_contact(steps);
    const struct ask_target node = {cluster->client, {steps->node, steps->contact}, STEP_QUERY_NS};
    uint64_t known = ask_level_known(cluster, node);
    uint32_t level = cluster->members.reply.level;
    if (known >= level) {
        ask_members(cluster->asks, node, 0, &view);
        (void)cluster_await(cluster);
    }
    steps->store = view.sender.store;
    if (known != 0 && known < level) {
        fault_set(fault, FAULT_FAILED,
                  "nothing was changed: node %u at %s runs a version that does not know feature "
                  "level %u: install a newer one there",
                  steps->node, steps->text, level);
    } else if (view.reply.count > 0 && !view.reply.empty &&
               view.reply.log_id != steps->cluster->members.reply.log_id) {
        fault_set(fault, FAULT_FAILED,
                  "nothing was changed: node %u at %s has begun another log, so it cannot join. "
                  "Stop it, list a member of this cluster in its file, run `thole format --node %u "
                  "--force` there, which deletes its records, and start it again",
                  steps->node, steps->text, steps->node);
    }
    return fault->code == 0;
}

/* ---- One change. ---- */

bool member_has_effect(const struct member_steps *steps, const struct raft_change *change)
{
    const struct member_list *view = &steps->cluster->members;
    bool is_member = member_list_find(view, change->node) != nullptr;
    bool votes = set_has(view->reply.voters, change->node);
    switch (change->kind) {
    case RAFT_PROMOTE:
        return votes;
    case RAFT_REPLACE:
        return votes && !set_has(view->reply.voters, change->old);
    case RAFT_REMOVE:
        return !is_member;
    default:
        return is_member && strcmp(view->address, steps->text) == 0;
    }
}

/* The state of member_change(). */
struct change_state {
    struct wire_change request;
    bool is_sent;           /* A leader may have accepted the request. */
    uint64_t refused_ns;    /* Since when it is refused without progress; 0: it is not. */
    uint64_t missing_bytes; /* The least that a learner has lacked. */
    uint64_t printed_ns;    /* When the learner's progress was last printed. */
};

/* How long to repeat a request that is refused for this reason. A new leader needs a moment to hear
 * its members. */
static uint64_t patience_ns(const struct member_steps *steps, uint8_t outcome)
{
    uint64_t moment_ns = 2 * steps->cluster->config.election_max_ns;
    switch (outcome) {
    case RAFT_CHANGE_LAGS:
        return max_u64(steps->wait_ns, moment_ns);
    case RAFT_CHANGE_IN_PROGRESS:
    case RAFT_CHANGE_NO_QUORUM:
    case WIRE_CHANGE_FULL:
        return moment_ns;
    case RAFT_CHANGE_OK:
    case RAFT_CHANGE_NOT_LEADER:
    case RAFT_CHANGE_TOO_EARLY:
    case WIRE_CHANGE_STALE:
        return STEP_COMMIT_NS;
    default:
        return 0;
    }
}

/* A learner that gains on the leader gets more time. */
static void watch_learner(struct member_steps *steps, struct change_state *state)
{
    const struct wire_member *learner = member_list_find(&steps->cluster->members, steps->node);
    uint64_t now_ns = waited_ns(steps);
    char size[UNITS_TEXT_BYTES];
    if (learner == nullptr || steps->wait_ns == 0) {
        return;
    }
    if (learner->missing_bytes < state->missing_bytes) {
        state->missing_bytes = learner->missing_bytes;
        state->refused_ns = now_ns;
    }
    if (now_ns - state->printed_ns >= NS_PER_SEC) {
        state->printed_ns = now_ns;
        fprintf(stderr, "node %u lacks %s\n", steps->node,
                units_format_size(learner->missing_bytes, size));
    }
}

/* Whether the leader might promote the node now. Otherwise it knows the better refusal. */
static bool is_promotable(const struct member_steps *steps, const struct raft_change *change)
{
    const struct wire_members_reply *members = &steps->cluster->members.reply;
    bool has_room = change->kind == RAFT_REPLACE || set_count(members->voters) < VOTERS_MAX;
    return set_has(members->learners, change->node) && has_room;
}

/* The request may arrive twice, so WIRE_CHANGE_STALE may follow a success. No reply counts as that.
 */
static struct wire_change_reply send_change(struct member_steps *steps,
                                            const struct wire_change *request)
{
    struct cluster_view *cluster = steps->cluster;
    uint8_t payload[WIRE_ADDRESS_BYTES_MAX];
    struct wire_frame frame = {.header.kind = WIRE_CHANGE, .change = *request};
    wire_change_write(&frame, steps->text, payload);
    bool replied = cluster_exchange(cluster, cluster->members.from, ASK_TIMEOUT_NS, &frame);
    return replied ? frame.change_reply : (struct wire_change_reply){WIRE_CHANGE_STALE};
}

/* Send the request once, unless it might force a trim. False: it is refused for good. */
static bool request_change(struct member_steps *steps, struct change_state *state)
{
    struct wire_change_reply reply;
    state->request.base_index = steps->cluster->members.reply.index;
    enum member_trim trim = member_check_trim(steps, &state->request.what);
    if (trim == MEMBER_TRIM_FORCED) {
        return false;
    }
    if (trim == MEMBER_TRIM_LEADER_SILENT) {
        reply = (struct wire_change_reply){RAFT_CHANGE_NOT_LEADER};
    } else if (trim == MEMBER_TRIM_NODE_SILENT && is_promotable(steps, &state->request.what)) {
        reply = (struct wire_change_reply){RAFT_CHANGE_LAGS};
    } else {
        reply = send_change(steps, &state->request);
    }
    state->is_sent |= reply.outcome == RAFT_CHANGE_OK || reply.outcome == WIRE_CHANGE_STALE;
    state->refused_ns = state->refused_ns == 0 ? waited_ns(steps) : state->refused_ns;
    if (reply.outcome == RAFT_CHANGE_LAGS) {
        watch_learner(steps, state);
    }
    if (reply.outcome != RAFT_CHANGE_OK &&
        waited_ns(steps) - state->refused_ns >= patience_ns(steps, reply.outcome)) {
        member_fault_refused(steps, &state->request.what, &reply);
        return false;
    }
    return true;
}

static bool fail_unconfirmed(struct member_steps *steps)
{
    fault_set(&steps->cluster->fault, FAULT_UNAVAILABLE,
              "no leader has confirmed the change, but it may still take effect when a majority of "
              "the voters runs: see `thole status -c %s`, and then `thole member list`",
              name_path(steps->cluster->path).text);
    return false;
}

bool member_change(struct member_steps *steps,
                   enum raft_change_kind kind,
                   uint8_t node,
                   uint8_t old)
{
    const struct wire_members_reply *members = &steps->cluster->members.reply;
    struct change_state state = {
        .request = {.what = {kind, node, old, kind == RAFT_ADD ? steps->store : 0}},
        .missing_bytes = UINT64_MAX,
        .printed_ns = waited_ns(steps),
    };
    if (kind == RAFT_ADD || kind == RAFT_MOVE) {
        state.request.address = steps->address;
    }
    uint64_t end_ns = 0;
    for (;;) {
        uint64_t now_ns = waited_ns(steps);
        uint64_t left_ns = end_ns > now_ns ? end_ns - now_ns : 0;
        if (state.is_sent ? !cluster_try_leader(steps->cluster, left_ns, get_members, steps)
                          : !member_find_leader(steps)) {
            return state.is_sent && fail_unconfirmed(steps);
        }
        bool is_begun = state.is_sent && member_has_effect(steps, &state.request.what);
        if (is_begun && members->committed && members->outgoing == 0) {
            steps->has_changed = true;
            return true;
        }
        if (is_begun && waited_ns(steps) >= end_ns) {
            return fail_unconfirmed(steps);
        }
        if (!is_begun) {
            if (!request_change(steps, &state)) {
                return false;
            }
            end_ns = waited_ns(steps) + STEP_COMMIT_NS;
        }
        clock_sleep_ns(STEP_PAUSE_NS);
    }
}

/* ---- A learner that stays one. ---- */

/* The commit index of the leader; 0: it does not answer. */
static uint64_t ask_commit_index(struct member_steps *steps)
{
    struct cluster_view *cluster = steps->cluster;
    struct wire_frame frame = {.header.kind = WIRE_STATUS};
    bool replied = cluster_exchange(cluster, cluster->members.from, STEP_QUERY_NS, &frame);
    return replied ? frame.status_reply.commit_index : 0;
}

/* Under load a learner always lacks the newest entries, so the goal is fixed at the beginning. */
bool member_await_learner(struct member_steps *steps)
{
    const struct raft_change change = {RAFT_ADD, steps->node};
    struct change_state state = {.missing_bytes = UINT64_MAX,
                                 .refused_ns = waited_ns(steps),
                                 .printed_ns = waited_ns(steps)};
    uint64_t goal_index = 0;
    for (;;) {
        uint64_t commit_index = ask_commit_index(steps);
        goal_index = goal_index == 0 ? commit_index : goal_index;
        if (!member_find_leader(steps)) {
            return false;
        }
        const struct wire_member *learner = member_list_find(&steps->cluster->members, steps->node);
        if (learner != nullptr && learner->is_working && goal_index != 0 &&
            commit_index >= goal_index + learner->missing_entries) {
            return true;
        }
        watch_learner(steps, &state);
        if (waited_ns(steps) - state.refused_ns >= patience_ns(steps, RAFT_CHANGE_LAGS)) {
            member_fault_refused(steps, &change, &(struct wire_change_reply){RAFT_CHANGE_LAGS});
            return false;
        }
        clock_sleep_ns(STEP_PAUSE_NS);
    }
}

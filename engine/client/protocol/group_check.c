/* group_check.c: see group_check.h. */
#include "engine/client/protocol/group_check.h"

#include "engine/base/min_max.h"
#include "engine/client/protocol/client_internal.h"
#include "engine/config/config.h"

/* Early enough that no request waits for the answer. */
constexpr uint32_t GROUPS_RENEWAL_NS = GROUPS_VALID_NS / 2;

static_assert(GROUPS_MAX <= 64, "each number has a bit");

static uint32_t reported_count(const struct report *report, enum report_item item)
{
    uint64_t count = report_number(report, item);
    return count < 1 ? 1 : count > GROUPS_MAX ? GROUPS_MAX : (uint32_t)count;
}

void group_tally_add(struct group_tally *tally, const struct report *report)
{
    if (report->is_complete) {
        uint32_t count = reported_count(report, REPORT_groups);
        uint32_t begun = reported_count(report, REPORT_groups_begun);
        tally->node_count++;
        tally->is_other_group |=
            report_number_or(report, REPORT_group, tally->group) != tally->group;
        tally->counts |= 1ull << (count - 1);
        tally->most = max_u32(count, tally->most);
        tally->begun = max_u32(begun, tally->begun);
    }
}

bool group_tally_allows(const struct group_tally *tally, uint32_t count)
{
    ASSERT(count >= 1 && count <= GROUPS_MAX);
    return (tally->counts >> (count - 1) & 1) != 0 && tally->begun <= count &&
           !tally->is_other_group;
}

void group_tally_explain(const struct group_tally *tally,
                         uint32_t count,
                         const char *path,
                         struct fault *fault)
{
    if (tally->is_other_group) {
        fault_set(fault, FAULT_USAGE,
                  "the cluster runs %u groups, but %.200s has the id and the ports of a single "
                  "one: use the nodes' file, with `groups = %u`",
                  tally->most, path != nullptr ? path : "this client", tally->most);
        return;
    }
    fault_set(fault, FAULT_USAGE,
              "the cluster runs %u group%s, but %.200s has %u: set `%s = %u`%s%s", tally->most,
              tally->most == 1 ? "" : "s", path != nullptr ? path : "this client", count,
              path != nullptr ? "groups" : "group_count", tally->most,
              path != nullptr ? " in its [cluster]" : ", and choose the group anew",
              count > tally->most ? ", or add the groups to the nodes first" : "");
}

/* ---- The check of a client. ---- */

void group_check_init(struct group_check *check, struct client *client, struct group_choice choice)
{
    check->client = client;
    check->choice = choice;
    client->checks_groups = true;
    client->is_held = true;
}

static void end_round(struct group_check *check)
{
    for (; check->node_count > 0; check->node_count--) {
        ask_cancel(&check->asks[check->node_count - 1]);
    }
}

static void begin_round(struct group_check *check, uint64_t now_ns)
{
    struct client *client = check->client;
    struct client_node nodes[NODES_MAX];
    end_round(check);
    check->round_ns = now_ns;
    check->tally = (struct group_tally){0};
    check->process_count = client->counters.processes_met;
    check->node_count = client_members(client, nodes);
    /* The client may lack the addresses of all members for now. */
    check->again_ns =
        check->node_count > 0 ? UINT64_MAX : client_repeat_ns(client, now_ns, ASK_ELECTION_NS);
    for (uint32_t i = 0; i < check->node_count; i++) {
        ask_report(&check->asks[i], (struct ask_target){client, nodes[i], ASK_TIMEOUT_NS},
                   REPORT_FACTS, &check->reports[i]);
    }
}

/* Add up the reports. Returns whether all asks have ended. */
static bool count_reports(const struct group_check *check, struct group_tally *tally)
{
    bool is_over = true;
    *tally = (struct group_tally){.group = check->choice.group};
    for (uint32_t i = 0; i < check->node_count; i++) {
        uint8_t node = check->asks[i].target.node.id;
        is_over = is_over && check->asks[i].state != ASK_PENDING;
        if (log_identity_relation(&check->client->log, node) != LOG_OTHER) {
            group_tally_add(tally, &check->reports[i]);
        }
    }
    return is_over;
}

static bool has_majority_grown(const struct group_check *check)
{
    uint32_t voter_count = 0;
    uint32_t grown_count = 0;
    for (uint32_t i = 0; i < check->node_count; i++) {
        const struct report *report = &check->reports[i];
        if (!set_has(check->client->members.learners, check->asks[i].target.node.id)) {
            voter_count++;
            grown_count +=
                report->is_complete && report_number(report, REPORT_groups) > check->choice.count;
        }
    }
    return 2 * grown_count > voter_count;
}

/* Hold or release the client by the reports so far. A majority suffices, so a dead node causes no
 * delay. Reports of a minority never cause the final refusal of a client that was
 * confirmed before. */
static uint32_t judge_round(struct group_check *check, uint64_t now_ns)
{
    struct client *client = check->client;
    const struct group_tally *tally = &check->tally;
    bool was_held = client->is_held;
    bool is_over = count_reports(check, &check->tally);
    bool is_majority =
        2 * tally->node_count + set_count(client->members.learners) > check->node_count;
    bool keeps_group = check->was_confirmed && tally->most >= check->choice.count &&
                       tally->most <= check->choice.count_max;
    bool holds = keeps_group ||
                 (group_tally_allows(tally, check->choice.count) && !has_majority_grown(check));
    if (is_majority || is_over) {
        client->is_held = !holds;
    }
    if ((is_majority || is_over) && holds && check->confirmed_ns != check->round_ns) {
        check->confirmed_ns = check->round_ns;
        check->was_slow = now_ns - check->round_ns >= GROUPS_RENEWAL_NS;
    }
    check->is_refused =
        !holds && is_over && tally->node_count > 0 && (is_majority || !check->was_confirmed);
    check->was_confirmed |= !client->is_held;
    bool is_growing = !keeps_group && tally->most > check->choice.count;
    if ((client->is_held ? is_over : is_growing) && check->again_ns == UINT64_MAX) {
        check->again_ns =
            client_repeat_ns(client, now_ns, client->is_held ? ASK_ELECTION_NS : ASK_RESEND_NS);
    }
    if (is_over) {
        end_round(check);
    }
    return is_over || was_held != client->is_held;
}

static bool is_void(const struct group_check *check, uint64_t now_ns)
{
    return now_ns >= check->again_ns ||
           check->process_count != check->client->counters.processes_met;
}

/* Hold the client, or defer its newer work, if the confirmation is no longer valid. Returns whether
 * any work must wait. */
static bool apply_expiry(struct group_check *check, uint64_t now_ns)
{
    struct client *client = check->client;
    bool has_expired = now_ns >= check->confirmed_ns + GROUPS_VALID_NS;
    client->is_held |= is_void(check, now_ns) || (has_expired && !check->was_slow);
    client->covered_ns = has_expired && !client->is_held ? check->confirmed_ns : UINT64_MAX;
    return client->is_held || has_expired;
}

/* A round needs one poll for each page of a report. So a renewal waits until the round has a
 * result, however far apart the polls are. */
static bool needs_renewal(const struct group_check *check, uint64_t now_ns)
{
    return check->confirmed_ns == check->round_ns && check->again_ns == UINT64_MAX &&
           now_ns >= check->round_ns + GROUPS_RENEWAL_NS;
}

uint32_t group_check_poll(struct group_check *check, uint64_t now_ns)
{
    if (check->is_refused) {
        return 0;
    }
    bool awaits_answers = apply_expiry(check, now_ns) && check->node_count > 0;
    uint32_t work = awaits_answers ? client_poll(check->client, now_ns) : 0;
    if (check->node_count > 0 && !is_void(check, now_ns)) {
        work += judge_round(check, now_ns);
        (void)apply_expiry(check, now_ns);
    }
    if (!check->is_refused && (is_void(check, now_ns) || needs_renewal(check, now_ns))) {
        begin_round(check, now_ns);
        work++;
    }
    return work;
}

uint64_t group_check_deadline_ns(const struct group_check *check)
{
    struct group_tally tally;
    bool has_news = check->process_count != check->client->counters.processes_met ||
                    (check->node_count > 0 &&
                     (count_reports(check, &tally) || tally.node_count != check->tally.node_count));
    return check->is_refused ? UINT64_MAX : has_news ? 0 : check->again_ns;
}

/* query_log.c: a command chooses its log by the rule of log_identity.h, as a client does. */
#include "engine/tools/cluster/member_view.h"

#include "engine/base/clock.h"
#include "engine/base/level.h"

#include <string.h>

static struct log_sender sender_of(const struct config_node *node,
                                   const struct query_answer *answer)
{
    return (struct log_sender){node->id, answer->store, answer->incarnation};
}

static void note_list(struct log_identity *log, struct query_members *list)
{
    struct log_report report = {.sender = list->sender, .reply = &list->reply};
    memcpy(report.members, list->list, sizeof report.members);
    if (!config_parse_address(list->address, &report.logged)) {
        report.logged = (struct nic_address){0};
    }
    (void)log_identity_report(log, &report);
    bool has_addresses = log_report_has_addresses(&report);
    for (uint32_t i = 0; i < list->reply.count && !has_addresses; i++) {
        list->list[i].port = 0;
    }
    list->address[0] = '\0';
}

/* Nodes of version 0.1.0 get no MEMBERS, because they would not answer. */
static void collect_reports(struct query *query,
                            const struct query_answer *answers,
                            struct query_members *lists)
{
    uint64_t levels[NODES_MAX];
    const struct config *config = query->config;
    raft_set naming = 0;
    query_levels_known(query, query_select(config, answers, query_is_reachable), levels);
    for (uint32_t i = 0; i < config->node_count; i++) {
        naming |= levels[i] >= LEVEL_MEMBERS ? set_of(config->nodes[i].id) : 0;
    }
    query_members_of(query, naming, QUERY_TIMEOUT_NS, lists);
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (lists[i].from != 0) {
            note_list(&query->log, &lists[i]);
        } else if (levels[i] != 0 && !set_has(naming, config->nodes[i].id)) {
            log_identity_status(&query->log, sender_of(&config->nodes[i], &answers[i]),
                                &answers[i].status);
        }
    }
}

/* The nodes answer one after the other, so a leader may seem outdated because of a change that was
 * committed just then. A node without a log id counts only after a further round. */
static bool needs_another_round(const struct query *query, const struct query_answer *answers)
{
    for (uint32_t i = 0; i < query->config->node_count; i++) {
        enum log_standing standing = log_identity_standing(&query->log, query->config->nodes[i].id);
        if (answers[i].reachable && query->log.number != 0 &&
            (standing == LOG_UNKNOWN || standing == LOG_OUTDATED)) {
            return true;
        }
    }
    return false;
}

static enum query_stray find_stray(const struct log_identity *log, uint8_t node)
{
    if ((log_identity_strays(log) >> node & 1) == 0) {
        return QUERY_NO_STRAY;
    }
    if (log->number == 0) {
        return QUERY_CONFLICT;
    }
    return log_identity_standing(log, node) == LOG_OTHER ? QUERY_OTHER_LOG : QUERY_OUTDATED_LEADER;
}

static void mark_strays(struct query *query, struct query_answer *answers)
{
    for (uint32_t i = 0; i < query->config->node_count; i++) {
        const struct config_node *node = &query->config->nodes[i];
        struct query_answer *answer = &answers[i];
        if (!answer->reachable) {
            continue;
        }
        enum log_standing standing = log_identity_check(&query->log, sender_of(node, answer));
        answer->stray = find_stray(&query->log, node->id);
        answer->same_log = log_identity_group(&query->log, node->id);
        if (answer->stray == QUERY_NO_STRAY && standing != LOG_CURRENT &&
            answer->status.role == WIRE_LEADER && answer->status.bootstrapped) {
            answer->reachable = false; /* It has not said which log it leads. */
        }
    }
}

void query_log_choose(struct query *query,
                      uint64_t waited_ns,
                      struct query_answer answers[NODES_MAX],
                      struct query_members lists[NODES_MAX])
{
    const raft_set all = query_all_nodes(query->config);
    collect_reports(query, answers, lists);
    if (query_select(query->config, answers, query_is_reachable) != all) {
        waited_ns = waited_ns < QUERY_TIMEOUT_NS ? waited_ns : QUERY_TIMEOUT_NS;
        log_identity_waited(&query->log, waited_ns / 2); /* It has asked more than once. */
        log_identity_waited(&query->log, waited_ns / 2);
    }
    while (log_identity_is_deciding(&query->log)) {
        uint64_t begin_ns = query_waited_ns(query);
        raft_set answered = query_status_again(query, all, QUERY_RESEND_NS, answers);
        for (uint32_t i = 0; i < query->config->node_count; i++) {
            answers[i].reachable = set_has(answered, query->config->nodes[i].id);
        }
        if (answered == all) {
            clock_sleep_ns(QUERY_RESEND_NS);
        }
        collect_reports(query, answers, lists);
        log_identity_waited(&query->log, query_waited_ns(query) - begin_ns);
    }
    if (needs_another_round(query, answers)) {
        collect_reports(query, answers, lists);
    }
    mark_strays(query, answers);
}

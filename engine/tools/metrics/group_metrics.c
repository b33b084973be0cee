/* group_metrics.c: see group_metrics.h. */
#include "engine/tools/metrics/group_metrics.h"

#include "engine/base/fitness.h"
#include "engine/tools/metrics/report_metrics.h"
#include "engine/wire/stats_latency.h"

static const struct {
    uint8_t number;
    struct metric metric;
} histograms[GROUP_HISTOGRAMS] = {
    {STATS_LATENCY_COMMIT,
     {"commit_duration_seconds", "On the leader: from an entry's first record to its reply.",
      METRIC_HISTOGRAM}},
    {STATS_LATENCY_DISK_WRITE,
     {"disk_write_duration_seconds", "From the submit of a write to the log until it is durable.",
      METRIC_HISTOGRAM}},
    {STATS_LATENCY_ITERATION,
     {"loop_iteration_duration_seconds", "The iterations of the poll loop that did work.",
      METRIC_HISTOGRAM}},
};

static void gauge(const struct series *series, const char *name, const char *help, uint64_t value)
{
    series_add(series, (struct metric){name, help}, value);
}

/* The nodes answer one after the other, so a follower may seem to be ahead. */
static uint64_t lag(uint64_t end, uint64_t reached)
{
    return end > reached ? end - reached : 0;
}

/* ---- The group. ---- */

static void add_cluster(const struct series *group,
                        const struct health *health,
                        const struct node_answer *leader)
{
    gauge(group, "cluster_available", "Whether a leader accepts appends and commits them.",
          health->available);
    gauge(group, "cluster_healthy", "Whether `thole check` finds no failure.", health->healthy);
    gauge(group, "cluster_warnings", "Conditions that will make the cluster unhealthy.",
          health->warning_count);
    gauge(group, "cluster_leader", "The id of the node that leads; 0: none.", health->leader);
    gauge(group, "cluster_voters", "The number of voters.", health->node_count);
    if (health->reachable_count > 0) {
        gauge(group, "cluster_term", "The leader's term, or else the highest one.", health->term);
    }
    if (health->level != 0) {
        gauge(group, "cluster_feature_level", "The feature level in force.", health->level);
    }
    if (leader != nullptr) {
        gauge(group, "cluster_log_full", "Whether the leader refuses appends for lack of room.",
              leader->status.full);
    }
    if (leader != nullptr && leader->status.accepts_proposals) {
        gauge(group, "cluster_log_end_offset", "The end of the committed records, by the leader.",
              leader->status.end_offset);
    }
}

static void add_findings(const struct series *group, const struct health *health)
{
    for (enum finding finding = 0; finding < FINDINGS; finding++) {
        struct series named = series_with(group, "finding", finding_rows[finding].name);
        struct series rated = series_with(&named, "kind", finding_severity_name(finding));
        gauge(&rated, "finding", "Whether `thole check` has this failure or warning.",
              health->found[finding]);
    }
}

static void add_readers(const struct series *group, const struct position_list *positions)
{
    for (uint32_t i = 0; i < positions->count; i++) {
        const struct reader_position *position = &positions->readers[i];
        if (reader_is_hold_mark(position)) {
            continue;
        }
        const struct wire_position_reply *reply = &positions->reply;
        bool holds = readers_is_marked(positions->readers, positions->count, position);
        char name[READER_NAME_MAX + 1] = "";
        memcpy(name, position->name, READER_NAME_MAX);
        struct series reader = series_with(group, "reader", name);
        gauge(&reader, "reader_offset", "The stored position of a named reader.", position->offset);
        gauge(&reader, "reader_lag_records", "Committed records behind the reader's position.",
              lag(reply->end_offset, position->offset));
        gauge(&reader, "reader_holds", "Whether the retention waits for the reader.", holds);
        gauge(
            &reader, "reader_threatened_records",
            "Records that the reader needs, and that the retention will soon trim or has trimmed.",
            lag(holds ? reply->start_offset : reply->threatened_offset, position->offset));
        gauge(&reader, "reader_trimmed_records", "Records that the reader needs, but are trimmed.",
              lag(reply->start_offset, position->offset));
    }
}

/* ---- Its nodes. ---- */

static void add_fault(const struct series *node, const char *name, bool holds)
{
    struct series fault = series_with(node, "fault", name);
    gauge(&fault, "node_fault", "Whether the node has this fault.", holds);
}

static void add_faults(const struct series *node, const struct node_answer *answer)
{
    const struct wire_status_reply *status = &answer->status;
    const struct {
        const char *name;
        bool holds;
        bool is_unknown;
    } faults[] = {
        {"disk_stalls", status->degraded},
        {"log_damaged", status->faulty || status->unrepaired},
        {"log_end_lost", status->has_threshold},
        {"log_diverged", status->diverged},
        {"stray", answer->stray != ANSWER_NO_STRAY},
        {"cannot_lead", answer_exceeds(answer, REPORT_unfit, FITNESS_FIT), answer->lacks_facts},
    };
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        if (!faults[i].is_unknown) {
            add_fault(node, faults[i].name, faults[i].holds);
        }
    }
}

static void add_status(const struct series *node,
                       const struct node_answer *answer,
                       const struct node_answer *leader)
{
    const struct wire_status_reply *status = &answer->status;
    gauge(node, "node_is_leader", "Whether the node is the leader.", answer == leader);
    gauge(node, "node_term", "The node's term.", status->term);
    gauge(node, "node_commit_index", "The last entry that the node knows to be committed.",
          status->commit_index);
    gauge(node, "node_durable_index", "The last entry on the node's disk.", status->durable_index);
    if (leader != nullptr && answer->stray == ANSWER_NO_STRAY) {
        gauge(node, "node_lag_entries", "Committed entries that the node's disk lacks.",
              lag(leader->status.commit_index, status->durable_index));
        gauge(node, "node_lag_records", "Committed records that the node does not serve yet.",
              lag(leader->status.end_offset, status->end_offset));
    }
    add_faults(node, answer);
    gauge(node, "log_start_offset", "The first record that is not trimmed.", status->start_offset);
    gauge(node, "log_end_offset", "The end of the committed records.", status->end_offset);
    if (answer_exceeds(answer, REPORT_log_room_bytes, 0)) {
        series_add_ratio(node,
                         (struct metric){"log_fill_ratio", "The used part of the log's room."},
                         (double)answer_number(answer, REPORT_log_used_bytes) /
                             (double)answer_number(answer, REPORT_log_room_bytes));
    }
}

static struct series series_of(const struct series *group, const struct config_node *node)
{
    return series_with_number(group, "node", node->id);
}

static void add_node(const struct series *group,
                     const struct config_node *node,
                     const struct node_answer *answer,
                     const struct node_answer *leader)
{
    char address[NIC_ADDRESS_BYTES];
    struct series own = series_of(group, node);
    struct series placed = series_with(&own, "address", nic_address_text(node->address, address));
    gauge(&placed, "node_info", "The address at which the node was asked; always 1.", 1);
    gauge(&own, "node_up", "Whether the node answers.", answer->reachable);
    gauge(&own, "node_is_voter", "Whether the node is a voter.", answer_counts_as_voter(answer));
    if (answer->reachable) {
        add_status(&own, answer, leader);
    }
    if (answer_shows_load(answer)) {
        gauge(&own, "node_overloaded", "Whether the node gets more work than it can do.",
              answer_is_overloaded(answer));
    }
    if (answer->reachable || answer_has_stopped_group(answer)) {
        add_fault(&own, "group_stopped", !answer->reachable);
    }
}

static void
add_figures(const struct series *node, const struct group_figures *figures, uint32_t slot)
{
    const struct whole_report *whole = &figures->reports[slot];
    if (whole->report.is_complete) {
        report_metrics_add(node, &whole->report, &whole->list);
    }
    for (uint32_t k = 0; k < GROUP_HISTOGRAMS; k++) {
        if (figures->histograms[slot][k].is_complete) {
            report_metrics_add_histogram(node, histograms[k].metric,
                                         &figures->histograms[slot][k].latency);
        }
    }
}

void group_metrics_add(const struct cluster_view *cluster,
                       const struct group_figures *figures,
                       const struct series *group)
{
    const struct config *config = &cluster->config;
    const struct node_answer *leader =
        answers_find(config, cluster->answers, cluster->health.leader);
    add_cluster(group, &cluster->health, leader);
    add_findings(group, &cluster->health);
    add_readers(group, &cluster->positions);
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct node_answer *answer = &cluster->answers[i];
        struct series member = series_with_number(group, "member", config->nodes[i].id);
        struct series node = series_of(group, &config->nodes[i]);
        if (answer->member != ANSWER_OUTSIDER) {
            gauge(&member, "cluster_member_up", "Whether the member answers; also with --node.",
                  answer->reachable);
        }
        if (view_has(cluster, figures->shown, i)) {
            add_node(group, &config->nodes[i], answer, leader);
            add_figures(&node, figures, i);
        }
    }
}

/* ---- Requests. ---- */

void group_metrics_ask_reports(struct cluster_view *cluster,
                               uint8_t only,
                               struct group_figures *figures)
{
    figures->shown = 0;
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        const struct node_answer *answer = &cluster->answers[i];
        bool is_shown =
            only == 0 ? answer->member != ANSWER_OUTSIDER : only == cluster->config.nodes[i].id;
        figures->shown |= is_shown ? view_node(cluster, i) : 0;
        figures->reports[i].report = (struct report){0};
        if (is_shown && answer->report.is_complete) {
            ask_whole_report(&cluster->asks[i], view_target(cluster, i, ASK_TIMEOUT_NS),
                             &figures->reports[i]);
        }
    }
}

void group_metrics_ask_histogram(struct cluster_view *cluster,
                                 uint32_t which,
                                 struct group_figures *figures)
{
    uint8_t number = histograms[which].number;
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        const struct report *report = &figures->reports[i].report;
        struct stats_histogram *own = figures->histograms[i];
        bool answers = which == 0 ? report->is_complete : own[which - 1].is_complete;
        own[which].is_complete = false;
        if (answers && report_number(report, REPORT_histograms) >= number) {
            ask_histogram(&cluster->asks[i], view_target(cluster, i, ASK_TIMEOUT_NS), number,
                          &own[which]);
        }
    }
}

/* cost_cluster.c: see cost_cluster.h. */
#include "bench/systems/cost_cluster.h"

#include "bench/result/quorum_writes.h"
#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/base/text/units.h"
#include "engine/replica/replica.h"

#include <stdlib.h>
#include <string.h>

constexpr uint32_t CLOCKS_AGREE_NS = 10'000'000;
/* Of silence. It invalidates the run, so it is generous. */
constexpr uint32_t ABSENT_NS = 2'000'000'000;
constexpr uint32_t BUCKET_PARTS = 16;

static const struct cost_count zero = {.known = true};

/* ---- Growth. ---- */

static bool has_run_on(const struct report *before, const struct report *after)
{
    return before->is_complete && after->is_complete && before->incarnation == after->incarnation;
}

static struct cost_count
growth(const struct report *before, const struct report *after, enum report_item item)
{
    uint64_t from = report_number_or(before, item, UINT64_MAX);
    uint64_t to = report_number_or(after, item, 0);
    bool known = has_run_on(before, after) && to >= from;
    return (struct cost_count){.known = known, .value = known ? to - from : 0};
}

/* ---- Asking. ---- */

void cost_cluster_read_reports(struct cluster_view *view,
                               raft_set nodes,
                               struct report reports[NODES_MAX])
{
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        reports[i] = (struct report){0};
        if (view_has(view, nodes, i)) {
            ask_report(&view->asks[i], view_target(view, i, ABSENT_NS), REPORT_ALL, &reports[i]);
        }
    }
    (void)cluster_await(view);
}

static void read_counters(struct cost_cluster *cost, struct cost_sample_of_nodes *sample)
{
    const struct nic *port = nic_device(client_nic(cost->view.client));
    uint64_t sent_bytes = port->counters.tx_bytes;
    sample->client_rx_bytes = port_set_rx_bytes(cost->client);
    sample->asked_ns = clock_wall_ns();
    cost_cluster_read_reports(&cost->view, cost->running, sample->stats);
    sample->answered_ns = clock_wall_ns();
    sample->query_bytes = port->counters.tx_bytes - sent_bytes;
}

/* Read the stages of the nodes that have sent their report in `reports`. */
static void read_stages(struct cost_cluster *cost,
                        const struct report reports[NODES_MAX],
                        struct cost_sample_of_nodes *sample)
{
    const struct config *cluster = cost->cluster;
    struct cluster_view *view = &cost->view;
    struct stats_histogram *answers = cost->buckets;
    sample->has_stages = 0;
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        sample->has_stages |= reports[i].is_complete ? set_of(cluster->nodes[i].id) : 0;
    }
    for (uint32_t stage = 0; stage < COST_HISTOGRAMS; stage++) {
        uint8_t number = stage < STAGE_COUNT ? (uint8_t)(REPLICA_HISTOGRAM_FIRST_STAGE + stage)
                                             : REPLICA_HISTOGRAM_DISK_WRITE;
        for (uint32_t i = 0; i < cluster->node_count; i++) {
            if (view_has(view, sample->has_stages, i)) {
                ask_histogram(&view->asks[i], view_target(view, i, ASK_TIMEOUT_NS), number,
                              &answers[i]);
            }
        }
        (void)cluster_await(view);
        for (uint32_t i = 0; i < cluster->node_count; i++) {
            if (!answers[i].is_complete || answers[i].incarnation != reports[i].incarnation) {
                sample->has_stages &= ~view_node(view, i);
            }
            sample->stages[i][stage] = answers[i].latency;
        }
    }
}

/* Ask the nodes that have led during the load. Only the one that still leads has the figures. */
static void read_paths(struct cost_cluster *cost)
{
    const struct config *cluster = cost->cluster;
    const struct report_list *list = &cost->leader.list;
    struct cluster_view *view = &cost->view;
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        if (growth(&cost->before.stats[i], &cost->after.stats[i], REPORT_replica_entries_sealed)
                .value == 0) {
            continue;
        }
        ask_whole_report(&view->asks[i], view_target(view, i, ASK_TIMEOUT_NS), &cost->leader);
        (void)cluster_await(view);
        for (uint32_t k = 0; k < list->count && cost->leader.report.is_complete; k++) {
            uint8_t id = 0;
            if (report_follower_row(list->items[k].name, &id) ==
                    &report_follower_rows[FOLLOWER_NETWORK] &&
                answers_slot_of(cluster, id) < cluster->node_count) {
                cost->path_ns[answers_slot_of(cluster, id)] = list->items[k].value;
            }
        }
    }
}

int cost_cluster_open(struct cost_cluster *cost,
                      const struct config *cluster,
                      const struct port_set *client,
                      struct fault *fault)
{
    ASSERT(cluster->node_count <= VOTERS_MAX);
    cost->cluster = cluster;
    cost->client = client;
    if (cluster_open(&cost->view, cluster, nullptr, fault) != 0) {
        return fault_errno(fault);
    }
    cost->running = answers_all_nodes(cluster);
    read_counters(cost, &cost->first);
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        if (!cost->first.stats[i].is_complete) {
            cost->running &= ~set_of(cluster->nodes[i].id);
        }
    }
    return 0;
}

void cost_cluster_close(struct cost_cluster *cost)
{
    if (cost->view.library != nullptr) {
        cluster_close(&cost->view);
    }
}

/* The counters are read next to the load, so that they do not count the requests for stages. */
void cost_cluster_resume(struct cost_cluster *cost)
{
    read_stages(cost, cost->first.stats, &cost->before);
    read_counters(cost, &cost->before);
}

void cost_cluster_stop(struct cost_cluster *cost)
{
    read_counters(cost, &cost->after);
    read_stages(cost, cost->after.stats, &cost->after);
    read_paths(cost);
}

uint32_t cost_cluster_write_pages(struct cost_cluster *cost, uint8_t node)
{
    uint32_t place = answers_slot_of(cost->cluster, node);
    struct report *now = cost->latest;
    if (place >= cost->cluster->node_count) {
        return 0;
    }
    cost_cluster_read_reports(&cost->view, cost->running & set_of(node), now);
    const struct report *first = &cost->first.stats[place];
    uint64_t writes = growth(first, &now[place], REPORT_log_writes).value;
    uint64_t pages = growth(first, &now[place], REPORT_log_write_pages).value;
    return writes > 0 ? (uint32_t)((pages + writes / 2) / writes) : 0;
}

/* ---- The result. ---- */

/* The node read its clock at some time between the first request and the last reply. */
static void
compare_clocks(const struct cost_sample_of_nodes *sample, uint32_t place, struct result_node *node)
{
    uint64_t clock_ns = report_number_or(&sample->stats[place], REPORT_host_clock_ns, 0);
    uint64_t error_ns = (sample->answered_ns - sample->asked_ns) / 2 + 1;
    if (clock_ns != 0 && sample->answered_ns >= sample->asked_ns &&
        (node->clock_error_ns == 0 || error_ns < node->clock_error_ns)) {
        node->clock_offset_ns = (int64_t)(clock_ns - sample->asked_ns - error_ns);
        node->clock_error_ns = error_ns;
    }
}

/* A node that hears no leader begins a round of pre-votes in each election timeout. It may have
 * caught up since. */
static bool was_cut_off(const struct cost_cluster *cost, uint32_t place, double load_s)
{
    struct cost_count rounds = growth(&cost->before.stats[place], &cost->after.stats[place],
                                      REPORT_raft_pre_votes_started);
    uint64_t timeout_ns = (cost->cluster->election_min_ns + cost->cluster->election_max_ns) / 2;
    uint64_t alone_ns = rounds.value * timeout_ns;
    return alone_ns > ABSENT_NS && (double)alone_ns / 1e9 > load_s / 2;
}

static struct result_node describe_node(const struct cost_cluster *cost, uint32_t place)
{
    const struct report *first = &cost->first.stats[place];
    struct result_node node = {
        .id = cost->cluster->nodes[place].id,
        .address = cost->cluster->nodes[place].address,
        .has_answered = first->is_complete,
        .host_id = report_number_or(first, REPORT_host_id, 0),
        .cpu_count = (uint32_t)report_number_or(first, REPORT_host_cpus, 0),
        .mtu = (uint32_t)report_number_or(first, REPORT_port_mtu, 0),
    };
    for (uint32_t i = 0; i < NODE_FACT_COUNT; i++) {
        const char *text = report_text(first, node_fact_names[i].item);
        if (strcmp(text, REPORT_NONE) != 0) {
            (void)snprintf(node.facts[i], sizeof node.facts[i], "%s", text);
        }
    }
    for (uint32_t i = 0; i < NODE_COUNT_COUNT; i++) {
        node.counts[i] =
            growth(&cost->before.stats[place], &cost->after.stats[place], node_count_names[i].item);
    }
    if (first->is_complete) {
        node.settings = result_node_settings_of(first);
    }
    if (!first->is_complete) {
        node.absence = "did not answer";
    } else if (cost->after.asked_ns != 0 &&
               !has_run_on(&cost->before.stats[place], &cost->after.stats[place])) {
        node.absence = "stopped or restarted";
    }
    compare_clocks(&cost->before, place, &node);
    compare_clocks(&cost->after, place, &node);
    return node;
}

static void say_what_lacks(const struct cost_cluster *cost, uint32_t place, struct result *result)
{
    const struct result_node *node = &result->nodes.list[place];
    uint64_t offset_ns = (uint64_t)llabs(node->clock_offset_ns);
    char offset[UNITS_TEXT_BYTES];
    if (!set_has(cost->running, node->id)) {
        result_lacks(result, "machine and costs of node %u: it did not answer", node->id);
    } else if (node->absence != nullptr) {
        result_lacks(result, "costs of node %u: it stopped or restarted during the run", node->id);
    }
    if (offset_ns > node->clock_error_ns + CLOCKS_AGREE_NS) {
        result_lacks(result,
                     "a common time with node %u: its clock is %s %s the client's, from which the "
                     "dates are; latencies do not depend on it",
                     node->id, units_format_duration(offset_ns, offset),
                     node->clock_offset_ns > 0 ? "ahead of" : "behind");
    }
}

static void add_costs(const struct cost_cluster *cost, struct result *result)
{
    struct result_cost *sum = &result->cost;
    uint32_t follower_count = 0;
    sum->servers_cpu_ns = sum->follower_cpu_ns = sum->disk_bytes = zero;
    sum->flushes = result_nodes_flushes(&(const struct result_nodes *){&result->nodes}, 1, 0);
    sum->wire_bytes = zero;
    sum->wire_bytes.value = cost->after.client_rx_bytes - cost->before.client_rx_bytes;
    for (uint32_t i = 0; i < result->nodes.count; i++) {
        const struct result_node *node = &result->nodes.list[i];
        if (!set_has(cost->running, node->id)) {
            continue;
        }
        cost_add_growth(&sum->servers_cpu_ns, zero, node->counts[NODE_CPU_NS]);
        cost_add_growth(&sum->disk_bytes, zero, node->counts[NODE_DISK_BYTES]);
        cost_add_growth(&sum->wire_bytes, zero, node->counts[NODE_RX_BYTES]);
        if (node->id != result->config.leader) {
            cost_add_growth(&sum->follower_cpu_ns, zero, node->counts[NODE_CPU_NS]);
            follower_count++;
        } else if (result->elections == 0) {
            sum->leader_cpu_ns = node->counts[NODE_CPU_NS];
        }
    }
    sum->follower_cpu_ns.known &= result->elections == 0 && follower_count > 0;
    sum->follower_cpu_ns.value /= follower_count > 0 ? follower_count : 1;
    /* The requests of one query fall into the span. They are no cost of the load. */
    uint64_t query_bytes = cost->after.query_bytes;
    sum->wire_bytes.value -= min_u64(query_bytes, sum->wire_bytes.value);
}

static struct cost_count growth_of_all(const struct cost_cluster *cost, enum report_item item)
{
    struct cost_count sum = zero;
    for (uint32_t i = 0; i < cost->cluster->node_count; i++) {
        if (set_has(cost->running, cost->cluster->nodes[i].id)) {
            cost_add_growth(&sum, zero,
                            growth(&cost->before.stats[i], &cost->after.stats[i], item));
        }
    }
    return sum;
}

static void add_writes(const struct cost_cluster *cost, struct result *result)
{
    uint64_t in_flight = growth_of_all(cost, REPORT_log_writes_in_flight).value;
    result->writes = growth_of_all(cost, REPORT_log_writes).value;
    result->write_pages = growth_of_all(cost, REPORT_log_write_pages).value;
    result->padding_bytes = growth_of_all(cost, REPORT_log_padding_bytes);
    result->writes_in_flight = result->writes > 0 ? (double)in_flight / (double)result->writes : 0;
}

static struct latency latency_growth(const struct latency *before, const struct latency *after)
{
    struct latency grown = {0};
    for (uint32_t i = 0; i < LATENCY_BUCKETS; i++) {
        grown.counts[i] = after->counts[i] - min_u64(before->counts[i], after->counts[i]);
    }
    return grown;
}

/* Spread the count of each bucket evenly over its times. */
static void add_latency(struct histogram *sum, const struct latency *latency)
{
    for (uint32_t i = 0; i < LATENCY_BUCKETS; i++) {
        uint64_t count = latency->counts[i];
        uint64_t from_ns = latency_bucket_ns(i);
        uint64_t part_ns = (latency_bucket_ns(i + 1) - from_ns) / BUCKET_PARTS;
        for (uint64_t k = 0, done = 0; k < BUCKET_PARTS; k++) {
            uint64_t due = (count * (k + 1) + BUCKET_PARTS / 2) / BUCKET_PARTS;
            histogram_record_many(sum, from_ns + k * part_ns, due - done);
            done = due;
        }
    }
}

/* Only leaders time commits, so the stages are complete with the nodes that may have led. */
static void add_stages(struct cost_cluster *cost, struct result *result)
{
    raft_set leaders = result->elections == 0 ? set_of(result->config.leader) : cost->running;
    for (uint32_t i = 0; i < cost->cluster->node_count; i++) {
        uint8_t id = cost->cluster->nodes[i].id;
        if (!set_has(leaders, id)) {
            continue;
        }
        if (!set_has(cost->before.has_stages & cost->after.has_stages, id) ||
            cost->first.stats[i].incarnation != cost->after.stats[i].incarnation) {
            result_lacks(result, "the stages of a commit: node %u %s, and did not report them", id,
                         result->elections == 0 ? "led" : "may have led");
            return;
        }
        for (uint32_t k = 0; k < STAGE_COUNT; k++) {
            const struct latency grown =
                latency_growth(&cost->before.stages[i][k], &cost->after.stages[i][k]);
            add_latency(&cost->stages[k], &grown);
        }
    }
    result->stages = cost->stages;
    if (result->load_s * 1e9 > (double)REPLICA_STAGES_TIMED_NS) {
        result_lacks(result, "the stages after the first hour: nodes trace them only that long");
    }
}

/* The longest time for which a node shows that it has lagged: it got more or fewer entries than the
 * leaders made, it heard no leader, it stood still, or its path is long. */
static uint64_t lag_ns(const struct cost_cluster *cost, uint32_t place, double load_s)
{
    const struct report *before = &cost->before.stats[place];
    const struct report *after = &cost->after.stats[place];
    const uint64_t made = growth_of_all(cost, REPORT_replica_entries_sealed).value;
    const uint64_t got = growth(before, after, REPORT_replica_entries_sealed).value +
                         growth(before, after, REPORT_replica_entries_taken).value;
    const uint64_t rounds = growth(before, after, REPORT_raft_pre_votes_started).value;
    uint64_t longest_ns = cost->path_ns[place];
    if (made > 0) {
        double share = (double)(max_u64(made, got) - min_u64(made, got)) / (double)made;
        longest_ns = max_u64(longest_ns, (uint64_t)(share * load_s * 1e9));
    }
    if (rounds > 0) {
        longest_ns = max_u64(longest_ns, (rounds + 1) * cost->cluster->election_max_ns);
    }
    if (growth(before, after, REPORT_replica_time_lost).value > 0) {
        longest_ns = max_u64(longest_ns, growth(before, after, REPORT_loop_pause_ns).value);
    }
    return longest_ns;
}

static void add_disk_writes(struct cost_cluster *cost, struct result *result)
{
    struct voter_writes voters[VOTERS_MAX] = {0};
    for (uint32_t i = 0; i < cost->cluster->node_count; i++) {
        if (set_has(cost->before.has_stages & cost->after.has_stages, cost->cluster->nodes[i].id) &&
            has_run_on(&cost->first.stats[i], &cost->after.stats[i])) {
            voters[i] = (struct voter_writes){
                .is_known = true,
                .writes = latency_growth(&cost->before.stages[i][STAGE_COUNT],
                                         &cost->after.stages[i][STAGE_COUNT]),
                .lag_ns = lag_ns(cost, i, result->load_s),
            };
            result->disk_writes = &cost->stages[STAGE_COUNT];
        }
    }
    const struct latency writes = quorum_writes(voters, cost->cluster->node_count);
    add_latency(&cost->stages[STAGE_COUNT], &writes);
}

void cost_cluster_result(struct cost_cluster *cost, struct result *result)
{
    result->nodes.count = cost->cluster->node_count;
    for (uint32_t i = 0; i < result->nodes.count; i++) {
        result->nodes.list[i] = describe_node(cost, i);
        say_what_lacks(cost, i, result);
        if (was_cut_off(cost, i, result->load_s)) {
            result->nodes.list[i].absence = "heard no leader for most of it";
        }
    }
    add_costs(cost, result);
    add_writes(cost, result);
    add_stages(cost, result);
    add_disk_writes(cost, result);
}

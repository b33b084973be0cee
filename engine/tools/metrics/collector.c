/* collector.c: see collector.h. */
#include "engine/tools/metrics/collector.h"

#include "engine/base/clock.h"
#include "engine/client/protocol/unavailable.h"
#include "engine/keys/key_file.h"
#include "engine/tools/cluster/cluster_command.h"
#include "engine/tools/cluster/group_agreement.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/metrics/group_metrics.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* In a scrape. Those of a healthy cluster end sooner. */
constexpr uint32_t TESTS_WAIT_NS = 100'000'000;
constexpr uint32_t TESTS_TURN_NS = 10'000'000; /* Between two looks for a request of a scraper. */

struct test_result {
    uint64_t incarnation;
    struct answer_tests tests;
};

struct collected_group {
    struct cluster_view tester;                  /* It shares the client of the group's view. */
    struct test_result results[NODE_ID_MAX + 1]; /* By node. */
    struct group_figures figures;
};

static view_step *const plan_scrape[] = {examine_members, EXAMINE_DETAILS, examine_marks, nullptr};
static view_step *const plan_tests[] = {EXAMINE_TESTS, EXAMINE_TRENDS, nullptr};

/* ---- The groups. ---- */

static int open_missing_groups(struct collector *collector, struct fault *fault)
{
    for (uint32_t i = collector->groups.count; i < groups_covered(); i++) {
        collector->extras[i] = calloc(1, sizeof *collector->extras[i]);
        if (collector->extras[i] == nullptr) {
            return fault_set(fault, FAULT_ENVIRONMENT, "no memory for the figures of a group");
        }
        if (cluster_set_add(&collector->groups, groups_current() + i, collector->path, fault) !=
            0) {
            return fault_errno(fault);
        }
    }
    return 0;
}

int collector_open(struct collector *collector, const char *path, uint8_t node, struct fault *fault)
{
    *collector = (struct collector){path, node, .file_stamp = key_file_stamp(path)};
    if (groups_load(path, fault) != 0 || group_agreement_check_key(path, fault) != 0) {
        return fault_errno(fault);
    }
    return open_missing_groups(collector, fault);
}

void collector_close(struct collector *collector)
{
    cluster_set_close(&collector->groups);
    for (uint32_t i = 0; i < GROUPS_MAX; i++) {
        free(collector->extras[i]);
        collector->extras[i] = nullptr;
    }
}

/* Use this file with this many groups, unless its ports do not allow them. */
static bool use_file(struct config *file, uint32_t group_count)
{
    struct fault ignored;
    file->group_count = group_count;
    bool fits = config_check_group_count(file, &ignored) == 0;
    if (fits) {
        groups_replace_file(file);
    }
    return fits;
}

/* Read the file, and try its keys and addresses. Returns 0 or -errno. */
static int try_file(struct config *file, const char *path, struct fault *fault)
{
    static struct cluster_view trial; /* Large. */
    if (config_load(file, path, fault) == 0 && cluster_open(&trial, file, path, fault) == 0) {
        cluster_close(&trial);
    }
    return fault_errno(fault);
}

/* A corrected file ends the findings about it. Its number of groups rises before the cluster's
 * does, so only a lower one counts. */
static int follow_file(struct collector *collector, struct fault *fault)
{
    static struct config file; /* Large. */
    struct fault wrong = {0};
    struct stat status;
    uint64_t stamp = key_file_stamp(collector->path);
    if (stamp == collector->file_stamp || stat(collector->path, &status) != 0 ||
        !S_ISREG(status.st_mode)) {
        return 0;
    }
    collector->file_stamp = stamp;
    uint32_t count = groups_file()->group_count;
    if (try_file(&file, collector->path, &wrong) != 0) {
        fprintf(stderr, "the changed configuration is not used:\n");
        (void)command_fail(&wrong);
    } else if (use_file(&file, file.group_count < count && !groups_has_choice() ? file.group_count
                                                                                : count)) {
        collector_close(collector);
    }
    return open_missing_groups(collector, fault);
}

/* Whether the cluster has further groups by now, which then are in groups_file(). The file of
 * `thole config --group G` cannot name them. */
static bool follow_growth(const struct cluster_view *first)
{
    static struct config file; /* Large. */
    const struct group_tally tally = group_agreement_tally(first);
    bool is_group_0 = groups_file()->group_count > 1;
    for (uint32_t i = 0; i < first->config.node_count; i++) {
        const struct node_answer *answer = &first->answers[i];
        is_group_0 |= answer_has(answer, REPORT_group) && answer_number(answer, REPORT_group) == 0;
    }
    file = *groups_file();
    return is_group_0 && !groups_has_choice() && tally.most > file.group_count &&
           !group_tally_allows(&tally, file.group_count) && use_file(&file, tally.most);
}

/* ---- Tests. ---- */

static void keep_results(struct collected_group *group)
{
    const struct cluster_view *tester = &group->tester;
    memset(group->results, 0, sizeof group->results);
    for (uint32_t i = 0; i < tester->config.node_count; i++) {
        const struct node_answer *answer = &tester->answers[i];
        if (answer->reachable) {
            group->results[tester->config.nodes[i].id] =
                (struct test_result){answer->incarnation, answer->tests};
        }
    }
}

bool collector_run_tests(struct collector *collector)
{
    struct cluster_set running = {0};
    for (uint32_t i = 0; i < collector->groups.count; i++) {
        if (view_is_running(&collector->extras[i]->tester)) {
            running.views[running.count++] = &collector->extras[i]->tester;
        }
    }
    cluster_set_poll(&running, running.count > 0 ? clock_now_ns() + TESTS_TURN_NS : 0);
    for (uint32_t i = 0; i < running.count; i++) {
        if (!view_is_running(running.views[i])) {
            keep_results(collector->extras[running.views[i]->group - groups_current()]);
        }
    }
    return running.count > 0;
}

/* A result holds only for the processes that were tested, at both ends of a path. */
static void judge_with_results(struct cluster_view *view, const struct test_result *results)
{
    raft_set same = 0;
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        const struct node_answer *answer = &view->answers[i];
        bool is_same = answer->reachable &&
                       answer->incarnation == results[view->config.nodes[i].id].incarnation;
        same |= is_same ? view_node(view, i) : 0;
    }
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        if (view_has(view, same, i)) {
            view->answers[i].tests = results[view->config.nodes[i].id].tests;
            view->answers[i].tests.unreached_peers &= same;
        }
    }
    health_judge(&view->health, &view->config, view->answers);
}

static void test_groups(struct collector *collector)
{
    const struct cluster_set *groups = &collector->groups;
    for (uint32_t i = 0; i < groups->count; i++) {
        struct cluster_view *tester = &collector->extras[i]->tester;
        if (!view_is_running(tester)) {
            *tester = *groups->views[i];
            view_begin(tester, plan_tests);
        }
    }
    uint64_t end_ns = collector->has_collected ? clock_now_ns() + TESTS_WAIT_NS : UINT64_MAX;
    while (collector_run_tests(collector) && clock_now_ns() < end_ns) {
    }
    collector->has_collected = true;
    for (uint32_t i = 0; i < groups->count; i++) {
        judge_with_results(groups->views[i], collector->extras[i]->results);
    }
    group_agreement_judge(groups);
}

/* ---- A collection. ---- */

static int examine_groups(struct collector *collector, struct fault *fault)
{
    const struct cluster_set *groups = &collector->groups;
    if (collector->follows &&
        (follow_file(collector, fault) != 0 || cluster_set_follow_hosts(groups, fault) != 0)) {
        return fault_errno(fault);
    }
    cluster_set_look(groups, plan_scrape);
    if (follow_growth(groups->views[0])) {
        if (open_missing_groups(collector, fault) != 0) {
            return fault_errno(fault);
        }
        cluster_set_look(groups, plan_scrape);
    }
    test_groups(collector);
    for (uint32_t i = 0; i < groups->count; i++) {
        group_metrics_ask_reports(groups->views[i], collector->node,
                                  &collector->extras[i]->figures);
    }
    cluster_set_await(groups);
    for (uint32_t which = 0; which < GROUP_HISTOGRAMS; which++) {
        for (uint32_t i = 0; i < groups->count; i++) {
            group_metrics_ask_histogram(groups->views[i], which, &collector->extras[i]->figures);
        }
        cluster_set_await(groups);
    }
    return 0;
}

/* Set the fault if the key is refused, there is no such node, or none of the shown nodes answers.
 */
static void
find_fault(const struct cluster_view *view, uint8_t only, raft_set shown, struct fault *fault)
{
    raft_set reachable =
        view_select(view, answer_is_reachable) | view_select(view, answer_has_stopped_group);
    *fault = view->denied;
    if (fault->code == 0 && (shown & reachable) == 0 &&
        (only == 0 || reachable == 0 || config_node_of(&view->config, only, fault) != nullptr)) {
        const struct unavailable unavailable = {.waited_ns = ASK_TIMEOUT_NS,
                                                .node = shown != 0 ? only : 0,
                                                .has_key = view->has_key,
                                                .send_error = client_send_error(view->client)};
        unavailable_explain(&view->config, view->path, &unavailable, fault);
    }
}

int collector_print(struct collector *collector, FILE *out, struct fault *fault)
{
    char id[sizeof "0123456789abcdef"];
    bool is_first = !collector->has_collected;
    *fault = (struct fault){0};
    if (examine_groups(collector, fault) != 0) {
        return fault_errno(fault);
    }
    (void)snprintf(id, sizeof id, "%016" PRIx64, groups_file()->cluster);
    struct series all = {.exposition = json_object()};
    struct series of_cluster = series_with(&all, "cluster_id", id);
    for (uint32_t i = 0; i < collector->groups.count; i++) {
        const struct cluster_view *view = collector->groups.views[i];
        const struct group_figures *figures = &collector->extras[i]->figures;
        struct series of_group = series_with_number(&of_cluster, "group", view->group);
        struct fault own;
        group_metrics_add(view, figures, &of_group);
        find_fault(view, collector->node, figures->shown, &own);
        /* A running exporter outlasts a group that does not have its node. */
        own.code = own.code == FAULT_USAGE && !is_first && view->denied.code == 0
                       ? FAULT_UNAVAILABLE
                       : own.code;
        if (fault->code == 0 ||
            (fault->code == FAULT_UNAVAILABLE && own.code != 0 && own.code != fault->code)) {
            *fault = own;
        }
    }
    if (fault->code == 0 || fault->code == FAULT_UNAVAILABLE) {
        exposition_print(all.exposition, out);
    }
    json_decref(all.exposition);
    return fault_errno(fault);
}

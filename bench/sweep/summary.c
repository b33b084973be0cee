/* summary.c: the JSON object of a sweep, and its file in the folder of --out.
 *
 * Other tools rely on the keys, which docs/reference/results.md lists.
 */
#include "bench/sweep/sweep.h"

#include "bench/result/out_folder.h"
#include "bench/sweep/answer.h"
#include "engine/base/text/name.h"
#include "engine/os/file.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/json_output.h"

#include <limits.h>
#include <math.h>
#include <string.h>

#define SUMMARY_NAME "sweep.json"
#define FIRST_RUN    "001_"

/* ---- The object. ---- */

static json_t *figure_json(enum figure figure, double value)
{
    if (isnan(value)) {
        return json_null();
    }
    return figure == FIGURE_ACHIEVED ? json_real(value) : json_integer(llround(value));
}

static json_t *run_json(const struct plan *plan, const struct sweep_run *run)
{
    return json_pack("{s:s?, s:o, s:s?, s:O}", "folder",
                     plan->options.out != nullptr ? run->folder : nullptr, "meets_objective",
                     plan->has_objective ? json_boolean(run->is_met) : json_null(), "missed_why",
                     plan->has_objective && !run->is_met ? run->why : nullptr, "result",
                     run->measurement.result);
}

/* Only a sweep with groups names them. Returns `object`. */
static json_t *with_groups(json_t *object, const struct plan *plan, const struct measurement *run)
{
    if (plan_varies(plan, AXIS_GROUPS) || run->groups > 1) {
        json_object_set_new(object, "groups", json_integer(run->groups));
    }
    return object;
}

static json_t *row_json(const struct plan *plan, const struct sweep_row *row)
{
    static const char *const load_keys[] = {"nodes",      "size_bytes",  "load",
                                            "rate_per_s", "outstanding", "writers"};
    json_t *object = with_groups(json_object(), plan, &row->runs[0]->measurement);
    for (uint32_t i = 0; i < sizeof(load_keys) / sizeof(load_keys[0]); i++) {
        json_object_set(object, load_keys[i],
                        json_object_get(row->runs[0]->measurement.config, load_keys[i]));
    }
    json_t *latencies = json_object();
    for (enum figure figure = 0; figure < FIGURE_LATENCIES; figure++) {
        json_object_set_new(latencies, metric_key(&figure_latencies[figure]),
                            figure_json(figure, row->figures[figure].median));
    }
    json_t *runs = json_array();
    for (uint32_t i = 0; i < row->run_count; i++) {
        json_array_append_new(runs, run_json(plan, row->runs[i]));
    }
    json_object_update_new(
        object,
        json_pack("{s:o, s:o, s:o, s:b, s:b, s:o, s:o}", "achieved_per_s",
                  figure_json(FIGURE_ACHIEVED, row->figures[FIGURE_ACHIEVED].median), "latency_ns",
                  latencies, "floor_p50_ns",
                  figure_json(FIGURE_FLOOR, row->figures[FIGURE_FLOOR].median), "valid",
                  row->valid_count == row->run_count, "overloaded", row->overloaded_count > 0,
                  "meets_objective", plan->has_objective ? json_boolean(row->is_met) : json_null(),
                  "runs", runs));
    return object;
}

static json_t *objective_json(const struct objective *objective)
{
    json_t *limits = json_array();
    for (uint32_t i = 0; i < FIGURE_LATENCIES; i++) {
        const struct objective_limit *limit = &objective->limits[i];
        if (limit->ns != 0) {
            json_array_append_new(limits, json_pack("{s:s, s:s, s:I}", "latency",
                                                    metric_key(&figure_latencies[i]), "relation",
                                                    limit->is_excluded ? "<" : "<=", "limit_ns",
                                                    (json_int_t)limit->ns));
        }
    }
    return limits;
}

static json_t *searches_json(const struct sweep *sweep)
{
    json_t *searches = json_array();
    /* The first round has the first run of each search. */
    for (uint32_t i = 0; i < sweep->plan->point_count && i < sweep->run_count; i++) {
        const struct measurement *first = &sweep->runs[i].measurement;
        struct search_state state = search_state(&sweep->searches[i]);
        json_t *search = json_pack("{s:O?, s:O?, s:O?, s:o, s:o, s:b, s:b}", "nodes",
                                   json_object_get(first->config, "nodes"), "size_bytes",
                                   json_object_get(first->config, "size_bytes"), "writers",
                                   json_object_get(first->config, "writers"), "highest_rate_per_s",
                                   output_number_if(state.passed_per_s != 0, state.passed_per_s),
                                   "failed_rate_per_s",
                                   output_number_if(state.failed_per_s != 0, state.failed_per_s),
                                   "complete", search_next(&sweep->searches[i]) == 0,
                                   "generator_limited", sweep->searches[i].is_generator_limited);
        json_array_append_new(searches, with_groups(search, sweep->plan, first));
    }
    return searches;
}

json_t *sweep_json(const struct sweep *sweep)
{
    const struct plan *plan = sweep->plan;
    json_t *words = json_array();
    for (char *const *word = command_typed_words(); word != nullptr && *word != nullptr; word++) {
        json_array_append_new(words, output_path(*word));
    }
    json_t *points = json_array();
    for (uint32_t i = 0; i < sweep_row_count(sweep); i++) {
        struct sweep_row row = sweep_row(sweep, i);
        json_array_append_new(points, row_json(plan, &row));
    }
    return json_pack(
        "{s:s, s:{s:s, s:s}, s:o, s:s?, s:i, s:b, s:o, s:o, s:o, s:o}", "schema", "thole-sweep-1",
        "tool", "version", build_version, "commit", build_commit, "command_line", words, "name",
        plan->options.name, "repeat", (int)plan->repeat, "complete", sweep->stopped.code == 0,
        "answers", answers_json(sweep), "objective",
        plan->has_objective ? objective_json(&plan->objective) : json_null(), "searches",
        plan->searches ? searches_json(sweep) : json_null(), "points", points);
}

/* ---- The folder. ---- */

int sweep_prepare_folder(const char *folder, struct fault *fault)
{
    if (out_folder_prepare(folder, fault) != 0) {
        return fault_errno(fault);
    }
    /* `thole report` would take the runs of an earlier sweep for repetitions. */
    if (folder_count(SUMMARY_NAME, "%s", folder) > 0 || folder_count(FIRST_RUN, "%s", folder) > 0) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "--out: %.200s holds a sweep already: remove it, or name another folder",
                         folder);
    }
    return 0;
}

int sweep_write_summary(const struct sweep *sweep, struct fault *fault)
{
    const struct options *options = &sweep->plan->options;
    if (out_folder_write_summary(options->out, SUMMARY_NAME, sweep_json(sweep), false, fault) !=
        0) {
        return fault_errno(fault);
    }
    FILE *out = options->json ? stderr : stdout;
    fprintf(out, "%sfor charts: thole report %s\n", options->json ? "" : "\n",
            name_path(options->out).text);
    return 0;
}

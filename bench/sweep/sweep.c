/* sweep.c: see sweep.h. */
#include "bench/sweep/sweep.h"

#include "bench/result/out_folder.h"
#include "bench/sweep/runner.h"
#include "engine/base/clock.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/json_output.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- Rows. ---- */

uint32_t sweep_row_count(const struct sweep *sweep)
{
    const struct plan *plan = sweep->plan;
    return plan->searches || sweep->run_count < plan->point_count ? sweep->run_count
                                                                  : plan->point_count;
}

struct sweep_row sweep_row(const struct sweep *sweep, uint32_t number)
{
    ASSERT(number < sweep_row_count(sweep));
    struct sweep_row row = {.why = ""};
    uint32_t round_runs = sweep->plan->searches ? sweep->run_count : sweep->plan->point_count;
    for (uint32_t i = number; i < sweep->run_count; i += round_runs) {
        const struct sweep_run *run = &sweep->runs[i];
        row.runs[row.run_count++] = run;
        row.valid_count += run->measurement.invalid == nullptr;
        row.overloaded_count += run->measurement.is_only_overloaded;
        if (row.invalid == nullptr && !run->measurement.is_only_overloaded) {
            row.invalid = run->measurement.invalid;
        }
        row.is_untrusted |=
            run->measurement.invalid == nullptr && run->measurement.untrusted != nullptr;
        row.met_count += run->is_met;
        row.why = row.why[0] != '\0' ? row.why : run->why;
    }
    row.is_met = 2 * row.met_count > row.run_count;
    for (uint32_t figure = 0; figure < FIGURE_COUNT; figure++) {
        double values[MEASUREMENT_RUNS_MAX];
        for (uint32_t i = 0; i < row.run_count; i++) {
            values[i] = row.runs[i]->measurement.figures[figure];
        }
        row.figures[figure] = spread_of(values, row.run_count);
    }
    return row;
}

/* ---- Runs. ---- */

/* Make the next run. Returns nullptr, with `stopped` set, if it failed. Its result is kept. */
static const struct sweep_run *
measure(struct sweep *sweep, const struct runner *runner, struct point point, uint32_t runs_left)
{
    static struct plan_run flags;
    const struct plan *plan = sweep->plan;
    struct sweep_run *run = &sweep->runs[sweep->run_count];
    struct plan_label label = plan_label(plan, &point, AXIS_COUNT, false);
    struct plan_label name = plan_label(plan, &point, AXIS_COUNT, true);
    run->point = point;
    (void)snprintf(run->folder, sizeof(run->folder), "%03u_%s", sweep->run_count + 1,
                   name.text[0] != '\0' ? name.text : "run");
    plan_run(plan, &point, &flags);

    struct fault fault = {0};
    json_t *result = nullptr;
    progress_begin_run(runner->progress, label.text, runs_left);
    int code = runner_run(runner, &flags.flags, run->folder, &result, &fault);
    progress_end_run(runner->progress);
    if (result != nullptr && !measurement_read(&run->measurement, result, plan->options.strict)) {
        json_decref(result);
        result = nullptr;
        code = fault_set(&fault, FAULT_INTERNAL, "`bench run` printed an object that is no result");
    }
    if (code == 0) {
        code = measurement_check_space(&run->measurement, &fault);
    }
    if (code != 0) {
        fault_set(&sweep->stopped, fault.code, "the sweep stopped in run %u%s%s: %s",
                  sweep->run_count + 1, label.text[0] != '\0' ? " at " : "", label.text,
                  fault.text);
    }
    run->is_met = objective_is_met(&plan->objective, &run->measurement, run->why);
    sweep->run_count += result != nullptr;
    return code == 0 ? run : nullptr;
}

static void run_lists(struct sweep *sweep, const struct runner *runner)
{
    const struct plan *plan = sweep->plan;
    uint32_t total = plan->point_count * plan->repeat;
    for (uint32_t i = 0; i < total; i++) {
        uint32_t number = i % plan->point_count;
        if (measure(sweep, runner, plan_point(plan, number), total - i) == nullptr) {
            return;
        }
        if (total - i <= plan->point_count) {
            sweep_print_rows(sweep, number + 1);
        }
    }
}

static uint32_t searches_runs_left(const struct sweep *sweep)
{
    uint32_t runs = 0;
    for (uint32_t i = 0; i < sweep->plan->point_count; i++) {
        runs += search_runs_left(&sweep->searches[i]);
    }
    return runs;
}

static void run_searches(struct sweep *sweep, const struct runner *runner)
{
    const struct plan *plan = sweep->plan;
    ASSERT(plan->point_count > 0);
    for (uint32_t i = 0; i < plan->point_count; i++) {
        sweep->searches[i].config = plan->search;
        sweep->searches[i].config.first_per_s = plan->first_per_s[i];
    }
    for (uint32_t i = 0; searches_runs_left(sweep) > 0; i = (i + 1) % plan->point_count) {
        struct point point = plan_point(plan, i);
        point.values[AXIS_RATE] = search_next(&sweep->searches[i]);
        if (point.values[AXIS_RATE] == 0) {
            continue;
        }
        const struct sweep_run *run = measure(sweep, runner, point, searches_runs_left(sweep));
        if (run == nullptr) {
            return;
        }
        const struct measurement *found = &run->measurement;
        measurement_note_window(found, &sweep->searches[i]);
        enum search_outcome miss = !found->is_overloaded ? SEARCH_MISSED
                                   : found->is_starved   ? SEARCH_STARVED
                                                         : SEARCH_OVERLOADED;
        search_record(&sweep->searches[i], run->is_met ? SEARCH_MET : miss,
                      found->figures[FIGURE_ACHIEVED] / found->groups);
    }
}

/* Say before the first run if a rate of the list is too low to show that it meets the objective. */
static void warn_of_few_samples(const struct plan *plan)
{
    const struct plan_list *rates = &plan->lists[AXIS_RATE];
    uint64_t needed = objective_samples(&plan->objective);
    for (uint32_t i = 0; i < rates->count; i++) {
        char rate[UNITS_TEXT_BYTES];
        double samples = (double)rates->values[i] * (double)plan->options.duration_ns / 1e9;
        if (samples < (double)needed) {
            fprintf(stderr,
                    "thole: rate %s cannot meet the objective, which needs %" PRIu64
                    " records in a run: give a --duration above %.3gs\n",
                    plan_value_text(AXIS_RATE, rates->values[i], rate), needed,
                    (double)needed / (double)rates->values[i]);
        }
    }
}

/* ---- The verdict. ---- */

/* Set `fault` if a complete sweep has failed. In a search or with an objective an invalid run is
 * only a miss, because they overload the system on purpose. Bad records always fail the sweep. */
static void judge(const struct sweep *sweep, struct fault *fault)
{
    const struct plan *plan = sweep->plan;
    char objective[OBJECTIVE_TEXT_BYTES];
    uint32_t invalid_count = 0;
    uint32_t overloaded_count = 0;
    for (uint32_t i = 0; i < sweep->run_count; i++) {
        invalid_count += sweep->runs[i].measurement.invalid != nullptr;
        overloaded_count += sweep->runs[i].measurement.is_only_overloaded;
        if (sweep->runs[i].measurement.has_bad_records) {
            fault_set(fault, FAULT_FAILED, "run %u lost, doubled, reordered or damaged records",
                      i + 1);
            return;
        }
    }
    uint32_t met_count = 0;
    for (uint32_t i = 0; i < plan->point_count; i++) {
        met_count += plan->searches ? search_state(&sweep->searches[i]).passed_per_s > 0
                                    : sweep_row(sweep, i).is_met;
    }
    objective_text(&plan->objective, objective);
    bool needs_all = !plan->has_objective && !plan->searches;
    if (needs_all && invalid_count > overloaded_count) {
        fault_set(fault, FAULT_FAILED, "invalid runs: %u of %u", invalid_count - overloaded_count,
                  sweep->run_count);
    } else if (needs_all && overloaded_count > 0) {
        fault_set(fault, FAULT_FAILED, "overloaded runs: %u of %u", overloaded_count,
                  sweep->run_count);
    } else if (plan->finds_knee && met_count < plan->point_count) {
        fault_set(fault, FAULT_FAILED, "searches in which no rate was kept: %u of %u",
                  plan->point_count - met_count, plan->point_count);
    } else if (plan->has_objective && met_count == 0) {
        fault_set(fault, FAULT_FAILED, "no %s meets %s", plan->searches ? "rate" : "point",
                  objective);
    } else if (plan->searches && met_count < plan->point_count) {
        fault_set(fault, FAULT_FAILED, "in %u of %u searches no rate meets %s",
                  plan->point_count - met_count, plan->point_count, objective);
    }
}

/* Print and write what the sweep has. Returns the exit code. */
static int conclude(struct sweep *sweep)
{
    const struct options *options = &sweep->plan->options;
    struct fault fault = sweep->stopped;
    if (sweep->run_count == 0) {
        return command_fail(&fault);
    }
    if (fault.code == 0) {
        judge(sweep, &fault);
    }
    int code = 0;
    if (options->json) {
        code = output_print_json(sweep_json(sweep), JSON_INDENT(2) | JSON_REAL_PRECISION(9));
    } else {
        sweep_print_end(sweep);
    }
    struct fault writing = {0};
    if (options->out != nullptr && sweep_write_summary(sweep, &writing) != 0) {
        code = command_fail(&writing);
    }
    int verdict = fault.code != 0 ? command_fail(&fault) : 0;
    return code != 0 ? code : verdict;
}

int sweep_execute(const struct plan *plan)
{
    static struct sweep sweep; /* Too large for the stack. */
    const struct options *options = &plan->options;
    struct fault fault = {0};
    if ((options->out != nullptr && sweep_prepare_folder(options->out, &fault) != 0) ||
        (options->folder != nullptr &&
         out_folder_prepare_for("dir", options->folder, &fault) != 0)) {
        return command_fail(&fault);
    }
    uint32_t point_runs =
        plan->searches ? SEARCH_RATES_MAX * (plan->repeat + SEARCH_MISSES) : plan->repeat;
    sweep.plan = plan;
    sweep.runs = calloc((size_t)plan->point_count * point_runs, sizeof(*sweep.runs));
    if (sweep.runs == nullptr) {
        fault_set(&fault, FAULT_ENVIRONMENT, "no memory");
        return command_fail(&fault);
    }
    /* The floor takes about half as long as the load, and start and end take about a second. */
    uint64_t floor_ns = options->no_floor ? 0 : options->duration_ns / 2;
    struct progress progress = {
        .run_ns = options->warmup_ns + options->duration_ns + floor_ns + NS_PER_SEC,
        .is_guess = plan->searches,
    };
    struct runner runner = {options, options_catch_interrupts(), &progress};
    warn_of_few_samples(plan);
    if (plan->searches) {
        run_searches(&sweep, &runner);
    } else {
        run_lists(&sweep, &runner);
    }
    int code = conclude(&sweep);
    for (uint32_t i = 0; i < sweep.run_count; i++) {
        json_decref(sweep.runs[i].measurement.result);
    }
    free(sweep.runs);
    return code;
}

/* table.c: prints a sweep for people: the answers, what its runs share, and the rows. */
#include "bench/sweep/sweep.h"

#include "bench/sweep/answer.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t CELL_BYTES = 32;

static const char *const axis_titles[AXIS_COUNT] = {"groups",  "replicas", "size, B",
                                                    "writers", "clients",  "rate/s"};

static bool is_shown(const struct plan *plan, enum figure figure)
{
    return figure == FIGURE_P50 || figure == FIGURE_P99 || figure == FIGURE_P99_9 ||
           plan->objective.limits[figure].ns != 0;
}

static bool has_spread(const struct plan *plan)
{
    return plan->repeat > 1 && !plan->searches;
}

/* ---- The heading. ---- */

/* Large records have lower default rates. */
static bool rate_follows_size(const struct plan *plan)
{
    const struct plan_list *sizes = &plan->lists[AXIS_SIZE];
    bool has_large = false;
    for (uint32_t i = 0; i < sizes->count; i++) {
        has_large |= sizes->values[i] > RECORD_BYTES_MAX;
    }
    return has_large && sizes->count > 1 && !options_has(&plan->options, "rate");
}

static void print_shared(const struct plan *plan, const struct measurement *first)
{
    const struct options *options = &plan->options;
    char text[UNITS_TEXT_BYTES];
    result_print_text(stdout, "", options->name, ": ");
    result_print_text(stdout, "", input_text(first->config, "target", "thole"), "");
    result_print_text(stdout, " over ", input_text(first->config, "net", ""), "");
    long long mtu = json_integer_value(json_object_get(first->config, "mtu"));
    if (mtu > 0) {
        printf(" (MTU %lld)", mtu);
    }
    result_print_text(stdout, ", ", input_text(first->config, "frames", ""), "");
    if (!plan_varies(plan, AXIS_GROUPS) && first->groups > 1) {
        printf(", %u groups", first->groups);
    }
    if (!plan_varies(plan, AXIS_REPLICAS)) {
        long long nodes = json_integer_value(json_object_get(first->config, "nodes"));
        printf(", %lld replica%s", nodes, nodes == 1 ? "" : "s");
    }
    if (!plan_varies(plan, AXIS_SIZE)) {
        printf(", %u B", options->size_bytes);
    }
    if (options->closed ||
        (options->rate_per_s == UNITS_RATE_MAX && !plan_varies(plan, AXIS_RATE))) {
        printf(", closed loop");
        bool depth_varies = plan_varies(plan, AXIS_CLIENTS) || plan_varies(plan, AXIS_WRITERS);
        if (!options->closed || !depth_varies) {
            printf(" of %lld", json_integer_value(json_object_get(first->config, "outstanding")));
        }
    } else if (!plan_varies(plan, AXIS_RATE) && rate_follows_size(plan)) {
        printf(", the default rate of each size");
    } else if (!plan_varies(plan, AXIS_RATE)) {
        printf(", %s/s", plan_value_text(AXIS_RATE, (uint64_t)options->rate_per_s, text));
    }
    if (input_at(first->config, "burst") != nullptr) {
        printf(", bursts of %.0f", input_number(first->config, "burst"));
    }
    printf("%s, %s a run\n", first->is_early ? ", early acknowledgements" : "",
           units_exact_duration(options->duration_ns, text));
}

static void print_heading(const struct sweep *sweep)
{
    const struct plan *plan = sweep->plan;
    char objective[OBJECTIVE_TEXT_BYTES];
    print_shared(plan, &sweep->runs[0].measurement);
    printf("latencies in us, from the due time; floor: p50 of the machine's commit floor, which "
           "does not encrypt");
    if (plan_varies(plan, AXIS_GROUPS) || sweep->runs[0].measurement.groups > 1) {
        printf("\neach group gets the load; achieved/s is the sum of the groups");
    }
    if (plan_varies(plan, AXIS_CLIENTS)) {
        printf("\nclients: the records in flight, not separate writers");
    }
    bool is_early = sweep->runs[0].measurement.is_early;
    if (is_early) {
        printf(
            "\nearly: the share of answers before the commit; durable: the time until the commit");
    }
    if (has_spread(plan)) {
        printf("\nmedians of %u runs; spread: highest minus lowest p50, to the median",
               plan->repeat);
    }
    if (plan->has_objective) {
        printf("\nobjective: %s", objective_text(&plan->objective, objective));
    }
    printf("\n\n");
    for (enum axis axis = 0; axis < AXIS_COUNT; axis++) {
        if (plan_varies(plan, axis)) {
            printf("%8s ", axis_titles[axis]);
        }
    }
    printf("%10s", "achieved/s");
    for (enum figure figure = 0; figure < FIGURE_LATENCIES; figure++) {
        if (is_shown(plan, figure)) {
            printf(" %9s", figure_latencies[figure].name);
        }
    }
    if (is_early) {
        printf(" %7s %11s %11s", "early", "durable p50", "durable p99");
    }
    printf(" %8s%s  durable  valid%s\n", "floor", has_spread(plan) ? "  spread" : "",
           plan->has_objective ? "       objective" : "");
}

/* ---- Rows. ---- */

static void print_verdicts(const struct plan *plan, const struct sweep_row *row)
{
    char valid[CELL_BYTES];
    const char *mark = row->is_untrusted ? "*" : "";
    bool is_durable = true;
    for (uint32_t i = 0; i < row->run_count; i++) {
        is_durable &= row->runs[i]->measurement.is_on_disk;
    }
    if (row->overloaded_count == row->run_count) {
        (void)snprintf(valid, sizeof(valid), "overloaded");
    } else if (has_spread(plan)) {
        (void)snprintf(valid, sizeof(valid), "%u/%u%s", row->valid_count, row->run_count, mark);
    } else {
        (void)snprintf(valid, sizeof(valid), "%s%s", row->valid_count > 0 ? "yes" : "NO", mark);
    }
    printf("  %-7s  %-*s",
           !is_durable                          ? "NO"
           : row->runs[0]->measurement.is_early ? "early"
                                                : "yes",
           plan->has_objective ? 10 : 0, valid);
    if (plan->has_objective) {
        bool is_overload = row->overloaded_count == row->run_count - row->met_count;
        const char *why = is_overload ? "overload" : row->why;
        printf("  %s%s", row->is_met ? "met" : "missed: ", row->is_met ? "" : why);
        if (has_spread(plan)) {
            printf(" (%u/%u met)", row->met_count, row->run_count);
        }
    }
    if (row->overloaded_count > 0 && row->overloaded_count < row->run_count) {
        printf(", %u overloaded", row->overloaded_count);
    }
    printf("\n");
}

static void print_row(const struct plan *plan, const struct sweep_row *row)
{
    char text[UNITS_TEXT_BYTES];
    for (enum axis axis = 0; axis < AXIS_COUNT; axis++) {
        if (plan_varies(plan, axis)) {
            printf("%8s ", plan_value_text(axis, row->runs[0]->point.values[axis], text));
        }
    }
    printf("%10.0f", row->figures[FIGURE_ACHIEVED].median);
    for (enum figure figure = 0; figure < FIGURE_LATENCIES; figure++) {
        if (is_shown(plan, figure)) {
            result_print_us(stdout, 9, row->figures[figure].median);
        }
    }
    if (row->runs[0]->measurement.is_early) {
        printf(" %5.1f %%", 100 * row->figures[FIGURE_EARLY_SHARE].median);
        result_print_us(stdout, 11, row->figures[FIGURE_DURABLE_P50].median);
        result_print_us(stdout, 11, row->figures[FIGURE_DURABLE_P99].median);
    }
    result_print_us(stdout, 8, row->figures[FIGURE_FLOOR].median);
    const struct spread *p50 = &row->figures[FIGURE_P50];
    if (has_spread(plan) && p50->median > 0 && row->run_count > 1) {
        printf(" %5.0f %%", 100 * (p50->max - p50->min) / p50->median);
    } else if (has_spread(plan)) {
        printf(" %7s", "-");
    }
    print_verdicts(plan, row);
}

void sweep_print_rows(struct sweep *sweep, uint32_t end)
{
    if (sweep->plan->options.json || answer_curve_count(sweep->plan) > 0) {
        return;
    }
    for (; sweep->rows_printed < end; sweep->rows_printed++) {
        if (sweep->rows_printed == 0) {
            print_heading(sweep);
        }
        struct sweep_row row = sweep_row(sweep, sweep->rows_printed);
        print_row(sweep->plan, &row);
    }
    (void)fflush(stdout);
}

/* A search tries its rates out of order, and several searches alternate. */
static void print_search(const struct sweep *sweep, const struct point *first)
{
    for (uint64_t per_s = 0; per_s != UINT64_MAX;) {
        uint64_t next_per_s = UINT64_MAX;
        for (uint32_t i = 0; i < sweep->run_count; i++) {
            const uint64_t *values = sweep->runs[i].point.values;
            if (memcmp(values, first->values, AXIS_RATE * sizeof(values[0])) != 0) {
                continue;
            }
            if (values[AXIS_RATE] == per_s) {
                struct sweep_row row = sweep_row(sweep, i);
                print_row(sweep->plan, &row);
            } else if (values[AXIS_RATE] > per_s && values[AXIS_RATE] < next_per_s) {
                next_per_s = values[AXIS_RATE];
            }
        }
        per_s = next_per_s;
    }
}

/* ---- Around the rows. ---- */

/* Return why a run shows no floor, or "" if it does. */
static const char *why_no_floor(const struct plan *plan, const struct measurement *run)
{
    if (plan->options.no_floor || !isnan(run->figures[FIGURE_FLOOR])) {
        return plan->options.no_floor ? "--no-floor" : "";
    }
    return json_is_false(input_at(run->result, "floor_valid"))
               ? "the system was faster than the floor, which is then not valid"
               : input_text(run->result, "floors_why", "it had too few commits");
}

static void print_floor_notes(const struct sweep *sweep, const char *gap)
{
    for (uint32_t i = 0; i < sweep->run_count; i++) {
        const char *why = why_no_floor(sweep->plan, &sweep->runs[i].measurement);
        uint32_t first = 0;
        while (strcmp(why, why_no_floor(sweep->plan, &sweep->runs[first].measurement)) != 0) {
            first++;
        }
        if (first == i && why[0] != '\0') {
            fputs(gap, stdout);
            result_print_text(stdout, "- no floor: ", why, "\n");
            gap = "";
        }
    }
}

/* Why a row is overloaded, if the cause lies outside the system; else nullptr. */
static const char *outside_cause(const struct sweep_row *row)
{
    for (uint32_t i = 0; i < row->run_count; i++) {
        const struct measurement *run = &row->runs[i]->measurement;
        if (run->is_only_overloaded && (run->is_starved || run->is_generator_limited)) {
            return run->invalid;
        }
    }
    return nullptr;
}

static bool is_generator_limited(const struct sweep_row *row)
{
    bool is_limited = false;
    for (uint32_t i = 0; i < row->run_count; i++) {
        is_limited |= row->runs[i]->measurement.is_generator_limited;
    }
    return is_limited;
}

static void print_notes(const struct sweep *sweep)
{
    const char *gap = "\n";
    bool is_untrusted = false;
    for (uint32_t i = 0; i < sweep_row_count(sweep); i++) {
        struct sweep_row row = sweep_row(sweep, i);
        is_untrusted |= row.is_untrusted;
        const char *why = row.invalid != nullptr ? row.invalid : outside_cause(&row);
        struct plan_label label = plan_label(sweep->plan, &row.runs[0]->point, AXIS_COUNT, false);
        if (why != nullptr) {
            printf("%s%s%s%s: ", gap, row.invalid != nullptr ? "invalid" : "overloaded",
                   label.text[0] != '\0' ? " at " : "", label.text);
            result_print_text(stdout, "", why, "\n");
            gap = "";
        } else if (is_generator_limited(&row)) {
            printf("%sthe generator was the limit%s%s\n", gap, label.text[0] != '\0' ? " at " : "",
                   label.text);
            gap = "";
        }
    }
    if (is_untrusted) {
        printf("%s* not trusted: percentiles up to p99 include pauses of the machine, an "
               "election or a warm-up, or lack samples\n",
               gap);
    }
    print_floor_notes(sweep, is_untrusted ? "" : gap);
}

static void print_curves(const struct sweep *sweep)
{
    const struct plan *plan = sweep->plan;
    for (uint32_t curve = 0; curve < answer_curve_count(plan); curve++) {
        struct answer answer = answer_of(sweep, curve);
        if (answer.first != nullptr) {
            answer_print(&answer, plan, stdout);
            printf("\n\n");
        }
    }
    print_heading(sweep);
    for (uint32_t i = 0; i < plan->point_count && i < sweep->run_count; i++) {
        if (plan->searches) {
            print_search(sweep, &sweep->runs[i].point);
        } else {
            struct sweep_row row = sweep_row(sweep, i);
            print_row(plan, &row);
        }
    }
}

void sweep_print_end(struct sweep *sweep)
{
    if (answer_curve_count(sweep->plan) > 0) {
        print_curves(sweep);
    } else {
        sweep_print_rows(sweep, sweep_row_count(sweep));
    }
    print_notes(sweep);
}

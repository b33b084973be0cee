/* answer.c: see answer.h. */
#include "bench/sweep/answer.h"

#include "engine/tools/common/json_output.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

constexpr uint32_t RATE_RUNS_MAX = MEASUREMENT_RUNS_MAX + SEARCH_MISSES;

static const struct {
    const char *key;
    const char *words;
} limits[] = {
    [ANSWER_OVERLOAD] = {"overload", "overloaded the system"},
    [ANSWER_CAPACITY] = {"capacity", "is more than any run achieved"},
    [ANSWER_OBJECTIVE] = {"objective", "missed the objective"},
    [ANSWER_REFUSALS] = {"refusals", "made the system refuse records"},
    [ANSWER_PAUSES] = {"pauses", "failed because the machine paused"},
    [ANSWER_GENERATOR] = {"generator", "may need a higher --outstanding, or more generators"},
    [ANSWER_WARMUP] = {"warmup", "needs a longer --warmup"},
    [ANSWER_INVALID] = {"invalid", "gave an invalid run"},
    [ANSWER_RANGE] = {"range", "no higher rate was tried"},
    [ANSWER_INCOMPLETE] = {"incomplete", "the sweep is incomplete"},
};

/* The runs of one curve at one rate. */
struct rate_runs {
    const struct sweep_run *met[RATE_RUNS_MAX];
    uint32_t met_count;
    uint32_t missed_count;
    enum answer_limit limit; /* The most definite cause of a miss. */
};

/* ---- Finding it. ---- */

static uint64_t rate_of(const struct sweep_run *run)
{
    return run->point.values[AXIS_RATE];
}

static enum answer_limit limit_of(const struct measurement *run)
{
    if (run->is_only_overloaded) {
        return run->is_starved             ? ANSWER_PAUSES
               : run->is_generator_limited ? ANSWER_GENERATOR
                                           : ANSWER_OVERLOAD;
    }
    return run->refused > 0          ? ANSWER_REFUSALS
           : run->was_warming_up     ? ANSWER_WARMUP
           : run->invalid != nullptr ? ANSWER_INVALID
                                     : ANSWER_OBJECTIVE;
}

static struct rate_runs runs_at(const struct sweep *sweep, struct point point, uint64_t per_s)
{
    struct rate_runs found = {0};
    point.values[AXIS_RATE] = per_s;
    for (const struct sweep_run *run = sweep->runs; run < sweep->runs + sweep->run_count; run++) {
        if (memcmp(&run->point, &point, sizeof(point)) != 0) {
            continue;
        }
        ASSERT(found.met_count < RATE_RUNS_MAX);
        if (run->is_met) {
            found.met[found.met_count++] = run;
        } else if (found.missed_count++ == 0 || limit_of(&run->measurement) < found.limit) {
            found.limit = limit_of(&run->measurement);
        }
    }
    return found;
}

/* A rate of a list passes if most of its runs do. The list may have any order. */
static struct search_state list_state(const struct sweep *sweep, struct point point)
{
    const struct plan_list *rates = &sweep->plan->lists[AXIS_RATE];
    struct search_state state = {0};
    for (uint32_t i = 0; i < rates->count; i++) {
        uint64_t per_s = rates->values[i];
        struct rate_runs runs = runs_at(sweep, point, per_s);
        if (per_s != UNITS_RATE_MAX && per_s > state.passed_per_s &&
            runs.met_count > runs.missed_count) {
            state.passed_per_s = per_s;
        }
    }
    for (uint32_t i = 0; i < rates->count; i++) {
        uint64_t per_s = rates->values[i];
        if (per_s != UNITS_RATE_MAX && per_s > state.passed_per_s &&
            runs_at(sweep, point, per_s).missed_count > 0 &&
            (state.failed_per_s == 0 || per_s < state.failed_per_s)) {
            state.failed_per_s = per_s;
        }
    }
    return state;
}

static int compare_p50(const void *a, const void *b)
{
    double a_ns = fmax((*(const struct sweep_run *const *)a)->measurement.figures[FIGURE_P50], 0);
    double b_ns = fmax((*(const struct sweep_run *const *)b)->measurement.figures[FIGURE_P50], 0);
    return (a_ns > b_ns) - (a_ns < b_ns);
}

uint32_t answer_curve_count(const struct plan *plan)
{
    uint32_t rate_count = plan->searches ? 1 : plan->lists[AXIS_RATE].count;
    return rate_count > 0 ? plan->point_count / rate_count : 0;
}

struct answer answer_of(const struct sweep *sweep, uint32_t curve)
{
    const struct plan *plan = sweep->plan;
    struct answer answer = {0};
    uint32_t rate_count = plan->searches ? 1 : plan->lists[AXIS_RATE].count;
    for (uint32_t i = (curve + 1) * rate_count; i-- > curve * rate_count;) { /* The first round. */
        if (i < sweep->run_count && rate_of(&sweep->runs[i]) != UNITS_RATE_MAX) {
            answer.first = &sweep->runs[i];
        }
    }
    if (answer.first == nullptr) {
        return answer;
    }
    for (uint32_t i = 0; i < sweep->run_count; i++) {
        answer.has_bad_records |= sweep->runs[i].measurement.has_bad_records;
    }
    struct point point = answer.first->point;
    const struct search *search = plan->searches ? &sweep->searches[curve] : nullptr;
    struct search_state state = search != nullptr ? search_state(search) : list_state(sweep, point);
    struct rate_runs kept = runs_at(sweep, point, state.passed_per_s);
    qsort(kept.met, kept.met_count, sizeof(const struct sweep_run *), compare_p50);
    answer.kept = kept.met[kept.met_count / 2];
    answer.failed_per_s = state.failed_per_s;
    struct rate_runs failed = runs_at(sweep, point, state.failed_per_s);
    answer.limit =
        search != nullptr && failed.missed_count < SEARCH_MISSES ? ANSWER_CAPACITY : failed.limit;
    if (search != nullptr ? search_next(search) != 0 : sweep->stopped.code != 0) {
        answer.limit = ANSWER_INCOMPLETE;
    } else if (state.failed_per_s == 0) {
        answer.limit = ANSWER_RANGE;
    } else if ((plan->has_small_window[answer.first - sweep->runs] &&
                answer.limit <= ANSWER_CAPACITY) ||
               (search != nullptr && search->is_generator_limited &&
                answer.limit <= ANSWER_OBJECTIVE)) {
        answer.limit = ANSWER_GENERATOR;
    }
    return answer;
}

/* ---- Saying it. ---- */

static void print_percentiles(double p50_ns, double p99_ns, FILE *out)
{
    char time[UNITS_TEXT_BYTES];
    fprintf(out, " at p50 %s", units_format_duration((uint64_t)p50_ns, time));
    if (!isnan(p99_ns)) {
        fprintf(out, " and p99 %s", units_format_duration((uint64_t)p99_ns, time));
    }
}

static void print_latency(const struct measurement *run, FILE *out)
{
    const double *figures = run->figures;
    if (!isnan(figures[FIGURE_P50])) {
        print_percentiles(figures[FIGURE_P50], figures[FIGURE_P99], out);
        fputs(run->untrusted != nullptr ? " (latency not trusted)" : "", out);
    }
}

static void print_early(const struct measurement *run, FILE *out)
{
    const double *figures = run->figures;
    fprintf(out, ", %.1f %% of them acknowledged early", 100 * figures[FIGURE_EARLY_SHARE]);
    if (!isnan(figures[FIGURE_DURABLE_P50])) {
        fputs(run->is_on_disk ? " and all durable" : " and all committed", out);
        print_percentiles(figures[FIGURE_DURABLE_P50], figures[FIGURE_DURABLE_P99], out);
    }
}

static void print_setup(const struct measurement *run, FILE *out)
{
    double nodes = input_number(run->config, "nodes");
    double writers = input_number(run->config, "writers");
    fprintf(out, ", with records of %.0f B", input_number(run->config, "size_bytes"));
    if (input_at(run->config, "burst") != nullptr) {
        fprintf(out, " in bursts of %.0f", input_number(run->config, "burst"));
    }
    if (writers > 1) {
        fprintf(out, " from %.0f writers", writers);
    }
    result_print_text(out, " over ", input_text(run->config, "net", ""), "");
    fprintf(out, " and %.0f %s replica%s", nodes, run->is_on_disk ? "durable" : "NOT durable",
            nodes == 1 ? "" : "s");
    result_print_text(out, " ", input_text(run->result, "placement", ""), "");
}

void answer_print(const struct answer *answer, const struct plan *plan, FILE *out)
{
    const struct measurement *run =
        &(answer->kept != nullptr ? answer->kept : answer->first)->measurement;
    char rate[UNITS_TEXT_BYTES];
    char objective[OBJECTIVE_TEXT_BYTES];
    if (answer->has_bad_records) {
        fputs("INVALID: a run lost, doubled, reordered or damaged records. ", out);
    }
    result_print_text(out, "", plan->options.name, ": ");
    result_print_text(out, "", input_text(run->config, "target", "thole"), "");
    fputs(" kept ", out);
    if (answer->kept == nullptr) {
        fputs("no rate", out);
    } else {
        fprintf(out, "%s%s records/s", answer->limit >= ANSWER_PAUSES ? "at least " : "",
                search_rate_text(rate_of(answer->kept), rate));
    }
    if (run->groups > 1) {
        fprintf(out, " in each of %u groups", run->groups);
    }
    result_print_text(out, " within the objective (", objective_text(&plan->objective, objective),
                      ")");
    if (answer->kept != nullptr) {
        print_latency(run, out);
    }
    if (run->is_early && answer->kept != nullptr) {
        print_early(run, out);
    } else if (run->is_early) {
        fputs(" with early acknowledgements", out);
    }
    print_setup(run, out);
    fputs("; ", out);
    if (answer->limit < ANSWER_RANGE) {
        fprintf(out, "%s/s ", search_rate_text(answer->failed_per_s, rate));
    }
    fprintf(out, "%s.", limits[answer->limit].words);
}

static json_t *answer_json(const struct answer *answer, const struct plan *plan)
{
    const struct sweep_run *kept = answer->kept;
    char *text = nullptr;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    ASSERT(out != nullptr);
    answer_print(answer, plan, out);
    (void)fclose(out);
    json_t *object = json_pack(
        "{s:s, s:o, s:o, s:s, s:O?, s:s?}", "text", text, "highest_rate_per_s",
        kept != nullptr ? output_number(rate_of(kept)) : json_null(), "failed_rate_per_s",
        output_number_if(answer->failed_per_s != 0, answer->failed_per_s), "limited_by",
        limits[answer->limit].key, "latency_ns",
        kept != nullptr ? input_at(kept->measurement.result, "latency_ns.response") : nullptr,
        "folder", kept != nullptr && plan->options.out != nullptr ? kept->folder : nullptr);
    free(text);
    return object;
}

json_t *answers_json(const struct sweep *sweep)
{
    json_t *answers = json_array();
    for (uint32_t curve = 0; curve < answer_curve_count(sweep->plan); curve++) {
        struct answer answer = answer_of(sweep, curve);
        if (answer.first != nullptr) {
            json_array_append_new(answers, answer_json(&answer, sweep->plan));
        }
    }
    return answers;
}

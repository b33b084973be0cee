/* print.c: prints a comparison and the outcomes of its conditions, as tables or as JSON. */
#include "bench/compare/condition.h"

#include "bench/compare/input.h"
#include "engine/base/text/name.h"
#include "engine/tools/common/json_output.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t CELL_BYTES = 80;
#define ROW_FORMAT "  %-15s %9s %-9s %9s %-9s %8s %5s  %s\n"
constexpr int JSON_DIGITS = 12;

static const struct {
    const char *key;
    const char *words;
} verdicts[] =
    {
        [VERDICT_UNMEASURED] = {"unmeasured", "on one side only"},
        [VERDICT_NO_SPREAD] = {"no_spread", "spread unknown"},
        [VERDICT_WITHIN_SPREAD] = {"within_spread", "within spread"},
        [VERDICT_BETTER] = {"better", "better"},
        [VERDICT_WORSE] = {"worse", "WORSE"},
},
  outcomes[] = {
      [OUTCOME_PASSED] = {"passed", "passed"},
      [OUTCOME_FAILED] = {"failed", "FAILED"},
      [OUTCOME_UNKNOWN] = {"unknown", "NOT EVALUATED"},
      [OUTCOME_BLIND] = {"passed", "CANNOT JUDGE"},
};

/* When and where the valid runs of a side were measured, as far as their results say. */
struct origin {
    const char *first_date; /* nullptr: no run has a date. */
    const char *last_date;  /* The same pointer if all runs have one date. */
    json_t *clusters; /* The `cluster` of the results, once for each id. The caller releases it. */
};

static struct origin find_origin(const struct saved_runs *saved)
{
    struct origin origin = {.clusters = json_array()};
    json_t *seen_ids = json_object();
    for (uint32_t i = 0; i < saved->run_count; i++) {
        const struct saved_file *run = &saved->files[i];
        if (!run->is_valid) {
            continue;
        }
        const char *date = json_string_value(input_at(run->object, "date"));
        if (date != nullptr &&
            (origin.first_date == nullptr || strcmp(date, origin.first_date) < 0)) {
            origin.first_date = date;
        }
        if (date != nullptr &&
            (origin.last_date == nullptr || strcmp(date, origin.last_date) > 0)) {
            origin.last_date = date;
        }
        const char *id = json_string_value(input_at(run->object, "cluster.id"));
        if (id != nullptr && json_object_get(seen_ids, id) == nullptr) {
            json_object_set_new(seen_ids, id, json_true());
            json_array_append(origin.clusters, input_at(run->object, "cluster"));
        }
    }
    json_decref(seen_ids);
    return origin;
}

/* ---- Tables. ---- */

/* Continue the line of a side. */
static void print_origin(const struct saved_runs *saved)
{
    struct origin origin = find_origin(saved);
    result_print_text(stdout, ", ", origin.first_date, "");
    if (origin.last_date != origin.first_date) {
        result_print_text(stdout, " to ", origin.last_date, "");
    }
    if (json_array_size(origin.clusters) > 1) {
        printf(", %zu clusters", json_array_size(origin.clusters));
    } else if (json_array_size(origin.clusters) == 1) {
        const json_t *cluster = json_array_get(origin.clusters, 0);
        result_print_text(stdout, ", cluster ", input_text(cluster, "id", ""), "");
        result_print_text(stdout, " of ", input_text(cluster, "file", ""), "");
    }
    json_decref(origin.clusters);
}

static void print_side(const struct comparison *comparison, enum side side)
{
    const struct saved_runs *saved = &comparison->sides[side];
    const struct metric *refused = metric_find("refused_share");
    fputs(side_name(side), stdout);
    result_print_text(stdout, ": ", comparison->paths[side], ", ");
    printf("%u valid %s%s", saved->valid_count, comparison_noun(comparison->kind),
           saved->valid_count == 1 ? "" : "s");
    print_origin(saved);
    printf("\n");
    for (uint32_t i = 0; i < saved->run_count; i++) {
        const struct saved_file *run = &saved->files[i];
        if (run->is_valid) {
            continue;
        }
        const json_t *reason = json_array_get(input_at(run->object, "invalid_reasons"), 0);
        result_print_text(stdout, "   left out as INVALID: ", run->path, ": ");
        fputs(name_shown(json_is_string(reason) ? json_string_value(reason) : "no reason").text,
              stdout);
        double share = metric_value(refused, run->object);
        if (share > 0) {
            char text[METRIC_TEXT_BYTES];
            printf(" (%s refused)", metric_format(refused, share, text));
        }
        printf("\n");
    }
    for (size_t i = 0; i < json_array_size(saved->unfinished); i++) {
        printf("   left out as INVALID: %s: " SAVED_UNFINISHED "\n",
               json_string_value(json_array_get(saved->unfinished, i)));
    }
}

/* The range in percent of the median, such as "-2..+11%". */
static const char *range_text(const struct spread *spread, char text[CELL_BYTES])
{
    if (spread->count < 2 || spread->median == 0) {
        return "";
    }
    (void)snprintf(text, CELL_BYTES, "-%.0f..+%.0f%%",
                   100 * (spread->median - spread->min) / spread->median,
                   100 * (spread->max - spread->median) / spread->median);
    return text;
}

static void print_row(const struct pair *pair, uint32_t metric)
{
    const struct difference *difference = &pair->differences[metric];
    const struct spread *a = &difference->sides[SIDE_A];
    const struct spread *b = &difference->sides[SIDE_B];
    char medians[SIDE_COUNT][METRIC_TEXT_BYTES];
    char ranges[SIDE_COUNT][CELL_BYTES];
    char change[CELL_BYTES] = "-";
    char p_value[CELL_BYTES] = "-";
    char verdict[CELL_BYTES];
    if (isfinite(difference->percent)) {
        (void)snprintf(change, sizeof(change), "%+.1f%%", difference->percent);
    } else if (isinf(difference->percent)) {
        (void)snprintf(change, sizeof(change), "from 0");
    }
    if (!isnan(difference->p_value)) {
        (void)snprintf(p_value, sizeof(p_value), "%.3f", difference->p_value);
    }
    bool partial = difference->verdict != VERDICT_UNMEASURED &&
                   (a->count < pair->groups[SIDE_A]->valid_count ||
                    b->count < pair->groups[SIDE_B]->valid_count);
    (void)snprintf(verdict, sizeof(verdict), partial ? "%s (%u and %u runs)" : "%s",
                   verdicts[difference->verdict].words, a->count, b->count);
    printf(ROW_FORMAT, metrics[metric].name,
           metric_format(&metrics[metric], a->median, medians[SIDE_A]),
           range_text(a, ranges[SIDE_A]),
           metric_format(&metrics[metric], b->median, medians[SIDE_B]),
           range_text(b, ranges[SIDE_B]), change, p_value, verdict);
}

static void print_table(const struct pair *pair, const char *noun)
{
    ASSERT(pair->groups[SIDE_A] != nullptr);
    ASSERT(pair->groups[SIDE_B] != nullptr);
    printf(ROW_FORMAT, "", "A", "range", "B", "range", "change", "p", "B is");
    for (uint32_t i = 0; i < METRIC_COUNT; i++) {
        const struct spread *sides = pair->differences[i].sides;
        if (sides[SIDE_A].count > 0 || sides[SIDE_B].count > 0) {
            print_row(pair, i);
        }
    }
    if (pair->groups[SIDE_A]->valid_count == 1 || pair->groups[SIDE_B]->valid_count == 1) {
        printf("  note: a single %s has no spread, so a difference may be noise: repeat the %ss\n",
               noun, noun);
    }
}

static void
print_conditions(const struct findings *findings, enum saved_kind kind, const struct pair *pair)
{
    for (uint32_t i = 0; i < findings->condition_count; i++) {
        if (findings->conditions[i].metric->kind == kind) {
            struct evaluation evaluation = condition_evaluate(&findings->conditions[i], pair);
            printf("  --fail-if '%s' %s: %s\n", findings->conditions[i].text,
                   outcomes[evaluation.outcome].words, json_string_value(evaluation.why));
            json_decref(evaluation.why);
        }
    }
}

static void
print_pair(const struct findings *findings, enum saved_kind kind, const struct pair *pair)
{
    printf("\n%s:", json_string_value(pair_group(pair)->load));
    for (uint32_t side = 0; side < SIDE_COUNT; side++) {
        const struct saved_group *group = pair->groups[side];
        if (group != nullptr) {
            printf("%s %s is %s (%u %s%s)",
                   side == SIDE_B && pair->groups[SIDE_A] != nullptr ? ";" : "", side_name(side),
                   json_string_value(group->system), group->valid_count, comparison_noun(kind),
                   group->valid_count == 1 ? "" : "s");
        }
    }
    printf("\n");
    if (pair_is_compared(pair)) {
        print_table(pair, comparison_noun(kind));
    }
    for (size_t i = 0; i < json_array_size(pair->notes); i++) {
        printf("  note: %s\n", json_string_value(json_array_get(pair->notes, i)));
    }
    print_conditions(findings, kind, pair);
}

static void print_comparisons(const struct findings *findings)
{
    const char *gap = "";
    for (uint32_t kind = 0; kind < SAVED_KINDS; kind++) {
        const struct comparison *comparison = &findings->comparisons[kind];
        if (comparison->is_possible) {
            fputs(gap, stdout);
            gap = "\n";
            print_side(comparison, SIDE_A);
            print_side(comparison, SIDE_B);
        }
        for (uint32_t i = 0; i < comparison->pair_count; i++) {
            print_pair(findings, kind, &comparison->pairs[i]);
        }
    }
    for (uint32_t kind = 0; kind < SAVED_KINDS; kind++) {
        if (!findings->comparisons[kind].is_possible) {
            print_conditions(findings, kind, nullptr);
        }
    }
}

void findings_print(const struct findings *findings)
{
    const uint32_t *counts = findings->outcome_counts;
    print_comparisons(findings);
    if (findings->noise_count > 0 && !findings->significant) {
        printf("\nnote: %u of %u failures %s within the noise. With --significant, noise does not "
               "fail "
               "a condition such as 'p99>+10%%'\n",
               findings->noise_count, counts[OUTCOME_FAILED],
               findings->noise_count == 1 ? "is" : "are");
    }
    if (findings->bad_run_count > 0) {
        printf(
            "\nRESULT: FAILED: B lost, doubled, reordered or damaged records in %u of its runs\n",
            findings->bad_run_count);
    } else if (findings->compared_count == 0) {
        printf("\nRESULT: FAILED: no load has valid runs on both sides\n");
    } else if (findings->condition_count > 0) {
        printf("\nRESULT: %s: %u passed, %u failed, %u not evaluated",
               findings->passed ? "PASSED" : "FAILED", counts[OUTCOME_PASSED],
               counts[OUTCOME_FAILED], counts[OUTCOME_UNKNOWN]);
        printf(counts[OUTCOME_BLIND] > 0 ? "; %u CANNOT JUDGE\n" : "\n", counts[OUTCOME_BLIND]);
    }
}

/* ---- JSON. ---- */

static json_t *number_json(double number)
{
    return isfinite(number) ? json_real(number) : json_null();
}

static json_t *side_json(const struct comparison *comparison, enum side side)
{
    const struct saved_runs *saved = &comparison->sides[side];
    const struct metric *refused = metric_find("refused_share");
    json_t *invalid = json_array();
    for (uint32_t i = 0; i < saved->run_count; i++) {
        const struct saved_file *run = &saved->files[i];
        if (!run->is_valid) {
            json_array_append_new(invalid,
                                  json_pack("{s:o, s:O, s:o}", "path", result_printable(run->path),
                                            "reasons", input_at(run->object, "invalid_reasons"),
                                            "refused_share",
                                            number_json(metric_value(refused, run->object))));
        }
    }
    for (size_t i = 0; i < json_array_size(saved->unfinished); i++) {
        json_array_append_new(invalid, json_pack("{s:O, s:[s], s:n}", "path",
                                                 json_array_get(saved->unfinished, i), "reasons",
                                                 SAVED_UNFINISHED, "refused_share"));
    }
    struct origin origin = find_origin(saved);
    return json_pack("{s:o, s:i, s:o, s:s?, s:s?, s:o}", "path",
                     result_printable(comparison->paths[side]), "valid_runs",
                     (int)saved->valid_count, "invalid_runs", invalid, "first_date",
                     origin.first_date, "last_date", origin.last_date, "clusters", origin.clusters);
}

static json_t *group_json(const struct saved_group *group)
{
    if (group == nullptr) {
        return json_null();
    }
    return json_pack("{s:O, s:O, s:O, s:i}", "system", group->system, "load", group->load,
                     "durable", input_at(group->runs->object, "durable"), "valid_runs",
                     (int)group->valid_count);
}

static json_t *difference_json(const struct difference *difference, const struct metric *metric)
{
    static const char *const units[] = {[METRIC_PER_S] = "per_s",
                                        [METRIC_NS] = "ns",
                                        [METRIC_BYTES] = "bytes",
                                        [METRIC_PLAIN] = nullptr,
                                        [METRIC_SHARE] = "share"};
    return json_pack("{s:s?, s:o, s:o, s:o, s:o, s:s}", "unit", units[metric->unit], "a",
                     spread_json(&difference->sides[SIDE_A]), "b",
                     spread_json(&difference->sides[SIDE_B]), "change_percent",
                     number_json(difference->percent), "p_value", number_json(difference->p_value),
                     "verdict", verdicts[difference->verdict].key);
}

static json_t *condition_json(const struct condition *condition, const struct pair *pair)
{
    struct evaluation evaluation = condition_evaluate(condition, pair);
    json_t *within_noise = evaluation.noise == NOISE_UNKNOWN
                               ? json_null()
                               : json_boolean(evaluation.noise == NOISE_WITHIN);
    return json_pack("{s:s, s:s, s:o, s:o, s:b}", "fail_if", condition->text, "outcome",
                     outcomes[evaluation.outcome].key, "within_noise", within_noise, "why",
                     evaluation.why, "can_judge",
                     evaluation.outcome == OUTCOME_PASSED || evaluation.outcome == OUTCOME_FAILED);
}

static json_t *conditions_json(const struct findings *findings,
                               enum saved_kind kind,
                               const struct pair *pair,
                               json_t *conditions)
{
    for (uint32_t i = 0; i < findings->condition_count; i++) {
        if (findings->conditions[i].metric->kind == kind) {
            json_array_append_new(conditions, condition_json(&findings->conditions[i], pair));
        }
    }
    return conditions;
}

static json_t *
pair_json(const struct findings *findings, enum saved_kind kind, const struct pair *pair)
{
    json_t *differences = json_object();
    for (uint32_t i = 0; i < METRIC_COUNT; i++) {
        if (metrics[i].kind == kind) {
            json_object_set_new(differences, metrics[i].name,
                                difference_json(&pair->differences[i], &metrics[i]));
        }
    }
    return json_pack("{s:o, s:o, s:o, s:O, s:o}", "a", group_json(pair->groups[SIDE_A]), "b",
                     group_json(pair->groups[SIDE_B]), "metrics", differences, "notes", pair->notes,
                     "conditions", conditions_json(findings, kind, pair, json_array()));
}

static json_t *comparison_json(const struct findings *findings, enum saved_kind kind)
{
    const struct comparison *comparison = &findings->comparisons[kind];
    json_t *pairs = json_array();
    for (uint32_t i = 0; i < comparison->pair_count; i++) {
        json_array_append_new(pairs, pair_json(findings, kind, &comparison->pairs[i]));
    }
    return json_pack("{s:o, s:o, s:o}", "a", side_json(comparison, SIDE_A), "b",
                     side_json(comparison, SIDE_B), "pairs", pairs);
}

int findings_print_json(const struct findings *findings)
{
    static const char *const keys[SAVED_KINDS] = {[SAVED_SWEEP] = "sweeps",
                                                  [SAVED_FAILOVER] = "failovers"};
    json_t *object = json_pack("{s:s, s:b, s:b}", "schema", "thole-compare-1", "passed",
                               findings->passed, "significant", findings->significant);
    json_t *unpaired = json_array();
    json_object_update_new(object, comparison_json(findings, SAVED_RESULT));
    json_object_set_new(object, "runs_with_bad_records", json_integer(findings->bad_run_count));
    for (uint32_t kind = 0; kind < SAVED_KINDS; kind++) {
        bool is_possible = findings->comparisons[kind].is_possible;
        if (kind != SAVED_RESULT) {
            json_object_set_new(object, keys[kind],
                                is_possible ? comparison_json(findings, kind) : json_null());
        }
        if (!is_possible) {
            (void)conditions_json(findings, kind, nullptr, unpaired);
        }
    }
    json_object_set_new(object, "conditions_without_pairs", unpaired);
    return output_print_json(object, JSON_INDENT(2) | JSON_REAL_PRECISION(JSON_DIGITS));
}

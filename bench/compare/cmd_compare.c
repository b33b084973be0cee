/* cmd_compare.c: `thole compare`: the differences between two sets of runs, and a verdict for CI.
 */
#include "bench/bench.h"
#include "bench/compare/condition.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

struct compare {
    struct findings findings;
    struct option_words paths;
    bool json;
};

static struct compare compare_arguments;

static int add_condition(struct findings *findings, const char *text, struct fault *fault)
{
    if (findings->condition_count == CONDITIONS_MAX) {
        return option_refuse(fault, "is too much: give at most %u conditions", CONDITIONS_MAX);
    }
    if (condition_parse(&findings->conditions[findings->condition_count++], text, fault) != 0) {
        return option_refuse(fault, "is wrong: %s", fault->text);
    }
    return 0;
}

/* Add conditions with commas between them. A comma before a digit is a decimal point: "p99,9". */
static int
read_conditions(const struct option_row *row, const char *list, void *findings, struct fault *fault)
{
    (void)row;
    int result = 0;
    char *copy = strdup(list);
    ASSERT(copy != nullptr);
    const char *text = copy;
    for (char *comma = strchr(copy, ','); comma != nullptr && result == 0;
         comma = strchr(comma + 1, ',')) {
        if (isdigit((unsigned char)comma[1]) == 0) {
            *comma = '\0';
            result = add_condition(findings, text, fault);
            text = comma + 1;
        }
    }
    bool ends_with_comma = text != copy && text[strspn(text, " ")] == '\0';
    if (result == 0 && !ends_with_comma) {
        result = add_condition(findings, text, fault);
    }
    free(copy);
    return result;
}

static int compare_check(void *arguments, struct fault *fault)
{
    struct compare *compare = arguments;
    struct findings *findings = &compare->findings;
    if (compare->paths.count != SIDE_COUNT) {
        return option_refuse(fault,
                             "give two paths, A and B; the repetitions of a side go in one folder");
    }
    if (findings->significant && findings->condition_count == 0) {
        return option_refuse(
            fault, "--significant applies to conditions: add one, such as --fail-if 'p99>+10%%'");
    }
    for (uint32_t i = 0; i < findings->condition_count; i++) {
        findings->conditions[i].needs_significance = findings->significant;
    }
    return 0;
}

static const struct option_row compare_options[] = {
    {"fail-if", "CONDITION",
     "Exit with 1 if the medians meet it, or if it cannot be evaluated. 'p99>+10%' and 'p99>+50us' "
     "limit the change from A to B, 'p99.9>500us' limits B itself. Repeat the flag for several "
     "conditions, or put commas between them",
     OPTION_READ(struct compare, findings, read_conditions)},
    {"significant", nullptr,
     "A condition such as 'p99>+10%' fails only if the difference is also significant (p <= 0.05). "
     "Needs at least 4 valid runs on each side. Limits on B itself apply as without it",
     OPTION_SWITCH(struct compare, findings.significant)},
    OPTION_JSON(struct compare, json),
    {nullptr, "A B", OPTION_WORDS(struct compare, paths)},
    {0},
};

static void
count_outcome(struct findings *findings, const struct condition *condition, const struct pair *pair)
{
    struct evaluation evaluation = condition_evaluate(condition, pair);
    findings->outcome_counts[evaluation.outcome]++;
    findings->noise_count +=
        evaluation.outcome == OUTCOME_FAILED && evaluation.noise == NOISE_WITHIN;
    json_decref(evaluation.why);
}

/* Beside runs, sweeps and failovers only decide the result if a condition asks for them. */
static void evaluate(struct findings *findings, const struct comparison *comparison)
{
    bool decides =
        comparison->kind == SAVED_RESULT || !findings->comparisons[SAVED_RESULT].is_possible;
    for (uint32_t i = 0; i < findings->condition_count; i++) {
        const struct condition *condition = &findings->conditions[i];
        if (condition->metric->kind != comparison->kind) {
            continue;
        }
        decides = true;
        for (uint32_t pair = 0; pair < comparison->pair_count; pair++) {
            count_outcome(findings, condition, &comparison->pairs[pair]);
        }
        if (!comparison->is_possible) {
            count_outcome(findings, condition, nullptr);
        }
    }
    const struct saved_runs *candidate = &comparison->sides[SIDE_B];
    for (uint32_t i = 0; i < candidate->run_count && decides; i++) {
        findings->bad_run_count += metrics_show_bad_records(candidate->files[i].object);
    }
    for (uint32_t i = 0; i < comparison->pair_count && decides; i++) {
        findings->compared_count += pair_is_compared(&comparison->pairs[i]);
    }
}

static void evaluate_all(struct findings *findings)
{
    for (uint32_t kind = 0; kind < SAVED_KINDS; kind++) {
        evaluate(findings, &findings->comparisons[kind]);
    }
    findings->passed = findings->bad_run_count == 0 && findings->compared_count > 0 &&
                       findings->outcome_counts[OUTCOME_FAILED] == 0 &&
                       findings->outcome_counts[OUTCOME_UNKNOWN] == 0;
}

static int compare_run(void *arguments)
{
    struct compare *compare = arguments;
    struct findings *findings = &compare->findings;
    struct fault fault = {0};
    int code = comparisons_init(findings->comparisons, compare->paths.list, &fault) != 0
                   ? command_fail(&fault)
                   : 0;
    if (code == 0) {
        evaluate_all(findings);
        code = findings->passed ? 0 : FAULT_FAILED;
        if (!compare->json) {
            findings_print(findings);
        } else if (findings_print_json(findings) != 0) {
            code = FAULT_INTERNAL;
        }
    }
    comparisons_fini(findings->comparisons);
    return code;
}

const struct command command_compare = {
    .name = "compare",
    .summary = "Differences between two sets of runs, with their spread",
    .usage = "A B",
    .help =
        "Compare the runs of B with those of the baseline A: median and range of each side, the "
        "change, and whether it exceeds the spread. A and B are each a result.json, the folder "
        "of a run (`thole bench run --out DIR`), or a folder of such folders. Runs are matched "
        "load by load; invalid runs are left out. Sweeps are also compared by their highest rates, "
        "and failovers by their outages."
        "\vMetrics: throughput, refused_share, p50, p90, p99, p99.9, p99.99, max, floor_ratio_p50, "
        "floor_ratio_p99, tail_p50, tail_p99, early_share, durable_p50, durable_p99; and per "
        "record leader_cpu, follower_cpu, "
        "servers_cpu, client_cpu, disk_bytes, wire_bytes, flushes. Of sweeps: highest_rate. Of "
        "failovers: outage, failover, tail_outage. A change of throughput needs runs with --rate "
        "max; between open loops it cannot judge, and passes.\n\n"
        "Exit codes: 0 compared, and no condition fails; 1 a condition fails or cannot be "
        "evaluated, B lost records, or no load has valid runs on both sides; 2 A or B cannot be "
        "read.\n\n"
        "Examples:\n"
        "  thole compare before after\n"
        "  thole compare main branch --significant --fail-if 'p99>+10%'\n"
        "  thole compare main-max branch-max --fail-if 'throughput<-5%'",
    .options = compare_options,
    .arguments = &compare_arguments,
    .check = compare_check,
    .run = compare_run,
};

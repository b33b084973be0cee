/* condition.c: see condition.h. */
#include "bench/compare/condition.h"

#include "bench/compare/input.h"
#include "engine/base/text/ascii.h"
#include "engine/base/text/units.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr uint32_t REMARK_BYTES = 128;

/* A decimal number without sign or exponent, followed by nothing but `suffix`. */
static bool parse_decimal(const char *text, const char *suffix, double *value)
{
    const char *end = text + strspn(text, "0123456789.");
    char *parsed_end = nullptr;
    *value = strtod(text, &parsed_end);
    return end > text && parsed_end == end && strcmp(end + strspn(end, " "), suffix) == 0;
}

static bool parse_amount(const char *text, enum metric_unit unit, double *value)
{
    if (unit == METRIC_SHARE) { /* No share exceeds 1, so a higher limit would pass every run. */
        return parse_decimal(text, "", value) && *value <= 1;
    }
    uint64_t whole = 0;
    bool parsed =
        (unit == METRIC_PER_S && units_parse_rate(text, &whole) && whole != UNITS_RATE_MAX) ||
        (unit == METRIC_NS && units_parse_duration(text, &whole)) ||
        (unit == METRIC_BYTES && units_parse_size(text, &whole));
    *value = (double)whole;
    return parsed || (unit != METRIC_NS && parse_decimal(text, "", value));
}

static int parse_limit(struct condition *condition, const char *text, struct fault *fault)
{
    static const char *const examples[] = {
        [METRIC_PER_S] = "50k", [METRIC_NS] = "500us",   [METRIC_BYTES] = "4KiB",
        [METRIC_PLAIN] = "1.5", [METRIC_SHARE] = "0.5%",
    };
    text += strspn(text, " ");
    bool negative = *text == '-';
    bool has_sign = negative || *text == '+';
    const char *amount = text + has_sign + strspn(text + has_sign, " ");
    if (parse_decimal(amount, "%", &condition->limit)) {
        bool is_share = condition->metric->unit == METRIC_SHARE && !has_sign;
        condition->kind = is_share ? CONDITION_VALUE : CONDITION_PERCENT;
        condition->limit /= is_share ? 100 : 1;
    } else if (parse_amount(amount, condition->metric->unit, &condition->limit)) {
        condition->kind = has_sign ? CONDITION_CHANGE : CONDITION_VALUE;
    } else {
        return fault_set(
            fault, FAULT_USAGE,
            "`%s` is not a limit for %s: write a change such as +10%%, or a value such as %s", text,
            condition->metric->name, examples[condition->metric->unit]);
    }
    /* People write both "throughput<5%" and "throughput>5%" for a loss of more than 5 %. Read as
     * a gain, the first would fail equal runs and the second would pass every loss. */
    bool limits_a_rising_cost = condition->above && !condition->metric->is_gain;
    if (condition->kind == CONDITION_PERCENT && !has_sign && !limits_a_rising_cost &&
        condition->limit > 0) {
        const char *name = condition->metric->name;
        return fault_set(fault, FAULT_USAGE,
                         "`%s` needs a sign: '%s<-%s' fails on a decrease, '%s>+%s' on an increase",
                         text, name, text, name, text);
    }
    condition->limit = negative ? -condition->limit : condition->limit;
    return 0;
}

static int refuse_metric(const char *name, struct fault *fault)
{
    char names[FAULT_TEXT_BYTES] = "";
    for (uint32_t i = 0; i < METRIC_COUNT; i++) {
        size_t used = strlen(names);
        (void)snprintf(names + used, sizeof(names) - used, " %s", metrics[i].name);
    }
    return fault_set(fault, FAULT_USAGE, "`%s` is not a metric; these are:%s", name, names);
}

int condition_parse(struct condition *condition, const char *text, struct fault *fault)
{
    *condition = (struct condition){0};
    if (!ascii_text(text, condition->text, sizeof(condition->text))) {
        return fault_set(
            fault, FAULT_USAGE,
            "a condition has at most %u characters, all of them ASCII, such as 'p99>=+10%%'",
            CONDITION_TEXT_BYTES - 1);
    }
    const char *sign = strpbrk(condition->text, "<>");
    if (sign == nullptr) {
        return fault_set(
            fault, FAULT_USAGE,
            "`%s` has neither > nor <. Quote the condition, or the shell takes them for a "
            "redirection: 'p99>+10%%'",
            condition->text);
    }
    char name[CONDITION_TEXT_BYTES];
    (void)snprintf(name, sizeof(name), "%.*s", (int)(sign - condition->text), condition->text);
    condition->metric = metric_find(name);
    if (condition->metric == nullptr) {
        return refuse_metric(name, fault);
    }
    condition->above = *sign == '>';
    condition->or_equal = sign[1] == '=';
    return parse_limit(condition, sign + 1 + condition->or_equal, fault);
}

/* Returns the reason why the condition cannot be evaluated, or nullptr if it can. */
static json_t *obstacle(const struct condition *condition, const struct pair *pair)
{
    if (pair == nullptr) {
        return json_sprintf("%s needs %ss on both sides", condition->metric->name,
                            condition->metric->kind == SAVED_SWEEP
                                ? "sweep"
                                : comparison_noun(condition->metric->kind));
    }
    const struct difference *difference = &pair->differences[condition->metric - metrics];
    bool needs_a = condition->kind != CONDITION_VALUE;
    for (uint32_t side = needs_a ? SIDE_A : SIDE_B; side < SIDE_COUNT; side++) {
        const struct saved_group *group = pair->groups[side];
        if (group == nullptr) {
            return json_sprintf("%s has no matching run", side_name(side));
        }
        if (group->valid_count == 0) {
            return json_sprintf("%s has no valid run", side_name(side));
        }
        if (difference->sides[side].count < group->valid_count) {
            return json_sprintf("%u of %u valid runs of %s have no %s: it was not measured, or "
                                "they have too few records for it",
                                group->valid_count - difference->sides[side].count,
                                group->valid_count, side_name(side), condition->metric->name);
        }
    }
    return needs_a && !pair_has_one_load(pair) ? json_string("A and B have different loads")
                                               : nullptr;
}

static bool is_true_in_all(const struct saved_group *group, const char *keys)
{
    bool is_true = true;
    for (uint32_t i = 0; i < group->run_count; i++) {
        is_true &= !group->runs[i].is_valid || json_is_true(input_at(group->runs[i].object, keys));
    }
    return is_true;
}

/* Returns the reason why a change of the rate could not show a loss of capacity, or nullptr. */
static json_t *blindness(const struct condition *condition, const struct pair *pair)
{
    if (condition->kind == CONDITION_VALUE || condition->metric->unit != METRIC_PER_S) {
        return nullptr;
    }
    const struct saved_group *a = pair->groups[SIDE_A];
    if (condition->metric->kind == SAVED_SWEEP) {
        return is_true_in_all(a, "may_reach_more")
                   ? json_string("the sweep of A did not reach its capacity, so a loss can hide")
                   : nullptr;
    }
    if (strcmp(input_text(a->runs->object, "config.load", ""), "closed") != 0) {
        return json_string("the throughput of an open loop is its offered rate, not the capacity: "
                           "compare runs with --rate max, or the highest_rate of two sweeps");
    }
    return is_true_in_all(a, "generator_limited")
               ? json_string(
                     "the generator limited the throughput of A, so a loss of capacity can hide")
               : nullptr;
}

/* Whether a value of A and one of B, in this order, meet the condition. */
static bool is_met(const struct condition *condition, const double values[SIDE_COUNT])
{
    double value = values[SIDE_B];
    if (condition->kind == CONDITION_PERCENT) {
        value = change_percent(values);
    } else if (condition->kind == CONDITION_CHANGE) {
        value -= values[SIDE_A];
    }
    bool beyond = condition->above ? value > condition->limit : value < condition->limit;
    return beyond || (condition->or_equal && value == condition->limit);
}

static bool detects_difference(const struct condition *condition)
{
    return condition->kind != CONDITION_VALUE && !is_met(condition, (const double[]){1, 1});
}

/* Returns the reason why a test of significance would pass a real regression, or nullptr. */
static json_t *obstacle_to_test(const struct pair *pair)
{
    const struct saved_group *a = pair->groups[SIDE_A];
    const struct saved_group *b = pair->groups[SIDE_B];
    if (!statistics_has_enough(a->valid_count, b->valid_count)) {
        return json_sprintf("--significant needs at least %u valid runs on each side; A has %u and "
                            "B has %u",
                            STATISTICS_ENOUGH_COUNT, a->valid_count, b->valid_count);
    }
    if (pair->b_is_invalid_more_often) {
        return json_sprintf("%u of %u runs of B are invalid, significantly more than %u of %u of A",
                            b->run_count - b->valid_count, b->run_count,
                            a->run_count - a->valid_count, a->run_count);
    }
    return nullptr;
}

/* A difference that meets a condition is within the noise unless it is significant. */
static enum noise noise_of_difference(const struct difference *difference,
                                      char remark[REMARK_BYTES])
{
    if (!statistics_has_enough(difference->sides[SIDE_A].count, difference->sides[SIDE_B].count)) {
        (void)snprintf(remark, REMARK_BYTES,
                       "; it may be noise: a test needs %u valid runs on each side",
                       STATISTICS_ENOUGH_COUNT);
        return NOISE_UNKNOWN;
    }
    bool within = difference->p_value > STATISTICS_LEVEL;
    (void)snprintf(remark, REMARK_BYTES, "; %s the noise, p = %.2g", within ? "within" : "beyond",
                   difference->p_value);
    return within ? NOISE_WITHIN : NOISE_BEYOND;
}

/* A missed demand is within the noise if the most favourable runs fulfil it. */
static enum noise noise_of_demand(const struct condition *condition,
                                  const struct difference *difference,
                                  char remark[REMARK_BYTES])
{
    const struct spread *a = &difference->sides[SIDE_A];
    const struct spread *b = &difference->sides[SIDE_B];
    if (b->count == 1 || (a->count == 1 && condition->kind != CONDITION_VALUE)) {
        (void)snprintf(remark, REMARK_BYTES, "; it may be noise: a single run has no spread");
        return NOISE_UNKNOWN;
    }
    double favourable[] = {condition->above ? a->max : a->min, condition->above ? b->min : b->max};
    bool within = !is_met(condition, favourable);
    (void)snprintf(remark, REMARK_BYTES, "; %s",
                   within ? "within the noise, some runs keep the limit"
                          : "beyond the noise, no run keeps the limit");
    return within ? NOISE_WITHIN : NOISE_BEYOND;
}

static json_t *
figures(const struct condition *condition, const struct difference *difference, const char *remark)
{
    char texts[SIDE_COUNT][METRIC_TEXT_BYTES];
    const struct metric *metric = condition->metric;
    const char *b = metric_format(metric, difference->sides[SIDE_B].median, texts[SIDE_B]);
    if (condition->kind == CONDITION_VALUE) {
        return json_sprintf("%s of B is %s%s", metric->name, b, remark);
    }
    const char *a = metric_format(metric, difference->sides[SIDE_A].median, texts[SIDE_A]);
    if (isinf(difference->percent)) {
        return json_sprintf("%s went from %s to %s%s", metric->name, a, b, remark);
    }
    return json_sprintf("%s went from %s to %s, %+.1f %%%s", metric->name, a, b,
                        difference->percent, remark);
}

struct evaluation condition_evaluate(const struct condition *condition, const struct pair *pair)
{
    bool tested = condition->needs_significance && detects_difference(condition);
    json_t *why = obstacle(condition, pair);
    if (why == nullptr && tested) {
        why = obstacle_to_test(pair);
    }
    if (why != nullptr) {
        return (struct evaluation){.outcome = OUTCOME_UNKNOWN, .why = why};
    }
    const struct difference *difference = &pair->differences[condition->metric - metrics];
    double medians[] = {difference->sides[SIDE_A].median, difference->sides[SIDE_B].median};
    if (!is_met(condition, medians)) {
        why = blindness(condition, pair);
        if (why != nullptr) {
            return (struct evaluation){.outcome = OUTCOME_BLIND, .why = why};
        }
        bool overlaps =
            condition->kind != CONDITION_VALUE && difference->verdict == VERDICT_WITHIN_SPREAD;
        why = figures(condition, difference, overlaps ? ", within the spread" : "");
        return (struct evaluation){.outcome = OUTCOME_PASSED, .why = why};
    }
    char remark[REMARK_BYTES];
    enum noise noise = detects_difference(condition)
                           ? noise_of_difference(difference, remark)
                           : noise_of_demand(condition, difference, remark);
    return (struct evaluation){
        .outcome = tested && noise == NOISE_WITHIN ? OUTCOME_PASSED : OUTCOME_FAILED,
        .noise = noise,
        .why = figures(condition, difference, remark),
    };
}

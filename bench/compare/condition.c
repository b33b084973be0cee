/* condition.c: see condition.h. */
#include "bench/compare/condition.h"

#include "engine/base/ascii.h"
#include "engine/base/units.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A decimal number without sign or exponent, followed by nothing but `suffix`. */
static bool parse_decimal(const char *text, const char *suffix, double *value)
{
    const char *end = text + strspn(text, "0123456789.");
    char *parsed_end = NULL;
    *value = strtod(text, &parsed_end);
    return end > text && parsed_end == end && strcmp(end + strspn(end, " "), suffix) == 0;
}

static bool parse_amount(const char *text, enum metric_unit unit, double *value)
{
    uint64_t whole = 0;
    bool parsed = false;
    switch (unit) {
    case METRIC_PER_S:
        parsed = units_parse_rate(text, &whole) && whole != UNITS_RATE_MAX;
        break;
    case METRIC_NS:
        parsed = units_parse_duration(text, &whole);
        break;
    case METRIC_BYTES:
        parsed = units_parse_size(text, &whole);
        break;
    case METRIC_PLAIN:
        break;
    }
    *value = (double)whole;
    return parsed || (unit != METRIC_NS && parse_decimal(text, "", value));
}

static int parse_limit(struct condition *condition, const char *text, struct fault *fault)
{
    static const char *const examples[] = {
        [METRIC_PER_S] = "50k",
        [METRIC_NS] = "500us",
        [METRIC_BYTES] = "4KiB",
        [METRIC_PLAIN] = "1.5",
    };
    text += strspn(text, " ");
    bool negative = *text == '-';
    bool has_sign = negative || *text == '+';
    const char *amount = text + has_sign + strspn(text + has_sign, " ");
    if (parse_decimal(amount, "%", &condition->limit)) {
        condition->kind = CONDITION_PERCENT;
    } else if (parse_amount(amount, condition->metric->unit, &condition->limit)) {
        condition->kind = has_sign ? CONDITION_CHANGE : CONDITION_VALUE;
    } else {
        fault_set(fault, FAULT_USAGE,
                  "`%s` is not a limit for %s: write a change such as +10%%, or a value such as %s",
                  text, condition->metric->name, examples[condition->metric->unit]);
        return FAULT_USAGE;
    }
    /* People write both "throughput<5%" and "throughput>5%" for a loss of more than 5 %. Read as
     * a gain, the first would fail equal runs and the second would pass every loss. */
    bool limits_a_rising_cost = condition->above && condition->metric->unit != METRIC_PER_S;
    if (condition->kind == CONDITION_PERCENT && !has_sign && !limits_a_rising_cost &&
        condition->limit > 0) {
        const char *name = condition->metric->name;
        fault_set(fault, FAULT_USAGE,
                  "`%s` needs a sign: '%s<-%s' fails on a decrease, '%s>+%s' on an increase", text,
                  name, text, name, text);
        return FAULT_USAGE;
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
    fault_set(fault, FAULT_USAGE, "`%s` is not a metric; these are:%s", name, names);
    return FAULT_USAGE;
}

int condition_parse(struct condition *condition, const char *text, struct fault *fault)
{
    *condition = (struct condition){0};
    if (!ascii_text(text, condition->text, sizeof(condition->text))) {
        fault_set(fault, FAULT_USAGE,
                  "a condition has at most %u characters, all of them ASCII, such as 'p99>=+10%%'",
                  CONDITION_TEXT_BYTES - 1);
        return FAULT_USAGE;
    }
    const char *sign = strpbrk(condition->text, "<>");
    if (sign == NULL) {
        fault_set(fault, FAULT_USAGE,
                  "`%s` has neither > nor <. Quote the condition, or the shell takes them for a "
                  "redirection: 'p99>+10%%'",
                  condition->text);
        return FAULT_USAGE;
    }
    char name[CONDITION_TEXT_BYTES];
    (void)snprintf(name, sizeof(name), "%.*s", (int)(sign - condition->text), condition->text);
    condition->metric = metric_find(name);
    if (condition->metric == NULL) {
        return refuse_metric(name, fault);
    }
    condition->above = *sign == '>';
    condition->or_equal = sign[1] == '=';
    return parse_limit(condition, sign + 1 + condition->or_equal, fault);
}

/* Returns the reason why the condition cannot be evaluated, or NULL if it can. */
static json_t *obstacle(const struct condition *condition, const struct pair *pair)
{
    const struct difference *difference = &pair->differences[condition->metric - metrics];
    bool needs_a = condition->kind != CONDITION_VALUE;
    for (uint32_t side = needs_a ? SIDE_A : SIDE_B; side < SIDE_COUNT; side++) {
        const struct saved_group *group = pair->groups[side];
        if (group == NULL) {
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
    return needs_a && !pair_has_one_load(pair) ? json_string("A and B have different loads") : NULL;
}

static json_t *figures(const struct condition *condition, const struct difference *difference)
{
    char texts[SIDE_COUNT][METRIC_TEXT_BYTES];
    const struct metric *metric = condition->metric;
    const char *b = metric_format(metric, difference->sides[SIDE_B].median, texts[SIDE_B]);
    if (condition->kind == CONDITION_VALUE) {
        return json_sprintf("%s of B is %s", metric->name, b);
    }
    return json_sprintf("%s went from %s to %s, %+.1f %%%s", metric->name,
                        metric_format(metric, difference->sides[SIDE_A].median, texts[SIDE_A]), b,
                        difference->percent,
                        difference->verdict == VERDICT_WITHIN_SPREAD ? ", within the spread" : "");
}

enum outcome
condition_evaluate(const struct condition *condition, const struct pair *pair, json_t **why)
{
    *why = obstacle(condition, pair);
    if (*why != NULL) {
        return OUTCOME_UNKNOWN;
    }
    const struct difference *difference = &pair->differences[condition->metric - metrics];
    double value = difference->sides[SIDE_B].median;
    if (condition->kind == CONDITION_PERCENT) {
        value = difference->percent;
    } else if (condition->kind == CONDITION_CHANGE) {
        value -= difference->sides[SIDE_A].median;
    }
    *why = figures(condition, difference);
    bool beyond = condition->above ? value > condition->limit : value < condition->limit;
    bool met = beyond || (condition->or_equal && value == condition->limit);
    return met ? OUTCOME_FAILED : OUTCOME_PASSED;
}

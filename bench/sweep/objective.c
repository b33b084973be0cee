/* objective.c: see objective.h. */
#define _GNU_SOURCE /* strsep() */
#include "bench/sweep/objective.h"

#include "bench/compare/metrics.h"
#include "engine/base/text/ascii.h"
#include "engine/base/text/units.h"
#include "engine/tools/common/option.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#define LESS_OR_EQUAL "\xe2\x89\xa4" /* The sign, U+2264. */

/* Parse "p99 <= 1ms". The text is changed. */
static int parse_limit(struct objective *objective, char *text, struct fault *fault)
{
    char *sign = strstr(text, LESS_OR_EQUAL);
    size_t sign_bytes = strlen(LESS_OR_EQUAL);
    if (sign == nullptr && (sign = strchr(text, '<')) != nullptr) {
        sign_bytes = sign[1] == '=' ? 2 : 1;
    }
    if (sign == nullptr) {
        return option_refuse(
            fault, "has a limit without < or <=: write 'p99.9<=500us', in a shell with the quotes");
    }
    *sign = '\0';
    char name[METRIC_TEXT_BYTES];
    const struct metric *metric =
        ascii_text(text, name, sizeof(name)) ? metric_find(name) : nullptr;
    if (metric == nullptr || metric < figure_latencies || metric > &figure_latencies[FIGURE_MAX]) {
        return option_refuse(fault, "has `%.64s`, which is not p50, p90, p99, p99.9, p99.99 or max",
                             text);
    }
    struct objective_limit limit = {.is_excluded = sign_bytes == 1};
    if (!units_parse_duration(sign + sign_bytes, &limit.ns) || limit.ns == 0 ||
        limit.ns > INT64_MAX) {
        return option_refuse(fault, "has `%.64s`, which is not a time above 0: %s",
                             sign + sign_bytes, UNITS_DURATION_FORM);
    }
    struct objective_limit *kept = &objective->limits[metric - figure_latencies];
    if (kept->ns == 0 || limit.ns < kept->ns || (limit.ns == kept->ns && limit.is_excluded)) {
        *kept = limit;
    }
    return 0;
}

int objective_parse(struct objective *objective, const char *text, struct fault *fault)
{
    char copy[OBJECTIVE_TEXT_BYTES];
    if (strlen(text) >= sizeof(copy)) {
        return option_refuse(fault, "has more than %zu bytes", sizeof(copy) - 1);
    }
    (void)snprintf(copy, sizeof(copy), "%s", text);
    for (char *rest = copy; rest != nullptr;) {
        if (parse_limit(objective, strsep(&rest, ","), fault) != 0) {
            return fault_errno(fault);
        }
    }
    return 0;
}

uint64_t objective_samples(const struct objective *objective)
{
    uint64_t samples = 0;
    for (uint32_t i = 0; i < FIGURE_LATENCIES; i++) {
        if (objective->limits[i].ns != 0 && figure_latencies[i].samples > samples) {
            samples = figure_latencies[i].samples;
        }
    }
    return samples;
}

const char *objective_text(const struct objective *objective, char text[OBJECTIVE_TEXT_BYTES])
{
    text[0] = '\0';
    for (uint32_t i = 0; i < FIGURE_LATENCIES; i++) {
        const struct objective_limit *limit = &objective->limits[i];
        char time[UNITS_TEXT_BYTES];
        size_t bytes = strlen(text);
        if (limit->ns != 0) {
            (void)snprintf(text + bytes, OBJECTIVE_TEXT_BYTES - bytes, "%s%s %s %s",
                           bytes > 0 ? " and " : "", figure_latencies[i].name,
                           limit->is_excluded ? "<" : "<=", units_exact_duration(limit->ns, time));
        }
    }
    return text;
}

bool objective_is_met(const struct objective *objective,
                      const struct measurement *run,
                      char why[OBJECTIVE_TEXT_BYTES])
{
    why[0] = '\0';
    if (run->invalid != nullptr) {
        (void)snprintf(why, OBJECTIVE_TEXT_BYTES, "invalid");
    } else if (run->refused > 0) {
        (void)snprintf(why, OBJECTIVE_TEXT_BYTES, "%" PRIu64 " refused", run->refused);
    }
    for (uint32_t i = 0; i < FIGURE_LATENCIES && why[0] == '\0'; i++) {
        const struct objective_limit *limit = &objective->limits[i];
        double ns = run->figures[i];
        bool is_within = limit->is_excluded ? ns < (double)limit->ns : ns <= (double)limit->ns;
        if (limit->ns != 0 && !is_within) {
            (void)snprintf(why, OBJECTIVE_TEXT_BYTES, "%s%s",
                           isnan(ns) ? "too few samples for " : "", figure_latencies[i].name);
        }
    }
    return why[0] == '\0';
}

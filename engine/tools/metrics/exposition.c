/* exposition.c: see exposition.h. */
#include "engine/tools/metrics/exposition.h"

#include "engine/base/assert.h"
#include "engine/base/text/name.h"
#include "engine/base/time/units.h"

#include <inttypes.h>
#include <string.h>

constexpr uint32_t NUMBER_BYTES = 32;
constexpr uint32_t HEAD_BYTES = 512;
#define ESCAPE_BYTES sizeof "\\\\xff"

struct series series_with(const struct series *series, const char *label, const char *value)
{
    struct series with = *series;
    char *at = with.labels + strlen(with.labels);
    ASSERT(strlen(with.labels) + strlen(label) + (strlen(value) + 1) * ESCAPE_BYTES <
           SERIES_LABELS_BYTES);
    at += sprintf(at, "%s%s=\"", at == with.labels ? "" : ",", label);
    for (const char *end = value + strlen(value); value < end;) {
        const uint32_t bytes = name_character_bytes((const uint8_t *)value, (size_t)(end - value));
        if (*value == '\\' || *value == '"' || *value == '\n') {
            at += sprintf(at, "\\%c", *value == '\n' ? 'n' : *value);
        } else if (bytes > 0) {
            at += sprintf(at, "%.*s", (int)bytes, value);
        } else {
            at += sprintf(at, "\\\\x%02x", (uint8_t)*value);
        }
        value += bytes > 0 ? bytes : 1;
    }
    memcpy(at, "\"", sizeof "\"");
    return with;
}

struct series series_with_number(const struct series *series, const char *label, uint64_t value)
{
    char text[NUMBER_BYTES];
    (void)snprintf(text, sizeof text, "%" PRIu64, value);
    return series_with(series, label, text);
}

static void add_lines(json_t *exposition, const char *head, const char *lines, size_t bytes)
{
    json_t *all = json_object_get(exposition, head);
    if (all == nullptr) {
        all = json_array();
        (void)json_object_set_new_nocheck(exposition, head, all);
    }
    int result = json_array_append_new(all, json_stringn_nocheck(lines, bytes));
    ASSERT(result == 0);
}

static void add_line(const struct series *series, struct metric metric, const char *value)
{
    static const char *const types[] = {
        [METRIC_GAUGE] = "gauge", [METRIC_COUNTER] = "counter", [METRIC_HISTOGRAM] = "histogram"};
    char head[HEAD_BYTES];
    int bytes = snprintf(head, sizeof head, "# HELP thole_%s %s\n# TYPE thole_%s %s\n", metric.name,
                         metric.help, metric.name, types[metric.type]);
    ASSERT(bytes < (int)sizeof head);
    char line[METRIC_NAME_BYTES + SERIES_LABELS_BYTES + NUMBER_BYTES];
    bytes = snprintf(line, sizeof line, "thole_%s%s{%s} %s\n", metric.name,
                     metric.suffix == nullptr ? "" : metric.suffix, series->labels, value);
    ASSERT(bytes < (int)sizeof line);
    add_lines(series->exposition, head, line, (size_t)bytes);
}

void series_add(const struct series *series, struct metric metric, uint64_t value)
{
    char text[NUMBER_BYTES];
    (void)snprintf(text, sizeof text, "%" PRIu64, value);
    add_line(series, metric, text);
}

void series_add_ns(const struct series *series, struct metric metric, uint64_t time_ns)
{
    char text[NUMBER_BYTES];
    (void)snprintf(text, sizeof text, "%" PRIu64 ".%09" PRIu64, time_ns / NS_PER_SEC,
                   time_ns % NS_PER_SEC);
    add_line(series, metric, text);
}

void series_add_ratio(const struct series *series, struct metric metric, double ratio)
{
    char text[NUMBER_BYTES];
    (void)snprintf(text, sizeof text, "%g", ratio);
    add_line(series, metric, text);
}

void exposition_print(json_t *exposition, FILE *out)
{
    for (void *at = json_object_iter(exposition); at != nullptr;
         at = json_object_iter_next(exposition, at)) {
        const json_t *lines = json_object_iter_value(at);
        (void)fputs(json_object_iter_key(at), out);
        for (size_t i = 0; i < json_array_size(lines); i++) {
            (void)fputs(json_string_value(json_array_get(lines, i)), out);
        }
    }
}

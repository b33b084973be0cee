/* exposition.h: samples in the text format of Prometheus, version 0.0.4.
 *
 * The format requires the samples of a metric to stand together, so they are collected first. An
 * exposition is a JSON object, because that keeps the order of its keys. Each key is the HELP and
 * TYPE lines of a metric, and its value is the array of its other lines.
 *
 * Must not know what a metric means.
 */
#ifndef ENGINE_TOOLS_METRICS_EXPOSITION_H
#define ENGINE_TOOLS_METRICS_EXPOSITION_H

#include <jansson.h>
#include <stdint.h>
#include <stdio.h>

#define EXPOSITION_CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"
constexpr uint32_t SERIES_LABELS_BYTES = 1024;
constexpr uint32_t METRIC_NAME_BYTES = 96;

enum metric_type { METRIC_GAUGE, METRIC_COUNTER, METRIC_HISTOGRAM };

struct metric {
    const char *name; /* Without "thole_". */
    const char *help; /* One line without a backslash. */
    enum metric_type type;
    const char *suffix; /* Of a histogram's sample, such as "_sum"; else nullptr. */
};

/* Where samples go, and the labels that they get. */
struct series {
    json_t *exposition; /* Borrowed. */
    char labels[SERIES_LABELS_BYTES];
};

/* A copy with one more label. Control characters and bytes that are no UTF-8 are escaped. */
struct series series_with(const struct series *series, const char *label, const char *value);
struct series series_with_number(const struct series *series, const char *label, uint64_t value);

/* Add a sample: a count, a time that is written in seconds, or a ratio. */
void series_add(const struct series *series, struct metric metric, uint64_t value);
void series_add_ns(const struct series *series, struct metric metric, uint64_t time_ns);
void series_add_ratio(const struct series *series, struct metric metric, double ratio);

void exposition_print(json_t *exposition, FILE *out);

#endif

/* metrics.c: see metrics.h. */
#include "bench/compare/metrics.h"

#include "bench/compare/input.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t PREFIX_COUNT = 4;

const struct metric metrics[METRIC_COUNT] = {
    {"throughput", "achieved_per_s", METRIC_PER_S, .is_gain = true},
    {"refused_share", "counts.refused", METRIC_SHARE, .is_counts = true},
    {"p50", "latency_ns.response.p50", METRIC_NS, 20},
    {"p90", "latency_ns.response.p90", METRIC_NS, 100},
    {"p99", "latency_ns.response.p99", METRIC_NS, 1000},
    {"p99.9", "latency_ns.response.p99_9", METRIC_NS, 10000},
    {"p99.99", "latency_ns.response.p99_99", METRIC_NS, 100000},
    {"max", "latency_ns.response.max", METRIC_NS, 1},
    {"floor_ratio_p50", "ratio_to_floor.p50", METRIC_PLAIN},
    {"floor_ratio_p99", "ratio_to_floor.p99", METRIC_PLAIN},
    {"leader_cpu", "cost_per_record.leader_cpu_ns", METRIC_NS},
    {"follower_cpu", "cost_per_record.follower_cpu_ns", METRIC_NS},
    {"servers_cpu", "cost_per_record.servers_cpu_ns", METRIC_NS},
    {"client_cpu", "cost_per_record.client_cpu_ns", METRIC_NS},
    {"disk_bytes", "cost_per_record.disk_bytes", METRIC_BYTES},
    {"wire_bytes", "cost_per_record.wire_bytes", METRIC_BYTES},
    {"flushes", "cost_per_record.flushes", METRIC_PLAIN},
    {"tail_p50", "readers.tail_latency_ns.p50", METRIC_NS},
    {"tail_p99", "readers.tail_latency_ns.p99", METRIC_NS},
    {"early_share", "early.share", METRIC_SHARE, .is_gain = true},
    {"durable_p50", "early.until_durable_ns.p50", METRIC_NS},
    {"durable_p99", "early.until_durable_ns.p99", METRIC_NS},
    {"highest_rate", "curve.highest_rate_per_s", METRIC_PER_S, .kind = SAVED_SWEEP,
     .is_gain = true},
    {"outage", "repetition.outage_ns", METRIC_NS, .kind = SAVED_FAILOVER},
    {"failover", "repetition.failover_ns", METRIC_NS, .kind = SAVED_FAILOVER},
    {"tail_outage", "repetition.tail_outage_ns", METRIC_NS, .kind = SAVED_FAILOVER},
};

static const struct {
    const char *alias;
    const char *name;
} aliases[] = {
    {"records/s", "throughput"},
    {"rate", "throughput"},
    {"median", "p50"},
    {"p999", "p99.9"},
    {"p9999", "p99.99"},
    {"floorratio", "floor_ratio_p50"},
    {"refused", "refused_share"},
    {"knee", "highest_rate"},
};

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static char lower(char c)
{
    return (char)tolower((unsigned char)c);
}

/* Lower case, without separators between words. Between digits a separator is a decimal point. */
static void normalise(const char *name, char plain[METRIC_TEXT_BYTES])
{
    uint32_t count = 0;
    for (const char *c = name; *c != '\0' && count + 1 < METRIC_TEXT_BYTES; c++) {
        bool is_point = c > name && is_digit(c[-1]) && is_digit(c[1]);
        if (strchr(" _-.,", *c) == nullptr) {
            plain[count++] = lower(*c);
        } else if (is_point) {
            plain[count++] = '.';
        }
    }
    plain[count] = '\0';
}

const struct metric *metric_find(const char *name)
{
    char typed[METRIC_TEXT_BYTES];
    normalise(name, typed);
    for (uint32_t i = 0; i < sizeof(aliases) / sizeof(aliases[0]); i++) {
        if (strcmp(typed, aliases[i].alias) == 0) {
            normalise(aliases[i].name, typed);
        }
    }
    for (uint32_t i = 0; i < METRIC_COUNT; i++) {
        char known[METRIC_TEXT_BYTES];
        normalise(metrics[i].name, known);
        if (strcmp(typed, known) == 0) {
            return &metrics[i];
        }
    }
    return nullptr;
}

/* Results of every version have the counts, whereas only some state the share. */
static double share_of(json_t *counts, double scheduled_count)
{
    if (counts == nullptr || scheduled_count == 0) {
        return (double)NAN;
    }
    double sum = 0;
    for (void *at = json_object_iter(counts); at != nullptr;
         at = json_object_iter_next(counts, at)) {
        const json_t *count = json_object_iter_value(at);
        sum += json_is_integer(count) && json_integer_value(count) >= 0 ? json_number_value(count)
                                                                        : (double)NAN;
    }
    return sum > scheduled_count ? 1 : sum / scheduled_count;
}

double metric_value(const struct metric *metric, const json_t *result)
{
    json_t *value = input_at(result, metric->keys);
    if (metric->is_counts) {
        return share_of(value, input_number(result, "counts.scheduled"));
    }
    return json_is_number(value) ? json_number_value(value) : (double)NAN;
}

/* The formatters of units.h take whole numbers; a median and a cost per record have fractions. */
const char *metric_format(const struct metric *metric, double value, char text[METRIC_TEXT_BYTES])
{
    static const char *const units[][PREFIX_COUNT] = {
        [METRIC_PER_S] = {"/s", " k/s", " M/s", " G/s"},
        [METRIC_NS] = {" ns", " us", " ms", " s"},
        [METRIC_BYTES] = {" B", " KiB", " MiB", " GiB"},
        [METRIC_PLAIN] = {"", " k", " M", " G"},
        [METRIC_SHARE] = {" %"},
    };
    if (isnan(value)) {
        return "-";
    }
    value *= metric->unit == METRIC_SHARE ? 100 : 1;
    uint32_t prefix = 0;
    for (; value >= 999.5 && prefix + 1 < PREFIX_COUNT; prefix++) {
        value /= metric->unit == METRIC_BYTES ? 1024 : 1000;
    }
    const char *unit = units[metric->unit][prefix];
    if (value < 1) {
        (void)snprintf(text, METRIC_TEXT_BYTES, "%.3g%s", value, unit);
    } else {
        int decimals = (value < 99.95) + (value < 9.995);
        (void)snprintf(text, METRIC_TEXT_BYTES, "%.*f%s", decimals, value, unit);
    }
    return text;
}

const char *metric_key(const struct metric *metric)
{
    const char *point = strrchr(metric->keys, '.');
    return point != nullptr ? point + 1 : metric->keys;
}

bool metrics_show_bad_records(const json_t *result)
{
    static const char *const keys[] = {
        "verify.lost",    "verify.duplicated",  "verify.out_of_order", "verify.damaged",
        "readers.missed", "readers.duplicated", "readers.out_of_order"};
    bool has_bad = false;
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        has_bad = has_bad || input_number(result, keys[i]) > 0;
    }
    return has_bad;
}

/* report_metrics.c: see report_metrics.h. */
#include "engine/tools/metrics/report_metrics.h"

#include "engine/raft/quorum.h"

#include <ctype.h>
#include <string.h>

constexpr uint64_t BUCKET_FIRST_NS = 1ull << 13; /* 8 us */
constexpr uint64_t BUCKET_LAST_NS = 1ull << 33;  /* 8.6 s. A node's last bucket has no upper end. */

static bool is_time(const char *item)
{
    size_t bytes = strlen(item);
    return bytes > strlen("_ns") && strcmp(item + bytes - strlen("_ns"), "_ns") == 0;
}

static void
add_value(const struct series *node, struct metric metric, const struct report_list_item *item)
{
    if (is_time(item->name)) {
        series_add_ns(node, metric, item->value);
    } else {
        series_add(node, metric, item->value);
    }
}

/* `loop.cpu_ns` becomes thole_loop_cpu_seconds_total. */
static void
add_counter(const struct series *node, const struct report_list_item *item, const char *help)
{
    char name[METRIC_NAME_BYTES];
    int stem_bytes = (int)(strlen(item->name) - (is_time(item->name) ? strlen("_ns") : 0));
    (void)snprintf(name, sizeof name, "%.*s%s_total", stem_bytes, item->name,
                   is_time(item->name) ? "_seconds" : "");
    for (char *c = name; *c != '\0'; c++) {
        *c = isalnum((unsigned char)*c) ? *c : '_';
    }
    add_value(node, (struct metric){name, help, METRIC_COUNTER}, item);
}

/* `frames.wrong_crc` becomes the labels layer="frames" and reason="wrong_crc". */
static void add_drop(const struct series *node, const struct report_list_item *item)
{
    char layer[STATS_NAME_MAX + 1];
    size_t layer_bytes = strcspn(item->name, ".");
    (void)snprintf(layer, sizeof layer, "%.*s", (int)layer_bytes, item->name);
    const char *reason = item->name + layer_bytes + (item->name[layer_bytes] == '.');
    struct series of_layer = series_with(node, "layer", layer);
    struct series of_reason = series_with(&of_layer, "reason", reason);
    series_add(&of_reason,
               (struct metric){"drops_total", "Dropped packets and frames, and refused requests.",
                               METRIC_COUNTER},
               item->value);
}

static void add_item(const struct series *node, const struct report_list_item *item)
{
    static const struct report_row newer = {.help =
                                                "A counter that only the node's version knows."};
    enum report_item known = report_item_named(item->name);
    const struct report_row *row = known < REPORT_ITEMS ? &report_rows[known] : &newer;
    if (row->metric != nullptr && row->metric[0] != '\0') {
        bool counts = row->type == REPORT_TYPE_COUNTER || row->type == REPORT_TYPE_DROP;
        enum metric_type type = counts ? METRIC_COUNTER : METRIC_GAUGE;
        add_value(node, (struct metric){row->metric, row->help, type}, item);
    } else if (row->metric == nullptr && item->kind == WIRE_ITEM_COUNTER) {
        add_counter(node, item, row->help);
    } else if (row->metric == nullptr && item->kind == WIRE_ITEM_DROP) {
        add_drop(node, item);
    }
}

static void add_peers(const struct series *node, const struct report *report)
{
    const struct metric metric = {
        "node_reaches_peer", "Whether the peer answered the node's latest test of their path."};
    raft_set reached = report_number(report, REPORT_peers_reached);
    raft_set tested = reached | report_number(report, REPORT_peers_unreached);
    for (raft_set rest = tested; rest != 0; rest &= rest - 1) {
        struct series peer = series_with_number(node, "peer", set_first(rest));
        series_add(&peer, metric, set_has(reached, set_first(rest)));
    }
}

/* If the followers change between two pages, an item can arrive twice. */
static void add_followers(const struct series *node, const struct report_list *list)
{
    for (uint32_t i = 0; i < list->count; i++) {
        const struct report_list_item *item = &list->items[i];
        uint8_t id = 0;
        const struct report_row *row = report_follower_row(item->name, &id);
        if (row != nullptr && report_list_find(list, item->name) == item) {
            struct series peer = series_with_number(node, "peer", id);
            add_value(&peer, (struct metric){row->metric, row->help}, item);
        }
    }
}

static void add_padding(const struct series *node, const struct report *report)
{
    const struct metric metric = {
        "log_padding_ratio",
        "The share of padding in the entries that the node has written since its start."};
    uint64_t pages = report_number(report, REPORT_log_write_pages);
    if (pages > 0 && report->is_present[REPORT_log_padding_bytes]) {
        double padding_bytes = (double)report_number(report, REPORT_log_padding_bytes);
        series_add_ratio(node, metric, padding_bytes / PAGE_BYTES / (double)pages);
    }
}

static void add_key(const struct series *node, const struct report_key *key)
{
    const struct metric metric = {
        "key_last_used_time_seconds",
        "When the node last accepted the key, since 1970; 0: not since its start."};
    struct series named = series_with(node, "key", key->name);
    struct series of_role = series_with(&named, "role", key->role);
    series_add_ns(&of_role, metric, key->used_ns);
}

void report_metrics_add(const struct series *node,
                        const struct report *report,
                        const struct report_list *list)
{
    struct series versioned =
        series_with(node, "version", report_text(report, REPORT_program_version));
    struct series built =
        series_with(&versioned, "commit", report_text(report, REPORT_program_commit));
    series_add(&built, (struct metric){"node_build_info", "The node's program; always 1."}, 1);
    for (uint32_t i = 0; i < list->count; i++) {
        add_item(node, &list->items[i]);
    }
    add_peers(node, report);
    add_followers(node, list);
    add_padding(node, report);
    for (uint32_t i = 0; i < list->key_count; i++) {
        add_key(node, &list->keys[i]);
    }
}

/* Whether a bucket ends at a power of two, or halfway to the next one. */
static bool is_shown(uint64_t end_ns)
{
    return end_ns >= BUCKET_FIRST_NS && end_ns <= BUCKET_LAST_NS &&
           end_ns >> __builtin_ctzll(end_ns) <= 3;
}

void report_metrics_add_histogram(const struct series *node,
                                  struct metric metric,
                                  const struct latency *latency)
{
    uint64_t count = 0;
    metric.suffix = "_bucket";
    for (uint32_t i = 0; i < LATENCY_BUCKETS; i++) {
        uint64_t end_ns = latency_bucket_ns(i + 1);
        count += latency->counts[i];
        if (is_shown(end_ns)) {
            char end[32];
            (void)snprintf(end, sizeof end, "%.10g", (double)end_ns / 1e9);
            struct series bucket = series_with(node, "le", end);
            series_add(&bucket, metric, count);
        }
    }
    struct series all = series_with(node, "le", "+Inf");
    series_add(&all, metric, count);
    metric.suffix = "_sum";
    series_add_ns(node, metric, latency->sum_ns);
    metric.suffix = "_count";
    series_add(node, metric, count);
}

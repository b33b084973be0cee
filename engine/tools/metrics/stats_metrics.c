/* stats_metrics.c: see stats_metrics.h. */
#include "engine/tools/metrics/stats_metrics.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define BUCKET_PREFIX   "below."
#define BUCKET_FIRST_NS (1ull << 13) /* 8 us */
#define BUCKET_LAST_NS  (1ull << 33) /* 8.6 s. A node's last bucket has no upper end. */

/* Items that do not get the name and the type of their kind. */
static const struct {
    const char *item;
    struct metric metric; /* Without a name: the item is left out. */
} named_items[] = {
    {"log.used_bytes", {"log_used_bytes", "Bytes that the entries of the log use."}},
    {"log.room_bytes", {"log_room_bytes", "Bytes that entries may use before the log is full."}},
    {"log.retention_in_force",
     {"log_retention_bytes", "The retention if the node leads; 0: none."}},
    {"port.link_up", {"port_link_up", "Whether the link of the node's port is up."}},
    {"replica.scrub_waiting",
     {"log_unrepaired_places", "Damaged places in the log whose entry no reachable node has."}},
    {"loop.busy_ns",
     {"loop_busy_seconds_total",
      "Time in which the poll loop did work. Its rate is the busy share.", METRIC_COUNTER}},
    /* These sum up other drops, which thole_drops_total must not count twice. */
    {"port.tx_dropped",
     {"port_tx_dropped_total", "Frames that were not sent, for any reason.", METRIC_COUNTER}},
    {"replica.frames_dropped",
     {"replica_frames_dropped_total", "Received frames that were dropped, for any reason.",
      METRIC_COUNTER}},
    /* These are always 0. */
    {"port.tx_external"},
    {"replica.slots_pinned"},
    {"replica.pins_paused"},
};

static const struct metric *find_named(const char *item)
{
    for (size_t i = 0; i < sizeof named_items / sizeof named_items[0]; i++) {
        if (strcmp(named_items[i].item, item) == 0) {
            return &named_items[i].metric;
        }
    }
    return NULL;
}

static bool is_time(const char *item)
{
    size_t bytes = strlen(item);
    return bytes > strlen("_ns") && strcmp(item + bytes - strlen("_ns"), "_ns") == 0;
}

static void add_item(const struct series *node, struct metric metric, const struct query_item *item)
{
    if (is_time(item->name)) {
        series_add_ns(node, metric, item->value);
    } else {
        series_add(node, metric, item->value);
    }
}

/* `loop.cpu_ns` becomes thole_loop_cpu_seconds_total. */
static void add_counter(const struct series *node, const struct query_item *item)
{
    char name[METRIC_NAME_BYTES];
    int stem_bytes = (int)(strlen(item->name) - (is_time(item->name) ? strlen("_ns") : 0));
    (void)snprintf(name, sizeof name, "%.*s%s_total", stem_bytes, item->name,
                   is_time(item->name) ? "_seconds" : "");
    for (char *c = name; *c != '\0'; c++) {
        *c = isalnum((unsigned char)*c) ? *c : '_';
    }
    const char *help = "A counter of `thole net stat`: see docs/reference/counters.md.";
    add_item(node, (struct metric){name, help, METRIC_COUNTER}, item);
}

/* `frames.wrong_crc` becomes the labels layer="frames" and reason="wrong_crc". */
static void add_drop(const struct series *node, const struct query_item *item)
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

static const char *text_of(const struct query_stats *stats, const char *name)
{
    const struct query_item *item = query_find_item(stats, name);
    return item == NULL ? "" : item->text;
}

void stats_metrics_add(const struct series *node, const struct query_stats *stats)
{
    struct series versioned = series_with(node, "version", text_of(stats, "program.version"));
    struct series built = series_with(&versioned, "commit", text_of(stats, "program.commit"));
    series_add(&built, (struct metric){"node_build_info", "The node's program; always 1."}, 1);
    for (uint32_t i = 0; i < stats->count; i++) {
        const struct query_item *item = &stats->items[i];
        const struct metric *named = find_named(item->name);
        if (named != NULL && named->name != NULL) {
            add_item(node, *named, item);
        } else if (named == NULL && item->kind == WIRE_ITEM_COUNTER) {
            add_counter(node, item);
        } else if (named == NULL && item->kind == WIRE_ITEM_DROP) {
            add_drop(node, item);
        }
    }
}

/* Whether a bucket ends at a power of two, or halfway to the next one. */
static bool is_shown(uint64_t end_ns)
{
    return end_ns >= BUCKET_FIRST_NS && end_ns <= BUCKET_LAST_NS &&
           end_ns >> __builtin_ctzll(end_ns) <= 3;
}

void stats_metrics_add_histogram(const struct series *node,
                                 struct metric metric,
                                 const struct query_stats *items)
{
    uint64_t count = 0;
    metric.suffix = "_bucket";
    for (uint32_t i = 0; i < items->count; i++) {
        const struct query_item *item = &items->items[i];
        if (strncmp(item->name, BUCKET_PREFIX, strlen(BUCKET_PREFIX)) != 0) {
            continue;
        }
        uint64_t end_ns = strtoull(item->name + strlen(BUCKET_PREFIX), NULL, 10);
        count += item->value;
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
    series_add_ns(node, metric, query_item_value(items, "sum_ns", 0));
    metric.suffix = "_count";
    series_add(node, metric, count);
}

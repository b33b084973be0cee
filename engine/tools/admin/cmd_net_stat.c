/* cmd_net_stat.c: `thole net stat`: the counters of running nodes, of their ports, codecs and
 * replicas, with every drop by its reason. */
#include "engine/client/protocol/unavailable.h"
#include "engine/tools/cluster/cluster_query.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/payload.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define STAT_NAME_WIDTH  29
#define STAT_VALUE_WIDTH 24

_Static_assert(NODES_MAX < 64, "nodes of a configuration fit a set");

struct stat {
    const char *path;
    uint8_t node; /* 0: all. */
    bool json;
    bool watch;
    bool all;
    struct cluster_query cluster;
    raft_set queried;
    struct query_stats answers[NODES_MAX]; /* answers[i] is of config.nodes[i]. */
};

enum { KEY_NODE = 256, KEY_JSON, KEY_WATCH, KEY_ALL };

static const struct argp_option stat_options[] = {
    COMMAND_OPTION_CONFIG,
    {"node", KEY_NODE, "N", 0, "Query only this node (all)", 0},
    {"all", KEY_ALL, NULL, 0, "Also show counters that are 0 on every node", 0},
    {"json", KEY_JSON, NULL, 0, "Print one JSON object with all counters; with --watch, one a line",
     0},
    {"watch", KEY_WATCH, NULL, 0, "Print the counters again every second, until interrupted", 0},
    {0},
};

static error_t stat_parse(int key, char *value, struct argp_state *state)
{
    struct stat *stat = state->input;
    switch (key) {
    case KEY_NODE:
        stat->node = command_parse_node(state, value);
        return 0;
    case KEY_ALL:
        stat->all = true;
        return 0;
    case KEY_JSON:
        stat->json = true;
        return 0;
    case KEY_WATCH:
        stat->watch = true;
        return 0;
    default:
        return command_parse_config(key, value, state, &stat->path);
    }
}

static const struct argp stat_argp = {
    .options = stat_options,
    .parser = stat_parse,
    .args_doc = "[-c FILE]",
    .doc = "Show what running nodes have counted since they started: frames and packets of their "
           "ports, and every frame, packet and request that was dropped, by its reason. "
           "docs/reference/counters.md explains the names. Exits with 0 when every queried node "
           "answers, "
           "with 4 when none does, and otherwise with 1."
           "\vExample:\n  thole net stat -c cluster.ini",
};

/* ---- The table: a line for each name, a column for each node. ---- */

static bool is_queried(const struct stat *stat, uint32_t column)
{
    return (stat->queried >> stat->cluster.config.nodes[column].id & 1) != 0;
}

/* Find an item by its name; NULL: the node does not have it. Nodes of the same version send their
 * items in the same order, so `guess`, its place in another node's answer, is usually right. */
static const struct query_item *
find_item(const struct query_stats *answer, const char *name, uint32_t guess)
{
    if (guess < answer->count && strcmp(answer->items[guess].name, name) == 0) {
        return &answer->items[guess];
    }
    for (uint32_t i = 0; i < answer->count; i++) {
        if (strcmp(answer->items[i].name, name) == 0) {
            return &answer->items[i];
        }
    }
    return NULL;
}

/* Whether a node in an earlier column has this item, so that its line is printed already. */
static bool is_printed(const struct stat *stat, uint32_t column, const char *name, uint32_t number)
{
    for (uint32_t i = 0; i < column; i++) {
        if (is_queried(stat, i) && find_item(&stat->answers[i], name, number) != NULL) {
            return true;
        }
    }
    return false;
}

static void print_line(const struct stat *stat, const struct query_item *item, uint32_t number)
{
    bool any = item->kind == WIRE_ITEM_FACT || stat->all;
    for (uint32_t i = 0; i < stat->cluster.config.node_count; i++) {
        const struct query_item *own = find_item(&stat->answers[i], item->name, number);
        any = any || (own != NULL && own->value != 0);
    }
    if (!any) {
        return;
    }
    printf("%-*s", STAT_NAME_WIDTH, item->name);
    for (uint32_t i = 0; i < stat->cluster.config.node_count; i++) {
        if (!is_queried(stat, i)) {
            continue;
        }
        const struct query_item *own = find_item(&stat->answers[i], item->name, number);
        if (own == NULL) {
            printf(" %*s", STAT_VALUE_WIDTH, "-");
        } else if (own->text[0] != '\0') {
            printf(" %*s", STAT_VALUE_WIDTH, own->text);
        } else {
            printf(" %*" PRIu64, STAT_VALUE_WIDTH, own->value);
        }
    }
    printf("\n");
}

static void print_kind(const struct stat *stat, enum wire_item_kind kind, const char *title)
{
    printf("%-*s", STAT_NAME_WIDTH, title);
    for (uint32_t i = 0; i < stat->cluster.config.node_count; i++) {
        char node[16];
        (void)snprintf(node, sizeof node, "node %u", stat->cluster.config.nodes[i].id);
        if (is_queried(stat, i)) {
            printf(" %*s", STAT_VALUE_WIDTH, stat->answers[i].reachable ? node : "no answer");
        }
    }
    printf("\n");
    for (uint32_t i = 0; i < stat->cluster.config.node_count; i++) {
        const struct query_stats *answer = &stat->answers[i];
        for (uint32_t k = 0; is_queried(stat, i) && k < answer->count; k++) {
            const struct query_item *item = &answer->items[k];
            if (item->kind == kind && !is_printed(stat, i, item->name, k)) {
                print_line(stat, item, k);
            }
        }
    }
}

static void print_table(const struct stat *stat)
{
    print_kind(stat, WIRE_ITEM_FACT, "PORT");
    print_kind(stat, WIRE_ITEM_COUNTER, "COUNTED");
    print_kind(stat, WIRE_ITEM_DROP, "DROPPED");
}

/* ---- JSON. ---- */

static json_t *items_object(const struct query_stats *answer, enum wire_item_kind kind)
{
    json_t *object = json_object();
    for (uint32_t i = 0; i < answer->count; i++) {
        const struct query_item *item = &answer->items[i];
        if (item->kind == kind) {
            json_t *value = item->text[0] != '\0' ? json_string(item->text)
                                                  : json_integer((json_int_t)item->value);
            (void)json_object_set_new(object, item->name, value);
        }
    }
    return object;
}

static json_t *node_object(const struct config_node *node, const struct query_stats *answer)
{
    if (!answer->reachable) {
        return json_pack("{s:i, s:b, s:n, s:n, s:n, s:n, s:n}", "id", (int)node->id, "reachable", 0,
                         "incarnation", "boot", "facts", "counters", "drops");
    }
    json_t *object = json_pack(
        "{s:i, s:b, s:I, s:o, s:o, s:o}", "id", (int)node->id, "reachable", 1, "boot",
        (json_int_t)answer->incarnation, "facts", items_object(answer, WIRE_ITEM_FACT), "counters",
        items_object(answer, WIRE_ITEM_COUNTER), "drops", items_object(answer, WIRE_ITEM_DROP));
    return payload_add_name(object, "boot", "incarnation");
}

static int print_json(const struct stat *stat)
{
    json_t *nodes = json_array();
    for (uint32_t i = 0; i < stat->cluster.config.node_count; i++) {
        if (is_queried(stat, i)) {
            (void)json_array_append_new(
                nodes, node_object(&stat->cluster.config.nodes[i], &stat->answers[i]));
        }
    }
    return payload_print_json(json_pack("{s:o, s:o}", "cluster",
                                        payload_id(stat->cluster.config.cluster), "nodes", nodes),
                              JSON_COMPACT);
}

/* Query the nodes once and print the result. Returns the exit code. */
static int query_and_print(void *context)
{
    struct stat *stat = context;
    query_stats(&stat->cluster.query, stat->queried, QUERY_TIMEOUT_NS, stat->answers);
    uint32_t missing = 0;
    uint32_t answered = 0;
    for (uint32_t i = 0; i < stat->cluster.config.node_count; i++) {
        answered += is_queried(stat, i) && stat->answers[i].reachable;
        missing += is_queried(stat, i) && !stat->answers[i].reachable;
    }
    if (!stat->json) {
        print_table(stat);
    } else if (print_json(stat) != 0) {
        return FAULT_INTERNAL;
    }
    if (answered == 0) {
        struct fault fault = {0};
        struct unavailable unavailable = {.waited_ns = QUERY_TIMEOUT_NS, .node = stat->node};
        unavailable_explain(&stat->cluster.config, stat->path, &unavailable, &fault);
        return command_fail(&fault);
    }
    return missing == 0 ? 0 : FAULT_FAILED;
}

static int stat_run(int argc, char **argv)
{
    static struct stat stat; /* Large. */
    command_parse_arguments(&stat_argp, argc, argv, &stat);
    int code = cluster_query_open(&stat.cluster, stat.path, stat.watch);
    if (code != 0) {
        return code;
    }
    const struct config *config = &stat.cluster.config;
    cluster_query_status(&stat.cluster, QUERY_RESEND_NS); /* To learn the members. */
    for (uint32_t i = 0; i < config->node_count; i++) {
        bool is_member = stat.cluster.answers[i].member != QUERY_OUTSIDER;
        bool wanted = stat.node == 0 ? is_member : stat.node == config->nodes[i].id;
        stat.queried |= wanted ? 1ull << config->nodes[i].id : 0;
    }
    if (stat.queried == 0 && config_node_of(config, stat.node, &stat.cluster.fault) == NULL) {
        return cluster_query_close(&stat.cluster, 0);
    }
    code = command_watch(stat.watch, stat.json, query_and_print, &stat);
    return cluster_query_close(&stat.cluster, code);
}

const struct command command_net_stat = {
    .name = "net stat",
    .summary = "Show what running nodes have counted and dropped",
    .argp = &stat_argp,
    .run_argv = stat_run,
};

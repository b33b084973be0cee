/* cmd_status.c: `thole status`: the status of every node, and the health of the cluster. */
#include "engine/tools/cluster/cluster_query.h"
#include "engine/tools/cluster/status_print.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/payload.h"

struct status {
    const char *path;
    bool json;
    bool watch;
    struct cluster_query cluster;
};

enum { KEY_JSON = 256, KEY_WATCH };

static const struct argp_option status_options[] = {
    COMMAND_OPTION_CONFIG,
    {"json", KEY_JSON, NULL, 0, "Print one JSON object; with --watch, one a line", 0},
    {"watch", KEY_WATCH, NULL, 0, "Print the status again every second, until interrupted", 0},
    {0},
};

static error_t status_parse(int key, char *value, struct argp_state *state)
{
    struct status *status = state->input;
    switch (key) {
    case KEY_JSON:
        status->json = true;
        return 0;
    case KEY_WATCH:
        status->watch = true;
        return 0;
    default:
        return command_parse_config(key, value, state, &status->path);
    }
}

static const struct argp status_argp = {
    .options = status_options,
    .parser = status_parse,
    .args_doc = "[-c FILE]",
    .doc = "Show the status of every node, and whether the cluster is healthy: a leader accepts "
           "appends; every member answers, follows the leader and has what "
           "is committed; and no node reports a fault. Exits with 0 when it is healthy, and "
           "otherwise with 1. The reasons are below the table, or with --json on stderr."
           "\vExample:\n  thole status -c cluster.ini",
};

/* Query the nodes once and print the result. Returns the exit code. */
static int query_and_print(void *context)
{
    struct status *status = context;
    struct cluster_query *cluster = &status->cluster;
    int code = 0;
    cluster_query_examine(cluster);
    if (status->json) {
        code = payload_print_json(
            status_object(&cluster->config, cluster->answers, &cluster->health), JSON_COMPACT);
        status_print_notes(&cluster->health, stderr);
    } else {
        status_print_table(&cluster->config, cluster->answers, &cluster->health);
    }
    return code == 0 && !cluster->health.healthy ? FAULT_FAILED : code;
}

static int status_run(int argc, char **argv)
{
    static struct status status; /* Large. */
    command_parse_arguments(&status_argp, argc, argv, &status);
    int code = cluster_query_open(&status.cluster, status.path, status.watch);
    if (code != 0) {
        return code;
    }
    code = command_watch(status.watch, status.json, query_and_print, &status);
    return cluster_query_close(&status.cluster, code);
}

const struct command command_status = {
    .name = "status",
    .summary = "Show the status of every node of a cluster",
    .argp = &status_argp,
    .run_argv = status_run,
};

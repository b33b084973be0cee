/* cmd_status.c: `thole status`: the status of every node, and the health of the cluster. */
#include "engine/tools/cluster/cluster_command.h"
#include "engine/tools/cluster/status_print.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/common/json_output.h"

static const struct option_row status_options[] = {
    OPTION_CONFIG(struct cluster_flags, path),
    OPTION_GROUP,
    {"json", nullptr, "Print one JSON object; with --watch, one a line",
     OPTION_SWITCH(struct cluster_flags, json), .letter = 'j'},
    {"watch", nullptr, "Print the status again every second, until interrupted",
     OPTION_SWITCH(struct cluster_flags, watch)},
    {0},
};

static int print_status(struct cluster_view *cluster, void *context)
{
    const struct cluster_flags *flags = context;
    int code = 0;
    if (flags->json) {
        code = output_print_json(
            status_object(&cluster->config, cluster->answers, &cluster->health), JSON_COMPACT);
        status_print_notes(&cluster->health, stderr);
    } else {
        status_print_table(&cluster->config, cluster->answers, &cluster->health);
    }
    return code == 0 && !cluster->health.healthy ? FAULT_FAILED : code;
}

static int status_run(void *flags)
{
    return cluster_run(flags, nullptr, print_status, flags);
}

const struct command command_status = {
    .name = "status",
    .summary = "Show the status of every node of a cluster",
    .usage = "[-c FILE]",
    .help = "Show the status of every node, and whether the cluster is healthy: a leader accepts "
            "appends and has committed the entries of earlier terms; every "
            "member answers, follows the leader and has what "
            "is committed; and no node reports a fault. Exits with 0 when it is healthy, and "
            "otherwise with 1. The reasons are below the table, or with --json on stderr."
            "\vExample:\n  thole status -c cluster.ini",
    .options = status_options,
    .arguments = &(struct cluster_flags){.look = cluster_look_at_health},
    .run = status_run,
};

/* cmd_lab_status.c: `thole lab status`: show a lab's nodes, its active faults, and the cluster as
 * its clients see it. */
#include "engine/base/text/name.h"
#include "engine/tools/cluster/cluster_command.h"
#include "engine/tools/cluster/status_print.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/common/json_output.h"
#include "engine/tools/common/slow_disk.h"
#include "engine/tools/lab/host.h"
#include "engine/tools/lab/lab_arguments.h"
#include "engine/tools/lab/nodes.h"
#include "engine/tools/lab/switch.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct status_arguments {
    struct lab_arguments lab; /* First. */
    bool json;
};

static const struct option_row status_options[] = {
    OPTION_TABLE(lab_options),
    OPTION_JSON(struct status_arguments, json),
    {0},
};

static const char *process_state(const struct lab *lab, uint32_t number)
{
    struct process_id process = lab->nodes[number - 1];
    if (!process_is_alive(process)) {
        return "ended";
    }
    return process_is_stopped(process) ? "paused" : "running";
}

/* The settings of a node's slow disk; nullptr: the node has never run. */
static struct disk_slow_settings *find_slow_disk(const struct lab *lab, uint32_t number)
{
    char path[PATH_MAX];
    struct disk_slow_settings *settings = nullptr;
    struct fault ignored = {0};
    lab_path(lab, LAB_SLOW, number, path);
    bool is_there = access(path, F_OK) == 0 && disk_slow_map(path, &settings, &ignored) == 0;
    return is_there ? settings : nullptr;
}

/* ---- Text. ---- */

static void print_nodes(const struct lab *lab)
{
    for (uint32_t i = 1; i <= lab->node_count; i++) {
        const char *state = process_state(lab, i);
        struct disk_slow_settings *settings = find_slow_disk(lab, i);
        char line[NODES_LINE_BYTES];
        printf("node %u  %-8s", i, state);
        if (strcmp(state, "ended") == 0) {
            nodes_last_line(lab, i, line);
            printf("last message: %s", line);
        } else {
            printf("process %" PRId64, lab->nodes[i - 1].pid);
        }
        if (settings != nullptr && atomic_load(&settings->delay_ns) > 0) {
            printf("  SLOW DISK: ");
            slow_disk_print(settings, stdout);
        }
        printf("\n");
    }
}

static void print_pairs(const json_t *faults, const char *name, const char *between)
{
    size_t i = 0;
    json_t *pair = nullptr;
    json_array_foreach(json_object_get(faults, name), i, pair)
    {
        printf("cut      %s %s %s\n", json_string_value(json_array_get(pair, 0)), between,
               json_string_value(json_array_get(pair, 1)));
    }
}

static void print_faults(const json_t *faults)
{
    double lose = json_real_value(json_object_get(faults, "lose_percent"));
    double repeat = json_real_value(json_object_get(faults, "repeat_percent"));
    size_t cuts = json_array_size(json_object_get(faults, "cuts")) +
                  json_array_size(json_object_get(faults, "one_way_cuts"));
    print_pairs(faults, "cuts", "and");
    print_pairs(faults, "one_way_cuts", "to");
    if (lose > 0) {
        printf("lost     %g %% of all packets\n", lose);
    }
    if (repeat > 0) {
        printf("repeated %g %% of all packets\n", repeat);
    }
    if (cuts == 0 && lose == 0 && repeat == 0) {
        printf("no fault in the network\n");
    }
}

/* ---- JSON. ---- */

static json_t *slow_object(const struct disk_slow_settings *settings)
{
    if (settings == nullptr || atomic_load(&settings->delay_ns) == 0) {
        return json_null();
    }
    return json_pack("{s:I, s:f, s:I}", "delay_ns", (json_int_t)atomic_load(&settings->delay_ns),
                     "share_percent", (double)atomic_load(&settings->share) / 10000.0, "seed",
                     (json_int_t)atomic_load(&settings->seed));
}

static json_t *nodes_array(const struct lab *lab)
{
    json_t *nodes = json_array();
    for (uint32_t i = 1; i <= lab->node_count; i++) {
        const char *state = process_state(lab, i);
        bool ended = strcmp(state, "ended") == 0;
        json_array_append_new(nodes,
                              json_pack("{s:i, s:s, s:o, s:o}", "id", (int)i, "state", state, "pid",
                                        ended ? json_null() : json_integer(lab->nodes[i - 1].pid),
                                        "slow_disk", slow_object(find_slow_disk(lab, i))));
    }
    return nodes;
}

static json_t *hosts_array(const struct lab *lab)
{
    json_t *hosts = json_array();
    for (uint32_t i = 0; i < lab->host_count; i++) {
        const struct lab_host *host = &lab->hosts[i];
        char path[LAB_NAMESPACE_BYTES];
        lab_namespace(lab, i, path);
        json_array_append_new(
            hosts, json_pack("{s:s, s:s, s:s, s:o}", "name", host->name, "address", host->address,
                             "namespace", path, "node",
                             host->node != 0 ? json_integer((json_int_t)host->node) : json_null()));
    }
    return hosts;
}

/* Releases `faults`. `cluster` is nullptr in a lab without nodes. */
static int print_json(const struct lab *lab, json_t *faults, const struct cluster_view *cluster)
{
    json_t *status = cluster != nullptr
                         ? status_object(&cluster->config, cluster->answers, &cluster->health)
                         : json_null();
    return output_print_json(json_pack("{s:s, s:s, s:b, s:I, s:o, s:o, s:o, s:o}", "dir", lab->dir,
                                       "net", lab->spec, "user_namespace", (int)lab->user_namespace,
                                       "keeper", (json_int_t)lab->keeper.pid, "hosts",
                                       hosts_array(lab), "nodes", nodes_array(lab), "faults",
                                       faults, "cluster", status),
                             JSON_COMPACT);
}

/* ---- The command. ---- */

struct lab_view {
    struct lab lab;
    json_t *faults;
    bool json;
    char path[PATH_MAX]; /* Of the configuration. */
};

/* Print one group as the clients see it. In JSON each group's object describes the whole lab. */
static int print_group(struct cluster_view *cluster, void *context)
{
    const struct lab_view *view = context;
    int code = 0;
    if (view->json) {
        code = print_json(&view->lab, json_incref(view->faults), cluster);
        status_print_notes(&cluster->health, stderr);
    } else {
        status_print_table(&cluster->config, cluster->answers, &cluster->health);
    }
    return code == 0 && !cluster->health.healthy ? FAULT_FAILED : code;
}

/* Enter the clients' host, and read the configuration. Returns 0 or -errno. */
static int visit_home(struct lab_view *view, struct fault *fault)
{
    uint32_t home = 0;
    if (lab_find_host(&view->lab, LAB_HOME, &home, fault) != 0 ||
        lab_visit(&view->lab, home, fault) != 0) {
        return fault_errno(fault);
    }
    lab_path(&view->lab, LAB_CONFIG, 0, view->path);
    return groups_load(view->path, fault);
}

static int status_run(void *context)
{
    const struct status_arguments *arguments = context;
    static struct lab_view view; /* Large. */
    struct lab *lab = &view.lab;
    struct fault fault = {0};
    if (lab_open_running(lab, lab_arguments_dir(&arguments->lab), &fault) != 0) {
        return command_fail(&fault);
    }
    lab_close(lab);
    view.json = arguments->json;
    view.faults = switch_faults(lab, &fault);
    if (view.faults == nullptr || (lab->node_count > 0 && visit_home(&view, &fault) != 0)) {
        json_decref(view.faults);
        return command_fail(&fault);
    }
    if (!view.json) {
        printf("lab in %s, %s%s\n", name_shown(lab->dir).text,
               lab->node_count > 0 ? lab->spec : "without nodes",
               lab->user_namespace ? ", in a user namespace" : "");
        print_nodes(lab);
        print_faults(view.faults);
    }
    const struct cluster_flags flags = {view.path, view.json, .look = cluster_look_at_health};
    int code = lab->node_count > 0 ? cluster_run(&flags, nullptr, print_group, &view)
               : view.json         ? print_json(lab, json_incref(view.faults), nullptr)
                                   : 0;
    json_decref(view.faults);
    return code;
}

const struct command command_lab_status = {
    .name = "lab status",
    .summary = "Show a lab's nodes, faults and cluster",
    .help =
        "Show a lab's nodes, its active faults and slow disks, and the output of `thole status` "
        "on the clients' host. Exits with 0 when the cluster is healthy, also with active "
        "faults, and otherwise with 1."
        "\vExample:\n  thole lab status",
    .options = status_options,
    .arguments = &(struct status_arguments){.lab.dir = nullptr},
    .run = status_run,
};

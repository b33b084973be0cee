/* cmd_doctor.c: `thole doctor`: check whether this machine meets the requirements of a node, or of
 * `thole demo`. */
#define _GNU_SOURCE /* CPU_SETSIZE */
#include "engine/tools/common/command.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/payload.h"
#include "engine/tools/doctor/doctor.h"

#include "engine/base/assert.h"
#include "engine/base/text/units.h"
#include "engine/config/host_names.h"
#include "engine/node/node.h"

#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>

#define DEMO_NODES           3u
#define DEMO_LOG_BYTES       (256ull << 20)
#define DEMO_DISK_TEST_BYTES (16ull << 20) /* File with which each node measures the disk. */

struct doctor_arguments {
    const char *path;
    const char *folder;
    const char *spec;
    uint32_t node; /* 0: not given. */
    enum idle_mode idle;
    uint32_t cpu_count;
    int cpus[DOCTOR_CPUS_MAX];
    bool json;
};

enum { KEY_NODE = 256, KEY_DIR, KEY_NET, KEY_IDLE, KEY_CPU };

static const struct argp_option doctor_options[] = {
    {"config", 'c', "FILE", 0, "Check for a node of this configuration (for `thole demo`)", 0},
    {"node", KEY_NODE, "N", 0, "The node of the configuration (its first)", 0},
    {"dir", KEY_DIR, "DIR", 0, "The demo's folder (the current one)", 0},
    {"net", KEY_NET, "SPEC", 0, "Network port instead of the configuration's `spec`", 0},
    {"idle", KEY_IDLE, "MODE", 0,
     "What a poll loop does without work: auto, spin, yield, block or sleep (auto)", 0},
    {"cpu", KEY_CPU, "LIST", 0, "CPUs of the poll loops: one for a node, two for the demo (any)",
     0},
    {"json", 'j', NULL, 0, "Print one JSON object", 0},
    {0},
};

static void parse_end(struct argp_state *state)
{
    struct doctor_arguments *arguments = state->input;
    if (arguments->node != 0) {
        command_default_config(state, &arguments->path);
    }
    if (arguments->path != NULL && arguments->cpu_count > 1) {
        argp_error(state, "--cpu: a node has one poll loop, which runs on one CPU");
    }
    if (arguments->folder != NULL && arguments->path != NULL) {
        argp_error(state, "--dir is for the demo; with -c the folder is the node's `data`");
    }
}

static error_t doctor_parse(int key, char *value, struct argp_state *state)
{
    struct doctor_arguments *arguments = state->input;
    switch (key) {
    case 'c':
        arguments->path = value;
        return 0;
    case 'j':
        arguments->json = true;
        return 0;
    case KEY_NODE:
        arguments->node = command_parse_node(state, value);
        return 0;
    case KEY_DIR:
        arguments->folder = value;
        return 0;
    case KEY_NET:
        arguments->spec = value;
        return 0;
    case KEY_IDLE:
        if (!idle_mode_parse(value, &arguments->idle)) {
            argp_error(state, "--idle: `%s` is not auto, spin, yield, block or sleep", value);
        }
        return 0;
    case KEY_CPU:
        if (!units_parse_numbers(value, CPU_SETSIZE - 1, arguments->cpus, DOCTOR_CPUS_MAX,
                                 &arguments->cpu_count)) {
            argp_error(state, "--cpu: `%s` is not a list of CPUs such as 0,1", value);
        }
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "`%s`: no argument is expected", value);
        return 0;
    case ARGP_KEY_END:
        parse_end(state);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp doctor_argp = {
    .options = doctor_options,
    .parser = doctor_parse,
    .args_doc = "[-c FILE [--node N]]",
    .doc =
        "Check whether this machine meets the requirements of a node, or without a configuration "
        "those of `thole demo` in the current folder. Each row shows a condition, its severity, "
        "the current state, what is required, and the command that corrects it. If no process has "
        "the node's log open, the whole log is read, as by `thole log verify`.\n\n"
        "Changes nothing, and needs no privileges. Exits with 1 if a row is an error; then a start "
        "would be refused."
        "\vExample:\n  thole doctor -c cluster.ini --node 1 --idle spin",
};

/* ---- What is to run. ---- */

/* The demo runs three nodes in one process, and measures the disk with a file of each. */
static void plan_demo(const struct doctor_arguments *arguments, struct doctor_plan *plan)
{
    static struct config cluster; /* Large. */
    config_default_local(&cluster, DEMO_NODES);
    plan->durable = true;
    plan->data = arguments->folder == NULL ? "." : arguments->folder;
    plan->log_bytes = DEMO_NODES * (DEMO_LOG_BYTES + DEMO_DISK_TEST_BYTES);
    for (uint32_t i = 0; i < DEMO_NODES; i++) {
        plan->memory_bytes += node_memory_bytes(&cluster, &cluster.nodes[i]);
    }
    plan->spec_text = "ring";
}

static int
plan_node(const struct doctor_arguments *arguments, struct doctor_plan *plan, struct fault *fault)
{
    static struct config cluster;
    if (config_load(&cluster, arguments->path, fault) != 0) {
        return fault->code;
    }
    uint32_t id = arguments->node != 0 ? arguments->node : cluster.nodes[0].id;
    const struct config_node *self = config_node_of(&cluster, id, fault);
    if (self == NULL) {
        return fault->code;
    }
    plan->config = arguments->path;
    plan->node = id;
    plan->cluster = cluster.cluster;
    plan->has_peers = cluster.node_count > 1;
    plan->durable = cluster.durability == CONFIG_DSYNC;
    plan->cache_protected = cluster.cache_protected;
    plan->data = self->data;
    plan->log_bytes = cluster.size_bytes;
    plan->memory_bytes = node_memory_bytes(&cluster, self);
    plan->spec_text = self->spec;
    plan->self = self->address;
    plan->host = self->host[0] != '\0' ? self->host : NULL;
    int refused = config_host_check_self(&cluster, self, &plan->host_fault);
    ASSERT(refused == 0 || plan->host_fault.code != 0);
    return 0;
}

static int
make_plan(const struct doctor_arguments *arguments, struct doctor_plan *plan, struct fault *fault)
{
    static char log[PATH_MAX];
    *plan = (struct doctor_plan){
        .idle = arguments->idle,
        .cpu_count = arguments->cpu_count,
        .frame_bytes_min = node_frame_bytes_min(),
    };
    memcpy(plan->cpus, arguments->cpus, sizeof(plan->cpus));
    int result = 0;
    if (arguments->path == NULL) {
        plan_demo(arguments, plan);
    } else {
        result = plan_node(arguments, plan, fault);
    }
    if (result != 0) {
        return result;
    }
    if (arguments->spec != NULL) {
        plan->spec_text = arguments->spec;
    }
    if (!nic_spec_parse(plan->spec_text, &plan->spec)) {
        fault_set(fault, FAULT_USAGE, "--net: `%.64s` is not " NIC_SPEC_FORM, plan->spec_text);
        return FAULT_USAGE;
    }
    if (!data_log_path(plan->data, log, sizeof(log))) {
        fault_set(fault, FAULT_ENVIRONMENT, "the name of the folder %.64s... is too long",
                  plan->data);
        return FAULT_ENVIRONMENT;
    }
    plan->log = log;
    return 0;
}

/* ---- The results. ---- */

static void print_table(const struct doctor_plan *plan, const struct doctor_rows *rows)
{
    static const char *const colors[DOCTOR_SEVERITIES] = {"\033[32m", "\033[36m", "\033[33m",
                                                          "\033[1;31m"};
    bool colored = command_has_colors(stdout);
    if (plan->config != NULL) {
        printf("for node %u of %s: ", plan->node, plan->config);
    } else {
        printf("for `thole demo`: ");
    }
    printf("data %s, port %s, idle %s\n\n", plan->durable ? plan->data : "in memory",
           plan->spec_text, idle_mode_name(plan->idle));
    for (uint32_t i = 0; i < rows->count; i++) {
        const struct doctor_row *row = &rows->rows[i];
        printf("%s%-7s%s  %-22s  %s\n", colored ? colors[row->severity] : "",
               doctor_severity_name(row->severity), colored ? "\033[0m" : "", row->condition,
               row->current);
        if (row->severity != DOCTOR_OK) {
            printf("%-7s  %-22s  required: %s\n", "", "", row->required);
        }
        if (row->remedy[0] != '\0') {
            printf("%-7s  %-22s  fix: %s\n", "", "", row->remedy);
        }
    }
    printf("\n%u ok, %u notes, %u warnings, %u errors\n", rows->counts[DOCTOR_OK],
           rows->counts[DOCTOR_NOTE], rows->counts[DOCTOR_WARNING], rows->counts[DOCTOR_ERROR]);
}

static int print_json(const struct doctor_plan *plan, const struct doctor_rows *rows)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < rows->count; i++) {
        const struct doctor_row *row = &rows->rows[i];
        (void)json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s, s:s, s:s}", "condition",
                                                    row->condition, "required", row->required,
                                                    "current", row->current, "severity",
                                                    doctor_severity_name(row->severity), "fix",
                                                    row->remedy, "mend", row->remedy));
    }
    json_t *cpus = json_array();
    for (uint32_t i = 0; i < plan->cpu_count; i++) {
        (void)json_array_append_new(cpus, json_integer(plan->cpus[i]));
    }
    return payload_print_json(
        json_pack("{s:b, s:s?, s:o, s:s?, s:s, s:s, s:o, s:i, s:i, s:o}", "fit",
                  (int)(rows->counts[DOCTOR_ERROR] == 0), "config", plan->config, "node",
                  plan->config == NULL ? json_null() : json_integer(plan->node), "data",
                  plan->durable ? plan->data : NULL, "net", plan->spec_text, "idle",
                  idle_mode_name(plan->idle), "cpus", cpus, "errors",
                  (int)rows->counts[DOCTOR_ERROR], "warnings", (int)rows->counts[DOCTOR_WARNING],
                  "rows", list),
        JSON_INDENT(2));
}

static int doctor_run(int argc, char **argv)
{
    struct doctor_arguments arguments = {.idle = IDLE_AUTO};
    static struct doctor_facts facts; /* Large. */
    static struct doctor_rows rows;
    struct doctor_plan plan;
    struct fault fault = {0};
    command_parse_arguments(&doctor_argp, argc, argv, &arguments);
    if (make_plan(&arguments, &plan, &fault) != 0) {
        return command_fail(&fault);
    }
    doctor_collect(&plan, &facts);
    doctor_judge(&facts, &rows);
    int code = 0;
    if (arguments.json) {
        code = print_json(&plan, &rows);
    } else {
        print_table(&plan, &rows);
    }
    return code == 0 && rows.counts[DOCTOR_ERROR] > 0 ? FAULT_FAILED : code;
}

const struct command command_doctor = {
    .name = "doctor",
    .summary = "Check whether this machine meets the requirements of a node",
    .argp = &doctor_argp,
    .run_argv = doctor_run,
};

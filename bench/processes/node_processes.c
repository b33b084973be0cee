/* node_processes.c: see node_processes.h. */
#include "bench/processes/node_processes.h"

#include "bench/load/port_set.h"
#include "engine/base/text/units.h"
#include "engine/os/file.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/free_ports.h"
#include "engine/tools/common/key_store.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr uint64_t HEALTHY_WAIT_NS = 30'000'000'000; /* Beside the time for elections. */
constexpr uint32_t HEALTHY_ELECTIONS = 10;
constexpr uint32_t NAP_NS = 10'000'000;
constexpr uint32_t NUMBER_BYTES = 16;

/* ---- The configuration file. ---- */

static void print_config(FILE *file, const struct node_processes_config *config, uint16_t *ports)
{
    char text[3][UNITS_TEXT_BYTES];
    fprintf(file, "[cluster]\nid = %016" PRIx64 "\n", random_id());
    if (config->group_count > 1) {
        fprintf(file, "groups = %u\n", config->group_count);
    }
    for (uint32_t node = 1; node <= config->node_count; node++) {
        fprintf(file, "\n[node %u]\naddress = 127.0.0.1:%u\ndata = n%u\n", node, ports[node - 1],
                node);
    }
    fprintf(file, "\n[storage]\nsize = %s\nretention = %s\ndurability = %s\n",
            units_exact_size(config->log_bytes, text[0]),
            units_exact_size(config->retention_bytes, text[1]),
            config->durable ? "dsync" : "memory");
    if (config->election_min_ns != 0) {
        fprintf(file, "\n[raft]\nelection = %s-%s\nheartbeat = %s\n",
                units_exact_duration(config->election_min_ns, text[0]),
                units_exact_duration(config->election_max_ns, text[1]),
                units_exact_duration(config->heartbeat_ns, text[2]));
    }
}

static int create_config(struct node_processes *nodes, struct fault *fault)
{
    uint16_t ports[VOTERS_MAX];
    port_set_raise_descriptor_limit(); /* Each reserved port takes a descriptor. */
    if (free_ports_find_nodes(nodes->config.node_count, nodes->config.group_count, ports, fault) !=
        0) {
        return fault_errno(fault);
    }
    (void)snprintf(nodes->path, sizeof nodes->path, "%s/" CONFIG_FILE_DEFAULT, nodes->folder.path);
    FILE *file = fopen(nodes->path, "we");
    if (file != nullptr) {
        print_config(file, &nodes->config, ports);
    }
    if (file_close_written(file) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot write %.256s: %s", nodes->path,
                         strerror(errno));
    }
    /* The user has given flags and no file, so a refused value is reported without its line. */
    return config_load_generated(&nodes->cluster, nodes->path,
                                 "the nodes refuse these flags (--log-size is `size`)", fault);
}

static int draw_key(struct node_processes *nodes, struct fault *fault)
{
    const struct key_choice choice = key_file_choose(&nodes->cluster);
    if (choice.origin != KEY_ORIGIN_DEFAULT) {
        return 0;
    }
    ASSERT(choice.path != nullptr); /* RUN_FOLDER_PATH_BYTES leaves room for it. */
    nodes->has_drawn_key = key_store_create_for_nodes(choice.path, fault) == 0;
    return fault_errno(fault);
}

/* ---- The processes. ---- */

/* Run `thole format` or `thole start` for a node. */
static int
run_command(struct node_processes *nodes, const char *command, uint8_t node, struct fault *fault)
{
    const struct node_processes_config *config = &nodes->config;
    char id[NUMBER_BYTES];
    char cpus[GROUPS_MAX * NUMBER_BYTES] = "";
    char messages[PATH_MAX];
    (void)snprintf(id, sizeof id, "%u", node);
    (void)snprintf(messages, sizeof messages, "%s/n%u.txt", nodes->folder.path, node);
    const char *argv[11] = {"thole", command, "-c", nodes->path, "--node", id};
    uint32_t count = 6;
    bool starts = strcmp(command, "start") == 0;
    if (starts) {
        argv[count++] = "--idle";
        argv[count++] = idle_mode_name(config->idle);
    }
    if (starts && config->cpus != nullptr) {
        for (uint32_t group = 0; group < config->group_count; group++) {
            (void)snprintf(cpus + strlen(cpus), NUMBER_BYTES, "%s%d", group > 0 ? "," : "",
                           config->cpus[(node - 1u) * config->group_count + group]);
        }
        argv[count++] = "--cpu";
        argv[count++] = cpus;
    }
    char program[PATH_MAX];
    if (!child_find_sibling("thole", program)) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "thole is neither beside this program nor in PATH");
    }
    struct child_config child = {.argv = argv, .program = program, .messages = messages};
    return child_start(&nodes->children[node - 1], &child, fault);
}

static int check_interrupted(const struct node_processes *nodes, struct fault *fault)
{
    if (*nodes->config.interrupted == 0) {
        return 0;
    }
    return fault_set(fault, FAULT_FAILED, "interrupted");
}

static int fail_with_child(const struct child *child, const char *name, struct fault *fault)
{
    bool refused = WIFEXITED(child->status) && (WEXITSTATUS(child->status) == FAULT_USAGE ||
                                                WEXITSTATUS(child->status) == FAULT_ENVIRONMENT);
    return child_fault(child, name, refused ? WEXITSTATUS(child->status) : FAULT_FAILED, fault);
}

static int format_logs(struct node_processes *nodes, struct fault *fault)
{
    for (uint32_t i = 0; i < nodes->config.node_count; i++) {
        if (run_command(nodes, "format", (uint8_t)(i + 1), fault) != 0) {
            return fault_errno(fault);
        }
    }
    for (uint32_t i = 0; i < nodes->config.node_count; i++) {
        struct child *child = &nodes->children[i];
        while (!child_wait(child, NAP_NS)) { /* The size of the log bounds this. */
            if (check_interrupted(nodes, fault) != 0) {
                return fault_errno(fault);
            }
        }
        if (!child_has_succeeded(child)) {
            return fail_with_child(child, "`thole format`", fault);
        }
    }
    return 0;
}

int node_processes_start(struct node_processes *nodes, uint8_t node, struct fault *fault)
{
    ASSERT(node >= 1 && node <= nodes->config.node_count);
    child_stop(&nodes->children[node - 1], CHILD_STOP_NS);
    return run_command(nodes, "start", node, fault);
}

int node_processes_check(struct node_processes *nodes, struct fault *fault)
{
    for (uint32_t i = 0; i < nodes->config.node_count; i++) {
        if (child_has_ended(&nodes->children[i])) {
            char name[NUMBER_BYTES];
            (void)snprintf(name, sizeof name, "node %u", i + 1);
            return fail_with_child(&nodes->children[i], name, fault);
        }
    }
    return 0;
}

static bool has_failed(struct cluster_view *view, void *nodes)
{
    return check_interrupted(nodes, &view->fault) != 0 ||
           node_processes_check(nodes, &view->fault) != 0;
}

int node_processes_wait_healthy(struct node_processes *nodes, struct fault *fault)
{
    uint64_t limit_ns = HEALTHY_WAIT_NS + HEALTHY_ELECTIONS * nodes->cluster.election_max_ns;
    struct cluster_view *view = &nodes->view;
    if (cluster_open(view, &nodes->cluster, nullptr, fault) != 0) {
        return fault_errno(fault);
    }
    view->status_timeout_ns = ASK_RESEND_NS;
    bool is_healthy = cluster_wait_healthy(
        view, &(struct health_wait){.timeout_ns = limit_ns, .ends = has_failed, .context = nodes});
    cluster_close(view);
    if (view->fault.code != 0) {
        *fault = view->fault;
    } else if (!is_healthy) {
        char line[HEALTH_LINE_BYTES];
        char limit[UNITS_TEXT_BYTES];
        return fault_set(fault, FAULT_UNAVAILABLE, "the nodes did not become healthy within %s: %s",
                         units_format_duration(limit_ns, limit), health_line(&view->health, line));
    }
    return fault_errno(&view->fault);
}

int node_processes_open(struct node_processes *nodes,
                        const struct node_processes_config *config,
                        struct fault *fault)
{
    ASSERT(config->node_count >= 1 && config->node_count <= VOTERS_MAX);
    memset(nodes, 0, sizeof *nodes);
    nodes->config = *config;
    nodes->config.group_count = config->group_count > 0 ? config->group_count : 1;
    if (run_folder_open(&nodes->folder, config->folder, fault) != 0 ||
        create_config(nodes, fault) != 0 || draw_key(nodes, fault) != 0 ||
        (config->durable && format_logs(nodes, fault) != 0)) {
        return fault_errno(fault);
    }
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (node_processes_start(nodes, (uint8_t)(i + 1), fault) != 0) {
            return fault_errno(fault);
        }
    }
    return node_processes_wait_healthy(nodes, fault);
}

void node_processes_close(struct node_processes *nodes)
{
    child_stop_all(nodes->children, VOTERS_MAX, CHILD_STOP_NS);
    if (nodes->has_drawn_key) {
        (void)unlink(nodes->cluster.keys);
        nodes->has_drawn_key = false;
    }
    run_folder_close(&nodes->folder);
}

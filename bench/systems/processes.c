/* processes.c: `bench run --processes`: a run against nodes that it starts and stops itself.
 * Once the nodes serve, the run is that of `bench run -c`. */
#include "bench/systems/systems.h"

#include "bench/processes/node_processes.h"
#include "engine/os/file.h"

#include <string.h>

static struct node_processes nodes;

static int check_options(const struct options *options, struct fault *fault)
{
    bool has_other_net = options->net_given != nullptr && strcmp(options->net_given, "udp") != 0;
    if (has_other_net || options->eal.count > 0) {
        return fault_set(fault, FAULT_USAGE,
                         "%s needs replicas in this process: leave it out, or leave out %s",
                         has_other_net ? "a --net other than udp" : "an argument for DPDK",
                         options->processes ? "--processes" : "--readers and --catch-up");
    }
    uint32_t row_count = options->cpus.count / options->groups;
    if (row_count > 2 && row_count != options->nodes + 1) {
        return fault_set(
            fault, FAULT_USAGE,
            "--cpu: give one CPU for all nodes or one for each of the %u, and the client's "
            "last",
            options->nodes);
    }
    return 0;
}

/* Name CPUs for each node, and the client's last, so that the floor runs where the nodes do. Each
 * of them has a row of one CPU for each group. */
static void list_all_cpus(struct options *options)
{
    const struct options_cpus given = options->cpus;
    uint32_t groups = options->groups;
    if (given.count == 0 || given.count == (options->nodes + 1) * groups) {
        return;
    }
    options->cpus.count = (options->nodes + 1) * groups;
    for (uint32_t i = 0; i < options->cpus.count; i++) {
        uint32_t row = i / groups < options->nodes ? 0 : given.count - groups;
        options->cpus.list[i] = given.list[row + i % groups];
    }
}

int processes_start(struct groups *groups, const char **path, struct fault *fault)
{
    static struct options run;
    run = *groups->options;
    groups->options = &run;
    run.groups = run.groups > 0 ? run.groups : 1;
    if (check_options(&run, fault) != 0) {
        return fault_errno(fault);
    }
    list_all_cpus(&run);
    struct node_processes_config config = {
        .folder = run.folder,
        .node_count = run.nodes,
        .group_count = run.groups,
        .durable = !run.memory,
        .log_bytes = run.log_bytes,
        .retention_bytes = run.retention_bytes,
        .idle = run.idle,
        .cpus = run.cpus.count > 0 ? run.cpus.list : nullptr,
        .interrupted = groups->team.interrupted,
    };
    *path = nodes.path;
    return node_processes_open(&nodes, &config, fault);
}

void processes_check(struct result *result)
{
    struct fault fault = {0};
    if (node_processes_check(&nodes, &fault) != 0) {
        result_fail(result, &fault);
    }
}

static bool polls_on_one_cpu(long pid)
{
    bool found = false;
    struct folder threads;
    (void)folder_open(&threads, "/proc/%ld/task", pid);
    while (!found && folder_next(&threads)) {
        char text[RESULT_TEXT_BYTES];
        found = file_read_line(text, sizeof(text), "/proc/%ld/task/%s/comm", pid, threads.name) &&
                strcmp(text, "thole-core") == 0 &&
                file_read_value("Cpus_allowed_list", text, sizeof(text), "/proc/%ld/task/%s/status",
                                pid, threads.name) &&
                strpbrk(text, ",-") == nullptr;
    }
    folder_close(&threads);
    return found;
}

/* Without a common CPU the nodes cannot move, but they may be pinned. */
void processes_note_move(struct run *run)
{
    run->result.knows_move = nodes.config.node_count > 0;
    for (uint32_t i = 0; i < nodes.config.node_count && run->placement.common_cpu >= 0; i++) {
        run->result.has_moved |= polls_on_one_cpu(nodes.children[i].pid);
    }
}

void processes_stop(void)
{
    node_processes_close(&nodes);
}

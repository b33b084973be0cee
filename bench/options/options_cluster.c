/* options_cluster.c: carry out a run against a running cluster, as the flags and the configuration
 * say.
 */
#define _GNU_SOURCE /* CPU sets. */
#include "bench/options/options.h"

#include "bench/run/run_cluster.h"
#include "engine/base/assert.h"
#include "engine/config/config.h"
#include "engine/node/polling_thread.h"
#include "engine/tools/cluster/member_view.h"
#include "engine/tools/common/command.h"

#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

/* Check the flags that depend on the configuration. */
static int
check_options(const struct options *options, const struct config *cluster, struct fault *fault)
{
    if (options->eal.count > 0) {
        fault_set(fault, FAULT_USAGE,
                  "arguments after `--` are for DPDK, which the port udp does not use");
        return FAULT_USAGE;
    }
    if (options->net_given != NULL && strcmp(options->net_given, "udp") != 0) {
        fault_set(fault, FAULT_USAGE,
                  "--net %.64s: a running cluster is measured over a kernel socket; give --net udp "
                  "or leave it out",
                  options->net_given);
        return FAULT_USAGE;
    }
    if (options->cpus.count > 1 && options->cpus.count != cluster->node_count + 1) {
        fault_set(fault, FAULT_USAGE,
                  "--cpu: give one CPU, the client's, or one for the floor of each of the %u nodes "
                  "and the client's last",
                  cluster->node_count);
        return FAULT_USAGE;
    }
    if (options->floor_namespace_count > 0 &&
        options->floor_namespace_count != cluster->node_count) {
        fault_set(fault, FAULT_USAGE, "--floor-ns: give one path for each of the %u nodes",
                  cluster->node_count);
        return FAULT_USAGE;
    }
    if (options->floor_net_given && options->floor_net.kind != NIC_UDP &&
        (options->floor_ipv4 == 0 || options->floor_namespace_count == 0)) {
        fault_set(fault, FAULT_USAGE,
                  "--floor-net: a port other than udp needs --floor-address, and --floor-ns with a "
                  "network namespace for each node");
        return FAULT_USAGE;
    }
    return 0;
}

static struct run_cluster_config
run_config(const struct options *options, const struct config *cluster, int interrupt_cpu)
{
    struct run_cluster_config run = {
        .cluster = cluster,
        .load = options_load(options),
        .record_bytes = options->size_bytes,
        .warmup_ns = options->warmup_ns,
        .tail_readers = options->tail_readers,
        .catch_up_reader = options->catch_up_reader,
        .floors = !options->no_floor,
        .verbose = options->verbose,
        .idle = options->idle,
        .floor_net = options->floor_net_given ? &options->floor_net : NULL,
        .floor_ipv4 = options->floor_ipv4,
        .client_cpu = options_client_cpu(&options->cpus),
        .common_cpu = options->cpus.count > 0 ? -1 : polling_thread_common_cpu(interrupt_cpu),
    };
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        run.floor_namespaces[i] = options->floor_namespaces[i];
        run.floor_cpus[i] = options->cpus.count > 1 ? options->cpus.list[i] : -1;
    }
    return run;
}

static void fill_config(const struct options *options,
                        const struct config *cluster,
                        const struct run_cluster_config *run,
                        struct result_config *config)
{
    config->nodes = cluster->node_count;
    config->net = cluster->nodes[0].spec;
    config->idle = idle_mode_name(options->idle);
    config->idle_words = config->idle;
    config->client = "own process, udp";
    config->log_bytes = cluster->size_bytes;
    config->retention_bytes = cluster->retention_bytes;
    config->replicas_cpu = -1;
    config->client_cpu = run->client_cpu;
}

/* Loops that spin on too few CPUs wait for the scheduler, also those of the floor. The figures do
 * not show that, so the user gets a warning. */
static void warn_if_crowded(const struct options *options, const struct config *cluster)
{
    cpu_set_t allowed;
    CPU_ZERO(&allowed);
    if (options->idle != IDLE_SPIN || sched_getaffinity(0, sizeof(allowed), &allowed) != 0) {
        return;
    }
    uint32_t sides = options->no_floor ? 1 : 2;
    uint32_t loops = sides * cluster->node_count + 1;
    if (ports_address_is_local(cluster->nodes[0].address) &&
        loops > (uint32_t)CPU_COUNT(&allowed)) {
        fprintf(
            stderr,
            "%u spinning processes (nodes, floor and client) share %d CPUs, so the latencies are "
            "those of the scheduler: start the nodes and this run with --idle auto\n",
            loops, CPU_COUNT(&allowed));
    }
}

/* Return a data folder of the cluster on this machine, whose disk the result describes. */
static const char *local_folder(const struct config *cluster)
{
    struct stat status;
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        const struct config_node *node = &cluster->nodes[i];
        if (node->data[0] != '\0' && stat(node->data, &status) == 0 &&
            ports_address_is_local(node->address)) {
            return node->data;
        }
    }
    return ".";
}

int options_run_cluster(const struct options *options, const char *path)
{
    static struct config cluster; /* These are too large for the stack. */
    static struct result result;
    struct fault fault = {0};
    if (config_load(&cluster, path, &fault) != 0 ||
        member_view_keep_voters(&cluster, &fault) != 0 ||
        config_check_voters(&cluster, path, &fault) != 0 ||
        check_options(options, &cluster, &fault) != 0) {
        return command_fail(&fault);
    }
    const volatile sig_atomic_t *interrupted = options_catch_interrupts();
    result_machine(&result.machine, local_folder(&cluster));
    struct run_cluster_config config =
        run_config(options, &cluster, result.machine.device.interrupt_cpu);
    warn_if_crowded(options, &cluster);
    struct run_cluster *run = run_cluster_open();
    if (run == NULL) {
        fault_set(&fault, FAULT_ENVIRONMENT, "no memory");
        return command_fail(&fault);
    }
    int code = run_cluster_execute(run, &config, interrupted, &result, &fault);
    if (code == 0) {
        fill_config(options, &cluster, &config, &result.config);
        result.cluster.path = options->config_path;
        code = options_print(options, "bench run", &result);
    } else {
        code = command_fail(&fault);
    }
    run_cluster_close(run);
    return code;
}

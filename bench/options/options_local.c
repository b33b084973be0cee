/* options_local.c: carry out a run over replicas in this process, as the flags say. */
#define _GNU_SOURCE /* CPU affinity. */
#include "bench/options/options.h"

#include "engine/base/assert.h"
#include "engine/node/polling_thread.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/slow_disk.h"

#include <errno.h>
#include <limits.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOG_MEMORY_BYTES (4u * 1024u * 1024u)
#define FOLDER_NAME      "thole-demo-XXXXXX"

/* Without --cpu, choose two of the allowed CPUs. If there are only two, the replicas get the one of
 * the disk's interrupts, where a loop that yields is fastest (docs/operating/cpu.md). */
static void choose_cpus(const struct options *options, int interrupt_cpu, struct run_config *run)
{
    struct cluster_local_config *cluster = &run->cluster;
    cpu_set_t allowed;
    int chosen[2] = {-1, -1};
    uint32_t count = 0;
    cluster->cpu = -1;
    run->client_cpu = -1;
    cluster->common_cpu = -1;
    if (options->cpus.count > 0) {
        cluster->cpu = options->cpus.list[0];
        run->client_cpu = options_client_cpu(&options->cpus);
        cluster->exclusive_core =
            poll_loop_cpu_is_own(cluster->cpu, run->client_cpu, interrupt_cpu);
        run->client_exclusive = poll_loop_cpu_is_own(run->client_cpu, cluster->cpu, interrupt_cpu);
        cluster->shares_cpu = cluster->cpu == run->client_cpu;
        return;
    }
    if (sched_getaffinity(0, sizeof(allowed), &allowed) != 0) {
        return;
    }
    for (int cpu = 0; cpu < CPU_SETSIZE && count < 2; cpu++) {
        if (CPU_ISSET((size_t)cpu, &allowed) && cpu != interrupt_cpu) {
            chosen[count++] = cpu;
        }
    }
    if (interrupt_cpu >= 0 && CPU_ISSET((size_t)interrupt_cpu, &allowed) && count < 2) {
        chosen[count++] = interrupt_cpu;
    }
    ASSERT(count > 0);
    run->client_cpu = chosen[0];
    cluster->cpu = chosen[count - 1];
    cluster->shares_cpu = count == 1;
    /* With one record under way, client and replicas only wait for each other. A CPU for each is
     * faster then, and few records meet a pause. */
    if (run->load.outstanding_max > 1) {
        cluster->common_cpu = polling_thread_common_cpu(interrupt_cpu);
    }
}

/* Create the folder of the logs: that of --dir, or a temporary one. */
static int
create_folder(const struct options *options, char *folder, size_t bytes, struct fault *fault)
{
    bool created = false;
    if (options->folder != NULL) {
        snprintf(folder, bytes, "%s", options->folder);
        created = mkdir(folder, 0755) == 0 || errno == EEXIST;
    } else {
        snprintf(folder, bytes, FOLDER_NAME);
        created = mkdtemp(folder) != NULL;
    }
    if (!created) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot make the folder %s: %s; run where you may write, or name one with --dir",
                  folder, strerror(errno));
        return fault->code;
    }
    return 0;
}

static int
parse_slow_disk(const struct options *options, struct cluster_slow_disk *slow, struct fault *fault)
{
    struct slow_disk parsed;
    *slow = (struct cluster_slow_disk){0};
    if (options->slow_disk == NULL) {
        return 0;
    }
    if (!slow_disk_parse(options->slow_disk, &parsed) || parsed.path[0] != '\0') {
        fault_set(fault, FAULT_USAGE,
                  "--slow-disk: `%.64s` is not TIME[,share=PERCENT][,seed=N], such as "
                  "5ms,share=0.5",
                  options->slow_disk);
        return fault->code;
    }
    *slow = (struct cluster_slow_disk){.delay_ns = parsed.delay_ns,
                                       .share = parsed.share,
                                       .seed = parsed.seed != 0 ? parsed.seed : options->seed};
    return 0;
}

static struct run_config run_config(const struct options *options, const char *folder)
{
    struct load_config load = options_load(options);
    return (struct run_config){
        .cluster = {.node_count = options->nodes,
                    .durable = !options->memory,
                    .floors = !options->no_floor,
                    .folder = folder,
                    .log_bytes = options->log_bytes,
                    .retention_bytes = options->retention_bytes,
                    .log_memory_bytes = LOG_MEMORY_BYTES,
                    .net = &options->net,
                    .frames_max = floor_frames_max(load.outstanding_max, options->size_bytes),
                    .idle = options->idle,
                    .seed = options->seed,
                    .eal_argc = (uint32_t)options->eal.count,
                    .eal_argv = options->eal.list},
        .load = load,
        .record_bytes = options->size_bytes,
        .warmup_ns = options->warmup_ns,
        .keep_files = options->folder != NULL,
        .verbose = options->verbose,
    };
}

static void fill_config(const struct options *options,
                        const struct cluster_local_config *cluster,
                        struct result_config *config)
{
    bool exclusive = cluster->exclusive_core;
    config->nodes = options->nodes;
    config->net = options->net.text;
    config->idle = idle_mode_name(options->idle);
    config->idle_words = config->idle;
    if (options->idle == IDLE_AUTO) {
        config->idle = exclusive ? "auto (spin)" : "auto (yield)";
        config->idle_words = exclusive ? "auto (spin or nap)" : "auto (yield or nap)";
    }
    config->client = "own thread, port of its own";
    config->log_bytes = options->log_bytes;
    config->retention_bytes = options->retention_bytes;
    config->replicas_cpu = cluster->cpu;
    config->slow_delay_ns = cluster->slow_disk.delay_ns;
    config->slow_share = cluster->slow_disk.share;
    for (uint8_t id = 1; cluster->slow_disk.delay_ns > 0 && id <= options->nodes; id++) {
        config->slowed |= (raft_set)1 << id;
    }
}

int options_run(struct options *options, const char *command)
{
    static struct result result; /* Too large for the stack. */
    const char *net = options->net_given != NULL ? options->net_given : "ring";
    struct fault fault = {0};
    if (!ports_spec_parse(net, &options->net)) {
        fault_set(&fault, FAULT_USAGE, "--net: `%.64s` is none of %s", net, PORTS_FORM);
        return command_fail(&fault);
    }
    struct cluster_slow_disk slow_disk;
    if (parse_slow_disk(options, &slow_disk, &fault) != 0) {
        return command_fail(&fault);
    }
    char folder[PATH_MAX] = ".";
    if (!options->memory && create_folder(options, folder, sizeof(folder), &fault) != 0) {
        return command_fail(&fault);
    }
    const volatile sig_atomic_t *interrupted = options_catch_interrupts();
    result_machine(&result.machine, folder);
    struct run_config config = run_config(options, folder);
    config.cluster.slow_disk = slow_disk;
    choose_cpus(options, options->memory ? -1 : result.machine.device.interrupt_cpu, &config);
    struct run *run = run_open();
    if (run == NULL) {
        fault_set(&fault, FAULT_ENVIRONMENT, "no memory");
        return command_fail(&fault);
    }
    int code = run_execute(run, &config, interrupted, &result, &fault);
    if (code == 0) {
        fill_config(options, &config.cluster, &result.config);
        code = options_print(options, command, &result);
    } else {
        code = command_fail(&fault);
    }
    run_close(run);
    if (!options->memory && options->folder == NULL) {
        (void)rmdir(folder);
    }
    return code;
}

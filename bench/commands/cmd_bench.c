/* cmd_bench.c: `thole demo` and `thole bench run`: measure thole or another system under one load.
 */
#include "bench/bench.h"
#include "bench/options/options_bench.h"
#include "bench/systems/systems.h"
#include "bench/workloads/workload.h"
#include "storage/disks/disk_uring.h"

/* No workload follows, so a wrong value is refused at once. */
static int
demo_collect(const struct option_entry *entry, const char *text, void *options, struct fault *fault)
{
    int result = option_apply(entry, text, options, fault);
    return result == 0 ? options_collect(entry, text, options, fault) : result;
}

static int demo_check(void *options, struct fault *fault)
{
    return options_apply(options, fault);
}

/* A first run must work in a container. `bench run` measures what it was asked to, or fails. */
static int demo_run(void *arguments)
{
    struct options *options = arguments;
    struct fault reason = {0};
    if (!options->memory && disk_uring_is_denied(&reason)) {
        fprintf(stderr, "thole: the demo uses the slower posix disk: %s\n", reason.text);
        options->posix = true;
        options->no_floor = true;
    }
    return run_execute(&system_local, options, "demo");
}

const struct command command_demo = {
    .name = "demo",
    .summary = "Replicas, a durable load and its floor in one process",
    .usage = "[-- EAL ARGUMENTS]",
    .help =
        "Run replicas in one process, over DPDK ring ports, and commit an open-loop load. A record "
        "is acknowledged when it is on stable storage at a quorum. The report has the latency "
        "beside the commit floor of this machine, measured in the same run, and says whether the "
        "log files have every acknowledged record. Where io_uring is denied, the replicas use the "
        "posix disk, which is as durable but slower, and the report has no floor."
        "\vExample:\n  thole demo --rate 20k --size 256 --duration 5s",
    .options = options_demo_table,
    .arguments = &(struct options)OPTIONS_DEFAULT,
    .collect = demo_collect,
    .check = demo_check,
    .run = demo_run,
};

static int bench_check(void *arguments, struct fault *fault)
{
    struct options *options = arguments;
    int result = workload_expand(&options->flags, options_run_table, fault);
    return result == 0 ? options_bench_apply(options, fault) : result;
}

static int bench_run(void *arguments)
{
    const struct options *options = arguments;
    bool has_nodes = options->config_path != nullptr || options_bench_starts_nodes(options);
    const struct system *of_thole = has_nodes ? &system_nodes : &system_local;
    return run_execute(options->target != nullptr ? &system_other : of_thole, options, "bench run");
}

const struct command command_bench_run = {
    .name = "bench run",
    .summary = "One measured run, open or closed loop",
    .usage = "[-- EAL ARGUMENTS]",
    .help =
        "Measure one run: an open loop at a fixed rate, whose latency counts from the time when "
        "each record was due, or a closed loop of clients. Without arguments this is the canonical "
        "run: 50k durable records a second of 256 bytes, on three replicas in this process, for 5 "
        "seconds.\n\n"
        "With -c this process is the client of running nodes (`thole start`). If all of them are "
        "on this machine, the floor runs in processes beside them: give --idle the mode of the "
        "nodes."
        "\vExamples:\n"
        "  thole bench run\n"
        "  thole bench run --workload latency --durability memory\n"
        "  thole bench run -c cluster.ini --closed --clients 1 --json\n"
        "  thole bench run --closed --writers 64 --durability memory\n"
        "  thole bench run --groups 4 --cpu 2-5 --rate max --durability memory\n"
        "  thole bench run --target etcd --rate 2k --name etcd --out runs/etcd\n"
        "  thole bench run --processes --rate 2k --name thole --out runs/thole\n"
        "  thole bench run --rate 20k --readers 2 --catch-up\n"
        "  thole bench run --rate 20k --slow-disk 5ms,share=0.5",
    .options = options_run_table,
    .arguments = &(struct options)OPTIONS_DEFAULT,
    .collect = options_collect,
    .check = bench_check,
    .run = bench_run,
};

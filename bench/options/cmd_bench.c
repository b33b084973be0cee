/* cmd_bench.c: `thole bench run`: measure thole or another system under one load. */
#include "bench/bench.h"
#include "bench/options/options_bench.h"
#include "bench/processes/processes_run.h"
#include "bench/targets/target_run.h"

static const struct argp_option bench_options[] = {
    {"clients", OPTIONS_KEY_CLIENTS, "N", 0,
     "Clients of the closed loop, each with one record under way (1)", 0},
    {0},
};

static const struct argp run_flags = {options_bench_table, options_bench_collect};
static const struct argp demo_flags = {options_table, options_bench_collect};
static const struct argp_child bench_children[] = {{&run_flags}, {&demo_flags}, {0}};

static const struct argp bench_argp = {
    .options = bench_options,
    .parser = options_bench_parse,
    .args_doc = "[-- EAL ARGUMENTS]",
    .doc =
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
        "  thole bench run --target etcd --rate 2k --name etcd --out runs/etcd\n"
        "  thole bench run --processes --rate 2k --name thole --out runs/thole\n"
        "  thole bench run --rate 20k --readers 2 --catch-up\n"
        "  thole bench run --rate 20k --slow-disk 5ms,share=0.5",
    .children = bench_children,
};

static int interpret(const struct flags *flags, void *options, struct fault *fault)
{
    return options_bench_apply(options, flags, fault);
}

static int bench_run(int argc, char **argv)
{
    struct options options;
    struct options_bench_parser parser = {
        .argp = &bench_argp, .interpret = interpret, .context = &options};
    int code = options_parse(&options, &bench_argp, &parser, argc, argv);
    code = code == 0 ? options_prepare(&options) : code;
    if (code != 0) {
        return code;
    }
    if (options.target != NULL) {
        return target_run(&options);
    }
    if (options_bench_starts_nodes(&options)) {
        return processes_run(&options);
    }
    return options.config_path != NULL ? options_run_cluster(&options, options.config_path)
                                       : options_run(&options, "bench run");
}

const struct command command_bench_run = {
    .name = "bench run",
    .summary = "One measured run, open or closed loop",
    .argp = &bench_argp,
    .run_argv = bench_run,
};

/* cmd_sweep.c: `thole bench sweep`: runs from lists, or a search for the highest rate. */
#include "bench/bench.h"
#include "bench/sweep/sweep.h"
#include "bench/workloads/workload.h"

static_assert(PLAN_RUNS_MAX == 1000 && PLAN_VALUES_MAX == 64, "the help names them");

static struct plan plan = {.options = OPTIONS_DEFAULT};

static const struct option_row sweep_options[] = {
    OPTION_TABLE(plan_options),
    OPTION_HEADING("What is measured, as in `thole bench run`:"),
    OPTION_TABLE(options_system_table),
    OPTION_HEADING("Load, replicas and output, as in `thole bench run`:"),
    {"rate", "N|max",
     "Records a second (50k), or the first rate of a search (10k); max: a closed loop of "
     "--outstanding",
     OPTION_WITHIN(struct options, rate_per_s, options_read_rate, 1, LOAD_RATE_MAX)},
    {"dir", "DIR", "Put the logs of each run below this folder, and remove them after it (.)",
     OPTION_TEXT(struct options, folder)},
    {"out", "DIR", "Keep a folder for each run and sweep.json there, for `thole report`",
     OPTION_TEXT(struct options, out)},
    OPTION_TABLE(options_load_table),
    {0},
};

static int sweep_check(void *arguments, struct fault *fault)
{
    int result = workload_expand(&plan.options.flags, sweep_options, fault);
    return result == 0 ? plan_make(arguments, fault) : result;
}

static int sweep_run(void *arguments)
{
    return sweep_execute(arguments);
}

const struct command command_bench_sweep = {
    .name = "bench sweep",
    .summary = "Find the knee (the highest rate), or make runs from lists",
    .usage = "[-- EAL ARGUMENTS]",
    .help =
        "Find the knee: the highest rate that does not overload the system. The search doubles the "
        "rate, then bisects. It takes a few minutes.\n\n"
        "With a list, make one `thole bench run` for each value, and print a table. Several lists "
        "multiply. A list has up to 64 values, and a sweep up to 1000 runs.\n\n"
        "With --rates or a closed loop, --objective marks each row as met or missed. Otherwise the "
        "sweep searches the highest rate that meets it.\n\n"
        "The exit code is 1 if a search finds no rate, or nothing meets the objective. Other "
        "sweeps exit with 1 if a run is invalid or overloaded. Any sweep stops with 1 at a full "
        "log."
        "\vExamples:\n"
        "  thole bench sweep --out knee\n"
        "  thole bench sweep --knee --sizes 64,1KiB --processes\n"
        "  thole bench sweep --rates 10k,50k,100k --out rates\n"
        "  thole bench sweep --clients 1,16,256 --sizes 64,1KiB --repeat 3\n"
        "  thole bench sweep --groups 1,2,4,8 --rate max --durability memory\n"
        "  thole bench sweep --objective 'p99.9<=500us'\n"
        "  thole bench sweep --workload latency --replicas 1,3,5 --json\n"
        "  thole bench sweep --target etcd --rates 1k,2k,4k --objective 'p99<10ms'",
    .options = sweep_options,
    .arguments = &plan,
    .collect = options_collect,
    .check = sweep_check,
    .run = sweep_run,
};

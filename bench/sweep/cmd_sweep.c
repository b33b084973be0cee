/* cmd_sweep.c: `thole bench sweep`: runs from lists, or a search for the highest rate. */
#include "bench/bench.h"
#include "bench/sweep/sweep.h"

#include <string.h>

_Static_assert(PLAN_RUNS_MAX == 1000 && PLAN_VALUES_MAX == 64, "the help names them");

static char *filter_help(int key, const char *text, void *input);

static const struct argp run_flags = {options_bench_table, options_bench_collect};
static const struct argp demo_flags = {options_table, options_bench_collect,
                                       .help_filter = filter_help};
static const struct argp_child sweep_children[] = {
    {&run_flags, 0, "What is measured, as in `thole bench run`:", 1},
    {&demo_flags, 0, "Load, replicas and output, as in `thole bench run`:", 2},
    {0},
};

static const struct argp sweep_argp = {
    .options = plan_options,
    .parser = options_bench_parse,
    .args_doc = "[-- EAL ARGUMENTS]",
    .doc =
        "Make one `thole bench run` for each value of a list, and print a table. Several lists "
        "multiply. A list has up to 64 values, and a sweep up to 1000 runs.\n\n"
        "With --rates or a closed loop, --objective marks each row as met or missed. Otherwise the "
        "sweep searches the highest rate that meets it: it doubles the rate, then bisects.\n\n"
        "The exit code is 1 if nothing meets the objective or, without one, if a run is invalid."
        "\vExamples:\n"
        "  thole bench sweep --rates 10k,50k,100k --out rates\n"
        "  thole bench sweep --clients 1,16,256 --sizes 64,1KiB --repeat 3\n"
        "  thole bench sweep --objective 'p99.9<=500us'\n"
        "  thole bench sweep --workload latency --replicas 1,3,5 --json\n"
        "  thole bench sweep --target etcd --rates 1k,2k,4k --objective 'p99<10ms'",
    .children = sweep_children,
};

/* Describe the flags that differ from those of one run. argp frees the text. */
static char *filter_help(int key, const char *text, void *input)
{
    static const char *const texts[][2] = {
        {"out", "Keep a folder for each run and sweep.json there, for `thole report`"},
        {"dir", "Put the logs of each run below this folder, and remove them after it (.)"},
        {"rate", "Records a second (50k), or the first rate of a search (10k); max: a closed loop "
                 "of --outstanding"},
    };
    (void)input;
    const struct argp_option *option = flags_option_by_key(&demo_flags, key);
    for (uint32_t i = 0; option != NULL && i < sizeof(texts) / sizeof(texts[0]); i++) {
        text = strcmp(option->name, texts[i][0]) == 0 ? texts[i][1] : text;
    }
    return text != NULL ? strdup(text) : NULL;
}

static int interpret(const struct flags *flags, void *plan, struct fault *fault)
{
    return plan_make(plan, flags, fault);
}

static int sweep_command(int argc, char **argv)
{
    static struct plan plan; /* Too large for the stack. */
    struct options_bench_parser parser = {
        .argp = &sweep_argp, .interpret = interpret, .context = &plan};
    int code = options_parse(&plan.options, &sweep_argp, &parser, argc, argv);
    return code == 0 ? sweep_execute(&plan) : code;
}

const struct command command_bench_sweep = {
    .name = "bench sweep",
    .summary = "Runs from lists, or the highest rate that meets an objective",
    .argp = &sweep_argp,
    .run_argv = sweep_command,
};

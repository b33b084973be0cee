/* cmd_demo.c: `thole demo`: a cluster, a load and its floor in one process, in a few seconds. */
#include "bench/bench.h"
#include "bench/options/options.h"

static error_t demo_parse(int key, char *value, struct argp_state *state)
{
    (void)value;
    if (key != ARGP_KEY_INIT) {
        return ARGP_ERR_UNKNOWN;
    }
    state->child_inputs[0] = state->input;
    return 0;
}

static const struct argp_child demo_children[] = {{&options_argp, 0, NULL, 0}, {0}};

static const struct argp demo_argp = {
    .parser = demo_parse,
    .args_doc = "[-- EAL ARGUMENTS]",
    .doc =
        "Run replicas in one process, over DPDK ring ports, and commit an open-loop load. A record "
        "is acknowledged when it is on stable storage at a quorum. The report has the latency "
        "beside the commit floor of this machine, measured in the same run, and says whether the "
        "log files have every acknowledged record."
        "\vExample:\n  thole demo --rate 20k --size 256 --duration 5s",
    .children = demo_children,
};

static int demo_run(int argc, char **argv)
{
    struct options options;
    int code = options_parse(&options, &demo_argp, &options, argc, argv);
    code = code == 0 ? options_prepare(&options) : code;
    return code == 0 ? options_run(&options, "demo") : code;
}

const struct command command_demo = {
    .name = "demo",
    .summary = "Replicas, a durable load and its floor in one process",
    .argp = &demo_argp,
    .run_argv = demo_run,
};

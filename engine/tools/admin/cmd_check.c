/* cmd_check.c: `thole check`: the health of a cluster as one line and an exit code, for monitoring
 * and for scripts that wait. */
#include "engine/base/clock.h"
#include "engine/base/text/units.h"
#include "engine/tools/cluster/cluster_query.h"
#include "engine/tools/common/command.h"

#include <stdio.h>

#define CHECK_PAUSE_NS 50000000u /* Between two queries. */

struct check_arguments {
    const char *path;
    uint64_t wait_ns; /* 0: query once. */
};

enum { KEY_WAIT = 256 };

static const struct argp_option check_options[] = {
    COMMAND_OPTION_CONFIG,
    {"wait", KEY_WAIT, "DURATION", 0, "Wait up to DURATION for the cluster to be healthy", 0},
    {0},
};

static error_t check_parse(int key, char *value, struct argp_state *state)
{
    struct check_arguments *arguments = state->input;
    if (key == KEY_WAIT) {
        if (!units_parse_duration(value, &arguments->wait_ns)) {
            argp_error(state, "--wait: `%s` is not " UNITS_DURATION_FORM, value);
        }
        return 0;
    }
    return command_parse_config(key, value, state, &arguments->path);
}

static const struct argp check_argp = {
    .options = check_options,
    .parser = check_parse,
    .args_doc = "[-c FILE]",
    .doc = "Print in one line whether the cluster is healthy: a leader accepts appends; every "
           "member answers, follows the leader and has what is committed; and no "
           "node reports a fault. `thole status` shows every node."
           "\vExit codes: 0 healthy; 1 not healthy, also after --wait; 2 the file is wrong, or "
           "with --wait: the nodes' configuration files contradict each other, which waiting "
           "cannot end.\n\n"
           "Examples:\n  thole check -c cluster.ini\n  thole check -c cluster.ini --wait 30s",
};

/* Whether the nodes' configuration files contradict each other now. A node reports a contradiction
 * for a while after the file was corrected, so one counts only when it lasts longer than that.
 * `agreed_ns` is the last time without a contradiction. */
static bool
files_contradict(const struct cluster_query *cluster, uint64_t now_ns, uint64_t *agreed_ns)
{
    if (!cluster->health.mismatch) {
        *agreed_ns = now_ns;
    }
    return now_ns - *agreed_ns > 3 * cluster->config.election_max_ns;
}

/* Query the cluster until it is healthy or `wait_ns` have passed. cluster->health is the last
 * judgement. Returns the exit code. */
static int wait_healthy(struct cluster_query *cluster, uint64_t wait_ns)
{
    uint64_t begin_ns = query_waited_ns(&cluster->query);
    uint64_t agreed_ns = begin_ns;
    for (;;) {
        cluster_query_examine(cluster);
        uint64_t now_ns = query_waited_ns(&cluster->query);
        if (cluster->health.healthy) {
            return 0;
        }
        if (wait_ns > 0 && files_contradict(cluster, now_ns, &agreed_ns)) {
            return FAULT_USAGE;
        }
        if (now_ns - begin_ns >= wait_ns) {
            return FAULT_FAILED;
        }
        clock_sleep_ns(CHECK_PAUSE_NS);
    }
}

static int check_run(int argc, char **argv)
{
    struct check_arguments arguments = {0};
    static struct cluster_query cluster;
    command_parse_arguments(&check_argp, argc, argv, &arguments);
    int code = cluster_query_open(&cluster, arguments.path, arguments.wait_ns > 0);
    if (code != 0) {
        return code;
    }
    code = wait_healthy(&cluster, arguments.wait_ns);
    char line[HEALTH_LINE_BYTES];
    puts(health_line(&cluster.health, line));
    return cluster_query_close(&cluster, code);
}

const struct command command_check = {
    .name = "check",
    .summary = "Check whether a cluster is healthy, for monitoring",
    .argp = &check_argp,
    .run_argv = check_run,
};

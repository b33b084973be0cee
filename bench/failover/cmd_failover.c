/* cmd_failover.c: `thole bench failover`: the time without commits when the leader fails. */
#include "bench/bench.h"
#include "bench/failover/failover.h"
#include "bench/failover/summary.h"
#include "bench/options/options.h"
#include "bench/result/out_folder.h"
#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/base/text/units.h"

#define OUT_NAME "failover.json"
constexpr uint32_t NODES_MIN = 3;
constexpr uint32_t RATE_MIN = 100; /* Below it the times between records would look like outages. */
constexpr uint64_t AT_MAX_NS = 3600 * NS_PER_SEC;
constexpr uint32_t ELECTION_MIN_NS = 1'000'000;
constexpr uint64_t ELECTION_MAX_NS = DISK_DEAD_NS / 2; /* As in the configuration. */
constexpr uint32_t HEARTBEATS_MIN = 10; /* In the shortest election timeout; likewise. */

struct failover_arguments {
    struct failover_config config;
    const char *out; /* nullptr: no file. */
    bool json;
    bool sets_nodes; /* A flag for nodes that the run starts was given. */
};

/* ---- The flags. ---- */

static int
read_election(const struct option_row *row, const char *text, void *member, struct fault *fault)
{
    struct node_processes_config *nodes = member;
    if (!units_parse_range(text, &nodes->election_min_ns, &nodes->election_max_ns) ||
        nodes->election_min_ns == nodes->election_max_ns || nodes->election_min_ns < row->min ||
        nodes->election_max_ns > row->max) {
        return option_refuse(fault, "is not a range within 1ms-5s: " UNITS_RANGE_FORM);
    }
    return 0;
}

#define OF_NEW_NODES OPTION_GIVEN(struct failover_arguments, sets_nodes)

static const struct option_row failover_options[] = {
    {"fault", "KIND",
     "kill: SIGKILL; pause: SIGSTOP; cut: the leader runs, and its datagrams are dropped; restart: "
     "SIGTERM, as in an upgrade (kill)",
     OPTION_CHOICE(struct failover_arguments, config.kind, failover_kind_names), OF_NEW_NODES},
    {"at", "TIME", "How long the load runs before each fault (1s)",
     OPTION_DURATION(struct failover_arguments, config.at_ns, 0, AT_MAX_NS)},
    {"repeat", "N", "How often the leader fails (10)",
     OPTION_NUMBER(
         struct failover_arguments, config.repetition_count, 1, FAILOVER_REPETITIONS_MAX)},
    {"election", "RANGE", "Shortest and longest election timeout (150ms-300ms)",
     OPTION_WITHIN(
         struct failover_arguments, config.nodes, read_election, ELECTION_MIN_NS, ELECTION_MAX_NS),
     OF_NEW_NODES},
    {"heartbeat", "TIME",
     "Time between heartbeats (15ms, or a tenth of the shortest election timeout if that is less)",
     OPTION_DURATION(struct failover_arguments, config.nodes.heartbeat_ns, 1, UINT64_MAX),
     OF_NEW_NODES},
    {"nodes", "N", "Nodes, 3 to 7 (3)",
     OPTION_NUMBER(struct failover_arguments, config.nodes.node_count, NODES_MIN, VOTERS_MAX),
     OF_NEW_NODES},
    {"rate", "N", "Records a second, 100 or more (10k)",
     OPTION_RATE(struct failover_arguments, config.load.rate_per_s, RATE_MIN, LOAD_RATE_MAX)},
    {"size", "BYTES", "Size of a record, 8 or more (256)",
     OPTION_SIZE(struct failover_arguments,
                 config.load.record_bytes,
                 LEDGER_RECORD_BYTES_MIN,
                 RECORD_BYTES_MAX)},
    {"log-size", "BYTES", "Size of each node's log; half of it must hold one repetition (256MiB)",
     OPTION_SIZE(struct failover_arguments, config.nodes.log_bytes, 1, UINT64_MAX), OF_NEW_NODES},
    {"idle", "MODE", "Of the nodes: auto, spin, yield, block or sleep (auto)",
     OPTION_CHOICE(struct failover_arguments, config.nodes.idle, idle_mode_names), OF_NEW_NODES},
    {"seed", "N", "Seed of the schedule and the payloads (1)",
     OPTION_NUMBER(struct failover_arguments, config.load.seed, 0, INT64_MAX)},
    {"dir", "DIR", "Keep the nodes' logs and messages in this folder (default: a temporary folder)",
     OPTION_TEXT(struct failover_arguments, config.nodes.folder), OF_NEW_NODES},
    {"config", "FILE", "Measure the running cluster of this configuration",
     OPTION_TEXT(struct failover_arguments, config.load.path), .letter = 'c'},
    {"force", nullptr, OWN_RECORDS_FORCE_HELP,
     OPTION_SWITCH(struct failover_arguments, config.force), .needs = "config"},
    {"group", "N", "With -c: the Raft group whose leader fails, and which gets the load (0)",
     OPTION_NUMBER(struct failover_arguments, config.load.group, 0, GROUPS_MAX - 1)},
    {"fault-command", "COMMAND",
     "With -c: a shell command that makes the leader fail: $THOLE_NODE, on $THOLE_HOST",
     OPTION_TEXT(struct failover_arguments, config.fault_command)},
    {"heal-command", "COMMAND", "With -c: a shell command that brings that node back",
     OPTION_TEXT(struct failover_arguments, config.heal_command)},
    {"out", "DIR", "Write " OUT_NAME " there, with a timeline of each fault",
     OPTION_TEXT(struct failover_arguments, out)},
    OPTION_JSON(struct failover_arguments, json),
    {0},
};

static int check_user_flags(const struct failover_arguments *arguments, struct fault *fault)
{
    const struct failover_config *config = &arguments->config;
    if (config->load.path == nullptr || config->fault_command == nullptr ||
        config->heal_command == nullptr) {
        return option_refuse(fault, "give -c, --fault-command and --heal-command together");
    }
    if (arguments->sets_nodes) {
        return option_refuse(fault, "--fault, --election, --heartbeat, --nodes, --log-size, --idle "
                                    "and --dir are for new nodes: leave them out with -c");
    }
    return 0;
}

/* Derive what follows from several flags, and check it. Sizes and times that are still 0 get the
 * defaults of a configuration. */
static int failover_check(void *arguments, struct fault *fault)
{
    static struct config defaults; /* Too large for the stack. */
    struct failover_config *config = &((struct failover_arguments *)arguments)->config;
    struct node_processes_config *nodes = &config->nodes;
    if (config->load.path != nullptr || config->fault_command != nullptr ||
        config->heal_command != nullptr || config->load.group != 0) {
        config->kind = FAILOVER_COMMAND;
        return check_user_flags(arguments, fault);
    }
    config_default_local(&defaults, NODES_MIN);
    if (nodes->election_min_ns == 0) {
        nodes->election_min_ns = defaults.election_min_ns;
        nodes->election_max_ns = defaults.election_max_ns;
    }
    char text[UNITS_TEXT_BYTES];
    uint64_t heartbeat_max_ns = nodes->election_min_ns / HEARTBEATS_MIN;
    if (nodes->heartbeat_ns > heartbeat_max_ns) {
        return option_refuse(
            fault, "--heartbeat must be at most a tenth of the shortest election timeout: %s",
            units_exact_duration(heartbeat_max_ns, text));
    }
    if (nodes->heartbeat_ns == 0) {
        nodes->heartbeat_ns = min_u64(defaults.heartbeat_ns, heartbeat_max_ns);
    }
    nodes->log_bytes = nodes->log_bytes != 0 ? nodes->log_bytes : defaults.size_bytes;
    nodes->log_bytes &= ~(uint64_t)(PAGE_BYTES - 1);
    nodes->retention_bytes = log_size_retention_default(nodes->log_bytes);
    /* A lower limit: each commit also fills up its last page. */
    double load_s = (double)(config->at_ns + 3 * nodes->election_max_ns) / (double)NS_PER_SEC;
    double bytes =
        load_s * (double)config->load.rate_per_s * record_body_bytes(config->load.record_bytes);
    if (bytes > (double)nodes->retention_bytes) {
        return option_refuse(
            fault,
            "one repetition appends %s or more, which the log does not keep: give a "
            "--log-size above twice that, or a lower --rate, --size or --at",
            units_format_size((uint64_t)bytes, text));
    }
    return 0;
}

/* ---- The run. ---- */

/* The first errors in a log end the run, so that the logs in --dir still contain them. */
static void run_repetitions(struct failover *run, bool reports, struct summary *summary)
{
    if (reports) {
        summary_print_head(summary, stdout);
    }
    while (summary->count < run->config.repetition_count && summary_code(summary) == 0 &&
           failover_repeat(run, &summary->repetitions[summary->count], &summary->failure) == 0) {
        summary->count++;
        if (reports) {
            summary_print_last_row(summary, stdout);
        }
    }
}

static int failover_run(void *context)
{
    static struct failover run;
    static struct summary summary;
    struct failover_arguments *arguments = context;
    struct fault fault = {0};
    /* Create the folder of --out first, so that no measurement is lost for want of it. */
    if (arguments->out != nullptr && out_folder_prepare(arguments->out, &fault) != 0) {
        return command_fail(&fault);
    }
    arguments->config.nodes.interrupted = options_catch_interrupts();
    (void)signal(SIGPIPE, SIG_IGN); /* A closed stdout must not prevent the clean-up. */
    if (failover_open(&run, &arguments->config, &fault) != 0) {
        failover_close(&run);
        return command_fail(&fault);
    }
    summary.config = &run.config;
    result_machine(&summary.machine, run.config.load.path != nullptr ? "." : run.nodes.folder.path);
    run_repetitions(&run, !arguments->json, &summary);
    failover_close(&run);
    int code = summary_code(&summary);
    if (!arguments->json) {
        summary_print_end(&summary, stdout);
    } else if (!result_dump(summary_json(&summary, false), JSON_INDENT(2), stdout)) {
        code = FAULT_INTERNAL;
    }
    if (summary.failure.code != 0) {
        (void)command_fail(&summary.failure);
    }
    if (arguments->out != nullptr &&
        out_folder_write_summary(arguments->out, OUT_NAME, summary_json(&summary, true),
                                 summary.failure.code != 0, &fault) != 0) {
        int failed = command_fail(&fault);
        return code != 0 ? code : failed;
    }
    return code;
}

const struct command command_bench_failover = {
    .name = "bench failover",
    .summary = "Time without commits when the leader fails",
    .help = "Start a cluster of processes on this machine, and let its leader fail under load. "
            "Print the time without commits that a writer sees, and the time without records for a "
            "tailing reader. Verify that no log has lost, duplicated or reordered an acknowledged "
            "record. With -c the cluster is a running one, "
            "and your commands cause and heal the fault.\n\n"
            "The exit code is 1 if a log has. The report also says whether the median is at most "
            "three times the longest election timeout."
            "\vExamples:\n  thole bench failover\n"
            "  thole bench failover --fault cut --election 10ms-20ms --repeat 20 --out cut",
    .options = failover_options,
    .arguments =
        &(struct failover_arguments){
            .config = {.kind = FAILOVER_KILL,
                       .at_ns = NS_PER_SEC,
                       .repetition_count = 10,
                       .load = {.rate_per_s = 10000, .record_bytes = 256, .seed = 1},
                       .nodes = {.node_count = NODES_MIN, .durable = true, .idle = IDLE_AUTO}}},
    .check = failover_check,
    .run = failover_run,
};

/* cmd_leader.c: `thole leader show` and `thole leader transfer`: which node leads, and moving
 * leadership to another one.
 *
 * A leader only answers that a transfer has begun. How it ended shows in later status queries:
 * another node leads in a newer term; or the old leader accepts appends again in its old term,
 * which it does not do during a transfer.
 */
#include "engine/base/clock.h"
#include "engine/base/level.h"
#include "engine/base/text/units.h"
#include "engine/tools/cluster/cluster_query.h"
#include "engine/tools/cluster/examine.h"
#include "engine/tools/cluster/health_retention.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/payload.h"

#include <inttypes.h>
#include <stdio.h>

#define LEADER_TIMEOUT_NS 10000000000u
#define LEADER_QUERY_NS   100000000u /* Longest wait for the answers to one query. */
#define LEADER_PAUSE_NS   10000000   /* Between two queries. */

struct leader_arguments {
    const char *path;
    uint8_t to; /* 0: the leader chooses. */
    uint64_t timeout_ns;
    bool json;
};

enum { KEY_TIMEOUT = 256 };

struct transfer {
    struct leader_arguments arguments;
    struct cluster_query cluster;
    uint8_t from;   /* The leader that was asked for the transfer; 0: none yet. */
    uint64_t term;  /* Its term. */
    uint8_t target; /* The node that is to lead; 0: the leader has not accepted the request. */
    bool ended;
    bool transferred;
};

static error_t leader_parse(int key, char *value, struct argp_state *state)
{
    struct leader_arguments *arguments = state->input;
    switch (key) {
    case 'j':
        arguments->json = true;
        return 0;
    default:
        return command_parse_config(key, value, state, &arguments->path);
    }
}

static error_t transfer_parse(int key, char *value, struct argp_state *state)
{
    struct leader_arguments *arguments = state->input;
    uint64_t node = 0;
    switch (key) {
    case KEY_TIMEOUT:
        if (!units_parse_duration(value, &arguments->timeout_ns) || arguments->timeout_ns == 0) {
            argp_error(state, "--timeout: `%s` is not " UNITS_DURATION_FORM, value);
        }
        return 0;
    case ARGP_KEY_ARG:
        if (arguments->to != 0) {
            argp_error(state, "`%s`: only one ID is allowed", value);
        }
        if (!units_parse_number(value, 1, NODE_ID_MAX, &node)) {
            argp_error(state, "ID: `%s` is not a node's number, 1 to %u", value, NODE_ID_MAX);
        }
        arguments->to = (uint8_t)node;
        return 0;
    default:
        return leader_parse(key, value, state);
    }
}

static const struct argp_option show_options[] = {
    COMMAND_OPTION_CONFIG,
    {"json", 'j', NULL, 0, "Print one JSON object", 0},
    {0},
};

static const struct argp show_argp = {
    .options = show_options,
    .parser = leader_parse,
    .args_doc = "[-c FILE]",
    .doc = "Show which node is the leader, and its term. Exits with 4 when there is no leader."
           "\vExample:\n  thole leader show -c cluster.ini",
};

static const struct argp_option transfer_options[] = {
    COMMAND_OPTION_CONFIG,
    {"timeout", KEY_TIMEOUT, "DURATION", 0, "Wait up to DURATION for the transfer to end (10s)", 0},
    {"json", 'j', NULL, 0, "Print one JSON object", 0},
    {0},
};

static const struct argp transfer_argp = {
    .options = transfer_options,
    .parser = transfer_parse,
    .args_doc = "[ID] [-c FILE]",
    .doc = "Transfer leadership to node ID, or without ID to the voter that has most of the log, "
           "and wait until that node leads. Nothing is lost: the old leader first answers the "
           "appends that it has accepted, and further appends wait. If the other node does not "
           "take over within an election timeout, the old leader continues."
           "\vExit codes: 0 the other node leads, or did already; 1 the old leader continues, or "
           "ID cannot lead; 4 there is no leader, or the transfer did not end within --timeout.\n\n"
           "Example:\n  thole leader transfer 2 -c cluster.ini",
};

/* `waited` ends the first part of the text: "" or " (waited 10 s)". */
static void fault_no_leader(struct cluster_query *cluster, const char *waited)
{
    const struct health *health = &cluster->health;
    const char *path = cluster->path;
    if (health->reachable_count == 0) {
        fault_set(&cluster->fault, FAULT_UNAVAILABLE,
                  "no node of %.200s answers%s: none runs, or the nodes have another [cluster] id. "
                  "Start one with `thole start -c %.100s --node N`",
                  path, waited, path);
    } else if (health->unknown_leader != 0) {
        fault_set(&cluster->fault, FAULT_UNAVAILABLE,
                  "the nodes that answer follow node %u, but %.200s has no [node %u]: add that "
                  "section, with the node's address",
                  health->unknown_leader, path, health->unknown_leader);
    } else {
        fault_set(&cluster->fault, FAULT_UNAVAILABLE,
                  "there is no leader%s: %u of %u nodes answer, and a majority of the voters must "
                  "run and reach each other. `thole status -c %.100s` shows which are missing",
                  waited, health->reachable_count, health->node_count, path);
    }
}

static int show_run(int argc, char **argv)
{
    struct leader_arguments arguments = {0};
    static struct cluster_query cluster;
    command_parse_arguments(&show_argp, argc, argv, &arguments);
    int code = cluster_query_open(&cluster, arguments.path, false);
    if (code != 0) {
        return code;
    }
    cluster_query_status(&cluster, QUERY_TIMEOUT_NS);
    const struct health *health = &cluster.health;
    if (arguments.json) {
        json_t *leader = health->leader != 0 ? json_integer(health->leader) : json_null();
        code = payload_print_json(json_pack("{s:o, s:I, s:b}", "leader", leader, "term",
                                            (json_int_t)health->term, "available",
                                            (int)health->available),
                                  JSON_COMPACT);
    } else if (health->leader != 0) {
        printf("node %u leads in term %" PRIu64 "%s\n", health->leader, health->term,
               health->available ? "" : ", and does not accept appends yet");
    }
    if (health->leader == 0) {
        fault_no_leader(&cluster, "");
    }
    return cluster_query_close(&cluster, code);
}

/* Evaluate the leader's answer. Neither `target` nor a fault is set when the request is worth
 * repeating. */
static void handle_reply(struct transfer *transfer, const struct wire_transfer_reply *reply)
{
    uint8_t to = transfer->arguments.to;
    const char *path = transfer->arguments.path;
    struct fault *fault = &transfer->cluster.fault;
    switch ((enum raft_transfer)reply->outcome) {
    case RAFT_TRANSFER_OK:
        transfer->target = reply->to;
        return;
    case RAFT_TRANSFER_NOT_LEADER:
    case RAFT_TRANSFER_TOO_EARLY:
        return;
    case RAFT_TRANSFER_UNDER_WAY:
        if (to == 0 || to == reply->to) {
            transfer->target = reply->to; /* Another request began the same transfer. */
            return;
        }
        fault_set(fault, FAULT_FAILED,
                  "node %u is transferring leadership to node %u already, not to node %u: try "
                  "again when `thole leader show -c %.100s` shows the new leader",
                  transfer->from, reply->to, to, path);
        return;
    case RAFT_TRANSFER_NOT_A_VOTER:
        fault_set(fault, FAULT_FAILED,
                  "node %u is not a voter of this cluster, so it cannot lead: `thole status -c "
                  "%.100s` lists the nodes",
                  to, path);
        return;
    case RAFT_TRANSFER_NO_VOTER_HEARD:
        fault_set(fault, FAULT_FAILED,
                  "node %u remains the leader: it has received nothing from another voter within "
                  "an election timeout, so none can take over. Start one with `thole start -c "
                  "%.100s --node N`",
                  transfer->from, path);
        return;
    }
    ASSERT(false);
}

/* Below LEVEL_RETENTION the new leader trims by its own file. */
static void warn_retention(struct cluster_query *cluster)
{
    struct retention_survey survey;
    char text[HEALTH_NOTE_BYTES];
    if (cluster->members.reply.level >= LEVEL_RETENTION) {
        return;
    }
    examine_facts(&cluster->query,
                  query_select(&cluster->config, cluster->answers, query_is_reachable),
                  cluster->answers);
    if (retention_survey_collect(&survey, &cluster->config, cluster->answers,
                                 cluster->health.leader) &&
        retention_differs(&survey, survey.voters, text)) {
        fprintf(stderr, "warning: %s\n", text);
    }
}

/* Ask the current leader for the transfer, unless the wanted node leads. */
static void request_transfer(struct transfer *transfer)
{
    const struct health *health = &transfer->cluster.health;
    uint8_t to = transfer->arguments.to;
    bool is_first = transfer->from == 0;
    /* The answer to an earlier request may be lost, although the transfer took place. */
    bool has_moved = !is_first && health->term > transfer->term && health->leader != transfer->from;
    if (health->leader == to || (to == 0 && has_moved)) {
        transfer->ended = true;
        transfer->transferred = !is_first;
        return;
    }
    if (is_first) {
        warn_retention(&transfer->cluster);
    }
    transfer->from = health->leader;
    transfer->term = health->term;
    struct wire_transfer_reply reply;
    if (query_transfer(&transfer->cluster.query, health->leader, to, LEADER_QUERY_NS, &reply)) {
        handle_reply(transfer, &reply);
    }
}

/* A transfer is under way: find out whether it has ended, and how. */
static void check_transfer(struct transfer *transfer)
{
    const struct health *health = &transfer->cluster.health;
    const char *path = transfer->arguments.path;
    if (health->leader == transfer->target) {
        transfer->ended = true;
        transfer->transferred = true;
    } else if (health->term > transfer->term) {
        fault_set(&transfer->cluster.fault, FAULT_FAILED,
                  "node %u leads now, in term %" PRIu64
                  ": there was another election, and node %u did not win it. Try again, or see the "
                  "state of the nodes with `thole status -c %.100s`",
                  health->leader, health->term, transfer->target, path);
    } else if (health->leader == transfer->from && health->available) {
        fault_set(&transfer->cluster.fault, FAULT_FAILED,
                  "node %u remains the leader in term %" PRIu64
                  ": node %u did not take over within an election timeout. It is down, cannot be "
                  "reached, or lacks too much of the log: see `thole status -c %.100s`",
                  transfer->from, health->term, transfer->target, path);
    }
}

static void fault_timeout(struct transfer *transfer)
{
    struct cluster_query *cluster = &transfer->cluster;
    char duration[UNITS_TEXT_BYTES];
    char waited[UNITS_TEXT_BYTES + 16];
    (void)snprintf(waited, sizeof waited, " (waited %s)",
                   units_format_duration(transfer->arguments.timeout_ns, duration));
    if (cluster->health.leader == 0) {
        fault_no_leader(cluster, waited);
        return;
    }
    fault_set(&cluster->fault, FAULT_UNAVAILABLE,
              "node %u leads, and the transfer has not ended%s: see `thole status -c %.100s`, or "
              "wait longer with --timeout",
              cluster->health.leader, waited, cluster->path);
}

/* Query the nodes, and act on their answers, until the transfer has ended or time is up. */
static void run_transfer(struct transfer *transfer)
{
    struct cluster_query *cluster = &transfer->cluster;
    uint64_t begin_ns = query_waited_ns(&cluster->query);
    while (!transfer->ended && cluster->fault.code == 0) {
        cluster_query_status(cluster, LEADER_QUERY_NS);
        if (cluster->health.leader == 0) {
            /* Wait for a leader. */
        } else if (transfer->target == 0) {
            request_transfer(transfer);
        } else {
            check_transfer(transfer);
        }
        if (query_waited_ns(&cluster->query) - begin_ns >= transfer->arguments.timeout_ns) {
            break;
        }
        clock_sleep_ns(LEADER_PAUSE_NS);
    }
    if (!transfer->ended && cluster->fault.code == 0) {
        fault_timeout(transfer);
    }
}

static int print_transfer(const struct transfer *transfer)
{
    const struct health *health = &transfer->cluster.health;
    if (!transfer->arguments.json) {
        printf("node %u leads%s in term %" PRIu64 "\n", health->leader,
               transfer->transferred ? "" : " already,", health->term);
        return 0;
    }
    uint8_t from = transfer->from != 0 ? transfer->from : health->leader;
    return payload_print_json(json_pack("{s:i, s:i, s:I, s:b}", "from", (int)from, "leader",
                                        (int)health->leader, "term", (json_int_t)health->term,
                                        "transferred", (int)transfer->transferred),
                              JSON_COMPACT);
}

static int transfer_run(int argc, char **argv)
{
    static struct transfer transfer = {.arguments.timeout_ns = LEADER_TIMEOUT_NS};
    command_parse_arguments(&transfer_argp, argc, argv, &transfer.arguments);
    int code = cluster_query_open(&transfer.cluster, transfer.arguments.path, false);
    if (code != 0) {
        return code;
    }
    run_transfer(&transfer);
    if (transfer.cluster.health.leader != 0 && (transfer.ended || transfer.arguments.json)) {
        code = print_transfer(&transfer);
    }
    return cluster_query_close(&transfer.cluster, code);
}

const struct command command_leader_show = {
    .name = "leader show",
    .summary = "Show which node is the leader",
    .argp = &show_argp,
    .run_argv = show_run,
};

const struct command command_leader_transfer = {
    .name = "leader transfer",
    .summary = "Transfer leadership to another node",
    .argp = &transfer_argp,
    .run_argv = transfer_run,
};

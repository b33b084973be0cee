/* cmd_upgrade.c: `thole upgrade`: raise the feature level of a cluster, which cannot be lowered
 * again.
 *
 * The leader decides: it asks every member which levels it knows, and appends the entry that raises
 * the level. This command first asks the leader whether the level can be raised, asks the user to
 * confirm, and then repeats the request until the level is in force. So it can be run again after
 * an interruption.
 */
#include "engine/base/clock.h"
#include "engine/base/level.h"
#include "engine/base/text/units.h"
#include "engine/tools/cluster/cluster_query.h"
#include "engine/tools/cluster/examine.h"
#include "engine/tools/cluster/health_retention.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/payload.h"

#include <stdio.h>
#include <unistd.h>

#define UPGRADE_TIMEOUT_S 5u /* For each of the two requests. */
#define UPGRADE_QUERY_NS  500000000u
#define UPGRADE_PAUSE_NS  20000000

struct upgrade {
    const char *path;
    bool confirmed; /* By --yes. */
    bool json;
    uint8_t remove; /* By --remove; 0: no node. */
    struct cluster_query cluster;
    struct wire_upgrade_reply reply; /* The latest; level 0: none was received. */
    bool raised;                     /* By this command. */
};

enum { KEY_JSON = 256, KEY_YES, KEY_REMOVE };

static const struct argp_option upgrade_options[] = {
    COMMAND_OPTION_CONFIG,
    {"yes", KEY_YES, NULL, 0, "Do not ask for a confirmation", 0},
    {"remove", KEY_REMOVE, "ID", 0,
     "Also remove this member, so that it need not answer or know the level", 0},
    {"json", KEY_JSON, NULL, 0, "Print one JSON object", 0},
    {0},
};

static error_t upgrade_parse(int key, char *value, struct argp_state *state)
{
    struct upgrade *upgrade = state->input;
    uint64_t node = 0;
    switch (key) {
    case KEY_YES:
        upgrade->confirmed = true;
        return 0;
    case KEY_REMOVE:
        if (upgrade->remove != 0) {
            argp_error(state, "--remove: an upgrade removes at most one member");
        }
        if (!units_parse_number(value, 1, NODE_ID_MAX, &node)) {
            argp_error(state, "--remove: `%s` is not a node's number, 1 to %u", value, NODE_ID_MAX);
        }
        upgrade->remove = (uint8_t)node;
        return 0;
    case KEY_JSON:
        upgrade->json = true;
        return 0;
    default:
        return command_parse_config(key, value, state, &upgrade->path);
    }
}

static const struct argp upgrade_argp = {
    .options = upgrade_options,
    .parser = upgrade_parse,
    .args_doc = "[-c FILE]",
    .doc = "Raise the feature level of a cluster to the newest one that its leader knows, if the "
           "versions of all members know it. The level cannot be lowered again: older versions "
           "cannot open the logs of a cluster at the new level, nor join it. Before that every "
           "node can return to the previous version. On a terminal the command asks for a "
           "confirmation; elsewhere it needs --yes. If the cluster is at that level already, "
           "nothing changes. docs/operating/upgrading.md describes an upgrade."
           "\vExit codes: 0 the level is in force; 1 a member does not know the level, the log is "
           "full, the voters differ in `retention`, the member cannot be removed, or the upgrade "
           "was not confirmed; 2 neither a "
           "terminal nor --yes; 4 there is no "
           "leader, a member does not answer, or the level was not seen in force in time.\n\n"
           "Example:\n  thole upgrade -c cluster.ini",
};

/* No reply was received. */
static void fault_no_answer(struct cluster_query *cluster)
{
    const struct health *health = &cluster->health;
    char line[HEALTH_LINE_BYTES];
    if (health->leader == 0) {
        fault_set(&cluster->fault, FAULT_UNAVAILABLE,
                  "the feature level is unchanged, because there is no leader: %.300s",
                  health_line(health, line));
        return;
    }
    fault_set(&cluster->fault, FAULT_FAILED,
              "node %u leads, and its version knows no feature levels: install a newer one there "
              "and on every node that `thole status -c %.100s` shows, restart them one by one, "
              "then repeat this command",
              health->leader, cluster->path);
}

/* Why the leader does not remove the node; NULL: the reply has another outcome. */
static const char *removal_refusal(const struct upgrade *upgrade)
{
    switch (upgrade->reply.outcome) {
    case WIRE_UPGRADE_NO_FOLLOWER:
        return upgrade->remove == upgrade->reply.leader
                   ? "it leads. Run `thole leader transfer` first"
                   : "it is not a member, or only a learner. `thole status` lists the members";
    case WIRE_UPGRADE_TOO_FEW:
        return "at least two voters must remain";
    case WIRE_UPGRADE_TOO_LATE:
        return "the feature level is raised already. Use `thole member remove`";
    default:
        return NULL;
    }
}

/* The reply says why the level is not raised. */
static void fault_refused(struct upgrade *upgrade)
{
    const struct wire_upgrade_reply *reply = &upgrade->reply;
    struct cluster_query *cluster = &upgrade->cluster;
    struct fault *fault = &cluster->fault;
    char names[HEALTH_NAMES_BYTES];
    if (removal_refusal(upgrade) != NULL) {
        fault_set(fault, FAULT_FAILED, "nothing was changed, because node %u cannot be removed: %s",
                  upgrade->remove, removal_refusal(upgrade));
    } else if (reply->outcome == WIRE_UPGRADE_OLDER) {
        fault_set(fault, FAULT_FAILED,
                  "the cluster stays at feature level %u: the version on %s does not know level "
                  "%u. Install a newer one there, restart it, then repeat this command",
                  reply->level, health_name_nodes(reply->nodes, names), reply->wanted);
    } else if (reply->outcome == WIRE_UPGRADE_ASKING) {
        fault_set(
            fault, FAULT_UNAVAILABLE,
            "the cluster stays at feature level %u: the leader gets no answer from %s, which may "
            "run a version that does not know level %u. Start it, then repeat this command. "
            "If one member is lost for good, add --remove ID",
            reply->level, health_name_nodes(reply->nodes, names), reply->wanted);
    } else if (reply->outcome == WIRE_UPGRADE_FULL && reply->level >= LEVEL_SNAPSHOTS) {
        fault_set(fault, FAULT_FAILED,
                  "the cluster stays at feature level %u: its log is full. Make room with `thole "
                  "trim`, then repeat this command",
                  reply->level);
    } else if (reply->outcome == WIRE_UPGRADE_FULL) {
        fault_set(fault, FAULT_FAILED,
                  "the cluster stays at feature level %u: its log is full, and level %u reserves "
                  "some space in it. Set `retention` in [storage] on every node, restart them one "
                  "by one, then repeat this command",
                  reply->level, reply->wanted);
    } else if (reply->outcome == WIRE_UPGRADE_BUSY && upgrade->remove != 0) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "the cluster stays at feature level %u: the voters other than node %u have not "
                  "caught up, or the leader is busy. See `thole status -c %.100s`, then repeat "
                  "this command",
                  reply->level, upgrade->remove, cluster->path);
    } else {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "feature level %u was not seen in force within %u s, but it may still come into "
                  "force: see `thole status -c %.100s`, then repeat this command",
                  reply->wanted, UPGRADE_TIMEOUT_S, cluster->path);
    }
}

/* Sets the fault if the voters' retentions differ. A leader of this version is busy meanwhile. */
static bool refuse_retentions(struct upgrade *upgrade)
{
    struct cluster_query *cluster = &upgrade->cluster;
    struct retention_survey survey;
    char text[HEALTH_NOTE_BYTES];
    examine_facts(&cluster->query,
                  query_select(&cluster->config, cluster->answers, query_is_reachable),
                  cluster->answers);
    if (!retention_survey_collect(&survey, &cluster->config, cluster->answers,
                                  cluster->health.leader) ||
        !retention_differs(&survey, survey.voters & ~(1ull << upgrade->remove), text)) {
        return false;
    }
    fault_set(&cluster->fault, FAULT_FAILED, "the cluster stays at feature level %u: %s",
              upgrade->reply.level, text);
    return true;
}

/* Ask the leader to raise the level to `level`, or with 0 only whether it can be raised, until the
 * reply is final or time is up. Returns whether the answer is yes; otherwise the fault is set. */
static bool request_upgrade(struct upgrade *upgrade, uint32_t level)
{
    struct cluster_query *cluster = &upgrade->cluster;
    const struct wire_upgrade request = {.level = level, .remove = upgrade->remove};
    uint64_t end_ns = query_waited_ns(&cluster->query) + UPGRADE_TIMEOUT_S * CLOCK_NS_PER_S;
    upgrade->reply = (struct wire_upgrade_reply){0};
    while (query_waited_ns(&cluster->query) < end_ns) {
        struct wire_upgrade_reply reply;
        cluster_query_status(cluster, UPGRADE_QUERY_NS);
        uint8_t leader = cluster->health.leader;
        if (leader != 0 &&
            query_upgrade(&cluster->query, leader, request, UPGRADE_QUERY_NS, &reply)) {
            upgrade->reply = reply;
            if (reply.outcome == WIRE_UPGRADE_DONE || reply.outcome == WIRE_UPGRADE_POSSIBLE) {
                return reply.outcome == WIRE_UPGRADE_DONE || !refuse_retentions(upgrade);
            }
            if (reply.outcome == WIRE_UPGRADE_OLDER || reply.outcome == WIRE_UPGRADE_FULL ||
                removal_refusal(upgrade) != NULL) {
                break;
            }
            if (reply.outcome == WIRE_UPGRADE_BUSY && refuse_retentions(upgrade)) {
                return false;
            }
        }
        clock_sleep_ns(UPGRADE_PAUSE_NS);
    }
    if (upgrade->reply.level == 0) {
        fault_no_answer(cluster);
    } else {
        fault_refused(upgrade);
    }
    return false;
}

/* Ask the user for a confirmation, unless --yes gave it. False: the fault is set. */
static bool confirm(struct upgrade *upgrade)
{
    const struct wire_upgrade_reply *reply = &upgrade->reply;
    if (upgrade->confirmed) {
        return true;
    }
    if (upgrade->remove != 0) {
        fprintf(stderr,
                "The upgrade removes node %u. The cluster may tolerate fewer failures until you "
                "add\nanother one with `thole member add`.\n",
                upgrade->remove);
    }
    if (isatty(STDIN_FILENO) != 1) {
        fault_set(&upgrade->cluster.fault, FAULT_USAGE,
                  "the cluster stays at feature level %u: every member knows level %u, but there "
                  "is no way back from it. Confirm the upgrade with --yes",
                  reply->level, reply->wanted);
        return false;
    }
    fprintf(stderr,
            "The cluster is at feature level %u, and every member knows level %u.\n"
            "There is no way back: versions that do not know level %u can neither open the logs "
            "of\nthis cluster afterwards nor join it.\n"
            "Raise it to level %u? [y/N] ",
            reply->level, reply->wanted, reply->wanted, reply->wanted);
    int answer = getchar();
    for (int rest = answer; rest != '\n' && rest != EOF;) {
        rest = getchar();
    }
    if (answer != 'y' && answer != 'Y') {
        fault_set(&upgrade->cluster.fault, FAULT_FAILED, "the cluster stays at feature level %u",
                  reply->level);
        return false;
    }
    return true;
}

/* The nodes of a reply with this outcome; of another reply none. */
static json_t *nodes_json(const struct wire_upgrade_reply *reply, enum wire_upgrade_outcome outcome)
{
    json_t *list = json_array();
    for (int id = 1; reply->outcome == outcome && id <= (int)NODE_ID_MAX; id++) {
        if ((reply->nodes >> id & 1) != 0) {
            json_array_append_new(list, json_integer(id));
        }
    }
    return list;
}

static int print_result(const struct upgrade *upgrade)
{
    const struct wire_upgrade_reply *reply = &upgrade->reply;
    if (upgrade->json) {
        return payload_print_json(
            json_pack("{s:I, s:I, s:b, s:o, s:o}", "level", (json_int_t)reply->level, "newest",
                      (json_int_t)reply->wanted, "raised", (int)upgrade->raised, "older",
                      nodes_json(reply, WIRE_UPGRADE_OLDER), "silent",
                      nodes_json(reply, WIRE_UPGRADE_ASKING)),
            JSON_COMPACT);
    }
    if (upgrade->cluster.fault.code == 0) {
        printf("the cluster is at feature level %u%s\n", reply->level,
               upgrade->raised ? "" : " already");
    }
    if (upgrade->cluster.fault.code == 0 &&
        (query_all_nodes(&upgrade->cluster.config) >> upgrade->remove & 1) != 0) {
        printf("node %u is not a member: stop it, and delete [node %u] from every configuration "
               "file\n",
               upgrade->remove, upgrade->remove);
    }
    return 0;
}

static int upgrade_run(int argc, char **argv)
{
    static struct upgrade upgrade; /* Large. */
    command_parse_arguments(&upgrade_argp, argc, argv, &upgrade);
    int code = cluster_query_open(&upgrade.cluster, upgrade.path, false);
    if (code != 0) {
        return code;
    }
    if (request_upgrade(&upgrade, 0) && upgrade.reply.outcome == WIRE_UPGRADE_POSSIBLE &&
        confirm(&upgrade)) {
        upgrade.raised = request_upgrade(&upgrade, upgrade.reply.wanted);
    }
    code = upgrade.reply.level != 0 ? print_result(&upgrade) : 0;
    return cluster_query_close(&upgrade.cluster, code);
}

const struct command command_upgrade = {
    .name = "upgrade",
    .summary = "Raise the feature level when every node runs a new version",
    .argp = &upgrade_argp,
    .run_argv = upgrade_run,
};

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
#include "engine/base/text/name.h"
#include "engine/tools/cluster/cluster_command.h"
#include "engine/tools/cluster/group_agreement.h"
#include "engine/tools/cluster/status_print.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/common/json_output.h"
#include "engine/tools/health/health_retention.h"

#include <stdio.h>
#include <unistd.h>

#define UPGRADE_TIMEOUT_S 5u /* For each of the two requests. */

struct upgrade {
    struct cluster_flags flags;
    bool confirmed;              /* By --yes, or for a lower group. */
    struct wire_upgrade request; /* With level 0 it only asks whether the level can be raised. */
    struct wire_upgrade_reply reply; /* The latest; level 0: none was received. */
    bool has_noted_large;            /* For a lower group. */
    uint32_t group_count; /* As the nodes reported it at the beginning; 0: none answered. */
    bool raised;          /* By this command. */
};

static int
read_removed_node(const struct option_row *row, const char *text, void *node, struct fault *fault)
{
    if (*(uint8_t *)node != 0) {
        return option_refuse(fault, "is one too many: an upgrade removes at most one member");
    }
    return option_read_number(row, text, node, fault);
}

static const struct option_row upgrade_options[] = {
    OPTION_CONFIG(struct upgrade, flags.path),
    OPTION_GROUP,
    {"yes", NULL, "Do not ask for a confirmation", OPTION_SWITCH(struct upgrade, confirmed)},
    {"remove", "ID", "Also remove this member, so that it need not answer or know the level",
     OPTION_WITHIN(struct upgrade, request.remove, read_removed_node, 1, NODE_ID_MAX)},
    OPTION_JSON(struct upgrade, flags.json),
    {0},
};

/* No reply was received. */
static void fault_no_answer(struct cluster_view *cluster)
{
    const struct health *health = &cluster->health;
    char line[HEALTH_LINE_BYTES];
    if (health->leader == 0) {
        fault_set(&cluster->fault, FAULT_UNAVAILABLE,
                  "the feature level is unchanged, because %s: %.300s",
                  health_name_no_leader(health), health_line(health, line));
        return;
    }
    fault_set(&cluster->fault, FAULT_FAILED,
              "node %u leads, and its version knows no feature levels: install a newer one there "
              "and on every node that `thole status -c %s` shows, restart them one by one, "
              "then repeat this command",
              health->leader, name_quoted(cluster->path).text);
}

/* Why the leader does not remove the node; NULL: the reply has another outcome. */
static const char *removal_refusal(const struct upgrade *upgrade)
{
    switch (upgrade->reply.outcome) {
    case WIRE_UPGRADE_NO_FOLLOWER:
        return upgrade->request.remove == upgrade->reply.leader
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
static void fault_refused(struct cluster_view *cluster, const struct upgrade *upgrade)
{
    const struct wire_upgrade_reply *reply = &upgrade->reply;
    struct fault *fault = &cluster->fault;
    char names[HEALTH_NAMES_BYTES];
    if (removal_refusal(upgrade) != NULL) {
        fault_set(fault, FAULT_FAILED, "nothing was changed, because node %u cannot be removed: %s",
                  upgrade->request.remove, removal_refusal(upgrade));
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
                  "the cluster stays at feature level %u: its log is full. " FULL_LOG_ADVICE
                  ". Then repeat this command",
                  reply->level);
    } else if (reply->outcome == WIRE_UPGRADE_FULL) {
        fault_set(fault, FAULT_FAILED,
                  "the cluster stays at feature level %u: its log is full, and level %u reserves "
                  "some space in it. Enlarge it with `thole log resize`, or set `retention` in "
                  "[storage] on every node and restart them one by one. Then repeat this command",
                  reply->level, reply->wanted);
    } else if (reply->outcome == WIRE_UPGRADE_BUSY && upgrade->request.remove != 0) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "the cluster stays at feature level %u: the voters other than node %u have not "
                  "caught up, or the leader is busy. See `thole status -c %s`, then repeat "
                  "this command",
                  reply->level, upgrade->request.remove, name_quoted(cluster->path).text);
    } else {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "feature level %u was not seen in force within %u s, but it may still come into "
                  "force: see `thole status -c %s`, then repeat this command",
                  reply->wanted, UPGRADE_TIMEOUT_S, name_quoted(cluster->path).text);
    }
}

/* Set the fault if the voters' retentions differ. A leader of this version is busy meanwhile. */
static void check_retentions(struct cluster_view *cluster, const struct upgrade *upgrade)
{
    struct retention_survey survey;
    char text[HEALTH_NOTE_BYTES];
    cluster_look(cluster, plan_facts);
    if (retention_survey_collect(&survey, &cluster->config, cluster->answers,
                                 cluster->health.leader) &&
        retention_differs(&survey, survey.voters & ~(1ull << upgrade->request.remove), text)) {
        fault_set(&cluster->fault, FAULT_FAILED, "the cluster stays at feature level %u: %s",
                  upgrade->reply.level, text);
    }
}

static bool try_upgrade(struct cluster_view *cluster, uint8_t leader, void *context)
{
    struct upgrade *upgrade = context;
    struct wire_frame frame = {.header.kind = WIRE_UPGRADE, .upgrade = upgrade->request};
    if (!cluster_exchange(cluster, leader, ASK_TIMEOUT_NS, &frame)) {
        return false;
    }
    upgrade->reply = frame.upgrade_reply;
    uint8_t outcome = upgrade->reply.outcome;
    if (outcome == WIRE_UPGRADE_OLDER || outcome == WIRE_UPGRADE_FULL ||
        removal_refusal(upgrade) != NULL) {
        fault_refused(cluster, upgrade);
    } else if (outcome == WIRE_UPGRADE_POSSIBLE || outcome == WIRE_UPGRADE_BUSY) {
        check_retentions(cluster, upgrade);
    }
    bool is_accepted = outcome == WIRE_UPGRADE_DONE || outcome == WIRE_UPGRADE_POSSIBLE;
    return is_accepted || cluster->fault.code != 0;
}

/* Ask the leader to raise the level to `level`, or with 0 only whether it can be raised. Returns
 * whether the answer is yes; otherwise the fault is set. */
static bool request_level(struct cluster_view *cluster, struct upgrade *upgrade, uint32_t level)
{
    upgrade->request.level = level;
    upgrade->reply = (struct wire_upgrade_reply){0};
    if (cluster_try_leader(cluster, UPGRADE_TIMEOUT_S * NS_PER_SEC, try_upgrade, upgrade)) {
        return cluster->fault.code == 0;
    }
    if (upgrade->reply.level == 0) {
        fault_no_answer(cluster);
    } else {
        fault_refused(cluster, upgrade);
    }
    return false;
}

static void note_large(struct upgrade *upgrade)
{
    if (upgrade->reply.level < LEVEL_LARGE && upgrade->reply.wanted >= LEVEL_LARGE &&
        !upgrade->has_noted_large) {
        upgrade->has_noted_large = true;
        fprintf(stderr,
                "note: level %u allows large records and batches, which programs for 0.4.0 and "
                "earlier cannot read. Run a writer that relies on EMSGSIZE with THOLE_LARGE=off\n",
                LEVEL_LARGE);
    }
}

/* Ask the user for a confirmation, unless --yes gave it. False: the fault is set. */
static bool confirm(struct cluster_view *cluster, struct upgrade *upgrade)
{
    const struct wire_upgrade_reply *reply = &upgrade->reply;
    note_large(upgrade);
    if (upgrade->confirmed) {
        return true;
    }
    if (upgrade->request.remove != 0) {
        fprintf(stderr,
                "The upgrade removes node %u. The cluster may tolerate fewer failures until you "
                "add\nanother one with `thole member add`.\n",
                upgrade->request.remove);
    }
    if (isatty(STDIN_FILENO) != 1) {
        fault_set(&cluster->fault, FAULT_USAGE,
                  "the cluster stays at feature level %u: every member knows level %u, but there "
                  "is no way back from it. Confirm the upgrade with --yes",
                  reply->level, reply->wanted);
        return false;
    }
    fprintf(stderr,
            "The cluster is at feature level %u, and every member knows level %u.\n"
            "There is no way back: versions that do not know level %u can neither open the logs "
            "of\nthis cluster afterwards nor join it.\n"
            "Raise it to level %u%s? [y/N] ",
            reply->level, reply->wanted, reply->wanted, reply->wanted,
            groups_is_one_of_many() ? ", in all groups" : "");
    int answer = getchar();
    for (int rest = answer; rest != '\n' && rest != EOF;) {
        rest = getchar();
    }
    if (answer != 'y' && answer != 'Y') {
        fault_set(&cluster->fault, FAULT_FAILED, "the cluster stays at feature level %u",
                  reply->level);
        return false;
    }
    upgrade->confirmed = true;
    return true;
}

/* Nodes that were silent at the beginning may run more groups than the file has. */
static bool covers_groups(struct cluster_view *cluster, const struct upgrade *upgrade)
{
    if (upgrade->group_count != 0 || groups_has_choice()) {
        return true;
    }
    cluster_look(cluster, plan_facts);
    return group_agreement_check(cluster, &cluster->fault) == 0;
}

static bool raise_level(struct cluster_view *cluster, void *context)
{
    struct upgrade *upgrade = context;
    upgrade->raised = false;
    if (request_level(cluster, upgrade, 0) && covers_groups(cluster, upgrade) &&
        upgrade->reply.outcome == WIRE_UPGRADE_POSSIBLE && confirm(cluster, upgrade)) {
        upgrade->raised = request_level(cluster, upgrade, upgrade->reply.wanted);
    }
    return cluster->fault.code == 0 || (upgrade->flags.json && upgrade->reply.level != 0);
}

static int print_level(struct cluster_view *cluster, void *context)
{
    const struct upgrade *upgrade = context;
    const struct wire_upgrade_reply *reply = &upgrade->reply;
    if (upgrade->flags.json) {
        json_t *object = output_object((struct output_member[]){
            {"level", output_number(reply->level)},
            {"newest", output_number(reply->wanted)},
            {"raised", json_boolean(upgrade->raised)},
            {"older", status_node_list(reply->outcome == WIRE_UPGRADE_OLDER ? reply->nodes : 0)},
            {"silent", status_node_list(reply->outcome == WIRE_UPGRADE_ASKING ? reply->nodes : 0)},
            {0},
        });
        return output_print_json(object, JSON_COMPACT);
    }
    uint8_t removed = upgrade->request.remove;
    printf("the cluster is at feature level %u%s\n", reply->level,
           upgrade->raised ? "" : " already");
    if (set_has(answers_all_nodes(&cluster->config), removed)) {
        printf("node %u is not a member: stop it, and delete [node %u] from every configuration "
               "file\n",
               removed, removed);
    }
    return 0;
}

static int upgrade_group(void *arguments)
{
    struct upgrade *upgrade = arguments;
    return cluster_run(&upgrade->flags, raise_level, print_level, upgrade);
}

static int upgrade_run(void *arguments)
{
    struct upgrade *upgrade = arguments;
    struct fault fault = {0};
    if (group_agreement_load(upgrade->flags.path, &upgrade->group_count, &fault) != 0) {
        return command_fail(&fault);
    }
    return groups_each(&(struct groups_job){groups_covered(), GROUPS_UNTIL_FAILURE,
                                            upgrade->flags.json, upgrade_group, upgrade});
}

const struct command command_upgrade = {
    .name = "upgrade",
    .summary = "Raise the feature level when every node runs a new version",
    .usage = "[-c FILE]",
    .help = "Raise the feature level of a cluster to the newest one that its leader knows, if the "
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
    .options = upgrade_options,
    .arguments = &(struct upgrade){.confirmed = false},
    .run = upgrade_run,
};

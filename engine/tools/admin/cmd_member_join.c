/* cmd_member_join.c: `thole member join`: make a running node a voter, whatever it takes of the
 * steps in member_steps.h. `thole start --join` runs this command unattended.
 *
 * Each attempt finds its step from what the leader and the node report, so the command can be
 * interrupted anywhere. It needs a leader, so it does nothing after a majority is lost. It never
 * removes a member that works, and never brings back a log that was removed.
 */
#include "engine/base/clock.h"
#include "engine/base/crc.h"
#include "engine/config/host_names.h"
#include "engine/tools/admin/member_steps.h"
#include "engine/tools/cluster/cluster_command.h"
#include "engine/tools/cluster/group_agreement.h"
#include "engine/tools/cluster/standing.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/common/own_node.h"

#include <stdio.h>
#include <string.h>

constexpr uint64_t PAUSE_FIRST_NS = 250'000'000; /* Between two attempts. It doubles. */
constexpr uint64_t PAUSE_LAST_NS = 4'000'000'000;
/* An attempt ends if the learner makes none for this long. */
constexpr uint64_t PROGRESS_NS = 10'000'000'000;
/* A usual start has no leader at first, which is no news. */
constexpr uint64_t QUIET_NS = 10'000'000'000;

struct group_join {
    bool is_done;
    bool may_be_added; /* This run has seen the log empty, and never as that of a member. */
    bool was_member;
    bool is_refused; /* For good. */
    struct fault fault;
    uint32_t printed_crc; /* Of the reason to wait that was printed last. */
};

struct join {
    const char *path;
    uint8_t node;
    bool accepts_trim;
    bool keeps_retention; /* Has no effect. */
    uint64_t timeout_ns;
    uint64_t begin_ns;
    struct group_join groups[GROUPS_MAX];
};

static const struct option_row join_options[] = {
    {nullptr, "ID", nullptr, OPTION_READ(struct join, node, own_node_read), .required = true},
    OPTION_CONFIG(struct join, path),
    {"accept-trim", nullptr, "Also if all nodes then keep fewer records, now or later",
     OPTION_SWITCH(struct join, accepts_trim)},
    {"keep-retention", nullptr, "The default: the node must not shorten the retention",
     OPTION_SWITCH(struct join, keeps_retention)},
    {"timeout", "DURATION", "Begin no further attempt after DURATION (no limit)",
     OPTION_DURATION(struct join, timeout_ns, 0, UINT64_MAX)},
    {0},
};

/* ---- One attempt in one group. Each function that returns false sets cluster->fault. ---- */

static bool refuse(struct group_join *group, struct member_steps *steps, const char *reason)
{
    group->is_refused = true;
    fault_set(&steps->cluster->fault, FAULT_FAILED, "node %u does not join: %s", steps->node,
              reason);
    return false;
}

static bool postpone(struct member_steps *steps, const char *reason)
{
    fault_set(&steps->cluster->fault, FAULT_UNAVAILABLE, "%s", reason);
    return false;
}

static bool add(struct member_steps *steps)
{
    if (!member_examine_node(steps)) {
        return false;
    }
    if (steps->store == 0) {
        return postpone(steps, "the node has stopped answering");
    }
    if (!member_check_room(steps) || !member_change(steps, RAFT_ADD, steps->node, 0)) {
        return false;
    }
    fprintf(stderr, "added node %u as a learner\n", steps->node);
    return true;
}

static bool promote(struct member_steps *steps)
{
    if (!set_has(steps->cluster->members.reply.voters, steps->node) &&
        !member_change(steps, RAFT_PROMOTE, steps->node, 0)) {
        return false;
    }
    fprintf(stderr, "node %u has joined as a voter\n", steps->node);
    return true;
}

/* A new leader has heard no member yet, so the old log also gets the chance to answer here. */
static bool is_old_log_alive(const struct cluster_view *cluster, const struct standing *standing)
{
    const struct node_answer *answer =
        answers_find(&cluster->config, cluster->answers, standing->node);
    return standing->member.is_working ||
           (answer != nullptr && answer->reachable && answer->store == standing->member.store);
}

/* An entry that adds the node may be truncated after it has got entries. So a log that was empty
 * earlier in this run may be added too, unless it has been a member since. */
static bool
admit(struct group_join *group, struct member_steps *steps, const struct standing *found)
{
    struct cluster_view *cluster = steps->cluster;
    bool is_outsider = found->kind == STANDING_OUTSIDER;
    group->may_be_added = !group->was_member && (group->may_be_added || found->own.reply.empty);
    if (!group->may_be_added) {
        return refuse(group, steps,
                      is_outsider ? "it was removed from the cluster. Stop it, or bring it back "
                                    "with `thole member add` and `thole member promote`"
                                  : "its log has entries, and another log has replaced it. Stop "
                                    "it, or admit it with `thole member replace`");
    }
    if (!is_outsider && is_old_log_alive(cluster, found)) {
        return postpone(steps, "another process with this id is a member, and still works");
    }
    if (!group_agreement_covers(cluster) || !member_find_leader(steps)) {
        return false;
    }
    steps->old = is_outsider ? 0 : steps->node;
    bool is_added = is_outsider ? add(steps) : member_replace(steps);
    const struct wire_member *member = member_list_find(&cluster->members, steps->node);
    group->was_member = member != nullptr && member->store == found->own.sender.store &&
                        cluster->members.reply.committed;
    return is_added && promote(steps);
}

static bool advance(struct group_join *group, struct member_steps *steps)
{
    static struct standing found; /* Large. */
    struct cluster_view *cluster = steps->cluster;
    char text[STANDING_TEXT_BYTES];
    cluster_look(cluster, plan_status);
    standing_find(cluster, steps->node, &found);
    switch (found.kind) {
    case STANDING_SILENT:
    case STANDING_NO_LEADER:
    case STANDING_LEAVING:
        return postpone(steps, standing_explain(&found, text));
    case STANDING_OTHER_LOG:
        return refuse(group, steps, "it has begun another log. See `thole status`");
    case STANDING_OUTSIDER:
    case STANDING_OTHER_STORE:
        return admit(group, steps, &found);
    case STANDING_LEARNER:
        group->was_member |= cluster->members.reply.committed;
        return promote(steps);
    case STANDING_NOT_FOLLOWING:
    case STANDING_NO_QUORUM:
    case STANDING_LAGS:
    case STANDING_NO_COMMITS:
    case STANDING_ELSEWHERE:
    case STANDING_COUNTS:
        break;
    }
    return cluster->members.reply.committed || postpone(steps, "a change is in progress");
}

/* The client is new each time, so that it has the newest addresses and keys. */
static void attempt(const struct join *join, struct group_join *group)
{
    struct cluster_set set = {0};
    group->fault = (struct fault){0};
    if (cluster_set_add(&set, groups_current(), join->path, &group->fault) != 0) {
        return;
    }
    struct cluster_view *cluster = set.views[0];
    const struct config_node *self =
        &cluster->config.nodes[answers_slot_of(&cluster->config, join->node)];
    struct member_steps steps = {
        .cluster = cluster,
        .node = join->node,
        .address = self->address,
        .wait_ns = PROGRESS_NS,
        .accepts_trim = join->accepts_trim,
        .is_joining = true,
    };
    standing_address_text(self, steps.text);
    if (self->address.port == 0) {
        config_host_fault(groups_file(), self, &cluster->fault);
    } else {
        group->is_done = advance(group, &steps) && cluster->denied.code == 0;
    }
    group->fault = cluster->denied.code != 0 ? cluster->denied : cluster->fault;
    cluster_set_close(&set);
}

/* ---- All groups. ---- */

static bool is_over(const struct join *join)
{
    return clock_now_ns() - join->begin_ns >= join->timeout_ns;
}

/* Returns 0 if the group needs no further attempt. Each reason to wait is printed once. */
static int advance_group(void *context)
{
    struct join *join = context;
    struct group_join *group = &join->groups[groups_current()];
    if (!group->is_done && !group->is_refused) {
        attempt(join, group);
    }
    if (group->is_done || group->is_refused) {
        return 0;
    }
    uint32_t crc = crc32c(0, group->fault.text, strlen(group->fault.text));
    bool is_news = group->fault.code == FAULT_FAILED || clock_now_ns() - join->begin_ns >= QUIET_NS;
    if (is_news && !is_over(join) && crc != group->printed_crc) {
        fprintf(stderr, "node %u waits to join: %s\n", join->node, group->fault.text);
        group->printed_crc = crc;
    }
    return FAULT_UNAVAILABLE;
}

static int print_outcome(void *context)
{
    const struct group_join *group = &((struct join *)context)->groups[groups_current()];
    return group->is_done ? 0 : command_fail(&group->fault);
}

static int join_run(void *arguments)
{
    struct join *join = arguments;
    struct fault fault = {0};
    join->begin_ns = clock_now_ns();
    if (groups_load_for_node(join->path, &fault) != 0 ||
        own_node_resolve(groups_file(), &join->node, &fault) != 0) {
        return command_fail(&fault);
    }
    if (answers_slot_of(groups_file(), join->node) == groups_file()->node_count) {
        fault_set(&fault, FAULT_USAGE,
                  "%.200s has no [node %u]: add that section, with its address", join->path,
                  join->node);
        return command_fail(&fault);
    }
    struct groups_job job = {groups_covered(), GROUPS_IN_TURN, false, advance_group, join};
    for (uint64_t pause_ns = PAUSE_FIRST_NS;; pause_ns = min_u64(2 * pause_ns, PAUSE_LAST_NS)) {
        if (groups_each(&job) == 0 || is_over(join)) {
            break;
        }
        clock_sleep_ns(pause_ns);
        groups_renew_addresses();
    }
    job.run = print_outcome;
    return groups_each(&job);
}

const struct command command_member_join = {
    .name = "member join",
    .summary = "Make a new or emptied node a voter",
    .usage = "ID [-c FILE]",
    .help = "Make the node ID, which runs at its address in the file, a voter of every group. ID "
            "may be `auto`, as with `thole start`. A node with an empty log is added, or replaces "
            "the member with its id if that does not work. A learner is promoted. The command "
            "tries again until it has succeeded, and prints what it waits for.\n\n"
            "It refuses a node that was removed and still has its log. It waits while there is no "
            "leader, and while all nodes would then keep fewer records, as with a log that is too "
            "small for the retention."
            "\vExit codes: 0 the node is a voter; 1 it is refused; after --timeout that of the "
            "last attempt, such as 4 without a leader.\n\n"
            "Example:\n  thole member join 4 -c cluster.ini",
    .options = join_options,
    .arguments = &(struct join){.timeout_ns = UINT64_MAX},
    .run = join_run,
};

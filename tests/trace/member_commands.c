/* member_commands.c: the commands of a script for changes of the members and for snapshots.
 *
 *   change ID add|promote|remove|move NODE   request a change at node ID, and propose it;
 *   change ID replace NODE old=NODE          `add` names the store id unless `unnamed` follows
 *   members [IDS]                            print the configuration in force at these nodes
 *   format ID                                a stopped node gets an empty log with a new store id
 *   report FROM TO                           FROM reports its configuration to TO
 *   expire ID                                the node forgets the report
 *   trim ID INDEX                            trim the entries up to INDEX
 *   snapshot FROM TO INDEX                   TO receives the snapshot of FROM at INDEX
 *   installed ID                             the accepted snapshot is durable
 *
 * The first store id of node N is 100 + N, and each `format` adds 100.
 */
#include "engine/raft/quorum.h"
#include "tests/trace/trace.h"
#include "tests/trace/words.h"

#include <inttypes.h>
#include <string.h>

static const char *const result_names[] = {"refused", "accepted", "known", "wait"};

static enum raft_change_kind word_change(uint32_t at)
{
    static const char *const names[RAFT_CHANGE_KIND_COUNT] = {"add", "promote", "remove", "replace",
                                                              "move"};

    for (uint32_t kind = 0; at < word_count && kind < RAFT_CHANGE_KIND_COUNT; kind++) {
        if (strcmp(words[at], names[kind]) == 0) {
            return (enum raft_change_kind)kind;
        }
    }
    trace_stop("change", "no such kind");
}

void run_change(void)
{
    static const char *const refusals[RAFT_CHANGE_OUTCOME_COUNT] = {
        [RAFT_CHANGE_NOT_LEADER] = "not the leader",
        [RAFT_CHANGE_TOO_EARLY] = "too early",
        [RAFT_CHANGE_IN_PROGRESS] = "a change is in progress",
        [RAFT_CHANGE_IS_MEMBER] = "a member already",
        [RAFT_CHANGE_NO_MEMBER] = "no member",
        [RAFT_CHANGE_IS_VOTER] = "a voter already",
        [RAFT_CHANGE_NO_VOTER] = "no voter",
        [RAFT_CHANGE_LAST_VOTER] = "the last voter",
        [RAFT_CHANGE_TOO_MANY_VOTERS] = "too many voters",
        [RAFT_CHANGE_TOO_MANY_MEMBERS] = "too many members",
        [RAFT_CHANGE_LAGS] = "the learner lags",
        [RAFT_CHANGE_NO_QUORUM] = "no quorum",
    };
    uint8_t id = word_node(1);
    struct raft_change change = {.kind = word_change(2), .node = word_node(3)};
    struct raft_configuration next;

    change.old = option("old") != nullptr ? (uint8_t)number(option("old")) : RAFT_NO_NODE;
    if (change.kind == RAFT_ADD && !flag("unnamed")) {
        change.store = cluster.nodes[change.node].store;
    }
    enum raft_change_outcome outcome = raft_change_prepare(cluster.nodes[id].raft, &change, &next);
    if (outcome != RAFT_CHANGE_OK) {
        trace_print("refused: %s\n", refusals[outcome]);
    } else if (!configuration_is_valid(&next) ||
               cluster_propose(&cluster, id, &next) != RAFT_ACCEPTED) {
        trace_stop("change", "an allowed change cannot be proposed");
    }
}

/* A store id is printed unless it is the node's first one. */
static void print_set(const char *name, raft_set set, const struct raft_configuration *of)
{
    for (raft_set rest = set; rest != 0; rest &= rest - 1) {
        const struct raft_member *member = &of->members[configuration_slot(of, set_first(rest))];
        trace_print("%s%u", rest == set ? name : ",", member->id);
        if (of->index > 0 && member->store != 100u + member->id) {
            trace_print("(store %" PRIu64 ")", member->store);
        }
    }
}

void run_members(void)
{
    for (raft_set rest = word_nodes(1); rest != 0; rest &= rest - 1) {
        const struct cluster_node *node = &cluster.nodes[set_first(rest)];
        if (!node->up) {
            continue;
        }
        const struct raft_configuration *in_force = raft_configuration(node->raft);
        trace_print("%u: index %" PRIu64, set_first(rest), in_force->index);
        print_set(" voters ", in_force->voters, in_force);
        print_set(" outgoing ", in_force->outgoing, in_force);
        print_set(" learners ", in_force->learners, in_force);
        trace_print("%s%s%s\n",
                    in_force->index > raft_commit_index(node->raft) ? ", uncommitted" : "",
                    raft_is_joining(node->raft) ? ", joining" : "",
                    raft_is_removed(node->raft) ? ", removed" : "");
    }
}

void run_format(void)
{
    cluster_format(&cluster, word_node(1));
}

void run_report(void)
{
    const struct cluster_node *from = &cluster.nodes[word_node(1)];
    struct raft_report report = {.sender = {word_node(1), from->store},
                                 .configuration = *raft_configuration(from->raft)};
    struct raft_event event = {
        .kind = RAFT_EVENT_REPORT, .now_ns = cluster.now_ns, .report = &report};

    report.committed = report.configuration.index <= raft_commit_index(from->raft);
    trace_print("%s\n", result_names[cluster_step(&cluster, word_node(2), &event)]);
}

void run_expire(void)
{
    cluster_event(&cluster, word_node(1), RAFT_EVENT_REPORT_EXPIRED);
}

void run_trim(void)
{
    cluster.nodes[word_node(1)].disk.start_index = word_number(2);
    cluster_trim_to(&cluster, word_node(1), word_number(2));
}

void run_snapshot(void)
{
    enum raft_result result =
        cluster_snapshot(&cluster, word_node(1), word_node(2), word_number(3));

    trace_print("%s\n", result_names[result]);
}

void run_installed(void)
{
    cluster_snapshot_durable(&cluster, word_node(1));
}

/* health_members.c: see health_members.h. */
#include "engine/tools/cluster/health_members.h"

#include "engine/base/assert.h"
#include "engine/base/level.h"
#include "engine/tools/cluster/health_address.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- Two logs, or two leaders. ---- */

static bool has_other_log(const struct query_answer *answer)
{
    return (answer->reachable && answer->stray == QUERY_OTHER_LOG) || answer->is_displaced;
}

static bool has_conflict(const struct query_answer *answer)
{
    return answer->reachable && answer->stray == QUERY_CONFLICT;
}

static bool is_outdated_leader(const struct query_answer *answer)
{
    return answer->reachable && answer->stray == QUERY_OUTDATED_LEADER;
}

void health_note_strays(struct health *health,
                        const struct config *config,
                        const struct query_answer *answers)
{
    char names[HEALTH_NAMES_BYTES];
    char others[HEALTH_NAMES_BYTES];
    raft_set conflict = query_select(config, answers, has_conflict);
    raft_set other_logs = query_select(config, answers, has_other_log);
    raft_set leaders = query_select(config, answers, is_outdated_leader);
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (has_conflict(&answers[i])) {
            health_note(
                health,
                "two logs: that of %s is not that of %s, and neither has a majority of this "
                "file's nodes, so clients use none. Start the nodes that are missing. Format "
                "nothing before you have compared the logs with `thole log diff`",
                health_name_nodes(answers[i].same_log, names),
                health_name_nodes(conflict & ~answers[i].same_log, others));
            break;
        }
    }
    if (other_logs != 0) {
        health_note(health,
                    "two logs: another log than the cluster's is served at this file's address of "
                    "%s. Stop what runs there. Clients may have appended to it, so save it with "
                    "`thole log backup` before you format it with a file that lists a member",
                    health_name_nodes(other_logs, names));
    }
    if (leaders != 0) {
        health_note(
            health,
            "a second leader: %s leads with members that the cluster has changed since (its "
            "disk is an old copy, or it is cut off). Stop it, and compare its log with that "
            "of a member with `thole log diff`",
            health_name_nodes(leaders, names));
    }
}

/* ---- Members that differ. ---- */

/* The members that most nodes report; on a tie those of the larger cluster. 0: no node answers. */
static raft_set find_usual_members(const struct config *config, const struct query_answer *answers)
{
    raft_set usual = 0;
    uint32_t most = 0;
    for (uint32_t i = 0; i < config->node_count; i++) {
        raft_set members = answers[i].status.voters;
        uint32_t count = 0;
        for (uint32_t k = 0; k < config->node_count; k++) {
            count += answers[k].reachable && answers[k].status.voters == members;
        }
        bool larger = __builtin_popcountll(members) > __builtin_popcountll(usual);
        if (answers[i].reachable && (count > most || (count == most && larger))) {
            usual = members;
            most = count;
        }
    }
    return usual;
}

static void note_other_members(struct health *health,
                               uint32_t id,
                               const struct wire_status_reply *status,
                               raft_set members)
{
    char own[HEALTH_NAMES_BYTES];
    char usual[HEALTH_NAMES_BYTES];
    health->mismatch = true;
    if (status->bootstrapped && status->voters == (members | 1ull << id)) {
        health_note(health,
                    "node %u is not a member for the other nodes: if it was removed, stop it and "
                    "delete [node %u] from every configuration file",
                    id, id);
        return;
    }
    const char *remedy = "correct its configuration file and restart it";
    if (status->bootstrapped && status->voters == 1ull << id && health->level >= LEVEL_MEMBERS) {
        remedy = "it began its log alone. Add the other nodes to it with `thole member add`";
    } else if (status->bootstrapped) {
        remedy = "its log was started with another file; save it with `thole backup`, and format "
                 "it anew";
    }
    health_note(health, "node %u has other members (%s) than the other nodes (%s): %s", id,
                health_name_nodes(status->voters, own), health_name_nodes(members, usual), remedy);
}

void health_note_mismatch(struct health *health,
                          const struct config *config,
                          const struct query_answer *answers)
{
    if (health->has_members) {
        health_note_moved_member(health, config, answers);
        return;
    }
    char names[HEALTH_NAMES_BYTES];
    raft_set listed = query_all_nodes(config);
    raft_set members = find_usual_members(config, answers);
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (answers[i].reachable && answers[i].status.voters != members) {
            note_other_members(health, config->nodes[i].id, &answers[i].status, members);
        }
    }
    if ((members & ~listed) != 0) {
        health->mismatch = true;
        health_note(health,
                    "this file has no address for %s of the cluster: add the [node] section",
                    health_name_nodes(members & ~listed, names));
    }
    if (members != 0 && (listed & ~members) != 0) {
        bool is_silent =
            (listed & ~members & ~query_select(config, answers, query_is_reachable)) != 0;
        const char *remedy = is_silent
                                 ? ". Start it before you change anything: it may have another log"
                             : health->level >= LEVEL_MEMBERS ? ". `thole member add` adds a node"
                                                              : "";
        health->mismatch = true;
        health_note(health, "in this file, but not a member of the cluster: %s%s",
                    health_name_nodes(listed & ~members, names), remedy);
    }
    /* Nodes that this file does not list, but that treat one of its nodes as a member. */
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct wire_status_reply *status = &answers[i].status;
        raft_set others = status->strangers & ~status->voters & ~members & ~listed;
        if (answers[i].reachable && others != 0) {
            health->mismatch = true;
            health_note(health,
                        "the members differ: node %u is a member for %s, which this file does not "
                        "list",
                        config->nodes[i].id, health_name_nodes(others, names));
            break;
        }
    }
    health_note_addresses(health, config, answers);
}

static void warn_file(struct health *health, const struct config *config, raft_set outsiders)
{
    char names[HEALTH_NAMES_BYTES];
    raft_set unlisted = 0;
    raft_set moved = 0;
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct config_node *node = &config->nodes[i];
        raft_set bit = node->is_learned ? 1ull << node->id & ~outsiders : 0;
        unlisted |= node->given == 0 ? bit : 0;
        moved |= node->given != 0 ? bit : 0;
        outsiders &= node->is_learned && node->given == 0 ? ~(1ull << node->id) : ~0ull;
    }
    if ((unlisted | moved) != 0) {
        health_warn(health, "this file has %s for %s of the cluster: see `thole member list`",
                    moved == 0      ? "no address"
                    : unlisted == 0 ? "an outdated address"
                                    : "no address, or an outdated one,",
                    health_name_nodes(unlisted | moved, names));
    }
    if (outsiders != 0) {
        health_warn(health,
                    "in this file, but not a member of the cluster: %s. `thole member add` adds a "
                    "node",
                    health_name_nodes(outsiders, names));
    }
}

/* The cluster works while the files name the place of a member, but new nodes would miss it. */
static void warn_elsewhere(struct health *health,
                           const struct config *config,
                           const struct query_answer *answers)
{
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct config_node *node = &config->nodes[i];
        struct nic_address replicated = answers[i].member_address;
        if (answers[i].reachable && replicated.port != 0 &&
            !nic_address_equal(replicated, node->address)) {
            char here[NIC_ADDRESS_BYTES];
            char there[NIC_ADDRESS_BYTES];
            health_warn(health,
                        "node %u answers at %s, but the cluster has %s for it: restart it there, "
                        "or use `thole member move`",
                        node->id, nic_address_text(node->address, here),
                        nic_address_text(replicated, there));
            return;
        }
    }
}

/* A learner that catches up lacks records, too, but it advances. */
static void note_learner(struct health *health,
                         uint8_t id,
                         const struct query_answer *learner,
                         const struct wire_status_reply *leader)
{
    if ((leader->strangers >> id & 1) != 0) {
        health_note(health,
                    "node %u, a learner, gets no records: its log has another store id than the "
                    "cluster expects. Run `thole member remove %u`, and add it again",
                    id, id);
    } else if (learner->status.leader == 0 || (learner->lags && !learner->advances)) {
        health_note(health,
                    "node %u, a learner, gets no records: it has %" PRIu64 " of %" PRIu64
                    " committed entries. Check its disk, its `size`, and the network from node %u",
                    id, learner->status.commit_index, leader->commit_index, health->leader);
    }
}

void health_note_others(struct health *health,
                        const struct config *config,
                        const struct query_answer *answers)
{
    char names[HEALTH_NAMES_BYTES];
    raft_set learners = 0;
    raft_set outsiders = 0;
    const struct wire_status_reply *leader = NULL;
    for (uint32_t i = 0; i < config->node_count; i++) {
        leader = config->nodes[i].id == health->leader ? &answers[i].status : leader;
    }
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (answers[i].stray != QUERY_NO_STRAY) {
            continue;
        }
        uint8_t id = config->nodes[i].id;
        outsiders |= answers[i].member == QUERY_OUTSIDER ? 1ull << id : 0;
        if (answers[i].member == QUERY_LEARNER && answers[i].reachable) {
            learners |= 1ull << id;
            if (leader != NULL) {
                note_learner(health, id, &answers[i], leader);
            }
        } else if (answers[i].member == QUERY_LEARNER) {
            health_note(health,
                        "node %u, a learner, does not answer: start it, or remove it with `thole "
                        "member remove %u`",
                        id, id);
        }
    }
    if (learners != 0) {
        health_warn(health, "a learner does not vote: %s. `thole member promote` makes it a voter",
                    health_name_nodes(learners, names));
    }
    if (health->has_members) {
        warn_file(health, config, outsiders);
        warn_elsewhere(health, config, answers);
    }
}

/* ---- Logs that are new. ---- */

/* The node's log has a committed entry. */
static bool has_old_log(const struct query_answer *answer)
{
    return answer->reachable && answer->status.bootstrapped;
}

static bool has_new_log(const struct query_answer *answer)
{
    return answer->reachable && !answer->status.bootstrapped;
}

void health_note_lost_majority(struct health *health,
                               const struct config *config,
                               const struct query_answer *answers)
{
    raft_set old = query_select(config, answers, has_old_log);
    raft_set new = query_select(config, answers, has_new_log);
    bool lost = 2u * (uint32_t)__builtin_popcountll(new) > config->node_count;
    if (health->available || health->mismatch || old == 0 || !lost) {
        return;
    }
    char names[HEALTH_NAMES_BYTES];
    char others[HEALTH_NAMES_BYTES];
    health_note(health,
                "the logs of %s are new, but %s served before: the old log has no majority any "
                "more. Save it with `thole backup --node %d`, and restore it into a new cluster",
                health_name_nodes(new, names), health_name_nodes(old, others),
                __builtin_ctzll(old));
}

/* ---- Voters that do not follow. ---- */

/* Whether another note says why the node cannot follow. */
static bool is_explained(const struct health *health,
                         const struct query_answer *answer,
                         const struct wire_status_reply *leader,
                         uint8_t id)
{
    const struct wire_status_reply *status = &answer->status;
    raft_set named = leader->strangers | leader->behind | leader->rolled_back | leader->waiting |
                     health->diverged;
    return !answer->reachable || (named >> id & 1) != 0 || (leader->voters >> id & 1) == 0 ||
           status->faulty || status->has_threshold ||
           (status->voters != leader->voters && !health->has_members);
}

/* `unheard`: the node's replies do not reach the leader. */
static void note_follower(struct health *health,
                          uint32_t id,
                          const struct query_answer *answer,
                          const struct wire_status_reply *leader,
                          bool unheard)
{
    const struct wire_status_reply *status = &answer->status;
    if (status->role == WIRE_LEADER) {
        health_note(health, "node %u believes that it leads, in the older term %" PRIu64, id,
                    status->term);
    } else if (status->leader == 0) {
        health_note(health,
                    "node %u hears no leader: check the network from node %u, the leader, to it",
                    id, health->leader);
    } else if (status->leader != health->leader || status->term != leader->term) {
        health_note(health,
                    "node %u follows node %u in term %" PRIu64 ", not node %u in term %" PRIu64, id,
                    status->leader, status->term, health->leader, leader->term);
    } else if (unheard) {
        health_note(health,
                    "node %u follows, but its answers do not reach node %u, the leader: check the "
                    "network between them",
                    id, health->leader);
    } else if (answer->lags) {
        health_note(health,
                    "node %u lags behind: it has %" PRIu64 " of %" PRIu64 " committed entries", id,
                    status->commit_index, leader->commit_index);
    }
}

void health_note_followers(struct health *health,
                           const struct config *config,
                           const struct query_answer *answers,
                           const struct wire_status_reply *leader)
{
    raft_set unheard = 0;
    for (uint32_t i = 0; i < config->node_count; i++) {
        bool leads = config->nodes[i].id == health->leader;
        unheard |= leads && answers[i].facts.known ? answers[i].facts.unheard : 0;
    }
    for (uint32_t i = 0; leader != NULL && leader->bootstrapped && i < config->node_count; i++) {
        uint8_t id = config->nodes[i].id;
        if (id != health->leader && !is_explained(health, &answers[i], leader, id)) {
            note_follower(health, id, &answers[i], leader, (unheard >> id & 1) != 0);
        }
    }
}

/* ---- Warnings. ---- */

void health_warn_full(struct health *health,
                      const struct config *config,
                      const struct query_answer *answers,
                      const struct wire_status_reply *leader)
{
    uint32_t fullest = 0;
    uint8_t node = 0;
    bool refuses = leader != NULL && leader->full;
    for (uint32_t i = 0; !refuses && i < config->node_count; i++) {
        const struct query_facts *facts = &answers[i].facts;
        uint32_t percent = query_full_percent(facts);
        if (percent >= HEALTH_FULL_PERCENT && percent > fullest && facts->retention_bytes == 0) {
            fullest = percent;
            node = config->nodes[i].id;
        }
    }
    if (fullest > 0) {
        health_warn(health,
                    "the log of node %u is %u %% full: set `retention` in [storage] before appends "
                    "are refused",
                    node, fullest);
    }
}

void health_warn_names(struct health *health,
                       const struct config *config,
                       const struct query_answer *answers)
{
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct query_answer *leader = &answers[i];
        uint64_t names = leader->names;
        if (config->nodes[i].id != health->leader || leader->names_max == 0 ||
            names * 100 < (uint64_t)leader->names_max * HEALTH_NAMES_PERCENT) {
            continue;
        }
        if (leader->level >= LEVEL_SESSIONS) {
            health_warn(health,
                        "the cluster remembers %u of %u session names, and refuses new ones when "
                        "all are taken: end unused ones with `thole sessions --end NAME`",
                        leader->names, leader->names_max);
        } else if (leader->names == leader->names_max) {
            health_warn(health,
                        "the cluster remembers %u session names and forgets one for each new one; "
                        "lines repeated under a forgotten name are appended again. `thole upgrade` "
                        "ends that",
                        leader->names_max);
        }
    }
}

void health_warn_readers(struct health *health,
                         const struct config *config,
                         const struct query_answer *answers)
{
    char readers[HEALTH_READERS_BYTES];
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct query_answer *leader = &answers[i];
        if (config->nodes[i].id == health->leader && leader->passed.count > 0) {
            health_warn(health,
                        "a trim has passed %s: the log begins at offset %" PRIu64
                        ". `thole position NAME --forget` removes a position",
                        health_name_readers(&leader->passed, readers), leader->status.start_offset);
        }
        if (config->nodes[i].id == health->leader && leader->threatened.count > 0) {
            health_warn(health,
                        "a trim will soon pass %s: let it read on, or raise `retention` in "
                        "[storage]",
                        health_name_readers(&leader->threatened, readers));
        }
    }
}

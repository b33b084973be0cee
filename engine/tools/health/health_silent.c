/* health_silent.c: explains why nodes do not answer. See health_rules.h.
 *
 * A silent node that runs may be overloaded. Its end would move the load to the others, so no note
 * advises that before an overload is ruled out.
 */
#include "engine/tools/health/health_rules.h"

#include "engine/client/protocol/unavailable.h"
#include "engine/identity/node_mark.h"

#include <inttypes.h>
#include <stdio.h>

static bool may_listen(const struct node_answer *answer)
{
    return answer->probe == ANSWER_PROBE_NO_REPLY;
}

static bool is_remote(const struct health_nodes *nodes, uint32_t slot)
{
    return !ip_is_loopback(nodes->config->nodes[slot].address.ip);
}

static bool is_cut_off_here(const struct node_answer *answer)
{
    return answer->has_bypass_mark || answer->send_error != 0;
}

/* A change of the members needs a majority of the voters. */
static bool can_replace(const struct health *health)
{
    return health->has_members && 2 * health->reachable_count > health->node_count;
}

void health_note_silent(struct health *health, const struct health_nodes *nodes, uint32_t slot)
{
    const struct node_answer *answer = &nodes->answers[slot];
    uint32_t id = nodes->ids[slot];
    bool may_lack_keys = answer->was_asked_with_key;
    if (answer_has_stopped_group(answer)) {
        return;
    }
    if (answer->refuses_key) {
        health_add(health, FINDING_key_refused,
                   "node %u refuses this command, so its keys or modes differ from those of the "
                   "others: give all nodes the same key file",
                   id);
    } else if (answer_is_overloaded(answer) && !answer->stopped) {
        health_add(health, FINDING_node_silent,
                   "node %u runs, but its load keeps it from answering", id);
    } else if (answer->group == ANSWER_GROUP_SILENT) {
        health_add(health, FINDING_node_silent,
                   "node %u does not answer in this group, but in another: it may still be reading "
                   "the log, or be overloaded; otherwise check the group's disk and UDP port, and "
                   "the node's `groups` and --group",
                   id);
    } else if (answer->pid != 0 && answer->stopped) {
        health_add(health, FINDING_node_silent,
                   "node %u does not answer: its process %ld is stopped; resume it with `kill "
                   "-CONT %ld`",
                   id, answer->pid, answer->pid);
    } else if (answer->has_bypass_mark) {
        health_add(health, FINDING_node_silent, "node %u does not answer here: it %s", id,
                   answer->has_shared_mark ? NODE_MARK_SHARED_TEXT : NODE_MARK_BYPASS_TEXT);
    } else if (answer->send_error != 0) {
        const struct nic_send_error error = {answer->send_error,
                                             nodes->config->nodes[slot].address};
        health_add(health, FINDING_node_silent, "node %u does not answer: %s", id,
                   unavailable_send_error(error, (char[UNAVAILABLE_SEND_ERROR_BYTES]){}));
    } else if (answer->pid != 0) {
        char young[80] = "";
        if (answer->age_s <= HEALTH_START_S) {
            (void)snprintf(young, sizeof young,
                           "it started %u s ago and may still be reading the log; otherwise ",
                           (uint32_t)answer->age_s);
        }
        health_add(health, FINDING_node_silent,
                   "node %u does not answer, but its process %ld runs and has its log open: "
                   "%s%scheck %sits disk, the firewall and its address in the file. Restart it "
                   "only if its messages do not say that it is overloaded",
                   id, answer->pid,
                   may_lack_keys && health->reachable_count == 0
                       ? "perhaps " UNAVAILABLE_WITHOUT_KEYS "; "
                       : "",
                   young, may_lack_keys && health->reachable_count > 0 ? "that it has keys, " : "");
    } else if (may_listen(answer)) {
        health_add(health, FINDING_node_silent,
                   "node %u does not answer: its machine is not reachable, a firewall drops UDP, "
                   "it is overloaded or "
                   "hangs, %sor a node of another cluster uses its address%s",
                   id, may_lack_keys ? "it has no keys, " : "",
                   can_replace(health) ? ". Only if it is lost for good: `thole member replace`"
                                       : "");
    } else {
        health_add(health, FINDING_node_silent,
                   "node %u does not answer: start it with `thole start -c FILE --node %u`%s", id,
                   id,
                   answer->probe == ANSWER_PROBE_REFUSED
                       ? (is_remote(nodes, slot) ? ". If it runs, a firewall rejects UDP" : "")
                       : ", or check why it hangs and whether it is overloaded");
    }
}

/* A learner that follows a leader shows that the voters serve, so a recovery would split the log.
 */
void health_note_only_learners(struct health *health, const struct health_nodes *nodes)
{
    char names[HEALTH_NAMES_BYTES];
    uint64_t end_offset = 0;
    uint32_t leader = 0;
    for (uint32_t i = 0; i < nodes->count; i++) {
        if (set_has(health->learners, nodes->ids[i])) {
            const struct wire_status_reply *status = &nodes->answers[i].status;
            end_offset = max_u64(status->end_offset, end_offset);
            leader = status->leader != 0 ? status->leader : leader;
            health->term = max_u64(status->term, health->term);
            health->level = max_u32(answer_level(&nodes->answers[i], REPORT_level), health->level);
        }
    }
    const char *who = set_count(health->learners) == 1 ? "a learner answers" : "learners answer";
    health_name_nodes(health->learners, names);
    if (leader != 0) {
        health_add(
            health, FINDING_node_silent,
            "only %s (%s), which still follows node %u: the voters have just failed, or "
            "cannot be reached from here. Repeat this command before you consider `thole recover`",
            who, names, leader);
        return;
    }
    health_add(health, FINDING_node_silent,
               "only %s (%s), with committed records before offset %" PRIu64 ". A learner cannot "
               "lead: check the mounts of the voters and start them, or repair the network to "
               "them. Only if they are lost for good, stop the learner and create a new cluster "
               "from its log with `thole recover`",
               who, names, end_offset);
}

void health_note_all_silent(struct health *health, const struct health_nodes *nodes)
{
    char addresses[UNAVAILABLE_ADDRESSES_BYTES];
    bool is_explained = (nodes->with_process | nodes->overloaded |
                         answers_select(nodes->config, nodes->answers, is_cut_off_here)) != 0;
    bool may_run = answers_select(nodes->config, nodes->answers, may_listen) != 0;
    unavailable_addresses(nodes->config, 0, addresses);
    bool is_noted = health->learners != 0;
    if (!is_explained && !is_noted) {
        health_add(
            health, FINDING_node_silent,
            "no node answers at %s: %s%sno node runs there, or it has another [cluster] id%s. "
            "Start a stopped one with `thole start -c FILE --node N`",
            addresses, may_run || is_remote(nodes, 0) ? "a firewall blocks UDP, " : "",
            may_run ? "they are overloaded, " : "",
            may_run && nodes->answers[0].was_asked_with_key ? ", or " UNAVAILABLE_WITHOUT_KEYS
                                                            : "");
    }
    for (uint32_t i = 0; i < nodes->count; i++) {
        health_note_silent(health, nodes, i);
    }
    if (is_explained && !is_noted) {
        health_add(health, FINDING_node_silent, "no node answers at %s", addresses);
    }
    health->implied_count += is_explained && !is_noted ? 1 : nodes->count;
}

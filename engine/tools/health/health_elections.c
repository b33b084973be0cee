/* health_elections.c: what delays an election: slow disks, and missing lifelines. See
 * health_rules.h. */
#include "engine/tools/health/health_rules.h"

#include "engine/base/report/lifeline_state.h"
#include "engine/base/text/units.h"

#include <stdio.h>

#define OWN_ADDRESS_REMEDY "set `lifeline` in [node N] to an address of the kernel"

/* The candidate saves its vote first, and the voters then save theirs. */
bool health_note_slow_votes(struct health *health, const struct health_nodes *nodes)
{
    if (2 * set_count(nodes->reachable) <= nodes->count || nodes->cannot_lead == nodes->reachable) {
        return false; /* Fast disks would elect no leader either. */
    }
    char names[HEALTH_NAMES_BYTES];
    char duration[UNITS_TEXT_BYTES];
    raft_set slow = 0;
    uint64_t longest_ns = 0;
    for (uint32_t i = 0; i < nodes->count; i++) {
        const struct node_answer *answer = &nodes->answers[i];
        if (answer->reachable &&
            answer_exceeds(answer, REPORT_election_write_ns, nodes->config->election_min_ns / 2)) {
            slow |= set_of(nodes->ids[i]);
            longest_ns = max_u64(answer_number(answer, REPORT_election_write_ns), longest_ns);
        }
    }
    if (slow != 0) {
        health_add(health, FINDING_no_leader,
                   "no leader: the election waits for the disk of %s, where saving a vote takes up "
                   "to %s. Check that disk",
                   health_name_nodes(slow, names), units_format_duration(longest_ns, duration));
    }
    return slow != 0;
}

void health_warn_lifelines(struct health *health, const struct health_nodes *nodes)
{
    static const char *const causes[LIFELINE_STATES] = {
        [LIFELINE_OFF] = "`lifeline = off` or `--lifeline off`",
        [LIFELINE_OWN_ADDRESS] = ("the DPDK port has its own address: " OWN_ADDRESS_REMEDY),
        [LIFELINE_NO_LISTENER] = "cannot listen: see the node's messages",
        [LIFELINE_NO_CONNECTION] = "no connection to the leader: let firewalls and NATs pass TCP",
    };
    if (nodes->leader == nullptr || nodes->count < LIFELINE_VOTERS_MIN) {
        return;
    }
    raft_set in[LIFELINE_STATES] = {0};
    for (uint32_t i = 0; i < nodes->count; i++) {
        const struct node_answer *answer = &nodes->answers[i];
        if (answer->reachable && answer_has(answer, REPORT_lifeline) &&
            answer->status.leader == health->leader &&
            answer_number(answer, REPORT_lifeline) < LIFELINE_STATES) {
            in[answer_number(answer, REPORT_lifeline)] |= set_of(nodes->ids[i]);
        }
    }
    /* If no node can have a lifeline, the operator has chosen that and needs no warning. */
    if ((in[LIFELINE_WORKS] | in[LIFELINE_NO_LISTENER] | in[LIFELINE_NO_CONNECTION]) == 0) {
        health->no_lifelines = in[LIFELINE_OWN_ADDRESS] != 0
                                   ? "the DPDK ports have their own addresses: " OWN_ADDRESS_REMEDY
                               : in[LIFELINE_OFF] != 0 ? causes[LIFELINE_OFF]
                                                       : nullptr;
        return;
    }
    if (!set_has(in[LIFELINE_WORKS], health->leader)) {
        in[LIFELINE_NO_CONNECTION] = 0; /* The leader's own cause explains it. */
    }
    char text[LIFELINE_STATES * HEALTH_NOTE_BYTES];
    size_t at = 0;
    for (uint32_t state = LIFELINE_OFF; state < LIFELINE_STATES; state++) {
        char names[HEALTH_NAMES_BYTES];
        if (in[state] != 0) {
            at += (size_t)snprintf(text + at, sizeof text - at, "%s%s (%s)", at > 0 ? ", " : "",
                                   health_name_nodes(in[state], names), causes[state]);
        }
    }
    if (at > 0) {
        health_add(health, FINDING_lifeline_missing,
                   "a leader's crash may cost an election timeout: no TCP lifeline on %s", text);
    }
}

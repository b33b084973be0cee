/* thole_status.c: the public library gets the status of the nodes, and their number of groups. */
#include "engine/client/thole_request.h"

#include "engine/base/min_max.h"

#include <errno.h>

static_assert(THOLE_NODES_MAX >= NODES_MAX, "a status holds every node");
static_assert((int)THOLE_LEADER == (int)WIRE_LEADER, "roles are those of the wire");
static_assert((int)THOLE_LEARNER == (int)WIRE_LEARNER, "roles are those of the wire");

static struct thole_node make_node(const struct client_node *node,
                                   const struct survey_answer *answer)
{
    const struct wire_status_reply *status = &answer->status;
    struct thole_node found = {
        .id = node->id,
        .reachable = answer->ask.state == ASK_ANSWERED,
        .role = (enum thole_role)status->role,
        .durable = status->durable,
        .degraded = status->degraded,
        .term = status->term,
        .commit_index = status->commit_index,
        .durable_index = status->durable_index,
        .start_offset = status->start_offset,
        .end_offset = status->end_offset,
    };
    char text[NIC_ADDRESS_BYTES];
    size_t bytes = strlen(nic_address_text(node->address, text));
    memcpy(found.address, text, bytes < sizeof found.address ? bytes : 0);
    return found;
}

int thole_node_address(const struct thole *client, uint8_t id, char text[THOLE_NODE_ADDRESS_BYTES])
{
    static_assert(THOLE_NODE_ADDRESS_BYTES >= NIC_ADDRESS_BYTES, "it holds any address");
    text[0] = '\0';
    if (!client_has_node(client->core, id)) {
        return -ENOENT;
    }
    (void)nic_address_text(client_address(client->core, id), text);
    return 0;
}

int request_status(struct thole_request *request)
{
    struct thole *client = request->client;
    struct survey *survey = &request->survey;
    if (request->phase == PHASE_NEW) {
        request->phase = PHASE_ACTING;
        survey_begin(survey, (struct survey_config){client->core, INT64_MAX});
    }
    /* A refused key is no error here: such a node counts as unreachable. */
    if (client->groups != nullptr && client->groups->is_refused) {
        return thole_fail_denied(client);
    }
    (void)survey_poll(survey, request->limit.polled_ns);
    bool checks_groups =
        client_is_held(client->core) || client_defers(client->core, request->begun_ns);
    if ((survey->is_active || checks_groups) && !wait_limit_is_over(&request->limit, 0)) {
        return -EINPROGRESS;
    }
    struct thole_status *status = &request->answer.status;
    struct client_node nodes[NODES_MAX];
    *status = (struct thole_status){.node_count = client_members(client->core, nodes)};
    uint64_t leader_term = 0;
    raft_set strays = log_identity_strays(client_log(client->core));
    for (uint32_t i = 0; i < status->node_count; i++) {
        const struct survey_answer *answer = survey_answer_of(survey, nodes[i].id);
        status->nodes[i] = make_node(&nodes[i], answer);
        /* A replaced leader may not know that yet, so the highest term counts. */
        bool leads = answer->ask.state == ASK_ANSWERED && answer->status.role == WIRE_LEADER &&
                     (strays >> nodes[i].id & 1) == 0;
        if (leads && answer->status.term > leader_term) {
            leader_term = answer->status.term;
            status->leader = nodes[i].id;
            status->available = answer->status.accepts_proposals;
        }
    }
    return 0;
}

int request_group_count(struct thole_request *request)
{
    if (request->phase == PHASE_NEW) {
        request->phase = PHASE_ACTING;
        ask_report(&request->ask, request_leader(request), REPORT_FACTS, &request->report);
        return -EINPROGRESS;
    }
    struct group_tally tally = {0};
    group_tally_add(&tally, &request->report);
    request->answer.value = max_u32(tally.most, tally.begun);
    return 0;
}

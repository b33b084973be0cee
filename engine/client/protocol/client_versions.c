/* client_versions.c: finds out which nodes know MEMBERS and the frames of LEVEL_CLIENTS, and their
 * admission numbers.
 *
 * Every version answers STATS, so the question costs an older node no dropped frame. A node may
 * restart as another version, so an answer holds for one incarnation.
 */
#include "engine/client/protocol/client_internal.h"

#include "engine/base/level.h"
#include "engine/base/min_max.h"
#include "engine/wire/report.h"

__attribute__((cold, noinline)) void
client_request_version(struct client *client, uint32_t slot, uint64_t now_ns)
{
    struct node_version *version = &client->versions[slot];
    if (now_ns < version->request_ns) {
        return;
    }
    version->request_ns = client_repeat_ns(client, now_ns, CLIENT_RETRY_FIRST_NS);
    struct wire_frame frame = {.header = {.kind = WIRE_STATS, .token = client->next_token++}};
    version->token = frame.header.token;
    client_queue(client, &frame, slot);
    client_flush(client);
}

bool client_node_is_current(const struct client *client, uint8_t node)
{
    uint32_t slot = client_slot(client, node);
    return slot < client->config.node_count && client->versions[slot].is_current;
}

bool client_node_knows_batches(const struct client *client, uint8_t node)
{
    ASSERT(client_has_node(client, node));
    return client->versions[client_slot(client, node)].level >= LEVEL_BATCHES;
}

bool client_node_knows_large(const struct client *client, uint8_t node)
{
    ASSERT(client_has_node(client, node));
    return client->versions[client_slot(client, node)].level >= LEVEL_LARGE;
}

bool client_leader_names_next(const struct client *client)
{
    return client->versions[client->leader_slot].level >= LEVEL_WANTS_NEXT;
}

bool client_leader_answers_early(const struct client *client)
{
    return client->versions[client->leader_slot].answers_early;
}

bool client_node_lists_members(const struct client *client, uint8_t node)
{
    ASSERT(client_has_node(client, node));
    return !client->versions[client_slot(client, node)].lacks_members;
}

bool client_node_is_older(const struct client *client, uint8_t node)
{
    uint32_t slot = client_slot(client, node);
    return !client->config.negotiates ||
           (slot < client->config.node_count && client->versions[slot].is_known &&
            !client->versions[slot].is_current);
}

bool client_negotiate(struct client *client, uint8_t node, uint64_t now_ns)
{
    uint32_t slot = node == 0 ? client->leader_slot : client_slot(client, node);
    ASSERT(slot < client->config.node_count);
    if (UNLIKELY(!client->versions[slot].is_known) && client->config.negotiates) {
        client_request_version(client, slot, now_ns);
    }
    return client->versions[slot].is_current;
}

bool client_had_restarted(const struct client *client, raft_set nodes, uint64_t sent_ns)
{
    for (raft_set rest = nodes; rest != 0; rest &= rest - 1) {
        uint64_t since_ns = client->versions[client_slot(client, set_first(rest))].since_ns;
        if (since_ns < sent_ns || since_ns - sent_ns > IDENTITY_WINDOW_NS) {
            return false;
        }
    }
    return (nodes & ~client->log.own) == 0;
}

bool client_version_is_open(const struct client *client)
{
    return client->config.negotiates && !client->versions[client->leader_slot].is_known;
}

uint64_t client_admission(const struct client *client)
{
    uint64_t admission = client->versions[client->leader_slot].admission;
    return admission != 0 ? admission : 1;
}

static uint32_t leader_term(const struct client *client)
{
    return (uint32_t)(client->versions[client->leader_slot].admission / wire_first_admission(1));
}

void client_raise_term(const struct client *client, struct client_term *term)
{
    const uint32_t log = client_log_number(client);
    const uint32_t before = term->log == log ? term->term : 0;
    *term = (struct client_term){log, max_u32(leader_term(client), before)};
}

bool client_node_may_lack(const struct client *client, uint8_t node, struct client_term committed)
{
    return committed.log == client_log_number(client) &&
           (node != client_leader(client) || leader_term(client) < committed.term);
}

bool client_lacks_admission(const struct client *client)
{
    const struct node_version *version = &client->versions[client->leader_slot];
    return client_version_is_open(client) || (version->is_current && version->admission == 0);
}

static void note_admission(struct node_version *version, const struct wire_frame *frame)
{
    if (frame->header.kind == WIRE_STATUS_REPLY) {
        uint64_t first = wire_first_admission(frame->status_reply.term);
        version->admission = max_u64(first, version->admission);
    } else if (frame->header.kind == WIRE_REPLY && frame->reply.detail != 0 &&
               (frame->reply.status == WIRE_BUSY || frame->reply.status == WIRE_FULL)) {
        version->admission = frame->reply.detail;
    }
}

/* Every version reports what it knows in the first page of STATS. */
__attribute__((cold, noinline)) static void read_features(struct node_version *version,
                                                          const struct wire_frame *reply)
{
    struct report report = {0};
    report_receive(&report, reply, NULL);
    version->level = report_number_or(&report, REPORT_level_known, LEVEL_FIRST);
    version->answers_early = report_number_or(&report, REPORT_early, 0) != 0;
}

void client_meet_process(struct client *client)
{
    client->counters.processes_met++;
    client->is_held |= client->checks_groups;
}

void client_versions_receive(struct client *client, const struct wire_frame *frame, uint64_t now_ns)
{
    const struct wire_header *header = &frame->header;
    uint32_t slot = client_slot(client, header->from);
    if (slot == client->config.node_count) {
        return;
    }
    struct node_version *version = &client->versions[slot];
    bool is_same_store = header->from_store == version->store;
    /* A lower incarnation usually marks a late frame, but the node may also have restarted on an
     * old disk. So accept a reply `busy`, which that node repeats until the client uses its
     * admission number. Also accept the reply to a request that left after the higher incarnation
     * was heard. */
    bool is_awaited = version->token != 0 && header->token == version->token;
    bool is_busy = header->kind == WIRE_REPLY && frame->reply.status == WIRE_BUSY;
    if (is_same_store && header->from_incarnation < version->incarnation && !is_busy &&
        !is_awaited && !version->needs_recheck) {
        return; /* A late frame. */
    }
    if (!is_same_store || header->from_incarnation != version->incarnation) {
        *version =
            (struct node_version){.store = header->from_store,
                                  .incarnation = header->from_incarnation,
                                  .since_ns = now_ns,
                                  .request_ns = version->store != 0 ? 0 : version->request_ns};
        /* The new process has a new port, which may accept larger frames. */
        client->paths[slot].size.target_bytes = client->nic->frame_bytes_max;
        /* Two processes may answer in turn under the id of a removed node, for ever. */
        if (client_is_member(client, header->from)) {
            client_meet_process(client);
        } else {
            client->members.joined &= ~set_of(header->from);
        }
    }
    note_admission(version, frame);
    if (header->kind == WIRE_STATS_REPLY) {
        read_features(version, frame);
        client_note_family(client, frame);
        version->is_known = true;
        version->needs_recheck = false;
        version->is_current = version->level >= LEVEL_CLIENTS && client->config.negotiates;
        version->lacks_members = version->level < LEVEL_MEMBERS;
    }
}

void client_recheck_version(struct client *client, uint8_t node)
{
    ASSERT(client_has_node(client, node));
    struct node_version *version = &client->versions[client_slot(client, node)];
    version->is_known = false;
    version->request_ns = version->needs_recheck ? version->request_ns : 0;
    version->needs_recheck = true;
}

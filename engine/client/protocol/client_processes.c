/* client_processes.c: notes which process each node runs, and its admission number. */
#include "engine/client/protocol/client_internal.h"

#include "engine/base/min_max.h"

bool client_had_restarted(const struct client *client, raft_set nodes, uint64_t sent_ns)
{
    for (raft_set rest = nodes; rest != 0; rest &= rest - 1) {
        uint64_t since_ns = client->processes[client_slot(client, set_first(rest))].since_ns;
        if (since_ns < sent_ns || since_ns - sent_ns > IDENTITY_WINDOW_NS) {
            return false;
        }
    }
    return (nodes & ~client->log.own) == 0;
}

uint64_t client_admission(const struct client *client)
{
    uint64_t admission = client->processes[client->leader_slot].admission;
    return admission != 0 ? admission : 1;
}

static uint32_t leader_term(const struct client *client)
{
    return (uint32_t)(client->processes[client->leader_slot].admission / wire_first_admission(1));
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
    return client->processes[client->leader_slot].admission == 0;
}

static void note_admission(struct node_process *process, const struct wire_frame *frame)
{
    if (frame->header.kind == WIRE_STATUS_REPLY) {
        uint64_t first = wire_first_admission(frame->status_reply.term);
        process->admission = max_u64(first, process->admission);
    } else if (frame->header.kind == WIRE_REPLY && frame->reply.detail != 0 &&
               (frame->reply.status == WIRE_BUSY || frame->reply.status == WIRE_FULL)) {
        process->admission = frame->reply.detail;
    }
}

void client_meet_process(struct client *client)
{
    client->counters.processes_met++;
    client->is_held |= client->checks_groups;
}

/* A lower incarnation usually marks a late frame, but the node may also have restarted on an old
 * disk. Two replies show that: the claim, which the client requests after any frame of an unknown
 * incarnation, and `busy`, which a leader repeats until the client uses its admission number. */
static bool proves_incarnation(const struct client *client, const struct wire_frame *frame)
{
    const struct wire_header *header = &frame->header;
    return header->kind == WIRE_MEMBERS_REPLY
               ? header->token == client->claims.token + CLAIM_TOKEN
               : header->kind == WIRE_REPLY && frame->reply.status == WIRE_BUSY;
}

void client_processes_receive(struct client *client,
                              const struct wire_frame *frame,
                              uint64_t now_ns)
{
    const struct wire_header *header = &frame->header;
    uint32_t slot = client_slot(client, header->from);
    if (slot == client->config.node_count) {
        return;
    }
    struct node_process *process = &client->processes[slot];
    bool is_same_store = header->from_store == process->store;
    if (is_same_store && header->from_incarnation < process->incarnation &&
        !proves_incarnation(client, frame)) {
        return;
    }
    if (!is_same_store || header->from_incarnation != process->incarnation) {
        *process = (struct node_process){.store = header->from_store,
                                         .incarnation = header->from_incarnation,
                                         .since_ns = now_ns};
        /* The new process has a new port, which may accept larger frames. */
        client->paths[slot].size.target_bytes = client->nic->frame_bytes_max;
        /* Two processes may answer in turn under the id of a removed node, for ever. */
        if (client_is_member(client, header->from)) {
            client_meet_process(client);
        } else {
            client->members.joined &= ~set_of(header->from);
        }
    }
    note_admission(process, frame);
}

/* model_nodes.c: see model_nodes.h. */
#include "tests/support/client/model_nodes.h"

#include "engine/base/level.h"

#include <string.h>

constexpr raft_set VOTERS = (2u << MODEL_NODES) - 2;

static bool is_lost(void *context, struct nic_address, struct nic_address, const uint8_t *)
{
    struct model_nodes *nodes = context;
    return prng_chance(&nodes->prng, nodes->lose_ppm);
}

void model_nodes_open(struct model_nodes *nodes, uint64_t seed)
{
    *nodes = (struct model_nodes){.format_count = 1, .term = 1, .leader = 1};
    loop_net_open(&nodes->net, MODEL_NODES + MODEL_CLIENTS, FRAME_BYTES_USUAL);
    prng_init(&nodes->prng, seed);
    prng_init(&nodes->net.prng, seed + 1);
    nodes->net.lose = is_lost;
    nodes->net.context = nodes;
}

void model_nodes_close(struct model_nodes *nodes)
{
    loop_net_close(&nodes->net);
}

void model_nodes_elect(struct model_nodes *nodes, uint8_t leader)
{
    nodes->term++;
    nodes->leader = leader;
}

void model_nodes_format(struct model_nodes *nodes)
{
    nodes->format_count++;
    nodes->term = 1;
}

uint8_t model_nodes_hint(const struct model_nodes *nodes, uint8_t node)
{
    if (nodes->has_new_disk[node]) {
        return 0;
    }
    return nodes->leader_hints[node] != 0 ? nodes->leader_hints[node] : nodes->leader;
}

/* The store id that the configuration names for this node. */
static uint64_t member_store(const struct model_nodes *nodes, uint8_t node)
{
    return 100 * nodes->format_count + node;
}

static struct nic_address address_of(const struct model_nodes *nodes, uint8_t node)
{
    return nodes->net.ports[node - 1].nic.self;
}

struct wire_header model_nodes_header(const struct model_nodes *nodes, uint8_t node)
{
    return (struct wire_header){
        .from = node,
        .cluster = MODEL_CLUSTER,
        .from_store = member_store(nodes, node) + (nodes->has_new_disk[node] ? MODEL_NODES : 0),
        .from_incarnation = 1,
    };
}

struct wire_frame model_nodes_reply(const struct model_nodes *nodes,
                                    const struct model_request *request,
                                    enum wire_kind kind)
{
    struct wire_frame reply = {.header = model_nodes_header(nodes, request->node)};
    reply.header.kind = (uint8_t)kind;
    reply.header.to_incarnation = request->frame.header.from_incarnation;
    reply.header.token = request->frame.header.token;
    return reply;
}

static struct wire_frame decode(struct wire_self receiver, const uint8_t *data, uint32_t bytes)
{
    struct wire_frame frame;
    struct wire_counters counters = {};
    receiver.cluster = MODEL_CLUSTER;
    const enum wire_reason reason = wire_decode(&receiver, data, bytes, &frame, &counters);
    ASSERT(reason == WIRE_DROP_ok);
    return frame;
}

void model_nodes_send(struct model_nodes *nodes,
                      struct nic_address to,
                      const struct wire_frame *frame)
{
    alignas(8) uint8_t bytes[FRAME_BYTES_USUAL];
    const uint32_t head_bytes = wire_encode(frame, bytes);
    if (frame->payload_bytes > 0) {
        memcpy(bytes + head_bytes, frame->payload, frame->payload_bytes);
    }
    const struct nic_send send = {
        .to = to, .head = bytes, .head_bytes = head_bytes + frame->payload_bytes};
    /* The client would drop an invalid frame, and the test would take that for a loss. */
    (void)decode((struct wire_self){.incarnation = frame->header.to_incarnation}, bytes,
                 send.head_bytes);
    (void)nic_tx_burst(&nodes->net.ports[frame->header.from - 1].nic, &send, 1);
}

static void answer_status(struct model_nodes *nodes, const struct model_request *request)
{
    const uint8_t node = request->node;
    const bool leads = node == nodes->leader;
    struct wire_frame reply = model_nodes_reply(nodes, request, WIRE_STATUS_REPLY);
    reply.status_reply = (struct wire_status_reply){
        .role = leads ? WIRE_LEADER : WIRE_FOLLOWER,
        .leader = model_nodes_hint(nodes, node),
        .bootstrapped = !nodes->has_new_disk[node],
        .accepts_proposals = leads,
        .term = nodes->has_new_disk[node] ? 0 : nodes->term,
        .voters = VOTERS,
    };
    model_nodes_send(nodes, request->from, &reply);
}

static void answer_members(struct model_nodes *nodes, const struct model_request *request)
{
    uint8_t payload[WIRE_MEMBERS_BYTES_MAX];
    struct wire_frame reply = model_nodes_reply(nodes, request, WIRE_MEMBERS_REPLY);
    if (nodes->has_new_disk[request->node]) {
        reply.members_reply.empty = true;
        model_nodes_send(nodes, request->from, &reply);
        return;
    }
    struct wire_member members[MODEL_NODES];
    for (uint8_t node = 1; node <= MODEL_NODES; node++) {
        members[node - 1] = (struct wire_member){
            .store = member_store(nodes, node), .address = address_of(nodes, node), .id = node};
    }
    reply.members_reply = (struct wire_members_reply){
        .index = 1,
        .log_id = nodes->format_count,
        .voters = VOTERS,
        .level = LEVEL_NEWEST,
        .count = MODEL_NODES,
        .leader = model_nodes_hint(nodes, request->node),
        .bootstrapped = true,
        .committed = true,
    };
    wire_members_write(&reply, members, "", request->frame.members.wants_ipv6, payload);
    model_nodes_send(nodes, request->from, &reply);
}

static void answer_path(struct model_nodes *nodes, const struct model_request *request)
{
    struct wire_frame reply = model_nodes_reply(nodes, request, WIRE_PATH_REPLY);
    reply.path_reply.frame_bytes = FRAME_BYTES_USUAL;
    wire_pad(&reply, wire_head_bytes(WIRE_PATH) + request->frame.payload_bytes);
    model_nodes_send(nodes, request->from, &reply);
}

/* Returns false if the request is for the model. */
static bool answer(struct model_nodes *nodes, const struct model_request *request)
{
    switch (request->frame.header.kind) {
    case WIRE_STATUS:
        answer_status(nodes, request);
        return true;
    case WIRE_MEMBERS:
        answer_members(nodes, request);
        return true;
    case WIRE_PATH:
        answer_path(nodes, request);
        return true;
    default:
        return false;
    }
}

void model_nodes_poll(struct model_nodes *nodes, model_receive receive, void *context)
{
    for (uint8_t node = 1; node <= MODEL_NODES; node++) {
        struct nic *nic = &nodes->net.ports[node - 1].nic;
        struct nic_frame received;
        while (nic_rx_burst(nic, &received, 1) == 1) {
            const struct model_request request = {
                node, received.from,
                decode((struct wire_self){.node = node}, received.data, received.bytes)};
            const bool arrives =
                !nodes->dead[node] && request.frame.header.kind != nodes->lost_kind;
            if (arrives && !answer(nodes, &request)) {
                receive(context, &request);
            }
            nic_rx_release(nic, &received, 1);
        }
    }
}

struct client_config model_nodes_client(const struct model_nodes *nodes, uint64_t id)
{
    struct client_config config = {
        .cluster = MODEL_CLUSTER,
        .id = id,
        .node_count = MODEL_NODES,
        .read_timeout_ns = CLIENT_READ_TIMEOUT_NS,
        .seed = id,
        .watches_log = true,
        .follows_members = true,
    };
    for (uint8_t node = 1; node <= MODEL_NODES; node++) {
        config.nodes[node - 1] = (struct client_node){node, address_of(nodes, node)};
    }
    return config;
}

struct nic *model_nodes_client_port(struct model_nodes *nodes, uint32_t client)
{
    ASSERT(client < MODEL_CLIENTS);
    return &nodes->net.ports[MODEL_NODES + client].nic;
}

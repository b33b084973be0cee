/* model_nodes.h: the three nodes that the models of a cluster share, and their network.
 *
 * The test decides which node leads and which ones are dead. The nodes answer the requests with
 * which a client finds its log, its leader and its frame size. Other frames go to the model.
 * Unlike a replica, a new leader does not announce itself to clients.
 */
#ifndef TESTS_SUPPORT_CLIENT_MODEL_NODES_H
#define TESTS_SUPPORT_CLIENT_MODEL_NODES_H

#include "engine/base/prng.h"
#include "engine/client/protocol/client.h"
#include "tests/support/loop_nic.h"

constexpr uint64_t MODEL_CLUSTER = 0x9f3c;
constexpr uint8_t MODEL_NODES = 3;
constexpr uint32_t MODEL_CLIENTS = 2;

/* The arrays are indexed by node id. */
struct model_nodes {
    struct loop_net net; /* The nodes have the first ports, and the clients the next ones. */
    struct prng prng;
    uint32_t lose_ppm;     /* In both directions. */
    uint8_t lost_kind;     /* All requests of this kind are lost; 0: none. */
    uint64_t format_count; /* The log id and the store ids follow from it. */
    uint64_t term;
    uint8_t leader;                        /* 0: none. */
    uint8_t leader_hints[MODEL_NODES + 1]; /* The leader that a node names; 0: `leader`. */
    bool dead[MODEL_NODES + 1];            /* A dead node does not answer. */
    bool has_new_disk[MODEL_NODES + 1];    /* The node has another store id, and an empty log. */
};

/* A valid frame of a client. */
struct model_request {
    uint8_t node; /* The receiver. */
    struct nic_address from;
    struct wire_frame frame;
};

typedef void (*model_receive)(void *context, const struct model_request *request);

/* Node 1 leads. `nodes` must not move afterwards. */
void model_nodes_open(struct model_nodes *nodes, uint64_t seed);
void model_nodes_close(struct model_nodes *nodes);

/* Begin a new term with this leader; 0: none. */
void model_nodes_elect(struct model_nodes *nodes, uint8_t leader);

/* Give the nodes new store ids and a new log id. */
void model_nodes_format(struct model_nodes *nodes);

/* Receive all frames that have arrived. Those that are not answered here go to `receive`. */
void model_nodes_poll(struct model_nodes *nodes, model_receive receive, void *context);

/* The leader that this node names. */
uint8_t model_nodes_hint(const struct model_nodes *nodes, uint8_t node);

/* The members of a header that name this node as the sender. */
struct wire_header model_nodes_header(const struct model_nodes *nodes, uint8_t node);

/* A reply to the request, of which only the header is set. */
struct wire_frame model_nodes_reply(const struct model_nodes *nodes,
                                    const struct model_request *request,
                                    enum wire_kind kind);

/* Send a frame from the node that its header names. */
void model_nodes_send(struct model_nodes *nodes,
                      struct nic_address to,
                      const struct wire_frame *frame);

/* A client that chooses its log and learns the members, as the library's does. */
struct client_config model_nodes_client(const struct model_nodes *nodes, uint64_t id);
struct nic *model_nodes_client_port(struct model_nodes *nodes, uint32_t client);

#endif

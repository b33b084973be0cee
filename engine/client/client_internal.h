/* client_internal.h: the state of a client, for client.c, which sends frames and receives replies,
 * for client_leader.c, which presumes a leader, for client_log.c, which knows which log the nodes
 * serve, and for client_members.c, which knows the members. No other file includes it. */
#ifndef ENGINE_CLIENT_CLIENT_INTERNAL_H
#define ENGINE_CLIENT_CLIENT_INTERNAL_H

#include "engine/client/client.h"
#include "engine/client/log_identity.h"

struct open_read {
    bool active;
    bool to_leader; /* It was sent to the presumed leader. */
    uint8_t node;
    uint64_t token;
    uint64_t sent_ns;
    client_read_done done;
    void *context;
};

#define LISTENERS (WIRE_READ_PROOF - WIRE_REPLY + 1u) /* One for each kind of reply. */

struct listener {
    client_listener receive;
    void *context;
};

/* What nodes have reported about the members. */
struct known_members {
    uint64_t log_id; /* Of the accepted list, like `index`; 0: none. */
    uint64_t index;
    raft_set retired;    /* Nodes of the client that the list lacks. */
    raft_set heard;      /* Nodes that have sent a frame since the last search. */
    uint64_t token;      /* Of all requests; 0: none was sent yet. */
    uint64_t search_ns;  /* When the next search is allowed. */
    uint64_t refresh_ns; /* When the leader is asked next. */
    uint64_t pause_ns;   /* Between these requests; it doubles while there is no reply. */
    /* By place. Where other nodes expect a node, and what it calls the address at which the client
     * reaches it. These differ from the client's behind a forwarded port. */
    struct nic_address reported[NODE_ID_MAX];
    struct nic_address own[NODE_ID_MAX];
    /* Since the last search a node has sent this list, or one with a leader an older list. */
    bool is_confirmed;
    bool is_contradicted;
};

/* What is known about the program that a node runs. */
struct node_version {
    uint64_t store;
    uint64_t incarnation;
    uint64_t request_ns; /* When the client may ask again. */
    bool is_known;
    bool is_current; /* It knows the frames of LEVEL_CLIENTS. */
};

struct client {
    struct client_config config;
    struct wire_self self;
    struct nic *nic;
    uint32_t part_bytes; /* See client_request_bytes(). */
    uint64_t next_token;
    uint32_t leader_place; /* The presumed leader's place in config.nodes. */
    struct log_identity log;
    uint64_t log_token; /* Of all STATUS requests of client_log.c; 0: none yet. */
    struct known_members members;
    struct node_version versions[NODE_ID_MAX]; /* By place. */
    struct open_read read;
    uint64_t proofs[NODE_ID_MAX + 1]; /* By node. */
    client_read_done receive_stream;
    void *stream_context;
    uint32_t send_count;
    struct nic_send sends[TX_BURST_MAX];
    uint8_t heads[TX_BURST_MAX][WIRE_HEAD_BYTES_MAX];
    struct listener listeners[LISTENERS];
    struct client_counters counters;
    struct wire_counters wire_counters;
};

/* ---- client.c ---- */

/* Queue a frame for the node at this place. Its payload must stay valid until client_flush(). */
void client_queue(struct client *client, struct wire_frame *frame, uint32_t place);

/* The same, to another address than the node's. */
void client_queue_at(struct client *client, struct wire_frame *frame, struct client_node node);

/* ---- client_leader.c ---- */

/* The place of a node in config.nodes; node_count if it is not there. */
uint32_t client_place(const struct client *client, uint8_t node);

/* Presume the next member to lead, and ask all nodes for the members. */
void client_choose_next_leader(struct client *client, uint64_t now_ns);

/* ---- client_members.c ---- */

/* The leader is not known: ask all nodes for the members, unless that was just done. */
void client_members_search(struct client *client, uint64_t now_ns);
void client_members_refresh(struct client *client, uint64_t now_ns);
void client_members_receive(struct client *client,
                            const struct wire_frame *reply,
                            struct nic_address from);

/* ---- client_versions.c ---- */

void client_versions_receive(struct client *client, const struct wire_frame *frame);

/* ---- client_log.c ---- */

/* Update what is known about the log, and return which log a received frame is from. */
enum log_origin
client_identify_log(struct client *client, const struct wire_frame *frame, uint64_t now_ns);

/* Whether the sender's store is known to belong to the current log. */
bool client_knows_store(const struct client *client, const struct wire_frame *frame);

/* Request the status of every node if that is due to identify the log. */
void client_request_log_status(struct client *client, uint64_t now_ns);

#endif

/* client_internal.h: the state of a client, for the files of this folder alone. */
#ifndef ENGINE_CLIENT_PROTOCOL_CLIENT_INTERNAL_H
#define ENGINE_CLIENT_PROTOCOL_CLIENT_INTERNAL_H

#include "engine/client/protocol/client.h"
#include "engine/raft/quorum.h"
#include "engine/wire/outbox.h"
#include "engine/wire/path_size.h"

#define LISTENERS (WIRE_PATH_REPLY - WIRE_REPLY + 1u) /* One for each kind of reply. */

struct listener {
    client_listener receive;
    void *context;
};

/* What nodes have reported about the members. */
struct known_members {
    uint32_t log;          /* client_log_number() when the list came. */
    uint32_t level;        /* The feature level of the newest committed list. */
    uint32_t newest_level; /* That of the newest list, committed or not. */
    raft_set learners;
    raft_set retired; /* Nodes of the client that the list lacks. */
    raft_set heard;   /* Nodes that have sent a frame since the last search. */
    /* By slot. Where other nodes expect a node, and what it calls the address at which the client
     * reaches it. These differ from the client's behind a forwarded port. */
    struct nic_address reported[NODE_ID_MAX];
    struct nic_address own[NODE_ID_MAX];
};

/* Added to claim_requests.token. A probe goes to another address than the node's. */
enum claim_token { CLAIM_TOKEN, PROBE_TOKEN, CLAIM_TOKENS };

/* When the nodes were asked for their claims. A round of requests to all nodes is a search. */
struct claim_requests {
    uint64_t token;
    uint64_t round_ns;      /* When the last round began. */
    uint64_t search_ns;     /* When the next one is allowed; 0: there was none. */
    struct backoff backoff; /* Of the rounds, since a leader last answered one. */
    uint64_t refresh_ns;    /* When the leader is asked next. */
    raft_set pending;       /* Nodes that have not answered their last request. */
    raft_set inquired;      /* Nodes that were asked again in this round. */
    uint32_t round_count;
    uint32_t silent_rounds;         /* Since a node answered, except with another log. */
    uint64_t heard_ns[NODE_ID_MAX]; /* By slot: when the node last confirmed its claim. */
    struct probes probes;           /* For the claim of the presumed leader. */
    struct round_trip trip;         /* Of the first reply in each round. */
    bool is_timed;                  /* That reply has not come yet. */
    bool is_receiving;              /* A poll is reading the port, ... */
    bool is_deferred;               /* ... and begins a round afterwards. */
};

/* Nodes that have said in their STATUS that they lead. */
struct leader_news {
    uint32_t log;            /* client_log_number() of the log that has `term`. */
    uint64_t term;           /* The highest of a leader that the client has accepted. */
    uint64_t successor_term; /* Of a leader whose claim is not known yet; 0: there is none. */
    uint8_t successor;
    bool is_awaited; /* Searches were in vain, so even the presumed leader counts as a successor. */
    uint64_t request_ns; /* When the client may ask all members again. */
};

/* What is known about the program that a node runs. */
struct node_version {
    uint64_t store;
    uint64_t incarnation;
    uint64_t since_ns;   /* When the client first heard this incarnation. */
    uint64_t token;      /* Of the latest request for the version since then; 0: there is none. */
    uint64_t request_ns; /* When the client may ask again. */
    uint64_t admission;  /* Its admission number if it leads; 0: not known. */
    uint64_t level;      /* The newest feature level that it knows; 0: it has not said so yet. */
    bool needs_recheck;  /* It was silent, and may have restarted with any incarnation. */
    bool is_known;
    bool is_current;    /* It knows the frames of LEVEL_CLIENTS. */
    bool lacks_members; /* It does not answer MEMBERS. */
};

/* The path between the client and a node. */
struct client_path {
    struct path_size size;
    uint32_t part_bytes;    /* See client_request_bytes(). */
    uint32_t small_replies; /* Since the doubt began. */
    uint32_t base_polls;    /* With an older node: further polls that keep the base size. */
    bool is_doubted;
    uint64_t doubted_since_ns; /* Without a long break. */
    uint64_t next_doubt_ns;    /* Earlier doubts are ignored. */
};

/* The asks have a range of tokens to themselves, so that even their late replies are recognized. */
struct pending_asks {
    struct ask *first;
    uint64_t first_token;
    uint64_t token_count;
    uint64_t admin_reply_count;
};

struct client {
    struct client_config config;
    struct wire_self self;
    struct nic *nic;
    uint64_t next_token;
    uint32_t leader_slot; /* The presumed leader's slot in config.nodes. */
    bool checks_groups;   /* Each new process of a node sets `is_held`. */
    bool is_held;
    bool may_have_frames;
    uint64_t covered_ns;     /* See client_defers(). UINT64_MAX: it defers nothing. */
    uint64_t emptied_ns;     /* When the port was last found empty. */
    const struct pace *pace; /* NULL: it has no writer. */
    struct pending_asks asks;
    struct log_identity log;
    struct claim_requests claims;
    struct leader_news news;
    struct known_members members;
    struct node_version versions[NODE_ID_MAX]; /* By slot. */
    struct client_path paths[NODE_ID_MAX];     /* By slot. */
    struct read_lane lanes;                    /* Number 0, and the head of the list. */
    struct port_retry port_retry;
    struct outbox outbox;
    struct listener listeners[LISTENERS];
    struct client_counters counters;
    struct wire_counters wire_counters;
};

/* ---- client.c ---- */

/* Queue a frame for the node at this slot. Its payload must stay valid until client_flush(). */
void client_queue(struct client *client, struct wire_frame *frame, uint32_t slot);

/* The same, to another address than the node's. */
void client_queue_at(struct client *client, struct wire_frame *frame, struct client_node node);

/* ---- client_reads.c ---- */

void client_reads_receive(struct client *client,
                          const struct wire_frame *frame,
                          enum log_standing standing,
                          uint64_t now_ns);
uint32_t client_reads_poll(struct client *client, uint64_t now_ns);

/* ---- client_paths.c ---- */

/* Forget what is known of the path to the node at this slot. */
void client_reset_path(struct client *client, uint32_t slot);

/* Process a PATH_REPLY. Returns whether the frames of its path have shrunk. */
bool client_paths_receive(struct client *client, const struct wire_frame *reply, uint64_t now_ns);

/* ---- ask.c ---- */

void asks_receive(struct client *client, const struct wire_frame *reply, uint64_t now_ns);

/* ---- client_leader.c ---- */

/* The slot of a node in config.nodes; node_count if it is not there. */
uint32_t client_slot(const struct client *client, uint8_t node);

/* Presume the next member to lead, and ask all nodes for the members. */
void client_choose_next_leader(struct client *client, uint64_t now_ns);

/* Note a STATUS_REPLY. Presume its sender to lead if it does so in a newer term, and has confirmed
 * the log in use. Otherwise client_follow_successor() does that after the sender's claim. */
void client_leader_receive(struct client *client, const struct wire_frame *frame);
void client_follow_successor(struct client *client);

/* ---- client_members.c ---- */

void client_request_members(struct client *client, struct client_node node, enum claim_token token);

/* Ask the members that are not at their addresses at the reported ones. */
void client_members_probe(struct client *client);
void client_members_receive(struct client *client,
                            const struct wire_frame *reply,
                            struct nic_address from,
                            uint64_t now_ns);

/* ---- client_versions.c ---- */

void client_request_version(struct client *client, uint32_t slot, uint64_t now_ns);
void client_versions_receive(struct client *client,
                             const struct wire_frame *frame,
                             uint64_t now_ns);

/* ---- client_discovery.c ---- */

void client_request_status(struct client *client, uint32_t slot);
void client_request_claim(struct client *client, uint32_t slot, uint64_t now_ns);

/* The leader is not known: ask all nodes, unless that was just done. */
void client_search(struct client *client, uint64_t now_ns);

/* When to repeat a question about the nodes that is sent now. */
uint64_t client_repeat_ns(const struct client *client, uint64_t now_ns, uint64_t usual_ns);

/* Ask these nodes now, unless a request to them is under way. */
void client_renew_claims(struct client *client, raft_set nodes, uint64_t now_ns);

/* Ask the leader from time to time, so that the client still knows a member when all nodes of its
 * file are gone. */
void client_refresh(struct client *client, uint64_t now_ns);

/* log_identity.h has got the claim of the node at this slot. */
void client_note_claim(struct client *client, uint32_t slot, uint64_t now_ns);

/* The standing of the sender of any frame but a MEMBERS_REPLY. */
enum log_standing
client_identify_log(struct client *client, const struct wire_frame *frame, uint64_t now_ns);

#endif

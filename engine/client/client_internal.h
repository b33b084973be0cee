/* client_internal.h: the state of a client, for client.c, which sends records and receives replies,
 * and for client_log.c, which knows which log the nodes serve. No other file includes it. */
#ifndef ENGINE_CLIENT_CLIENT_INTERNAL_H
#define ENGINE_CLIENT_CLIENT_INTERNAL_H

#include "engine/client/client.h"
#include "engine/client/log_identity.h"

/* sent_ns of a completed record is 0. Then intended_ns has one of these values. */
#define COMPLETED_ANSWERED   0u
#define COMPLETED_UNANSWERED 1u

#define LARGE_BYTES (RECORD_HEADER_BYTES + RECORD_BYTES_MAX + 8u)

struct sent_record {
    uint64_t sent_ns;
    uint64_t intended_ns;
};

/* The request to which client_send() adds records, in the body of the next frame. */
struct open_request {
    uint8_t *body;
    uint32_t bytes;
    uint32_t record_count;
    uint64_t first_sequence;
};

struct open_read {
    bool active;
    bool to_leader; /* It was sent to the presumed leader. */
    uint8_t node;
    uint64_t token;
    uint64_t sent_ns;
    client_read_done done;
    void *context;
};

#define LISTENERS (WIRE_TRIM_REPLY - WIRE_REPLY + 1u) /* One for each kind of reply. */

struct listener {
    client_listener receive;
    void *context;
};

struct client {
    struct client_config config;
    struct wire_self self;
    struct nic *nic;
    struct prng prng;
    struct sent_record *sent_records;
    uint32_t sent_mask;
    uint32_t part_bytes; /* See client_request_bytes(). */
    uint32_t outstanding;
    uint64_t next_sequence;
    uint64_t first_pending; /* All records below it are completed. */
    uint64_t next_token;
    uint32_t leader_place; /* The presumed leader's place in config.nodes. */
    uint64_t leader_since_ns;
    uint64_t answered_ns; /* When the presumed leader last sent a REPLY. */
    struct log_identity log;
    uint64_t log_token; /* Of all STATUS requests of client_log.c; 0: none yet. */
    struct open_read read;
    struct open_request open;
    uint32_t send_count;
    struct nic_send sends[TX_BURST_MAX];
    uint8_t heads[TX_BURST_MAX][WIRE_HEAD_BYTES_MAX];
    uint8_t *bodies; /* TX_BURST_MAX x FRAME_BYTES_MAX. */
    uint8_t *large;  /* A record that is sent in fragments. */
    struct listener listeners[LISTENERS];
    struct client_counters counters;
    struct wire_counters wire_counters;
};

/* ---- client.c ---- */

/* The place of a node in config.nodes; node_count if it is not there. */
uint32_t client_place(const struct client *client, uint8_t node);

/* Queue a frame for the node at this place. Its payload must stay valid until client_flush(). */
void client_queue(struct client *client, struct wire_frame *frame, uint32_t place);

/* ---- client_log.c ---- */

/* Update what is known about the log, and return which log a received frame is from. */
enum log_origin
client_identify_log(struct client *client, const struct wire_frame *frame, uint64_t now_ns);

/* Request the status of every node if that is due to identify the log. */
void client_request_log_status(struct client *client, uint64_t now_ns);

#endif

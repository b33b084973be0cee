/* client_nodes_internal.h: the state that client_nodes.c and client_sessions.c share. */
#ifndef TESTS_FUZZ_CLIENT_NODES_INTERNAL_H
#define TESTS_FUZZ_CLIENT_NODES_INTERNAL_H

#include "tests/fuzz/client_nodes.h"

constexpr uint32_t RECORDS_MAX = 8192;
constexpr uint32_t SESSIONS = 16;
constexpr uint32_t SLOTS = SESSION_REQUESTS_MAX + 2;
constexpr uint32_t STREAMS = 4;

struct model_session {
    struct wire_session listed; /* `session` is 0 after its end. */
    uint64_t owner;
    uint64_t fenced_sequence; /* The next number when the epoch began. */
    uint32_t run_count;
};

/* A request that is not complete, or whose turn has not come. */
struct slot {
    struct wire_frame last; /* Its latest frame. */
    uint32_t received_bytes;
    bool has_last;
    bool arrived[NODES_REQUEST_BYTES_MAX / FRAGMENT_BYTES_MIN + 64]; /* All but the last one. */
};

struct stream {
    struct wire_frame last; /* Its latest READ_RANGE. */
    uint64_t offset;
    uint32_t skip;
    uint32_t number;
};

struct cluster {
    struct port *port;
    uint64_t format_count;
    uint64_t term;
    uint64_t admission;
    uint8_t leader;
    uint8_t troubles;
    uint64_t incarnations[NODES_COUNT + 1];
    uint32_t start;
    uint32_t end;
    uint32_t followers_end;
    uint32_t data_bytes;
    uint32_t session_count;
    uint32_t run_count;
    uint32_t slot_count; /* That were ever used. A new request replaces the oldest. */
    struct model_session sessions[SESSIONS];
    struct reader_position readers[NODES_READERS];
    struct slot slots[SLOTS];
    struct stream streams[STREAMS];
};

extern struct cluster cluster;
extern struct nodes_record records[RECORDS_MAX]; /* Valid below cluster.end. */

static inline bool has_trouble(uint32_t trouble)
{
    return (cluster.troubles & trouble) != 0;
}

/* Send a reply, whose header is not set yet, from the receiver of the request. */
void answer(const struct wire_frame *request, enum wire_kind kind, struct wire_frame reply);

/* WIRE_OK, or why the receiver of the request changes nothing. */
enum wire_status readiness(const struct wire_frame *request);

/* ---- client_sessions.c ---- */

void receive_open_or_end(const struct wire_frame *request);
void receive_sessions(const struct wire_frame *request);
void receive_request(const struct wire_frame *request);

#endif

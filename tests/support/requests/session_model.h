/* session_model.h: a model of three nodes with sessions, for tests of the writer.
 *
 * All nodes share one log with a committed prefix. The leader decides on a request by the whole
 * log, and replies when that log is committed. session_model_elect() drops uncommitted entries and
 * pending replies. The model asserts that a repeated request of one frame has the same bytes.
 *
 * Like engine/replica/requests/batcher_frames.c, the leader reassembles and holds requests with
 * staging.h, and sends receipts for missing frames. It takes no large request, and sends no early
 * reply: the tests of those use replicas.
 */
#ifndef TESTS_SUPPORT_REQUESTS_SESSION_MODEL_H
#define TESTS_SUPPORT_REQUESTS_SESSION_MODEL_H

#include "engine/replica/requests/staging.h"
#include "tests/support/client/model_nodes.h"

constexpr uint32_t SESSION_MODEL_LOG = 65536;
constexpr uint32_t SESSION_MODEL_MAX = 16;
constexpr uint32_t SESSION_MODEL_ANSWERS = 4096;

struct model_entry {
    uint8_t kind; /* enum record_kind, or MODEL_EXPIRE */
    uint64_t session;
    uint64_t sequence;
    uint64_t offset; /* Of an appended record, or of the next one. */
    uint64_t owner;
    uint8_t name[SESSION_NAME_MAX];
    uint32_t name_bytes;
    uint32_t epoch;
    uint32_t bytes;
    uint8_t *payload;
};

constexpr uint32_t MODEL_EXPIRE = 100;

struct model_session {
    uint64_t id;
    uint64_t owner;
    uint8_t name[SESSION_NAME_MAX];
    uint32_t name_bytes;
    uint32_t epoch;
    uint64_t next;
    bool gone;
    uint32_t *places; /* The places of its records in the log, by sequence number. */
};

/* A reply that is sent when the log is committed up to `place`. */
struct model_answer {
    uint32_t place;
    struct nic_address to;
    struct wire_frame frame;
};

struct session_model {
    struct model_nodes nodes;
    uint32_t busy_ppm;
    uint32_t busy_count;   /* The leader is busy for this many further requests. */
    bool full;             /* The log has no room for records and sessions. */
    uint32_t names_max;    /* The maximum of session names. */
    bool commits_at_once;  /* Otherwise session_model_commit() commits. */
    bool splits_replies;   /* Some replies are for a part of a request. */
    uint64_t offsets_kept; /* How many offsets of its newest records a session remembers. */
    uint64_t next_offset;
    uint32_t log_count;
    uint32_t committed;
    struct model_entry log[SESSION_MODEL_LOG];
    uint32_t session_count;
    struct model_session sessions[SESSION_MODEL_MAX];
    uint32_t answer_count;
    struct model_answer answers[SESSION_MODEL_ANSWERS];
    uint64_t now_ns;
    struct mem mem;
    struct staging staging; /* Of the leader. */
    uint64_t admission;     /* As in struct batcher. */
    bool admission_is_spent;
    uint32_t requests; /* That a node has answered, including copies and probes. */
    uint32_t receipts;
    uint32_t opens;
};

struct session_model *session_model_open(uint64_t seed);
void session_model_close(struct session_model *model);

/* Let the nodes process the frames that have arrived. */
void session_model_step(struct session_model *model, uint64_t now_ns);

/* Commit up to `count` further entries, and send the replies that waited for them. */
void session_model_commit(struct session_model *model, uint32_t count);

/* Change the leader (0: none). It keeps the first `log_count` entries, at least the committed
 * ones. */
void session_model_elect(struct session_model *model, uint8_t leader, uint32_t log_count);

/* Format the cluster anew: another log id, and an empty log. */
void session_model_format(struct session_model *model);

/* End a session by a committed entry; append a record without a session. */
void session_model_expire(struct session_model *model, uint64_t session);
void session_model_append(struct session_model *model);

/* The appended record with this offset, or nullptr. */
const struct model_entry *session_model_record(const struct session_model *model, uint64_t offset);

#endif

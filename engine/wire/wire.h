/* wire.h: encodes, decodes and validates frames.
 *
 * wire_receive() makes every check, once. All other code only asserts what it guarantees. It drops
 * bad frames without a reply, and counts them by reason. Integers are little endian, and
 * docs/reference/wire.md has the layout of every frame. Each header has room for the tag of
 * engine/seal/, which is zero by the time that a frame is decoded.
 *
 *     frame = header (WIRE_HEADER_BYTES) | fixed part of its kind | payload
 *
 * Between nodes the CRC covers the header and the fixed part; the page marks protect the payload of
 * an ENTRY. In a SNAPSHOT, and in frames to and from clients, it covers everything. Must not know
 * the rules of Raft, devices or the log.
 */
#ifndef ENGINE_WIRE_WIRE_H
#define ENGINE_WIRE_WIRE_H

#include "engine/base/assert.h"
#include "engine/base/entry.h"
#include "engine/base/min_max.h"
#include "engine/base/report/table.h"
#include "engine/raft/raft.h"
#include "engine/wire/admin_frames.h"
#include "engine/wire/flow_frames.h"
#include "net/nic.h"

#include <stdint.h>

constexpr uint32_t WIRE_MAGIC = 0x464f4854; /* "THOF" */
constexpr uint32_t WIRE_VERSION = 1;
constexpr uint32_t WIRE_HEADER_BYTES = 88;
/* Of an APPEND's commit index, which a rolled-back node keeps on disk. */
constexpr uint64_t WIRE_COMMIT_LIMIT = 1ull << 62;
constexpr uint32_t WIRE_TAG_BYTES = 16;
constexpr uint32_t WIRE_FIXED_BYTES_MAX = 104;
constexpr uint32_t WIRE_HEAD_BYTES_MAX = WIRE_HEADER_BYTES + WIRE_FIXED_BYTES_MAX;

enum wire_kind : uint8_t {
    WIRE_PRE_VOTE = 1,
    WIRE_PRE_VOTE_REPLY,
    WIRE_VOTE,
    WIRE_VOTE_REPLY,
    WIRE_APPEND, /* A heartbeat, and a probe of the follower's log. */
    /* One fragment of an entry. Without payload it is a poll, which requests an ACK. */
    WIRE_ENTRY,
    WIRE_ACK,            /* An append reply, and the state of the follower's stream. */
    WIRE_TIMEOUT_NOW,    /* Campaign now: the leader transfers leadership. */
    WIRE_PROBE,          /* Shows whether frames of its size arrive. */
    WIRE_REPAIR_REQUEST, /* Requests an entry for a damaged log. */
    WIRE_REPAIR_ENTRY,   /* One fragment of that entry. */
    WIRE_REPAIR_REPLY,   /* The node cannot send it, and why. */
    WIRE_SNAPSHOT,       /* One part of the snapshot at the start of the leader's log. */
    WIRE_REQUEST = 32,   /* Client: append records. */
    WIRE_REPLY,
    WIRE_READ, /* Client: read from an offset. */
    WIRE_READ_REPLY,
    WIRE_STATUS, /* Client: report your state. */
    WIRE_STATUS_REPLY,
    WIRE_OPEN, /* Client: open a session. */
    WIRE_OPEN_REPLY,
    WIRE_TRANSFER, /* Client: transfer leadership to another node. */
    WIRE_TRANSFER_REPLY,
    WIRE_STATS, /* Client: report your counters. */
    WIRE_STATS_REPLY,
    WIRE_UPGRADE, /* Client: raise the cluster's feature level. */
    WIRE_UPGRADE_REPLY,
    WIRE_SESSIONS, /* Client: list the named sessions. */
    WIRE_SESSIONS_REPLY,
    WIRE_END,  /* Client: end a session. The reply is OPEN_REPLY. */
    WIRE_TRIM, /* Client: trim the log. */
    WIRE_TRIM_REPLY,
    WIRE_MEMBERS, /* Client: report the configuration. */
    WIRE_MEMBERS_REPLY,
    WIRE_CHANGE, /* Client: change the members. */
    WIRE_CHANGE_REPLY,
    WIRE_POSITION, /* Client: list, store or remove positions of readers. */
    WIRE_POSITION_REPLY,
    WIRE_LEAVE,      /* Client: it no longer uses its unnamed session. There is no reply. */
    WIRE_RECEIPT,    /* Which frames of a request have arrived. */
    WIRE_READ_RANGE, /* Client: stream a range of records. */
    WIRE_READ_PROOF, /* The number with which a client proves its address. */
    WIRE_PATH,       /* Client: test whether full frames arrive. */
    WIRE_PATH_REPLY,
};

/* The header of every frame. */
struct wire_header {
    enum wire_kind kind;
    uint8_t from; /* Node id; 0: a client. */
    uint8_t to;   /* Node id; 0: a client, or any node at this address. */
    uint16_t group;
    uint64_t cluster;
    uint64_t from_store; /* The store id of a node, or the random id of a client. */
    /* A client may use 0, or a number that distinguishes its processes. */
    uint64_t from_incarnation;
    uint64_t to_incarnation; /* 0: unknown. */
    uint64_t term;           /* 0 in client frames. */
    uint64_t token;
};

/* ENTRY: one fragment of an entry. Fragments cover the used part of the entry, which begins behind
 * the node header and ends with the body (entry_used_bytes). Padding is not sent, and every
 * fragment has the mark of the last page. `offset` is a multiple of fragment_bytes, and all
 * fragments but the last are full. Within a stream fragment_bytes of an entry never grows: smaller
 * fragments replace larger ones at the receiver. */
struct wire_entry {
    uint32_t stream_number;
    uint16_t fragment_bytes;
    uint8_t pages;
    uint32_t used_bytes; /* entry_used_bytes(), which counts from the start of the entry. */
    uint32_t offset;     /* Of this fragment, from NODE_HEADER_BYTES on. */
    struct entry_id id;
    uint64_t previous_term;
    uint64_t position;
    uint64_t commit_index;
    struct page_mark last_mark;
};

/* The token of an ENTRY has the number of the frame, or of the first one of its run, above these
 * flags. */
constexpr uint32_t WIRE_TOKEN_ASKS = 1;    /* The leader wants an ACK at once. */
constexpr uint32_t WIRE_TOKEN_PARTIAL = 2; /* A poll: its entry has not been sent whole. */
constexpr uint32_t WIRE_TOKEN_NUMBER_SHIFT = 2;

/* Adjacent entries that miss the same fragments. The payload of an ACK is a list of these. */
struct wire_gap {
    uint32_t distance; /* Of the first entry from received_index. */
    uint32_t count;
    uint64_t bitmap;
};

/* ACK: the append reply, and the state of the follower's stream. */
struct wire_ack {
    uint32_t stream_number;
    bool matched;
    bool bootstrapped;
    bool has_missing;
    bool wants_commits;   /* Readers wait at the follower, so it needs each commit index at once. */
    uint8_t probe;        /* The number of the last PROBE of this stream; 0: none has arrived. */
    uint16_t frame_bytes; /* The largest frame that the follower's port accepts; 0: unknown. */
    struct entry_id hint;
    struct entry_id threshold;
    uint64_t verified_index;
    uint64_t durable_index;
    uint64_t received_index;  /* The follower has all entries up to here, complete. */
    uint64_t credit_position; /* The leader may send entries that end at or below this position. */
    uint64_t space_position;  /* Where the follower's log is full. */
    /* With has_missing: the entry whose fragments in missing_bitmap are missing. Version 0.9.0 may
     * send that in an ACK that is not `matched`. The leader ignores it. */
    uint64_t missing_index;
    uint64_t missing_bitmap;
    /* Only if `matched`, and without has_missing: */
    uint64_t echo;       /* The highest number that has arrived; 0: none. */
    uint32_t gap_count;  /* The frame's payload has them, in rising order. */
    const uint8_t *gaps; /* Not aligned. */
};

static inline struct wire_gap wire_gap_at(const struct wire_ack *ack, uint32_t number)
{
    struct wire_gap gap;
    memcpy(&gap, ack->gaps + number * sizeof gap, sizeof gap);
    return gap;
}

/* REPAIR_REQUEST: a request for one entry. (term, index) names one entry forever, and its page
 * marks prove its bytes, so any node that has it may answer. It has the same position on every
 * node. */
struct wire_repair_request {
    struct entry_id id;
    uint64_t end_position; /* Where the entry ends. */
};

/* A request with this bit in its token only asks whether the receiver has the same entry. The low
 * half of the token is the CRC of the entry's header. */
constexpr uint64_t WIRE_COMPARISON_TOKEN = 1ull << 63;

static inline bool wire_is_comparison(const struct wire_header *header)
{
    return (header->token & WIRE_COMPARISON_TOKEN) != 0;
}

/* REPAIR_REPLY: why a node does not send the entry. */
enum wire_repair_result : uint8_t {
    WIRE_REPAIR_ABSENT,  /* Its log is intact, and has no such entry. */
    WIRE_REPAIR_FAULTY,  /* Its log is damaged. */
    WIRE_REPAIR_TRIMMED, /* Its log begins above the entry. */
    WIRE_REPAIR_SAME,    /* The request was a comparison, and its log has that entry. */
    WIRE_REPAIR_COUNT
};

struct wire_repair_reply {
    enum wire_repair_result what;
    struct entry_id id;
    /* The last entry of its log; {0,0}: the log is damaged, empty, or lost its end. */
    struct entry_id last;
};

/* SNAPSHOT: one part of the snapshot at which the leader's log begins. All parts but the last
 * have SNAPSHOT_PART_BYTES. */
struct wire_snapshot {
    struct entry_id last;  /* The last entry that the snapshot replaces. */
    uint64_t position;     /* Where that entry ends. */
    uint64_t start_offset; /* Of the first record from there on. */
    uint32_t crc;          /* CRC-32C of all parts together. */
    uint16_t bytes;        /* Of all parts together. */
    uint8_t part;          /* From 0. */
    bool incomplete;       /* The log from there on may lack client sessions until its next trim. */
};

static inline uint32_t wire_snapshot_parts(const struct wire_snapshot *snapshot)
{
    return (snapshot->bytes + SNAPSHOT_PART_BYTES - 1) / SNAPSHOT_PART_BYTES;
}

/* The size of the payload. */
static inline uint32_t wire_snapshot_part_bytes(const struct wire_snapshot *snapshot)
{
    ASSERT(snapshot->part < wire_snapshot_parts(snapshot));
    uint32_t rest_bytes = snapshot->bytes - snapshot->part * SNAPSHOT_PART_BYTES;
    return min_u32(rest_bytes, SNAPSHOT_PART_BYTES);
}

/* REQUEST: append records. The payload of all fragments together is records as in the body of an
 * entry (struct record_header, bytes, padding), which the leader copies unchanged. The sequence
 * numbers are consecutive from first_sequence, and those of a session begin at 1. header.token
 * identifies the request for reassembly. With `pipelined`, header.term may be an admission number:
 * then only the leader that has this number accepts new records (docs/internals/protocol.md,
 * section 8). */
struct wire_request {
    uint64_t session; /* 0: none, so that a repeated request is appended again. */
    uint64_t first_sequence;
    /* If `conditional`: append nothing unless the first record gets this offset. */
    uint64_t expected_offset;
    uint32_t epoch; /* Of the session; 0 without one. */
    uint32_t record_count;
    uint32_t request_bytes; /* Of all fragments together. */
    uint32_t offset;        /* Of this fragment's payload. */
    bool conditional;
    /* The client knows RECEIPT, so the leader may hold the request until it can accept it. Only
     * such a request may have both several records and several fragments. It has a session. */
    bool pipelined;
    bool asks; /* With `pipelined`: the last frame that the client sends of the request for now. */
    /* With `pipelined`: an OK for repeated records names the session's next number. */
    bool wants_next;
    bool early; /* With `pipelined`: the client accepts an early reply before the final one. */
    /* With `pipelined` and an admission number: the records are one large batch. */
    bool large;
};

/* A leader's first admission number in a term. It counts on in the lower half. */
static inline uint64_t wire_first_admission(uint64_t term)
{
    return (term & INT32_MAX) << 32;
}

/* PROBE: padded with zeros to the size to try. The next ACK confirms its number. */
struct wire_probe {
    uint32_t stream_number;
    uint8_t number; /* From 1 on. */
};

enum wire_status : uint8_t {
    WIRE_OK = 0,
    WIRE_BUSY,       /* The node is at a limit and appended nothing: try again. */
    WIRE_FULL,       /* Refused: the log has no room. */
    WIRE_NOT_LEADER, /* `leader` may be the leader. */
    WIRE_TRIMMED,    /* The offset is below the start of the log. */
    WIRE_GAP,        /* Nothing appended: records before these are missing, from `detail` on. */
    WIRE_CONDITION,  /* Refused: the next offset was `detail`, not expected_offset. */
    /* Refused: a newer writer has opened the session. `detail` is the next sequence number, from
     * which on no record of this client was appended; or 0. */
    WIRE_FENCED,
    /* Refused: the session has expired or never existed. It is unknown whether older records were
     * appended. */
    WIRE_NO_SESSION,
    WIRE_FORGOTTEN, /* Appended or refused before. The session no longer knows which. */
    WIRE_STATUS_COUNT
};

/* REPLY: the outcome for record_count records from first_sequence on. */
struct wire_reply {
    uint64_t session;
    uint64_t first_sequence;
    uint64_t first_offset; /* OK: the offset of the first record. The others follow. */
    /* Described at GAP, CONDITION and FENCED. BUSY and FULL: the leader's admission number, if the
     * request had one, or 0. OK: see `wants_next`. */
    uint64_t detail;
    uint32_t record_count;
    enum wire_status status;
    uint8_t leader; /* Node id or 0. */
    bool early; /* With OK: every voter holds the records. The final reply follows their commit. */
};

/* READ: read committed records from `offset` on, without the first `skip` bytes of the first
 * payload. The payload of a READ_REPLY is record_count records as in a body, the first one without
 * these bytes. A record that does not fit a frame is sent alone and in parts, each a record of its
 * own; `partial` means that more of it follows. All records are of one term. Each READ gets one
 * frame. */
struct wire_read {
    uint64_t offset;
    uint32_t skip;
    uint16_t frame_bytes; /* The largest frame that the client accepts; 0: FRAME_BYTES_USUAL. */
    /* Only the leader answers, with all records committed before this arrived. */
    bool linearizable;
    /* At or beyond the committed end, wait for a record at `offset`, for up to READ_HOLD_NS. */
    bool waits;
    /* `offset` is a time. The reply has no records, and the offset of the first one with at least
     * that time, or the committed end. Its start_offset is 0 if the node knows that all trimmed
     * records are older. */
    bool by_time;
};

struct wire_read_reply {
    uint64_t offset; /* Of the first record in the payload. */
    uint64_t start_offset;
    uint64_t committed_offset; /* The committed records end before this offset. */
    uint32_t skip;
    uint32_t record_count;
    enum wire_status status;
    uint8_t leader;
    bool partial;
    uint64_t term; /* Of the records; 0 if there are none. */
    /* The reply to a READ_RANGE. Then `partial` is about the last of any number of records, and
     * zeros may follow the records. */
    bool streamed;
    uint32_t number; /* If `streamed`: how many frames with records the stream has sent. */
};

/* OPEN: open a session for the client header.from_store, which becomes its writer. `epoch` is the
 * one that the client knows; 0: none. If that is wrong, the reply is FENCED with the right one, so
 * a late or repeated frame cannot take the session from a newer writer. */
struct wire_open {
    uint32_t epoch;
    uint8_t name_bytes; /* 0: an unnamed session of this client. `name` is padded with zeros. */
    uint8_t name[SESSION_NAME_MAX];
};

/* OPEN_REPLY. OK: the client is the writer of the session, and its next record has the number
 * next_sequence. OK and FENCED describe only committed entries. */
struct wire_open_reply {
    uint64_t session;
    uint64_t next_sequence;
    uint32_t epoch;
    enum wire_status status; /* OK, BUSY, FULL, NOT_LEADER, FENCED. */
    uint8_t leader;
};

/* TRANSFER: transfer leadership. */
struct wire_transfer {
    uint8_t to; /* 0: the first voter that is ready. */
};

struct wire_transfer_reply {
    enum raft_transfer outcome; /* OK: the transfer has begun. */
    uint8_t leader;
    uint8_t to; /* OK and IN_PROGRESS: the new leader. */
};

/* STATUS_REPLY: the state of a node. STATUS itself has no fields. */
enum wire_role : uint8_t {
    WIRE_FOLLOWER,
    WIRE_CANDIDATE,
    WIRE_LEADER,
    WIRE_LEARNER,
    WIRE_ROLE_COUNT
};

struct wire_status_reply {
    enum wire_role role;
    uint8_t leader;         /* Node id or 0. */
    bool durable;           /* False in memory mode. */
    bool bootstrapped;      /* The node knows that the first entry is committed. */
    bool accepts_proposals; /* A leader that accepts appends. */
    bool degraded;          /* Its disk stalls. */
    bool slowed;            /* An option slows its disk. */
    bool posix;             /* An option makes its disk use no io_uring. */
    /* Its log is damaged, and the node does not take part before it is repaired. */
    bool faulty;
    bool has_threshold; /* It lost the end of its log, and has not recovered it yet. */
    /* It serves, but parts of its log are damaged, and no node that answers has these entries. */
    bool unrepaired;
    bool full; /* A leader that would refuse appends as WIRE_FULL. */
    /* If `full`: the node with the smallest log; 0: all have the same size. */
    uint8_t smallest;
    /* The leader sends entries that contradict committed ones; or, of a leader: a node acknowledges
     * entries that the leader does not have. */
    bool diverged;
    uint64_t term;
    uint64_t commit_index;
    uint64_t durable_index;
    uint64_t start_offset;
    uint64_t end_offset; /* Where the committed records end. */
    raft_set voters;     /* Of the configuration in force. */
    /* A leader before its first commit: voters whose store id it does not know yet. A faulty node:
     * nodes that have not sent the entry that it needs. */
    raft_set waiting;
    raft_set strangers; /* Nodes whose last frame had another store id than the configuration. */
    raft_set behind;    /* A leader: nodes that need trimmed entries. */
    uint64_t frames_dropped;
    /* Nodes that lost entries which they had acknowledged. Their votes and acknowledgements do not
     * count. */
    raft_set rolled_back;
};

/* STATS: request a list of a node's items, from item `first` on. report.h and stats_latency.h
 * collect the pages. Items have names, so that an older client can show those of a newer node. */
struct wire_stats {
    uint16_t first;
    /* 0: facts and counters. Otherwise a histogram or a further list that the node's facts
     * `histograms` and `lists` announce. A node drops a request for any other. */
    uint8_t histogram;
};

/* STATS_REPLY: the payload is `count` items of `total`, from `first` on. Each STATS gets one
 * frame. */
struct wire_stats_reply {
    uint16_t total; /* 1 to STATS_ITEMS_MAX. */
    uint16_t first;
    uint16_t count; /* 0: there is no item `first`. */
};

enum wire_item_kind : uint8_t {
    WIRE_ITEM_FACT,    /* About the port: a number or a text. */
    WIRE_ITEM_COUNTER, /* Counted since the node started. */
    WIRE_ITEM_DROP,    /* The same, of something dropped or refused. */
    WIRE_ITEM_KIND_COUNT
};

/* The strings are not terminated by zero. */
struct wire_item {
    const char *name; /* 1 to STATS_NAME_MAX of a-z, 0-9, `_` and `.`. */
    const char *text; /* Only of a fact: up to STATS_TEXT_MAX printable ASCII characters. */
    uint32_t name_bytes;
    uint32_t text_bytes;
    uint64_t value; /* Below 2^63; 0 if there is a text. */
    enum wire_item_kind kind;
};

/* SESSIONS: list the named sessions in the order of their ids. A client gets all of them by
 * repeating the request with the last id of each reply. */
struct wire_sessions {
    uint64_t after; /* List only higher ids. */
};
/* Above all ids, so the reply lists no session. */
constexpr uint64_t WIRE_SESSIONS_NONE = UINT64_MAX >> 1;

/* SESSIONS_REPLY: the payload is `count` times struct wire_session. */
struct wire_sessions_reply {
    uint32_t named; /* How many named sessions exist. */
    uint32_t max;   /* How many may exist. This can be less, if a smaller log has joined. */
    uint32_t level; /* Feature level in force. */
    uint8_t leader; /* Node id or 0. */
    bool leads;     /* Whether this node is the leader. If not, only `leader` is set. */
    uint16_t count; /* 0: there are no more sessions. */
};

/* A session in the payload, in this layout. */
struct wire_session {
    uint64_t session;
    uint64_t next_sequence;
    uint64_t end_offset; /* The offset behind its newest record; 0: the log has none. */
    uint32_t epoch;
    uint8_t name_bytes; /* 1 to SESSION_NAME_MAX. The name is padded with zeros. */
    uint8_t reserved[3];
    uint8_t name[SESSION_NAME_MAX];
};
static_assert(sizeof(struct wire_session) == 72, "no padding");

/* The size of the fixed part of a SESSIONS_REPLY. */
constexpr uint32_t WIRE_SESSIONS_FIXED_BYTES = 16;
/* How many fit a frame that every path carries. */
#define WIRE_SESSIONS_MAX                                                                          \
    ((FRAME_BYTES_USUAL - WIRE_HEADER_BYTES - WIRE_SESSIONS_FIXED_BYTES) /                         \
     (uint32_t)sizeof(struct wire_session))

/* END: end a session. The OPEN_REPLY is OK with the last state of the session, or FENCED with epoch
 * 0 if it does not exist. LEAVE has the same fields. */
struct wire_end {
    uint64_t session; /* Its id. A committed one is never reused. */
};

/* A decoded frame, or one to encode. `payload` points into the received frame, or to bytes of the
 * caller. */
struct wire_frame {
    struct wire_header header;
    union {
        struct raft_message message; /* Of the kinds in raft.h, except ACK. */
        struct wire_entry entry;
        struct wire_ack ack;
        struct wire_probe probe;
        struct wire_repair_request repair_request;
        struct wire_repair_reply repair_reply;
        struct wire_snapshot snapshot;
        struct wire_request request;
        struct wire_reply reply;
        struct wire_read read;
        struct wire_read_reply read_reply;
        struct wire_status_reply status_reply;
        struct wire_open open;
        struct wire_open_reply open_reply;
        struct wire_transfer transfer;
        struct wire_transfer_reply transfer_reply;
        struct wire_stats stats;
        struct wire_stats_reply stats_reply;
        struct wire_upgrade upgrade;
        struct wire_upgrade_reply upgrade_reply;
        struct wire_sessions sessions;
        struct wire_sessions_reply sessions_reply;
        struct wire_end end;
        struct wire_trim trim;
        struct wire_trim_reply trim_reply;
        struct wire_members members;
        struct wire_members_reply members_reply;
        struct wire_change change;
        struct wire_change_reply change_reply;
        struct wire_position position;
        struct wire_position_reply position_reply;
        struct wire_receipt receipt;
        struct wire_read_range read_range;
        struct wire_read_proof read_proof;
        struct wire_path path;
        struct wire_path_reply path_reply;
    };
    const uint8_t *payload;
    uint32_t payload_bytes;
    /* ENTRY and REQUEST: the frame also stands for this many further fragments (successors.h). A
     * sender has their payloads behind `payload`, and a receiver has their frames in `successors`.
     */
    uint32_t successor_count;
    const struct nic_frame *successors;
    /* ACK without has_missing, and VOTE_REPLY in whole microseconds: the sender's wall clock;
     * 0: none. */
    uint64_t clock_ns;
    /* For the sender's port, see struct nic_send. They are not encoded. */
    bool is_repeat;
    bool goes_alone;
};

/* Why a frame was dropped. Each reason has a counter of the same name. */
struct wire_counters {
    FRAME_COUNTERS(REPORT_FIELD)
};
extern const char *const wire_counter_names[sizeof(struct wire_counters) / sizeof(uint64_t)];

#define WIRE_REASON(layer, name, ...) WIRE_DROP_##name,
enum wire_reason { FRAME_COUNTERS(WIRE_REASON) };

/* The receiver of a frame, for the checks. */
struct wire_self {
    uint64_t cluster;
    /* Of a node, or the random id of a client: to_incarnation must be this or 0. */
    uint64_t incarnation;
    uint16_t group;
    uint8_t node;      /* 0: a client. */
    raft_set peers;    /* The nodes that may send to this node. Unused for a client. */
    uint32_t lane_max; /* A client also has this many incarnations above its own, for its reads. */
    /* A client accepts replies with this many tokens, from `lasting_token` on, for all its ids. */
    uint32_t lasting_count;
    uint64_t lasting_token;
};

/* Decode and check a frame. `data` may be any bytes, without alignment.
 *
 * Returns WIRE_DROP_ok (0) and fills `out`, or the reason to drop the frame. Counts both in
 * `counters`. For an unknown sender out->header.from is the node id in its frame, or 0; for other
 * reasons `out` is undefined.
 */
MUST_USE enum wire_reason wire_decode(const struct wire_self *self,
                                      const uint8_t *data,
                                      uint32_t bytes,
                                      struct wire_frame *out,
                                      struct wire_counters *counters);

/* Decode a frame that a port has received. Beyond wire_decode() this checks the sender's role, and
 * accepts a verified tag in place of the CRC. */
MUST_USE enum wire_reason wire_receive(const struct wire_self *self,
                                       const struct nic_frame *received,
                                       struct wire_frame *out,
                                       struct wire_counters *counters);

/* The kind that answers a request, other than an append or a read. */
static inline uint8_t wire_reply_kind(uint8_t request)
{
    return request == WIRE_END ? WIRE_OPEN_REPLY : (uint8_t)(request + 1);
}

/* The lowest role that may send some frame of a kind, and the lowest that may send this frame. An
 * unknown kind needs NIC_ROLE_NODE. `bytes` is at least FRAME_BYTES_MIN. */
enum nic_role wire_kind_role(enum wire_kind kind);
enum nic_role wire_role_of(const uint8_t *data, uint32_t bytes);

/* If the frame says that a node refuses a plain frame (WIRE_DROP_key_required): the role that this
 * needed. Otherwise NIC_ROLE_NONE. Any host can forge such a frame. */
enum nic_role wire_refused_role(const uint8_t *data, uint32_t bytes);

/* Encode the header and the fixed part into `head`, which has WIRE_HEAD_BYTES_MAX bytes. Returns
 * their size. The caller sends the payload behind them.
 *
 * The kinds of raft.h take kind, from, to, term, token, from_store and from_incarnation from
 * `message`. header.kind must then be 0 or any of these kinds.
 */
uint32_t wire_encode(const struct wire_frame *frame, uint8_t *head);

/* The size of the header and the fixed part of a kind. */
uint32_t wire_head_bytes(enum wire_kind kind);

/* Give a frame that tests a path a payload of zeros, so that it has at least `frame_bytes`. */
void wire_pad(struct wire_frame *frame, uint32_t frame_bytes);

/* The largest fragment of an entry that fits a frame: a multiple of 8. The frame must have room for
 * FRAGMENT_BYTES_MIN. */
uint32_t wire_fragment_bytes(uint32_t frame_bytes_max);

/* How many bytes of records fit one REQUEST: a multiple of 8. A longer record is fragmented, and
 * all fragments but the last have the same size, which divides each offset. */
uint32_t wire_request_bytes(uint32_t frame_bytes_max);

/* Check the records of a complete request: headers, sequence numbers, session, padding, and that
 * they fill `records_bytes` exactly. wire_decode() does so for a request in one frame; a part that
 * reassembles requests must call this. `records` needs no alignment. */
MUST_USE bool wire_records_check(const uint8_t *records,
                                 uint32_t records_bytes,
                                 const struct wire_request *request);

/* Write one item to `out`. Returns its size, a multiple of 8, or 0 if it needs more than `room`. */
uint32_t wire_item_write(const struct wire_item *item, uint8_t *out, uint32_t room);

/* Read the item at `*at` of `items`, and advance `*at` behind it. `item` points into `items`.
 * Returns false if the item is invalid, which it never is after wire_decode(). */
MUST_USE bool
wire_item_next(const uint8_t *items, uint32_t items_bytes, uint32_t *at, struct wire_item *item);

/* Session number `at` of a SESSIONS_REPLY, which must have more than `at`. */
struct wire_session wire_session_at(const struct wire_frame *reply, uint32_t at);

/* Member number `at` of a MEMBERS_REPLY, and the configuration that all of them form. */
struct wire_member wire_member_at(const struct wire_frame *reply, uint32_t at);
void wire_members_configuration(const struct wire_frame *reply,
                                struct raft_configuration *configuration);

/* Copy the address as typed out of a MEMBERS_REPLY or a CHANGE; "": the frame has none. */
void wire_address_text(const struct wire_frame *frame, char text[MEMBER_ADDRESS_BYTES]);

/* Write the payload of a MEMBERS_REPLY whose count is set, and let the frame refer to it. Unless
 * the request `wants_ipv6`, a member with IPv6 gets no address. */
void wire_members_write(struct wire_frame *reply,
                        const struct wire_member *members,
                        const char *text,
                        bool wants_ipv6,
                        uint8_t payload[WIRE_MEMBERS_BYTES_MAX]);

/* The same for a CHANGE whose address is set, if it has one. */
void wire_change_write(struct wire_frame *frame,
                       const char *text,
                       uint8_t payload[WIRE_ADDRESS_BYTES_MAX]);

/* Reader number `at` of a POSITION_REPLY. */
struct reader_position wire_reader_at(const struct wire_frame *reply, uint32_t at);

/* Whether these bytes look like a reply to a client. Nothing is checked. */
bool wire_looks_like_client_reply(const uint8_t *data, uint32_t bytes);

/* The append reply in an ACK, as a message for the core. */
void wire_ack_message(const struct wire_frame *frame, struct raft_message *message);

const char *wire_status_name(enum wire_status status);
const char *wire_role_name(enum wire_role role);

#endif

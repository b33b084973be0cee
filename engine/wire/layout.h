/* layout.h: the layout of headers and fixed parts. Only the codec in this folder includes it.
 *
 * The structs are the layout (docs/reference/wire.md). Every integer is aligned to its size, so the
 * compiler adds no padding. The codec copies the head of a frame before it reads it, because
 * devices do not align frames.
 */
#ifndef ENGINE_WIRE_LAYOUT_H
#define ENGINE_WIRE_LAYOUT_H

#include "engine/wire/wire.h"

/* Terms, indexes, positions, offsets and sequence numbers are below this, so the sum of two never
 * overflows. */
constexpr uint64_t NUMBER_LIMIT = 1ull << 63;

constexpr uint32_t ACK_MATCHED = 1;
constexpr uint32_t ACK_BOOTSTRAPPED = 2;
constexpr uint32_t ACK_MISSING = 4;
constexpr uint32_t ACK_CLOCK = 8;
constexpr uint32_t ACK_WANTS_COMMITS = 16;
constexpr uint32_t ACK_ECHO = 32;
constexpr uint32_t READ_LINEARIZABLE = 1;
constexpr uint32_t READ_WAITS = 2;
constexpr uint32_t READ_BY_TIME = 4;
constexpr uint32_t READ_PARTIAL = 1;
constexpr uint32_t READ_STREAMED = 2;
constexpr uint32_t REQUEST_PIPELINED = 1;
constexpr uint32_t REQUEST_ASKS = 2;
constexpr uint32_t REQUEST_WANTS_NEXT = 4;
constexpr uint32_t REQUEST_LARGE = 8;
constexpr uint32_t REQUEST_EARLY = 16;
constexpr uint32_t RANGE_ONCE = 1;
constexpr uint32_t RANGE_ASKS = 2;
constexpr uint32_t RANGE_BATCHES = 4;
constexpr uint32_t RANGE_LARGE = 8;
constexpr uint32_t STATUS_DURABLE = 1;
constexpr uint32_t STATUS_BOOTSTRAPPED = 2;
constexpr uint32_t STATUS_ACCEPTS = 4;
constexpr uint32_t STATUS_DEGRADED = 8;
constexpr uint32_t STATUS_SLOWED = 16;
constexpr uint32_t STATUS_FAULTY = 32;
constexpr uint32_t STATUS_POSIX = 64;
constexpr uint32_t STATUS_HAS_THRESHOLD = 128; /* All bits of `flags` are in use. */
constexpr uint32_t STATUS_UNREPAIRED = 1;      /* From here on in `more`. */
constexpr uint32_t STATUS_FULL = 2;
constexpr uint32_t STATUS_DIVERGED = 4;
constexpr uint32_t MEMBERS_BOOTSTRAPPED = 1;
constexpr uint32_t MEMBERS_COMMITTED = 2;
constexpr uint32_t MEMBERS_EMPTY = 4;
constexpr uint32_t MEMBERS_HAS_IPV6 = 8;
constexpr uint32_t RECORD_ALIGN = 8;
constexpr uint64_t ANY_OFFSET = UINT64_MAX; /* In a request without a condition. */

struct header_layout {
    uint32_t magic;
    uint16_t version;
    enum wire_kind kind;
    uint8_t reserved;
    uint8_t from;
    uint8_t to;
    uint16_t group;
    uint32_t frame_bytes;
    uint32_t crc;     /* Computed with 0 in this field. */
    uint32_t counter; /* Reserved for the low half of the authentication counter: 0. */
    uint64_t cluster;
    uint64_t from_store;
    uint64_t from_incarnation;
    uint64_t to_incarnation;
    uint64_t term;
    uint64_t token;
    uint64_t tag[WIRE_TAG_BYTES / 8]; /* 0. */
};

struct vote_layout {
    uint64_t last_term;
    uint64_t last_index;
    uint8_t transfer;
    uint8_t reserved[7];
};

struct vote_reply_layout {
    uint8_t granted;
    uint8_t clock_us[7];
    uint64_t rolled_back;
    uint64_t rolled_back_term;
    uint64_t rolled_back_token;
};

struct append_layout {
    uint32_t stream_number;
    uint32_t heard_incarnation;
    uint64_t prev_term;
    uint64_t prev_index;
    uint64_t commit_index;
    uint64_t rolled_back;
};

struct entry_layout {
    uint32_t stream_number;
    uint16_t fragment_bytes;
    uint8_t pages;
    uint8_t reserved;
    uint32_t used_bytes;
    uint32_t offset;
    uint64_t term;
    uint64_t index;
    uint64_t previous_term;
    uint64_t position;
    uint64_t commit_index;
    struct page_mark last_mark;
};

struct ack_layout {
    uint32_t stream_number;
    uint8_t flags;
    uint8_t probe;
    uint16_t frame_bytes;
    uint64_t hint_term;
    uint64_t hint_index; /* With ACK_ECHO: the echo. */
    uint64_t verified_index;
    uint64_t durable_index;
    uint64_t received_index;
    uint64_t credit_position;
    uint64_t space_position;
    uint64_t missing_index;
    uint64_t missing_bitmap; /* With ACK_CLOCK: the clock. */
    uint64_t threshold_term;
    uint64_t threshold_index;
};

struct timeout_now_layout {
    uint64_t last_term;
    uint64_t last_index;
};

struct probe_layout {
    uint32_t stream_number;
    uint8_t number;
    uint8_t reserved[3];
};

struct repair_request_layout {
    uint64_t term;
    uint64_t index;
    uint64_t end_position;
};

struct repair_reply_layout {
    enum wire_repair_result what;
    uint8_t reserved[7];
    uint64_t term;
    uint64_t index;
    uint64_t last_term;
    uint64_t last_index;
};

struct snapshot_layout {
    uint64_t last_term;
    uint64_t last_index;
    uint64_t position;
    uint64_t start_offset;
    uint32_t crc;
    uint16_t bytes;
    uint8_t piece; /* The number of the part, under the name that the dissector has for it. */
    uint8_t incomplete;
};

struct request_layout {
    uint64_t session;
    uint64_t first_sequence;
    uint64_t expected_offset;
    uint32_t epoch;
    uint32_t record_count;
    uint32_t request_bytes;
    uint16_t offset;
    uint8_t flags;
    uint8_t offset_high;
};

struct reply_layout {
    uint64_t session;
    uint64_t first_sequence;
    uint64_t first_offset;
    uint64_t detail;
    uint32_t record_count;
    enum wire_status status;
    uint8_t leader;
    uint16_t early;
};

struct read_layout {
    uint64_t offset;
    uint32_t skip;
    uint8_t flags;
    uint8_t reserved;
    uint16_t frame_bytes;
};

struct read_reply_layout {
    uint64_t offset;
    uint64_t start_offset;
    uint64_t committed_offset;
    uint32_t skip;
    uint32_t record_count;
    enum wire_status status;
    uint8_t leader;
    uint8_t flags;
    uint8_t reserved;
    uint32_t number;
    uint64_t term;
};

struct status_layout {
    uint64_t reserved;
};

struct status_reply_layout {
    enum wire_role role;
    uint8_t leader;
    uint8_t flags;
    uint8_t more; /* Further flags. */
    uint8_t smallest;
    uint8_t reserved[3];
    uint64_t term;
    uint64_t commit_index;
    uint64_t durable_index;
    uint64_t start_offset;
    uint64_t end_offset;
    uint64_t voters;
    uint64_t waiting;
    uint64_t strangers;
    uint64_t behind;
    uint64_t frames_dropped;
    uint64_t rolled_back;
};

struct open_layout {
    uint32_t epoch;
    uint8_t name_bytes;
    uint8_t reserved[3];
    uint8_t name[SESSION_NAME_MAX];
};

struct open_reply_layout {
    uint64_t session;
    uint64_t next_sequence;
    uint32_t epoch;
    enum wire_status status;
    uint8_t leader;
    uint16_t reserved;
};

struct transfer_layout {
    uint8_t to;
    uint8_t reserved[7];
};

struct transfer_reply_layout {
    enum raft_transfer outcome;
    uint8_t leader;
    uint8_t to;
    uint8_t reserved[5];
};

struct stats_layout {
    uint16_t first;
    uint8_t histogram;
    uint8_t reserved[5];
};

struct stats_reply_layout {
    uint16_t total;
    uint16_t first;
    uint16_t count;
    uint16_t reserved;
};

struct sessions_layout {
    uint64_t after;
};

struct sessions_reply_layout {
    uint32_t named;
    uint32_t max;
    uint32_t level;
    uint8_t leader;
    uint8_t leads;
    uint16_t count;
};

struct end_layout {
    uint64_t session;
};

struct members_layout {
    uint8_t address_of;
    uint8_t joiner;
    uint8_t wants_ipv6;
    uint8_t reserved[5];
};

struct members_reply_layout {
    uint64_t index;
    uint64_t log_id;
    uint64_t voters;
    uint64_t outgoing;
    uint64_t learners;
    uint32_t level;
    uint8_t count;
    uint8_t leader;
    uint8_t flags;
    uint8_t reserved;
};

struct change_layout {
    uint64_t base_index;
    uint64_t store;
    uint32_t ipv4;
    uint16_t port;
    enum raft_change_kind kind;
    uint8_t node;
    uint8_t old;
    uint8_t reserved[7];
};

struct change_reply_layout {
    uint8_t outcome;
    uint8_t reserved[7];
    uint64_t nodes;
};

struct receipt_layout {
    uint64_t session;
    uint64_t received_sequence;
    uint64_t arrived;
    uint8_t has_last;
    uint8_t is_in_line;
    uint16_t first_missing;
    uint32_t asked_end;
};

struct read_range_layout {
    uint64_t offset;
    uint64_t end;
    uint64_t proof;
    uint32_t skip;
    uint32_t received;
    uint16_t window;
    uint16_t frame_bytes;
    uint8_t flags;
    uint8_t reserved[3];
};

struct read_proof_layout {
    uint64_t proof;
};

/* An item in the payload of a STATS_REPLY. Name and text follow, padded with zeros to a multiple of
 * 8. */
struct item_layout {
    uint64_t value;
    enum wire_item_kind kind;
    uint8_t name_bytes;
    uint8_t text_bytes;
    uint8_t reserved[5];
};

struct head_layout {
    struct header_layout header;
    union {
        struct vote_layout vote;
        struct vote_reply_layout vote_reply;
        struct append_layout append;
        struct entry_layout entry;
        struct ack_layout ack;
        struct timeout_now_layout timeout_now;
        struct probe_layout probe;
        struct repair_request_layout repair_request;
        struct repair_reply_layout repair_reply;
        struct snapshot_layout snapshot;
        struct request_layout request;
        struct reply_layout reply;
        struct read_layout read;
        struct read_reply_layout read_reply;
        struct status_layout status;
        struct status_reply_layout status_reply;
        struct open_layout open;
        struct open_reply_layout open_reply;
        struct transfer_layout transfer;
        struct transfer_reply_layout transfer_reply;
        struct stats_layout stats;
        struct stats_reply_layout stats_reply;
        struct wire_upgrade upgrade;
        struct wire_upgrade_reply upgrade_reply;
        struct sessions_layout sessions;
        struct sessions_reply_layout sessions_reply;
        struct end_layout end;
        struct wire_trim trim;
        struct wire_trim_reply trim_reply;
        struct members_layout members;
        struct members_reply_layout members_reply;
        struct change_layout change;
        struct change_reply_layout change_reply;
        struct wire_position position;
        struct wire_position_reply position_reply;
        struct receipt_layout receipt;
        struct read_range_layout read_range;
        struct read_proof_layout read_proof;
        struct wire_path path;
        struct wire_path_reply path_reply;
    };
};

/* Check the fixed part of a frame whose header is valid, and copy it to `out`, which has the header
 * and the payload already. */
MUST_USE enum wire_reason wire_fixed_decode(const struct head_layout *head, struct wire_frame *out);

/* Copy the fixed part to `head`, which has the kind and is otherwise zero. */
void wire_fixed_encode(const struct wire_frame *frame, struct head_layout *head);

/* The same for frames to and from clients. */
MUST_USE enum wire_reason wire_client_decode(const struct head_layout *head,
                                             struct wire_frame *out);
void wire_client_encode(const struct wire_frame *frame, struct head_layout *head);

/* The same for SESSIONS, SESSIONS_REPLY, END and LEAVE. */
MUST_USE enum wire_reason wire_session_decode(const struct head_layout *head,
                                              struct wire_frame *out);
void wire_session_encode(const struct wire_frame *frame, struct head_layout *head);

/* The same for UPGRADE, TRIM, POSITION and their replies. */
MUST_USE enum wire_reason wire_admin_decode(const struct head_layout *head, struct wire_frame *out);
void wire_admin_encode(const struct wire_frame *frame, struct head_layout *head);

/* The same for MEMBERS, CHANGE and their replies. */
MUST_USE enum wire_reason wire_member_decode(const struct head_layout *head,
                                             struct wire_frame *out);
void wire_member_encode(const struct wire_frame *frame, struct head_layout *head);

/* The same for the frames of flow_frames.h. */
MUST_USE enum wire_reason wire_flow_decode(const struct head_layout *head, struct wire_frame *out);
void wire_flow_encode(const struct wire_frame *frame, struct head_layout *head);

bool wire_all_zero(const uint8_t *bytes, uint32_t count);

#endif

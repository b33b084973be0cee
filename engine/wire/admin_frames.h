/* admin_frames.h: the contents of the frames by which operators and readers read and change the
 * replicated state. wire.h includes it.
 *
 * The structs of UPGRADE, TRIM, PATH, POSITION and their replies are also their layout on the wire.
 * Their `reserved` bytes must be 0.
 */
#ifndef ENGINE_WIRE_ADMIN_FRAMES_H
#define ENGINE_WIRE_ADMIN_FRAMES_H

#include "engine/base/reader_position.h"
#include "engine/raft/raft.h"
#include "net/nic.h"

#include <stdint.h>

/* UPGRADE: raise the feature level of the cluster (engine/base/level.h), which never falls. */
struct wire_upgrade {
    uint32_t level; /* The new level; 0: only report whether an upgrade is possible. */
    uint8_t remove; /* A member that version 0.9.0 removes with the same entry. Not 0: refused. */
    uint8_t reserved[3];
};

enum wire_upgrade_outcome : uint8_t {
    WIRE_UPGRADE_DONE,        /* This or a higher level is in force. */
    WIRE_UPGRADE_POSSIBLE,    /* All members know the level. Only in reply to level 0. */
    WIRE_UPGRADE_IN_PROGRESS, /* The entry that raises the level is not committed yet. */
    WIRE_UPGRADE_ASKING,      /* `nodes` have not reported their levels yet: try again. */
    WIRE_UPGRADE_OLDER,       /* `nodes` do not know the level. */
    WIRE_UPGRADE_BUSY,        /* The leader cannot append the entry now: try again. */
    WIRE_UPGRADE_NOT_LEADER,  /* `leader` may be the leader. */
    WIRE_UPGRADE_FULL,        /* The log has no room for what the level needs. */
    /* Refusals of `remove`. Only version 0.9.0 sends the first two. */
    WIRE_UPGRADE_NO_FOLLOWER,
    WIRE_UPGRADE_TOO_FEW,
    WIRE_UPGRADE_TOO_LATE,
    WIRE_UPGRADE_OUTCOME_COUNT
};

struct wire_upgrade_reply {
    enum wire_upgrade_outcome outcome;
    uint8_t leader; /* Node id or 0. */
    uint8_t reserved[6];
    uint32_t level;  /* In force. */
    uint32_t wanted; /* The requested level; for level 0 the newest one that the node knows. */
    raft_set nodes;  /* ASKING and OLDER: members. */
};

/* TRIM: remove the segments whose records all lie below an offset. */
struct wire_trim {
    uint64_t before;
};

enum wire_trim_outcome : uint8_t {
    WIRE_TRIM_DONE,        /* The leader's log has no such segment. */
    WIRE_TRIM_IN_PROGRESS, /* Repeat the request. */
    WIRE_TRIM_NOT_LEADER,
    WIRE_TRIM_BEYOND_END, /* Refused: the log ends below the offset. */
    WIRE_TRIM_OLD_LEVEL,  /* Only from version 0.9.0: refused below feature level 3. */
    WIRE_TRIM_OUTCOME_COUNT
};

struct wire_trim_reply {
    enum wire_trim_outcome outcome;
    uint8_t reserved[7];
    uint64_t start_offset;
    uint64_t end_offset; /* Of all records, committed or not. */
};

/* PATH: padded with zeros to the size to test. The reply is padded to the same size. */
struct wire_path {
    uint8_t begins; /* 1: the node also begins to test its paths to the other members. */
    uint8_t reserved[7];
};

struct wire_path_reply {
    uint32_t frame_bytes; /* The largest frame that the node's port accepts. */
    uint32_t reserved;
    raft_set testing; /* Members whose test has no result for this client yet. */
    raft_set lossy;   /* Small frames reached them, and those of the base size did not. */
    raft_set narrow;  /* Both ports accept larger frames than the path to them carries. */
};

/* MEMBERS: request the newest configuration that a node knows. Nodes send it to each other, too. */
struct wire_members {
    uint8_t address_of; /* Also report the address of this member as typed; 0: of none. */
    uint8_t joiner;     /* The sender is this node, and its log is empty; 0: it is not. */
    /* Also report IPv6 addresses. Only a request to such an address sets this. */
    bool wants_ipv6;
};

/* MEMBERS_REPLY: the payload is `count` times struct member_layout, ascending by id, then with
 * `has_ipv6` as many times struct ipv6, and then the requested address. */
struct wire_members_reply {
    uint64_t index;  /* Of the configuration's entry; 0: not known, below LEVEL_MEMBERS. */
    uint64_t log_id; /* See struct configuration. */
    raft_set voters;
    raft_set outgoing;
    raft_set learners;
    uint32_t level;
    uint8_t count;     /* 0: the node knows no configuration but that of its file. */
    uint8_t leader;    /* Node id or 0. */
    bool bootstrapped; /* The log's first entry is known to be committed. */
    bool committed;    /* This configuration is. */
    bool empty;        /* The node's own log is empty, so it repeats what another node reported. */
    bool has_ipv6;
};

/* Only a leader sets the last three. */
struct wire_member {
    uint64_t store;
    struct nic_address address; /* Where the node expects this member; zeros: it does not know. */
    uint8_t id;
    bool is_working;          /* See raft_working_members(). */
    uint64_t missing_entries; /* Committed ones that the member has not acknowledged. */
    uint64_t missing_bytes;
};

/* The same in the payload. A member with IPv6 has `ipv4` 0 and a port. */
struct member_layout {
    uint64_t store;
    uint32_t ipv4;
    uint16_t port;
    uint8_t id;
    uint8_t is_working;
    uint64_t missing_entries;
    uint64_t missing_bytes;
};
static_assert(sizeof(struct member_layout) == 32, "no padding");

#define WIRE_MEMBERS_BYTES_MAX                                                                     \
    (NODES_MAX * (uint32_t)(sizeof(struct member_layout) + sizeof(struct ipv6)) +                  \
     MEMBER_ADDRESS_BYTES)

/* CHANGE: change the members. With RAFT_ADD and RAFT_MOVE the payload is the address as typed.
 * The 16 bytes of an IPv6 address come before it. */
struct wire_change {
    struct raft_change what;
    /* The index of the configuration to change. So a late or repeated frame changes nothing. */
    uint64_t base_index;
    struct nic_address address; /* That of the payload, as the sender resolved it. */
};

constexpr uint32_t WIRE_ADDRESS_BYTES_MAX = (uint32_t)sizeof(struct ipv6) + MEMBER_ADDRESS_BYTES;

/* These continue enum raft_change_outcome. */
enum wire_change_outcome {
    WIRE_CHANGE_STALE = RAFT_CHANGE_OUTCOME_COUNT, /* base_index is not the configuration's. */
    WIRE_CHANGE_ADDRESS_TAKEN,                     /* `nodes` has the address. */
    WIRE_CHANGE_OLD_LEVEL,    /* Only from version 0.9.0, below LEVEL_MEMBERS. */
    WIRE_CHANGE_FULL,         /* The log has no room for the entry. */
    WIRE_CHANGE_OTHER_FAMILY, /* The leader has IPv4 and the address IPv6, or the reverse. */
    WIRE_CHANGE_OUTCOME_COUNT
};

/* RAFT_CHANGE_OK: the entry is proposed. MEMBERS shows whether it commits. */
struct wire_change_reply {
    uint8_t outcome;
    raft_set nodes; /* With RAFT_CHANGE_NO_QUORUM: the new voters that do not work. */
};

/* POSITION: the reply lists the stored positions from the name of `reader` on. */
enum wire_position_action : uint8_t {
    WIRE_POSITION_LIST,
    WIRE_POSITION_SET, /* A position only rises, so a late or repeated frame changes nothing. */
    WIRE_POSITION_REMOVE,
    WIRE_POSITION_REWIND, /* Like SET, but it only falls. */
    WIRE_POSITION_ACTION_COUNT
};

struct wire_position {
    enum wire_position_action action;
    uint8_t reserved[7];
    struct reader_position reader; /* LIST needs no name. Only SET and REWIND have an offset. */
};

enum wire_position_outcome : uint8_t {
    WIRE_POSITION_DONE,        /* And committed. */
    WIRE_POSITION_IN_PROGRESS, /* Repeat the request. */
    WIRE_POSITION_NOT_LEADER,
    WIRE_POSITION_BEYOND_END, /* Refused: the committed records end below the offset. */
    WIRE_POSITION_TOO_MANY,   /* Refused: READERS_MAX other readers have positions. */
    WIRE_POSITION_FULL,       /* Refused: the log has no room for the entry. */
    WIRE_POSITION_OLD_LEVEL,  /* Only from version 0.9.0, below LEVEL_MEMBERS. */
    WIRE_POSITION_OUTCOME_COUNT
};

constexpr uint32_t WIRE_READERS_MAX = 20; /* Of one reply. */

/* POSITION_REPLY: with DONE the payload is `count` times struct reader_position. */
struct wire_position_reply {
    enum wire_position_outcome outcome;
    uint8_t leader; /* Node id or 0. */
    uint8_t count;
    uint8_t has_more; /* 1: further names follow the last one. */
    uint8_t reserved[4];
    uint64_t start_offset;
    uint64_t threatened_offset; /* The retention will soon trim the records below this one. */
    uint64_t end_offset;        /* Of the committed records. */
};

#endif

/* replica_world.h: three replicas on memory disks, and a client. Tests poll them step by step and
 * may drop frames between them. */
#ifndef TESTS_SUPPORT_REPLICA_WORLD_H
#define TESTS_SUPPORT_REPLICA_WORLD_H

#include "engine/replica/replica.h"
#include "storage/disks/disk_memory.h"
#include "tests/support/loop_nic.h"

constexpr uint32_t WORLD_NODES = 3;
constexpr uint64_t WORLD_CLUSTER = 0x9f3c0a4e5b6d7788;
constexpr uint32_t WORLD_STEP_NS = 10000;
constexpr uint32_t WORLD_MS = 1'000'000;
constexpr uint64_t WORLD_DISK_BYTES = 16ull << 20;
constexpr int64_t WORLD_DATE_NS = INT64_C(1800000000000000000);
constexpr uint32_t WORLD_CLIENT_ID = 77;
constexpr uint32_t WORLD_FIRST_STORE = 1000; /* Of node 1. The other nodes have the next ids. */

/* A disk that returns no completions while it is held. */
struct held_disk {
    struct disk disk; /* First, because the replica gets a pointer to it. */
    struct disk *inner;
    bool held;
    bool fails; /* Its requests end with -EIO. */
};

struct answer {
    uint64_t first_sequence;
    uint64_t first_offset;
    uint32_t count;
    uint8_t status;
    uint8_t leader;
};

struct world {
    struct loop_net net;
    struct mem mems[WORLD_NODES];
    struct mem disks;
    struct disk *inner[WORLD_NODES];
    struct held_disk disk[WORLD_NODES];
    struct replica *replica[WORLD_NODES];
    struct replica_config config[WORLD_NODES];
    raft_set members[WORLD_NODES]; /* What each configuration file lists; 0: all nodes. */
    uint32_t levels[WORLD_NODES];  /* The level that each reports as known; 0: LEVEL_NEWEST. */
    uint64_t segment_bytes[WORLD_NODES]; /* 0: SEGMENT_BYTES_MIN. */
    uint64_t window_bytes;               /* 0: WRITE_WINDOW_BYTES. */
    uint64_t scrub_bytes_per_s;
    uint64_t scrub_every_ns;
    uint64_t checkpoint_every_bytes; /* From the next restart on; 0: no checkpoints. */
    uint64_t founding_delay_ns;      /* From the next restart on. */
    bool needs_permission;           /* Likewise. */
    uint64_t now_ns;
    uint64_t retention_age_ns[WORLD_NODES]; /* In each file, from the next restart on. */
    int64_t clock_errors_ns[WORLD_NODES]; /* Each wall clock shows WORLD_DATE_NS + now_ns + this. */
    struct answer answers[4096];
    uint32_t answer_count;
    struct wire_read_reply read_reply;
    uint8_t read_payload[FRAME_BYTES_MAX];
    uint32_t read_bytes;
    uint32_t read_replies;
    struct wire_transfer_reply transfer_reply;
    uint32_t transfer_replies;
    struct wire_status_reply status_reply;
    uint32_t status_replies;
    struct wire_upgrade_reply upgrade_reply;
    uint32_t upgrade_replies;
    struct wire_change_reply change_reply;
    uint32_t change_replies;
    struct wire_members_reply members_reply;
    struct wire_trim_reply trim_reply;
    struct wire_position_reply position_reply;
    struct wire_open_reply open_reply;
    uint32_t open_replies;
    struct wire_sessions_reply sessions_reply;
    uint32_t sessions_replies;
    struct wire_path_reply path_reply;
    struct report report;

    /* For the tests' filters of frames. */
    uint32_t lose_every; /* One in this many ENTRY frames is lost; 0: none. */
    uint32_t seen;
    uint32_t apart;      /* A node that only the client reaches; WORLD_NODES: none. */
    uint64_t lost_index; /* If not 0, that node lacks only the frames of this entry. */
    uint32_t corrupt_applied;
    uint64_t applied[WORLD_NODES]; /* The highest index that each has applied. */
};

struct world *world_open(uint32_t frame_bytes_max, uint64_t retention_bytes);

/* The same, with a disk of its own size for each node. */
struct world *world_open_sizes(uint32_t frame_bytes_max,
                               uint64_t retention_bytes,
                               const uint64_t disk_bytes[WORLD_NODES]);

/* The same, with segments of its own size for each node. */
struct world *world_open_segments(uint64_t retention_bytes,
                                  const uint64_t disk_bytes[WORLD_NODES],
                                  const uint64_t segment_bytes[WORLD_NODES]);

/* The same, with the members that the configuration file of each node lists. */
struct world *world_open_members(const raft_set members[WORLD_NODES]);

/* The same, with another window of writes. */
struct world *world_open_window(uint64_t window_bytes);

/* The same, with a rate of scrubbing, and the time from one pass to the next. */
struct world *
world_open_scrub(uint32_t frame_bytes_max, uint64_t scrub_bytes_per_s, uint64_t scrub_every_ns);

/* Kill all nodes, and start them again from their disks with this retention. */
void world_restart(struct world *w, uint64_t retention_bytes);

/* The same, with a retention for each node. */
void world_restart_each(struct world *w, const uint64_t retention_bytes[WORLD_NODES]);

/* The same, but `node` gets an empty log with another store id. */
void world_restart_wiped(struct world *w, uint32_t node);

/* Kill one node, and start it again from its disk without a retention. */
void world_restart_one(struct world *w, uint32_t node);

/* Read a disk of WORLD_DISK_BYTES into `copy`, or write it back. A restart must follow a write. */
void world_copy_disk(struct world *w, uint32_t node, enum disk_op op, uint8_t *copy);

void world_close(struct world *w);

/* Advance the time by `step_ns` and poll every node once, `iterations` times. */
void world_run_by(struct world *w, uint32_t iterations, uint64_t step_ns);

void world_run(struct world *w, uint32_t iterations);

/* A leader that accepts proposals; WORLD_NODES: there is none. */
uint32_t world_leader(struct world *w);

/* Run until there is one. */
uint32_t world_wait_leader(struct world *w);

/* Send one record, in fragments when it is large. */
void world_send_record(struct world *w, uint32_t node, uint64_t sequence, uint32_t bytes);

/* Send a request. The caller sets its kind, token, body and payload. */
void world_ask(struct world *w, uint32_t node, struct wire_frame *frame);

void world_send_read(struct world *w, uint32_t node, uint64_t offset, uint32_t skip);

/* Request a leadership transfer to `to`, and return the outcome in the reply. */
enum raft_transfer world_ask_transfer(struct world *w, uint32_t node, uint8_t to);

/* The same, unless `to` is that node, and run until the leader has begun the transfer. */
void world_begin_transfer(struct world *w, uint32_t node, uint8_t to);

/* Request the status of a node. */
struct wire_status_reply world_ask_status(struct world *w, uint32_t node);

/* Request all items of a node. The next call overwrites the result. */
const struct report *world_ask_report(struct world *w, uint32_t node);

/* Request a higher feature level. */
struct wire_upgrade_reply world_ask_upgrade(struct world *w, uint32_t node, uint32_t level);

/* Request another address for `member`, and return the outcome in the reply. `text` is the address
 * as typed. */
uint8_t world_ask_move(
    struct world *w, uint32_t node, uint8_t member, const char *text, struct nic_address address);

/* Repeat the request for a change of the members until the leader has proposed it. */
void world_propose_change(struct world *w, struct raft_change change);

/* The same, and run for a second, in which the change must commit. */
void world_change(struct world *w, struct raft_change change);

uint64_t world_commit_index(struct world *w, uint32_t node);

/* Run until a node other than `than` leads. */
uint32_t world_other_leader(struct world *w, uint32_t than);

#endif

/* fuzz_world.h: node 2 of a running cluster, stopped in a certain state, for fuzz_replica.c.
 *
 * For each state a cluster of shipped replicas runs once over a perfect network until node 2
 * reaches it. Then the other nodes are closed, and the fuzzer creates every frame to node 2. A
 * checkpoint holds the node's memory, its disk and its side of the network, and is restored before
 * each input.
 *
 * The world checks node 2. No input may make it fail an assertion, send an invalid frame, send to
 * anyone but its peers and clients with a valid request, reply more often than a request allows,
 * lower its term or commit index, or lose a vote or an acknowledged entry in a power failure.
 */
#ifndef TESTS_FUZZ_FUZZ_WORLD_H
#define TESTS_FUZZ_FUZZ_WORLD_H

#include "engine/replica/replica.h"
#include "tests/fuzz/checkpoint.h"
#include "tests/support/storage/disk_model.h"

constexpr uint64_t FUZZ_CLUSTER = 0x9f3c0a4e5b6d7788;
constexpr uint32_t FUZZ_SELF = 2;
constexpr uint32_t FUZZ_NODES = 3;
constexpr uint32_t FUZZ_CLIENTS = 3;
constexpr uint32_t FUZZ_CLIENT_ID = 77; /* Of client 0; the other clients have the next ids. */
constexpr uint32_t FUZZ_BURSTS_MAX = 64;
constexpr uint32_t FUZZ_ENTRIES_MAX = 64; /* The newest known entries of the log. */
constexpr uint32_t FUZZ_KINDS_MAX = 64;   /* Kinds of frames. */
constexpr uint64_t FUZZ_MS = 1'000'000;

enum fuzz_stage {
    FUZZ_FRESH,        /* Formatted and opened; it has not heard of any node. */
    FUZZ_FOLLOWER,     /* Follows node 1; with a session, and a log that is nearly long enough for a
                          trim. */
    FUZZ_CANDIDATE,    /* Has just sent vote requests. */
    FUZZ_LEADER,       /* Leads, with the same log. */
    FUZZ_BOOTSTRAPPER, /* The first leader; its first entry is not committed. */
    FUZZ_ALONE,        /* The only voter. */
    FUZZ_STAGE_COUNT
};

/* What the next entry needs to know of an entry in node 2's log. */
struct fuzz_entry {
    uint64_t index; /* 0: unknown. */
    uint64_t term;
    uint64_t end_position;
    uint64_t end_offset;
};

struct fuzz_frame {
    uint8_t *data; /* Allocated with its exact length, so that the sanitizer finds a read past the
                      end. */
    uint32_t bytes;
    struct nic_address from;
};

struct fuzz_world {
    struct nic nic; /* First member: the replica sees only this part. */
    struct nic
        *cluster_nic; /* Port in the cluster's network while the cluster runs, then nullptr. */
    struct disk_model disk;
    struct mem mem;
    struct replica *replica;
    uint64_t now_ns;
    uint32_t frame_count;
    struct fuzz_frame frames[FUZZ_BURSTS_MAX];
    /* The last frame of node 2 by receiver and kind; replies need its token. */
    struct wire_frame sent[FUZZ_NODES + 1][FUZZ_KINDS_MAX];
    uint64_t incarnations[FUZZ_NODES + 1];
    uint64_t stores[FUZZ_NODES + 1];
    uint64_t session; /* The session of client 0. */
    uint32_t epoch;
    uint64_t next_sequence;
    struct fuzz_entry entries[FUZZ_ENTRIES_MAX]; /* By index % FUZZ_ENTRIES_MAX. */
    struct log_start boundary; /* The first position to which the log may be trimmed. */
    uint64_t applied_index;
    /* For the checks: the status after the last poll, and what node 2 sent. */
    struct replica_status status;
    uint32_t received; /* Frames in this poll. */
    uint32_t sent_to_peers;
    uint32_t replies_allowed[FUZZ_CLIENTS];  /* Frames that node 2 may still send to each client. */
    uint32_t queries_allowed[UINT8_MAX + 1]; /* One for each frame that has claimed this node id. */
    uint64_t acked_index;
    uint64_t promised_term;
    uint8_t promised_vote;
};

/* Create the world of every state. Once, before the first input. */
void fuzz_worlds_open(void);

/* Restore the world of a state as it was created. */
struct fuzz_world *fuzz_world_restore(enum fuzz_stage stage);

struct nic_address fuzz_node_address(uint8_t node);
struct nic_address fuzz_client_address(uint32_t client);

/* Deliver a frame at the next poll. False: that poll's queue is full. */
bool fuzz_world_deliver(struct fuzz_world *world,
                        struct nic_address from,
                        const uint8_t *data,
                        uint32_t bytes);

/* Poll node 2 once, and check it. */
void fuzz_world_poll(struct fuzz_world *world);

/* Request a transfer of leadership, which the replica may refuse. */
void fuzz_transfer_leadership(struct replica *replica, uint8_t to);

/* End an input. With `crash` power fails, and the disk must hold every promise. */
void fuzz_world_end(struct fuzz_world *world, bool crash);

/* The entry with this index, or one with index 0 if it is unknown. The empty log (index 0) is
 * known. */
struct fuzz_entry fuzz_world_entry(const struct fuzz_world *world, uint64_t index);
void fuzz_world_add_entry(struct fuzz_world *world, const struct fuzz_entry *entry);

#endif

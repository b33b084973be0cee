/* stream_pair.h: a leader's and a follower's half of one stream, each with a core, a log and a
 * disk. The test can delay or damage the disks, and inspect or drop frames.
 *
 * Node 1 leads and node 2 follows. Both logs begin after entry 1 of term 1. Messages of the cores
 * arrive at once; entries travel through the shipped outbox and codec. Include this after cmocka.h.
 */
#ifndef TESTS_SUPPORT_STREAM_PAIR_H
#define TESTS_SUPPORT_STREAM_PAIR_H

#include "engine/replica/replication/stream.h"
#include "tests/support/loop_nic.h"

#include <stdint.h>

constexpr uint64_t PAIR_CLUSTER = 0x9f3c0a4e5b6d7788;
constexpr uint32_t PAIR_DISK_BYTES = 16u << 20;
constexpr uint32_t PAIR_START_INDEX = 1;

struct pair_side {
    struct pair *pair;
    uint8_t id;
    struct mem mem;
    struct raft *raft;
    struct log log;
    struct outbox outbox;
    struct replica_counters counters;
    struct damaged_ranges damaged_ranges;
    struct replica_context context;
    uint8_t *image;      /* The disk's bytes, by position. */
    uint64_t write_last; /* The last entry that the core handed to the disk, and its epoch. */
    uint64_t write_epoch;
    bool disk_held; /* Writes do not become durable. */
};

struct pair {
    struct loop_net net;
    struct pair_side leader;
    struct pair_side follower;
    struct stream_out out;
    struct stream_in in;
    uint64_t now_ns;
    uint64_t fetched_bytes;  /* That the leader read from its disk. */
    uint64_t highest_index;  /* The highest entry of which the follower received a frame. */
    bool drops_all;          /* The follower's port loses all frames. */
    uint32_t path_bytes_max; /* The path loses larger frames; 0: it carries all. */
    /* Of the largest ENTRY frame that the leader sent, also if it was lost. */
    uint32_t largest_frame_bytes;
};

/* Create both nodes and elect the leader. Its no-op, entry 2, is not sent yet. */
void pair_open(struct pair *pair, uint32_t frame_bytes_max);
/* The same, but the leader commits without the follower. */
void pair_open_committing(struct pair *pair);
void pair_close(struct pair *pair);

/* Leader: append a client entry with one record. Asserts that the log has room. */
void pair_propose(struct pair *pair, uint32_t record_bytes);

/* Leader: send all that may be sent now. Returns frames. */
uint32_t pair_send(struct pair *pair);
/* Follower: process all frames that have arrived. */
void pair_receive(struct pair *pair);
/* Follower: send an ACK. */
void pair_ack(struct pair *pair);
/* The leader sends a heartbeat, and the follower answers. */
void pair_heartbeat(struct pair *pair);
/* Leader: read from disk what the stream wants, if the rate allows it. Returns reads. */
uint32_t pair_fetch(struct pair *pair);
/* End `disk_held`: everything written becomes durable. */
void pair_durable(struct pair *pair, struct pair_side *side);
/* The leader trims its log past the follower's end, and the follower gets a snapshot. */
void pair_overtake(struct pair *pair, const struct log_start *start);
/* Run both nodes for `steps` steps of `step_ns`. */
void pair_run(struct pair *pair, uint32_t steps, uint64_t step_ns);

/* The number of frames that the follower has not processed yet, and one of them. */
uint32_t pair_frame_count(const struct pair *pair);
struct loop_frame *pair_frame(struct pair *pair, uint32_t number);

/* Assert that both logs end with the same entry, and that the entries that the follower keeps in
 * memory are the leader's. */
void pair_assert_same(struct pair *pair);

#endif

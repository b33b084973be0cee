/* crowd.h: replicas on memory disks that count as durable, and clients with thousands of sessions.
 *
 * Time is virtual and no frame is lost, so the same calls cause the same iterations.
 */
#ifndef TESTS_UNIT_REPLICA_CROWD_H
#define TESTS_UNIT_REPLICA_CROWD_H

#include "engine/replica/replica.h"
#include "tests/support/loop_nic.h"

constexpr uint32_t CROWD_NODES_MAX = 3;
constexpr uint32_t CROWD_CLIENTS_MAX = SESSIONS_MAX + SESSIONS_UNNAMED_MAX + 1024u;

struct crowd_config {
    uint32_t node_count;
    uint64_t disk_bytes;
    uint64_t segment_bytes;
    uint64_t retention_bytes;
    uint64_t checkpoint_every_bytes;
    uint32_t burst; /* This many requests arrive together. */
    /* Runs an iteration instead of replica_poll(). */
    void (*poll)(struct replica *replica, uint64_t now_ns);
};

struct crowd_client {
    uint64_t session;
    uint64_t next_sequence;
};

struct crowd {
    struct crowd_config config;
    struct loop_net net;
    struct mem disk_mems[CROWD_NODES_MAX];
    struct mem mems[CROWD_NODES_MAX];
    struct disk *disks[CROWD_NODES_MAX];
    struct replica *replicas[CROWD_NODES_MAX];
    uint32_t leader;
    uint32_t apart; /* A node that only clients reach; CROWD_NODES_MAX: none. */
    uint32_t unanswered_count;
    uint64_t now_ns;
    uint64_t offset; /* Of the latest append. */
    uint64_t proof;
    struct crowd_client clients[CROWD_CLIENTS_MAX];
};

/* Returns a cluster that has a leader. */
struct crowd *crowd_open(const struct crowd_config *config);
void crowd_close(struct crowd *crowd);

/* Kill a node, and start it from its disk. */
void crowd_restart(struct crowd *crowd, uint32_t node);

/* Poll each node once. */
void crowd_step(struct crowd *crowd);
void crowd_wait_ns(struct crowd *crowd, uint64_t wait_ns);
/* Run until a node leads that is not apart. */
void crowd_elect(struct crowd *crowd);

/* Each of these sends a request of one client to the leader, and settles after each burst. */
void crowd_open_session(struct crowd *crowd, uint32_t client, bool has_name);
void crowd_append(struct crowd *crowd, uint32_t client);
void crowd_end_session(struct crowd *crowd, uint32_t client);
void crowd_list_sessions(struct crowd *crowd);
/* One record without a session. */
void crowd_append_bytes(struct crowd *crowd, uint32_t bytes);
/* One large batch of the last client. Sets `offset`. */
void crowd_append_large(struct crowd *crowd, uint32_t count, uint32_t bytes);
/* Read one frame of a stream, from a byte of a record on. */
void crowd_read(struct crowd *crowd, uint64_t offset, uint32_t skip);

/* Run until all requests have succeeded. */
void crowd_settle(struct crowd *crowd);

#endif

/* cluster.h: a cluster of Raft cores in one process, with simulated logs, disks and network.
 *
 * Every node has a core, a log in memory, and a disk whose writes complete when the test says so.
 * All packets are in one array, in the order in which they were sent, and the test chooses which
 * one to deliver next. A stream sends each entry once in a stream. The guarantees of the core are
 * checked at every effect: a violation is printed and aborts the program. Time and random numbers
 * come from the caller.
 */
#ifndef TESTS_TRACE_CLUSTER_H
#define TESTS_TRACE_CLUSTER_H

#include "engine/raft/raft.h"

#include <stdint.h>

constexpr uint32_t CLUSTER_NODES_MAX = 8;
constexpr uint32_t CLUSTER_LOG_MAX = 1024;
constexpr uint32_t CLUSTER_PACKETS_MAX = 4096;
constexpr uint32_t CLUSTER_CONFIGURATIONS_MAX = 128;
constexpr uint32_t CLUSTER_TERMS_MAX = 4096;
constexpr uint32_t CLUSTER_STREAM_WINDOW = 8;

struct cluster_entry {
    uint64_t term;
    uint32_t configuration; /* 1 + its index in struct cluster; 0: another kind of entry. */
};

/* A message of a core, or one entry of a stream. */
struct cluster_packet {
    bool is_entry;
    uint8_t from;
    uint8_t to;
    struct raft_message message;
    struct {
        uint64_t term;
        uint64_t commit_index;
        struct entry_id id;
        uint64_t previous_term;
        uint32_t configuration;
    } entry;
};

/* What a node finds when it restarts, and the writes in flight. */
struct cluster_disk {
    struct hard_state hard;
    bool rolled_back; /* An old copy, without entries that it had acknowledged. */
    uint64_t epoch;
    uint64_t start_index; /* The entries up to here are trimmed. Only the checks read them. */
    uint64_t durable_index;
    uint64_t written_index; /* The entries above durable_index may survive a crash. */
    struct cluster_entry entries[CLUSTER_LOG_MAX];
    bool state_pending;
    bool truncate_pending;
    struct raft_effect state;      /* The WRITE_STATE in flight. */
    struct raft_effect truncation; /* The TRUNCATE_LOG in flight. */
    struct raft_snapshot snapshot; /* The snapshot in flight; index 0: none. */
    uint8_t snapshot_from;
};

struct cluster_stream {
    uint32_t stream_number;
    uint64_t next_index;
};

struct cluster_node {
    struct raft *raft;
    bool up;
    uint64_t incarnation;
    uint64_t store;
    uint64_t last_run_ns; /* The time of its last event. */
    uint64_t last_index;
    uint64_t applied_index;
    struct cluster_entry entries[CLUSTER_LOG_MAX];
    struct cluster_disk disk;
    struct cluster_stream streams[CLUSTER_NODES_MAX];
    uint64_t term_sent; /* The highest term of a message; it never falls. */
    uint8_t voted[CLUSTER_TERMS_MAX];
};

struct cluster {
    uint8_t node_count; /* Nodes 1 to node_count. */
    uint64_t now_ns;
    uint64_t seed;
    uint64_t election_min_ns;
    uint64_t election_max_ns;
    uint64_t heartbeat_ns;
    bool preset; /* cluster_set_log() was used, so the first entry is committed. */
    struct raft_configuration first; /* Of the configuration file. */
    struct cluster_node nodes[CLUSTER_NODES_MAX];
    struct cluster_packet packets[CLUSTER_PACKETS_MAX];
    uint32_t packet_count;
    struct raft_configuration configurations[CLUSTER_CONFIGURATIONS_MAX];
    uint32_t configuration_count;
    uint8_t leaders[CLUSTER_TERMS_MAX];
    uint64_t committed[CLUSTER_LOG_MAX]; /* The term of each committed entry; 0: not committed. */
    uint64_t committed_index;
    void (*on_effect)(struct cluster *c,
                      uint8_t id,
                      const struct raft_effect *effect); /* Or nullptr. */
};

/* Begin with empty disks; no node runs. Nodes that are not `voters` are learners. */
void cluster_init(struct cluster *c, uint8_t node_count, raft_set voters);
void cluster_fini(struct cluster *c);

/* Replace the log of a node that does not run by entries of these terms. */
void cluster_set_log(struct cluster *c, uint8_t id, const uint64_t *terms, uint32_t count);

/* Give a node that does not run an empty log with a new store id. */
void cluster_format(struct cluster *c, uint8_t id);

/* The last configuration of a log, or that of the configuration file. */
struct raft_configuration cluster_configuration(const struct cluster *c,
                                                const struct cluster_entry *entries,
                                                uint64_t last_index);

/* Start a node from its disk. */
void cluster_start(struct cluster *c, uint8_t id);
/* Stop a node. Its log has the entries up to `written_index`; `state` and `truncation` say whether
 * the writes of these kinds that are in flight have reached the disk. */
void cluster_crash(
    struct cluster *c, uint8_t id, uint64_t written_index, bool state, bool truncation);

/* Pass an event to a core, and carry out the effects that are due. */
enum raft_result cluster_step(struct cluster *c, uint8_t id, const struct raft_event *event);
void cluster_event(struct cluster *c, uint8_t id, enum raft_event_kind kind);
enum raft_result cluster_deliver(struct cluster *c, uint32_t packet); /* And remove it. */
void cluster_remove(struct cluster *c, uint32_t packet);
enum raft_result
cluster_propose(struct cluster *c, uint8_t id, const struct raft_configuration *configuration);

/* Complete a write. */
void cluster_state_durable(struct cluster *c, uint8_t id);
void cluster_log_durable(struct cluster *c, uint8_t id, uint64_t epoch, uint64_t index);
void cluster_truncate_durable(struct cluster *c, uint8_t id);

/* Trim the entries that every node durably has and has committed. */
void cluster_trim(struct cluster *c, uint8_t id);

/* Trim the entries up to `index`, whatever the other nodes have. */
void cluster_trim_to(struct cluster *c, uint8_t id, uint64_t index);

/* Node `to` receives the snapshot that `from` has at a committed index. */
enum raft_result cluster_snapshot(struct cluster *c, uint8_t from, uint8_t to, uint64_t index);
/* The accepted snapshot replaces the log. */
void cluster_snapshot_durable(struct cluster *c, uint8_t id);

/* Send all entries again that the peers have not acknowledged. */
void cluster_resend(struct cluster *c, uint8_t id);

/* Check that two logs with the same entry are equal up to it. */
void cluster_check_logs(const struct cluster *c);

#endif

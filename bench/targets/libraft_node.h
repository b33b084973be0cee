/* libraft_node.h: one libraft server, with a state machine that counts records.
 *
 * An entry is a batch of records, and begins with their number. Node 1 becomes the leader and stays
 * it. An error ends the process with a message on stderr. This module must not know the client.
 */
#ifndef BENCH_TARGETS_LIBRAFT_NODE_H
#define BENCH_TARGETS_LIBRAFT_NODE_H

#include "engine/base/limits.h"

#include <raft.h>
#include <raft/uv.h>
#include <stdint.h>

struct libraft_cluster {
    const char *folder; /* Of this node. It exists and is empty. */
    uint32_t node_count;
    uint16_t ports[VOTERS_MAX]; /* On 127.0.0.1. */
};

struct libraft_node {
    struct uv_loop_s loop;
    struct raft_uv_transport transport;
    struct raft_uv_transport plain_transport; /* The library's own functions. */
    struct raft_io io;
    struct raft_fsm fsm;
    struct raft raft;
    uint64_t record_count; /* The state: records of all applied entries. */
    uint64_t entries_since_snapshot;
    uint64_t bytes_since_snapshot;
};

/* Start the node `id`, from 1 on. The caller then runs `node->loop`. */
void libraft_node_start(struct libraft_node *node,
                        const struct libraft_cluster *cluster,
                        uint32_t id);

/* Whether the node leads, and replicates to every other node. */
bool libraft_node_is_ready(struct libraft_node *node);

/* Print "thole-libraft: WHAT: WHY" to stderr, and exit with 1. */
[[noreturn]] void libraft_fail(const char *what, const char *why);

#endif

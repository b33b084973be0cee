/* lifeline.h: notifies a follower at once that the process of its leader has ended.
 *
 * A *lifeline* is an idle TCP connection to the leader, whose kernel closes it with the process.
 * Each group listens on the TCP port with the number of its UDP port (listener.h), and connects to
 * that of its leader (connector.h). A thread of its own does both, so the poll loop only compares
 * two bytes in an iteration. A group with too few voters for a failover does neither.
 *
 * No kernel answers at a DPDK port's own address, so such a node's `lifeline` names another one. A
 * follower asks its leader for that address, because its own file may be older than the leader.
 *
 * The evidence is only a hint (rule B13). So no failure here stops a node: it reports the failure,
 * and the election timeout applies.
 */
#ifndef ENGINE_NODE_LIFELINE_LIFELINE_H
#define ENGINE_NODE_LIFELINE_LIFELINE_H

#include "engine/base/report/lifeline_state.h"
#include "engine/config/config.h"
#include "engine/node/lifeline/connector.h"
#include "engine/node/lifeline/listener.h"
#include "engine/replica/replica.h"

#include <pthread.h>
#include <stdio.h>

struct lifeline_config {
    const struct config *cluster; /* Of the group. */
    const struct config_node *self;
    struct nic_address address; /* Where the node receives its frames. */
    FILE *out;
};

struct lifeline_target {
    struct nic_address address;
    uint8_t node;
    bool is_named; /* By that node's `lifeline`. */
};

/* What the poll loop passes to the thread. */
struct lifeline_orders {
    struct lifeline_target target; /* The node to watch. */
    struct ip_address members[NODES_MAX];
};

/* It begins as zeros. */
struct lifeline {
    uint8_t leader;         /* When the poll loop last looked. */
    _Atomic uint8_t gone;   /* Evidence that waits for the loop; RAFT_NO_NODE: none. */
    _Atomic bool runs;      /* The thread and the descriptors exist. */
    _Atomic bool is_needed; /* The group has LIFELINE_VOTERS_MIN voters. */
    _Atomic enum lifeline_state state;
    bool was_failing;     /* The state was LIFELINE_NO_CONNECTION when the loop last looked. */
    pthread_mutex_t lock; /* The loop changes the orders under it, and never waits for it. */
    struct lifeline_orders orders;
    struct lifeline_config config;
    pthread_t thread;
    int thread_fd; /* Wakes the thread. */
    int loop_fd;   /* Wakes the poll loop. */
    int printed_error;
    bool printed_ceded;
    struct lifeline_listener listener;
    struct lifeline_connector connector;
};

/* Add what the other nodes need to know to the node's report. */
void lifeline_describe(const struct config_node *self, struct report *report);

/* Call this when the node's port is open. Returns a descriptor that the poll loop must wait for,
 * or -1. */
int lifeline_start(struct lifeline *line, const struct lifeline_config *config);

/* The followers of this node get their evidence now. Further calls do nothing. */
void lifeline_stop(struct lifeline *line);

/* The same for a process that is about to die. Async-signal-safe. */
void lifeline_cut(const struct lifeline *line);

/* On the loop's thread: pass evidence to the replica, and its leader and the members' addresses to
 * the thread. Call it now and then, because addresses change. */
void lifeline_exchange(struct lifeline *line, struct replica *replica, uint64_t now_ns);

/* Call this after each poll of the replica. */
static inline void lifeline_poll(struct lifeline *line, struct replica *replica, uint64_t now_ns)
{
    if (UNLIKELY(replica_leader(replica) != line->leader ||
                 atomic_load_explicit(&line->gone, memory_order_relaxed) != RAFT_NO_NODE)) {
        lifeline_exchange(line, replica, now_ns);
    }
}

#endif

/* connector.h: a follower's end of a lifeline: stays connected to one node, and finds the evidence.
 *
 * The evidence has three parts: the node greeted the connection, its kernel closed it in order, and
 * the next connection was refused. A firewall resets or drops a connection instead, and the kernel
 * of a paused process accepts new ones. It must not know threads or Raft, and reads no clock.
 */
#ifndef ENGINE_NODE_LIFELINE_CONNECTOR_H
#define ENGINE_NODE_LIFELINE_CONNECTOR_H

#include "net/nic.h"

/* The wait for a greeting, and the time between two attempts that fail. */
constexpr uint64_t CONNECTOR_RETRY_NS = 1'000'000'000;

/* A connection without the greeting may occupy another program. Each doubles the pause before the
 * next attempt, up to this. */
constexpr uint64_t CONNECTOR_PAUSE_MAX_NS = 60 * CONNECTOR_RETRY_NS;

struct lifeline_connector {
    struct ip_address own;
    struct nic_address to; /* Port 0: it watches no node. */
    uint64_t greeting;
    int fd;          /* Wait for its input, unless it is negative, ... */
    uint64_t due_ns; /* ... and until this time. */
    bool is_greeted;
    bool is_closed;  /* The node has closed its connection, so a refusal is evidence. */
    bool has_failed; /* An attempt since the last greeting has. */
    uint64_t attempt_ns;
    uint64_t patience_ns; /* For the next attempt while `is_closed`. */
    uint64_t pause_ns;    /* After an attempt that fails; 0: no connection lacked the greeting. */
    uint64_t burst_ns;    /* When the first of `burst_count` attempts began. */
    uint32_t burst_count;
};

void connector_init(struct lifeline_connector *connector, struct ip_address own);

/* Watch this node from now on, or none. A greeted connection to the same node stays. Otherwise the
 * next attempt is due at once, because a node that was paused also greets late. */
void connector_follow(struct lifeline_connector *connector,
                      struct nic_address to,
                      uint64_t greeting);

/* Do what is due, without blocking. Returns true once for each evidence. */
bool connector_step(struct lifeline_connector *connector, uint64_t now_ns);

#endif

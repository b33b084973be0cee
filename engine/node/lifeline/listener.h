/* listener.h: the leader's end of the lifelines: accepts connections, greets them, and holds them.
 *
 * It reads no input. It accepts any host, because a NAT may hide a member's address. But when it is
 * full, a host that is no member loses a connection first. It must not know threads or Raft.
 *
 * Linux releases the descriptors of a killed process from the highest down, and a DPDK port can
 * take 50 ms. So the listener keeps its sockets above all that were open before it.
 *
 * A port on which another program has listened stays that program's, also while it restarts.
 */
#ifndef ENGINE_NODE_LIFELINE_LISTENER_H
#define ENGINE_NODE_LIFELINE_LISTENER_H

#include "engine/base/limits.h"
#include "net/nic.h"

#include <poll.h>
#include <stdatomic.h>

/* One more than all other members need, so there is always a surplus one to close. */
constexpr uint32_t LISTENER_CONNECTIONS_MAX = NODES_MAX;
constexpr uint32_t LISTENER_FDS = 1 + LISTENER_CONNECTIONS_MAX;

struct listener_connection {
    _Atomic int fd; /* -1: the slot is free. */
    struct ip_address ip;
    uint64_t number; /* In the order of acceptance. */
};

struct lifeline_listener {
    struct nic_address address;
    uint64_t greeting;
    _Atomic int fd; /* Or the negative errno for which it does not listen. */
    int fd_min;     /* For its sockets. */
    bool rests;     /* accept() lacks resources, and waits for listener_renew(). */
    bool had_port;  /* It has listened, so only the exporter, which can ask again, has the port. */
    bool is_ceded;  /* The port is that of another program. */
    uint64_t accepted_count;
    struct listener_connection connections[LISTENER_CONNECTIONS_MAX];
    struct ip_address members[NODES_MAX]; /* The caller sets them. */
};

/* Find out whether the port is another program's, which can take a moment. It does not listen yet.
 */
void listener_open(struct lifeline_listener *listener,
                   struct nic_address address,
                   uint64_t greeting);
void listener_close(struct lifeline_listener *listener);

/* Call this once in NODE_MARK_LOOK_NS. It takes the port if that is needed and free, and releases
 * it if not needed, or if the exporter wants it. The connections stay, so that is no evidence. */
void listener_renew(struct lifeline_listener *listener, bool is_needed);

/* What to wait for, and then what poll() has found. */
void listener_fill(const struct lifeline_listener *listener, struct pollfd fds[LISTENER_FDS]);
void listener_step(struct lifeline_listener *listener, const struct pollfd fds[LISTENER_FDS]);

/* Refuse new connections, and then end the others. Async-signal-safe, on any thread. */
void listener_cut(const struct lifeline_listener *listener);

#endif

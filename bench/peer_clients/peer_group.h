/* peer_group.h: the server processes of another system, and the events of its client.
 *
 * One epoll set has the client's connections and a descriptor for each server, which becomes
 * readable when the server ends. So the client also notices the end of a follower, to which it has
 * no connection. This module must not know the system's flags or its protocol.
 */
#ifndef BENCH_PEER_CLIENTS_PEER_GROUP_H
#define BENCH_PEER_CLIENTS_PEER_GROUP_H

#include "bench/peer_clients/connection.h"
#include "bench/targets/target.h"
#include "engine/os/child.h"

struct peer_group_kind {
    const char *name;    /* As in --target. */
    const char *program; /* Searched in PATH, unless --target names a file. */
    const char *package; /* Debian's. */
    const struct target_ops *ops;
};

/* The first member of each system's own state. */
struct peer_group {
    struct target target;
    const struct peer_group_kind *kind;
    struct target_config config;
    int epoll;
    uint32_t count; /* Started so far. */
    bool serving;
    struct child children[VOTERS_MAX];
    int end_descriptors[VOTERS_MAX];
    const char *awaited; /* Of peer_group_expect(). */
    uint64_t deadline_ns;
};

typedef int (*peer_group_ready)(struct target *target,
                                struct connection *connection,
                                struct fault *fault);

/* Functions without another note return 0, or -errno with `fault` set. */

/* Create the epoll set. peer_group_close() is due after a failure, too. */
MUST_USE int peer_group_open(struct peer_group *group,
                             const struct peer_group_kind *kind,
                             const struct target_config *config,
                             struct fault *fault);

/* Write the folder of a server's data into `path`, and return it. Servers count from 0. */
const char *peer_group_folder(const struct peer_group *group, uint32_t server, char path[PATH_MAX]);

/* Start the system's program as a child of the caller, with its output in the file `messages`.
 * `argv` is as below. */
MUST_USE int peer_group_run(const struct peer_group *group,
                            struct child *child,
                            const char **argv,
                            const char *messages,
                            struct fault *fault);

/* Create the next server's folder and start it. `argv` ends with nullptr; argv[0] is set here. */
MUST_USE int peer_group_start(struct peer_group *group, const char **argv, struct fault *fault);

/* Begin a wait with a time limit. `awaited` completes the sentence "etcd did not ...". */
void peer_group_expect(struct peer_group *group, const char *awaited);

/* Sleep until a connection has an event, for a few milliseconds at most. Fails if a server has
 * ended, the time limit has passed, or the user has interrupted the run. */
MUST_USE int peer_group_wait(struct peer_group *group, struct fault *fault);

/* Connect to `port` as soon as a server listens there, within the same time limit. */
MUST_USE int peer_group_connect(struct peer_group *group,
                                struct connection *connection,
                                uint16_t port,
                                struct fault *fault);

/* Call `ready` for each connection that has an event, without blocking. Fails if that does, or if a
 * server has ended. */
MUST_USE int peer_group_poll(struct peer_group *group, peer_group_ready ready, struct fault *fault);

/* After a connection has failed: if the cause is the end of a server, replace `fault` with that
 * server's last messages. Returns -errno. */
int peer_group_explain(struct peer_group *group, struct fault *fault);

/* End the start: fill in the descriptor and the processes of the target. */
void peer_group_serve(struct peer_group *group, uint32_t leader);

/* Kill the servers and wait for them. */
void peer_group_close(struct peer_group *group);

#endif

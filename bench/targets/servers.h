/* servers.h: the server processes of a target, as /proc shows them.
 *
 * A server may be a child of this process or a later descendant. This module never waits for one:
 * that is left to its parent.
 */
#ifndef BENCH_TARGETS_SERVERS_H
#define BENCH_TARGETS_SERVERS_H

#include "bench/targets/target.h"
#include "engine/os/child.h"

struct servers {
    const char *system; /* Its name, for messages. */
    uint32_t count;
    struct child processes[VOTERS_MAX]; /* The leader first. `messages` is the file of stderr. */
};

/* Note the servers of an open target. `system` stays the caller's. */
void servers_init(struct servers *servers, const struct target *target, const char *system);

/* Returns 0 if all servers run. Otherwise returns FAULT_UNAVAILABLE, and `fault` says which one has
 * ended, how, and what it wrote last. */
MUST_USE int servers_check(struct servers *servers, struct fault *fault);

#endif

/* peer_hosts.h: pass a replica the new address of a peer when its host name resolves to another
 * one.
 */
#ifndef ENGINE_NODE_PEER_HOSTS_H
#define ENGINE_NODE_PEER_HOSTS_H

#include "engine/config/config.h"
#include "engine/config/host_watch.h"
#include "engine/replica/replica.h"

#include <stdio.h>

struct peer_hosts {
    struct host_watch *watch;
    const struct config *config; /* Borrowed, like `out`. */
    FILE *out;                   /* Where new addresses are reported. */
    uint64_t search_ns;          /* When the addresses of all members are examined next. */
    uint64_t hurry_ns;           /* Until then the result of a lookup is expected. */
    raft_set members;            /* Whose replicated addresses were passed to the watch. */
};

/* Call this many times a second on the thread that polls the replica, after host_watch_start().
 * Never blocks. While it expects the result of a lookup, it returns when to call it again, and
 * otherwise UINT64_MAX. */
uint64_t peer_hosts_poll(struct peer_hosts *hosts, struct replica *replica, uint64_t now_ns);

#endif

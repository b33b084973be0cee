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
    uint64_t next_ns;            /* When the hosts are examined next. */
    raft_set members;            /* Whose replicated addresses were passed to the watch. */
};

/* Call this many times a second on the thread that polls the replica, after host_watch_start().
 * Never blocks. */
void peer_hosts_poll(struct peer_hosts *hosts, struct replica *replica, uint64_t now_ns);

#endif

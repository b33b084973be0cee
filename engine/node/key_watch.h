/* key_watch.h: the keys of a node's process, which follow its key file.
 *
 * A thread reads the file again when it has changed, so no poll loop waits for a filesystem. A bad
 * file changes no key. The watch lasts as long as the process. Must not know replicas.
 */
#ifndef ENGINE_NODE_KEY_WATCH_H
#define ENGINE_NODE_KEY_WATCH_H

#include "engine/keys/port_keys.h"
#include "engine/node/handshake_thread.h"

#include <stdio.h>

/* The port of one poll loop. */
struct watched_port {
    struct nic *nic; /* The sealing layer; without keys the port itself. */
    struct port_owner owner;
    struct handshake_thread handshakes;
    uint64_t version;             /* Of the keys that it has. */
    uint32_t required_protection; /* By these keys. */
    uint64_t polled_ns;
    bool has_reported; /* That a peer refuses these keys. */
};

/* Read the node's key file and begin to watch it. Say on `out` which keys the node has, or that
 * they are off. Call it once, with signals blocked, and not if key_file_is_lacking(). Returns 0, or
 * -errno with the fault set. */
MUST_USE int key_watch_start(const struct config *cluster, FILE *out, struct fault *fault);

/* Give an open port the keys, if there are any, and a thread for its handshakes. Returns 0, or
 * -errno with the fault set. Call key_watch_unwrap() in either case. */
MUST_USE int key_watch_wrap(struct watched_port *port,
                            struct nic *nic,
                            struct port_owner owner,
                            struct fault *fault);

/* On the port's thread: apply new keys, and say on `out` if a peer refuses them. Never blocks.
 * Returns whether the keys are new. */
MUST_USE bool key_watch_poll(struct watched_port *port, uint64_t now_ns, FILE *out);

/* The earlier one of `deadline_ns` and the port's next handshake, in the time of the last poll. */
static inline uint64_t key_watch_deadline_ns(const struct watched_port *port, uint64_t deadline_ns)
{
    return port_keys_deadline_ns(port->nic, port->polled_ns, deadline_ns);
}

/* Remove the layer, if there is one. The port itself stays open. */
void key_watch_unwrap(struct watched_port *port);

#endif

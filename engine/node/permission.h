/* permission.h: the file of `thole start --new-log-if`, which permits empty nodes to begin a log.
 *
 * The operator creates and deletes it while the node runs. The main thread looks for it, because a
 * file system may block. The poll loop passes the result to its replica, and prints what it means.
 */
#ifndef ENGINE_NODE_PERMISSION_H
#define ENGINE_NODE_PERMISSION_H

#include "engine/replica/replica.h"

#include <stdatomic.h>
#include <stdio.h>

enum permission_notice {
    PERMISSION_NO_NOTICE,
    PERMISSION_AWAITED,
    PERMISSION_LEFT_OVER,
};

struct permission {
    const char *path; /* Borrowed. nullptr: only a log from `thole format` begins a cluster. */
    FILE *out;
    _Atomic bool is_given;
    uint64_t awaited_ns;            /* Since when the replica waits for it; 0: it does not. */
    enum permission_notice printed; /* Last. */
};

/* On the main thread, about once a second. */
void permission_look(struct permission *permission);

/* On the loop's thread, between two polls of the replica. */
void permission_poll(struct permission *permission, struct replica *replica, uint64_t now_ns);

#endif

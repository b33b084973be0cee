/* log_identity.h: notices when the nodes serve another log than before.
 *
 * Every frame of a node has the store id that `thole format` gave to its log. If a known node has
 * another store id and its log is empty, it has a new disk. If that log is not empty, the node
 * serves another log, or it has replaced a member under the same id. That is possible from
 * LEVEL_MEMBERS on, and there a MEMBERS_REPLY decides, because it names the log.
 *
 * The store id of a node that was not heard before proves nothing by itself. The node counts as a
 * member if a known member is heard within IDENTITY_WINDOW_NS: in such a short time no cluster can
 * be formatted, started and elect a leader.
 *
 * The first log has the number 1, and each further one the next number. This file must not know
 * sockets, or what clients read and write.
 */
#ifndef ENGINE_CLIENT_LOG_IDENTITY_H
#define ENGINE_CLIENT_LOG_IDENTITY_H

#include "engine/wire/wire.h"

#include <stdbool.h>
#include <stdint.h>

struct log_node {
    uint64_t store;    /* 0: the node was not heard yet with a log that is not empty. */
    bool known;        /* This store is a member of the log. */
    bool changed;      /* The node has another store now, whose log is empty. */
    bool replaces;     /* If not known: another store with this id was known. */
    uint64_t first_ns; /* If not known: when this store was first heard. */
    uint64_t last_ns;  /* When this store was last heard. */
};

struct log_identity {
    uint32_t node_count;
    uint32_t number;     /* Of the log; 0: none was heard yet. */
    uint64_t log_id;     /* As a known member has reported it; 0: none has. */
    uint64_t known_ns;   /* When a known member was last heard. */
    uint64_t request_ns; /* When the next round of STATUS requests is due. */
    uint64_t pause_ns;   /* Between the last two rounds. */
    struct log_node nodes[NODE_ID_MAX];
};

/* Which log a frame is from. */
enum log_origin {
    LOG_ORIGIN_NONE,    /* The sender's log may be empty. */
    LOG_ORIGIN_KNOWN,   /* The log with the current number, which this frame may have changed. */
    LOG_ORIGIN_UNKNOWN, /* Not known yet: the sender may not be a member. */
};

void log_identity_init(struct log_identity *identity, uint32_t node_count);

/* Process a frame from the node at `place` among the client's nodes. */
enum log_origin log_identity_receive(struct log_identity *identity,
                                     uint32_t place,
                                     const struct wire_frame *frame,
                                     uint64_t now_ns);

/* Whether the caller should request the status of every node now, so that all members become known.
 * The pause between two requests grows up to IDENTITY_REQUEST_MAX_NS. Always false while all nodes
 * are known and unchanged. */
bool log_identity_needs_status(struct log_identity *identity, uint64_t now_ns);

#endif

/* unavailable.h: explains to the user why no node gave a usable answer, and what to do. */
#ifndef ENGINE_CLIENT_PROTOCOL_UNAVAILABLE_H
#define ENGINE_CLIENT_PROTOCOL_UNAVAILABLE_H

#include "engine/base/fault.h"
#include "engine/config/config.h"
#include "engine/identity/log_identity.h"

#include <stdint.h>

/* For a cluster below LEVEL_SERVED. */
#define LOW_LEVEL_ADVICE                                                                           \
    "Run `thole upgrade`, or install this version on all nodes, which then raise the level by "    \
    "themselves unless the log is full"

/* A possible cause, if no node answers a client that has a key. It never tries plain frames itself,
 * because a host that drops its packets could then read its records. */
#define UNAVAILABLE_WITHOUT_KEYS                                                                   \
    "the nodes run without keys and ignore this client's key (then set THOLE_KEYS=none)"

struct unavailable {
    uint64_t waited_ns;
    uint8_t node; /* The node that was asked; 0: the leader. */
    uint8_t
        unknown_leader; /* A leader that nodes named, but that the client does not know; 0: none. */
    bool any_reply;     /* Some node replied. */
    bool is_committing; /* The leader has just settled a request of this client's writer. */
    struct nic_address address; /* Where `node` was asked, if the file may lack it; or port 0. */
    bool is_outsider;           /* `node` is not a member. */
    bool is_leaderless;         /* `node` answers, but names no leader. */
    bool has_key;               /* The client has a key, so nodes without keys do not answer it. */
    raft_set lacking_key;       /* These nodes have refused that key as unknown. */
    raft_set bypassing;         /* These nodes have NODE_MARK_BYPASS on this machine. */
    raft_set sharing;           /* These nodes have NODE_MARK_SHARED on this machine. */
    bool is_by_key;             /* A key has chosen the group, which the nodes may lack. */
    bool is_held;               /* The nodes have not confirmed the client's number of groups. */
    uint8_t busy_node;          /* The node that refused a read as busy; 0: none did. */
    uint64_t busy_offset;       /* The next record of that read. */
    bool is_open_busy;          /* The leader refused to open a session as busy. */
    struct nic_send_error send_error; /* That of the client's port. */
    const struct log_identity *log;   /* What the nodes claim; nullptr only without `any_reply`. */
};

/* Write the address of the node, or with 0 the addresses of all nodes: "10.0.0.1:7001, db2:7001
 * (IPv4 10.0.0.2)". It counts those that do not fit. Returns `text`. */
constexpr uint32_t UNAVAILABLE_ADDRESSES_BYTES = 200;
const char *unavailable_addresses(const struct config *config,
                                  uint8_t node,
                                  char text[UNAVAILABLE_ADDRESSES_BYTES]);

/* Explain the error, and return `text`. */
constexpr uint32_t UNAVAILABLE_SEND_ERROR_BYTES = 256;
const char *unavailable_send_error(struct nic_send_error error,
                                   char text[UNAVAILABLE_SEND_ERROR_BYTES]);

/* Set a fault with the explanation. `path` is that of the configuration, or nullptr if there is no
 * file. */
void unavailable_explain(const struct config *config,
                         const char *path,
                         const struct unavailable *unavailable,
                         struct fault *fault);

#endif

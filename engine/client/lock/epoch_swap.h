/* epoch_swap.h: a compare-and-swap on the epoch of a named session, by one OPEN request.
 *
 * If the session has the expected epoch, the cluster increments the epoch and replies WIRE_OK.
 * Otherwise it replies WIRE_FENCED with the actual epoch, which is 0 for an unknown name. The owner
 * of the current epoch always gets WIRE_OK, so a repeated request has no further effect. A deposed
 * leader may reply with an older epoch, but cannot increment one.
 *
 * This module repeats the request until it is answered. It does not know what an epoch stands for.
 */
#ifndef ENGINE_CLIENT_LOCK_EPOCH_SWAP_H
#define ENGINE_CLIENT_LOCK_EPOCH_SWAP_H

#include "engine/client/protocol/client.h"

/* The cluster never increments this epoch, so a request that expects it only reads. */
constexpr uint32_t EPOCH_READ = UINT32_MAX;

struct epoch_swap {
    /* Set by the caller, with everything else zero. */
    const char *name;
    uint32_t expected;
    uint64_t owner;         /* Of the new epoch; not 0. */
    uint64_t due_ns;        /* When to send the request. */
    struct round_trip trip; /* That of the swap before. */
    bool is_urgent;         /* A lease is running out, so the waits stay short. */
    /* This epoch has committed, in this term or a later one. The swap ignores an older epoch from a
     * node that may lack this one. */
    uint32_t known_epoch;
    struct client_term known_in;

    uint64_t token;
    uint64_t first_sent_ns;
    uint32_t silences; /* Requests to the presumed leader since its last reply. */
    uint32_t sends;    /* Without probes. */
    struct probes probes;
    uint64_t successors; /* The client's counter at the last request. */
    struct backoff backoff;
    bool was_redirected; /* By the last reply. A second hint in a row is not followed at once. */
    bool any_reply;
    bool answered; /* `reply` has WIRE_OK, WIRE_FENCED or WIRE_FULL. */
    struct wire_open_reply reply;
};

/* Send the request if it is due. Returns the number of frames sent. */
uint32_t epoch_swap_poll(struct epoch_swap *swap, struct client *client, uint64_t now_ns);

/* When to call epoch_swap_poll() at the latest, once the client is ready. */
uint64_t epoch_swap_deadline_ns(const struct epoch_swap *swap, const struct client *client);

/* Send the request again, and ignore the replies to its earlier copies. */
void epoch_swap_repeat(struct epoch_swap *swap, struct client *client, uint64_t now_ns);

/* The caller waits no longer. If the presumed leader was silent, the client tries another node
 * next, so that callers with a short timeout also find a new leader. */
void epoch_swap_abandon(const struct epoch_swap *swap, struct client *client, uint64_t now_ns);

/* Process an OPEN_REPLY. Replies to other requests are ignored. */
void epoch_swap_receive(struct epoch_swap *swap,
                        struct client *client,
                        const struct wire_frame *frame,
                        uint64_t now_ns);

#endif

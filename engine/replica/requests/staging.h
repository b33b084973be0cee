/* staging.h: reassembles client requests that need several frames, and holds complete requests
 * until the leader can accept them.
 *
 * Fragments may arrive in any order. A request keeps its slot while its client sends, so requests
 * whose frames interleave do not displace each other. A further request gets a slot only if one is
 * free, or if another request that cannot be accepted yet was silent for STAGING_IDLE_NS. A
 * request that must itself wait for an earlier one needs a silence of STAGING_HOLD_NS.
 *
 * Requests wait in the order of fair queueing (Demers, Keshav and Shenker, 1989), with the share of
 * an entry as their length. So clients take turns, and a small request passes the large ones.
 *
 * One request at a time may be *placed*: it is reassembled in the body of a future entry instead of
 * its slot. That saves a copy of each byte if the request becomes that entry.
 *
 * A large request is reassembled in one of a few buffers. Requests stand in line for these, in the
 * order of their first frames. While one is *cut*, those that cannot pass it are *parked*.
 *
 * No call visits all requests: a hash table finds those of a client, and a heap has their order.
 *
 * Must not know what the leader does with a request.
 */
#ifndef ENGINE_REPLICA_REQUESTS_STAGING_H
#define ENGINE_REPLICA_REQUESTS_STAGING_H

#include "engine/base/mem.h"
#include "engine/wire/outbox.h"

#include <stdint.h>
#include <sys/queue.h>

/* Of slots. Longer requests cannot use up the slots of shorter ones. */
constexpr uint32_t STAGING_SIZES = 5;

/* The head of a request, and its sender. */
struct client_request {
    struct wire_request head;
    uint64_t client;
    uint64_t client_incarnation;
    uint64_t token;
    uint64_t admission; /* 0: the request has none, so any leader may accept it. */
    struct nic_address address;
    bool is_frame; /* It is an OPEN or END. Its bytes are then a struct wire_frame. */
};

enum staged_state {
    STAGED_PARTIAL, /* Fragments are missing. */
    STAGED_READY,   /* It waits for its turn, or is parked or cut. */
    STAGED_AHEAD,   /* It waits for an earlier request of its session. */
};

/* The buffer of a large request. */
struct upload {
    struct staging_request *owner; /* nullptr: it is free. */
    uint8_t *bytes;                /* LARGE_BATCH_BYTES_MAX. */
    uint32_t first_missing;        /* The number of a fragment. */
    uint32_t asked_end; /* Of the last receipt that showed a gap, in bytes; 0: none is open. */
    /* Bit i: fragment i. The last fragment has no bit, and the last word stays empty. */
    uint64_t arrived[LARGE_BATCH_BYTES_MAX / FRAGMENT_BYTES_MIN / 64 + 1];
};

struct staging_request {
    struct client_request request;
    enum staged_state state;
    struct staging_pool *pool;
    LIST_ENTRY(staging_request) link; /* In the bucket of its client, or among the free slots. */
    TAILQ_ENTRY(staging_request) waiting; /* In its pool unless it is ready, or parked. */
    TAILQ_ENTRY(staging_request) in_line; /* While a large request has no buffer. */
    struct upload *upload;
    bool is_in_line;
    bool has_receipt;  /* Its client has heard that it, or an earlier request, lacks frames. */
    uint64_t heard_ns; /* When the latest frame of a large request arrived. */
    uint64_t pause_ns; /* The longest between two frames of a large request. */
    uint64_t updated_ns;
    uint64_t turn;    /* Its place in the order: a virtual time, in bytes. */
    uint64_t arrived; /* Bit i: fragment i. The last fragment has no bit. */
    uint32_t received_bytes;
    uint32_t fragment_bytes; /* Of all fragments but the last; 0: none has arrived. */
    uint32_t last_bytes;     /* Of the last fragment; 0: it has not arrived. */
    uint8_t *bytes;
};

LIST_HEAD(staging_list, staging_request);

/* The slots of one size. */
struct staging_pool {
    uint32_t slot_bytes;
    uint32_t slot_count;
    uint32_t used_count;
    struct staging_request *slots;
    uint8_t *bytes;
    struct staging_list freed; /* If it is empty, the slots from used_count on are free. */
    TAILQ_HEAD(, staging_request) waiting; /* The longest silent one comes first. */
};

struct staging {
    uint32_t count;
    uint32_t ready_count;
    uint64_t turn;                  /* The virtual time. */
    struct staging_request **ready; /* A heap, by turn. */
    struct staging_list *buckets;   /* By client. */
    struct staging_pool pools[STAGING_SIZES];
    struct staging_request *placed; /* nullptr: no request is placed. */
    uint8_t *placed_entry;
    struct staging_request *cut; /* nullptr: no request is cut. */
    TAILQ_HEAD(, staging_request) parked;
    TAILQ_HEAD(, staging_request) line;
    struct upload *uploads; /* UPLOADS_MAX. */
};

uint64_t staging_memory_bytes(void);
void staging_init(struct staging *staging, struct mem *mem);

/* Discard all requests. */
void staging_reset(struct staging *staging);

/* The slot of the request with this sender and token, or nullptr. */
struct staging_request *staging_find(const struct staging *staging,
                                     const struct client_request *request);

/* Give a request a slot. Returns nullptr if there is none. Requests that must wait for earlier ones
 * get only three quarters of the slots, so that they cannot keep those earlier ones out. */
struct staging_request *staging_begin(struct staging *staging,
                                      const struct client_request *request,
                                      bool is_ahead,
                                      uint64_t now_ns);

/* Place a request of which nothing has arrived yet in the body of `entry`. No other one is placed.
 */
void staging_place(struct staging *staging, struct staging_request *staged, uint8_t *entry);

/* Move the placed request, if there is one, to its slot. Its entry is free afterwards. */
void staging_evict(struct staging *staging);

/* Whether a frame with this head describes the same records as the staged request. */
bool staging_has_head(const struct staging_request *staged, const struct wire_request *head);

/* Add a fragment with such a head and its successors, unless they are repeated or contradict the
 * others. Returns whether they complete the request. */
bool staging_put(struct staging *staging,
                 struct staging_request *staged,
                 const struct wire_frame *frame,
                 uint64_t now_ns);

/* Whether the records of a complete request are valid, as in wire_records_check(). */
MUST_USE bool staging_check(const struct staging *staging, const struct staging_request *staged);

/* A frame of the request has arrived. */
void staging_touch(struct staging_request *staged, uint64_t now_ns);

/* Free the slot of a request that is not ready. Its content is valid until the next
 * staging_begin(). */
void staging_remove(struct staging *staging, struct staging_request *staged);

/* Let a complete request wait for its turn. */
void staging_make_ready(struct staging *staging, struct staging_request *staged);

/* The ready request whose turn is next, or nullptr. */
static inline struct staging_request *staging_next(const struct staging *staging)
{
    return staging->ready_count > 0 ? staging->ready[0] : nullptr;
}

/* That request gets its turn, and is removed. */
void staging_serve_next(struct staging *staging);

/* That request must wait for an earlier one, until staging_resume(). */
void staging_defer_next(struct staging *staging);

/* That request is large and gets its turn. It keeps its slot until staging_end_cut(). */
const struct staging_request *staging_cut_next(struct staging *staging);

/* That request must wait until then, and keeps its place in the order. */
void staging_park_next(struct staging *staging);

void staging_end_cut(struct staging *staging);

/* The leader has decided about this request, so the one that follows it is ready. */
void staging_resume(struct staging *staging, const struct client_request *decided, uint64_t now_ns);

/* Hold an OPEN or END, unless it is held already. Returns false if there is no slot. */
MUST_USE bool staging_hold_frame(struct staging *staging,
                                 const struct wire_frame *frame,
                                 struct nic_address from,
                                 uint64_t now_ns);

/* The first number from `sequence` on that no complete request of this sender and session has. */
uint64_t staging_received_end(const struct staging *staging,
                              const struct client_request *sender,
                              uint64_t sequence);

/* Whether a later request of the same sender has got a receipt, which showed this one as missing.
 */
bool staging_was_overtaken(const struct staging *staging, const struct client_request *request);

/* ---- Large requests ---- */

/* A frame of the request has arrived. One without a buffer joins the line, unless it is there. */
void staging_note_sender(struct staging *staging, struct staging_request *staged, uint64_t now_ns);

/* Give the first request in line a buffer that is free, or whose sender is silent. Returns that
 * request, or nullptr. */
const struct staging_request *staging_grant(struct staging *staging, uint64_t now_ns);

/* Like staging_put(). A request without a buffer drops the fragments. */
bool staging_upload(struct staging_request *staged, const struct wire_frame *frame);

/* The members of a receipt that say what has arrived. */
struct wire_receipt staging_describe_upload(const struct staging_request *staged);

/* Call this after staging_upload(). A receipt is due if the frame asks for one, or if it was late
 * and closes the gaps of the last one. Returns the receipt's `asked_end`; 0: none is due. */
uint32_t staging_receipt_due(struct staging_request *staged, const struct wire_frame *frame);

#endif

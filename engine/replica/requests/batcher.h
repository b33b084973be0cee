/* batcher.h: makes entries of client requests. The batcher holds the leader's open entry.
 *
 * Records go from the frame into the log slot of their entry, directly or through staging.h. At the
 * end of a burst the entry is sealed if gate.h allows it. Otherwise
 * the entry stays open for more records.
 *
 * Every complete request is answered: with the offsets of its records, or with the reason why they
 * were not appended (docs/internals/protocol.md, section 8, also for fragments). The leader decides
 * on arrival, against the end of the log, whether the records of a session are new, repeated or out
 * of order, and whether a condition is met. The reply waits until everything that the decision is
 * based on has committed (design D9). A leader that loses leadership drops the pending replies: a
 * client with a session repeats its request, others count it as unknown. On request, new records
 * also get an early reply (batcher_early.c).
 *
 * Must not know peers, votes or how a disk behaves. It describes the open entry, and the gate
 * decides.
 */
#ifndef ENGINE_REPLICA_REQUESTS_BATCHER_H
#define ENGINE_REPLICA_REQUESTS_BATCHER_H

#include "engine/base/level.h"
#include "engine/base/portion.h"
#include "engine/log/log.h"
#include "engine/log/session_idle.h"
#include "engine/log/session_restate.h"
#include "engine/raft/raft.h"
#include "engine/replica/context/replica_context.h"
#include "engine/replica/requests/gate.h"
#include "engine/replica/requests/staging.h"
#include "engine/wire/outbox.h"

#include <stdint.h>

/* Adjacent records of one request that get one reply, or the reply to an OPEN or END. */
struct batcher_run {
    uint64_t index; /* The reply is sent when this entry has committed. */
    uint64_t client_incarnation;
    uint64_t token;
    struct nic_address address;
    bool is_early; /* The client also gets the reply when the entry is held. */
    bool is_open;  /* True: the reply is `open`; false: it is `reply`. */
    union {
        struct wire_reply reply;
        struct wire_open_reply open;
    };
};

/* How much room the logs of the voters have for new entries. The replica updates it before each
 * call that may create one. */
struct batcher_limits {
    uint64_t space_position; /* Where the smallest log among the voters is full. */
    uint64_t ring_bytes;     /* The size of that log. */
    uint64_t reserve_bytes;  /* The part of that log that client entries must leave free. */
    /* While the retention waits for an archiver, only new epochs of sessions may use this many
     * bytes before the reserve. So locks are renewed while writers wait. */
    uint64_t renewal_bytes;
    /* The size of the smallest log that a member has reported, including members that do not count
     * for space_position. */
    uint64_t member_ring_bytes;
    /* Where the logs of a quorum are full, if too few voters count for space_position; otherwise
     * UINT64_MAX. Client entries wait instead of using the reserve before it. */
    uint64_t quorum_position;
    /* The position in this node's log that entries of batcher_create() must not pass. */
    uint64_t create_position;
    uint32_t level;       /* The feature level in force. */
    bool trims;           /* A trim will make room in a full log, as with a retention. */
    bool trims_once;      /* `trims` is set only because an operator's trim is in progress. */
    bool is_held;         /* A retention by size cannot make room before an archiver advances. */
    bool awaits_archiver; /* Its advance will make room, and it is not stalled. */
};

/* The large batch whose portions enter the log. Its request is staging.cut. */
struct batcher_cutting {
    struct portion_cutter cutter;
    bool has_cut;     /* This iteration of the loop has made a portion. */
    bool is_joined;   /* The batch has portions but no last one, so new entries are joined. */
    bool ends_joined; /* The last entry of the log is joined. */
};

struct batcher {
    struct batcher_limits limits;
    uint8_t *slot; /* The slot of the open entry; nullptr: no entry is open. */
    uint32_t body_bytes;
    uint32_t record_count;         /* Records that clients appended. */
    uint32_t session_record_count; /* Records of sessions, including registrations and refusals. */
    uint32_t asked_record_count;   /* record_count at the last batcher_ask_gate(). */
    uint64_t opened_ns;
    struct batcher_run *runs; /* A queue, ordered by index. */
    uint64_t run_head;        /* The next run to answer. */
    uint64_t run_tail;        /* The next free place. */
    uint64_t run_early;       /* The runs before this one need no further early reply. */
    bool has_early;           /* The open entry has a run with `is_early`. */
    struct staging staging;
    /* The leader refuses requests with another admission number. After it has refused a numbered
     * request as full, it raises the number before it accepts the next one. So a late copy of the
     * refused request cannot enter the log. */
    uint64_t admission;
    bool admission_is_spent;
    uint64_t paced_ns; /* When the pace allows the open entry, as of batcher_ask_gate(). */
    struct gate gate;
    struct batcher_cutting cutting;
};

uint64_t batcher_memory_bytes(void);
void batcher_init(struct batcher *batcher, struct gate_settings settings, struct mem *mem);

/* Process a frame of kind REQUEST, OPEN or END: append its records, hold it, or refuse it. Returns
 * false if the open entry must be sealed first: then seal it and pass the same frame again. */
MUST_USE bool batcher_request(struct batcher *batcher,
                              const struct replica_context *context,
                              const struct wire_frame *frame,
                              struct nic_address from);

/* Allow the next portion of a large batch. One portion per iteration keeps the iterations short. */
static inline void batcher_begin_iteration(struct batcher *batcher)
{
    batcher->cutting.has_cut = false;
}

static inline bool batcher_is_cutting(const struct batcher *batcher)
{
    return batcher->staging.cut != nullptr;
}

/* Whether the log ends within a large batch that will never be complete. The next large batch must
 * then wait until some other entry has followed. */
static inline bool batcher_has_abandoned(const struct batcher *batcher)
{
    return batcher->cutting.ends_joined && !batcher->cutting.is_joined;
}

/* Whether complete requests wait for their turn. */
static inline bool batcher_holds_requests(const struct batcher *batcher)
{
    return batcher->staging.ready_count > 0 || batcher_is_cutting(batcher);
}

/* Decide about the held requests that need not wait any longer, each in its turn. Returns false if
 * the open entry must be sealed for the next one: then seal it and call this again. */
MUST_USE bool batcher_release(struct batcher *batcher, const struct replica_context *context);

/* The gate's verdict on the open entry, once in each iteration. It also sets
 * batcher_deadline_ns(). */
enum gate_verdict batcher_ask_gate(struct batcher *batcher, const struct replica_context *context);

/* Whether there is an open entry, and the verdict on it is GATE_OPEN. */
bool batcher_may_seal(const struct batcher *batcher, const struct replica_context *context);

static inline bool batcher_is_open(const struct batcher *batcher)
{
    return batcher->slot != nullptr;
}

/* When the open entry may become due without any other event; UINT64_MAX: never. */
static inline uint64_t batcher_deadline_ns(const struct batcher *batcher, uint64_t now_ns)
{
    if (LIKELY(!batcher_is_open(batcher))) {
        return UINT64_MAX;
    }
    uint64_t paced_ns = now_ns < batcher->paced_ns ? batcher->paced_ns : UINT64_MAX;
    uint64_t small_ns = batcher->gate.small_due_ns;
    return now_ns < small_ns && small_ns < paced_ns ? small_ns : paced_ns;
}

/* Whether a leader must refuse client entries as WIRE_FULL: the log has no room, and no trim will
 * make any. */
bool batcher_is_full(const struct batcher *batcher, const struct replica_context *context);

/* Whether the smallest log among the voters has room for a client entry beside the reserve. */
bool batcher_has_space(const struct batcher *batcher, const struct replica_context *context);

/* Seal the open entry. Returns its bytes, which the caller must propose to the core. */
const uint8_t *batcher_seal(struct batcher *batcher, const struct replica_context *context);

/* The content of an entry that the replica creates itself. */
struct batcher_content {
    enum entry_kind kind;
    const void *body;
    uint32_t body_bytes;
    uint32_t session_record_count; /* Only ENTRY_CLIENT has any, and no other records. */
};

/* Create and seal an entry with this content. The entry need not wait for the gate, and may use the
 * reserve. No entry may be open. Returns its bytes, or nullptr if the log has no room. */
const uint8_t *batcher_create(struct batcher *batcher,
                              const struct replica_context *context,
                              const struct batcher_content *content);

/* Entry `index` has committed: send the replies that waited for it or an earlier one. Returns how
 * many. */
uint32_t
batcher_commit(struct batcher *batcher, const struct replica_context *context, uint64_t index);

/* On a leader: the last entry that is committed, or may be answered early. */
uint64_t batcher_early_index(const struct batcher *batcher, const struct replica_context *context);

/* Send the early replies for the entries up to that index. Returns how many. */
uint32_t batcher_answer_early(struct batcher *batcher,
                              const struct replica_context *context,
                              uint64_t index);

/* Leadership is lost: discard the open entry and all pending replies. */
void batcher_reset(struct batcher *batcher);

#endif

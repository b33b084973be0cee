/* space_internal.h: the state behind space.h, and what its files offer each other. */
#ifndef ENGINE_REPLICA_SPACE_SPACE_INTERNAL_H
#define ENGINE_REPLICA_SPACE_SPACE_INTERNAL_H

#include "engine/log/retention.h"
#include "engine/replica/space/space.h"

/* The last trim that an operator or the age has requested from this leader; see trim_request.c. */
struct trim_request {
    uint64_t before;        /* The offset in the request. */
    struct log_start start; /* Where the log is to begin. */
    uint64_t until_ns;      /* The leader expects room until then; 0: there was no request. */
    bool is_of_retention;   /* It must not pass a hold. */
};

constexpr uint32_t EXPIRY_MARKS_PER_AGE = 16;
constexpr uint32_t EXPIRY_MARKS_MAX = EXPIRY_MARKS_PER_AGE + 2u;

/* How far the log was committed at a monotonic time. */
struct expiry_mark {
    uint64_t position;
    uint64_t offset;
    uint64_t at_ns;
};

/* See expiry.c. */
struct expiry {
    uint64_t due_ns;         /* Of the next look at the log. */
    uint64_t age_ns;         /* In force then. */
    uint64_t noops_position; /* A leader appends no-ops until its log ends here. */
    uint64_t mark_due_ns;
    uint64_t mark_count;                        /* Since the age changed. */
    struct expiry_mark marks[EXPIRY_MARKS_MAX]; /* A ring. */
};

/* See hold.c. */
struct hold {
    struct positions table; /* The next three members follow from it. */
    uint32_t mark_count;
    uint32_t marked_count;
    struct reader_position lowest; /* Of the marked positions; offset UINT64_MAX: there is none. */
    uint64_t reached_offset;       /* Its archiver has tried to store this one. */
    /* For each reader of the table, the highest offset that it has stored or tried to store. */
    uint64_t offered[READERS_MAX];
    bool blocks; /* It keeps the first segment of some member. */
    /* Since then this leader's retention has waited without an advance; 0: it does not wait. */
    uint64_t waiting_since_ns;
};

struct space_state {
    uint64_t retention_bytes;     /* replica_retention_in_force() in the last full iteration. */
    bool awaits_retentions;       /* Likewise replica_awaits_retentions(). */
    uint64_t smallest_ring_bytes; /* Of the voters in step; 0: the size of one is unknown. */
    uint64_t hold_trim_position;  /* See replica_hold_trim(). */
    uint64_t yields_until_ns;     /* See replica_yield_for_room(). */
    struct log_start trim_goal;   /* Only committed entries lie below it. Position 0: none. */
    struct trim_request trim_request;
    struct retention retention;
    struct expiry expiry;
    struct hold hold;
};

static inline bool replica_passes_hold(const struct replica *r, const struct log_start *start)
{
    return start->offset > r->space->hold.lowest.offset;
}

/* Whether a retention by size is in force, but cannot make room before an archiver advances. */
static inline bool replica_size_is_held(const struct replica *r)
{
    return UNLIKELY(r->space->hold.blocks) && replica_trims(r);
}

/* Whether a retention by size will make room in a full log. */
static inline bool replica_makes_room(const struct replica *r)
{
    return replica_trims(r) && !r->space->hold.blocks;
}

/* Whether a requested trim is in progress, or the followers may still be carrying it out. */
static inline bool replica_trim_is_requested(const struct replica *r)
{
    return UNLIKELY(r->context.now_ns < r->space->trim_request.until_ns);
}

/* log_space.c */

/* Whether a no-op that stores the retention clock fits the logs of the voters. */
bool replica_has_room_for_clock(const struct replica *r);

/* hold.c */

/* The last boundary that no hold keeps, as a position and as an index; UINT64_MAX: none holds. */
uint64_t replica_hold_position(const struct replica *r);
uint64_t replica_hold_index(const struct replica *r);
/* Add to the batcher's limits what a hold means for clients. */
void replica_limit_by_hold(struct replica *r);

/* trim_request.c: let the leader trim to `start`, as it does for an operator. */
void replica_request_retention_trim(struct replica *r, const struct log_start *start);

/* expiry.c: the records below the result are older than `age_ns`. */
uint64_t replica_aged_position(const struct replica *r, uint64_t age_ns);

/* log_sizes.c */

/* The size of the log of the peer at `slot`; 0: unknown. */
uint64_t replica_peer_ring_bytes(const struct replica *r, uint32_t slot);
/* The largest segment size that a peer has reported, also one that is down now; 0: none. */
uint64_t replica_largest_peer_segment(const struct replica *r);
/* The first start that frees a segment of every log that begins at `position`, or nullptr. */
const struct log_start *replica_freeing_start(const struct replica *r, uint64_t position);
/* Whether the incarnation that follows this leader at `slot` has reported. */
bool replica_peer_has_reported(const struct replica *r, uint32_t slot);
/* Whether the peer at `slot` runs, with the retention of this node's file. */
bool replica_peer_has_retention(const struct replica *r, uint32_t slot);

#endif

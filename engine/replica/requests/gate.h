/* gate.h: the commit gate, which decides when the leader may seal its open entry (design D2).
 *
 * A *bulk* entry is more than half full. Such an entry, or one that lacks room for the next
 * request, is sealed while the uncommitted entries have fewer bytes than the *depth*. The gate
 * measures the commit time of a bulk entry that meets no queue, and the rate of commits. As in BBR
 * (Cardwell and others, 2016) the depth is a small multiple of their product. So a long path gets
 * many entries, and a small request finds only a short queue before a busy link or disk.
 *
 * Any other entry is sealed at once while fewer than UNCOMMITTED_MIN wait for their answers, and
 * otherwise at a steady pace. Each costs the disks a request. So unless they are idle, the
 * uncommitted entries must be fewer than the *width*. The width grows while overlapping writes
 * leave the commit time as it is, and shrinks to UNCOMMITTED_MIN when commits queue.
 *
 * Must not know requests or peers.
 */
#ifndef ENGINE_REPLICA_REQUESTS_GATE_H
#define ENGINE_REPLICA_REQUESTS_GATE_H

#include "engine/base/level.h"
#include "engine/base/limits.h"

#include <stdbool.h>
#include <stdint.h>

#define GATE_TIMED_MAX 32u /* A power of two. */
_Static_assert(GATE_TIMED_MAX >= UNCOMMITTED_CLIENT_MAX, "the gate times each client entry");

/* The uncommitted entries, and their limits. */
struct pipeline {
    uint64_t count;
    uint64_t bytes;
    uint32_t level;           /* The feature level in force. */
    uint64_t memory_bytes;    /* The size of the log in memory. */
    uint64_t unwritten_bytes; /* The bytes that the leader's disk lacks, committed or not. */
};

struct gate_entry {
    uint64_t index;
    uint64_t sealed_ns;
    /* The bytes of this entry and of the uncommitted ones before it; 0: not a bulk entry. */
    uint32_t flight_bytes;
    bool is_alone; /* No earlier entry was uncommitted when this one was sealed. */
    bool overlaps; /* At least UNCOMMITTED_MIN were. */
    bool is_early; /* Its clients did not have to wait for their commits. */
};

struct gate {
    uint64_t depth_bytes;
    uint64_t needed_bytes; /* The highest depth that the commits of this period have called for. */
    uint64_t base_ns;      /* The commit time of a bulk entry without a queue; 0: not known. */
    uint64_t period_ns;    /* When this period began. */
    bool was_full;         /* A bulk entry has closed the gate in this period. */
    bool drains;           /* The next bulk entry travels alone, to measure base_ns anew. */
    /* A period has set the depth. Before that, the depth does not fall much below its initial
     * value. */
    bool is_measured;
    /* Bulk entries travel alone, so that a voter can catch up. The replica sets this. */
    bool yields;
    uint32_t width;    /* In fractions of an entry. */
    uint64_t usual_ns; /* The mean commit time of other entries than bulk ones, without overlap. */
    uint64_t overlap_ns; /* The same mean, continued through the overlapping entries since. */
    uint64_t commit_ns;  /* The time that the latest commit took; 0: not known. */
    uint64_t sealed_ns;  /* When the latest entry was sealed. */
    uint32_t head;       /* The uncommitted client entries are [head, tail). */
    uint32_t tail;
    struct gate_entry entries[GATE_TIMED_MAX];
};

/* How far a client entry may be above the commit index. */
static inline uint32_t uncommitted_client_max(uint32_t level)
{
    return level >= LEVEL_PIPELINE ? UNCOMMITTED_CLIENT_MAX : UNCOMMITTED_CLIENT_FIRST_MAX;
}

/* Whether the latest commit took half as long again as one without a queue. */
static inline bool gate_meets_queue(const struct gate *gate)
{
    return 2 * gate->commit_ns > 3 * gate->base_ns;
}

/* Forget all entries and measurements. */
void gate_reset(struct gate *gate);

bool gate_allows_bulk(const struct gate *gate, struct pipeline pipeline);

/* When idle disks may get a further entry that is not a bulk entry. UINT64_MAX: only a commit
 * allows one. */
uint64_t gate_paced_ns(const struct gate *gate, struct pipeline pipeline);

/* The same for disks that are still writing. `unanswered_count` entries must be answered before
 * this one: for early clients those that are not held, and otherwise the uncommitted ones. */
uint64_t
gate_overlap_ns(const struct gate *gate, struct pipeline pipeline, uint64_t unanswered_count);

/* The last entry that was sealed within `span_ns` of the oldest uncommitted one; 0: there is none.
 */
uint64_t gate_last_within(const struct gate *gate, uint64_t span_ns);

/* A client entry was sealed; note all commits first. For a bulk entry, also call gate_note_bulk().
 * For any other whose clients get early replies, call gate_note_early(). */
void gate_note_sealed(struct gate *gate, uint64_t index, uint64_t now_ns);
void gate_note_bulk(struct gate *gate, uint32_t bytes, struct pipeline ahead);
void gate_note_early(struct gate *gate);

/* The entries up to `index` have committed. */
void gate_note_commit(struct gate *gate, uint64_t index, uint64_t now_ns);

#endif

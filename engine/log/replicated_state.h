/* replicated_state.h: what the entries of the log produce beside the log, equal on every replica.
 *
 * It is small (design D10): the configuration, the client sessions, the positions of readers, the
 * start of the log, and a snapshot for each segment boundary, so that the log can begin there. So
 * the log can be trimmed without a pause for a snapshot. Configurations and session records take
 * effect when they are appended, and a truncation undoes them. Positions, trims and snapshots take
 * effect when their entries are committed.
 *
 * Must not know frames, disks or the log's memory.
 */
#ifndef ENGINE_LOG_REPLICATED_STATE_H
#define ENGINE_LOG_REPLICATED_STATE_H

#include "engine/base/assert.h"
#include "engine/base/entry.h"
#include "engine/base/level.h"
#include "engine/base/mem.h"
#include "engine/log/configuration.h"
#include "engine/log/positions.h"
#include "engine/log/session.h"
#include "engine/raft/raft.h"
#include "storage/recovery/recover.h"

#include <stdint.h>

constexpr uint32_t REPLICATED_TRIMS_MAX = 16;         /* Appended, but not applied. */
constexpr uint32_t REPLICATED_CONFIGURATIONS_MAX = 4; /* At most one is uncommitted. */
constexpr uint32_t TRIM_BODY_BYTES = 32;
constexpr uint32_t SNAPSHOT_BYTES = CONFIGURATION_FIXED_BYTES + SESSIONS_FIRST_BYTES_MAX;
constexpr uint32_t SNAPSHOTS_PENDING_MAX = 16; /* Applied, but not written to disk. */

static_assert(CONFIGURATION_BYTES_MAX + POSITIONS_BYTES_MAX <= SNAPSHOT_BYTES,
              "a snapshot with sessions is the largest one");

struct replicated_trim {
    uint64_t index;
    struct log_start start;
};

/* The replicated state at a segment boundary: the configuration, and then at feature level 1 the
 * sessions, from LEVEL_MEMBERS on the positions. */
struct replicated_snapshot {
    struct log_start boundary;
    uint32_t bytes;
    uint8_t *state; /* SNAPSHOT_BYTES. */
};

struct replicated_state {
    struct configuration configurations[REPLICATED_CONFIGURATIONS_MAX]; /* Oldest first. */
    uint32_t configuration_count;
    struct positions positions;                         /* Committed. */
    struct positions next_positions;                    /* Of an entry that is not applied. */
    uint64_t next_positions_index;                      /* That entry; 0: there is none. */
    struct replicated_trim trims[REPLICATED_TRIMS_MAX]; /* Ascending by index. */
    uint32_t trim_count;
    /* Where each segment begins, by segment number % boundary_count. */
    struct log_start *boundaries;
    uint64_t boundary_count;
    uint64_t segment_bytes;
    struct sessions sessions;
    /* A queue: not handed to the disk yet. */
    struct replicated_snapshot snapshots[SNAPSHOTS_PENDING_MAX];
    uint64_t snapshot_head;
    uint64_t snapshot_tail;
    uint64_t saved_segment;   /* The last segment whose snapshot was put into the queue. */
    uint64_t written_segment; /* The last segment whose snapshot was handed to the disk. */
    bool recovering;          /* Until replicated_opened(). */
    uint64_t applied_index;
    uint64_t changed_index;        /* Only no-ops follow this entry. */
    struct log_start wanted_start; /* Where the log should begin. */
    uint64_t trimmed_position;     /* Where the last applied trim lets all logs begin. */
    /* Sessions may be missing until a trim reaches this position; 0: all are known. */
    uint64_t incomplete_position;
};

uint64_t replicated_memory_bytes(void);
void replicated_init(struct replicated_state *replicated, struct mem *mem);

/* Where the log begins. */
struct replicated_origin {
    struct log_start start;
    struct raft_configuration configuration; /* The one in force there. */
    uint64_t ring_bytes;
    uint64_t segment_bytes;
    bool incomplete; /* The log may lack sessions that were opened before `start`. */
};

/* Begin at `origin`, without sessions. */
void replicated_begin(struct replicated_state *replicated, const struct replicated_origin *origin);

/* Check the snapshot of another node, which ends at snapshot->last, and decode its configuration.
 * Returns false for bytes that no correct leader sends. */
MUST_USE bool replicated_check_snapshot(const uint8_t *state,
                                        uint32_t state_bytes,
                                        struct raft_snapshot *snapshot);

/* Begin at `origin` with the snapshot there, which replaces origin->configuration. Returns false if
 * the snapshot is invalid. */
MUST_USE bool replicated_begin_snapshot(struct replicated_state *replicated,
                                        const struct replicated_origin *origin,
                                        const uint8_t *state,
                                        uint32_t state_bytes);

/* Just after the beginning: the entries up to this one count as applied, and their snapshots as
 * written. The caller restores what they have produced. */
void replicated_skip_to(struct replicated_state *replicated, const struct entry_header *last);

/* Whether the entries up to header->commit_index must be applied before this one is appended. There
 * is room for the uncommitted changes of a leader's log, and no more. */
static inline bool replicated_needs_apply(const struct entry_header *header)
{
    return header->session_record_count > 0 || header->kind == ENTRY_CONFIGURATION ||
           header->kind == ENTRY_POSITIONS;
}

/* An entry was recovered, or received from another leader. `entry` has all its bytes, already
 * checked. `runs` is as in entry_run_next(). */
void replicated_append(struct replicated_state *replicated,
                       const uint8_t *entry,
                       const struct entry_runs *runs);

/* A leader appended its own entry, whose session records sessions_accept() has already. */
void replicated_append_own(struct replicated_state *replicated, const uint8_t *entry);

/* The log was truncated to entry `last_index`, which ends at `position`. */
void replicated_truncate(struct replicated_state *replicated,
                         uint64_t last_index,
                         uint64_t position);

/* This log is full, and may discard committed entries up to `index` without a trim. Let it start at
 * its next boundary if it may discard everything below. */
void replicated_discard(struct replicated_state *replicated, uint64_t index);

/* Where the last trim in the log lets it begin, committed or not; 0: there is none. */
uint64_t replicated_last_trim_position(const struct replicated_state *replicated);

/* Whether all sessions are known. After replicated_discard() and a restart some may be missing
 * until the next trim, so this node must not lead. */
bool replicated_is_complete(const struct replicated_state *replicated);

/* Whether that will be so after a restart if the log begins at wanted_start. */
bool replicated_stays_complete(const struct replicated_state *replicated);

/* Entries up to `index` are committed. Returns true if wanted_start has moved. */
MUST_USE bool replicated_apply(struct replicated_state *replicated, uint64_t index);

/* Recovery is over, and the log ends at `end_position`. Discards the snapshots that were written
 * before the restart: replicated_room_position() let the log grow so far only after they were
 * handed to the disk. The disk writes one at a time, so all but the newest of them are durable. */
void replicated_opened(struct replicated_state *replicated, uint64_t end_position);

/* The log may grow to this position without an overflow of the queue of snapshots. It never
 * decreases. */
uint64_t replicated_room_position(const struct replicated_state *replicated);

/* The configuration in force, which is the last one appended. */
const struct configuration *replicated_configuration(const struct replicated_state *replicated);

/* The configuration to return to if the last one is truncated, or nullptr if there is none. */
const struct configuration *
replicated_configuration_before(const struct replicated_state *replicated);

/* The last one that is known to be committed. */
const struct configuration *
replicated_configuration_applied(const struct replicated_state *replicated);

/* The last table of positions in the log, committed or not. */
static inline const struct positions *
replicated_newest_positions(const struct replicated_state *replicated)
{
    return replicated->next_positions_index != 0 ? &replicated->next_positions
                                                 : &replicated->positions;
}

/* The feature level in force, which is that of the last committed configuration
 * (engine/base/level.h). */
uint32_t replicated_level(const struct replicated_state *replicated);

/* The feature level of the last configuration, committed or not. */
uint32_t replicated_last_level(const struct replicated_state *replicated);

/* The next snapshot to write to disk, or nullptr. replicated_snapshot_written() removes it from the
 * queue. */
const struct replicated_snapshot *
replicated_snapshot_due(const struct replicated_state *replicated);
void replicated_snapshot_written(struct replicated_state *replicated);

/* Whether a log that begins at this boundary has all sessions, in its snapshot or its entries. */
bool replicated_restores_sessions(const struct replicated_state *replicated,
                                  const struct log_start *boundary);

/* The last boundary at or below `position`, for a trim. Returns false if it is not above the
 * start. */
MUST_USE bool replicated_boundary_below(const struct replicated_state *replicated,
                                        uint64_t position,
                                        struct log_start *boundary);

/* The first boundary in a later segment than that of `position`, or nullptr. */
const struct log_start *replicated_boundary_above(const struct replicated_state *replicated,
                                                  uint64_t position);

/* The last boundary that keeps the records from `offset` on, or wanted_start if that is later. */
struct log_start replicated_boundary_before(const struct replicated_state *replicated,
                                            uint64_t offset);

/* The body of a trim entry. Decoding returns false for bytes that no correct leader creates. Their
 * checksums were valid, so the entry must be refused. */
void trim_encode(const struct log_start *start, uint8_t body[TRIM_BODY_BYTES]);
MUST_USE bool trim_decode(const uint8_t *body, uint32_t body_bytes, struct log_start *start);

/* Check the body of an entry of any kind. Returns nullptr, or what is wrong. `runs` is as in
 * entry_run_next(). */
const char *replicated_check(const uint8_t *entry, const struct entry_runs *runs);

#endif

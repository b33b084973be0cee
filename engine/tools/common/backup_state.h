/* backup_state.h: the state of clients at the end of a backup: named sessions, which include the
 * locks, and the positions of readers. A backup has it behind its records.
 *
 * The sessions are ready for a new log. An id is a position in the old log, so they get the ids 1,
 * 2, 3, from the one that was unused for longest. No client owns them, and all locks are free.
 *
 * Does not know files, or the log that the state comes from.
 */
#ifndef ENGINE_TOOLS_COMMON_BACKUP_STATE_H
#define ENGINE_TOOLS_COMMON_BACKUP_STATE_H

#include "engine/log/positions.h"
#include "engine/log/session_bytes.h"

#define BACKUP_STATE_MAGIC "THCLIENT"
constexpr uint64_t BACKUP_STATE_OWNER = UINT64_MAX;
constexpr uint32_t BACKUP_STATE_USED_INDEX = 1;

struct backup_state_header {
    uint8_t magic[8];
    uint32_t position_count;
    uint32_t session_count;
    uint32_t session_bytes;
    uint32_t is_partial; /* 1: state from before the first offset may be missing. */
};
static_assert(sizeof(struct backup_state_header) == 24, "no padding in the header of the state");

/* Large: declare it static. A zeroed header means that there is no state. */
struct backup_state {
    struct backup_state_header header;
    struct reader_position positions[READERS_MAX];
    uint8_t sessions[SESSIONS_MAX * SESSION_BYTES_MAX]; /* As session_encode() writes them. */
};

static inline bool backup_state_is_empty(const struct backup_state_header *header)
{
    return header->session_count == 0 && header->position_count == 0;
}

static inline bool backup_state_is_known(const struct backup_state_header *header)
{
    return header->magic[0] != 0;
}

static inline bool backup_state_is_whole(const struct backup_state_header *header)
{
    return backup_state_is_known(header) && header->is_partial == 0;
}

static inline uint32_t backup_state_position_bytes(const struct backup_state *state)
{
    return state->header.position_count * (uint32_t)sizeof(struct reader_position);
}

/* Begin with these positions, and without sessions. */
void backup_state_begin(struct backup_state *state,
                        const struct positions *positions,
                        bool is_partial);

/* Whether the epochs of this session are the tokens of a lock. */
bool backup_state_is_lock(const struct session *session);

/* Add a named session of the old log. */
void backup_state_add(struct backup_state *state, const struct session *session);

/* Decode the session at byte `*at`, which begins at 0, and advance it. False: there is none. */
MUST_USE bool
backup_state_next(const struct backup_state *state, uint32_t *at, struct session *session);

/* The session of restore_mark.h, for records that end before `end_offset`. */
struct session backup_state_mark(uint64_t end_offset);
bool backup_state_is_mark(const struct session *session);

/* The header without the marks of archivers and restores, which are no state of a client. */
struct backup_state_header backup_state_summary(const struct backup_state *state);

/* Prepare the state for a restored log. That has no archiver yet, so it loses their marks. It gets
 * the mark of a restore at `unknown_end`, unless that is 0 or no session can be missing. Returns
 * whether the state has changed. */
bool backup_state_adapt(struct backup_state *state, uint64_t unknown_end);

/* Whether a log of this feature level can hold as much as the header announces. */
bool backup_state_header_is_valid(const struct backup_state_header *header, uint32_t level);

/* With a valid header: whether the rest suits a log whose records end before `end_offset`. */
bool backup_state_is_valid(const struct backup_state *state, uint64_t end_offset);

#endif

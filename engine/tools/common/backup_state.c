/* backup_state.c: see backup_state.h. */
#include "engine/tools/common/backup_state.h"

#include "engine/base/level.h"
#include "engine/base/restore_mark.h"
#include "engine/client/lock/lock.h"

#include <string.h>

void backup_state_begin(struct backup_state *state,
                        const struct positions *positions,
                        bool is_partial)
{
    state->header =
        (struct backup_state_header){.position_count = positions->count, .is_partial = is_partial};
    memcpy(state->header.magic, BACKUP_STATE_MAGIC, sizeof state->header.magic);
    memcpy(state->positions, positions->readers, positions_bytes(positions));
}

bool backup_state_is_lock(const struct session *session)
{
    return memcmp(session->name, LOCK_PREFIX, strlen(LOCK_PREFIX)) == 0;
}

/* A lock whose epochs are used up can never be released. */
static bool is_held_lock(const struct session *session)
{
    return backup_state_is_lock(session) && session->epoch % 2 == 1 && session->epoch != UINT32_MAX;
}

void backup_state_add(struct backup_state *state, const struct session *session)
{
    struct backup_state_header *header = &state->header;
    ASSERT(session->name_bytes > 0);
    ASSERT(header->session_count < SESSION_RECOVERED_MAX);
    struct session kept = *session;
    kept.id = ++header->session_count;
    kept.owner = BACKUP_STATE_OWNER;
    kept.used_index = BACKUP_STATE_USED_INDEX;
    kept.epoch += is_held_lock(session);
    header->session_bytes += session_encode(&kept, state->sessions + header->session_bytes);
}

bool backup_state_next(const struct backup_state *state, uint32_t *at, struct session *session)
{
    uint32_t bytes =
        session_decode(session, state->sessions + *at, state->header.session_bytes - *at);
    *at += bytes;
    return bytes > 0;
}

/* ---- Marks. ---- */

struct session backup_state_mark(uint64_t end_offset)
{
    return (struct session){.next_sequence = 2,
                            .epoch = 1,
                            .name_bytes = sizeof RESTORE_MARK_NAME - 1,
                            .run_count = 1,
                            .name = RESTORE_MARK_NAME,
                            .runs = {{.offset = end_offset - 1, .count = 1}}};
}

bool backup_state_is_mark(const struct session *session)
{
    return session->name_bytes == sizeof RESTORE_MARK_NAME - 1 &&
           memcmp(session->name, RESTORE_MARK_NAME, session->name_bytes) == 0;
}

static bool find_mark(const struct backup_state *state, struct session *mark)
{
    for (uint32_t at = 0; backup_state_next(state, &at, mark);) {
        if (backup_state_is_mark(mark)) {
            return true;
        }
    }
    return false;
}

static struct positions without_marks(const struct backup_state *state)
{
    struct positions kept = {};
    for (uint32_t i = 0; i < state->header.position_count; i++) {
        const struct reader_position *reader = &state->positions[i];
        if (!reader_is_hold_mark(reader) && !reader_has_prefix(reader, MARK_GAP) &&
            !reader_has_prefix(reader, MARK_REFUSED)) {
            kept.readers[kept.count++] = *reader;
        }
    }
    return kept;
}

struct backup_state_header backup_state_summary(const struct backup_state *state)
{
    struct backup_state_header summary = state->header;
    struct session mark;
    summary.session_count -= find_mark(state, &mark);
    summary.position_count = without_marks(state).count;
    return summary;
}

bool backup_state_adapt(struct backup_state *state, uint64_t unknown_end)
{
    static struct backup_state old; /* Large. */
    const struct positions positions = without_marks(state);
    struct session session;
    bool has_mark = find_mark(state, &session);
    bool sets_mark = unknown_end != 0 && state->header.session_count - has_mark < SESSIONS_MAX;
    if (!sets_mark && !has_mark && positions.count == state->header.position_count) {
        return false;
    }
    old = *state;
    backup_state_begin(state, &positions, !backup_state_is_whole(&old.header));
    if (sets_mark || has_mark) { /* First, so that it gets RESTORE_MARK_ID. */
        session = sets_mark ? backup_state_mark(unknown_end) : session;
        backup_state_add(state, &session);
    }
    for (uint32_t at = 0; backup_state_next(&old, &at, &session);) {
        if (!backup_state_is_mark(&session)) {
            backup_state_add(state, &session);
        }
    }
    return true;
}

/* ---- Checks. ---- */

bool backup_state_header_is_valid(const struct backup_state_header *header, uint32_t level)
{
    return memcmp(header->magic, BACKUP_STATE_MAGIC, sizeof header->magic) == 0 &&
           header->position_count <= (level >= LEVEL_MEMBERS ? READERS_MAX : 0) &&
           header->session_count <= (level >= LEVEL_SESSIONS ? SESSIONS_MAX : SESSIONS_FIRST_MAX) &&
           header->session_bytes <= header->session_count * SESSION_BYTES_MAX &&
           header->is_partial <= 1 && !backup_state_is_empty(header);
}

static bool is_valid_session(const struct session *session, uint64_t end_offset)
{
    bool is_valid = session->name_bytes > 0 && session->owner == BACKUP_STATE_OWNER &&
                    session->used_index == BACKUP_STATE_USED_INDEX;
    for (uint32_t i = session->name_bytes; i < SESSION_NAME_MAX; i++) {
        is_valid = is_valid && session->name[i] == 0;
    }
    for (uint32_t i = 0; i < session->run_count; i++) {
        const struct session_run *run = &session->runs[i];
        is_valid = is_valid && run->count > 0 && run->count <= INT32_MAX &&
                   run->offset + (run->refused ? 0 : run->count) <= end_offset;
    }
    return is_valid;
}

bool backup_state_is_valid(const struct backup_state *state, uint64_t end_offset)
{
    struct positions positions;
    struct session session;
    uint32_t at = 0;
    uint32_t count = 0;
    for (uint32_t from = 0; backup_state_next(state, &at, &session); from = at) {
        uint8_t again[SESSION_BYTES_MAX]; /* Differs if reserved bytes are not zero. */
        uint32_t bytes = session_encode(&session, again);
        if (session.id != ++count || !is_valid_session(&session, end_offset) ||
            memcmp(again, state->sessions + from, bytes) != 0) {
            return false;
        }
    }
    return at == state->header.session_bytes && count == state->header.session_count &&
           positions_decode((const uint8_t *)state->positions, backup_state_position_bytes(state),
                            &positions);
}

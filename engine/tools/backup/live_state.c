/* live_state.c: see live_state.h. */
#include "engine/tools/backup/live_state.h"

#include "engine/base/min_max.h"

#include <stdlib.h>
#include <string.h>

void live_state_begin(struct live_state *live,
                      uint64_t end_offset,
                      const struct reader_position *readers,
                      uint32_t reader_count)
{
    live->end_offset = end_offset;
    live->late_count = 0;
    live->count = 0;
    live->positions.count = reader_count;
    for (uint32_t i = 0; i < reader_count; i++) {
        struct reader_position *reader = &live->positions.readers[i];
        *reader = readers[i];
        if (!reader_is_hold_mark(reader)) { /* New records will get the offsets from the end on. */
            reader->offset = min_u64(reader->offset, end_offset);
        }
    }
}

bool live_state_add(struct live_state *live, const struct wire_session *listed)
{
    if (live->count == SESSIONS_MAX) {
        return false;
    }
    struct live_session *session = &live->sessions[live->count++];
    *session = (struct live_session){
        .copied = {.id = listed->session, .epoch = listed->epoch, .name_bytes = listed->name_bytes},
        .next_sequence = listed->next_sequence,
        .end_offset = listed->end_offset,
        .is_late = listed->end_offset > live->end_offset,
    };
    memcpy(session->copied.name, listed->name, listed->name_bytes);
    live->late_count += session->is_late;
    return true;
}

/* ---- The records. ---- */

static void push_run(struct session *session, struct session_run run)
{
    if (session->run_count == SESSION_RUNS_MAX) {
        session->run_count--;
        memmove(session->runs, session->runs + 1, session->run_count * sizeof run);
    }
    session->runs[session->run_count++] = run;
}

/* Only a refusal uses a number without a record. It happened at `offset` at the latest. */
static void skip_to(struct session *session, uint64_t sequence, uint64_t offset)
{
    uint64_t count = sequence - session->next_sequence;
    if (count > INT32_MAX) {
        session->run_count = 0;
    } else if (count > 0 && session->run_count > 0) {
        push_run(session, (struct session_run){offset, (uint32_t)count, .refused = true});
    }
    session->next_sequence = sequence;
}

static void extend(struct session *session, const struct thole_item *record)
{
    skip_to(session, record->sequence, record->offset);
    struct session_run *last = &session->runs[max_u32(session->run_count, 1) - 1];
    if (session->run_count > 0 && !last->refused && last->count < INT32_MAX &&
        last->offset + last->count == record->offset) {
        last->count++;
    } else {
        push_run(session, (struct session_run){record->offset, 1});
    }
    session->next_sequence++;
}

static int compare_id(const void *id, const void *session)
{
    uint64_t one = *(const uint64_t *)id;
    uint64_t other = ((const struct live_session *)session)->copied.id;
    return (one > other) - (one < other);
}

void live_state_note(struct live_state *live, const struct thole_item *record)
{
    struct live_session *session =
        bsearch(&record->session, live->sessions, live->count, sizeof *session, compare_id);
    if (session != nullptr && record->offset < live->end_offset) {
        extend(&session->copied, record);
    } else if (session != nullptr && session->is_late) {
        session->next_sequence = record->sequence;
        session->is_late = false;
        live->late_count--;
    }
}

/* ---- The result. ---- */

enum backup_state_kind live_state_kind(const struct live_state *live)
{
    return live->count > 0 || live->positions.count > 0 ? BACKUP_STORES_STATE : BACKUP_EMPTY_STATE;
}

static int compare_name(const void *left, const void *right)
{
    const struct session *one = &((const struct live_session *)left)->copied;
    const struct session *other = &((const struct live_session *)right)->copied;
    int order = memcmp(one->name, other->name, sizeof one->name);
    order = order != 0 ? order : one->name_bytes - other->name_bytes;
    return order != 0 ? order : compare_id(&one->id, right);
}

/* A name that was ended and opened again during the listing occurs twice. At the end of the backup
 * it belonged to the older session. */
static void remove_reopened(struct live_state *live)
{
    uint32_t count = 0;
    qsort(live->sessions, live->count, sizeof live->sessions[0], compare_name);
    for (uint32_t i = 0; i < live->count; i++) {
        const struct session *session = &live->sessions[i].copied;
        const struct session *kept = &live->sessions[max_u32(count, 1) - 1].copied;
        if (count == 0 || session->name_bytes != kept->name_bytes ||
            memcmp(session->name, kept->name, sizeof kept->name) != 0) {
            live->sessions[count++] = live->sessions[i];
        }
    }
    live->count = count;
}

static int compare_use(const void *left, const void *right)
{
    const struct live_session *one = left;
    const struct live_session *other = right;
    if (one->end_offset != other->end_offset) {
        return one->end_offset < other->end_offset ? -1 : 1;
    }
    return compare_id(&one->copied.id, other);
}

void live_state_save(struct live_state *live, struct backup_state *state)
{
    ASSERT(live->late_count == 0);
    remove_reopened(live);
    qsort(live->sessions, live->count, sizeof live->sessions[0], compare_use);
    backup_state_begin(state, &live->positions, false);
    for (uint32_t i = 0; i < live->count; i++) {
        const struct live_session *listed = &live->sessions[i];
        struct session session = listed->copied;
        skip_to(&session, listed->next_sequence, live->end_offset);
        if (backup_state_is_mark(&session) && listed->end_offset != 0) {
            session = backup_state_mark(min_u64(listed->end_offset, live->end_offset));
        }
        backup_state_add(state, &session);
    }
}

/* live_state.h: derives the state of clients at the end of a backup while the cluster runs.
 *
 * The end is fixed first, and the leader lists its sessions and positions afterwards. So the list
 * has every session with a copied record, and every token that was issued before the end. It may be
 * ahead, also by uncommitted records. A session with a record behind the end is *late*: its first
 * such record has the number with which the restored session continues. The copied records then
 * give each session the offsets of its newest records, which the list lacks.
 *
 * Does not know how the lists and the records are fetched.
 */
#ifndef ENGINE_TOOLS_BACKUP_LIVE_STATE_H
#define ENGINE_TOOLS_BACKUP_LIVE_STATE_H

#include "engine/client/thole.h"
#include "engine/tools/common/backup_file.h"
#include "engine/wire/wire.h"

struct live_session {
    struct session copied;  /* As after its last copied record. */
    uint64_t next_sequence; /* At the end of the backup, unless it is late. */
    uint64_t end_offset;    /* Behind its newest record, by the list. */
    bool is_late;
};

/* Large: declare it static. */
struct live_state {
    uint64_t end_offset; /* Of the backup. */
    uint32_t late_count;
    struct positions positions;
    uint32_t count;
    struct live_session sessions[SESSIONS_MAX]; /* Ascending by id. */
};

/* Begin with the listed positions, and without sessions. */
void live_state_begin(struct live_state *live,
                      uint64_t end_offset,
                      const struct reader_position *readers,
                      uint32_t reader_count);

/* Add the next session of the list. False: no log has more, so this one and the later ones were
 * opened after the end. */
MUST_USE bool live_state_add(struct live_state *live, const struct wire_session *listed);

/* Note each record from the end on while a session is late, and each copied record, in order. */
void live_state_note(struct live_state *live, const struct thole_item *record);

enum backup_state_kind live_state_kind(const struct live_state *live);

/* After the last copied record. No session may be late. It changes `live`. */
void live_state_save(struct live_state *live, struct backup_state *state);

#endif

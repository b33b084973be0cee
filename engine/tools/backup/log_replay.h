/* log_replay.h: derives the state of clients from the log of a stopped node, as that node would.
 *
 * Every entry counts as committed, because a backup of the log copies every record. So the state
 * matches the end of that backup, also if the log is damaged behind it.
 */
#ifndef ENGINE_TOOLS_BACKUP_LOG_REPLAY_H
#define ENGINE_TOOLS_BACKUP_LOG_REPLAY_H

#include "engine/log/replicated_state.h"
#include "engine/tools/common/backup_state.h"
#include "engine/tools/inspect/offline.h"

struct log_replay {
    struct recover_visitor visitor;
    const struct recover_visitor *next; /* It gets the entries too. */
    struct offline *offline;
    struct replicated_state replicated; /* In the memory of `offline`. */
    bool has_begun;
    bool lacks_snapshot; /* The log is trimmed, and damage has destroyed the state at its start. */
    bool has_failed;     /* An entry is one that no correct leader creates. */
};

/* Open the log like offline_open(), and replay it. */
MUST_USE int log_replay_open(struct log_replay *replay,
                             struct offline *offline,
                             const char *data,
                             const struct recover_visitor *next,
                             struct fault *fault);

/* Whether the log may lack state that its cluster had when it wrote the log's last entry. */
bool log_replay_is_partial(const struct log_replay *replay);

/* While the log is open: copy the state at its end. Returns 0 or -errno. */
MUST_USE int
log_replay_save(struct log_replay *replay, struct backup_state *state, struct fault *fault);

#endif

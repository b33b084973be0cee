/* backup_log.h: copies every record in the log of a stopped node to a backup.
 *
 * `thole backup` copies what a running node knows to be committed. When the other logs are lost,
 * the last entries of the remaining log may be committed too, so this module copies them as well.
 * It never changes or replaces the log.
 */
#ifndef ENGINE_TOOLS_BACKUP_BACKUP_LOG_H
#define ENGINE_TOOLS_BACKUP_BACKUP_LOG_H

#include "engine/tools/backup/backup_output.h"
#include "engine/tools/backup/log_replay.h"
#include "engine/tools/common/backup_file.h"
#include "engine/tools/inspect/offline.h"

struct backup_log {
    bool keeps_state; /* Set by the caller: the backup gets any state of clients. */
    struct offline offline;
    struct log_replay replay; /* With `keeps_state`. */
    struct backup_output output;
    struct backup_writer writer;
    uint64_t uncommitted_count;       /* Records that are not known to be committed. */
    struct backup_state_header state; /* The summary of the copy's; zero without `keeps_state`. */
};

/* Open the log in the folder or on the device `data`. The caller closes it with offline_close().
 * Returns 0, or -errno, with nothing open. */
MUST_USE int backup_log_open(struct backup_log *backup, const char *data, struct fault *fault);

/* Copy the records before any damage to `path`; "-" is stdout. Without `replace` an existing backup
 * that may hold more is kept. Returns 0 or -errno. */
MUST_USE int
backup_log_copy(struct backup_log *backup, const char *path, bool replace, struct fault *fault);

#endif

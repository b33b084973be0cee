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
    bool replaces;    /* The same: it may replace a backup that holds more. */
    struct offline offline;
    struct log_replay replay; /* With `keeps_state`. */
    struct recover_visitor visitor;
    const char *path;
    struct backup_output output;
    struct fault output_fault; /* A fault of the log comes first, so this one waits for the end. */
    struct backup_writer writer;
    uint64_t uncommitted_count;       /* Records that are not known to be committed. */
    struct backup_state_header state; /* The summary of the copy's; zero without `keeps_state`. */
};

/* Read the log in the folder or on the device `data`, and begin to copy the records before any
 * damage to `path`. "-" is stdout, and with nullptr there is no copy. Returns 0, or -errno, with
 * nothing open. */
MUST_USE int
backup_log_open(struct backup_log *backup, const char *data, const char *path, struct fault *fault);

/* Complete the copy. Returns 0 or -errno. */
MUST_USE int backup_log_finish(struct backup_log *backup, struct fault *fault);

/* Close the log, and delete an unfinished copy. Returns 0 or -errno. */
int backup_log_close(struct backup_log *backup, struct fault *fault);

#endif

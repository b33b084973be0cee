/* archive_progress.h: the file FOLDER/.progress.GROUP, which says how far --then has come.
 *
 * Any client can move the position, so that alone must not decide which pieces need the command.
 * The file is one line of a fixed length, and is overwritten in place. That works on a full disk. A
 * power cut may bring back an older line, which only repeats some commands.
 */
#ifndef ENGINE_TOOLS_ARCHIVE_ARCHIVE_PROGRESS_H
#define ENGINE_TOOLS_ARCHIVE_ARCHIVE_PROGRESS_H

#include "engine/tools/common/archive_folder.h"
#include "engine/tools/common/record_mark.h"

struct archive_progress {
    bool exists;
    struct record_origin origin;
    uint64_t offset; /* The first one that is not released. */
};

/* A missing file is no failure. Returns 0 or -errno, like the next. */
MUST_USE int archive_progress_load(const struct archive_folder *folder,
                                   struct archive_progress *progress,
                                   struct fault *fault);

MUST_USE int archive_progress_save(const struct archive_folder *folder,
                                   struct archive_progress progress,
                                   struct fault *fault);

#endif

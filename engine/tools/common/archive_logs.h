/* archive_logs.h: checks that the pieces of a folder are of one log.
 *
 * A folder gets a second log if a restored or recovered cluster uploads to the place of the old
 * one. Nothing in the folder says which log is the newer, so a read can use neither.
 */
#ifndef ENGINE_TOOLS_COMMON_ARCHIVE_LOGS_H
#define ENGINE_TOOLS_COMMON_ARCHIVE_LOGS_H

#include "engine/tools/common/archive_folder.h"

/* After archive_folder_find(). Short names show no log, so it compares the cluster ids of the first
 * and the last of them, and one record that they share with the long names. Returns 0 or -errno. */
MUST_USE int archive_logs_check(struct archive_folder *folder, struct fault *fault);

#endif

/* archive_logs.h: checks that a folder with pieces of several logs has one history.
 *
 * That happens if a restored or recovered cluster uploads to the place of the old one. Nothing in
 * the folder says which log is the newer. So they count as one history only if one begins earlier,
 * and ends with the very batch with which the other begins.
 */
#ifndef ENGINE_TOOLS_COMMON_ARCHIVE_LOGS_H
#define ENGINE_TOOLS_COMMON_ARCHIVE_LOGS_H

#include "engine/tools/common/archive_folder.h"

/* After archive_folder_find(). It opens at most three pieces of a folder that has one log. Short
 * names show no log, so only the first and the last of them count for that. Returns 0 or -errno. */
MUST_USE int archive_logs_check(struct archive_folder *folder, struct fault *fault);

#endif

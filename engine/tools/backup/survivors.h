/* survivors.h: chooses the best of the surviving logs of one group, for `thole recover`.
 *
 * As in an election, the best log has the last entry with the highest term, and then the highest
 * index. A damaged log counts up to its damage. Of logs that end alike, one that knows all sessions
 * is better. Only reads the logs.
 */
#ifndef ENGINE_TOOLS_BACKUP_SURVIVORS_H
#define ENGINE_TOOLS_BACKUP_SURVIVORS_H

#include "engine/config/config.h"
#include "engine/tools/common/option.h"

#include <limits.h>

struct survivors {
    struct option_words data; /* The folders or devices of stopped nodes. */
    bool accepts_damage;
};

/* After groups_load(): check that each has a log, and no group that the configuration at `path`
 * lacks. Returns 0 or -errno. */
MUST_USE int
survivors_check(const struct survivors *survivors, const char *path, struct fault *fault);

/* Whether `path` is the file or device of one of their logs of the current group. */
bool survivors_have_log_at(const struct survivors *survivors, const char *path);

/* Write the path of the current group's best log into `best`. With several survivors it reports
 * each log on stderr. Returns 0 or -errno. */
MUST_USE int
survivors_choose(const struct survivors *survivors, char best[PATH_MAX], struct fault *fault);

#endif

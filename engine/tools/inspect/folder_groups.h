/* folder_groups.h: which groups the folder of a stopped node has, and which it should have.
 *
 * No log knows the number of groups. So the logs show only a gap, and only the configuration shows
 * that the last group is lost.
 */
#ifndef ENGINE_TOOLS_INSPECT_FOLDER_GROUPS_H
#define ENGINE_TOOLS_INSPECT_FOLDER_GROUPS_H

#include "engine/tools/common/option.h"

#include <stdio.h>

struct folder_groups {
    const char *config_path; /* Of -c; afterwards of the file that was compared, or nullptr. */
    const char *data;
    uint32_t count; /* That it should have. */
    uint64_t found; /* Bit G: group G has its log. 0 also if DATA names a single log. */
};

extern const struct option_row folder_groups_options[];

/* A default configuration counts only if it describes these logs, and one of -c must do so. Returns
 * 0 or -errno. */
MUST_USE int
folder_groups_find(struct folder_groups *groups, const char *data, struct fault *fault);

/* Fail if the group at `data` lacks its log while others have theirs. Opening it would advise a
 * format, although a mount may be missing. Returns 0 or -errno. */
MUST_USE int
folder_groups_check(const struct folder_groups *groups, const char *data, struct fault *fault);

/* Print the groups to `out`, unless that is nullptr, and a fault if one is missing. `code` is the
 * exit code of the work on them. Returns that of the command. */
MUST_USE int folder_groups_report(const struct folder_groups *groups, FILE *out, int code);

#endif

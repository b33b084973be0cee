/* restore_set.h: checks that the files are all groups of one cluster, from one backup run.
 *
 * It reads only their headers. Files of formats 1 and 2, and those of `thole backup --group`, name
 * no run, so of them it can check only the order.
 */
#ifndef ENGINE_TOOLS_BACKUP_RESTORE_SET_H
#define ENGINE_TOOLS_BACKUP_RESTORE_SET_H

#include "engine/tools/backup/restore_nodes.h"

struct restore_set {
    struct backup_header headers[GROUPS_MAX]; /* Version 0: the file is missing. */
    uint32_t level;                           /* The highest feature level among them. */
};

/* After groups_load(): read and check the headers of the covered groups. With --accept-partial a
 * missing file or another run causes only a warning. Returns 0 or -errno. */
MUST_USE int restore_set_read(struct restore_set *set,
                              const struct restore_arguments *arguments,
                              struct fault *fault);

#endif

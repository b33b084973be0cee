/* backup_source.h: compares the node that a backup copies with the other members, so that a copy
 * of a part of the log does not pass for the whole. Does not know the backup's file.
 */
#ifndef ENGINE_TOOLS_BACKUP_BACKUP_SOURCE_H
#define ENGINE_TOOLS_BACKUP_BACKUP_SOURCE_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <stdint.h>

/* The member that knows of the most committed records. */
struct backup_furthest {
    uint8_t node; /* 0: none answers. */
    uint64_t end_offset;
};

/* Ask the nodes of the configuration at `path`. Refuses `node` if its log lacks committed records
 * and is not that of a member, so that it will never get them. Returns 0, or the code of the fault
 * that it set. */
MUST_USE int backup_source_check(const char *path,
                                 uint8_t node,
                                 struct backup_furthest *furthest,
                                 struct fault *fault);

#endif

/* archive_verify.h: `thole backup --verify` for the folder of an archive. */
#ifndef ENGINE_TOOLS_BACKUP_ARCHIVE_VERIFY_H
#define ENGINE_TOOLS_BACKUP_ARCHIVE_VERIFY_H

#include "engine/base/assert.h"

/* Check every piece and every joint, and name each problem. Prints a line for each group that has
 * none. Returns an exit code. */
MUST_USE int archive_verify(const char *folder, bool json);

#endif

/* backup_verify.h: `thole backup --verify`: checks a backup without a cluster. */
#ifndef ENGINE_TOOLS_BACKUP_BACKUP_VERIFY_H
#define ENGINE_TOOLS_BACKUP_BACKUP_VERIFY_H

#include "engine/tools/common/option.h"

/* Check the file or the set of each name, or stdin for "-", and print a line for each file. It
 * reads a file once, so that may be a pipe. Returns the highest exit code. */
MUST_USE int backup_verify(struct option_texts names, bool json);

#endif

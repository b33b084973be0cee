/* restore_mark.h: the session by which a restored log says that it may lack sessions.
 *
 * A restore without the whole state creates it. Its only record is the last restored one, so the
 * list of sessions shows where the records end whose sessions may be missing. It has the lowest id,
 * also after a later restore, so the first page of that list has it.
 */
#ifndef ENGINE_BASE_RESTORE_MARK_H
#define ENGINE_BASE_RESTORE_MARK_H

#include <stdint.h>

#define RESTORE_MARK_NAME "restore:without-state"
constexpr uint32_t RESTORE_MARK_ID = 1;

#endif

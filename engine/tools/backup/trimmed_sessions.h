/* trimmed_sessions.h: finds named sessions whose registration a stopped node's log has trimmed.
 *
 * A leader restates such sessions just before the trim, far behind the log's new start. A log that
 * is damaged or ends before that place has their records, but not their names. Later entries tell
 * what the sessions were at the log's start, also entries behind damage. That state is committed,
 * so it does not depend on whether those entries are.
 *
 * Does not know backups.
 */
#ifndef ENGINE_TOOLS_BACKUP_TRIMMED_SESSIONS_H
#define ENGINE_TOOLS_BACKUP_TRIMMED_SESSIONS_H

#include "engine/log/session.h"
#include "engine/tools/inspect/offline.h"

/* Derive `sessions` again from the proven entries of the open log, which begins without sessions.
 * It adds each older session of which the log shows the name and the exact next number, and each
 * older lock. Reads the log twice. Returns 0 or -errno. */
MUST_USE int
trimmed_sessions_replay(struct sessions *sessions, struct offline *offline, struct fault *fault);

#endif

/* session_idle.h: which unnamed sessions a leader may replace, because their clients are silent.
 *
 * A session is idle once its owner has not used it for a time, or has left. Only the leader knows
 * that, and only for its own term of leadership: it is neither stored nor replicated. A wrong guess
 * makes a session expire, but never appends a record twice.
 */
#ifndef ENGINE_LOG_SESSION_IDLE_H
#define ENGINE_LOG_SESSION_IDLE_H

#include "engine/log/session.h"

#include <stdint.h>

/* A client that uses a session. The functions ignore it unless it owns an unnamed one. */
struct session_user {
    uint64_t session;
    uint64_t owner;
};

/* A term of leadership begins: every session counts as used now. */
void sessions_use_all(struct sessions *sessions, uint64_t now_ns);

void sessions_use(struct sessions *sessions, struct session_user user, uint64_t now_ns);

/* The owner has no further use for its session, which is idle from now on. */
void sessions_leave(struct sessions *sessions, struct session_user user);

/* Whether this unnamed session of the table `tail` is idle. */
bool sessions_is_idle(const struct sessions *sessions,
                      const struct session *session,
                      uint64_t now_ns);

/* The session that is idle for longest, or nullptr. Those whose owners have left come first; with
 * `now_ns` 0 there are no others. */
const struct session *sessions_longest_idle(const struct sessions *sessions, uint64_t now_ns);

/* Count a session that entry `index` is about to replace. False: the entry has used up its share of
 * SESSIONS_REPLACED_MAX. */
bool sessions_take_share(struct sessions *sessions, uint64_t index);

#endif

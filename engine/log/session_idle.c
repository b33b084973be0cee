/* session_idle.c: see session_idle.h.
 *
 * Invariant: on a leader, no unnamed session of `tail` is idle before `first_idle_ns`.
 */
#include "engine/log/session_idle.h"

#include <stddef.h>

static uint32_t unnamed_number(const struct session_table *table, const struct session *session)
{
    ASSERT(session->name_bytes == 0);
    return (uint32_t)(session - &table->slots[SESSIONS_MAX]);
}

static void set_idle_from(struct sessions *sessions, struct session_user user, uint64_t from_ns)
{
    struct session_table *table = sessions->tail;
    const struct session *session = session_table_find(table, user.session);
    if (session == NULL || session->name_bytes > 0 || session->owner != user.owner) {
        return;
    }
    table->idle_from_ns[unnamed_number(table, session)] = from_ns;
    sessions->first_idle_ns = from_ns < sessions->first_idle_ns ? from_ns : sessions->first_idle_ns;
}

void sessions_use_all(struct sessions *sessions, uint64_t now_ns)
{
    sessions->first_idle_ns = now_ns + sessions->idle_ns;
    for (uint32_t i = 0; i < sessions->tail->unnamed; i++) {
        sessions->tail->idle_from_ns[i] = sessions->first_idle_ns;
    }
}

void sessions_use(struct sessions *sessions, struct session_user user, uint64_t now_ns)
{
    set_idle_from(sessions, user, now_ns + sessions->idle_ns);
}

void sessions_leave(struct sessions *sessions, struct session_user user)
{
    set_idle_from(sessions, user, 0);
}

bool sessions_is_idle(const struct sessions *sessions,
                      const struct session *session,
                      uint64_t now_ns)
{
    return sessions->tail->idle_from_ns[unnamed_number(sessions->tail, session)] <= now_ns;
}

const struct session *sessions_longest_idle(struct sessions *sessions, uint64_t now_ns)
{
    if (now_ns < sessions->first_idle_ns) {
        return NULL;
    }
    const struct session_table *table = sessions->tail;
    uint64_t first_ns = UINT64_MAX;
    uint32_t first = 0;
    for (uint32_t i = 0; i < table->unnamed; i++) {
        if (table->idle_from_ns[i] < first_ns) {
            first_ns = table->idle_from_ns[i];
            first = i;
        }
    }
    sessions->first_idle_ns = first_ns;
    return first_ns <= now_ns ? &table->slots[SESSIONS_MAX + first] : NULL;
}

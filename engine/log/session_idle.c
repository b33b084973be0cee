/* session_idle.c: see session_idle.h.
 *
 * Invariant: on a leader, the order of use in `tail` is the order in which the sessions become
 * idle. What a session has noted in an earlier term of leadership does not count.
 */
#include "engine/log/session_idle.h"

#include <stddef.h>

static uint64_t idle_from_ns(const struct sessions *sessions, uint16_t place)
{
    const struct session_use *use = &sessions->tail->uses[place];
    return use->leadership == sessions->leadership ? use->idle_from_ns : sessions->unused_idle_ns;
}

/* Returns the place of the session in the order of use; 0: the user owns no unnamed one. */
static uint16_t set_idle_from(struct sessions *sessions, struct session_user user, uint64_t from_ns)
{
    struct session_table *table = sessions->tail;
    const struct session *session = session_table_find(table, user.session);
    if (session == nullptr || session->name_bytes > 0 || session->owner != user.owner) {
        return 0;
    }
    uint16_t place = session_table_use_place(table, session);
    table->uses[place].idle_from_ns = from_ns;
    table->uses[place].leadership = sessions->leadership;
    return place;
}

void sessions_use_all(struct sessions *sessions, uint64_t now_ns)
{
    sessions->leadership++;
    sessions->unused_idle_ns = now_ns + sessions->idle_ns;
}

void sessions_use(struct sessions *sessions, struct session_user user, uint64_t now_ns)
{
    uint16_t place = set_idle_from(sessions, user, now_ns + sessions->idle_ns);
    if (place != 0) {
        session_table_use_last(sessions->tail, place);
    }
}

void sessions_leave(struct sessions *sessions, struct session_user user)
{
    uint16_t place = set_idle_from(sessions, user, 0);
    if (place != 0) {
        session_table_use_first(sessions->tail, place);
    }
}

bool sessions_is_idle(const struct sessions *sessions,
                      const struct session *session,
                      uint64_t now_ns)
{
    return idle_from_ns(sessions, session_table_use_place(sessions->tail, session)) <= now_ns;
}

const struct session *sessions_longest_idle(const struct sessions *sessions, uint64_t now_ns)
{
    uint16_t place = sessions->tail->uses[0].later;
    bool is_idle = place != 0 && idle_from_ns(sessions, place) <= now_ns;
    return is_idle ? &sessions->tail->slots[SESSIONS_MAX + place - 1] : nullptr;
}

bool sessions_take_share(struct sessions *sessions, uint64_t index)
{
    if (sessions->replacing_index != index) {
        sessions->replacing_index = index;
        sessions->replaced_count = 0;
    }
    return sessions->replaced_count++ < SESSIONS_REPLACED_MAX;
}

/* session_table.h: a table of sessions, which finds them by id, name or owner.
 *
 * It makes no decisions: session.h has the rules. Named and unnamed sessions have separate slots,
 * so unnamed ones never displace named ones.
 */
#ifndef ENGINE_LOG_SESSION_TABLE_H
#define ENGINE_LOG_SESSION_TABLE_H

#include "engine/base/assert.h"
#include "engine/base/limits.h"

#include <stdbool.h>
#include <stdint.h>

#define SESSION_SLOTS  (SESSIONS_MAX + SESSIONS_UNNAMED_MAX)
#define SESSION_CHAINS 16384u /* Each links the slots whose keys have the same hash. */

/* Adjacent sequence numbers that were all appended, or all refused. */
struct session_run {
    /* Of the first, and the others follow; refused: the end of the log at that time. */
    uint64_t offset;
    uint32_t count;
    bool refused;
};

struct session {
    uint64_t id;
    uint64_t owner;
    uint64_t next_sequence;
    uint64_t used_index; /* The newest entry with a record of the session. */
    uint32_t epoch;
    uint8_t name_bytes;
    uint8_t run_count;
    uint8_t name[SESSION_NAME_MAX];
    /* Oldest first. The last one ends before next_sequence. */
    struct session_run runs[SESSION_RUNS_MAX];
};

/* Hash chains of slots: the first of each chain, and the next after each slot. 0 ends a chain, and
 * n stands for slot n - 1. */
struct session_chains {
    uint16_t first[SESSION_CHAINS];
    uint16_t next[SESSION_SLOTS];
};

struct session_table {
    uint32_t named;   /* They use the slots from 0 on. */
    uint32_t unnamed; /* They use the slots from SESSIONS_MAX on. */
    struct session_chains by_id;
    struct session_chains by_name; /* An unnamed session has its owner in place of a name. */
    /* By slot: the entries from this index on are enough to restore the session. */
    uint64_t restore_index[SESSION_SLOTS];
    /* By slot, from SESSIONS_MAX on: see session_idle.h. session_table_copy() leaves it out. */
    uint64_t idle_from_ns[SESSIONS_UNNAMED_MAX];
    struct session slots[SESSION_SLOTS];
};

void session_table_clear(struct session_table *table);
void session_table_copy(struct session_table *to, const struct session_table *from);

static inline uint32_t session_table_count(const struct session_table *table)
{
    return table->named + table->unnamed;
}

/* The slot of session `number`, from 0 to session_table_count() - 1. */
static inline uint32_t session_table_slot(const struct session_table *table, uint32_t number)
{
    ASSERT(number < session_table_count(table));
    return number < table->named ? number : SESSIONS_MAX + number - table->named;
}

/* The session with this id, or NULL. */
struct session *session_table_find(struct session_table *table, uint64_t id);

/* The session with this name, or NULL. Without a name: the unnamed session of `owner`. */
struct session *session_table_named(struct session_table *table,
                                    const uint8_t *name,
                                    uint32_t name_bytes,
                                    uint64_t owner);

/* Whether there is room for another named, or unnamed, session. */
bool session_table_has_room(const struct session_table *table, bool named);

/* Add a session with this id and name; its other members are 0. There must be room. */
struct session *session_table_add(struct session_table *table,
                                  uint64_t id,
                                  const uint8_t name[SESSION_NAME_MAX],
                                  uint32_t name_bytes);

/* Add a copy of a session, with its restore_index. There must be room. */
void session_table_insert(struct session_table *table,
                          const struct session *session,
                          uint64_t restore_index);

/* Nothing else may change the owner, by which the table finds an unnamed session. */
void session_table_set_owner(struct session_table *table, struct session *session, uint64_t owner);

/* Remove a session. Another one may move to its slot. */
void session_table_remove(struct session_table *table, struct session *session);

static inline void session_table_restore_from(struct session_table *table,
                                              const struct session *session,
                                              uint64_t index)
{
    table->restore_index[session - table->slots] = index;
}

#endif
